//! Passes changed replica sets from the controller or another replica to this broker's Raft groups. Asks each Raft group which
//! change of its replica set it needs next.

use super::Replicas;
use crate::ids::{BrokerId, LogId};
use crate::log::Members;
use crate::raft::{Goal, NextChange, RaftGroup};
use crate::time::Now;
use bytes::{Buf, Bytes};

impl Replicas {
    /// Gives a replica new members. Does nothing if it has newer ones, or if these lack it.
    pub fn set_members(&mut self, now: Now, log_id: LogId, members: &Members) {
        let Some(group) = self.groups.get_mut(&log_id).filter(|group| group.can_take(members)) else { return };
        let round = group.set_members(&self.config, now.monotonic, members.clone(), &mut self.meta);
        self.recalls.members_changed(log_id, group.witnesses(), members.epoch);
        self.waiting.push_back((round, log_id));
        self.touch(log_id);
    }

    /// With numbers for the racks of its members, a log commits only entries that are in two of them.
    #[doc(hidden)]
    pub fn demand_racks(&mut self, log_id: LogId, rack_of: Option<&dyn Fn(BrokerId) -> u8>) {
        if self.groups.get_mut(&log_id).is_some_and(|group| group.demand_racks(rack_of)) {
            self.touch(log_id);
        }
    }

    /// Whether partitions take new members only through [`Replicas::set_members`].
    #[doc(hidden)]
    pub fn await_metadata(&mut self, awaits: bool) {
        self.awaits_metadata = awaits;
    }

    /// Another replica has sent its members.
    pub(super) fn members_message(&mut self, now: Now, from: BrokerId, mut body: Bytes) {
        let Some((log_id, members)) = body.try_get_u64_le().ok().map(LogId).zip(Members::decode(&mut body)) else {
            self.dropped.frames += 1;
            return;
        };
        match self.groups.get_mut(&log_id) {
            Some(group) if group.members().epoch > members.epoch => {
                group.tell_members(from);
                self.touch(log_id);
            }
            Some(_) if self.awaits_metadata && log_id != LogId::CONTROLLER => {}
            Some(_) => self.set_members(now, log_id, &members),
            None => self.dropped.unknown_log += 1,
        }
    }

    /// Whether all replicas of a group vote and keep up, as far as this one knows.
    #[must_use]
    pub fn is_steady(&self, now: Now, group: &RaftGroup, lag_ms_max: u64) -> bool {
        group.is_steady(&self.config, now.monotonic, lag_ms_max)
    }

    /// The next step of a group towards a goal.
    #[must_use]
    pub fn next_change(&self, now: Now, group: &RaftGroup, goal: &Goal<'_>) -> Option<NextChange> {
        group.next_change(&self.config, now.monotonic, goal, false)
    }

    /// The same, but a dead replica gets no time for a restart before it loses its vote.
    #[doc(hidden)]
    pub fn urgent_change(&self, now: Now, group: &RaftGroup, goal: &Goal<'_>) -> Option<NextChange> {
        group.next_change(&self.config, now.monotonic, goal, true)
    }

    /// For how many election timeouts a group has had no leader. `None` if this replica could not lead.
    #[must_use]
    pub fn timeouts_without_leader(&self, group: &RaftGroup) -> Option<u64> {
        group.timeouts_without_leader(&self.config)
    }

    /// The finalized level, as the data folder knows it.
    #[must_use]
    pub fn level(&self) -> u16 {
        self.meta.state().level
    }

    /// The cluster has finalized a level. Earlier versions refuse the data folder from now on.
    pub fn finalize(&mut self, level: u16) {
        if level > self.level() {
            self.meta.record_level(level);
        }
    }
}
