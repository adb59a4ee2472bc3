//! SyncGroup: the group leader sends the assignments to the coordinator, and each member receives its own.
//!
//! The coordinator holds all SyncGroup responses until the record with the new assignments is committed in `__consumer_offsets`.
//! So after a failover, the next coordinator knows the assignments that the members have.

use super::super::{Answer, Client, Turn};
use super::group::{ClassicGroup, State};
use super::groups::ClassicGroups;
use super::turn::GroupTurn;
use crate::coordinator::{Caller, CoordinatorChange};
use crate::limits::CLASSIC_GROUP_BYTES_MAX;
use crate::protocol::messages::sync_group::request::Assignments;
use crate::protocol::messages::sync_group::{SyncGroupRequest, SyncGroupResponse};
use crate::protocol::{Bytes, ErrorCode, Text};
use crate::sorted::SortedMap;

/// The first version whose clients must name protocol type and protocol (KIP-559).
const PROTOCOL_REQUIRED_FROM: i16 = 5;

/// SyncGroup.
pub fn sync(turn: &mut Turn<'_>, groups: &mut ClassicGroups, caller: Caller, client: &Client, request: SyncGroupRequest) {
    let error = if !has_protocol(client, &request) {
        ErrorCode::InconsistentGroupProtocol
    } else if groups.get(&request.group_id).is_none() {
        ErrorCode::UnknownMemberId
    } else {
        let id = request.group_id.clone();
        groups.change(turn, &id, |group, turn| group.sync(turn, caller, request));
        return;
    };
    let response = SyncGroupResponse { error_code: error.code(), ..SyncGroupResponse::default() };
    turn.answer(caller, Answer::SyncGroup(response));
}

/// Whether the client names protocol type and protocol, if it has to.
pub fn has_protocol(client: &Client, request: &SyncGroupRequest) -> bool {
    client.version < PROTOCOL_REQUIRED_FROM || request.protocol_type.is_some() && request.protocol_name.is_some()
}

impl ClassicGroup {
    fn sync(&mut self, turn: &mut GroupTurn<'_, '_>, caller: Caller, request: SyncGroupRequest) {
        let id = &request.member_id;
        if let Err(error) = self.check_sync(&request) {
            return turn.refuse_sync(caller, error);
        }
        if self.state == State::CompletingRebalance {
            if !self.is_leader(id) {
                return self.await_assignment(turn, caller, id);
            }
            if let Err(error) = turn.context().room {
                return turn.refuse(caller, error);
            }
            if request.assignments.iter().map(|one| one.assignment.len()).sum::<usize>() > CLASSIC_GROUP_BYTES_MAX {
                return turn.refuse_sync(caller, ErrorCode::RecordListTooLarge);
            }
            self.assign(turn, request.assignments);
        }
        self.set_ready(id);
        if let Some(member) = self.members.get(id) {
            turn.start_session(id, member.session_ms());
        }
        turn.answer_sync(caller, self.assignment_for(id));
    }

    fn check_sync(&self, request: &SyncGroupRequest) -> Result<(), ErrorCode> {
        self.check_member(&request.member_id, request.group_instance_id.as_deref())?;
        let differs = |named: &Option<Text>, own: Option<&Text>| named.as_ref().is_some_and(|named| Some(named) != own);
        if request.generation_id != self.generation {
            Err(ErrorCode::IllegalGeneration)
        } else if differs(&request.protocol_type, Some(&self.protocol_type))
            || differs(&request.protocol_name, self.protocol.as_ref())
        {
            Err(ErrorCode::InconsistentGroupProtocol)
        } else if matches!(self.state, State::PreparingRebalance(_)) {
            Err(ErrorCode::RebalanceInProgress)
        } else {
            Ok(())
        }
    }

    fn await_assignment(&mut self, turn: &mut GroupTurn<'_, '_>, caller: Caller, id: &Text) {
        self.set_ready(id);
        let earlier = self.members.get_mut(id).and_then(|member| member.caller.replace(caller));
        if let Some(earlier) = earlier {
            turn.refuse_sync(earlier, ErrorCode::RebalanceInProgress);
        }
        turn.wait(caller, id);
    }

    /// The leader has assigned: the group is stable, and all waiting members get their assignments. A member that the leader left
    /// out gets an empty one. O(n log n).
    fn assign(&mut self, turn: &mut GroupTurn<'_, '_>, assignments: Vec<Assignments>) {
        let mut by_member: SortedMap<Text, Bytes> = assignments.into_iter().map(|one| (one.member_id, one.assignment)).collect();
        let mut waiting = Vec::new();
        for (id, member) in &mut self.members {
            member.assignment = by_member.remove(id).unwrap_or_default();
            if let Some(caller) = member.caller.take() {
                waiting.push((caller, id.clone()));
                turn.start_session(id, member.session_ms());
            }
        }
        turn.write(self.record(turn.id));
        self.enter(turn, State::Stable);
        let (generation, members) = (self.generation, self.members.len());
        turn.report(CoordinatorChange::Stable { group: turn.id.clone(), generation, members });
        for (caller, id) in waiting {
            let response = self.assignment_for(&id);
            turn.answer_sync(caller, response);
        }
    }

    fn assignment_for(&self, id: &str) -> SyncGroupResponse {
        SyncGroupResponse {
            protocol_type: Some(self.protocol_type.clone()),
            protocol_name: self.protocol.clone(),
            assignment: self.members.get(id).map_or_else(Bytes::new, |member| member.assignment.clone()),
            ..SyncGroupResponse::default()
        }
    }
}
