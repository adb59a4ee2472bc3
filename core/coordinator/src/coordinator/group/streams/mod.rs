//! Streams groups (KIP-1071): the threads of a Kafka Streams application send heartbeats, and the coordinator assigns tasks.
//!
//! | file | what |
//! |---|---|
//! | `heartbeat` | StreamsGroupHeartbeat: checks the request, and finds its group and member |
//! | `update` | the steps of each heartbeat: epoch, target assignment, the member's next step |
//! | `response` | the tasks, statuses and endpoints that a member gets |
//! | `topology` | the subtopologies of the application, and their checks |
//! | `sizing` | the numbers of tasks and of the internal topics' partitions |
//! | `target`, `assignor` | the target assignment |
//! | `reconcile` | the member's next step: gives up tasks, gets free ones |
//! | `fence` | members leave or expire |
//! | `group`, `member`, `task`, `record` | the state that `__consumer_offsets` stores |
//! | `live` | the state that is only in memory |
//! | `commits` | whether a member may commit and read offsets |
//! | `describe` | StreamsGroupDescribe |
//!
//! As in Kafka 4.3, a streams group has no static members, warm-up tasks or regular expressions, and its topology can't change.

mod assignor;
mod commits;
mod describe;
mod fence;
mod group;
mod heartbeat;
mod live;
mod member;
mod reconcile;
mod record;
mod response;
mod sizing;
mod target;
mod task;
#[cfg(test)]
mod tests;
mod topology;
mod update;

pub use commits::OlderEpoch;
pub use describe::describe;
pub use fence::{rebalance_over, session_over};
pub use group::StreamsGroup;
pub use heartbeat::{heartbeat, refuse_heartbeat};
pub use live::Live;
pub use record::StreamsRecord;
pub use response::StreamsAnswer;
pub use target::delay_over;
