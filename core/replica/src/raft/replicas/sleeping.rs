//! Connects the replication engine to `raft/sleepers.rs`, which puts the replicas of idle partitions to sleep. The engine wakes a
//! replica by marking it as having work.

use super::Replicas;
use crate::ids::{BrokerId, Index, LogId, Term};
use crate::mutant::Mutant;
use crate::raft::RaftGroup;
use crate::raft::sleepers::SleepMessage;
use crate::time::Now;
use bytes::Bytes;

impl Replicas {
    /// The groups that periodic checks have to see: those that are awake, and those that have just gone to sleep.
    pub fn watched_groups(&self) -> impl Iterator<Item = &RaftGroup> {
        self.sleepers.awake.iter().chain(self.sleepers.newcomers.keys()).map(|log_id| &**self.groups[log_id])
    }

    /// The groups that have just gone to sleep.
    pub fn new_sleepers(&self) -> impl Iterator<Item = LogId> {
        self.sleepers.newcomers.keys().copied()
    }

    /// How often a replica has gone to sleep since the start.
    #[must_use]
    pub fn sleeps(&self) -> u64 {
        self.sleepers.sleeps
    }

    /// Wakes a group, or begins its idle time again.
    pub fn keep_awake(&mut self, now: Now, log_id: LogId) {
        match self.groups.get_mut(&log_id) {
            Some(group) if group.is_asleep() => self.touch(log_id),
            Some(group) => group.wake(&self.config, now.monotonic, 0),
            None => {}
        }
    }

    /// Sends the pulses, and wakes the replicas whose sleep is over. Runs once per tick.
    pub(super) fn tick_sleepers(&mut self, now: Now) {
        for peer in self.sleepers.tick(&self.config, self.pace.is_strained(now.monotonic), &mut self.outbox) {
            self.wake_partners_of(peer);
        }
        self.sleepers.rested().into_iter().for_each(|log_id| self.touch(log_id));
    }

    /// Wakes the replicas whose leader or follower is on this broker.
    pub(super) fn wake_partners_of(&mut self, peer: BrokerId) {
        for (log_id, _) in self.sleepers.drowsy.extract_if(.., |_, word| word.is_some_and(|(leader, ..)| leader == peer)) {
            SleepMessage::Wake(log_id).send([peer], &mut self.outbox);
        }
        let depends = |group: &&RaftGroup| group.is_asleep() && group.partners().any(|partner| partner == peer);
        let logs: Vec<LogId> = self.groups().filter(depends).map(RaftGroup::id).collect();
        logs.into_iter().for_each(|log_id| self.touch(log_id));
    }

    /// Puts an idle replica to sleep. If it needs a recovery point, it wakes once more to write that.
    pub(super) fn put_to_sleep(&mut self, log_id: LogId) {
        if let Some(group) = self.groups.get_mut(&log_id) {
            self.sleepers.sleep(&self.config, group, &mut self.meta, &mut self.outbox);
            if group.plan_idle_recovery_point(&self.config) {
                self.touch(log_id);
            }
        }
    }

    /// Decides about the replicas that have had their visit since they became drowsy. The broker has handled its events by now.
    pub(super) fn settle_drowsy(&mut self, now: Now) {
        for (log_id, word) in core::mem::take(&mut self.sleepers.drowsy) {
            match (self.groups.get_mut(&log_id), word) {
                (_, Some((leader, term, last))) => self.follow_to_sleep(log_id, leader, term, last),
                (Some(group), None) if group.is_dirty => _ = self.sleepers.drowsy.insert(log_id, None),
                (Some(group), None) => {
                    if !group.is_asleep()
                        && group.is_sleepy(&self.config, now.monotonic)
                        && self.sleepers.hears(&self.config, group)
                    {
                        self.put_to_sleep(log_id);
                    }
                }
                (None, None) => {}
            }
        }
    }

    /// The leader has gone to sleep. Its last heartbeat may have come in the same round.
    fn follow_to_sleep(&mut self, log_id: LogId, leader: BrokerId, term: Term, last: Index) {
        match self.group(log_id) {
            Some(group) if group.is_dirty && !self.config.mutant.is(Mutant::BusyFollowerStaysAwake) => {
                self.sleepers.drowsy.insert(log_id, Some((leader, term, last)));
            }
            Some(group) if group.may_sleep_with(leader, term, last) && self.sleepers.hears(&self.config, group) => {
                if !group.is_asleep() {
                    self.put_to_sleep(log_id);
                }
            }
            Some(_) | None => SleepMessage::Wake(log_id).send([leader], &mut self.outbox),
        }
    }

    pub(super) fn sleep_message(&mut self, now: Now, from: BrokerId, body: Bytes) {
        match SleepMessage::decode(body) {
            None => self.dropped.frames += 1,
            Some(SleepMessage::Pulse(is_strained)) => {
                self.sleepers.pulse(from);
                self.pace.note_pulse(now.monotonic, is_strained);
            }
            Some(SleepMessage::Wake(log_id)) if self.group(log_id).is_some_and(RaftGroup::is_asleep) => {
                self.sleepers.drowsy.remove(&log_id);
                if self.group(log_id).and_then(RaftGroup::leader) == Some(from) {
                    self.sleepers.called.insert(log_id);
                }
                self.touch(log_id);
            }
            Some(SleepMessage::Wake(log_id)) => _ = self.sleepers.drowsy.remove(&log_id),
            Some(SleepMessage::WakeAll) => self.wake_partners_of(from),
            Some(SleepMessage::Sleep(log_id, term, last)) => self.follow_to_sleep(log_id, from, term, last),
        }
    }
}
