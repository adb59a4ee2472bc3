//! Builds the `__consumer_offsets` records of a consumer group, in the order in which Kafka writes them.

use super::group::ConsumerGroup;
use super::member::Member;
use super::partitions::{Partitions, by_topic};
use super::subscriptions::Matched;
use crate::coordinator::group::Record;
use crate::coordinator::group::record::{
    ConsumerGroupCurrentMemberAssignmentKey, ConsumerGroupMemberMetadataKey, ConsumerGroupMetadataKey,
    ConsumerGroupMetadataValue, ConsumerGroupPartitionMetadataKey, ConsumerGroupRegularExpressionKey,
    ConsumerGroupRegularExpressionValue, ConsumerGroupTargetAssignmentMemberKey, ConsumerGroupTargetAssignmentMemberValue,
    ConsumerGroupTargetAssignmentMetadataKey, ConsumerGroupTargetAssignmentMetadataValue, GroupMetadataKey,
};
use crate::protocol::Text;
use crate::protocol::messages::stored::consumer_group_target_assignment_member_value::TopicPartitions;

/// The epoch of a group, and the hash of its topics.
pub fn epoch(group: &Text, epoch: i32, metadata_hash: i64) -> Record {
    (ConsumerGroupMetadataKey { group_id: group.clone() }, Some(ConsumerGroupMetadataValue { epoch, metadata_hash })).into()
}

/// Removes the record of partitions that Kafka wrote before 4.1.
pub fn no_partition_metadata(group: &Text) -> Record {
    (ConsumerGroupPartitionMetadataKey { group_id: group.clone() }, None).into()
}

/// The subscription of a member.
pub fn wishes(group: &Text, id: &Text, member: &Member) -> Record {
    (ConsumerGroupMemberMetadataKey { group_id: group.clone(), member_id: id.clone() }, Some(member.wishes())).into()
}

/// The epoch of a member, and its partitions.
pub fn assignment(group: &Text, id: &Text, member: &Member) -> Record {
    (ConsumerGroupCurrentMemberAssignmentKey { group_id: group.clone(), member_id: id.clone() }, Some(member.assignment())).into()
}

/// The target assignment of a member.
pub fn target(group: &Text, member: &Text, target: &Partitions) -> Record {
    let key = ConsumerGroupTargetAssignmentMemberKey { group_id: group.clone(), member_id: member.clone() };
    let topics = by_topic(target.iter()).into_iter();
    let topic_partitions = topics.map(|(topic, partitions)| TopicPartitions { topic_id: topic.into(), partitions }).collect();
    (key, Some(ConsumerGroupTargetAssignmentMemberValue { topic_partitions })).into()
}

/// The epoch of the target assignment, and when it was made.
pub fn target_epoch(group: &Text, assignment_epoch: i32, assignment_timestamp: i64) -> Record {
    let value = ConsumerGroupTargetAssignmentMetadataValue { assignment_epoch, assignment_timestamp };
    (ConsumerGroupTargetAssignmentMetadataKey { group_id: group.clone() }, Some(value)).into()
}

/// The topics that a regular expression matches. `None`: no member has it any more.
pub fn matched(group: &Text, pattern: &Text, matched: Option<&Matched>) -> Record {
    let key = ConsumerGroupRegularExpressionKey { group_id: group.clone(), regular_expression: pattern.clone() };
    let value = matched.map(|matched| ConsumerGroupRegularExpressionValue {
        topics: matched.topics.clone(),
        version: matched.version,
        timestamp: matched.timestamp,
    });
    (key, value).into()
}

/// Removes a member.
pub fn no_member(group: &Text, id: &Text) -> [Record; 3] {
    [no_assignment(group, id), no_target(group, id), no_wishes(group, id)]
}

/// A static member comes back as `id`, and takes the place of `old`.
pub fn replaced(group: &Text, old: &Text, id: &Text, member: &Member, old_target: &Partitions) -> Vec<Record> {
    let new = [wishes(group, id, member), target(group, id, old_target), assignment(group, id, member)];
    no_member(group, old).into_iter().chain(new).collect()
}

/// Removes a group of the classic protocol.
pub fn no_classic_group(group: &Text) -> Record {
    (GroupMetadataKey { group: group.clone() }, None).into()
}

/// Removes a group with all its members.
pub fn no_group(id: &Text, group: &ConsumerGroup) -> Vec<Record> {
    let members = || group.members.keys();
    let patterns = group.subscriptions.all_matched().map(|(pattern, _)| matched(id, pattern, None));
    let no_target_epoch = (ConsumerGroupTargetAssignmentMetadataKey { group_id: id.clone() }, None).into();
    let no_epoch = (ConsumerGroupMetadataKey { group_id: id.clone() }, None).into();
    let assignments = members().map(|member| no_assignment(id, member)).chain(members().map(|member| no_target(id, member)));
    let wishes = [no_target_epoch].into_iter().chain(members().map(|member| no_wishes(id, member)));
    assignments.chain(wishes).chain(patterns).chain([no_partition_metadata(id), no_epoch]).collect()
}

fn no_assignment(group: &Text, id: &Text) -> Record {
    (ConsumerGroupCurrentMemberAssignmentKey { group_id: group.clone(), member_id: id.clone() }, None).into()
}

fn no_target(group: &Text, id: &Text) -> Record {
    (ConsumerGroupTargetAssignmentMemberKey { group_id: group.clone(), member_id: id.clone() }, None).into()
}

fn no_wishes(group: &Text, id: &Text) -> Record {
    (ConsumerGroupMemberMetadataKey { group_id: group.clone(), member_id: id.clone() }, None).into()
}
