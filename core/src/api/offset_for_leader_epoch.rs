//! OffsetForLeaderEpoch: the end offset of a leader epoch. A consumer compares it with its position to notice that the log was
//! truncated.
//!
//! Source: KIP-101, KIP-320; Kafka `Partition.lastOffsetForLeaderEpoch`.

use super::{TopicKey, View};
use crate::ids::LeaderEpoch;
use crate::mutant::Mutant;
use crate::protocol::ErrorCode;
use crate::protocol::messages::offset_for_leader_epoch::{
    OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse, request, response,
};
use crate::security::{CLUSTER_NAME, Operation, ResourceType};

/// Answers a request.
#[must_use]
pub fn respond(view: &View<'_>, request: &OffsetForLeaderEpochRequest) -> OffsetForLeaderEpochResponse {
    // Kafka's followers send this request, so their ACL opens all topics.
    let is_follower = view.may(Operation::ClusterAction, ResourceType::Cluster, CLUSTER_NAME);
    let view = &View { client: view.client.filter(|_| !is_follower), ..*view };
    let mut topics: Vec<response::Topics> = request
        .topics
        .iter()
        .map(|topic| {
            let partitions = topic.partitions.iter().map(|partition| one(view, &topic.topic, partition)).collect();
            response::Topics { topic: topic.topic.clone(), partitions }
        })
        .collect();
    topics.sort_by_key(|topic| {
        topic.partitions.first().is_some_and(|one| one.error_code == ErrorCode::TopicAuthorizationFailed.code())
    });
    OffsetForLeaderEpochResponse { topics, ..Default::default() }
}

fn one(view: &View<'_>, topic: &str, asked: &request::Partitions) -> response::Partitions {
    let answer = response::Partitions { partition: asked.partition, ..Default::default() };
    let found = view
        .log_of(TopicKey::Name(topic), asked.partition)
        .and_then(|log_id| view.leader_replica(log_id, asked.current_leader_epoch));
    match found {
        Err(error) => response::Partitions { error_code: error.code(), ..answer },
        Ok(_) if asked.leader_epoch < 0 => answer,
        Ok((_, raft)) if asked.leader_epoch == raft.term().leader_epoch().0 || view.mutant.is(Mutant::EpochEndsWithLog) => {
            response::Partitions { leader_epoch: asked.leader_epoch, end_offset: raft.log().log_end().0, ..answer }
        }
        Ok((_, raft)) => {
            let (epoch, end) = raft.epoch_end(LeaderEpoch(asked.leader_epoch));
            response::Partitions { leader_epoch: epoch.0, end_offset: end.0, ..answer }
        }
    }
}
