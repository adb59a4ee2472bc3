//! Groups of all types, and committed offsets. The records of `__consumer_offsets` define the state.
//!
//! | file | what |
//! |---|---|
//! | `groups` | [`Groups`]: all groups of one partition; passes each request to the code for the group's protocol |
//! | `ask` | the requests to the group coordinator, and its responses |
//! | `record` | the records, as Kafka writes them |
//! | `turn` | collects the records, responses and timers that result from one request or timeout |
//! | `classic` | the classic protocol: members join, the leader assigns |
//! | `consumer` | the consumer protocol (KIP-848): the coordinator assigns |
//! | `share` | the members of share groups (KIP-932) |
//! | `streams` | streams groups (KIP-1071): the coordinator assigns the tasks of Kafka Streams |
//! | `admission`, `timing` | the checks and settings that those three have in common |
//! | `members` | the type of a group |
//! | `commit` | commits of offsets, also in transactions |
//! | `offsets` | committed offsets, their look-ups and deletions |
//! | `adopted` | the mark of offsets that come from another cluster |
//! | `progress` | how far share groups have come in their partitions |
//! | `known_topics` | which partitions are new to a share group |
//! | `by_topic` | a small map for the topics of a group |
//! | `pending` | offsets in open transactions |
//! | `listing` | lists, describes and deletes groups |
//! | `unknown_topics` | tells deleted topics from those that this broker has not heard of yet |
//! | `expiry` | removes unused offsets and groups |
//!
//! Source: Kafka `GroupMetadataManager`, `OffsetMetadataManager`; KIP-62, 134, 345, 394, 429, 848; answers of a real Kafka 4.3.1.

mod admission;
#[doc(hidden)]
pub mod adopted;
mod ask;
mod by_topic;
mod classic;
mod commit;
mod consumer;
mod expiry;
#[cfg(test)]
mod foreign_tests;
mod groups;
mod known_topics;
mod listing;
mod members;
mod offsets;
mod pending;
mod progress;
mod record;
#[cfg(test)]
mod rig;
mod share;
mod streams;
mod timing;
mod turn;
mod unknown_topics;

pub use ask::{Answer, Ask, Client, Question};
#[doc(hidden)]
pub use classic::check as check_join;
pub use classic::join_error;
#[doc(hidden)]
pub use consumer::refuse_heartbeat;
pub use groups::{Groups, Timer};
pub use offsets::belongs_to;
#[doc(hidden)]
pub use progress::ProgressAction;
pub use progress::{ProgressByLog, ProgressQuestion};
pub use record::Record;
pub use share::ShareRecord;
#[doc(hidden)]
pub use share::refuse_heartbeat as refuse_share_heartbeat;
#[doc(hidden)]
pub use streams::refuse_heartbeat as refuse_streams_heartbeat;
pub use streams::{StreamsAnswer, StreamsRecord};
pub use turn::Turn;

/// The topic whose records are the state of all groups.
pub const TOPIC: &str = crate::controller::CONSUMER_OFFSETS;
