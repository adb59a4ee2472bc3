//! Converts between topic ids and the topic names in the assignments of classic consumers. The coordinator needs this only in
//! groups with both classic and KIP-848 members. `core/protocol/src/consumer_protocol.rs` has the format.

use super::member::Member;
use super::partitions::by_topic;
use crate::controller::ClusterState;
use crate::ids::TopicPartition;
use crate::protocol::messages::stored::consumer_protocol_assignment::{AssignedPartitions, ConsumerProtocolAssignment};
use crate::protocol::{Bytes, Reader, Text};

/// So many partitions of a member may be unknown to the coordinator.
const UNKNOWN_PARTITIONS: usize = 1_000;

/// Reads the partitions that a leader assigned. Topics that do not exist any more are left out. `None`: these are no
/// assignment's bytes, or an assignor of its own has added data to them, which a coordinator can't continue.
pub fn assigned(assignment: &Bytes, cluster: &ClusterState) -> Option<Vec<TopicPartition>> {
    if assignment.is_empty() {
        return Some(Vec::new());
    }
    let assignment = ConsumerProtocolAssignment::from_bytes(assignment).ok()?;
    if assignment.user_data.is_some_and(|data| !data.is_empty()) {
        return None;
    }
    Some(by_id(cluster, assignment.assigned_partitions.into_iter().map(|topic| (topic.topic, topic.partitions))))
}

/// Partitions by the names of their topics. This broker may not know the newest partitions of a topic yet, so it keeps some that
/// do not exist. It leaves out the others: a client can name millions.
pub fn by_id(cluster: &ClusterState, topics: impl Iterator<Item = (Text, Vec<i32>)>) -> Vec<TopicPartition> {
    let known = topics.filter_map(|(topic, partitions)| Some((cluster.topic(&topic)?, partitions)));
    let named = known.flat_map(|(topic, partitions)| partitions.into_iter().map(move |partition| (topic, partition)));
    let mut places = 0..UNKNOWN_PARTITIONS;
    named
        .filter(|(topic, partition)| topic.partition(*partition).is_some() || (*partition >= 0 && places.next().is_some()))
        .map(|(topic, partition)| TopicPartition { topic: topic.id, partition })
        .collect()
}

/// The assignment for a member, in the version of its metadata.
pub fn assignment(member: &Member, partitions: impl Iterator<Item = TopicPartition>, cluster: &ClusterState) -> Bytes {
    let metadata = member.classic_protocols().first().map(|protocol| protocol.metadata.clone());
    let version = metadata.and_then(|metadata| Reader::versioned(metadata).ok()).map_or(0, |(version, _)| version);
    let topics = by_topic(partitions).into_iter().filter_map(|(topic, partitions)| {
        let topic = Text::from(&cluster.topic_by_id(topic)?.name);
        Some(AssignedPartitions { topic, partitions })
    });
    ConsumerProtocolAssignment { assigned_partitions: topics.collect(), user_data: None }.to_bytes(version)
}
