//! Runs a SQL query from topic to topic, so that each input record counts exactly once.
//!
//! [`Runner`] and [`PushQuery`] are state machines on the `Exchange` of `ottla-client-core`. This crate has no clock, socket, file
//! or thread. The SQL server and the simulator are its hosts.
//!
//! An active runner takes these steps. After any failure, it drops all that it has in memory and begins again.
//!
//! | step | module |
//! |---|---|
//! | fence the predecessor, and find the end of the changelog | `startup` |
//! | copy the changelog's tail to the [`Store`] | `restore`, `changelog` |
//! | read committed records, the oldest first | `inputs`, `queue`, `topics` |
//! | put replayed dead letters between them | `replay`, `origin` |
//! | commit results, dead letters, changed state and offsets in one transaction | `processor`, `transaction`, `outputs`, `pending` |
//! | only then write the changed state to the store | `processor` |
//!
//! So the store may be behind the changelog, but it is never ahead.

#![forbid(unsafe_code)]
#![deny(clippy::print_stdout, clippy::print_stderr)]

mod changelog;
pub mod dead_letter;
mod gaps;
mod inputs;
mod interruption;
pub mod limits;
mod mutant;
mod origin;
mod outputs;
mod pending;
mod processor;
mod push_query;
mod queue;
mod replay;
mod restore;
mod row_cache;
mod runner;
mod settings;
mod sort_key;
mod startup;
mod status;
mod store;
mod topics;
mod transaction;

pub use changelog::{CHANGELOG_CONFIGS, changelog_topic};
#[cfg(feature = "mutants")]
pub use mutant::Mutant;
pub use push_query::PushQuery;
pub use replay::Replayed;
pub use runner::{End, Runner};
pub use settings::{BadRecords, Offsets, Settings};
pub use status::{Counters, Phase, Status};
pub use store::{Changes, Progress, Store};
