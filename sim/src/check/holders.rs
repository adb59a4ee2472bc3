//! Checks that only one member of a group owns a partition at a time, under the consumer protocol (KIP-848). The partition moves
//! only after that member has given it up, and member epochs only grow. This is the simulator's invariant I12.
//!
//! The group coordinator writes to `__consumer_offsets` which partitions each member has, and which it still has to give up. At
//! the end of a run, the simulator compares these committed records with the partitions that each member consumed and was
//! assigned.

use super::breach::{Breach, breach};
use crate::lives::Lives;
use crate::wire::groups::Named;
use crate::workload::TopicPlan;
use ottla_core::coordinator::group::Record;
use ottla_core::ids::TopicPartition;
use ottla_core::protocol::Text;
use ottla_core::protocol::messages::stored::consumer_group_current_member_assignment_value::{
    AssignedPartitions, ConsumerGroupCurrentMemberAssignmentValue,
};
use ottla_core::sorted::{SortedMap, SortedSet};

/// A member began to consume a partition while another one did.
#[derive(Debug)]
struct Overlap {
    group: Text,
    partition: TopicPartition,
    old: Text,
    new: Text,
    /// The epoch of the new one.
    epoch: i32,
    /// Whether the old one has the classic protocol.
    is_old_classic: bool,
    is_new_classic: bool,
}

/// A member in one epoch of a group.
type Place = (Text, Text, i32);

/// How a member consumes a partition.
#[derive(Clone, Copy, Debug)]
struct Reading {
    /// The epoch or generation in which it began.
    epoch: i32,
    is_classic: bool,
}

/// What members know of their partitions.
#[derive(Debug, Default)]
pub(crate) struct Holders {
    consuming: SortedMap<(Text, TopicPartition), SortedMap<Text, Reading>>,
    overlaps: Vec<Overlap>,
    told: SortedMap<Place, Vec<SortedSet<TopicPartition>>>,
}

/// A member as the records say.
#[derive(Debug, Default)]
struct Member {
    epoch: i32,
    /// Each partition that it has or has to give up, and the epoch since which it has it.
    held: SortedMap<TopicPartition, i32>,
}

/// The members of all groups of one log, in the order of its records.
#[derive(Debug, Default)]
pub(crate) struct Members {
    groups: SortedMap<Text, SortedMap<Text, Member>>,
    assigned: SortedMap<Place, Vec<SortedSet<TopicPartition>>>,
    /// The members that their groups have removed. One with the classic protocol may come back without noticing that, and
    /// consumes its old partitions until its next SyncGroup, as in Kafka.
    pub(super) removed: SortedSet<(Text, Text)>,
}

impl Members {
    /// Each member with its group.
    pub(super) fn all(&self) -> SortedSet<(Text, Text)> {
        self.groups.iter().flat_map(|(group, members)| members.keys().map(move |id| (group.clone(), id.clone()))).collect()
    }

    /// Whether a member with the classic protocol had this assignment. The coordinator leaves out deleted topics.
    pub(super) fn had(&self, place: &Place, told: &SortedSet<Named>, lives: &Lives, topics: &[TopicPlan]) -> bool {
        let name = |one: &TopicPartition| Some((topics[lives.get(lives.by_id(one.topic)?).topic].name.clone(), one.partition));
        self.assigned.get(place).into_iter().flatten().any(|assigned| {
            // No client has seen a topic without a name here.
            let is_it = |one: &TopicPartition, told: &Named| name(one).map_or(one.partition == told.1, |name| name == *told);
            told.iter().all(|told| assigned.iter().any(|one| is_it(one, told)))
                && assigned.iter().all(|one| lives.may_be_gone(one.topic) || told.iter().any(|told| is_it(one, told)))
        })
    }

    /// Whether the group has members.
    pub(super) fn has_some(&self, group: &Text) -> bool {
        self.groups.get(group).is_some_and(|members| !members.is_empty())
    }

    /// Whether a member may commit the offset of a partition with this epoch: its present one, or one in which it already had the
    /// partition (KIP-1251).
    pub(super) fn may_commit(&self, group: &Text, member: &Text, epoch: i32, partition: TopicPartition) -> bool {
        let member = self.groups.get(group).and_then(|members| members.get(member));
        member.is_some_and(|member| {
            epoch == member.epoch || (epoch < member.epoch && member.held.get(&partition).is_some_and(|since| *since <= epoch))
        })
    }

    /// No two members hold a partition. Runs after each batch of records.
    pub(super) fn check(&self) -> Result<(), Breach> {
        for (group, members) in &self.groups {
            let mut owners: SortedMap<TopicPartition, &Text> = SortedMap::new();
            for (member, partition) in members.iter().flat_map(|(id, member)| member.held.keys().map(move |one| (id, *one))) {
                if let Some(other) = owners.insert(partition, member) {
                    return breach(
                        "I12",
                        format!(
                            "A partition has one member that holds it, but {other} and {member} of group {group} hold {partition:?}."
                        ),
                    );
                }
            }
        }
        Ok(())
    }
}

impl Holders {
    /// A member begins to consume a partition.
    pub(crate) fn begins(&mut self, group: &Text, member: &Text, epoch: i32, partition: TopicPartition) {
        self.add(group, member, partition, Reading { epoch, is_classic: false });
    }

    /// The same for a member with the classic protocol, whose group may have the consumer protocol now or later.
    pub(crate) fn begins_classic(&mut self, group: &Text, member: &Text, generation: i32, partition: TopicPartition) {
        self.add(group, member, partition, Reading { epoch: generation, is_classic: true });
    }

