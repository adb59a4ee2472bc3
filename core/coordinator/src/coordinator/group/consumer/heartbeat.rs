//! Handles ConsumerGroupHeartbeat (KIP-848), with which a consumer joins its group, stays a member, or leaves.
//!
//! | member epoch in ConsumerGroupHeartbeat | the member |
//! |---|---|
//! | 0 | joins, or joins again after it was fenced |
//! | 1 and above | stays |
//! | -1 | leaves |
//! | -2 | is static, leaves, and will be back within its session timeout |
//!
//! The heartbeat response has the member's assignment only if it has changed, or if the member sent a full heartbeat with all
//! fields.
//!
//! Source: Kafka `GroupCoordinatorService` for the checks of requests, `GroupMetadataManager` for the rest.

use super::group::ConsumerGroup;
use super::identity::{self, Arrival, Found};
use super::member::{LEAVES, LEAVES_FOR_A_WHILE, Member};
use super::partitions::{Held, by_topic};
use super::subscriptions::Subscription;
use super::update::Update;
use super::{Live, Refusal, convert, fence, group, records, settings};
use crate::coordinator::group::classic::ClassicGroups;
use crate::coordinator::group::groups::{Groups, Timer};
use crate::coordinator::group::{Answer, Client, Record, Turn, admission};
use crate::coordinator::{Caller, Context};
use crate::protocol::messages::consumer_group_heartbeat::request::TopicPartitions as Owned;
use crate::protocol::messages::consumer_group_heartbeat::response::{Assignment, TopicPartitions};
use crate::protocol::messages::consumer_group_heartbeat::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};
use crate::protocol::{ErrorCode, Text};
use std::sync::Arc;

/// The first version in which a consumer draws its own member id.
const OWN_MEMBER_ID_FROM: i16 = 1;

/// ConsumerGroupHeartbeat.
pub fn heartbeat(
    groups: &Groups,
    turn: &mut Turn<'_>,
    classic: &mut ClassicGroups,
    live: &mut Live,
    caller: Caller,
    client: &Client,
    request: &ConsumerGroupHeartbeatRequest,
) {
    let group = groups.consumer(&request.group_id);
    let decided = check(request, client.version, turn.context).and_then(|()| match (group, request.member_epoch) {
        (Some(group), LEAVES | LEAVES_FOR_A_WHILE) => fence::leave(group, turn, classic, live, request),
        (Some(group), _) => stay(group, turn, live, client, request, Vec::new()),
        (None, _) if groups.share(&request.group_id).is_some() || groups.streams(&request.group_id).is_some() => {
            Err(admission::not_found(groups, &request.group_id, "consumer"))
        }
        (None, 0) => enter(groups, turn, classic, live, client, request),
        (None, _) => Err(Refusal::new(ErrorCode::GroupIdNotFound, format!("Group {} not found.", request.group_id))),
    });
    match decided {
        Ok(response) => turn.answer(caller, Answer::ConsumerGroupHeartbeat(response)),
        Err(Refusal { error, message: None }) => turn.refuse(caller, error),
        Err(refusal) => turn.answer(caller, Answer::ConsumerGroupHeartbeat(refused(refusal))),
    }
}

/// The answer to a request that no group would accept.
#[doc(hidden)]
pub fn refuse_heartbeat(
    request: &ConsumerGroupHeartbeatRequest,
    version: i16,
    context: &Context<'_>,
) -> Option<ConsumerGroupHeartbeatResponse> {
    check(request, version, context).err().map(refused)
}

fn refused(Refusal { error, message }: Refusal) -> ConsumerGroupHeartbeatResponse {
    ConsumerGroupHeartbeatResponse { error_code: error.code(), error_message: message.map(Text::from), ..Default::default() }
}

/// A member joins a group that is new, or has the classic protocol so far.
fn enter(
    groups: &Groups,
    turn: &mut Turn<'_>,
    classic: &mut ClassicGroups,
    live: &mut Live,
    client: &Client,
    request: &ConsumerGroupHeartbeatRequest,
) -> Result<ConsumerGroupHeartbeatResponse, Refusal> {
    let id = &request.group_id;
    let records = match classic.get(id) {
        Some(group) if !group.is_empty() => convert::upgraded(turn.context, id, group)?,
        Some(_) | None if groups.classic(id).is_some() => vec![records::no_classic_group(id)],
        Some(_) | None => Vec::new(),
    };
    let mut group = ConsumerGroup::default();
    records.iter().for_each(|record| group.replay(record.clone()));
    let response = stay(&group, turn, live, client, request, records)?;
    if turn.would_fit(&[]) {
        // Waiting members get REBALANCE_IN_PROGRESS, and join again.
        classic.remove(turn, id, ErrorCode::RebalanceInProgress);
        group.begin(turn, id);
    }
    Ok(response)
}

