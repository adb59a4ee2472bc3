//! The limits of the session and the source.

use std::time::Duration;

/// Bytes of one message from PostgreSQL, which is one row or one change.
pub const MESSAGE_BYTES_MAX: usize = 256 << 20;
/// Bytes of one message before the login has ended.
pub const LOGIN_MESSAGE_BYTES_MAX: usize = 64 << 10;
/// Bytes of the rows of one answer. Copies of tables don't count, because they are read row by row.
pub const ANSWER_BYTES_MAX: usize = 64 << 20;
/// Tables of one source. Its position lists them.
pub const TABLES_MAX: usize = 2_000;
/// Partitions of the partitioned tables of one source. Its position lists them too.
pub const TABLE_PARTITIONS_MAX: usize = 10_000;
/// The wait for each step of a login.
pub const LOGIN_PATIENCE: Duration = Duration::from_secs(10);
/// The wait for the next byte of an answer, by default.
pub const ANSWER_PATIENCE: Duration = Duration::from_secs(60);
/// The same in the stream, where a busy server may answer only every 30 seconds.
pub const STREAM_PATIENCE: Duration = Duration::from_secs(120);
/// The same in a copy, where a row filter may pass over many rows.
pub const COPY_PATIENCE: Duration = Duration::from_secs(600);
/// The time for counting the rows of a new table. The stream waits meanwhile.
pub const COUNT_PATIENCE: Duration = Duration::from_secs(30);
/// Tables that one stream remembers, also those that are not chosen. Beyond that, the stream begins anew after its transaction.
pub const RELATIONS_MAX: usize = 100_000;
