//! Checks the records of streams groups: no active task has two owners, and no process has a task twice (invariant I12).
//!
//! An active task of a simulated member is one partition. So this file translates the records into those of a consumer group, and
//! the checks of owners, epochs and commits judge both alike. Only the rule for processes is here.

use super::breach::{Breach, breach};
use crate::lives::Lives;
use crate::workload::TopicPlan;
use ottla_core::coordinator::group::{Record, StreamsRecord};
use ottla_core::protocol::messages::stored::consumer_group_current_member_assignment_key::ConsumerGroupCurrentMemberAssignmentKey;
use ottla_core::protocol::messages::stored::consumer_group_current_member_assignment_value::{
    AssignedPartitions, ConsumerGroupCurrentMemberAssignmentValue, PartitionsPendingRevocation,
};
use ottla_core::protocol::messages::stored::consumer_group_member_metadata_key::ConsumerGroupMemberMetadataKey;
use ottla_core::protocol::{Text, Uuid};
use ottla_core::sorted::SortedMap;

/// The members of the streams groups of one log, by group and id.
#[derive(Debug, Default)]
pub(super) struct Threads(SortedMap<(Text, Text), Thread>);

#[derive(Debug, Default)]
struct Thread {
    process: Text,
    /// Its active and standby tasks, with those that it has to give up.
    tasks: Vec<(Text, i32)>,
}

impl Threads {
    /// The next record.
    pub(super) fn record(&mut self, record: &StreamsRecord) -> Result<(), Breach> {
        if let StreamsRecord::MemberMetadata(key, value) = record {
            let place = (key.group_id.clone(), key.member_id.clone());
            match value {
                Some(value) => self.0.entry(place).or_default().process = value.process_id.clone(),
                None => _ = self.0.remove(&place),
            }
        }
        let StreamsRecord::CurrentMemberAssignment(key, Some(value)) = record else { return Ok(()) };
        let lists = (value.active_tasks.iter().map(|one| (&one.subtopology_id, &one.partitions)))
            .chain(value.standby_tasks.iter().map(|one| (&one.subtopology_id, &one.partitions)))
            .chain(value.active_tasks_pending_revocation.iter().map(|one| (&one.subtopology_id, &one.partitions)))
            .chain(value.standby_tasks_pending_revocation.iter().map(|one| (&one.subtopology_id, &one.partitions)));
        let tasks = lists.flat_map(|(id, partitions)| partitions.iter().map(|partition| (id.clone(), *partition)));
        self.0.entry((key.group_id.clone(), key.member_id.clone())).or_default().tasks = tasks.collect();
        self.check()
    }

    fn check(&self) -> Result<(), Breach> {
        let mut holders = SortedMap::new();
        for ((group, member), Thread { process, tasks }) in &self.0 {
            for task in tasks {
                if let Some(other) = holders.insert((group, process, task), member) {
                    let evidence = format!("{other} and {member} of {process} in group {group} hold {task:?}");
                    return breach("I12", format!("A process has a task only once, but {evidence}."));
                }
            }
        }
        Ok(())
    }
}

/// The id of a subtopology's topic, if a client has seen it.
pub(crate) fn topic_id(name: &str, lives: &Lives, topics: &[TopicPlan]) -> Option<Uuid> {
    let life = lives.current(topics.iter().position(|topic| topic.name == name)?)?;
    Some(lives.get(life).id.into())
}

/// The record of a consumer group that says the same about a member and its partitions.
pub(super) fn as_consumer_record(record: &StreamsRecord, lives: &Lives, topics: &[TopicPlan]) -> Option<Record> {
    macro_rules! partitions {
        ($tasks:expr, $entry:ident) => {{
            let entries = $tasks.into_iter().filter_map(|one| {
                let topic_id = topic_id(&one.subtopology_id, lives, topics)?;
                Some($entry { topic_id, partitions: one.partitions, assignment_epochs: one.assignment_epochs })
            });
            entries.collect()
        }};
    }
    let group_id = record.group().clone();
    if let StreamsRecord::MemberMetadata(key, None) = record {
        return Some((ConsumerGroupMemberMetadataKey { group_id, member_id: key.member_id.clone() }, None).into());
    }
    let StreamsRecord::CurrentMemberAssignment(key, Some(value)) = record.clone() else { return None };
    let value = ConsumerGroupCurrentMemberAssignmentValue {
        member_epoch: value.member_epoch,
        assigned_partitions: partitions!(value.active_tasks, AssignedPartitions),
        partitions_pending_revocation: partitions!(value.active_tasks_pending_revocation, PartitionsPendingRevocation),
        ..Default::default()
    };
    Some((ConsumerGroupCurrentMemberAssignmentKey { group_id, member_id: key.member_id }, Some(value)).into())
}
