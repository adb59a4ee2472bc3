//! The console's HTTP handlers that list, describe and delete consumer groups.

use super::input::{Input, parameter, patient, typed};
use super::listing::{Key, Listing};
use super::round::Round;
use super::standings::{self, Position, Standing, Standings};
use super::survey::Survey;
use crate::client::topics::operations;
use crate::client::{Client, Failure, Group, GroupMember, GroupType, TopicPartition, internal};
use crate::http::{Call, Refusal, Reply};
use ottla_core::protocol::{ErrorCode, Text};
use ottla_core::security::ResourceType;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Members that a refusal names.
const NAMED_MAX: usize = 10;
/// How long a description waits for a coordinator that has just been elected.
const COORDINATOR_PATIENCE: Duration = Duration::from_secs(3);

/// `GET /api/groups`
pub fn list(call: &mut Call) -> Result<Reply, Refusal> {
    let listing = Listing::of(call, &["name", "state", "members", "lag", "lag_seconds"])?;
    let topic = parameter(call, "topic").map(str::to_owned);
    let has_internal = typed(call, "internal", "true or false")?.unwrap_or(true);
    let (client, mut round) = (call.client(), Round::without(BTreeSet::new()));
    let survey = Survey::of_all(client)?;
    let Standings { mut all, silent } = Standings::list(client, &mut round, &survey);
    all.retain(|group| listing.finds(&group.name) && (has_internal || internal::group(&group.name).is_none()));
    let is_by_lag = ["lag", "lag_seconds"].contains(&listing.sort);
    let needs_all = is_by_lag || listing.sort == "members" || topic.is_some();
    if needs_all {
        standings::describe(client, &mut round, &survey, &mut all);
        all.retain(|group| topic.as_ref().is_none_or(|topic| group.consumes(topic)));
    }
    if is_by_lag {
        standings::measure(client, &mut round, &survey, &mut all);
    }
    let mut page = listing.page(all, |group| match listing.sort {
        "state" => Key::text(&group.state),
        "members" => Key::number(group.members()),
        "lag" => Key::number(group.lag()),
        "lag_seconds" => Key::number(group.lag_seconds()),
        _ => Key::text(&group.name),
    });
    if !needs_all {
        standings::describe(client, &mut round, &survey, &mut page.items);
    }
    if !is_by_lag {
        standings::measure(client, &mut round, &survey, &mut page.items);
    }
    let mut shown = page.json(Standing::summary);
    shown["silent_brokers"] = json!(silent);
    Ok(Reply::Json(shown))
}

/// `GET /api/groups/{group}`
pub fn describe(call: &mut Call) -> Result<Reply, Refusal> {
    let name = call.part("group").to_owned();
    let client = call.client();
    client.set_patience(COORDINATOR_PATIENCE);
    let (kind, group) = find(client, &name)?.ok_or_else(|| unknown(&name))?;
    let survey = Survey::of_all(client)?;
    let group = standings::within(&survey, group);
    let owners: BTreeMap<TopicPartition, Text> = group
        .members
        .iter()
        // The partitions of a share group have no single owner.
        .filter(|_| kind != GroupType::Share)
        .flat_map(|member| TopicPartition::all_of(&member.partitions).map(|at| (at, member.id.clone())))
        .collect();
    let details = [
        ("assignor", json!(Some(group.assignor.as_str()).filter(|assignor| !assignor.is_empty()))),
        ("operations", operations(ResourceType::Group, group.operations).iter().map(|operation| operation.name()).collect()),
        ("members", members(&group)),
        ("content", json!(internal::group(&name).map(|row| row.content))),
    ];
    let mut standing = match kind {
        GroupType::Share => Standing::of_share(group, client.share_offsets(&name)?),
        GroupType::Consumer | GroupType::Streams => Standing::of(kind, group, &client.committed(&name, None)?),
    };
    standings::measure(client, &mut Round::without(BTreeSet::new()), &survey, std::slice::from_mut(&mut standing));
    let mut shown = standing.summary();
    for (field, value) in details {
        shown[field] = value;
    }
    let row = |(at, position)| standing.with_counts(partition(at, position, owners.get(at)), std::iter::once(position));
    shown["partitions"] = standing.partitions.iter().map(row).collect();
    if kind == GroupType::Share {
        let stall = |(at, cause): (TopicPartition, String)| json!({ "topic": at.topic.as_str(), "partition": at.partition, "cause": cause });
        shown["stalls"] = client.share_stalls(&name)?.into_iter().map(stall).collect();
    }
    Ok(Reply::Json(shown))
}

