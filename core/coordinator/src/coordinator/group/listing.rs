//! Lists, describes and deletes groups (ListGroups, DescribeGroups, DeleteGroups).

use super::classic::ClassicGroups;
use super::groups::{Group, Groups, Members};
use super::{Answer, Client, Turn, offsets};
use crate::coordinator::Caller;
use crate::protocol::messages::describe_groups::response::Groups as Described;
use crate::protocol::messages::list_groups::ListGroupsRequest;
use crate::protocol::messages::list_groups::response::Groups as Listed;
use crate::protocol::{ErrorCode, Text};

/// From this version on, DescribeGroups has an error for a group that does not exist. Earlier versions call it `Dead`.
const GROUP_ID_NOT_FOUND_FROM: i16 = 6;

/// DescribeGroups: one group of the classic protocol.
pub fn describe(groups: &Groups, turn: &mut Turn<'_>, classic: &ClassicGroups, caller: Caller, client: &Client, id: Text) {
    let missing = |what: String| Described {
        error_code: if client.version < GROUP_ID_NOT_FOUND_FROM { 0 } else { ErrorCode::GroupIdNotFound.code() },
        error_message: Some(what.into()),
        group_id: id.clone(),
        group_state: "Dead".into(),
        ..Described::default()
    };
    let answer = if let Some(live) = classic.get(&id) {
        live.describe(&id)
    } else {
        match groups.groups.get(&id).map(|group| &group.members) {
            None => missing(format!("Group {id} not found.")),
            Some(Members::Consumer(_) | Members::Share(_) | Members::Streams(_)) => {
                missing(format!("Group {id} is not a classic group."))
            }
            Some(members) => Described {
                error_message: None,
                group_id: id.clone(),
                group_state: "Empty".into(),
                protocol_type: protocol_type(members),
                ..Described::default()
            },
        }
    };
    turn.answer(caller, Answer::DescribeGroup(answer));
}

fn protocol_type(members: &Members) -> Text {
    match members {
        Members::None => Text::default(),
        Members::Classic(value) => value.protocol_type.clone(),
        Members::Consumer(_) | Members::Share(_) | Members::Streams(_) => members.group_type().into(),
    }
}

/// ListGroups: all groups of this partition that the filters let through. They ignore case.
pub fn list(groups: &Groups, turn: &mut Turn<'_>, classic: &ClassicGroups, caller: Caller, request: &ListGroupsRequest) {
    let passes = |filter: &[Text], value: &str| filter.is_empty() || filter.iter().any(|name| name.eq_ignore_ascii_case(value));
    let entry = |(id, group): (&Text, &Group)| {
        let (state, protocol_type) = match classic.get(id) {
            Some(live) => (live.state(), live.protocol_type().clone()),
            None => (group.members.state().unwrap_or("Empty"), protocol_type(&group.members)),
        };
        let group_type = group.members.group_type();
        // Kafka's filter knows this state only as `not_ready`, and its Admin client sends `NotReady`.
        let has_state =
            passes(&request.states_filter, state) || state == "NotReady" && passes(&request.states_filter, "not_ready");
        let is_asked = has_state && passes(&request.types_filter, group_type);
        let (group_state, group_type) = (state.into(), group_type.into());
        is_asked.then(|| Listed { group_id: id.clone(), protocol_type, group_state, group_type })
    };
    turn.answer(caller, Answer::ListGroups(groups.groups.iter().filter_map(entry).collect()));
}

/// DeleteGroups: one group, which must have no members.
pub fn delete(groups: &Groups, turn: &mut Turn<'_>, classic: &mut ClassicGroups, caller: Caller, id: &Text) {
    let Some(group) = groups.groups.get(id) else { return turn.refuse(caller, ErrorCode::GroupIdNotFound) };
    if !group.members.is_empty().unwrap_or_else(|| classic.get(id).is_none_or(|live| live.is_empty())) {
        return turn.refuse(caller, ErrorCode::NonEmptyGroup);
    }
    if turn.context.room.is_ok() {
        classic.remove(turn, id, ErrorCode::UnknownMemberId);
    }
    for (topic, partition) in group.offsets.places() {
        offsets::remove(turn, id, topic, partition);
    }
    group.delete(turn, id);
    turn.answer(caller, Answer::DeleteGroup);
}
