//! Decides when one replica of an idle partition may sleep. A sleeping replica gets no timer ticks, sends no heartbeats, and keeps
//! no records in memory. It packs its Raft state (`raft/node.rs`). `raft/sleepers.rs` puts replicas to sleep and wakes them.
//!
//! A leader may sleep when its log has not grown for a while, and each follower has all entries and knows that they are
//! committed. A follower sleeps only when its leader says so. Sleep changes no Raft state, so it can delay an election
//! but never change who may win.

use super::{RaftGroup, Role};
use crate::ids::{BrokerId, Index, LogId, Term};
use crate::log::{MetaLog, Promises};
use crate::mutant::Mutant;
use crate::raft::ReplicasConfig;
use crate::time::Instant;
use raft::ProgressState;
use raft::eraftpb::Message;

/// Whether a replica sleeps, and since when it is idle.
#[derive(Debug, Default)]
pub(super) struct Sleep {
    /// The engine's tick at which the replica wakes by itself. `None` while it is awake.
    until: Option<u64>,
    /// The last entry, and the replica's tick at which it saw that entry or woke.
    last: (Index, u64),
    /// Whether the replica became leader without a no-op, and has had no work since.
    is_unused: bool,
    count: u32,
}

/// An idle log gets a recovery point after 1/32 of `recovery_point_bytes`.
const IDLE_POINT_DIVISOR: u64 = 32;

impl Sleep {
    /// Lets the replica sleep at its next tick, unless it gets work before.
    pub(super) fn skip_idle_time(&mut self) {
        self.is_unused = true;
    }
}

impl RaftGroup {
    /// Whether the replica sleeps.
    #[must_use]
    pub fn is_asleep(&self) -> bool {
        self.sleep.until.is_some()
    }

    /// How often the replica has gone to sleep, for the simulator.
    #[doc(hidden)]
    #[must_use]
    pub fn sleeps(&self) -> u32 {
        self.sleep.count
    }

    /// Whether a sleeping leader can drop this message: a follower confirms once more what the leader knew when it went to sleep.
    /// On a slow broker, the answers to the last heartbeats always come so late.
    pub(crate) fn sleeps_through(&self, config: &ReplicasConfig, message: &Message) -> bool {
        self.is_asleep()
            && !self.is_dirty
            && self.is_leader()
            && message.term == self.term().0
            && super::room::is_content(message)
            && !config.mutant.is(Mutant::LateAnswerWakes)
    }

    /// Whether this leader has been idle for long enough, but still needs a visit in this round.
    pub(crate) fn is_drowsy(&self, config: &ReplicasConfig) -> bool {
        self.is_dirty && self.ticks - self.sleep.last.1 >= config.raft.idle_ticks && self.is_leader()
    }

    /// Whether the replica has packed its Raft state.
    #[cfg(test)]
    pub(crate) fn is_packed(&self) -> bool {
        self.node.unpacked().is_none()
    }

    /// The engine's tick at which a sleeping replica wakes by itself.
    pub(crate) fn sleeps_until(&self) -> Option<u64> {
        self.sleep.until
    }

    /// The brokers whose heartbeats or responses this replica would wait for: its followers, or its leader.
    pub(crate) fn partners(&self) -> impl Iterator<Item = BrokerId> {
        self.members.brokers().filter(|broker| *broker != self.me && (self.is_leader() || self.leader() == Some(*broker)))
    }

    /// Whether this replica leads, and it and its followers have had nothing to do for long enough. Called at each tick.
    pub(crate) fn is_sleepy(&mut self, config: &ReplicasConfig, now: Instant) -> bool {
        let last = self.last_proposed();
        if self.sleep.last.0 != last {
            self.sleep.last = (last, self.ticks);
        }
        let is_ready = |broker: BrokerId| {
            self.node.progress(broker.peer()).is_some_and(|progress| {
                progress.state == ProgressState::Replicate && (progress.matched, progress.committed_index) == (last.0, last.0)
            })
        };
        // Without pre-vote and check-quorum, a follower that missed the sleep message would depose its leader.
        let is_safe = !self.has_followers() || (config.raft.pre_vote && config.raft.check_quorum);
        let is_unused = self.sleep.is_unused && config.raft.idle_ticks != u64::MAX && self.leads_without_entry();
        (is_unused || self.ticks - self.sleep.last.1 >= config.raft.idle_ticks)
            && is_safe
            && self.is_serving()
            && !self.node.is_transferring()
            && self.members.pending.is_none()
            && self.is_steady(config, now, config.raft.tick_ms * config.raft.election_ticks as u64)
            && self.partners().all(is_ready)
            // Only its answers say that a full follower has space again.
            && !self.partners().any(|follower| self.is_full(follower))
            && self.is_quiet()
    }

    /// Whether this follower may sleep because its leader does, whose log ends with `last`.
    pub(crate) fn may_sleep_with(&self, leader: BrokerId, term: Term, last: Index) -> bool {
        (self.role(), self.leader(), self.term(), self.last_proposed()) == (Role::Follower, Some(leader), term, last)
            && self.vacancy.is_none()
            && self.is_quiet()
    }

    /// Whether the replica has no work, and waits for no timer but raft's.
    fn is_quiet(&self) -> bool {
        self.id != LogId::CONTROLLER
            && self.is_open
            && !self.is_dirty
            && self.promises == Promises::Known
            && self.shown_commit == self.last_proposed()
            && self.tickets.is_empty()
            && !self.wants_snapshot()
            && self.late.is_none()
            && self.membership.recording.is_none()
            && self.copies.is_idle()
            && self.lending.is_idle()
            && !self.is_compacting()
    }

    /// Records that the whole log is durable, and frees the memory that only a busy replica needs.
    pub(crate) fn fall_asleep(&mut self, config: &ReplicasConfig, until: u64, meta: &mut MetaLog) {
        self.sleep.until = Some(until);
        self.sleep.count = self.sleep.count.wrapping_add(1);
        self.record_mark(meta, config.mutant);
        self.lag.suspend();
        self.log_mut().rest();
        self.pipeline.rest();
        self.side_files.rest();
        self.compacting.rest();
        self.copies.rest();
        self.lending.rest();
        self.tickets.shrink_to_fit();
        self.events.shrink_to_fit();
        self.starts.shrink_to_fit();
        self.starting.shrink_to_fit();
        self.membership.contacts.shrink_to_fit();
        self.node.raw().raft.maybe_free_inflight_buffers();
        assert!(self.tickets.is_empty(), "no ticket outlives the numbers of its raft node: {}", self.id);
        self.node.pack();
    }

    /// Plans a recovery point at the end of an idle log, so that a start need not read its records. Returns whether the replica has
    /// to write one.
    pub(crate) fn plan_idle_recovery_point(&mut self, config: &ReplicasConfig) -> bool {
        self.log_mut().plan_recovery_point(config.raft.recovery_point_bytes / IDLE_POINT_DIVISOR)
    }

    /// Ends the sleep, or begins the idle time again. The replica's leader, or each of its followers, has been silent for so many
    /// ticks; they count towards its election timeout.
    pub(crate) fn wake(&mut self, config: &ReplicasConfig, now: Instant, silence: u64) {
        (self.sleep.last.1, self.sleep.is_unused) = (self.ticks, false);
        if self.sleep.until.take().is_none() {
            return;
        }
        self.lag.resume(now);
        let silence = usize::try_from(silence).unwrap_or(usize::MAX).min(config.raft.election_ticks - 1);
        let raft = &mut self.node.raw().raft;
        raft.election_elapsed = raft.election_elapsed.max(silence);
    }
}
