//! [`ShareGroup`] holds the members of one share group, built from its records in `__consumer_offsets`.
//!
//! Only [`ShareGroup::replay`] changes the group. It accepts records in any order, because compaction removes the older ones.

use super::record::{
    Records, ShareGroupCurrentMemberAssignmentValue, ShareGroupMemberMetadataValue, ShareGroupMetadataValue,
    ShareGroupTargetAssignmentMetadataValue, ShareRecord,
};
use crate::coordinator::group::consumer::group::{FIRST_EPOCH, KEYS_PER_MEMBER, partitions};
use crate::coordinator::group::consumer::member::MEMBER_BYTES;
use crate::coordinator::group::consumer::partitions::{Partitions, by_topic};
use crate::coordinator::group::consumer::refusal::Refusal;
use crate::coordinator::group::consumer::subscriptions::{Subscription, Subscriptions};
use crate::coordinator::group::{Groups, Turn, admission};
use crate::coordinator::{Context, MemberName};
use crate::limits::SHARE_GROUPS_MAX;
use crate::protocol::messages::stored::share_group_current_member_assignment_value::AssignedPartitions;
use crate::protocol::{ErrorCode, Text};
use crate::sorted::SortedMap;
use std::sync::Arc;

/// A share group. The default is a group without any record.
#[derive(Debug, Default, PartialEq)]
pub struct ShareGroup {
    metadata: Option<ShareGroupMetadataValue>,
    assignment: Option<ShareGroupTargetAssignmentMetadataValue>,
    pub(super) members: SortedMap<Text, Member>,
    /// The target assignment by member.
    pub(super) targets: SortedMap<Text, Partitions>,
    pub(super) subscriptions: Subscriptions,
    /// The sum of [`Member::bytes`].
    pub(super) bytes: usize,
}

/// A member of a share group.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Member {
    pub rack: Option<Text>,
    pub client_id: Text,
    pub client_host: Text,
    pub subscription: Arc<Subscription>,
    pub epoch: i32,
    pub previous_epoch: i32,
    pub assigned: Partitions,
}

impl ShareGroup {
    /// Writes a share group without members.
    pub(in crate::coordinator::group) fn create(groups: &Groups, turn: &mut Turn<'_>, id: &Text) -> Result<(), Refusal> {
        ShareGroup::check_new(groups, turn.context, id)?;
        Ok(turn.write_all(vec![Records(id).epoch(Some(ShareGroupMetadataValue { epoch: FIRST_EPOCH, metadata_hash: 0 }))])?)
    }

    /// Whether the coordinator may create a share group with this id.
    pub(super) fn check_new(groups: &Groups, context: &Context<'_>, id: &str) -> Result<(), Refusal> {
        admission::check_level(context)?;
        if groups.groups.contains_key(id) {
            return Err(admission::not_found(groups, id, "share"));
        }
        if groups.share_groups >= SHARE_GROUPS_MAX {
            let message = format!("The coordinator has {SHARE_GROUPS_MAX} share groups already. Delete the unused ones.");
            return Err(Refusal::new(ErrorCode::GroupMaxSizeReached, message));
        }
        Ok(())
    }

    /// Applies a record of this group.
    pub fn replay(&mut self, record: ShareRecord) {
        match record {
            ShareRecord::Metadata(_, value) => self.metadata = value,
            ShareRecord::TargetAssignmentMetadata(_, value) => self.assignment = value,
            ShareRecord::MemberMetadata(key, Some(value)) => {
                let ShareGroupMemberMetadataValue { rack_id: rack, client_id, client_host, subscribed_topic_names } = value;
                let subscription = Arc::new(Subscription::new(subscribed_topic_names, Text::default()));
                let member = Member { rack, client_id, client_host, subscription, ..self.take(&key.group_id, &key.member_id) };
                self.put(&key.group_id, key.member_id, member);
            }
            ShareRecord::MemberMetadata(key, None) => _ = self.take(&key.group_id, &key.member_id),
            ShareRecord::CurrentMemberAssignment(key, Some(value)) => {
                let topics = value.assigned_partitions.into_iter();
                let member = Member {
                    epoch: value.member_epoch,
                    previous_epoch: value.previous_member_epoch,
                    assigned: topics.flat_map(|topic| partitions(topic.topic_id, topic.partitions)).collect(),
                    ..self.take(&key.group_id, &key.member_id)
                };
                self.put(&key.group_id, key.member_id, member);
            }
            // The tombstone of the member follows in the same batch.
            ShareRecord::CurrentMemberAssignment(_, None) => {}
            ShareRecord::TargetAssignmentMember(key, Some(value)) => {
                let topics = value.topic_partitions.into_iter();
                self.targets
                    .insert(key.member_id, topics.flat_map(|topic| partitions(topic.topic_id, topic.partitions)).collect());
            }
            ShareRecord::TargetAssignmentMember(key, None) => _ = self.targets.remove(&key.member_id),
        }
    }

