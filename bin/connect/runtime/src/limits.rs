//! The limits of a task.

use std::time::Duration;

/// A batch with so many bytes of keys, values and headers is full.
pub const BATCH_BYTES_MAX: usize = 4 << 20;
/// A batch with so many records is full.
pub const BATCH_RECORDS_MAX: usize = 10_000;
/// A sink's record that its schema expands beyond this is bad. A batch with so many expanded bytes is full.
pub const EXPANDED_BYTES_MAX: usize = 128 << 20;
/// The partitions of one sink. Each takes about 100 bytes of its checkpoint.
pub const PARTITIONS_MAX: usize = 2_000;
/// The topics of one source. Each commit stores their ids.
pub const TOPICS_MAX: usize = 10_000;
/// A longer line of a file is a bad record. A topic takes a little more by default.
pub const LINE_BYTES_MAX: usize = 1_000_000;
/// The reason of a bad record is cut to this length.
pub const REASON_BYTES_MAX: usize = 1_000;
/// The warnings in a status.
pub const WARNINGS_MAX: usize = 20;
/// An answer of the schema registry.
pub const REGISTRY_ANSWER_BYTES_MAX: usize = 8 << 20;
/// A partition or a registry that is silent for so long has an outage.
pub const SILENCE_MAX: Duration = Duration::from_secs(30);
/// The pause between two attempts doubles up to this.
pub const PAUSE_MAX: Duration = Duration::from_secs(5);
/// The brokers abort the transaction of a dead task after this time, unless another task starts before.
pub const TRANSACTION_MS_MAX: i32 = 60_000;
/// A sink remembers so many pairs of a topic and its table, index or keyspace. Then it asks the target again.
pub const CLAIMS_MAX: usize = 10_000;
/// The list of the sinks and topics of one table, index or keyspace.
pub const WRITERS_BYTES_MAX: usize = 1 << 20;
/// The dead letters of the records that a target has lost. The state has a note on each.
pub const RECALLED_LETTERS_MAX: usize = 10_000;
