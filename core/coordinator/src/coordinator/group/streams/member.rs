//! [`Member`]: one thread of a Streams application, as stored in two records of `__consumer_offsets`.

use super::record::{StreamsGroupCurrentMemberAssignmentValue, StreamsGroupMemberMetadataValue};
use super::task::{Role, Task, by_subtopology, read_tasks, tasks};
use crate::coordinator::MemberName;
use crate::coordinator::group::consumer::group::KEYS_PER_MEMBER;
use crate::coordinator::group::consumer::member::{MEMBER_BYTES, Progress};
use crate::protocol::Text;
use crate::protocol::messages::stored::streams_group_current_member_assignment_value::{
    ActiveTasks, ActiveTasksPendingRevocation, StandbyTasks, StandbyTasksPendingRevocation,
};
use crate::sorted::SortedMap;

/// About the memory of a tag beside its texts.
const TAG_BYTES: usize = 64;

/// The numbers in the record. They differ from those of a consumer group.
const STATES: [(Progress, i8); 3] = [(Progress::Stable, 1), (Progress::Revoking, 2), (Progress::Waiting, 3)];

/// Tasks, each with the member epoch at which the member got it. Only the epochs of active tasks are stored.
pub type Held = SortedMap<Task, i32>;

/// A member.
#[derive(Debug, Default, PartialEq)]
pub struct Member {
    /// Its client, process, endpoint and tags.
    pub metadata: StreamsGroupMemberMetadataValue,
    /// Its epoch and tasks.
    pub current: Assignment,
}

/// The present assignment of a member.
#[derive(Debug, Default, PartialEq)]
pub struct Assignment {
    /// 0: the member has not got any epoch yet.
    pub epoch: i32,
    /// The epoch before this one.
    pub previous_epoch: i32,
    /// How far the member is on its way to its target.
    pub progress: Progress,
    /// Tasks that it may run.
    pub assigned: Held,
    /// Tasks that it has to give up, and may still run.
    pub revoking: Held,
}

/// The assignment of a member that joins.
pub static UNASSIGNED: Assignment =
    Assignment { epoch: 0, previous_epoch: 0, progress: Progress::Stable, assigned: Held::new(), revoking: Held::new() };

/// About the memory of a member without its tasks.
pub fn bytes(group: &str, id: &str, metadata: &StreamsGroupMemberMetadataValue) -> usize {
    let texts = [&metadata.client_id, &metadata.client_host, &metadata.process_id].into_iter().chain(&metadata.rack_id);
    let texts = texts.chain(metadata.user_endpoint.iter().map(|endpoint| &endpoint.host)).map(|text| text.len());
    let tags = metadata.client_tags.iter().map(|tag| TAG_BYTES + tag.key.len() + tag.value.len());
    MEMBER_BYTES + KEYS_PER_MEMBER * (group.len() + id.len()) + texts.chain(tags).sum::<usize>()
}

/// The member in the operator's log.
pub fn name(id: &Text, metadata: &StreamsGroupMemberMetadataValue) -> MemberName {
    MemberName { id: id.clone(), client_id: metadata.client_id.clone(), client_host: metadata.client_host.clone() }
}

impl Assignment {
    /// All tasks that the member may run now.
    pub fn held(&self) -> impl Iterator<Item = &Task> {
        self.assigned.keys().chain(self.revoking.keys())
    }

    /// The epoch at which the member got a task that it holds.
    pub fn epoch_of(&self, task: &Task) -> Option<i32> {
        self.assigned.get(task).or_else(|| self.revoking.get(task)).copied()
    }

    /// Whether the member has reached the target assignment of this epoch.
    pub fn has_reached(&self, epoch: i32) -> bool {
        self.progress == Progress::Stable && self.epoch == epoch
    }

    /// Reads the record. Kafka before 4.2 writes no epochs of tasks.
    pub fn of_record(value: &StreamsGroupCurrentMemberAssignmentValue) -> Assignment {
        macro_rules! held {
            ($active:expr, $standby:expr) => {{
                let active = $active.iter().flat_map(|entry| {
                    let epochs = entry.assignment_epochs.iter().flatten().copied().chain(core::iter::repeat(value.member_epoch));
                    tasks(Role::Active, &entry.subtopology_id, &entry.partitions).zip(epochs)
                });
                active.chain(read_tasks!(Role::Standby, $standby).map(|task| (task, 0))).collect()
            }};
        }
        Assignment {
            epoch: value.member_epoch,
            previous_epoch: value.previous_member_epoch,
            progress: STATES.iter().find(|(_, code)| *code == value.state).map_or(Progress::Unknown, |(progress, _)| *progress),
            assigned: held!(value.active_tasks, value.standby_tasks),
            revoking: held!(value.active_tasks_pending_revocation, value.standby_tasks_pending_revocation),
        }
    }

    /// The record.
    pub fn record(&self) -> StreamsGroupCurrentMemberAssignmentValue {
        macro_rules! list {
            ($role:expr, $held:expr, $entry:ident) => {
                with_epochs($role, &$held)
                    .map(|(subtopology_id, partitions, epochs)| $entry {
                        subtopology_id,
                        partitions,
                        assignment_epochs: Some(epochs),
                    })
                    .collect()
            };
        }
        StreamsGroupCurrentMemberAssignmentValue {
            member_epoch: self.epoch,
            previous_member_epoch: self.previous_epoch,
            state: STATES.iter().find(|(progress, _)| *progress == self.progress).map_or(i8::MAX, |(_, code)| *code),
            active_tasks: list!(Role::Active, self.assigned, ActiveTasks),
            standby_tasks: list!(Role::Standby, self.assigned, StandbyTasks),
            active_tasks_pending_revocation: list!(Role::Active, self.revoking, ActiveTasksPendingRevocation),
            standby_tasks_pending_revocation: list!(Role::Standby, self.revoking, StandbyTasksPendingRevocation),
            ..StreamsGroupCurrentMemberAssignmentValue::default()
        }
    }
}

fn with_epochs(role: Role, held: &Held) -> impl Iterator<Item = (Text, Vec<i32>, Vec<i32>)> {
    by_subtopology(role, held.keys()).into_iter().map(move |(subtopology, partitions)| {
        let epochs = tasks(role, &subtopology, &partitions).filter(|_| role == Role::Active).map(|task| held[&task]).collect();
        (subtopology, partitions, epochs)
    })
}
