//! LeaveGroup: members leave, or an administrator removes static members by their instance ids.

use super::super::{Answer, Client, Turn};
use super::group::ClassicGroup;
use super::groups::ClassicGroups;
use super::turn::GroupTurn;
use crate::coordinator::{Caller, Why};
use crate::protocol::ErrorCode;
use crate::protocol::messages::leave_group::request::Members;
use crate::protocol::messages::leave_group::{LeaveGroupRequest, LeaveGroupResponse, response};

/// The first version with several members.
const MEMBERS_FROM: i16 = 3;

/// LeaveGroup.
pub fn leave(turn: &mut Turn<'_>, groups: &mut ClassicGroups, caller: Caller, client: &Client, request: LeaveGroupRequest) {
    let group_id = request.group_id.clone();
    let leaving = leaving(client, request);
    let outcomes = groups
        .change(turn, &group_id, |group, turn| group.leave(turn, &leaving))
        .unwrap_or_else(|| vec![Err(ErrorCode::UnknownMemberId); leaving.len()]);
    turn.answer(caller, answer(client, leaving, outcomes));
}

/// The members that a request names.
pub fn leaving(client: &Client, request: LeaveGroupRequest) -> Vec<Members> {
    let LeaveGroupRequest { members, member_id, .. } = request;
    if client.version >= MEMBERS_FROM { members } else { vec![Members { member_id, ..Members::default() }] }
}

/// The answer with the outcome for each of them.
pub fn answer(client: &Client, leaving: Vec<Members>, outcomes: Vec<Result<(), ErrorCode>>) -> Answer {
    let entry = |(member, outcome): (Members, Result<(), ErrorCode>)| response::Members {
        member_id: member.member_id,
        group_instance_id: member.group_instance_id,
        error_code: outcome.err().map_or(0, ErrorCode::code),
    };
    Answer::LeaveGroup(match outcomes.first() {
        Some(Err(error)) if client.version < MEMBERS_FROM => {
            LeaveGroupResponse { error_code: error.code(), ..LeaveGroupResponse::default() }
        }
        Some(_) | None => {
            let members = leaving.into_iter().zip(outcomes).map(entry).collect();
            LeaveGroupResponse { members, ..LeaveGroupResponse::default() }
        }
    })
}

impl ClassicGroup {
    /// Says for each member whether it was there. The others rebalance once.
    fn leave(&mut self, turn: &mut GroupTurn<'_, '_>, leaving: &[Members]) -> Vec<Result<(), ErrorCode>> {
        let before = self.members.len();
        let outcomes = leaving.iter().map(|member| self.leave_one(turn, member)).collect();
        if self.members.len() < before {
            self.members_left(turn);
        } else {
            self.complete_join_if_all_joined(turn);
        }
        outcomes
    }

    fn leave_one(&mut self, turn: &mut GroupTurn<'_, '_>, leaving: &Members) -> Result<(), ErrorCode> {
        let instance = leaving.group_instance_id.as_ref();
        let id = if leaving.member_id.is_empty() {
            instance.and_then(|instance| self.instances.get(instance)).ok_or(ErrorCode::UnknownMemberId)?.clone()
        } else {
            leaving.member_id.clone()
        };
        if !self.drop_pending(turn, &id) {
            self.check_member(&id, instance.map(|instance| &**instance))?;
            self.remove_member(turn, &id, Why::Left);
        }
        Ok(())
    }
}
