//! The consumer protocol (KIP-848): members send heartbeats, and the coordinator assigns partitions.
//!
//! | file | what |
//! |---|---|
//! | `heartbeat` | ConsumerGroupHeartbeat: checks the request, answers it |
//! | `identity` | finds the member of a request |
//! | `update` | the steps of each heartbeat: epoch, target assignment, the member's next step |
//! | `reconcile` | the member's next step: gives up partitions, gets free ones |
//! | `target`, `assignor` | the target assignment |
//! | `fence` | members leave or expire |
//! | `group`, `member`, `partitions`, `subscriptions` | the state that `__consumer_offsets` stores |
//! | `records` | builds a group's records for `__consumer_offsets` |
//! | `live` | the state that is only in memory |
//! | `metadata` | notices changed topics |
//! | `matching` | the topics that a regular expression matches |
//! | `mixed`, `embedded` | members with the classic protocol in such a group, and their metadata |
//! | `convert` | groups change their protocol |
//! | `commits` | whether a member may commit and read offsets |
//! | `describe` | ConsumerGroupDescribe |
//! | `refusal` | the error code and message for a rejected request |
//! | `settings` | the settings of a group |

mod assignor;
mod commits;
mod convert;
pub(super) mod describe;
mod embedded;
mod fence;
pub(super) mod group;
mod heartbeat;
pub(super) mod identity;
mod live;
mod matching;
pub(super) mod member;
pub(super) mod metadata;
mod mixed;
pub(super) mod partitions;
mod reconcile;
pub(super) mod records;
pub(super) mod refusal;
mod settings;
pub(super) mod subscriptions;
mod target;
#[cfg(test)]
mod tests;
mod update;

use super::Turn;
use refusal::Refusal;

pub use commits::Commits;
pub use describe::describe;
pub use fence::{rebalance_over, session_over};
pub use group::ConsumerGroup;
pub use heartbeat::heartbeat;
#[doc(hidden)]
pub use heartbeat::refuse_heartbeat;
pub use live::Live;
pub use matching::go_on as go_on_matching;
pub use mixed::{heartbeat as heartbeat_classic, join, leave, sync};
