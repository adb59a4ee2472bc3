//! The limits of the sinks.

/// The largest `batch.size`.
pub const BATCH_RECORDS_MAX: i64 = 1_000_000;
/// The answers of Redis or a search engine to one request.
pub const ANSWER_BYTES_MAX: usize = 256 << 20;
/// A name or a target's reason in a message.
pub const QUOTED_BYTES_MAX: usize = 400;
/// A name in PostgreSQL. It cuts a longer one, so that two names could become one.
pub const NAME_BYTES_MAX: usize = 63;
/// The columns of a table in PostgreSQL.
pub const COLUMNS_MAX: usize = 1600;
/// The id of a document. A longer one fails its whole request.
pub const ID_BYTES_MAX: usize = 512;
/// The name of an index.
pub const INDEX_BYTES_MAX: usize = 255;
