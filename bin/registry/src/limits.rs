//! The limits of the schema registry. The comment on each limit says what a client gets if it exceeds that limit.

/// Bytes of a record's value in `_schemas`, so that it fits the default of `max.message.bytes`: error 42209.
pub const RECORD_BYTES_MAX: usize = 1_000_000;
/// Bytes of a subject's name, with its context: error 42208.
pub const SUBJECT_BYTES_MAX: usize = 512;
/// Schemas that one schema refers to, directly or not: error 42201.
pub const REFERENCES_MAX: usize = 100;
/// Bytes of a schema together with the schemas that it refers to: error 42201.
pub const SOURCES_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Steps to parse a schema and compare it, about a second of one core: error 42201. The search for an equal version may take as
/// many again, and so may the check of an imported id.
pub const STEPS_MAX: u64 = 5_000_000;
/// Versions of one subject, with the soft-deleted ones: error 42205.
pub const VERSIONS_MAX: usize = 10_000;
/// Contexts besides the default one: error 42205.
pub const CONTEXTS_MAX: usize = 1_000;
/// Bytes of all schemas and settings, which every broker keeps in memory: error 42205. Deletions still work.
pub const STATE_BYTES_MAX: usize = 256 * 1024 * 1024;
/// Bytes of the state from which a broker applies only removals, and skips other records. Only a program that writes to `_schemas`
/// itself gets that far.
pub const APPLIED_BYTES_MAX: usize = STATE_BYTES_MAX + STATE_BYTES_MAX / 2;
/// JSON values in a key or a value in `_schemas`, outside the text of the schema. A broker skips a record with more.
pub const RECORD_VALUES_MAX: usize = 50_000;
/// Bytes of the schemas in one listing: error 42205. The client must use `offset` and `limit`.
pub const LISTING_BYTES_MAX: usize = 32 * 1024 * 1024;
/// The registry remembers so many of the last records, to tell whether a write without an acknowledgement has succeeded.
pub const RECENT_RECORDS_MAX: usize = 1_024;
