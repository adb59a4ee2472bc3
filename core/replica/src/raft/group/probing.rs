//! The leader detects that a follower has lost entries that the follower had already acknowledged.
//!
//! A follower acknowledges only fsynced entries, so the Raft library assumes that a follower never loses an acknowledged entry.
//! But fsynced data can be lost: after a failed fsync, in a power cut with a volatile write cache, or when a volume is restored
//! from a backup. The library (version 0.7) sends nothing to a follower that seems to have everything. So the follower would stay
//! behind until the next write, and the leader would count it as a holder of records that it lacks.
//!
//! Two rules keep a leader from counting on entries that a follower has lost:
//! - When a connection breaks or is restored, the leader no longer relies on the follower's acknowledgements (raft's state
//!   *probe*). With the next answered heartbeat it sends one empty append after the last entry that the follower should have, and
//!   repeats it until the follower answers. The partitions send their heartbeats at different times, so a broker does not send
//!   thousands of these appends at once.
//! - If a follower rejects an append because it lacks an entry that it had acknowledged, it has lost that entry. The leader takes
//!   the acknowledgement back, counts the follower as out of sync until it has caught up, and sends the missing entries.
//!
//! Messages can arrive out of order: a follower rejects an append and later acknowledges the entry, but the leader receives the
//! rejection last. The leader then wrongly assumes that the follower has lost the entry, and discards the acknowledgement. That
//! costs one extra message. Discarding an acknowledgement is always safe, because that can only delay a commit.

use super::RaftGroup;
use crate::ids::{BrokerId, Index};
use crate::mutant::Mutant;
use crate::raft::ReplicasConfig;
use crate::time::Instant;
use raft::ProgressState;
use raft::eraftpb::{Message, MessageType};

impl RaftGroup {
    /// The connection to a peer broke, and messages on their way are lost.
    pub(crate) fn peer_down(&mut self, config: &ReplicasConfig, peer: BrokerId) {
        if self.is_open && self.is_leader() && self.members.get(peer).is_some() {
            self.node.raw().report_unreachable(peer.peer());
            self.impose_timeout(config);
        }
    }

    /// A peer has connected again. Late answers may have arrived since the connection broke, so the leader probes it in any case.
    pub(crate) fn peer_up(&mut self, config: &ReplicasConfig, now: Instant, peer: BrokerId) {
        self.peer_down(config, peer);
        if self.matched(peer) < self.last_proposed() {
            self.lag.returned(peer, now);
        }
        // The peer may be a new process with another disk.
        self.begin_trial(config, now, peer);
    }

    /// A new leader takes over the in-sync replicas of the previous one; `None` if this broker does not know them. The list may be
    /// outdated, so its followers are on trial (`raft/lag.rs`). Each other voter is out of sync until it has caught up.
    pub(crate) fn inherit_in_sync(&mut self, config: &ReplicasConfig, now: Instant, in_sync: Option<&[BrokerId]>) {
        let is_new = in_sync.is_none() && self.log().log_end().0 == 0;
        if is_new || config.mutant.is(Mutant::AllInSyncAfterElection) {
            return;
        }
        for voter in self.voters() {
            if !in_sync.unwrap_or_default().contains(&voter) {
                self.lag.forget(voter);
            } else if !config.mutant.is(Mutant::InheritedIsrTrusted) {
                self.begin_trial(config, now, voter);
            }
        }
    }

    /// A trial lasts one election timeout. Nobody lags behind a log that never had a record.
    fn begin_trial(&mut self, config: &ReplicasConfig, now: Instant, follower: BrokerId) {
        if self.log().log_end().0 > 0 {
            self.lag.begin_trial(follower, self.last_proposed(), now, config.raft.tick_ms * config.raft.election_ticks as u64);
        }
    }

    /// The last entry that a follower acknowledged.
    pub(super) fn matched(&self, follower: BrokerId) -> Index {
        Index(self.node.progress(follower.peer()).map_or(0, |progress| progress.matched))
    }

    /// Stops sending appends to a follower whose broker has no memory for them (`raft/intake.rs`), as its heartbeat answer says.
    /// Returns false if the follower lacks nothing.
    pub(super) fn pause(&mut self, follower: BrokerId) -> bool {
        let last = self.node.last_index();
        let Some(progress) = self.node.raw().raft.mut_prs().get_mut(follower.peer()) else { return false };
        if progress.matched == last || progress.state == ProgressState::Snapshot {
            return false;
        }
        progress.recent_active = true;
        if progress.state == ProgressState::Replicate {
            progress.become_probe();
        }
        // The next heartbeat answer that does not say so ends the pause.
        progress.pause();
        true
    }

    /// Takes back an acknowledgement, if the follower's answer shows that it lost the entries. Runs before raft handles the
    /// answer.
    pub(super) fn take_back(&mut self, from: BrokerId, answer: &Message) {
        let raft = &mut self.node.raw().raft;
        if !answer.reject || answer.get_msg_type() != MessageType::MsgAppendResponse || answer.term != raft.term {
            return;
        }
        // If the terms match, the logs are equal up to that entry (Raft section 5.3).
        let is_same = raft.raft_log.match_term(answer.reject_hint, answer.log_term);
        let Some(progress) = raft.mut_prs().get_mut(from.peer()) else { return };
        if answer.index > progress.matched || progress.state == ProgressState::Snapshot {
            return;
        }
        progress.matched = if is_same { answer.reject_hint.min(progress.matched) } else { 0 };
        progress.become_probe();
        // Raft then takes the answer as that to its last probe, and continues from there.
        progress.next_idx = answer.index + 1;
        self.lag.forget(from);
    }

    /// Continues the probe, or ends it. Runs after raft has handled the answer.
    pub(super) fn probe(&mut self, config: &ReplicasConfig, from: BrokerId, kind: MessageType, is_rejected: bool, index: u64) {
        if config.mutant.is(Mutant::RestartNotProbed) {
            return;
        }
        let last = self.node.last_index();
        let Some(progress) = self.node.raw().raft.mut_prs().get_mut(from.peer()) else { return };
        if progress.state != ProgressState::Probe {
            return;
        }
        if kind == MessageType::MsgHeartbeatResponse && progress.matched == last {
            self.node.raw().raft.send_append(from.peer());
        } else if kind == MessageType::MsgAppendResponse && !is_rejected && index == progress.matched {
            progress.become_replicate();
            if index < last {
                self.node.raw().raft.send_append(from.peer());
            }
        }
    }

    /// The last entry that a follower has acknowledged since it connected.
    pub(super) fn confirmed(&self, follower: BrokerId) -> Option<Index> {
        let progress = self.node.progress(follower.peer())?;
        (progress.state == ProgressState::Replicate).then_some(Index(progress.matched))
    }
}
