//! The checks that the heartbeats of several types of groups have in common: ids, the type of the group, and its size.

use super::Groups;
use super::consumer::refusal::Refusal;
use crate::controller::{SHARE_LEVEL, not_finalized};
use crate::coordinator::Context;
use crate::limits::{CONSUMER_GROUP_BYTES_MAX, CONSUMER_MEMBERS_MAX};
use crate::protocol::{ErrorCode, Text};

/// Fails with INVALID_REQUEST and this sentence, unless the rule holds.
pub fn require(holds: bool, message: &str) -> Result<(), Refusal> {
    if holds { Ok(()) } else { Err(Refusal::new(ErrorCode::InvalidRequest, message)) }
}

/// Refuses blank ids.
pub fn check_ids(group: &Text, member: &Text, rack: Option<&Text>) -> Result<(), Refusal> {
    require(!member.trim().is_empty(), "MemberId can't be empty.")?;
    require(!group.trim().is_empty(), "GroupId can't be empty.")?;
    require(rack.is_none_or(|rack| !rack.trim().is_empty()), "RackId can't be empty.")
}

/// The group does not exist, or is not of the type `kind`.
pub fn not_found(groups: &Groups, id: &str, kind: &str) -> Refusal {
    let why = if groups.groups.contains_key(id) { format!("is not a {kind} group") } else { "not found".to_owned() };
    Refusal::new(ErrorCode::GroupIdNotFound, format!("Group {id} {why}."))
}

/// Refuses a new share group or streams group while its next coordinator may be a release that skips its records.
pub fn check_level(context: &Context<'_>) -> Result<(), Refusal> {
    if context.cluster.level() >= SHARE_LEVEL {
        return Ok(());
    }
    let refusal = not_finalized(ErrorCode::UnsupportedVersion);
    Err(Refusal::new(refusal.code, refusal.message))
}

/// Whether a group with so many members may have one more, by the setting with this name.
pub fn check_members(context: &Context<'_>, name: &str, members: usize) -> Result<(), Refusal> {
    let setting = usize::try_from(context.number(name)).unwrap_or(0);
    if members < setting.min(CONSUMER_MEMBERS_MAX) {
        return Ok(());
    }
    let message =
        format!("The group has {members} members already. {name} allows {setting}, and Ottla at most {CONSUMER_MEMBERS_MAX}.");
    Err(Refusal::new(ErrorCode::GroupMaxSizeReached, message))
}

/// Whether the members of a group may take so many bytes.
pub fn check_bytes(bytes: usize) -> Result<(), Refusal> {
    if bytes <= CONSUMER_GROUP_BYTES_MAX {
        return Ok(());
    }
    let message = format!("The subscriptions and metadata of the group's members exceed {} MiB.", CONSUMER_GROUP_BYTES_MAX >> 20);
    Err(Refusal::new(ErrorCode::GroupMaxSizeReached, message))
}

/// The member has sent an epoch that it can't have.
pub fn fenced(sent: i32, known: i32) -> Refusal {
    let message = format!(
        "The member has epoch {sent}, but the coordinator knows epoch {known}. It must give up its assignment and join again."
    );
    Refusal::new(ErrorCode::FencedMemberEpoch, message)
}
