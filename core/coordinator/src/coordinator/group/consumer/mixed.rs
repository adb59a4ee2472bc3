//! Handles JoinGroup, SyncGroup, Heartbeat and LeaveGroup from members that use the classic protocol in a group of the consumer
//! protocol (KIP-848).
//!
//! In a group of the consumer protocol, the coordinator assigns partitions to classic members, too, and no member acts as the
//! group leader. A classic member gets its member epoch as the generation in JoinGroup, and its partitions in SyncGroup. When it
//! has to give up partitions or may get others, the heartbeat response tells it to rejoin. Its next JoinGroup request lists the
//! partitions that it still owns.
//!
//! Source: Kafka `GroupMetadataManager.classicGroupJoinToConsumerGroup` and its neighbours.

use super::group::ConsumerGroup;
use super::identity::{self, Arrival, Found};
use super::member::{Member, Progress};
use super::subscriptions::Subscription;
use super::update::Update;
use super::{Live, Refusal, convert, embedded, fence, records};
use crate::coordinator::group::classic::{self, CONSUMER, ClassicGroups, MEMBER_ID_REQUIRED_FROM};
use crate::coordinator::group::groups::Timer;
use crate::coordinator::group::{Answer, Client, Record, Turn};
use crate::coordinator::{Caller, Why};
use crate::protocol::messages::consumer_group_heartbeat::request::TopicPartitions;
use crate::protocol::messages::heartbeat::{HeartbeatRequest, HeartbeatResponse};
use crate::protocol::messages::join_group::{JoinGroupRequest, JoinGroupResponse};
use crate::protocol::messages::leave_group::LeaveGroupRequest;
use crate::protocol::messages::stored::consumer_group_member_metadata_value::{ClassicMemberMetadata, SupportedProtocols};
use crate::protocol::messages::stored::consumer_protocol_subscription::ConsumerProtocolSubscription;
use crate::protocol::messages::sync_group::{SyncGroupRequest, SyncGroupResponse};
use crate::protocol::{ErrorCode, Text};
use std::sync::Arc;

/// JoinGroup.
pub fn join(
    group: &ConsumerGroup,
    turn: &mut Turn<'_>,
    classic: &mut ClassicGroups,
    live: &mut Live,
    caller: Caller,
    client: &Client,
    mut request: JoinGroupRequest,
) {
    if client.version == 0 {
        request.rebalance_timeout_ms = request.session_timeout_ms;
    }
    if let Err(error) = classic::check(turn.context, &request) {
        return turn.answer(caller, Answer::JoinGroup(classic::join_error(error, request.member_id)));
    }
    if group.is_empty() {
        // Without members, the group has the protocol of the next one.
        if request.member_id.is_empty() && turn.context.room.is_ok() {
            group.delete(turn, &request.group_id);
        }
        return classic::join(None, turn, classic, caller, client, request);
    }
    match join_others(group, turn, classic, live, client, request) {
        Ok(response) => turn.answer(caller, Answer::JoinGroup(response)),
        Err(Refusal { error, message: None }) => turn.refuse(caller, error),
        Err(Refusal { error, message: Some(_) }) => {
            turn.answer(caller, Answer::JoinGroup(classic::join_error(error, Text::default())));
        }
    }
}

