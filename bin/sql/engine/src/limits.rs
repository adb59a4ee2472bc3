//! The bounds of the catalog, of plans, and of the work for one record.

/// Streams and tables in a catalog, and also its custom types. The server keeps all of them in memory.
pub const DEFINITIONS_MAX: usize = 10_000;

/// Columns of a stream, a table or a result, and expressions in a key. Planning compares them in pairs.
pub const COLUMNS_MAX: usize = 2_000;

/// Columns of a source or a result, with the fields and elements in them. Types share their parts, but formats prepare each one.
pub const FIELDS_MAX: usize = 100_000;

/// Joins in a query. One byte numbers the operators that have state.
pub const JOINS_MAX: usize = 32;

/// Characters in the name of a stream, a table or a query. The name becomes a part of topic names, which have at most 249.
pub const NAME_LENGTH_MAX: usize = 160;

/// Partitions of a topic that a statement creates.
pub const PARTITIONS_MAX: u32 = 10_000;

/// Hopping windows that contain one record. A day that advances by ten seconds has 8,640.
pub const WINDOWS_PER_RECORD_MAX: i64 = 10_000;

/// Runs of windows, or sessions, that a partition remembers of a key for slower partitions. Older ones join across their pauses.
pub(crate) const TRACE_RUNS_MAX: usize = 8;

/// Entries that an operator reads from its state at a time.
pub const PAGE_ENTRIES_MAX: usize = 256;

/// Bytes after which an operator stops adding entries to a page.
pub const PAGE_BYTES_MAX: usize = 1 << 20;

/// Entries, rows and KiB handled, after which a query returns to its caller, so that the caller can commit.
pub const WORK_PER_CALL_MAX: usize = 4_096;

/// Keys that a pull query looks up. With more keys, it scans the table.
pub const LOOKUP_KEYS_MAX: usize = 10_000;

/// Bytes that a step computes or copies for one row. Further columns fail, and so are null. A larger group stops its query.
pub const ROW_BYTES_MAX: usize = 16 << 20;

/// Bytes of the cause, of the column and of the record in an entry of the processing log. The rest is cut off.
pub const INCIDENT_TEXT_BYTES_MAX: usize = 4_096;
