//! Handles ShareGroupHeartbeat, with which a share consumer joins its group (epoch 0), stays a member, or leaves (epoch -1).
//!
//! Other members, subscriptions or topics give the group a new epoch. The group then gets a new target assignment, at most once
//! per `share.assignment.interval.ms`. Each member gets its whole target with its next heartbeat.
//!
//! Source: Kafka `GroupMetadataManager.shareGroupHeartbeat`. Kafka assigns a new partition one heartbeat later, after its share
//! coordinator has initialized it.

use super::assignor::{self, Candidate};
use super::group::{Member, ShareGroup};
use super::record::{
    Records, ShareGroupMetadataValue, ShareGroupTargetAssignmentMemberValue, ShareGroupTargetAssignmentMetadataValue,
};
use crate::coordinator::group::admission::{self, require};
use crate::coordinator::group::consumer::identity::unknown;
use crate::coordinator::group::consumer::member::LEAVES;
use crate::coordinator::group::consumer::metadata::hash_of;
use crate::coordinator::group::consumer::partitions::{Partitions, by_topic};
use crate::coordinator::group::consumer::refusal::Refusal;
use crate::coordinator::group::consumer::subscriptions::Subscription;
use crate::coordinator::group::timing::Timing;
use crate::coordinator::group::{Answer, Client, Groups, Timer, Turn, known_topics, progress};
use crate::coordinator::{Caller, Context, CoordinatorChange, CoordinatorRecord, Why};
use crate::ids::{LogId, TopicPartition};
use crate::protocol::Text;
use crate::protocol::messages::share_group_heartbeat::{Request, Response, response};
use crate::protocol::messages::stored::share_group_target_assignment_member_value::TopicPartitions;
use crate::sorted::SortedMap;
use std::sync::Arc;

/// The state of share groups that is only in memory.
#[derive(Debug, Default)]
pub struct Live {
    /// For each group with members, the revision of the cluster's topics that its metadata hash describes.
    seen: SortedMap<Text, (LogId, usize)>,
}

/// ShareGroupHeartbeat.
pub fn heartbeat(groups: &Groups, turn: &mut Turn<'_>, live: &mut Live, caller: Caller, client: &Client, request: &Request) {
    let (group_id, id) = (&request.group_id, &request.member_id);
    let decided = check(request).and_then(|()| match (groups.share(group_id), request.member_epoch) {
        (Some(group), LEAVES) => {
            remove(groups, group, turn, live, group_id, id, Why::Left)?;
            Ok(Response { member_id: Some(id.clone()), member_epoch: LEAVES, ..Response::default() })
        }
        (Some(group), _) => stay(groups, group, turn, live, client, request),
        (None, 0) => {
            ShareGroup::check_new(groups, turn.context, group_id)?;
            stay(groups, &ShareGroup::default(), turn, live, client, request)
        }
        (None, _) => Err(admission::not_found(groups, group_id, "share")),
    });
    match decided {
        Err(Refusal { error, message: None }) => turn.refuse(caller, error),
        decided => turn.answer(caller, Answer::ShareGroupHeartbeat(decided.unwrap_or_else(refused))),
    }
}

/// The answer to a request that no group would accept.
pub fn refuse_heartbeat(request: &Request) -> Option<Response> {
    check(request).err().map(refused)
}

fn refused(Refusal { error, message }: Refusal) -> Response {
    Response { error_code: error.code(), error_message: message.map(Text::from), ..Response::default() }
}

fn check(request: &Request) -> Result<(), Refusal> {
    admission::check_ids(&request.group_id, &request.member_id, request.rack_id.as_ref())?;
    let has_topics = request.subscribed_topic_names.as_ref().is_some_and(|topics| !topics.is_empty());
    require(request.member_epoch != 0 || has_topics, "SubscribedTopicNames must name a topic when a member joins.")?;
    require(request.member_epoch >= LEAVES, "MemberEpoch must be -1 or more.")
}

