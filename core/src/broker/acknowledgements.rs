//! Acknowledges appended batches when the leader has written or committed them. Fails them when this broker loses the leadership,
//! truncates the log, or removes it.

use super::Broker;
use super::told::Told;
use crate::api::in_sync::in_sync;
use crate::ids::{Index, LogId, Term};
use crate::output::Outputs;
use crate::partition::{AppendEnd, Appended};
use crate::protocol::ErrorCode;
use crate::time::Now;

impl Broker {
    /// A batch got as far as its asker wanted.
    pub(super) fn told_appended(&mut self, now: Now, log_id: LogId, appended: Appended, out: &mut Outputs) {
        let Appended { asker, base_offset, repeated_ms, .. } = appended;
        self.told(now, asker, Told::Append(log_id, AppendEnd::Done { base_offset, repeated_ms }), out);
    }

    /// The leader has written its log up to `index`.
    pub(super) fn release_written(&mut self, now: Now, log_id: LogId, index: Index, out: &mut Outputs) {
        let Some(partition) = self.local.partitions.get_mut(log_id).filter(|partition| !partition.acks.is_empty()) else {
            return;
        };
        let mut released = Vec::new();
        partition.acks.release_written(index, &mut released);
        for appended in released {
            self.told_appended(now, log_id, appended, out);
        }
    }

    /// Batches up to a committed index are acknowledged as far as enough replicas hold them. Where fewer than that are in sync,
    /// the broker says so at once, as Kafka does: a replica that is away may stay away for long.
    pub(super) fn release_committed(&mut self, now: Now, log_id: LogId, committed: Index, out: &mut Outputs) {
        let Some(partition) = self.local.partitions.get_mut(log_id) else { return };
        let Some(raft) = self.local.replicas.group(log_id) else { return };
        let mut index = committed;
        let mut is_gated = false;
        let mut given_up = Vec::new();
        let mut released = Vec::new();
        if partition.wants_more_than_quorum(raft.members()) {
            let replicas_min = partition.replicas_min();
            let mut first = partition.acks.first_uncommitted();
            index = Index(0);
            // Entries are held in order, so those that may go are a prefix; it is short, one per request in flight.
            while let Some(next) = first
                && next <= committed
                && raft.replicas_holding(next) >= replicas_min
            {
                index = next;
                first = partition.acks.next_uncommitted(next);
            }
            let is_waiting = first.is_some_and(|next| next <= committed);
            let is_hopeless = is_waiting
                && in_sync(self.local.controller.state(), raft, now, self.settings.replica_lag_time_max_ms).len() < replicas_min;
            is_gated = is_waiting && !is_hopeless;
            partition.acks.release_committed(index, &mut released);
            partition.acks.release_written(committed, &mut released);
            if is_hopeless {
                given_up = partition.acks.give_up_committed(committed);
            }
        } else if !partition.acks.is_empty() {
            partition.acks.release_committed(index, &mut released);
        }
        self.local.partitions.set_gated(log_id, is_gated);
        for appended in released {
            self.told_appended(now, log_id, appended, out);
        }
        for Appended { asker, base_offset, repeated_ms, .. } in given_up {
            self.told(now, asker, Told::Append(log_id, AppendEnd::TooFewInSync { base_offset, repeated_ms }), out);
        }
    }

    /// Committed batches that wait for more replicas: looked at in every pass, since no event tells of an acknowledgement that
    /// moves no commit.
    pub(super) fn release_gated(&mut self, now: Now, out: &mut Outputs) {
        if !self.local.partitions.has_gated() {
            return;
        }
        for log_id in self.local.partitions.gated() {
            match self.local.replicas.group(log_id).map(|raft| raft.view().commit) {
                Some(committed) => self.release_committed(now, log_id, committed, out),
                None => self.local.partitions.set_gated(log_id, false),
            }
        }
    }

    /// A leader of `term` was elected. Batches of an earlier leadership are lost to their askers: others decide whether they stay
    /// in the log.
    pub(super) fn lose_earlier(&mut self, now: Now, log_id: LogId, term: Term, is_ours: bool, out: &mut Outputs) {
        let Some(partition) = self.local.partitions.get_mut(log_id) else { return };
        let lost = partition.acks.lose_before(if is_ours { term } else { Term(u64::MAX) });
        let pending = if is_ours { Vec::new() } else { partition.drop_pending() };
        let askers = lost.into_iter().map(|appended| appended.asker).chain(pending);
        self.lose(now, log_id, askers, ErrorCode::NotLeaderOrFollower, out);
    }

    /// The log was truncated: entries from `index` on are gone.
    pub(super) fn lose_truncated(&mut self, now: Now, log_id: LogId, index: Index, out: &mut Outputs) {
        let Some(partition) = self.local.partitions.get_mut(log_id) else { return };
        let lost = partition.acks.lose_from(index);
        self.lose(now, log_id, lost.into_iter().map(|appended| appended.asker), ErrorCode::NotLeaderOrFollower, out);
    }

    /// The partition is removed with its log.
    pub(super) fn lose_partition(&mut self, now: Now, log_id: LogId, out: &mut Outputs) {
        self.drop_shares(now, log_id);
        let Some(partition) = self.local.partitions.remove(log_id) else { return };
        let error = self.local.view(now).why_no_replica(log_id);
        self.lose(now, log_id, partition.askers(), error, out);
    }

    fn lose(
        &mut self,
        now: Now,
        log_id: LogId,
        askers: impl Iterator<Item = crate::partition::Asker>,
        error: ErrorCode,
        out: &mut Outputs,
    ) {
        for asker in askers {
            self.told(now, asker, Told::Append(log_id, AppendEnd::Lost(error)), out);
        }
    }
}
