//! [`ConsumerGroup`] holds the state of one group of the consumer protocol (KIP-848), built from its records in
//! `__consumer_offsets`.
//!
//! ```text
//! subscriptions, topics ─► group epoch ─► target assignment, with its epoch ─► members, each with an epoch ≤ that
//! ```
//!
//! Only [`ConsumerGroup::replay`] changes the group, by applying a record of `__consumer_offsets`. It accepts the records of a
//! member in any order, because compaction may have removed the older ones. It ignores a record that makes no sense.
//!
//! Invariant: the group counts, for each partition, the members that own it. The module `reconcile` assigns a partition to a
//! member only when no other member owns it.

use super::member::{Member, Progress};
use super::partitions::Partitions;
use super::records;
use super::subscriptions::{Matched, Subscriptions, discount};
use crate::coordinator::group::{Record, Turn};
use crate::ids::TopicPartition;
use crate::protocol::{Text, Uuid};
use crate::sorted::SortedMap;

/// The epoch of a group without a record of it, and of its empty target assignment.
pub const FIRST_EPOCH: i32 = 1;

/// Records of each member. Each has the ids of group and member in its key.
pub const KEYS_PER_MEMBER: usize = 3;

/// A group of the consumer protocol.
#[derive(Clone, Debug, PartialEq)]
pub struct ConsumerGroup {
    /// Rises when the members need another assignment.
    pub(super) epoch: i32,
    /// See [`super::metadata::hash_of`].
    pub(super) metadata_hash: i64,
    /// The group's epoch when the target assignment was made.
    pub(super) assignment_epoch: i32,
    /// When it was made, in milliseconds since 1970. 0: unknown.
    pub(super) assignment_timestamp: i64,
    pub(super) members: SortedMap<Text, Member>,
    /// The target assignment by member.
    pub(super) targets: SortedMap<Text, Partitions>,
    /// Static members by instance id.
    pub(super) instances: SortedMap<Text, Text>,
    pub(super) subscriptions: Subscriptions,
    /// Whether the log has a record of partitions, which Kafka wrote before 4.1.
    pub(super) has_partition_metadata: bool,
    /// How many members hold a partition; no entry: none.
    holders: SortedMap<TopicPartition, usize>,
    /// How many members have all partitions of their target, by epoch.
    settled: SortedMap<i32, usize>,
    /// The number of members with the classic protocol, and of those that support each of its protocols.
    classic: usize,
    supporters: SortedMap<Text, usize>,
    /// About the memory of all members, without their subscriptions.
    bytes: usize,
    is_deleted: bool,
}

impl Default for ConsumerGroup {
    fn default() -> ConsumerGroup {
        ConsumerGroup {
            epoch: FIRST_EPOCH,
            metadata_hash: 0,
            assignment_epoch: FIRST_EPOCH,
            assignment_timestamp: 0,
            members: SortedMap::new(),
            targets: SortedMap::new(),
            instances: SortedMap::new(),
            subscriptions: Subscriptions::default(),
            has_partition_metadata: false,
            holders: SortedMap::new(),
            settled: SortedMap::new(),
            classic: 0,
            supporters: SortedMap::new(),
            bytes: 0,
            is_deleted: false,
        }
    }
}

impl ConsumerGroup {
    /// Applies a record of this group.
    pub fn replay(&mut self, record: Record) {
        match record {
            Record::ConsumerGroupMetadata(_, Some(value)) => {
                (self.epoch, self.metadata_hash, self.is_deleted) = (value.epoch, value.metadata_hash, false);
            }
            Record::ConsumerGroupMetadata(_, None) => (self.epoch, self.metadata_hash, self.is_deleted) = (FIRST_EPOCH, 0, true),
            Record::ConsumerGroupPartitionMetadata(_, value) => self.has_partition_metadata = value.is_some(),
            Record::ConsumerGroupMemberMetadata(key, Some(value)) => {
                // A member that subscribes only to a pattern begins a new group without a record of the epoch. Compaction may
                // have removed the tombstone of its namesake in the deleted group.
                self.is_deleted = false;
                self.change_member(key.member_id, |member| member.set_wishes(value));
            }
            Record::ConsumerGroupMemberMetadata(key, None) => self.remove_member(&key.member_id),
            Record::ConsumerGroupCurrentMemberAssignment(key, value) => {
                if value.is_some() || self.members.contains_key(&key.member_id) {
                    self.change_member(key.member_id, |member| member.set_assignment(value));
                }
            }
            Record::ConsumerGroupTargetAssignmentMetadata(_, value) => {
                // As in a new group: compaction may leave this tombstone of an earlier group with the same id.
                (self.assignment_epoch, self.assignment_timestamp) =
                    value.map_or((FIRST_EPOCH, 0), |value| (value.assignment_epoch, value.assignment_timestamp));
            }
            Record::ConsumerGroupTargetAssignmentMember(key, Some(value)) => {
                let topics = value.topic_partitions.into_iter();
                let target = topics.flat_map(|topic| partitions(topic.topic_id, topic.partitions)).collect();
                self.targets.insert(key.member_id, target);
            }
            Record::ConsumerGroupTargetAssignmentMember(key, None) => {
                self.targets.remove(&key.member_id);
            }
            Record::ConsumerGroupRegularExpression(key, value) => {
                let matched =
                    value.map(|value| Matched { topics: value.topics, version: value.version, timestamp: value.timestamp });
                self.subscriptions.set_matched(&key.regular_expression, matched);
            }
            Record::OffsetCommit(..) | Record::GroupMetadata(..) => {}
        }
    }

