//! The limits of the registry's listener and of its use of `_schemas`. `ottla_registry::limits` has those of schemas.

use std::time::Duration;

/// Open connections. The server closes further ones. Every producer and consumer may keep one for a minute.
pub const CONNECTIONS_MAX: usize = 1024;
/// Bytes of a request's body: 413. It is above the bound of a schema, so that most large schemas get the error for them.
pub const BODY_BYTES_MAX: usize = 2 * 1024 * 1024;
/// Bytes of the large answers that clients have not read yet: 503. Answers above [`BODY_BYTES_MAX`] have as much again.
pub const ANSWERS_BYTES_MAX: usize = 96 * 1024 * 1024;
/// Bytes of an answer that takes no part of [`ANSWERS_BYTES_MAX`].
pub const SMALL_ANSWER_BYTES_MAX: usize = 64 * 1024;
/// Requests with GET that run at the same time. A further request waits for some seconds: 503.
pub const READERS_MAX: usize = 8;
/// The same for other requests. They parse schemas or wait for a commit, and must not keep consumers waiting.
pub const WRITERS_MAX: usize = 4;
/// Time for one answer of another broker.
pub const BROKER_MAX: Duration = Duration::from_secs(2);
/// Time for which a request tries to reach the end of `_schemas`, or to write there: error 50001 or 50002. It covers an election.
pub const REQUEST_MAX: Duration = Duration::from_secs(15);
/// The same for a request that the broker can answer from the records that it has, and for the check of produced records.
pub const STALE_AFTER: Duration = Duration::from_secs(3);
/// Age of the state up to which the broker serves a known id without looking for newer records.
pub const ID_FRESH: Duration = Duration::from_secs(1);
/// Pause between two attempts.
pub const PAUSE: Duration = Duration::from_millis(20);
/// Denied requests that the audit log gets in one [`DENIALS_PERIOD`]. It only counts further ones.
pub const DENIALS_MAX: u64 = 100;
/// The period of [`DENIALS_MAX`].
pub const DENIALS_PERIOD: Duration = Duration::from_secs(10);
