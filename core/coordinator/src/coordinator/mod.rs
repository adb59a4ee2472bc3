//! Coordinators keep their state in the partitions of an internal topic, as Kafka does for consumer groups and transactions.
//!
//! | file | what |
//! |---|---|
//! | `coordinator` | the trait that every coordinator implements: it handles requests, and replays its records |
//! | `runtime` | loads logs, appends records, holds answers back until the commit, drops the state when the leadership is lost |
//! | `answers` | a macro that defines the enum of a coordinator's responses |
//! | `context` | time, cluster and settings, for decisions |
//! | `timers` | deadlines by key |
//! | `coordinator_change` | changes of groups, for the operator's log |
//! | `group` | consumer groups and their committed offsets |
//! | `transaction` | transactions of producers |
//! | `partition` | the partition, and so the coordinator, of a group or a transactional id |
//! | `pattern` | regular expressions of clients |
//! | `tally` | a minimal coordinator with which tests and the simulator check `runtime` |
//!
//! The coordinators know nothing of connections, Raft or disks. They return [`Effect`]s, and the broker performs them.

mod answers;
mod context;
#[expect(clippy::module_inception, reason = "one main type per file, and this is the folder's")]
mod coordinator;
mod coordinator_change;
pub mod group;
mod partition;
mod pattern;
#[cfg(test)]
mod rig;
mod runtime;
#[cfg(any(test, feature = "mutants"))]
pub mod tally;
mod timers;
pub mod transaction;

pub use context::Context;
pub use coordinator::{Caller, Coordinator, CoordinatorRecord, Decision, Producer};
pub use coordinator_change::{CoordinatorChange, MemberName, Why};
pub use partition::partition_for;
pub use pattern::Pattern;
pub use runtime::{Effect, Runtime, replay_batch};
pub use timers::Timers;
