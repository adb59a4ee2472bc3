//! Replication: one raft group per partition, and one for the controller's log. [`Replicas`] owns all groups of a broker.
//!
//! This module drives TiKV's Raft library as a pure state machine over [`crate::log::ReplicaLog`], without threads, sockets or
//! files. It uses Raft's words (term, index, vote). The rest of the broker uses Kafka's (leader epoch, offset).
//!
//! | file | what |
//! |---|---|
//! | `replicas` | runs all Raft groups of a broker, with their file of Raft state, disk operations and messages |
//! | `group` | one raft group |
//! | `node`, `on_demand` | the Raft library's state and rarely used state, which a sleeping replica frees |
//! | `cleaner` | limits the disk time and memory that compactions use |
//! | `throttle`, `tail_budget` | how fast learners may copy; how many entries all logs keep in memory |
//! | `pipeline`, `disk_queue` | the order of a group's disk operations, and which code waits for each |
//! | `frame`, `outbox`, `intake` | messages between brokers, and how much memory they may take |
//! | `room` | how much disk space each log has |
//! | `pace` | the speed of ticks and the budget of elections |
//! | `sleepers` | which idle groups sleep, and what wakes them |
//! | `lag`, `quorum` | which followers are in sync, and what DescribeQuorum shows |
//! | `recovery`, `term_repair` | loads the groups at startup; lowers Raft terms that no election can reach |
//! | `damage`, `repair_message` | what the operator and the other replicas hear of damaged files |
//! | `recalls`, `recall` | a broker that lost its disk asks the others which votes and acknowledgements it may have given |

#![allow(clippy::field_reassign_with_default, reason = "protobuf's types carry fields that are not ours to name")]

mod cleaner;
mod comparison_message;
mod copy_message;
mod damage;
mod disk_queue;
mod frame;
mod frame_parts;
mod frame_scope;
mod group;
mod intake;
mod lag;
mod message_kind;
mod node;
mod on_demand;
mod outbox;
mod pace;
mod pipeline;
mod quorum;
mod recall;
mod recalls;
mod recovery;
mod repair_message;
mod replicas;
mod room;
mod settings;
mod sleepers;
mod storage;
mod tail_budget;
mod term_repair;
#[cfg(test)]
mod tests;
mod throttle;
pub use cleaner::CleanerLimits;
pub use damage::{Damage, HealingNews, HealingTotals, ScrubPass, ScrubRules};
#[doc(hidden)]
pub use damage::{NO_MAJORITY, NOT_RECORDED};
pub use frame_scope::is_only_metadata;
pub use group::{Goal, LogEvent, LogView, NextChange, Proposal, ProposeError, Proposed, RaftGroup, Role};
pub use message_kind::MessageKind;
pub(crate) use ottla_base::levels::HEALING_LEVEL;
pub use ottla_base::voters::{Quorum, Voter, VoterChange};
pub use quorum::quorum_of;
pub use recovery::{RecoveryStep, ReplicasRecovery};
pub use replicas::{ControlMessage, Dropped, GroupRevision, NewReplica, ReadDone, Recalling, Renewal, Replicas};
pub use settings::{RaftSettings, ReplicasConfig};
pub use term_repair::{RepairedTerm, RepairedTerms, TermRepair};
pub use throttle::Rates;
#[doc(hidden)]
pub use {
    frame_parts::{Address, FramePart},
    replicas::{DiskUse, Removals},
};