    fn take(&mut self, group: &str, id: &str) -> Member {
        let Some(member) = self.members.remove(id) else { return Member::default() };
        self.subscriptions.remove(&member.subscription);
        self.bytes -= member.bytes(group, id);
        member
    }

    fn put(&mut self, group: &str, id: Text, mut member: Member) {
        member.subscription = self.subscriptions.add(&member.subscription);
        self.bytes += member.bytes(group, &id);
        self.members.insert(id, member);
    }

    /// Writes the tombstones of a group without members.
    pub fn delete(&self, turn: &mut Turn<'_>, id: &Text) {
        let records = Records(id);
        let targets = self.targets.keys().map(|member| records.target(member, None));
        targets.chain([records.target_epoch(None), records.epoch(None)]).for_each(|record| turn.write_encoded(record));
    }

    /// Whether it has no members.
    pub fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    /// Whether a member subscribes to the topic.
    pub fn subscribes(&self, topic: &str) -> bool {
        self.subscriptions.has_topic(topic)
    }

    /// The subscriptions after one member has changed from `old` to `new`.
    pub(super) fn subscriptions_after(&self, old: Option<&Member>, new: Option<&Member>) -> Subscriptions {
        let mut after = self.subscriptions.clone();
        old.into_iter().for_each(|old| after.remove(&old.subscription));
        new.into_iter().for_each(|new| _ = after.add(&new.subscription));
        after
    }

    /// The topics that lose their last subscriber by such a change.
    pub(super) fn abandoned_topics<'a>(&self, old: &'a Member, new: Option<&Member>) -> impl Iterator<Item = &'a Text> + use<'a> {
        let after = self.subscriptions_after(Some(old), new);
        old.subscription.topics.iter().filter(move |topic| !after.has_topic(topic))
    }

    /// Kafka's name of its state.
    pub fn state(&self) -> &'static str {
        if self.is_empty() { "Empty" } else { "Stable" }
    }

    /// The epoch rises when the members need another assignment.
    pub(super) fn epoch(&self) -> i32 {
        self.metadata.as_ref().map_or(FIRST_EPOCH, |value| value.epoch)
    }

    pub(super) fn metadata_hash(&self) -> i64 {
        self.metadata.as_ref().map_or(0, |value| value.metadata_hash)
    }

    pub(super) fn assignment_epoch(&self) -> i32 {
        self.assignment.as_ref().map_or(FIRST_EPOCH, |value| value.assignment_epoch)
    }

    pub(super) fn assignment_timestamp(&self) -> i64 {
        self.assignment.as_ref().map_or(0, |value| value.assignment_timestamp)
    }
}

impl Member {
    /// About the bytes of its records. Each member's subscription counts, because each may get a partition of every topic.
    pub fn bytes(&self, group: &str, id: &str) -> usize {
        let texts: usize = self.rack.iter().chain([&self.client_id, &self.client_host]).map(|text| text.len()).sum();
        MEMBER_BYTES + KEYS_PER_MEMBER * (group.len() + id.len()) + texts + self.subscription.bytes()
    }

    /// The member in the operator's log.
    pub fn name(&self, id: &Text) -> MemberName {
        MemberName { id: id.clone(), client_id: self.client_id.clone(), client_host: self.client_host.clone() }
    }

    /// The record of its subscription.
    pub fn metadata(&self) -> ShareGroupMemberMetadataValue {
        ShareGroupMemberMetadataValue {
            rack_id: self.rack.clone(),
            client_id: self.client_id.clone(),
            client_host: self.client_host.clone(),
            subscribed_topic_names: self.subscription.topics.clone(),
        }
    }

    /// The record of its assignment.
    pub fn assignment(&self) -> ShareGroupCurrentMemberAssignmentValue {
        let topics = by_topic(self.assigned.iter()).into_iter();
        ShareGroupCurrentMemberAssignmentValue {
            member_epoch: self.epoch,
            previous_member_epoch: self.previous_epoch,
            state: 0,
            assigned_partitions: topics.map(|(id, partitions)| AssignedPartitions { topic_id: id.into(), partitions }).collect(),
        }
    }
}