/// JoinGroup to a group with members.
fn join_others(
    group: &ConsumerGroup,
    turn: &mut Turn<'_>,
    classic: &mut ClassicGroups,
    live: &mut Live,
    client: &Client,
    request: JoinGroupRequest,
) -> Result<JoinGroupResponse, Refusal> {
    let inconsistent = |message: &str| Refusal::new(ErrorCode::InconsistentGroupProtocol, message);
    if !convert::allows(turn.context, &["bidirectional", "upgrade", "downgrade"]) {
        return Err(inconsistent("group.consumer.migration.policy allows no member with the classic protocol."));
    }
    identity::check_size(group, turn.context, &request.member_id)?;
    let protocols = classic::distinct(request.protocols);
    if request.protocol_type != CONSUMER || !protocols.iter().any(|protocol| group.supports(&protocol.name)) {
        return Err(inconsistent("The member and the group have no protocol in common."));
    }
    let is_unknown = request.member_id.is_empty();
    let id = if is_unknown { identity::new_id(turn.context) } else { request.member_id };
    if is_unknown && request.group_instance_id.is_none() && client.version >= MEMBER_ID_REQUIRED_FROM {
        return Ok(classic::join_error(ErrorCode::MemberIdRequired, id));
    }
    let subscription = protocols.first().and_then(|protocol| ConsumerProtocolSubscription::from_bytes(&protocol.metadata).ok());
    let subscription =
        subscription.ok_or_else(|| inconsistent("The member's metadata is not the subscription of a consumer."))?;
    let arrival = if request.group_instance_id.is_none() || is_unknown { Arrival::JoinsClassic } else { Arrival::Stays };
    let Found { member: before, replaces } = identity::find(group, &id, request.group_instance_id.as_ref(), arrival)?;

    let owned = embedded::by_id(
        turn.context.cluster,
        subscription.owned_partitions.into_iter().map(|topic| (topic.topic, topic.partitions)),
    );
    let owned = owned.into_iter().map(|one| TopicPartitions { topic_id: one.topic.into(), partitions: vec![one.partition] });
    let owned: Vec<TopicPartitions> = owned.collect();
    let name = protocols[0].name.clone();
    let protocols = protocols.into_iter().map(|known| SupportedProtocols { name: known.name, metadata: known.metadata });
    let session_timeout_ms = request.session_timeout_ms;
    let member = Member {
        instance: request.group_instance_id.or_else(|| before.instance.clone()),
        rack: subscription.rack_id.or_else(|| before.rack.clone()),
        client_id: client.id(),
        client_host: client.host(),
        subscription: Arc::new(Subscription::new(subscription.topics, Text::default())),
        rebalance_timeout_ms: request.rebalance_timeout_ms,
        classic: Some(Arc::new(ClassicMemberMetadata { session_timeout_ms, supported_protocols: protocols.collect() })),
        ..before.clone()
    };
    let group_id = &request.group_id;
    let was_last = replaces.as_ref().and_then(|old| group.members.get(old)).is_some_and(|old| old.classic.is_none())
        && group.classic_members() + 1 == group.members.len();
    let written = replaces.as_ref().map(|old| records::replaced(group_id, old, &id, &before, &group.target(old)));
    let (id_of, old) = (id.clone(), replaces.clone());
    let update = Update { group_id, group, id, replaces, before, owned: Some(&owned), records: written.unwrap_or_default() };
    let member = update.apply(turn, live, member)?;
    let id = id_of;
    if let Some(old) = old.filter(|old| *old != id) {
        fence::cancel_timers(turn, group_id, &old);
    }
    start_session(turn, group_id, &id, &member);
    fence::set_rebalance_timer(turn, group_id, &id, &member);
    if was_last {
        downgrade(group, turn, classic, live, group_id);
    }
    Ok(JoinGroupResponse {
        generation_id: member.epoch,
        protocol_type: Some(CONSUMER.into()),
        protocol_name: Some(name),
        member_id: id,
        ..JoinGroupResponse::default()
    })
}

/// The last member with the consumer protocol was a static one, and has come back with the classic protocol.
fn downgrade(group: &ConsumerGroup, turn: &mut Turn<'_>, classic: &mut ClassicGroups, live: &mut Live, id: &Text) {
    let mut after = group.clone();
    turn.records().iter().filter_map(Record::decode).for_each(|record| after.replay(record));
    convert::downgrade(&after, turn, classic, live, id, &[]);
}

/// SyncGroup.
pub fn sync(group: &ConsumerGroup, turn: &mut Turn<'_>, caller: Caller, client: &Client, request: &SyncGroupRequest) {
    let response = match sync_member(group, turn, client, request) {
        Ok(response) => response,
        Err(error) => SyncGroupResponse { error_code: error.code(), ..SyncGroupResponse::default() },
    };
    turn.answer(caller, Answer::SyncGroup(response));
}

fn sync_member(
    group: &ConsumerGroup,
    turn: &mut Turn<'_>,
    client: &Client,
    request: &SyncGroupRequest,
) -> Result<SyncGroupResponse, ErrorCode> {
    if !classic::has_protocol(client, request) {
        return Err(ErrorCode::InconsistentGroupProtocol);
    }
    let (group_id, instance) = (&request.group_id, request.group_instance_id.as_deref());
    let (id, member) = known(group, &request.member_id, instance, request.generation_id)?;
    let protocol = member.classic_protocols().first().map(|protocol| &protocol.name);
    if request.protocol_type.as_ref().is_some_and(|named| *named != CONSUMER)
        || request.protocol_name.as_ref().is_some_and(|named| Some(named) != protocol)
    {
        return Err(ErrorCode::InconsistentGroupProtocol);
    }
    if group.assignment_epoch > member.epoch && member.progress != Progress::Revoking {
        await_join(turn, group_id, id, member);
        return Err(ErrorCode::RebalanceInProgress);
    }
    turn.timers.cancel(&Timer::ConsumerRebalance(group_id.clone(), id.clone()));
    start_session(turn, group_id, id, member);
    Ok(SyncGroupResponse {
        protocol_type: request.protocol_type.clone(),
        protocol_name: request.protocol_name.clone(),
        assignment: embedded::assignment(member, member.assigned.iter().map(|(partition, _)| partition), turn.context.cluster),
        ..SyncGroupResponse::default()
    })
}

