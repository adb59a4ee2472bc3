//! Restricts a replica that may have forgotten its votes or acknowledgements (its *promises*). Also answers other replicas that
//! ask about their own promises. `raft/recalls.rs` explains the protocol.

use super::RaftGroup;
use crate::ids::{BrokerId, Index, Term};
use crate::log::{MetaLog, MetaRecord, Position, Promises};
use crate::mutant::Mutant;
use crate::raft::ReplicasConfig;
use crate::raft::recall::Told;
use raft::eraftpb::{Message, MessageType};
use raft::{ProgressState, StateRole};

impl RaftGroup {
    /// Which of its promises the replica knows.
    #[doc(hidden)]
    pub fn promises(&self) -> Promises {
        self.promises
    }

    /// Whether the replica can ask and answer. It can as soon as the meta log has its creation on disk.
    pub(crate) fn is_made(&self) -> bool {
        !self.pipeline.is_waiting()
    }

    /// Whether the replica takes part with all entries that it has acknowledged.
    pub(super) fn knows_its_log(&self) -> bool {
        self.is_open && self.promises == Promises::Known && !self.is_hollow()
    }

    /// The last entry on disk, as raft counts it.
    #[doc(hidden)]
    pub fn durable_end(&self) -> Index {
        Index(self.node.persisted())
    }

    /// Whether the message would make this replica vote or run against an entry that it may have acknowledged. The caller drops
    /// such a message.
    pub(super) fn could_break_a_promise(&self, config: &ReplicasConfig, message: &Message) -> bool {
        if self.is_hollow() {
            let is_for_copy = matches!(message.get_msg_type(), MessageType::MsgHeartbeat | MessageType::MsgSnapshot);
            let is_vote = matches!(message.get_msg_type(), MessageType::MsgRequestVote | MessageType::MsgRequestPreVote);
            return !(is_for_copy || is_vote && config.mutant.is(Mutant::HollowReplicaVotes));
        }
        let Promises::Bounded(floor) = self.promises else { return self.promises == Promises::Unknown };
        let kind = message.get_msg_type();
        let is_vote = kind == MessageType::MsgRequestVote || kind == MessageType::MsgRequestPreVote;
        let end = Position { term: Term(message.log_term), index: Index(message.index) };
        kind == MessageType::MsgTimeoutNow || (is_vote && end < floor && !config.mutant.is(Mutant::FloorNotChecked))
    }

    /// The members that know what this replica may have promised: the voters before and after the pending change.
    pub(crate) fn witnesses(&self) -> Vec<BrokerId> {
        let members = &self.members;
        // With two controllers, this one and a new third one may have been a majority without the other one's knowledge.
        let needs_all =
            self.id == crate::ids::LogId::CONTROLLER && members.is_voter(self.me) && members.settled_voters().count() <= 2;
        let knows = |broker: &BrokerId| needs_all || members.is_voter(*broker) || members.pending == Some(*broker);
        members.brokers().filter(|broker| *broker != self.me).filter(knows).collect()
    }

    /// Answers a replica of this group that lost its promises. `None` if this replica may not answer yet.
    pub(crate) fn tell(&mut self, asker: BrokerId, folder: u64, has_past: bool, is_forced: bool) -> Option<Told> {
        if !self.is_made() || self.members.get(asker).is_none() {
            return None;
        }
        if self.promises == Promises::Unknown {
            let is_new = self.id == crate::ids::LogId::CONTROLLER && !has_past;
            return Some(if is_new { Told::Nothing } else { Told::Past });
        }
        if !self.is_open || self.is_hollow() {
            return None;
        }
        let mut last = Position { term: Term(self.node.last_term()), index: self.last_proposed() };
        if let Promises::Bounded(floor) = self.promises {
            last = last.max(floor);
        }
        if is_forced {
            self.is_called = !self.members.is_voter(self.me) && self.leader().is_none();
        } else if !self.members.is_voter(self.me) && self.members.pending != Some(self.me) {
            // No commit has counted this learner, and no leader need ever have its last entries.
            last = Position { term: Term::BIRTH, index: Index::BIRTH };
        }
        Some(Told::Something { term: self.term(), last, is_birth: self.born_with.contains(&(asker, folder)) })
    }

