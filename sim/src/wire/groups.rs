//! Requests of consumer groups, and what consumers tell each other through the coordinator: subscriptions and assignments.

use super::{decoded, error, frame};
use crate::check::breach::Breach;
use bytes::Bytes;
use ottla_core::ids::TopicId;
use ottla_core::protocol::messages::find_coordinator::FindCoordinatorRequest;
use ottla_core::protocol::messages::join_group::JoinGroupResponse;
use ottla_core::protocol::messages::leave_group::{self, LeaveGroupRequest};
use ottla_core::protocol::messages::offset_commit::{self, OffsetCommitRequest};
use ottla_core::protocol::messages::offset_fetch::{self, OffsetFetchRequest};
use ottla_core::protocol::messages::stored::consumer_protocol_assignment::{AssignedPartitions, ConsumerProtocolAssignment};
use ottla_core::protocol::messages::stored::consumer_protocol_subscription::{ConsumerProtocolSubscription, OwnedPartitions};
use ottla_core::protocol::{DecodeError, Text, Uuid};
use ottla_core::sorted::{SortedMap, SortedSet};

/// A partition by the name of its topic.
pub(crate) type Named = (String, i32);

/// The first version of OffsetCommit and OffsetFetch that names topics by id.
pub(crate) const TOPIC_IDS_FROM: i16 = 10;

/// Version of subscriptions: the first one with the generation of the owned partitions (KIP-792).
const SUBSCRIPTION_VERSION: i16 = 2;
const ASSIGNMENT_VERSION: i16 = 0;

/// `key_type` is 0 for a group and 1 for a transactional id.
pub(crate) fn find_coordinator(key: &str, key_type: i8, version: i16, correlation: i32) -> Bytes {
    let key = Text::from(key);
    let request = FindCoordinatorRequest { key: key.clone(), key_type, coordinator_keys: vec![key] };
    frame(&request, version, correlation)
}

/// The coordinator of a group: a broker, or an error.
pub(crate) fn coordinator(frame: Bytes, version: i16) -> Result<Result<i32, i16>, Breach> {
    let response = decoded::<FindCoordinatorRequest>(frame, version)?;
    let found = response.coordinators.first().map(|found| (found.error_code, found.node_id));
    let (code, node) = found.unwrap_or((response.error_code, response.node_id));
    Ok(if code == error::NONE { Ok(node) } else { Err(code) })
}

/// LeaveGroup of one member.
pub(crate) fn leave(group: &str, member: &Text, version: i16, correlation: i32) -> Bytes {
    let members = vec![leave_group::request::Members { member_id: member.clone(), ..Default::default() }];
    frame(&LeaveGroupRequest { group_id: group.into(), members, member_id: member.clone() }, version, correlation)
}

/// The error in the answer to [`leave`].
pub(crate) fn left(frame: Bytes, version: i16) -> Result<i16, Breach> {
    let response = decoded::<LeaveGroupRequest>(frame, version)?;
    Ok(response.members.first().map_or(0, |member| member.error_code).max(response.error_code))
}

/// An offset to commit.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct OffsetToCommit {
    pub(crate) topic: String,
    pub(crate) id: TopicId,
    pub(crate) partition: i32,
    pub(crate) offset: i64,
    pub(crate) metadata: String,
}

/// Who commits offsets.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Committer {
    pub(crate) group: Text,
    /// Empty for a consumer that assigns itself partitions.
    pub(crate) member: Text,
    pub(crate) instance: Option<Text>,
    /// Generation or member epoch; -1 without a member.
    pub(crate) generation: i32,
}

pub(crate) fn commit(who: &Committer, offsets: &[OffsetToCommit], version: i16, correlation: i32) -> Bytes {
    let topic = |offset: &OffsetToCommit| offset_commit::request::Topics {
        topic_id: Uuid(offset.id.0),
        name: Text::from(offset.topic.as_str()),
        partitions: vec![offset_commit::request::Partitions {
            partition_index: offset.partition,
            committed_offset: offset.offset,
            committed_leader_epoch: -1,
            committed_metadata: Some(Text::from(offset.metadata.as_str())),
        }],
    };
    let request = OffsetCommitRequest {
        group_id: who.group.clone(),
        generation_id_or_member_epoch: who.generation,
        member_id: who.member.clone(),
        group_instance_id: who.instance.clone(),
        topics: offsets.iter().map(topic).collect(),
        ..Default::default()
    };
    frame(&request, version, correlation)
}

/// The errors in the answer to [`commit`], in the order of its offsets.
pub(crate) fn committed(frame: Bytes, version: i16) -> Result<Vec<i16>, Breach> {
    let response = decoded::<OffsetCommitRequest>(frame, version)?;
    Ok(response.topics.iter().flat_map(|topic| &topic.partitions).map(|partition| partition.error_code).collect())
}

