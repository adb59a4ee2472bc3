//! Metadata: the brokers, the topics, and the leader of each partition.
//!
//! The broker takes the brokers and replicas of a Metadata response from the controller's metadata. Partition leaders do not
//! come from the controller: each leader tells all brokers which partitions it leads. A partition without a known live leader
//! has the error LEADER_NOT_AVAILABLE, and clients retry. The response leaves out fenced brokers, and lists their replicas as
//! offline.
//!
//! The Metadata handler does not auto-create topics itself. It lists them in [`Answer::create`], and the broker creates them.
//! The response does not wait for that, so the client has to ask again.
//!
//! Source: Kafka `KafkaApis.handleTopicMetadataRequest`, KIP-516 (topic ids). Tests compare with the recorded answers of a real
//! Kafka: the cases `metadata-*` in `tests/golden`.

use super::TopicKey;
use super::View;
use crate::controller::{BrokerState, ClusterState, PartitionState, TopicState, check_topic_name, is_internal_topic};
use crate::ids::{BrokerId, TopicId};
use crate::log::Promises;
use crate::mutant::Mutant;
use crate::partition::Leadership;
use crate::protocol::messages::metadata::request::Topics as AskedTopic;
use crate::protocol::messages::metadata::response::{Brokers, Partitions, Topics};
use crate::protocol::messages::metadata::{MetadataRequest, MetadataResponse};
use crate::protocol::{ErrorCode, Text, Uuid};
use crate::security::{CLUSTER_NAME, Operation, ResourceType};
use crate::sorted::SortedSet;

/// The client did not ask for its operations.
pub(super) const OPERATIONS_NOT_ASKED: i32 = i32::MIN;

/// The first version with the error LISTENER_NOT_FOUND. Older clients get LEADER_NOT_AVAILABLE instead.
const LISTENER_NOT_FOUND_SINCE: i16 = 6;

/// The answer, and the topics to create.
#[derive(Debug, Default)]
pub struct Answer {
    /// For the client.
    pub response: MetadataResponse,
    /// Names of topics to create. The answer does not wait for them.
    pub create: Vec<String>,
}

/// Answers a request.
#[must_use]
pub fn respond(view: &View<'_>, request: &MetadataRequest) -> Answer {
    let version = view.version;
    if let Some(code) = fault(request, version) {
        return Answer { response: refuse(request, code), create: Vec::new() };
    }
    let operations = |name: &str| {
        if request.include_topic_authorized_operations {
            view.operations(ResourceType::Topic, name)
        } else {
            OPERATIONS_NOT_ASKED
        }
    };
    let found = |topic: &TopicState| found(view, topic, version, operations(&topic.name));
    let mut answer = Answer::default();
    let topics = &mut answer.response.topics;
    match asked_topics(request, version) {
        AskedTopics::All => {
            topics.extend(
                view.cluster.topics().filter(|topic| view.may(Operation::Describe, ResourceType::Topic, &topic.name)).map(found),
            );
        }
        AskedTopics::Names(names) => {
            let creates = request.allow_auto_topic_creation && view.settings.auto_create_topics;
            topics.extend(names.into_iter().map(|name| {
                let error = match view.topic(TopicKey::Name(name)) {
                    Ok(topic) => return found(topic),
                    Err(ErrorCode::UnknownTopicOrPartition) if check_topic_name(name).is_err() => {
                        ErrorCode::InvalidTopicException
                    }
                    Err(error @ ErrorCode::UnknownTopicOrPartition) if creates => {
                        let allowed = view.allow_or_on_cluster(Operation::Create, ResourceType::Topic, name);
                        answer.create.extend(allowed.map(|()| name.to_string()));
                        allowed.err().unwrap_or(error)
                    }
                    Err(error) => error,
                };
                let operations =
                    if error == ErrorCode::TopicAuthorizationFailed { OPERATIONS_NOT_ASKED } else { operations(name) };
                missing(error, Some(name.into()), TopicId(0), operations)
            }));
        }
        AskedTopics::Ids(ids) => topics.extend(ids.into_iter().map(|id| {
            let known = view.cluster.topic_by_id(id).ok_or(ErrorCode::UnknownTopicId);
            let allowed = known.and_then(|topic| view.require(ResourceType::Topic, &topic.name).map(|()| topic));
            allowed.map_or_else(|error| missing(error, None, id, OPERATIONS_NOT_ASKED), found)
        })),
    }
    topics.sort_by_key(|topic| topic.error_code == ErrorCode::TopicAuthorizationFailed.code());
    let response = &mut answer.response;
    response.brokers = view.cluster.live_brokers().filter_map(|broker| describe_broker(broker, view.listener)).collect();
    response.cluster_id = Some(view.cluster_id.into());
    response.controller_id = any_live_broker(view.cluster, view.broker);
    let is_cluster_asked = request.include_cluster_authorized_operations;
    response.cluster_authorized_operations = if is_cluster_asked { cluster_operations(view) } else { OPERATIONS_NOT_ASKED };
    answer
}

