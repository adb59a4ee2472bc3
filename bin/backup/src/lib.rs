//! `ottla backup` and `ottla adopt` copy topics with their offsets. Both are Kafka clients: they read batches with Fetch, and write
//! them with the imports of `ottla_core::api::import`. Neither keeps state on its own machine, so both can be killed at any time.
//!
//! | module | what |
//! |---|---|
//! | `backup` | from a cluster into a folder or a bucket, and back |
//! | `adopt` | from a running Kafka into Ottla |
//! | `tiered` | `ottla tiered`: from the objects of tiered storage into a new cluster |
//! | `target`, `import`, `origin` | creates and opens the topics of an import; writes their batches; names their sources |
//! | `topics`, `groups`, `access`, `letters` | reads and writes all that is no record |
//! | `cluster`, `fetch` | finds leaders, and reads whole batches |
//! | `parallel`, `progress`, `error`, `limits` | threads, messages and bounds |

#![forbid(unsafe_code)]

mod access;
mod adopt;
mod backup;
mod cluster;
mod error;
mod fetch;
mod groups;
mod import;
mod letters;
mod limits;
mod origin;
mod parallel;
mod progress;
mod target;
mod tiered;
mod topics;

pub use adopt::{ADOPT_EXAMPLES, Adopt};
pub use backup::{BACKUP_EXAMPLES, BackupCommand};
pub use tiered::{TIERED_EXAMPLES, TieredCommand};
