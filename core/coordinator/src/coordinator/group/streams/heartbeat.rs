//! Handles StreamsGroupHeartbeat, with which a thread joins its group (epoch 0), stays a member, or leaves (epoch -1).
//!
//! The first member gives the group its topology. A classic group without members becomes a streams group, and keeps its offsets.
//!
//! Source: Kafka `GroupCoordinatorService` for the checks of requests, `GroupMetadataManager` for the rest.

use super::fence;
use super::group::StreamsGroup;
use super::live::Live;
use super::member::Member;
use super::record::Records;
use super::response::StreamsAnswer;
use super::sizing::Sizing;
use super::target::Application;
use super::task::{Role, TaskId, Tasks, read_tasks};
use super::topology::Topology;
use super::update::Update;
use crate::controller::TOPIC_NAME_BYTES_MAX;
use crate::coordinator::group::admission::{self, require};
use crate::coordinator::group::classic::ClassicGroups;
use crate::coordinator::group::consumer::identity::unknown;
use crate::coordinator::group::consumer::member::LEAVES;
use crate::coordinator::group::consumer::records::no_classic_group;
use crate::coordinator::group::consumer::refusal::Refusal;
use crate::coordinator::group::groups::Members;
use crate::coordinator::group::{Answer, Client, Groups, Turn};
use crate::coordinator::{Caller, Context, CoordinatorRecord};
use crate::limits::STREAMS_TASKS_MAX;
use crate::protocol::messages::streams_group_heartbeat::{Request, Response};
use crate::protocol::{ErrorCode, Text};

/// StreamsGroupHeartbeat.
pub fn heartbeat(
    groups: &Groups,
    turn: &mut Turn<'_>,
    classic: &mut ClassicGroups,
    live: &mut Live,
    caller: Caller,
    client: &Client,
    request: &Request,
) {
    let id = &request.group_id;
    let decided = check(request).and_then(|sent| match (groups.streams(id), request.member_epoch) {
        (Some(group), LEAVES) => fence::leave(group, turn, live, request).map(StreamsAnswer::from),
        (Some(group), _) => stay(group, turn, live, client, request, sent.as_ref(), Vec::new()),
        (None, 0) if is_vacant(groups, classic, id) => {
            admission::check_level(turn.context)?;
            let records = groups.classic(id).map(|_| no_classic_group(id).encode()).into_iter().collect();
            let answer = stay(&StreamsGroup::default(), turn, live, client, request, sent.as_ref(), records)?;
            classic.remove(turn, id, ErrorCode::UnknownMemberId);
            Ok(answer)
        }
        (None, _) => Err(admission::not_found(groups, id, "streams")),
    });
    match decided {
        Ok(answer) => turn.answer(caller, Answer::StreamsGroupHeartbeat(Box::new(answer))),
        Err(Refusal { error, message: None }) => turn.refuse(caller, error),
        Err(refusal) => turn.answer(caller, Answer::StreamsGroupHeartbeat(Box::new(refused(refusal).into()))),
    }
}

/// The answer to a request that no group would accept.
pub fn refuse_heartbeat(request: &Request) -> Option<Response> {
    check(request).err().map(refused)
}

fn refused(Refusal { error, message }: Refusal) -> Response {
    Response { error_code: error.code(), error_message: message.map(Text::from), ..Response::default() }
}

/// Checks a request without looking at the group. Returns its topology.
fn check(request: &Request) -> Result<Option<Topology>, Refusal> {
    admission::check_ids(&request.group_id, &request.member_id, request.rack_id.as_ref())?;
    require(request.instance_id.is_none(), "A streams group has no static members. Remove group.instance.id.")?;
    require(request.task_offsets.is_none() && request.task_end_offsets.is_none(), "A streams group takes no offsets of tasks.")?;
    require(request.warmup_tasks.as_ref().is_none_or(Vec::is_empty), "A streams group has no warm-up tasks.")?;
    let mut subtopologies = request.topology.iter().flat_map(|topology| &topology.subtopologies);
    let message = "A streams group can't find source topics by a pattern. Name them, or set group.protocol=classic.";
    require(subtopologies.all(|one| one.source_topic_regex.is_empty()), message)?;
    require(request.member_epoch >= LEAVES, "MemberEpoch must be -1 or more.")?;
    let (active, standby, warmup) = (&request.active_tasks, &request.standby_tasks, &request.warmup_tasks);
    let lists = [active.as_ref().map(Vec::len), standby.as_ref().map(Vec::len), warmup.as_ref().map(Vec::len)];
    require(lists == [None; 3] || !lists.contains(&None), "A heartbeat must have all three lists of tasks, or none.")?;
    let ids =
        active.iter().flatten().map(|one| &one.subtopology_id).chain(standby.iter().flatten().map(|one| &one.subtopology_id));
    let are_short = ids.chain(&request.process_id).all(|id| id.len() <= TOPIC_NAME_BYTES_MAX);
    require(are_short, "The id of a process or subtopology can't be longer than the name of a topic.")?;
    let joins = request.member_epoch == 0;
    require(!joins || request.rebalance_timeout_ms != -1, "RebalanceTimeoutMs must be set when a member joins.")?;
    require(!joins || lists == [Some(0); 3], "The lists of tasks must be empty, not null, when a member joins.")?;
    require(joins == request.topology.is_some(), "Topology must be set when a member joins, and only then.")?;
    request.topology.as_ref().map(Topology::of_request).transpose()
}

