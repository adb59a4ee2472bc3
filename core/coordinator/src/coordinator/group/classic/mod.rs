//! The classic protocol: members join, one of them assigns partitions, and the coordinator hands the assignments out. Works for
//! any kind of member: consumers, Kafka Connect, schema registries.
//!
//! ```text
//!            a member joins                  all members joined, or the time is over
//!   Empty ───────────────────► PreparingRebalance ─────────────► CompletingRebalance
//!     ▲                          │           ▲ ▲                        │
//!     └─── no member is left ────┘           │ └─ a member joins, ──────┤ the leader assigns
//!                                            │    leaves or times out   ▼
//!                                            └─────────────────────── Stable
//! ```
//!
//! | file | what |
//! |---|---|
//! | `groups` | [`ClassicGroups`]: the groups with members, and the clients that wait |
//! | `group` | `ClassicGroup`: members, leader, generation, protocol |
//! | `member` | one member, and the protocols that it supports |
//! | `turn` | collects the responses, timers and records that one event in a group causes |
//! | `join`, `sync`, `heartbeat`, `leave` | handle JoinGroup, SyncGroup, Heartbeat and LeaveGroup |
//! | `restart` | a static member joins again (KIP-345) |
//! | `rebalance` | moves a group from one generation to the next |
//! | `snapshot` | converts a group to and from its `__consumer_offsets` record, and describes it for DescribeGroups |
//!
//! The coordinator writes each generation of a group to `__consumer_offsets` as soon as the group's leader has assigned the
//! partitions. After a failover, the new coordinator continues from the last generation written. If members had already entered
//! a later generation, they must join again.
//!
//! Source: Kafka `GroupMetadataManager`, `ClassicGroup`; KIP-134, 345, 389, 394, 559, 814; answers of a real Kafka 4.3.1.

mod group;
mod groups;
mod heartbeat;
mod join;
mod leave;
mod member;
mod rebalance;
mod restart;
mod snapshot;
mod sync;
mod turn;

pub use group::{CONSUMER, ClassicGroup};
pub use groups::ClassicGroups;
pub use heartbeat::{heartbeat, session_over};
pub use join::{MEMBER_ID_REQUIRED_FROM, check, join};
pub use leave::{answer as leave_answer, leave, leaving};
pub use member::distinct;
pub use rebalance::rebalance_over;
pub use sync::{has_protocol, sync};
pub use turn::join_error;

#[cfg(test)]
mod tests;
