//! Elects the only voter of a log. If it is also the only replica, it leads again after a restart without a write to its log.
//!
//! A new Raft leader appends a no-op, and commits the earlier entries together with it. Otherwise another replica could still
//! replace them (Raft section 5.4.2). A log with one replica has no such rival, so all its durable entries are committed. Its
//! replica stores the new term in the meta log, which takes one append for all partitions, and then serves clients. It appends the
//! no-op only if its members change before its first record.
//!
//! Invariant: a leader whose log has no entry of its term has no followers, and its term is durable.
//!
//! Source: `core/decisions/2026-12-27-an-only-replica-leads-without-a-no-op.md`.

use super::RaftGroup;
use crate::ids::{Index, LeaderEpoch, LogId, Offset};
use crate::raft::ReplicasConfig;
use raft::StateRole;
use raft::eraftpb::Entry;

impl RaftGroup {
    /// Whether this replica may lead without a no-op. A new log gets one, and with it its first segment.
    pub(super) fn may_skip_noop(&self, config: &ReplicasConfig) -> bool {
        config.raft.starts_without_writes
            && self.id != LogId::CONTROLLER
            && !self.has_followers()
            && self.members.pending.is_none()
            && self.log().last_index() > Index::BIRTH
    }

    /// The only voter leads when its own vote is durable. Raft would not wait, and after a crash this replica could give the
    /// vote of the same term to a new voter. The caller calls this whenever the replica's disk is idle.
    pub(super) fn elect_itself(&mut self, config: &ReplicasConfig) {
        let skips_noop = self.may_skip_noop(config);
        let raft = &mut self.node.raw().raft;
        if raft.state != StateRole::Candidate {
            raft.become_candidate();
        } else if self.recorded == (raft.term, raft.id) && skips_noop {
            self.lead_without_noop();
        } else if self.recorded == (raft.term, raft.id) {
            raft.become_leader();
            raft.bcast_append();
        }
    }

    fn lead_without_noop(&mut self) {
        let raft = &mut self.node.raw().raft;
        let (id, last) = (raft.id, raft.raft_log.last_index());
        assert_eq!(raft.raft_log.persisted, last, "a replica runs for leader only when its log is durable");
        (raft.state, raft.leader_id) = (StateRole::Leader, id);
        raft.raft_log.commit_to(last);
        let own = raft.mut_prs().get_mut(id).expect("a replica is a member");
        own.become_replicate();
        own.update_committed(last);
        self.sleep.skip_idle_time();
    }

    /// Whether this replica leads, and has appended nothing in its term.
    pub(super) fn leads_without_entry(&self) -> bool {
        self.is_leader() && self.node.last_term() < self.node.term()
    }

    /// Appends the no-op that Raft expects of a leader with followers, if it is missing.
    pub(super) fn append_missing_noop(&mut self) {
        if self.leads_without_entry() {
            let is_appended = self.node.raw().raft.append_entry(&mut [Entry::default()]);
            assert!(is_appended, "raft never refuses an empty entry");
        }
    }

    /// Kafka's OffsetForLeaderEpoch: the largest epoch at or below `epoch`, and its end offset. (-1, -1) if there is none. A
    /// leader knows its own epoch, also before its first entry.
    #[must_use]
    pub fn epoch_end(&self, epoch: LeaderEpoch) -> (LeaderEpoch, Offset) {
        self.log().epoch_end(epoch, if self.is_leader() { self.term() } else { self.log().last_term() })
    }
}
