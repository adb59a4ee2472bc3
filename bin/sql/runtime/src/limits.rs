//! The bounds of a running query. [`Store::buffer_bytes`](crate::Store::buffer_bytes) bounds its usual buffers.

/// A longer commit interval counts as this one. It is half of the timeout of a transaction.
pub const COMMIT_INTERVAL_MS_MAX: u64 = 30_000;
/// Bytes of records that wait for the brokers. A query pauses long before, so only the results of a single input record can
/// reach this. The query then fails.
pub const UNSENT_BYTES_MAX: usize = 256 * 1024 * 1024;
/// Bytes of a push query's state, which is in memory. Beyond them, the query fails.
pub const PUSH_STATE_BYTES_MAX: usize = 32 * 1024 * 1024;
/// Warnings that wait for the host. Further ones are dropped; the counters still count their causes.
pub const WARNINGS_MAX: usize = 16;
/// Bytes of a warning, and of the error in a dead letter. Longer texts are truncated.
pub const MESSAGE_BYTES_MAX: usize = 1024;
/// Bytes of the skipped and failed rows of one transaction, which wait for the processing log. Further ones are only counted.
pub const INCIDENTS_BYTES_MAX: usize = 2 * 1024 * 1024;
