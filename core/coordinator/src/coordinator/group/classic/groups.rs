//! [`ClassicGroups`]: the groups of the classic protocol that have members, or that clients are joining.
//!
//! The broker keeps classic groups with members in memory, and drops them when it stops being their coordinator. A group without
//! members exists only as its record in `__consumer_offsets`.
//!
//! Invariant: the coordinator's list of waiting clients has one entry for each unanswered JoinGroup or SyncGroup request of a
//! member, and no other entries.

use super::super::Turn;
use super::super::groups::Timer;
use super::super::record::GroupMetadataValue;
use super::group::ClassicGroup;
use super::turn::{GroupTurn, Waiting};
use crate::coordinator::{Caller, Timers};
use crate::protocol::{ErrorCode, Text};
use crate::sorted::SortedMap;
use crate::time::Instant;

/// Groups by id.
#[derive(Debug, Default)]
pub struct ClassicGroups {
    groups: SortedMap<Text, ClassicGroup>,
    waiting: Waiting,
}

impl ClassicGroups {
    /// A group that has members, or that clients are joining.
    pub fn get(&self, id: &str) -> Option<&ClassicGroup> {
        self.groups.get(id)
    }

    /// Takes a group from its last record, and starts the sessions of its members. `None`: a new group.
    pub fn load(&mut self, turn: &mut Turn<'_>, id: &Text, record: Option<&GroupMetadataValue>) {
        let group = ClassicGroup::load(&mut GroupTurn::new(id, turn, &mut self.waiting), record);
        self.groups.insert(id.clone(), group);
    }

    /// The group is deleted, or continues with another protocol: answers all clients that wait.
    pub fn remove(&mut self, turn: &mut Turn<'_>, id: &Text, error: ErrorCode) {
        let Some(group) = self.groups.remove(id) else { return };
        let mut turn = GroupTurn::new(id, turn, &mut self.waiting);
        turn.stop_rebalance_timer();
        for pending in &group.pending {
            turn.end_session(pending);
        }
        for (member_id, member) in &group.members {
            turn.end_session(member_id);
            if let Some(caller) = member.caller {
                group.refuse_waiting(&mut turn, caller, error, member_id.clone());
            }
        }
    }

    /// Decides about a group. `None`: there is no such group with members.
    pub(super) fn change<R>(
        &mut self,
        turn: &mut Turn<'_>,
        id: &Text,
        decide: impl FnOnce(&mut ClassicGroup, &mut GroupTurn<'_, '_>) -> R,
    ) -> Option<R> {
        let group = self.groups.get_mut(id)?;
        let result = decide(group, &mut GroupTurn::new(id, turn, &mut self.waiting));
        #[cfg(any(test, feature = "mutants"))]
        if group.members.len() + group.pending.len() < 100 {
            group.check_invariants();
            let known = group.members.values().filter(|member| member.caller.is_some()).count();
            assert_eq!(known, self.waiting.values().filter(|(waiting, _)| waiting == id).count());
        }
        if group.is_unused() {
            self.groups.remove(id);
        }
        Some(result)
    }

    /// The client of a waiting JoinGroup or SyncGroup disconnected. Its member stays in the rebalance: the client may come back
    /// with its member id. A new member without instance id is removed, because its client's next JoinGroup creates another
    /// member.
    pub fn forget(&mut self, timers: &mut Timers<Timer>, caller: Caller) {
        let Some((id, member_id)) = self.waiting.remove(&caller) else { return };
        let Some(member) = self.groups.get_mut(&id).and_then(|group| group.members.get_mut(&member_id)) else { return };
        member.caller = None;
        if member.is_new && member.instance.is_none() {
            timers.set(Timer::ClassicSession(id, member_id), Instant::default());
        }
    }
}