    fn change_member(&mut self, id: Text, change: impl FnOnce(&mut Member)) {
        let known = self.members.remove(&id);
        if let Some(member) = &known {
            self.discount(&id, member);
        }
        let mut member = known.unwrap_or_default();
        change(&mut member);
        self.count(&id, &mut member);
        self.members.insert(id, member);
    }

    /// Takes a member into all sums.
    fn count(&mut self, id: &Text, member: &mut Member) {
        member.subscription = self.subscriptions.add(&member.subscription);
        for partition in member.held() {
            *self.holders.entry(partition).or_default() += 1;
        }
        if member.progress == Progress::Stable {
            *self.settled.entry(member.epoch).or_default() += 1;
        }
        if let Some(instance) = &member.instance {
            self.instances.insert(instance.clone(), id.clone());
        }
        self.classic += usize::from(member.classic.is_some());
        for protocol in member.classic_protocols() {
            *self.supporters.entry(protocol.name.clone()).or_default() += 1;
        }
        self.bytes += KEYS_PER_MEMBER * id.len() + member.bytes();
    }

    fn remove_member(&mut self, id: &Text) {
        if let Some(member) = self.members.remove(id) {
            self.discount(id, &member);
        }
    }

    /// Takes a member out of all sums.
    fn discount(&mut self, id: &Text, member: &Member) {
        self.subscriptions.remove(&member.subscription);
        for partition in member.held() {
            discount(&mut self.holders, &partition);
        }
        if member.progress == Progress::Stable {
            discount(&mut self.settled, &member.epoch);
        }
        if let Some(instance) = &member.instance
            && self.instances.get(instance) == Some(id)
        {
            self.instances.remove(instance);
        }
        self.classic -= usize::from(member.classic.is_some());
        for protocol in member.classic_protocols() {
            discount(&mut self.supporters, &protocol.name);
        }
        self.bytes -= KEYS_PER_MEMBER * id.len() + member.bytes();
    }

    /// Writes the tombstones of all records of this group.
    pub fn delete(&self, turn: &mut Turn<'_>, id: &Text) {
        records::no_group(id, self).into_iter().for_each(|record| turn.write(record));
    }

    /// Whether the log has a tombstone for the group itself and no member is left.
    pub fn is_deleted(&self) -> bool {
        self.is_deleted && self.members.is_empty()
    }

    /// Whether it has no members.
    pub fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    /// Whether a member subscribes to the topic.
    pub fn subscribes(&self, topic: &str) -> bool {
        self.subscriptions.has_topic(topic)
    }

    /// Kafka's name of its state: `Empty`, `Assigning`, `Reconciling` or `Stable`.
    pub fn state(&self) -> &'static str {
        if self.members.is_empty() {
            "Empty"
        } else if self.epoch > self.assignment_epoch {
            "Assigning"
        } else if self.settled_in(self.assignment_epoch) < self.members.len() {
            "Reconciling"
        } else {
            "Stable"
        }
    }

    /// How many members have reached the target assignment of this epoch.
    pub(super) fn settled_in(&self, epoch: i32) -> usize {
        self.settled.get(&epoch).copied().unwrap_or_default()
    }

    /// How many members have the classic protocol.
    pub(super) fn classic_members(&self) -> usize {
        self.classic
    }

    /// Whether all members with the classic protocol support this one.
    pub(super) fn supports(&self, protocol: &str) -> bool {
        self.supporters.get(protocol).copied().unwrap_or_default() == self.classic
    }

    /// About the bytes of all records of the group with these subscriptions, if `member` joins it. In memory it takes as much.
    pub(super) fn bytes_with(&self, id: &Text, member: &Member, subscriptions: &Subscriptions) -> usize {
        let keys = KEYS_PER_MEMBER * (self.members.len() + 1) * id.len();
        self.bytes + keys + member.bytes() + subscriptions.bytes()
    }

    /// Whether this member may get the partition now: no other member holds it. If it got the partition earlier, two consumers
    /// would read the same records.
    pub(super) fn is_free_for(&self, member: &Member, partition: TopicPartition) -> bool {
        !self.holders.contains_key(&partition) || member.revoking.contains(partition)
    }

    /// The static member with this instance id.
    pub(super) fn static_member(&self, instance: &str) -> Option<(&Text, &Member)> {
        self.members.get_key_value(self.instances.get(instance)?)
    }

    /// The target assignment of a member.
    pub(super) fn target(&self, member: &str) -> Partitions {
        self.targets.get(member).cloned().unwrap_or_default()
    }
}

/// Partitions of one topic in a message.
pub fn partitions(topic: Uuid, numbers: Vec<i32>) -> impl Iterator<Item = TopicPartition> {
    numbers.into_iter().map(move |partition| TopicPartition { topic: topic.into(), partition })
}
