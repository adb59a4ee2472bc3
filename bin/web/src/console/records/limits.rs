//! The limits of the console's message viewer.
//!
//! The memory of a record search in the console is bounded. A search holds one fetched batch, its decompressed records (up to
//! [`DECOMPRESSED_BYTES_MAX`]), and two copies of one record. It also holds the matching records from one range of offsets (up
//! to [`WINDOW_HIT_BYTES_MAX`]). Matches that wait to be merged with those of other partitions take up to [`HELD_BYTES_MAX`].
//! Matches wait undecoded. So the search holds the decoded key and value of only one record, and a bounded cache of schemas.
//! While it follows new records, it holds one Fetch response of each broker.

use std::time::Duration;

/// Searches and exports of a broker at the same time, and also requests for one record: 503.
pub const SEARCHES_MAX: usize = 8;
/// Records of a search without `limit`.
pub const RECORDS_DEFAULT: u64 = 100;
/// Bytes that one fetch asks for. The broker's loop handles them in one piece, while producers wait.
pub const FETCH_BYTES_MAX: usize = 128 * 1024;
/// Bytes of the first fetch of a partition. Most searches need only a few records of each.
pub const FETCH_BYTES_FIRST: usize = 16 * 1024;
/// Bytes of a batch after decompression. The search skips a larger batch, and says so.
pub const DECOMPRESSED_BYTES_MAX: usize = 16 * 1024 * 1024;
/// Bytes of the matches of one read. The search reads the rest again later.
pub const WINDOW_HIT_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Bytes of the matches that wait for other partitions. Beyond it, they leave although their turn by time has not come.
pub const HELD_BYTES_MAX: usize = 8 * 1024 * 1024;
/// Bytes of a key, of a value and of all headers that an event shows. The rest is cut.
pub const SHOWN_BYTES_MAX: usize = 64 * 1024;
/// Headers that an event shows.
pub const SHOWN_HEADERS_MAX: usize = 100;
/// Sentences about skipped records that a search keeps.
pub const GAPS_MAX: usize = 10;
/// Records and steps of the expression between two looks at the time and the connection: about a tenth of a millisecond.
pub const WORK_BETWEEN_LOOKS: usize = 1_000;
/// Time after which a live search asks the registry again for a schema that it did not get.
pub const SCHEMA_FAILURE_MAX: Duration = Duration::from_secs(10);
/// Time between two progress events.
pub const PROGRESS_EVERY: Duration = Duration::from_millis(250);
/// Time for one answer of a broker.
pub const ANSWER_MAX: Duration = Duration::from_secs(3);
/// Time in which no replica of a partition answers. The search ends with the error.
pub const OUTAGE_MAX: Duration = Duration::from_secs(20);
/// How much lower the priority of a search is. It then gets a tenth of a processor that the broker wants, too.
pub const NICENESS: i32 = 10;
/// Time after an fsync of the broker in which a search rests between its pieces of work.
pub const BUSY_AFTER_FSYNC: Duration = Duration::from_millis(50);
/// The shortest piece of work between two rests.
pub const WORK_MIN: Duration = Duration::from_micros(100);
/// A rest is this many times as long as the work before it.
pub const REST_FACTOR: u32 = 2;
/// The longest rest. A search that has waited for its reader or for a broker owes no more.
pub const REST_MAX: Duration = Duration::from_millis(2);
