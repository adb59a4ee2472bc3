//! `ottla backup` and `ottla adopt` copy topics with their offsets. Both are Kafka clients: they read batches with Fetch, and write
//! them with the imports of `ottla_core::api::import`. Neither keeps state on its own machine, so both can be killed at any time.
//!
//! Each command is an async function, and so a state machine. It has no clock, socket, file or thread of its own, but asks its `host`.
//! The binary gives it the machine (`real`), and `tests/moves` gives it two simulated clusters and a faulty store.
//!
//! | module | what |
//! |---|---|
//! | `backup` | from a cluster into a folder or a bucket, and back |
//! | `adopt` | from a running Kafka into Ottla |
//! | `tiered` | `ottla tiered`: from the objects of tiered storage into a new cluster |
//! | `target`, `import`, `origin` | creates and opens the topics of an import; writes their batches; names their sources |
//! | `fence` | keeps a stalled command from changing topics that are open or replaced |
//! | `topics`, `groups`, `access`, `letters` | reads and writes all that is no record |
//! | `cluster`, `fetch`, `foreign` | finds leaders; reads whole batches; asks which of them are in doubt |
//! | `host`, `real` | all that a command asks of its surroundings; the only file with I/O |
//! | `parallel`, `progress`, `error`, `limits` | tasks, messages and bounds |
//! | `mutant` | deliberate bugs for the simulation in `tests/moves` |

#![forbid(unsafe_code)]

mod access;
mod adopt;
mod backup;
mod cluster;
mod error;
mod fence;
mod fetch;
mod foreign;
mod groups;
#[doc(hidden)]
pub mod host;
mod import;
mod letters;
mod limits;
mod mutant;
mod origin;
mod parallel;
mod progress;
mod real;
mod target;
mod tiered;
mod topics;

pub use adopt::{ADOPT_EXAMPLES, Adopt};
pub use backup::{BACKUP_EXAMPLES, BackupCommand};
#[cfg(feature = "mutants")]
#[doc(hidden)]
pub use mutant::Mutant;
pub use tiered::{TIERED_EXAMPLES, TieredCommand};