    /// Corrects what this leader believes about a follower that lost its disk and has entries up to `last`. Raft never lowers a
    /// follower's position by itself and would wait for ever. Returns whether the group needs a visit.
    pub(crate) fn forget_follower(&mut self, config: &ReplicasConfig, follower: BrokerId, last: Index, is_mute: bool) -> bool {
        if !self.is_leader() || !self.is_open {
            return false;
        }
        if is_mute {
            // A new leader has no acknowledgement to take back, but may have inherited the follower as in sync.
            self.lag.forget(follower);
        }
        let next = self.node.last_index() + 1;
        let Some(progress) = self.node.raw().raft.mut_prs().get_mut(follower.peer()) else { return false };
        if progress.matched <= last.0 && !(is_mute && progress.state != ProgressState::Probe) {
            return false;
        }
        progress.matched = progress.matched.min(last.0);
        // The pending snapshot went to the replica that was lost.
        progress.pending_snapshot = 0;
        progress.become_probe();
        // The follower answers the next append with its position, as soon as it takes part.
        progress.next_idx = next;
        self.lag.forget(follower);
        self.impose_timeout(config);
        true
    }

    /// The group is new, so the replica has made no promises. It takes part when the returned round of the meta log is durable.
    pub(crate) fn be_born(&mut self, config: &ReplicasConfig, with: Vec<(BrokerId, u64)>, meta: &mut MetaLog) -> u64 {
        assert!(
            self.promises == Promises::Unknown && !self.is_open,
            "only a replica without known promises is born: {}",
            self.id
        );
        self.born_with = with.as_slice().into();
        self.promises = Promises::Known;
        if self.members.voters().next() == Some(self.me) {
            self.eager = config.raft.election_ticks;
        }
        self.opens_at = meta.record(&MetaRecord::Born { log_id: self.id, with });
        self.opens_at
    }

    /// All other voters have answered: the lost replica voted in no term above `term` and acknowledged no entry after `floor`.
    /// The replica takes part when the returned round of the meta log is durable.
    pub(crate) fn recall(&mut self, config: &ReplicasConfig, term: Term, floor: Position, meta: &mut MetaLog) -> u64 {
        if let Promises::Bounded(before) = self.promises {
            // Both floors are safe, so the lower one is enough.
            if floor < before {
                self.promises = Promises::Bounded(floor);
                meta.record_lazily(&MetaRecord::Promises { log_id: self.id, promises: self.promises });
            }
            return 0;
        }
        assert!(self.promises == Promises::Unknown && !self.is_open, "a replica that takes part knows its term: {}", self.id);
        let term = if config.mutant.is(Mutant::TermNotRaised) { Term::BIRTH } else { term };
        let raft = &mut self.node.raw().raft;
        assert!(raft.state == StateRole::Follower, "a replica without known promises never runs for leader");
        let term = term.max(Term(raft.term));
        raft.become_follower(term.0, 0);
        if !config.mutant.is(Mutant::TermNotRaised) {
            raft.vote = raft.id;
            self.recorded = (term.0, raft.id);
            meta.record(&MetaRecord::Vote { log_id: self.id, term, vote: Some(self.me) });
        }
        self.promises = Promises::Bounded(floor);
        self.opens_at = meta.record(&MetaRecord::Promises { log_id: self.id, promises: self.promises });
        self.impose_timeout(config);
        self.opens_at
    }

    /// Ends the restriction as soon as the replica's log reaches the floor.
    pub(super) fn check_if_caught_up(&mut self, meta: &mut MetaLog) {
        let Promises::Bounded(floor) = self.promises else { return };
        if self.copies.is_installing() {
            return;
        }
        let index = self.durable_end();
        let Ok(term) = self.node.raw().raft.raft_log.term(index.0) else { return };
        if (Position { term: Term(term), index }) >= floor {
            self.promises = Promises::Known;
            // After a crash before this record is durable, the replica is restricted again for a moment.
            meta.record_lazily(&MetaRecord::Promises { log_id: self.id, promises: Promises::Known });
        }
    }

    /// Lets the election timeout pass without an election. The replica then votes for other candidates, but does not run itself.
    /// Returns true when it gives up its silent leader.
    pub(super) fn wait_without_running(&mut self, config: &ReplicasConfig) -> bool {
        let raft = &mut self.node.raw().raft;
        raft.election_elapsed = (raft.election_elapsed + 1).min(2 * config.raft.election_ticks);
        raft.election_elapsed == 2 * config.raft.election_ticks && core::mem::take(&mut raft.leader_id) != raft::INVALID_ID
    }
}