/// The client's operations on the cluster. It sees none unless it may describe the cluster.
pub(super) fn cluster_operations(view: &View<'_>) -> i32 {
    if view.may(Operation::Describe, ResourceType::Cluster, CLUSTER_NAME) {
        view.operations(ResourceType::Cluster, CLUSTER_NAME)
    } else {
        0
    }
}

/// The broker to which clients send requests for the controller. Every broker forwards them, so this broker names itself if it is
/// live.
#[must_use]
pub(super) fn any_live_broker(cluster: &ClusterState, broker: BrokerId) -> i32 {
    let is_live = cluster.broker(broker).is_some_and(|b| !b.is_fenced);
    let first = cluster.live_brokers().map(|b| b.registration.id).find(|id| cluster.is_broker(*id)).map_or(-1, |id| id.0);
    if is_live { broker.0 } else { first }
}

/// The topics that the answer will show.
#[must_use]
pub fn shown_topics<'a>(cluster: &'a ClusterState, request: &MetadataRequest, version: i16) -> Vec<&'a TopicState> {
    if fault(request, version).is_some() {
        return Vec::new();
    }
    match asked_topics(request, version) {
        AskedTopics::All => cluster.topics().collect(),
        AskedTopics::Names(names) => names.into_iter().filter_map(|name| cluster.topic(name)).collect(),
        AskedTopics::Ids(ids) => ids.into_iter().filter_map(|id| cluster.topic_by_id(id)).collect(),
    }
}

enum AskedTopics<'a> {
    All,
    Names(Vec<&'a str>),
    Ids(Vec<TopicId>),
}

/// If the client names one topic by id, Kafka ignores all names (`metadata-wrong-id-and-name`). It answers a repeated topic once.
fn asked_topics(request: &MetadataRequest, version: i16) -> AskedTopics<'_> {
    let Some(topics) = request.topics.as_deref().filter(|topics| version > 0 || !topics.is_empty()) else {
        return AskedTopics::All;
    };
    if topics.iter().any(|topic| !topic.topic_id.is_zero()) {
        let mut seen = SortedSet::new();
        let ids = topics.iter().map(|topic| TopicId::from(topic.topic_id)).filter(|id| *id != TopicId(0));
        return AskedTopics::Ids(ids.filter(|id| seen.insert(*id)).collect());
    }
    let mut seen = SortedSet::new();
    AskedTopics::Names(topics.iter().filter_map(|topic| topic.name.as_deref()).filter(|name| seen.insert(*name)).collect())
}

/// The error for requests that name topics in a way their version does not allow.
fn fault(request: &MetadataRequest, version: i16) -> Option<ErrorCode> {
    let topics = request.topics.as_deref().unwrap_or_default();
    if version < 12 {
        let is_by_id = |topic: &AskedTopic| topic.name.is_none() || !topic.topic_id.is_zero();
        return topics.iter().any(is_by_id).then_some(ErrorCode::InvalidRequest);
    }
    // Kafka's handler fails here, and answers UNKNOWN_SERVER_ERROR (`metadata-no-id-no-name`). No client sends such a request.
    let is_nothing = |topic: &AskedTopic| topic.name.is_none() && topic.topic_id.is_zero();
    topics.iter().any(is_nothing).then_some(ErrorCode::UnknownServerError)
}

fn refuse(request: &MetadataRequest, code: ErrorCode) -> MetadataResponse {
    let topics = request.topics.iter().flatten();
    MetadataResponse {
        topics: topics
            .map(|topic| {
                let name = topic.name.clone().unwrap_or_default();
                missing(code, Some(name), topic.topic_id.into(), OPERATIONS_NOT_ASKED)
            })
            .collect(),
        cluster_id: None,
        controller_id: -1,
        cluster_authorized_operations: OPERATIONS_NOT_ASKED,
        ..MetadataResponse::default()
    }
}

fn missing(code: ErrorCode, name: Option<Text>, id: TopicId, operations: i32) -> Topics {
    Topics {
        error_code: code.code(),
        name,
        topic_id: Uuid::from(id),
        topic_authorized_operations: operations,
        ..Topics::default()
    }
}

