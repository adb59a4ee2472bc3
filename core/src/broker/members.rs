//! Applies changes of a partition's replica set to this broker's replica, and removes replicas that are no longer assigned to
//! this broker.
//!
//! The controller decides which brokers have a replica of a partition, and this file only applies that decision. If this broker
//! keeps its replica, the Raft code handles the change: see `raft/group/membership.rs`.

use super::notices::listed;
use super::{Broker, ReplicaChange};
use crate::ids::LogId;
use crate::log::Members;
use crate::output::Outputs;
use crate::raft::Replicas;
use crate::time::Now;

impl Broker {
    /// Gives a replica new members. Removes it if they have another replica on this broker, which begins with an empty log.
    pub(super) fn change_members(&mut self, now: Now, log_id: LogId, members: &Members, out: &mut Outputs) {
        if self.local.replicas.is_offline(log_id) {
            let since = |members: &Members| members.since(self.config.broker);
            self.local.replicas.tell_held(log_id, members);
            if log_id != LogId::CONTROLLER
                && self.local.replicas.recorded_members(log_id).is_some_and(|own| since(own) < since(members))
            {
                self.remove_replica(now, log_id, out);
            }
            return;
        }
        let Some(raft) = self.local.replicas.group(log_id).filter(|raft| raft.members().epoch < members.epoch) else { return };
        let (me, before, label, end) = (self.config.broker, raft.members(), self.label(log_id), raft.log().log_end());
        if log_id != LogId::CONTROLLER && before.since(me) != members.since(me) {
            self.notices.warn(format!(
                "{label} continued without this broker: the broker deletes its replica (log end offset {end}) and copies the leader's log"
            ));
            return self.remove_replica(now, log_id, out);
        }
        if !before.voters().eq(members.voters()) {
            let (old, new) = (listed(before.voters()), listed(members.voters()));
            if members.depends_on(me) && members.pending.is_none() && members.term > raft.term() && raft.is_open() {
                self.notices.warn(format!(
                    "unclean election: {label} loses the records from offset {end} on, which brokers {old} may have"
                ));
            } else if members.voters().eq([me]) && members.list.len() > 1 && self.local.controller.is_registered() {
                self.notices.warn(format!("only this broker is in sync for {label} now; its voters were brokers {old}"));
            } else if raft.is_leader() || members.depends_on(me) {
                self.notices.tell(format!("the voters of {label} change from brokers {old} to {new}"));
            }
        }
        if raft.is_leader() {
            self.replica_news.note_members(log_id, before, members, raft.log().bytes());
        }
        if raft.is_leader() && members.list.len() > before.list.len() {
            // A new learner needs its throttle before it answers.
            self.upkeep_at = now.monotonic;
        }
        self.local.replicas.set_members(now, log_id, members);
    }

    /// Removes a replica, because its topic is deleted or its partition goes on without it.
    pub(super) fn remove_replica(&mut self, now: Now, log_id: LogId, out: &mut Outputs) {
        let goes_on = self.cluster().partition_of(log_id).is_some();
        let end = |replicas: &mut Replicas, out: &mut Outputs| {
            if goes_on { replicas.leave(log_id, out) } else { replicas.remove(log_id, out) }
        };
        self.stop_serving(now, log_id, end, out);
        self.sighted(log_id, super::leader_news::Sighting::Removed);
    }

    /// Answers all that wait for a replica, which `end` takes out of raft.
    pub(super) fn stop_serving(
        &mut self,
        now: Now,
        log_id: LogId,
        end: impl FnOnce(&mut Replicas, &mut Outputs),
        out: &mut Outputs,
    ) {
        self.replica_news.note(log_id, ReplicaChange::Ended);
        self.wake(log_id);
        self.lose_partition(now, log_id, out);
        self.verification.leadership_changed(log_id);
        end(&mut self.local.replicas, out);
        self.look_at_coordinator(now, log_id, out);
        self.look_at_deletions(now, out);
    }
}