/// Whether a new streams group may have this id.
fn is_vacant(groups: &Groups, classic: &ClassicGroups, id: &str) -> bool {
    groups.groups.get(id).is_none_or(|group| matches!(group.members, Members::None | Members::Classic(_)))
        && classic.get(id).is_none_or(|live| live.is_empty())
}

/// A member joins with the topology `sent`, or stays. `records` come first in the batch.
fn stay(
    group: &StreamsGroup,
    turn: &mut Turn<'_>,
    live: &mut Live,
    client: &Client,
    request: &Request,
    sent: Option<&Topology>,
    mut records: Vec<CoordinatorRecord>,
) -> Result<StreamsAnswer, Refusal> {
    let (id, owned) = (&request.group_id, owned(request)?);
    let known = find(group, turn.context, request, owned.as_ref())?;
    let topology = group.topology.as_ref().or(sent).ok_or_else(|| unknown(&request.member_id))?;
    let message = "The topology differs from that of the group, which can't change. To keep the offsets, stop all instances, \
        and run the new version once with group.protocol=classic.";
    require(sent.is_none_or(|sent| sent.epoch() < topology.epoch() || sent == topology), message)?;
    if group.topology.is_none() {
        records.push(Records(id).topology(Some(topology.value.clone())));
    }
    let sizing = live.sizing(id, topology, turn.context.cluster);
    owned.iter().try_for_each(|owned| check_tasks(&sizing, known, owned))?;
    let application = Application { id, group, topology, sizing: &sizing };
    let outcome = Update::new(application, client, request, known, owned, records).apply(turn)?;
    let live = live.groups.entry(id.clone()).or_default();
    live.sizing = Some(sizing.clone());
    Ok(outcome.answer(turn.context, live))
}

/// The tasks that the member says it has. `None`: the same as in its last heartbeat.
fn owned(request: &Request) -> Result<Option<Tasks>, Refusal> {
    let (Some(active), Some(standby)) = (&request.active_tasks, &request.standby_tasks) else { return Ok(None) };
    let mut named = read_tasks!(Role::Active, active).chain(read_tasks!(Role::Standby, standby));
    let owned = named.by_ref().take(STREAMS_TASKS_MAX).collect();
    require(named.next().is_none(), "The heartbeat names more tasks than a group can have.")?;
    Ok(Some(owned))
}

/// The member that sent the request; `None` for a new one. If its last answer got lost, it has its previous epoch.
fn find<'a>(
    group: &'a StreamsGroup,
    context: &Context<'_>,
    request: &Request,
    owned: Option<&Tasks>,
) -> Result<Option<&'a Member>, Refusal> {
    match (group.members.get(&request.member_id), request.member_epoch) {
        (None, 0) => admission::check_members(context, "group.streams.max.size", group.members.len()).map(|()| None),
        (None, _) => Err(unknown(&request.member_id)),
        (Some(member @ Member { current, .. }), epoch) => {
            let owns_no_others = || owned.is_some_and(|owned| owned.iter().all(|task| current.assigned.contains_key(task)));
            let is_legal = epoch == 0 || epoch == current.epoch || epoch == current.previous_epoch && owns_no_others();
            if is_legal { Ok(Some(member)) } else { Err(admission::fenced(epoch, current.epoch)) }
        }
    }
}

/// Refuses a task that the topology does not have. The member may still hold one, if a topic was replaced by a smaller one.
fn check_tasks(sizing: &Sizing, member: Option<&Member>, owned: &Tasks) -> Result<(), Refusal> {
    let exists = |id: &TaskId| sizing.tasks.get(&id.subtopology).is_some_and(|count| (0..*count).contains(&id.partition));
    let holds = |task| member.is_some_and(|member| member.current.epoch_of(task).is_some());
    match owned.iter().find(|task| sizing.obstacle.is_none() && !exists(&task.1) && !holds(*task)) {
        Some((_, id)) => {
            Err(Refusal::new(ErrorCode::InvalidRequest, format!("The topology has no task {}_{}.", id.subtopology, id.partition)))
        }
        None => Ok(()),
    }
}
