//! Describes the voters of a log: how far each has come, and a change of them. The replicas make these values, and the controller
//! and the coordinators read them.

use crate::ids::{BrokerId, LeaderEpoch, Term};

/// A log that has lost its majority skips so many terms, because the lost voters may have held elections among themselves.
#[doc(hidden)]
pub const LOST_MAJORITY_TERMS: u64 = 1 << 16;

/// A group as its leader sees it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Quorum {
    /// The leader, which gives the answer.
    pub leader: BrokerId,
    /// The leader epoch.
    pub epoch: LeaderEpoch,
    /// Committed entries end before this position.
    pub high_watermark: i64,
    /// All replicas, also learners, ascending by broker.
    pub voters: Vec<Voter>,
}

/// One voter.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Voter {
    /// The broker.
    pub broker: BrokerId,
    /// The voter's log ends before this position.
    pub log_end: i64,
    /// When the leader heard from it last, in milliseconds of the leader's wall clock.
    pub heard_ms: i64,
    /// When it was caught up last, in milliseconds of the leader's wall clock.
    pub caught_up_ms: i64,
}

/// A change of the voters of one log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum VoterChange {
    /// A learner becomes a voter.
    Promote(BrokerId),
    /// A voter becomes a learner.
    Demote(BrokerId),
    /// The leader of this term has settled the pending change.
    Settle(Term),
    /// The replica that asks becomes the only voter, although it may lack committed records.
    Unclean,
    /// The replica that asks has lost its files, although its broker has the same first data folder. No vote changes.
    Lost,
    /// The replica that asks has recovered from the loss of its disk. The members name its new data folder.
    Recovered,
}
