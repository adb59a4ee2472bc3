//! The limits of the Connect worker. Those of its connections and logins are in `ottla-service`.

use std::time::Duration;

/// Connectors of one group of workers.
pub const WORKER_CONNECTORS_MAX: usize = 100;
/// Names that the connectors of one group have ever had, and as many files. The worker remembers whose they are.
pub const WORKER_NAMES_MAX: usize = 10_000;
/// Bytes of a connector's name.
pub const WORKER_NAME_BYTES_MAX: usize = 200;
/// Settings of one connector.
pub const WORKER_SETTINGS_MAX: usize = 1000;
/// Bytes of a request's body, and of the settings of one connector. More get status 413.
pub const WORKER_BODY_BYTES_MAX: usize = 64 * 1024;
/// Open requests. Further ones get status 503.
pub const WORKER_REQUESTS_MAX: usize = 256;
/// Requests that only read and that run at once, and as many of the others. Further ones wait.
pub const WORKER_HANDLERS_MAX: usize = 8;
/// Topics that the worker remembers a connector to have used.
pub const WORKER_USED_TOPICS_MAX: usize = 2000;
/// Time for a validation, for a change of offsets, and for waiting on another change of the same connector.
pub const WORKER_JOB_MAX: Duration = Duration::from_secs(45);
/// Time in which a task that must stop may finish its batch.
pub const WORKER_GRACE_MAX: Duration = Duration::from_secs(3);
/// Time for which a task uses a topic without a new look at its author's rights.
pub const WORKER_LEASE_MAX: Duration = Duration::from_secs(2);
/// Characters of `group.id`. It must fit into the names of topics.
pub const WORKER_GROUP_CHARS_MAX: usize = 100;
/// Bytes of the stack of a connector's thread.
pub const WORKER_STACK_BYTES: usize = 16 * 1024 * 1024;