/// `DELETE /api/groups/{group}`
pub fn delete(call: &mut Call) -> Result<Reply, Refusal> {
    let name = call.part("group").to_owned();
    let input = Input::of(call, &["force"])?;
    input.allow(internal::check_group(&name))?;
    input.confirm(&name)?;
    let client = patient(call);
    client.delete_group(&name).map_err(|failure| explain(client, &name, failure))?;
    Ok(Reply::Json(json!({ "deleted": name })))
}

/// Describes a group; `None` if it does not exist.
pub fn find(client: &mut Client, name: &str) -> Result<Option<(GroupType, Group)>, Failure> {
    match client.any_group(name) {
        Err(failure) if failure.is(ErrorCode::GroupIdNotFound) => Ok(None),
        outcome => outcome.map(Some),
    }
}

/// The refusal for a group that does not exist.
pub fn unknown(name: &str) -> Refusal {
    Refusal::not_found(ErrorCode::GroupIdNotFound.name(), format!("Group {name} does not exist."))
}

/// The refusal for a change that the coordinator has refused.
pub fn explain(client: &mut Client, name: &str, failure: Failure) -> Refusal {
    if failure.is(ErrorCode::GroupIdNotFound) {
        return unknown(name);
    }
    if failure.is(ErrorCode::NonEmptyGroup) || failure.is(ErrorCode::UnknownMemberId) {
        return in_use(name, &client.any_group(name).map(|(_, group)| group.members).unwrap_or_default());
    }
    failure.into()
}

/// The refusal for a change of a group that has members.
pub fn in_use(name: &str, members: &[GroupMember]) -> Refusal {
    let one = |member: &GroupMember| format!("{} at {}", member.client_id, host(member));
    let mut named: Vec<String> = members.iter().take(NAMED_MAX).map(one).collect();
    named.extend((members.len() > NAMED_MAX).then(|| format!("and {} more", members.len() - NAMED_MAX)));
    let named = if named.is_empty() { String::new() } else { format!(": {}", named.join(", ")) };
    Refusal::new(409, ErrorCode::NonEmptyGroup.name(), format!("Group {name} has members{named}. Stop these consumers first."))
}

/// The members with their partitions.
pub fn members(group: &Group) -> Value {
    let one = |member: &GroupMember| {
        let topic = |(topic, numbers): (&Text, &Vec<i32>)| json!({ "topic": topic.as_str(), "partitions": numbers.iter().collect::<BTreeSet<_>>() });
        json!({
            "id": member.id.as_str(),
            "instance_id": member.instance_id.as_deref(),
            "client_id": member.client_id.as_str(),
            "host": host(member),
            "assignment": member.partitions.iter().map(topic).collect::<Value>(),
        })
    };
    group.members.iter().map(one).collect()
}

fn host(member: &GroupMember) -> &str {
    member.host.trim_start_matches('/')
}

fn partition(at: &TopicPartition, position: &Position, member: Option<&Text>) -> Value {
    json!({
        "topic": at.topic.as_str(),
        "partition": at.partition,
        "member": member.map(Text::as_str),
        "committed": position.lag.committed.map(|committed| committed.offset.to_string()),
        "start": position.lag.log.map(|(start, _)| start.to_string()),
        "end": position.lag.log.map(|(_, end)| end.to_string()),
        "lag": position.records(),
        "lag_seconds": position.seconds,
    })
}