/// Asks for the committed offsets of these partitions.
pub(crate) fn fetch_offsets(who: &Committer, partitions: &[(String, TopicId, i32)], version: i16, correlation: i32) -> Bytes {
    let by_name = |(topic, _, partition): &(String, TopicId, i32)| offset_fetch::request::Topics {
        name: Text::from(topic.as_str()),
        partition_indexes: vec![*partition],
    };
    let topic = |(topic, id, partition): &(String, TopicId, i32)| offset_fetch::request::GroupsTopics {
        topic_id: Uuid(id.0),
        name: Text::from(topic.as_str()),
        partition_indexes: vec![*partition],
    };
    let group = offset_fetch::request::Groups {
        group_id: who.group.clone(),
        member_id: Some(who.member.clone()).filter(|member| !member.is_empty()),
        member_epoch: who.generation,
        topics: Some(partitions.iter().map(topic).collect()),
    };
    let request = OffsetFetchRequest {
        groups: vec![group],
        group_id: who.group.clone(),
        topics: Some(partitions.iter().map(by_name).collect()),
        require_stable: false,
    };
    frame(&request, version, correlation)
}

/// A committed offset as the coordinator answers it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct OffsetCommitted {
    pub(crate) partition: i32,
    /// -1 for none.
    pub(crate) offset: i64,
    pub(crate) metadata: String,
    pub(crate) error: i16,
}

/// The answer to [`fetch_offsets`], in the order of its partitions, or the error of the whole request.
pub(crate) fn offsets(frame: Bytes, version: i16) -> Result<Result<Vec<OffsetCommitted>, i16>, Breach> {
    let response = decoded::<OffsetFetchRequest>(frame, version)?;
    let code = response.groups.first().map_or(response.error_code, |group| group.error_code);
    if code != error::NONE {
        return Ok(Err(code));
    }
    let text = |metadata: Option<Text>| metadata.map_or_else(String::new, |text| text.to_string());
    let by_name = response.topics.into_iter().flat_map(|topic| topic.partitions).map(|one| OffsetCommitted {
        partition: one.partition_index,
        offset: one.committed_offset,
        metadata: text(one.metadata),
        error: one.error_code,
    });
    let by_group = response.groups.into_iter().flat_map(|group| group.topics).flat_map(|topic| topic.partitions);
    let by_group = by_group.map(|one| OffsetCommitted {
        partition: one.partition_index,
        offset: one.committed_offset,
        metadata: text(one.metadata),
        error: one.error_code,
    });
    Ok(Ok(by_name.chain(by_group).collect()))
}

/// What a consumer tells the leader of its group.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Subscription {
    pub(crate) topics: Vec<String>,
    /// The partitions that it still consumes (KIP-429).
    pub(crate) owned: SortedSet<Named>,
    /// The generation that gave it those; -1 for none.
    pub(crate) generation: i32,
}

impl Subscription {
    pub(crate) fn encode(&self) -> Bytes {
        let owned = by_topic(&self.owned).into_iter().map(|(topic, partitions)| OwnedPartitions { topic, partitions });
        let message = ConsumerProtocolSubscription {
            topics: self.topics.iter().map(|topic| Text::from(topic.as_str())).collect(),
            owned_partitions: owned.collect(),
            generation_id: self.generation,
            ..Default::default()
        };
        message.to_bytes(SUBSCRIPTION_VERSION)
    }

    pub(crate) fn decode(bytes: &Bytes) -> Result<Subscription, DecodeError> {
        let message = ConsumerProtocolSubscription::from_bytes(bytes)?;
        let owned = message.owned_partitions.iter().flat_map(|owned| named(&owned.topic, &owned.partitions));
        Ok(Subscription {
            topics: message.topics.iter().map(ToString::to_string).collect(),
            owned: owned.collect(),
            generation: message.generation_id,
        })
    }
}

/// The partitions that the leader of a group gives to a member.
pub(crate) fn assignment(partitions: &SortedSet<Named>) -> Bytes {
    let assigned = by_topic(partitions).into_iter().map(|(topic, partitions)| AssignedPartitions { topic, partitions });
    ConsumerProtocolAssignment { assigned_partitions: assigned.collect(), user_data: None }.to_bytes(ASSIGNMENT_VERSION)
}

/// Reads an [`assignment`]. Empty bytes assign nothing.
pub(crate) fn assigned(bytes: &Bytes) -> Result<SortedSet<Named>, DecodeError> {
    if bytes.is_empty() {
        return Ok(SortedSet::new());
    }
    let message = ConsumerProtocolAssignment::from_bytes(bytes)?;
    Ok(message.assigned_partitions.iter().flat_map(|assigned| named(&assigned.topic, &assigned.partitions)).collect())
}

/// The members in the answer to JoinGroup of the leader, with their subscriptions.
pub(crate) fn subscriptions(response: &JoinGroupResponse) -> Result<SortedMap<Text, Subscription>, DecodeError> {
    let member = |member: &ottla_core::protocol::messages::join_group::response::Members| {
        Subscription::decode(&member.metadata).map(|subscription| (member.member_id.clone(), subscription))
    };
    response.members.iter().map(member).collect()
}

fn by_topic(partitions: &SortedSet<Named>) -> SortedMap<Text, Vec<i32>> {
    let mut topics: SortedMap<Text, Vec<i32>> = SortedMap::new();
    for (topic, partition) in partitions {
        topics.entry(Text::from(topic.as_str())).or_default().push(*partition);
    }
    topics
}

fn named(topic: &Text, partitions: &[i32]) -> Vec<Named> {
    partitions.iter().map(|partition| (topic.to_string(), *partition)).collect()
}