/// Heartbeat. The member has to join again if there is a new assignment, if it has to give up partitions, or if all partitions
/// are free that it waits for.
pub fn heartbeat(group: &ConsumerGroup, turn: &mut Turn<'_>, live: &mut Live, caller: Caller, request: &HeartbeatRequest) {
    let (group_id, instance) = (&request.group_id, request.group_instance_id.as_deref());
    let error = match known(group, &request.member_id, instance, request.generation_id) {
        Ok((id, member)) => {
            start_session(turn, group_id, id, member);
            // Without heartbeats of the consumer protocol, only a JoinGroup makes the next assignment.
            let has_to_assign = group.classic_members() == group.members.len()
                && (group.epoch > group.assignment_epoch || live.topics_have_changed(turn.context, group_id, group));
            let has_to_join = has_to_assign
                || member.epoch < group.assignment_epoch
                || match member.progress {
                    Progress::Revoking => true,
                    Progress::Waiting => {
                        let target = group.target(id);
                        target.iter().all(|partition| member.assigned.contains(partition) || group.is_free_for(member, partition))
                    }
                    Progress::Stable | Progress::Unknown => false,
                };
            if has_to_join {
                await_join(turn, group_id, id, member);
            }
            if has_to_join { ErrorCode::RebalanceInProgress } else { ErrorCode::None }
        }
        Err(error) => error,
    };
    turn.answer(caller, Answer::Heartbeat(HeartbeatResponse { error_code: error.code(), ..HeartbeatResponse::default() }));
}

/// LeaveGroup: also of members with the consumer protocol, if an administrator removes them.
pub fn leave(
    group: &ConsumerGroup,
    turn: &mut Turn<'_>,
    classic: &mut ClassicGroups,
    live: &mut Live,
    caller: Caller,
    client: &Client,
    request: LeaveGroupRequest,
) {
    let group_id = request.group_id.clone();
    let leaving = classic::leaving(client, request);
    let found: Vec<Result<&Text, ErrorCode>> = leaving
        .iter()
        .map(|member| {
            let found = match &member.group_instance_id {
                None => group.members.get_key_value(&member.member_id).ok_or(ErrorCode::UnknownMemberId),
                Some(instance) if member.member_id.is_empty() => group.static_member(instance).ok_or(ErrorCode::UnknownMemberId),
                Some(instance) => identity::own(group, &member.member_id, instance).map_err(|refusal| refusal.error),
            };
            found.map(|(id, _)| id)
        })
        .collect();
    let mut members: Vec<&Text> = found.iter().filter_map(|found| found.ok()).collect();
    members.sort_unstable();
    members.dedup();
    if !members.is_empty() {
        if let Err(error) = turn.context.room {
            return turn.refuse(caller, error);
        }
        fence::remove(group, turn, classic, live, &group_id, &members, Why::Left);
    }
    let outcomes = found.into_iter().map(|found| found.map(|_| ())).collect();
    turn.answer(caller, classic::leave_answer(client, leaving, outcomes));
}

/// The member with the classic protocol that has this id and epoch.
fn known<'a>(
    group: &'a ConsumerGroup,
    id: &str,
    instance: Option<&str>,
    epoch: i32,
) -> Result<(&'a Text, &'a Member), ErrorCode> {
    let (id, member) = match instance {
        Some(instance) => identity::own(group, id, instance).map_err(|refusal| refusal.error)?,
        None => group.members.get_key_value(id).ok_or(ErrorCode::UnknownMemberId)?,
    };
    if member.classic.is_none() {
        Err(ErrorCode::UnknownMemberId)
    } else if member.epoch != epoch {
        Err(ErrorCode::IllegalGeneration)
    } else {
        Ok((id, member))
    }
}

fn start_session(turn: &mut Turn<'_>, group: &Text, id: &Text, member: &Member) {
    let until = turn.context.now.monotonic.plus_ms(member.session_timeout_ms().unwrap_or(0));
    turn.timers.set(Timer::ConsumerSession(group.clone(), id.clone()), until);
}

/// The member has to join again within its rebalance timeout, which starts with the first answer that says so.
fn await_join(turn: &mut Turn<'_>, group: &Text, id: &Text, member: &Member) {
    if turn.timers.get(&Timer::ConsumerRebalance(group.clone(), id.clone())).is_none() {
        fence::set_rebalance_timer(turn, group, id, member);
    }
}
