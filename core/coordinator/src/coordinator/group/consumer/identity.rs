//! Finds the group member that sent a request, by its member id or instance id. A static member keeps its place in the group when
//! it comes back with another member id (KIP-345).

use super::Refusal;
use super::group::ConsumerGroup;
use super::member::{LEAVES_FOR_A_WHILE, Member};
use crate::coordinator::Context;
use crate::coordinator::group::admission;
use crate::protocol::{ErrorCode, Text};

/// A member as it was before the request.
#[derive(Debug, Default)]
pub struct Found {
    /// The member; a new one if it joins.
    pub member: Member,
    /// The id of the static member whose place it takes.
    pub replaces: Option<Text>,
}

/// The purpose of the request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Arrival {
    /// It joins with the consumer protocol.
    Joins,
    /// It joins with the classic protocol.
    JoinsClassic,
    /// It is in the group already.
    Stays,
}

/// The member with this id and instance id.
pub fn find(group: &ConsumerGroup, id: &Text, instance: Option<&Text>, arrival: Arrival) -> Result<Found, Refusal> {
    let Some(instance) = instance else {
        return match group.members.get(id) {
            Some(member) => Ok(Found { member: member.clone(), replaces: None }),
            None if arrival == Arrival::Stays => Err(unknown(id)),
            None => Ok(Found::default()),
        };
    };
    if arrival == Arrival::Stays {
        let (_, member) = own(group, id, instance)?;
        return Ok(Found { member: member.clone(), replaces: None });
    }
    let Some((other, member)) = group.static_member(instance) else {
        return Ok(Found { member: group.members.get(id).cloned().unwrap_or_default(), replaces: None });
    };
    if arrival == Arrival::Joins && member.classic.is_none() && member.epoch != LEAVES_FOR_A_WHILE {
        // The same process joins again: it was fenced, or the answer to its first request got lost.
        if other == id {
            return Ok(Found { member: member.clone(), replaces: None });
        }
        let message = format!("Member {other} still uses the instance id {instance}. It must leave the group first.");
        return Err(Refusal::new(ErrorCode::UnreleasedInstanceId, message));
    }
    Ok(Found { member: Member { epoch: 0, previous_epoch: 0, ..member.clone() }, replaces: Some(other.clone()) })
}

/// The static member with this instance id, which must have this member id, too.
pub fn own<'a>(group: &'a ConsumerGroup, id: &str, instance: &str) -> Result<(&'a Text, &'a Member), Refusal> {
    let Some((known, member)) = group.static_member(instance) else {
        return Err(Refusal::new(ErrorCode::UnknownMemberId, format!("No member of the group has the instance id {instance}.")));
    };
    if *known != *id {
        let message = format!("Member {known} has the instance id {instance} now, so member {id} is fenced.");
        return Err(Refusal::new(ErrorCode::FencedInstanceId, message));
    }
    Ok((known, member))
}

/// No member has this id.
pub fn unknown(id: &str) -> Refusal {
    Refusal::new(ErrorCode::UnknownMemberId, format!("Member {id} is not a member of the group."))
}

/// Whether the group may have one member more, if this is none yet.
pub fn check_size(group: &ConsumerGroup, context: &Context<'_>, id: &str) -> Result<(), Refusal> {
    if group.members.contains_key(id) {
        return Ok(());
    }
    admission::check_members(context, "group.consumer.max.size", group.members.len())
}

/// A random id, in the form that Kafka gives it. Command line tools take a `-` at the beginning for an option.
pub fn new_id(context: &Context<'_>) -> Text {
    let ids = (0..).map(|number| context.uuid(number).to_string());
    ids.into_iter().find(|id| !id.starts_with('-')).expect("one of many random ids has another first letter").into()
}
