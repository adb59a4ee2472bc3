//! Makes the target assignment of a streams group: asks the assignor, and writes a record for each member whose part has changed.

use super::assignor::{self, Candidate};
use super::group::StreamsGroup;
use super::live::Live;
use super::record::{Records, StreamsGroupTargetAssignmentMemberValue, StreamsGroupTargetAssignmentMetadataValue};
use super::sizing::Sizing;
use super::task::{Role, TaskId, Tasks, list_tasks};
use super::topology::Topology;
use crate::coordinator::group::{Groups, Turn};
use crate::coordinator::{Context, CoordinatorRecord};
use crate::protocol::Text;
use crate::protocol::messages::stored::streams_group_target_assignment_member_value::{ActiveTasks, StandbyTasks};
use crate::sorted::SortedMap;

/// A group with the facts that decide its tasks.
#[derive(Clone, Copy, Debug)]
pub struct Application<'a> {
    /// The id of the group.
    pub id: &'a Text,
    /// The group before the present decision.
    pub group: &'a StreamsGroup,
    /// Its topology, or that of its first member.
    pub topology: &'a Topology,
    /// The topology with the present topics.
    pub sizing: &'a Sizing,
}

impl<'a> Application<'a> {
    /// The records of a new target assignment, and the tasks of each member. `sender` has the id and the process of a member that
    /// may be new or changed.
    pub fn assign(
        self,
        context: &Context<'_>,
        assignment_epoch: i32,
        sender: Option<(&'a Text, &'a Text)>,
    ) -> (Vec<CoordinatorRecord>, SortedMap<&'a Text, Tasks>) {
        let Application { id, group, .. } = self;
        let mut members: SortedMap<_, _> = group.members.iter().map(|(id, member)| (id, &member.metadata.process_id)).collect();
        members.extend(sender);
        let candidates: Vec<_> =
            members.iter().map(|(id, process)| Candidate { process, previous: group.targets.get(*id) }).collect();
        let targets = assignor::assign(&candidates, &self.tasks(standby_replicas(context, id)));
        let targets: SortedMap<_, _> = members.into_keys().zip(targets).collect();
        let changed = targets.iter().filter(|(member, tasks)| group.targets.get(**member) != Some(*tasks));
        let records = changed.map(|(member, tasks)| {
            let value = StreamsGroupTargetAssignmentMemberValue {
                active_tasks: list_tasks!(Role::Active, tasks, ActiveTasks),
                standby_tasks: list_tasks!(Role::Standby, tasks, StandbyTasks),
                warmup_tasks: Vec::new(),
            };
            Records(id).target(member, Some(value))
        });
        let value = StreamsGroupTargetAssignmentMetadataValue { assignment_epoch, assignment_timestamp: context.now.wall.0 };
        (records.chain([Records(id).target_epoch(Some(value))]).collect(), targets)
    }

    fn tasks(self, standbys: usize) -> Vec<(TaskId, usize)> {
        let tasks = self.sizing.tasks.iter().flat_map(|(id, count)| {
            let has_state = self.topology.subtopology(id).is_some_and(|one| !one.state_changelog_topics.is_empty());
            (0..*count)
                .map(move |partition| (TaskId { subtopology: id.clone(), partition }, if has_state { standbys } else { 0 }))
        });
        tasks.collect()
    }
}

/// The number of standbys of each task with state.
pub fn standby_replicas(context: &Context<'_>, group: &str) -> usize {
    let wanted = setting(context, group, "streams.num.standby.replicas", "group.streams.num.standby.replicas");
    usize::try_from(wanted.min(context.number("group.streams.max.standby.replicas"))).unwrap_or(0)
}

/// Milliseconds for which an empty group waits for more members after its first one.
pub fn initial_delay_ms(context: &Context<'_>, group: &str) -> u64 {
    let delay_ms = setting(context, group, "streams.initial.rebalance.delay.ms", "group.streams.initial.rebalance.delay.ms");
    u64::try_from(delay_ms).unwrap_or(0)
}

fn setting(context: &Context<'_>, group: &str, own: &str, of_broker: &str) -> i64 {
    context.group_setting(group, own).and_then(|value| value.parse().ok()).unwrap_or_else(|| context.number(of_broker))
}

/// The group has waited for its first members. The assignment uses the topics that the group's epoch stands for.
pub fn delay_over(groups: &Groups, turn: &mut Turn<'_>, live: &Live, id: &Text) {
    if let Some(group) = groups.streams(id)
        && let Some(topology) = &group.topology
        && let Some(sizing) = live.groups.get(id).and_then(|live| live.sizing.as_deref())
    {
        let (records, _) = Application { id, group, topology, sizing }.assign(turn.context, group.epoch(), None);
        records.into_iter().for_each(|record| turn.write_encoded(record));
    }
}
