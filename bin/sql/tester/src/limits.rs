//! The limits of one test. A test beyond a limit fails, and the others still run.

/// Bytes that the records of all topics take in memory. Queries that feed each other would never end without it.
pub const LOG_BYTES_MAX: usize = 256 << 20;

/// Levels of arrays and objects in an expected or a written value.
pub const LEVELS_MAX: usize = 128;
