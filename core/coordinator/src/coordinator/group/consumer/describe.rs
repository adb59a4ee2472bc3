//! Answers ConsumerGroupDescribe with a group's members, and each member's current and target assignment.

use super::group::ConsumerGroup;
use super::member::Member;
use super::partitions::by_topic;
use super::settings;
use super::target::preferred_assignor;
use crate::controller::ClusterState;
use crate::coordinator::group::groups::Groups;
use crate::coordinator::group::{Answer, Turn};
use crate::coordinator::{Caller, Context};
use crate::ids::TopicPartition;
use crate::protocol::messages::consumer_group_describe::response::{
    Assignment, Groups as Described, Members, TargetAssignment, TargetAssignmentTopicPartitions, TopicPartitions,
};
use crate::protocol::{ErrorCode, Text, Uuid};

/// ConsumerGroupDescribe.
pub fn describe(groups: &Groups, turn: &mut Turn<'_>, caller: Caller, id: Text) {
    let answer = match groups.consumer(&id) {
        Some(group) => described(turn.context, id, group),
        None => {
            let is_classic = groups.groups.contains_key(&id);
            let why = if is_classic { "is not a consumer group" } else { "not found" };
            Described {
                error_code: ErrorCode::GroupIdNotFound.code(),
                error_message: Some(format!("Group {id} {why}.").into()),
                group_id: id,
                ..Described::default()
            }
        }
    };
    turn.answer(caller, Answer::ConsumerGroupDescribe(answer));
}

fn described(context: &Context<'_>, id: Text, group: &ConsumerGroup) -> Described {
    let assignor = preferred_assignor(group.members.values()).cloned();
    let assignor = assignor.or_else(|| settings::assignors(context).first().map(Text::from));
    Described {
        group_id: id,
        group_state: group.state().into(),
        group_epoch: group.epoch,
        assignment_epoch: group.assignment_epoch,
        assignor_name: assignor.unwrap_or_default(),
        members: group.members.iter().map(|(id, member)| describe_member(id, member, group, context.cluster)).collect(),
        ..Described::default()
    }
}

fn describe_member(id: &Text, member: &Member, group: &ConsumerGroup, cluster: &ClusterState) -> Members {
    let mut held: Vec<TopicPartition> = member.held().collect();
    held.sort_unstable();
    let assignment = named(cluster, held.into_iter());
    let target = group.target(id);
    let target = named(cluster, target.iter());
    let assigned = assignment.map(|(topic_id, topic_name, partitions)| TopicPartitions { topic_id, topic_name, partitions });
    let target =
        target.map(|(topic_id, topic_name, partitions)| TargetAssignmentTopicPartitions { topic_id, topic_name, partitions });
    Members {
        member_id: id.clone(),
        instance_id: member.instance.clone(),
        rack_id: member.rack.clone(),
        member_epoch: member.epoch,
        client_id: member.client_id.clone(),
        client_host: member.client_host.clone(),
        subscribed_topic_names: member.subscription.topics.clone(),
        subscribed_topic_regex: Some(member.subscription.pattern.clone()),
        assignment: Assignment { topic_partitions: assigned.collect() },
        target_assignment: TargetAssignment { topic_partitions: target.collect() },
        member_type: i8::from(member.classic.is_none()),
    }
}

/// Partitions by topic, without topics that no longer exist.
pub fn named(
    cluster: &ClusterState,
    partitions: impl Iterator<Item = TopicPartition>,
) -> impl Iterator<Item = (Uuid, Text, Vec<i32>)> {
    let topics = by_topic(partitions).into_iter();
    topics.filter_map(|(topic, partitions)| Some((topic.into(), Text::from(&cluster.topic_by_id(topic)?.name), partitions)))
}