fn found(view: &View<'_>, topic: &TopicState, version: i16, operations: i32) -> Topics {
    Topics {
        error_code: 0,
        name: Some(Text::from(&topic.name)),
        topic_id: topic.id.into(),
        is_internal: is_internal_topic(&topic.name),
        partitions: (0..)
            .zip(&topic.partitions)
            .map(|(number, partition)| describe_partition(view, number, partition, version >= LISTENER_NOT_FOUND_SINCE))
            .map(|described| if version == 0 { without_unreachable(view, described) } else { described })
            .collect(),
        topic_authorized_operations: operations,
    }
}

/// Version 0 names only replicas that are in the list of brokers, and has an error if there are others.
fn without_unreachable(view: &View<'_>, mut partition: Partitions) -> Partitions {
    let is_listed = |id: &i32| view.cluster.is_live(BrokerId(*id)) && view.endpoint(BrokerId(*id)).is_some();
    if partition.error_code == 0 && !partition.replica_nodes.iter().all(is_listed) {
        partition.error_code = ErrorCode::ReplicaNotAvailable.code();
    }
    partition.replica_nodes.retain(is_listed);
    partition.isr_nodes.retain(is_listed);
    partition
}

/// The replicas that the last leader had in sync and that still vote, in the order of the assignment. Some may be offline.
pub(super) fn last_in_sync(view: &View<'_>, partition: &PartitionState, leader: Option<BrokerId>) -> Vec<i32> {
    let told = view.leaders.get(partition.log_id).map_or(&[][..], |known| &known.in_sync);
    // This broker knows before the leader that its replica has lost records.
    let is_lost = |id: BrokerId| {
        id == view.broker
            && (view.offline.emptied.contains(&partition.log_id)
                || view.replica(partition.log_id).is_some_and(|(_, raft)| raft.promises() != Promises::Known || raft.is_hollow()))
    };
    let assignment = view.cluster.changed_assignment(partition.log_id);
    let votes = |id: BrokerId| assignment.is_none_or(|known| known.members.is_settled_voter(id));
    // A leader is always in sync, also before its first list or its assignment has arrived.
    let listed =
        partition.replicas.iter().copied().filter(|id| Some(*id) == leader || told.contains(id) && votes(*id) && !is_lost(*id));
    listed.chain(leader.filter(|id| !partition.replicas.contains(id))).map(|id| id.0).collect()
}

/// `tells_listeners`: whether the client's version has the error LISTENER_NOT_FOUND. A leader may lack the listener by which the
/// client came.
pub(super) fn describe_partition(view: &View<'_>, number: i32, partition: &PartitionState, tells_listeners: bool) -> Partitions {
    let is_live = |id: BrokerId| view.cluster.broker(id).is_some_and(|b| !b.is_fenced);
    let is_offline = |id: BrokerId| !is_live(id) || view.is_offline(id, partition.log_id);
    let leadership = view.leaders.get(partition.log_id);
    // A client can't reach a leader that the list of brokers does not have.
    let leader = leadership.and_then(|l| l.leader).filter(|id| !is_offline(*id));
    let has_listener = |id: BrokerId| view.cluster.broker(id).is_some_and(|b| b.registration.endpoint(view.listener).is_some());
    let reached = leader.filter(|id| has_listener(*id));
    let code = match (leader, reached) {
        (_, Some(_)) => ErrorCode::None,
        (Some(_), None) if tells_listeners => ErrorCode::ListenerNotFound,
        (_, None) => ErrorCode::LeaderNotAvailable,
    };
    // A fenced broker is out of sync at once, as in Kafka; the leader removes it only after replica.lag.time.max.ms.
    let mut in_sync = last_in_sync(view, partition, leader);
    in_sync.retain(|id| !is_offline(BrokerId(*id)));
    let undecided = leadership.filter(|_| view.mutant.is(Mutant::CandidateEpochShown));
    let epoch = undecided.map_or_else(|| view.leaders.epoch(partition.log_id), Leadership::epoch);
    Partitions {
        error_code: code.code(),
        partition_index: number,
        leader_id: reached.map_or(-1, |id| id.0),
        leader_epoch: epoch.0,
        replica_nodes: partition.replicas.iter().map(|id| id.0).collect(),
        isr_nodes: in_sync,
        offline_replicas: partition.replicas.iter().filter(|id| is_offline(**id)).map(|id| id.0).collect(),
    }
}

/// `None` for a broker without a listener of that name: the client could not reach it. Kafka leaves it out, too.
fn describe_broker(broker: &BrokerState, listener: &str) -> Option<Brokers> {
    let registration = &broker.registration;
    let endpoint = registration.endpoint(listener)?;
    Some(Brokers {
        node_id: registration.id.0,
        host: Text::from(&endpoint.host),
        port: endpoint.port.into(),
        rack: registration.rack.as_ref().map(Text::from),
    })
}

#[cfg(test)]
mod tests;
