//! [`StreamsGroup`] holds the state of one streams group, built from its records in `__consumer_offsets`.
//!
//! Only [`StreamsGroup::replay`] changes the group. It accepts records in any order, because compaction removes the older ones.
//! Two members may then seem to hold one task until the log is loaded, so the group counts the holders.

use super::member::{self, Assignment, Member};
use super::record::{Records, StreamsGroupMetadataValue, StreamsGroupTargetAssignmentMetadataValue, StreamsRecord};
use super::task::{Role, TaskId, Tasks, read_tasks};
use super::topology::Topology;
use crate::coordinator::group::Turn;
use crate::coordinator::group::consumer::group::FIRST_EPOCH;
use crate::coordinator::group::consumer::member::Progress;
use crate::coordinator::group::consumer::subscriptions::discount;
use crate::protocol::Text;
use crate::sorted::SortedMap;

/// A streams group. The default is a group without any record.
#[derive(Debug, Default, PartialEq)]
pub struct StreamsGroup {
    pub(super) metadata: Option<StreamsGroupMetadataValue>,
    assignment: Option<StreamsGroupTargetAssignmentMetadataValue>,
    pub(super) topology: Option<Topology>,
    pub(super) members: SortedMap<Text, Member>,
    /// The target assignment by member.
    pub(super) targets: SortedMap<Text, Tasks>,
    /// How many members hold a task as an active one.
    active: SortedMap<TaskId, usize>,
    /// How many members of a process hold a task, in any role.
    in_process: SortedMap<(TaskId, Text), usize>,
    /// How many members have all tasks of their target, by epoch.
    settled: SortedMap<i32, usize>,
    /// The sum of [`member::bytes`].
    pub(super) bytes: usize,
}

impl StreamsGroup {
    /// Applies a record of this group.
    pub fn replay(&mut self, record: StreamsRecord) {
        match record {
            StreamsRecord::Metadata(_, value) => self.metadata = value,
            StreamsRecord::TargetAssignmentMetadata(_, value) => self.assignment = value,
            StreamsRecord::Topology(_, value) => self.topology = value.map(Topology::of_record),
            StreamsRecord::MemberMetadata(key, Some(metadata)) => {
                let member = Member { metadata, ..self.take(&key.group_id, &key.member_id) };
                self.put(&key.group_id, key.member_id, member);
            }
            StreamsRecord::MemberMetadata(key, None) => _ = self.take(&key.group_id, &key.member_id),
            StreamsRecord::CurrentMemberAssignment(key, Some(value)) => {
                let member = Member { current: Assignment::of_record(&value), ..self.take(&key.group_id, &key.member_id) };
                self.put(&key.group_id, key.member_id, member);
            }
            // The tombstone of the member follows in the same batch.
            StreamsRecord::CurrentMemberAssignment(_, None) => {}
            StreamsRecord::TargetAssignmentMember(key, Some(value)) => {
                let tasks = read_tasks!(Role::Active, value.active_tasks).chain(read_tasks!(Role::Standby, value.standby_tasks));
                self.targets.insert(key.member_id, tasks.collect());
            }
            StreamsRecord::TargetAssignmentMember(key, None) => _ = self.targets.remove(&key.member_id),
        }
    }

    /// Takes a member out of the group and of all sums.
    fn take(&mut self, group: &str, id: &str) -> Member {
        let Some(member) = self.members.remove(id) else { return Member::default() };
        for (role, task) in member.current.held() {
            discount(&mut self.in_process, &(task.clone(), member.metadata.process_id.clone()));
            if *role == Role::Active {
                discount(&mut self.active, task);
            }
        }
        if member.current.progress == Progress::Stable {
            discount(&mut self.settled, &member.current.epoch);
        }
        self.bytes -= member::bytes(group, id, &member.metadata);
        member
    }

    fn put(&mut self, group: &str, id: Text, member: Member) {
        for (role, task) in member.current.held() {
            *self.in_process.entry((task.clone(), member.metadata.process_id.clone())).or_default() += 1;
            if *role == Role::Active {
                *self.active.entry(task.clone()).or_default() += 1;
            }
        }
        if member.current.progress == Progress::Stable {
            *self.settled.entry(member.current.epoch).or_default() += 1;
        }
        self.bytes += member::bytes(group, &id, &member.metadata);
        self.members.insert(id, member);
    }

    /// Writes the tombstones of a group without members.
    pub fn delete(&self, turn: &mut Turn<'_>, id: &Text) {
        let records = Records(id);
        let own = [records.target_epoch(None), records.epoch(None), records.topology(None)];
        self.targets.keys().map(|member| records.target(member, None)).chain(own).for_each(|record| turn.write_encoded(record));
    }

    /// Whether it has no members.
    pub fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    /// Whether the application runs, and reads the topic.
    pub fn subscribes(&self, topic: &str) -> bool {
        !self.is_empty() && self.topology.as_ref().is_some_and(|topology| topology.reader(topic).is_some())
    }

    /// Kafka's name of its state.
    pub fn state(&self) -> &'static str {
        if self.is_empty() {
            "Empty"
        } else if !self.is_ready() {
            "NotReady"
        } else if self.epoch() > self.assignment_epoch() {
            "Assigning"
        } else if self.settled_in(self.assignment_epoch()) < self.members.len() {
            "Reconciling"
        } else {
            "Stable"
        }
    }

    /// Whether the last heartbeat found all topics as the topology needs them.
    pub(super) fn is_ready(&self) -> bool {
        let validated = self.metadata.as_ref().map(|value| value.validated_topology_epoch);
        self.topology.as_ref().is_some_and(|topology| Some(topology.epoch()) == validated)
    }

    /// The epoch rises when the members need another assignment.
    pub(super) fn epoch(&self) -> i32 {
        self.metadata.as_ref().map_or(FIRST_EPOCH, |value| value.epoch)
    }

    pub(super) fn assignment_epoch(&self) -> i32 {
        self.assignment.as_ref().map_or(FIRST_EPOCH, |value| value.assignment_epoch)
    }

    pub(super) fn assignment_timestamp(&self) -> i64 {
        self.assignment.as_ref().map_or(0, |value| value.assignment_timestamp)
    }

    /// How many members have reached the target assignment of this epoch.
    pub(super) fn settled_in(&self, epoch: i32) -> usize {
        self.settled.get(&epoch).copied().unwrap_or_default()
    }

    /// Whether a member may still process the records of the task.
    pub(super) fn is_active(&self, task: &TaskId) -> bool {
        self.active.contains_key(task)
    }

    /// Whether a member of the process holds the task, in any role.
    pub(super) fn is_in_process(&self, task: &TaskId, process: &Text) -> bool {
        self.in_process.contains_key(&(task.clone(), process.clone()))
    }
}