/// A member joins or stays.
fn stay(
    groups: &Groups,
    group: &ShareGroup,
    turn: &mut Turn<'_>,
    live: &mut Live,
    client: &Client,
    request: &Request,
) -> Result<Response, Refusal> {
    let (context, group_id, id) = (turn.context, &request.group_id, &request.member_id);
    let known = find(group, context, request)?;
    let before = known.cloned().unwrap_or_default();
    let mut member = updated(&before, client, request);
    let mut records = Vec::new();
    if member != before {
        admission::check_bytes(group.bytes - known.map_or(0, |known| known.bytes(group_id, id)) + member.bytes(group_id, id))?;
        records.push(Records(group_id).member(id, Some(member.metadata())));
    }
    let has_other_topics = member.subscription != before.subscription;
    let metadata_hash = live.hash(context, group_id, group, known, Some(&member));
    let epoch = group.epoch().saturating_add(i32::from(has_other_topics || metadata_hash != group.metadata_hash()));
    if epoch != group.epoch() {
        records.push(Records(group_id).epoch(Some(ShareGroupMetadataValue { epoch, metadata_hash })));
    }
    let assigns = epoch > group.assignment_epoch() && Timing::SHARE.may_assign(context, group_id, group.assignment_timestamp());
    let (target_epoch, target) = if assigns {
        context.room?;
        (epoch, assign(group, context, request, &member, epoch, &mut records))
    } else {
        (group.assignment_epoch(), group.targets.get(id).cloned().unwrap_or_default())
    };
    if (member.epoch != target_epoch || epoch != group.epoch()) && advance(group, context, &mut member, target_epoch, &target) {
        records.push(Records(group_id).assignment(id, Some(member.assignment())));
    }
    turn.write_all(records)?;
    if has_other_topics {
        known_topics::meet(
            groups,
            turn,
            group_id,
            member.subscription.topics.iter().filter_map(|name| context.cluster.topic(name)),
        );
    }
    if let Some(old) = known.filter(|_| has_other_topics) {
        progress::keep_listed(turn, group_id, groups.progress(group_id), group.abandoned_topics(old, Some(&member)));
    }
    live.seen.insert(group_id.clone(), context.cluster.topics_revision());
    start_session(turn, group_id, id);
    if has_other_topics {
        let why = if known.is_none() { Why::Joined } else { Why::JoinedAgain };
        turn.report(CoordinatorChange::Rebalances { group: group_id.clone(), member: member.name(id), why });
    } else if epoch != group.epoch() {
        turn.report(CoordinatorChange::TopicsChanged { group: group_id.clone() });
    }
    if assigns {
        let members = group.members.len() + usize::from(known.is_none());
        turn.report(CoordinatorChange::Stable { group: group_id.clone(), generation: epoch, members });
    }
    Ok(answer(context, request, &before, &member))
}

/// The member that sent the request; `None` for a new one. If its last answer got lost, it has its previous epoch.
fn find<'a>(group: &'a ShareGroup, context: &Context<'_>, request: &Request) -> Result<Option<&'a Member>, Refusal> {
    match group.members.get(&request.member_id) {
        Some(member) if [0, member.epoch, member.previous_epoch].contains(&request.member_epoch) => Ok(Some(member)),
        Some(member) => Err(admission::fenced(request.member_epoch, member.epoch)),
        None => {
            admission::check_members(context, "group.share.max.size", group.members.len())?;
            if request.member_epoch == 0 { Ok(None) } else { Err(unknown(&request.member_id)) }
        }
    }
}

/// The member with the fields that the request sets.
fn updated(before: &Member, client: &Client, request: &Request) -> Member {
    let subscription = request.subscribed_topic_names.clone().map(|topics| Arc::new(Subscription::new(topics, Text::default())));
    Member {
        rack: request.rack_id.clone().or_else(|| before.rack.clone()),
        client_id: client.id(),
        client_host: client.host(),
        subscription: subscription.unwrap_or_else(|| Arc::clone(&before.subscription)),
        ..before.clone()
    }
}

/// Adds the records of a new target assignment. Returns the target of the member that sent the request.
fn assign(
    group: &ShareGroup,
    context: &Context<'_>,
    request: &Request,
    sender: &Member,
    assignment_epoch: i32,
    records: &mut Vec<CoordinatorRecord>,
) -> Partitions {
    let members = group.members.iter().filter(|(id, _)| **id != request.member_id).chain([(&request.member_id, sender)]);
    let candidates =
        members.clone().map(|(id, member)| Candidate { topics: &member.subscription.topics, previous: group.targets.get(id) });
    let mut targets = assignor::assign(context.cluster, &candidates.collect::<Vec<_>>());
    for ((id, _), target) in members.zip(&targets).filter(|((id, _), target)| group.targets.get(*id) != Some(*target)) {
        let topics = by_topic(target.iter()).into_iter();
        let topic_partitions = topics.map(|(id, partitions)| TopicPartitions { topic_id: id.into(), partitions }).collect();
        records.push(Records(&request.group_id).target(id, Some(ShareGroupTargetAssignmentMemberValue { topic_partitions })));
    }
    let value = ShareGroupTargetAssignmentMetadataValue { assignment_epoch, assignment_timestamp: context.now.wall.0 };
    records.push(Records(&request.group_id).target_epoch(Some(value)));
    targets.pop().unwrap_or_default()
}