/// Checks a request without looking at the group.
fn check(request: &ConsumerGroupHeartbeatRequest, version: i16, context: &Context<'_>) -> Result<(), Refusal> {
    let invalid = |message: &str| Err(Refusal::new(ErrorCode::InvalidRequest, message));
    let is_blank = |text: &Text| text.trim().is_empty();
    let needs_member_id = version >= OWN_MEMBER_ID_FROM || request.member_epoch > 0 || request.member_epoch == LEAVES;
    if needs_member_id && is_blank(&request.member_id) {
        return invalid("MemberId can't be empty.");
    }
    if is_blank(&request.group_id) {
        return invalid("GroupId can't be empty.");
    }
    if request.instance_id.as_ref().is_some_and(is_blank) {
        return invalid("InstanceId can't be empty.");
    }
    if request.rack_id.as_ref().is_some_and(is_blank) {
        return invalid("RackId can't be empty.");
    }
    match request.member_epoch {
        0 if request.rebalance_timeout_ms == -1 => return invalid("RebalanceTimeoutMs must be set when a member joins."),
        0 if request.topic_partitions.as_ref().is_none_or(|owned| !owned.is_empty()) => {
            return invalid("TopicPartitions must be empty, not null, when a member joins.");
        }
        0 if request.subscribed_topic_names.is_none() && request.subscribed_topic_regex.is_none() => {
            return invalid("SubscribedTopicNames or SubscribedTopicRegex must be set when a member joins.");
        }
        LEAVES_FOR_A_WHILE if request.instance_id.is_none() => return invalid("InstanceId can't be null."),
        ..LEAVES_FOR_A_WHILE => return invalid("MemberEpoch must be -2 or more."),
        _ => {}
    }
    let Some(assignor) = &request.server_assignor else { return Ok(()) };
    let assignors = settings::assignors(context);
    if !assignors.iter().any(|known| assignor == known) {
        let message = format!("ServerAssignor {assignor} is not supported. Supported assignors: {}.", assignors.join(", "));
        return Err(Refusal::new(ErrorCode::UnsupportedAssignor, message));
    }
    Ok(())
}

/// A member joins or stays. `records` are those that have made the group what it is.
fn stay(
    group: &ConsumerGroup,
    turn: &mut Turn<'_>,
    live: &mut Live,
    client: &Client,
    request: &ConsumerGroupHeartbeatRequest,
    mut records: Vec<Record>,
) -> Result<ConsumerGroupHeartbeatResponse, Refusal> {
    let (group_id, joins) = (&request.group_id, request.member_epoch == 0);
    identity::check_size(group, turn.context, &request.member_id)?;
    let id = if request.member_id.is_empty() { identity::new_id(turn.context) } else { request.member_id.clone() };
    let arrival = if joins { Arrival::Joins } else { Arrival::Stays };
    let Found { member: before, replaces } = identity::find(group, &id, request.instance_id.as_ref(), arrival)?;
    let owned = request.topic_partitions.as_deref();
    if !joins {
        check_epoch(&before, request.member_epoch, owned)?;
    }
    if let Some(old) = &replaces {
        records.extend(records::replaced(group_id, old, &id, &before, &group.target(old)));
    }
    let wishes = wishes(&before, client, request);
    let (assigned, replaced) = (before.assigned.clone(), replaces.clone());
    let update = Update { group_id, group, id: id.clone(), replaces, before, owned, records };
    let member = update.apply(turn, live, wishes)?;
    if let Some(requester) = client.requester.as_ref().filter(|_| !member.subscription.pattern.is_empty()) {
        live.searchers.insert(group_id.clone(), requester.clone());
    }
    if let Some(old) = replaced.filter(|old| *old != id) {
        fence::cancel_timers(turn, group_id, &old);
    }
    let timeout = turn.context.now.monotonic.plus_ms(settings::session_timeout_ms(turn.context, group_id));
    turn.timers.set(Timer::ConsumerSession(group_id.clone(), id.clone()), timeout);
    let is_full = request.rebalance_timeout_ms != -1
        && (request.subscribed_topic_names.is_some() || request.subscribed_topic_regex.is_some())
        && owned.is_some();
    let shows_assignment = joins || is_full || member.assigned != assigned;
    Ok(ConsumerGroupHeartbeatResponse {
        member_id: Some(id),
        member_epoch: member.epoch,
        heartbeat_interval_ms: settings::heartbeat_interval_ms(turn.context, group_id),
        assignment: shows_assignment.then(|| assignment(&member.assigned)),
        ..ConsumerGroupHeartbeatResponse::default()
    })
}

/// A member must have the epoch that the coordinator gave it last. If that answer got lost, it has the one before.
fn check_epoch(member: &Member, epoch: i32, owned: Option<&[Owned]>) -> Result<(), Refusal> {
    let all_assigned = |owned: &Owned| {
        group::partitions(owned.topic_id, owned.partitions.clone()).all(|partition| member.assigned.contains(partition))
    };
    let is_previous = epoch == member.previous_epoch && owned.is_some_and(|owned| owned.iter().all(all_assigned));
    if epoch == member.epoch || epoch < member.epoch && is_previous {
        return Ok(());
    }
    Err(admission::fenced(epoch, member.epoch))
}

/// The member with what the request says about it. Fields that it leaves out are as before.
fn wishes(before: &Member, client: &Client, request: &ConsumerGroupHeartbeatRequest) -> Member {
    let subscription = match (&request.subscribed_topic_names, &request.subscribed_topic_regex) {
        (None, None) => Arc::clone(&before.subscription),
        (topics, pattern) => {
            let topics = topics.as_ref().unwrap_or(&before.subscription.topics);
            let pattern = pattern.as_ref().unwrap_or(&before.subscription.pattern);
            Arc::new(Subscription::new(topics.clone(), pattern.clone()))
        }
    };
    let timeout_ms = if request.rebalance_timeout_ms == -1 { before.rebalance_timeout_ms } else { request.rebalance_timeout_ms };
    Member {
        instance: request.instance_id.clone().or_else(|| before.instance.clone()),
        rack: request.rack_id.clone().or_else(|| before.rack.clone()),
        client_id: client.id(),
        client_host: client.host(),
        subscription,
        rebalance_timeout_ms: timeout_ms,
        assignor: request.server_assignor.clone().or_else(|| before.assignor.clone()),
        classic: None,
        ..before.clone()
    }
}

fn assignment(assigned: &Held) -> Assignment {
    let topics = by_topic(assigned.iter().map(|(partition, _)| partition)).into_iter();
    let topic_partitions = topics.map(|(topic, partitions)| TopicPartitions { topic_id: topic.into(), partitions });
    Assignment { topic_partitions: topic_partitions.collect() }
}