    fn add(&mut self, group: &Text, member: &Text, partition: TopicPartition, new: Reading) {
        let consuming = self.consuming.entry((group.clone(), partition)).or_default();
        // A classic member may begin so late that the partition has moved on.
        let is_overtaken = |old: &Reading| (old.is_classic || new.is_classic) && old.epoch > new.epoch;
        let others = consuming.iter().filter(|(old, reading)| *old != member && !is_overtaken(reading));
        self.overlaps.extend(others.map(|(old, reading)| Overlap {
            group: group.clone(),
            partition,
            old: old.clone(),
            new: member.clone(),
            epoch: new.epoch,
            is_old_classic: reading.is_classic,
            is_new_classic: new.is_classic,
        }));
        consuming.insert(member.clone(), new);
    }

    /// A member does not consume a partition any more.
    pub(crate) fn ends(&mut self, group: &Text, member: &Text, partition: TopicPartition) {
        if let Some(consuming) = self.consuming.get_mut(&(group.clone(), partition)) {
            consuming.remove(member);
        }
    }

    /// A member got its assignment.
    pub(crate) fn told(&mut self, group: &Text, member: &Text, epoch: i32, assigned: SortedSet<TopicPartition>) {
        self.told.entry((group.clone(), member.clone(), epoch)).or_default().push(assigned);
    }

    /// The next record of a group of the consumer protocol.
    pub(super) fn record(&self, recorded: &mut Members, record: &Record) -> Result<(), Breach> {
        match record {
            Record::ConsumerGroupCurrentMemberAssignment(key, Some(value)) => {
                self.assignment(recorded, &key.group_id, &key.member_id, value)?;
            }
            Record::ConsumerGroupMemberMetadata(key, None) => {
                if let Some(members) = recorded.groups.get_mut(&key.group_id) {
                    members.remove(&key.member_id);
                }
            }
            Record::ConsumerGroupMemberMetadata(key, Some(_)) => {
                recorded.groups.entry(key.group_id.clone()).or_default().entry(key.member_id.clone()).or_default();
            }
            Record::ConsumerGroupCurrentMemberAssignment(_, None)
            | Record::ConsumerGroupMetadata(..)
            | Record::ConsumerGroupPartitionMetadata(..)
            | Record::ConsumerGroupTargetAssignmentMetadata(..)
            | Record::ConsumerGroupTargetAssignmentMember(..)
            | Record::ConsumerGroupRegularExpression(..)
            | Record::GroupMetadata(..)
            | Record::OffsetCommit(..) => {}
        }
        Ok(())
    }

    fn assignment(
        &self,
        recorded: &mut Members,
        group: &Text,
        id: &Text,
        value: &ConsumerGroupCurrentMemberAssignmentValue,
    ) -> Result<(), Breach> {
        let members = recorded.groups.entry(group.clone()).or_default();
        let epoch = value.member_epoch;
        let assigned: SortedMap<TopicPartition, i32> =
            value.assigned_partitions.iter().flat_map(|topic| since(topic, epoch)).collect();
        let before = members.get(id).map(|member| (member.epoch, member.held.clone())).unwrap_or_default();
        // A member starts at 0 when it joins again, and is at -2 while a static member is away.
        if epoch < before.0 && epoch > 0 {
            return breach(
                "I12",
                format!("Epochs only grow, but member {id} of group {group} went from {} to {epoch}.", before.0),
            );
        }
        for overlap in self.overlaps.iter().filter(|one| one.group == *group && one.new == *id && one.epoch == epoch) {
            let is_new = assigned.contains_key(&overlap.partition) && !before.1.contains_key(&overlap.partition);
            let is_back = overlap.is_old_classic && recorded.removed.contains(&(group.clone(), overlap.old.clone()));
            // A classic rebalance goes on without a silent static member and keeps it, as in Kafka. The group's conversion to the
            // consumer protocol only writes that generation down.
            let is_converted = |old: &Member| {
                overlap.is_old_classic && overlap.is_new_classic && before.0 == 0 && [0, epoch].contains(&old.epoch)
            };
            if is_new && members.get(&overlap.old).is_some_and(|old| !is_converted(old)) && !is_back {
                return breach(
                    "I12",
                    format!(
                        "A partition moves only after its member has given it up, but this one still consumed it: {overlap:?}."
                    ),
                );
            }
        }
        recorded.assigned.entry((group.clone(), id.clone(), epoch)).or_default().push(assigned.keys().copied().collect());
        let revoking = value.partitions_pending_revocation.iter().flat_map(|topic| {
            let epochs = topic.assignment_epochs.clone();
            since(
                &AssignedPartitions { topic_id: topic.topic_id, partitions: topic.partitions.clone(), assignment_epochs: epochs },
                epoch,
            )
        });
        members.insert(id.clone(), Member { epoch, held: assigned.into_iter().chain(revoking).collect() });
        Ok(())
    }

    /// Every assignment that a member got is in the log.
    pub(super) fn finish(&self, recorded: &[Members]) -> Result<(), Breach> {
        for (place, told) in &self.told {
            let known: Vec<_> = recorded.iter().flat_map(|one| one.assigned.get(place)).flatten().collect();
            if let Some(told) = told.iter().find(|told| !known.contains(told)) {
                return breach(
                    "I12",
                    format!(
                        "A member gets the assignment that the log has, but {place:?} got {told:?} instead of one of {known:?}."
                    ),
                );
            }
        }
        Ok(())
    }
}

/// The partitions of a topic, each with the epoch since which the member has it.
fn since(topic: &AssignedPartitions, epoch: i32) -> Vec<(TopicPartition, i32)> {
    let epochs = topic.assignment_epochs.clone().unwrap_or_default().into_iter().chain(std::iter::repeat(epoch));
    let partition =
        |(partition, since): (&i32, i32)| (TopicPartition { topic: topic.topic_id.into(), partition: *partition }, since);
    topic.partitions.iter().zip(epochs).map(partition).collect()
}