/// Gives the member its target, without the topics that it has dropped since. Returns whether that changes the member.
fn advance(group: &ShareGroup, context: &Context<'_>, member: &mut Member, epoch: i32, target: &Partitions) -> bool {
    let wants = |partition: &TopicPartition| {
        let topic = context.cluster.topic_by_id(partition.topic);
        topic.is_some_and(|topic| group.subscriptions.covers(&member.subscription, &topic.name))
    };
    let assigned = target.iter().filter(wants).collect();
    let changes = member.epoch != epoch || member.assigned != assigned;
    if member.epoch != epoch {
        (member.previous_epoch, member.epoch) = (member.epoch, epoch);
    }
    member.assigned = assigned;
    changes
}

/// A client sends its subscription again after a failed heartbeat, and then gets its assignment again.
fn answer(context: &Context<'_>, request: &Request, before: &Member, member: &Member) -> Response {
    let assignment = (request.subscribed_topic_names.is_some() || member.assigned != before.assigned).then(|| {
        let topics = by_topic(member.assigned.iter()).into_iter();
        let topics = topics.map(|(id, partitions)| response::TopicPartitions { topic_id: id.into(), partitions });
        response::Assignment { topic_partitions: topics.collect() }
    });
    Response {
        member_id: Some(request.member_id.clone()),
        member_epoch: member.epoch,
        heartbeat_interval_ms: Timing::SHARE.heartbeat_interval_ms(context, &request.group_id),
        assignment,
        ..Response::default()
    }
}

/// The session of a member is over.
pub fn session_over(groups: &Groups, turn: &mut Turn<'_>, live: &mut Live, group_id: &Text, id: &Text) {
    let Some(group) = groups.share(group_id) else { return };
    let after_ms = Timing::SHARE.session_timeout_ms(turn.context, group_id);
    // Timers run only while the log has room, so this fails only if the member is gone.
    _ = remove(groups, group, turn, live, group_id, id, Why::SessionEnded { after_ms });
}

fn remove(
    groups: &Groups,
    group: &ShareGroup,
    turn: &mut Turn<'_>,
    live: &mut Live,
    group_id: &Text,
    id: &Text,
    why: Why,
) -> Result<(), Refusal> {
    let member = group.members.get(id).ok_or_else(|| unknown(id))?;
    let (epoch, metadata_hash) = (group.epoch().saturating_add(1), live.hash(turn.context, group_id, group, Some(member), None));
    let mut records = Records(group_id).no_member(id);
    records.push(Records(group_id).epoch(Some(ShareGroupMetadataValue { epoch, metadata_hash })));
    turn.write_all(records)?;
    progress::keep_listed(turn, group_id, groups.progress(group_id), group.abandoned_topics(member, None));
    turn.timers.cancel(&Timer::ShareSession(group_id.clone(), id.clone()));
    turn.report(CoordinatorChange::Rebalances { group: group_id.clone(), member: member.name(id), why });
    if group.members.len() == 1 {
        live.seen.remove(group_id);
        turn.report(CoordinatorChange::Empty { group: group_id.clone() });
    }
    Ok(())
}

fn start_session(turn: &mut Turn<'_>, group: &Text, member: &Text) {
    let end = turn.context.now.monotonic.plus_ms(Timing::SHARE.session_timeout_ms(turn.context, group));
    turn.timers.set(Timer::ShareSession(group.clone(), member.clone()), end);
}

impl ShareGroup {
    /// A new coordinator has loaded the group: starts the sessions of its members.
    pub fn begin(&self, turn: &mut Turn<'_>, id: &Text) {
        self.members.keys().for_each(|member| start_session(turn, id, member));
    }
}

impl Live {
    /// The metadata hash of the group after one member has changed from `old` to `new`. Costs a step for each partition only if the
    /// topics may have changed.
    fn hash(&self, context: &Context<'_>, id: &Text, group: &ShareGroup, old: Option<&Member>, new: Option<&Member>) -> i64 {
        let has_seen = self.seen.get(id) == Some(&context.cluster.topics_revision());
        if has_seen && old.map(|old| &old.subscription) == new.map(|new| &new.subscription) {
            return group.metadata_hash();
        }
        let after = group.subscriptions_after(old, new);
        let is_same = has_seen && after.topics().eq(group.subscriptions.topics());
        if is_same { group.metadata_hash() } else { hash_of(context.cluster, after.topics()) }
    }
}
