//! Stores, looks up and deletes the committed offsets of a group. The `commit` module writes new ones.
//!
//! The coordinator stores each committed offset with the id of its topic. So the offsets of a deleted topic are gone, even if a
//! new topic gets the same name. The module `expiry` removes their records later.

use super::adopted::is_spared;
use super::by_topic::ByTopic;
use super::classic::{CONSUMER, ClassicGroups};
use super::groups::{Groups, Members};
use super::pending::Pending;
use super::record::{OffsetCommitKey, OffsetCommitValue};
use super::unknown_topics::UnknownTopics;
use super::{Answer, Client, Turn};
use crate::controller::{ClusterState, TopicState};
use crate::coordinator::Caller;
use crate::ids::TopicId;
use crate::limits::MENTIONS_MAX;
use crate::mutant::Mutant;
use crate::protocol::messages::offset_delete::{self, OffsetDeleteRequest, OffsetDeleteResponse};
use crate::protocol::messages::offset_fetch::{request, response};
use crate::protocol::{ErrorCode, Text, Uuid};
use crate::record::EndMarker;
use crate::sorted::SortedMap;

/// The first version of OffsetCommit and OffsetFetch that names topics by id.
const TOPIC_IDS_FROM: i16 = 10;

/// Committed offsets of a group, by topic and partition.
#[derive(Debug, Default, PartialEq)]
pub struct Offsets {
    topics: ByTopic<SortedMap<i32, OffsetCommitValue>>,
    /// Offsets in open transactions.
    pub pending: Pending,
}

impl Offsets {
    /// Applies a record.
    pub fn replay(&mut self, key: OffsetCommitKey, value: Option<OffsetCommitValue>) {
        self.pending.outlast(&key.topic, key.partition);
        if let Some(value) = value {
            self.topics.or_default(key.topic).insert(key.partition, value);
        } else if let Some(partitions) = self.topics.get_mut(&key.topic) {
            partitions.remove(&key.partition);
            if partitions.is_empty() {
                self.topics.remove(&key.topic);
            }
        }
    }

    /// Ends the producer's transaction for this partition. A commit makes its pending offset the committed one.
    pub fn replay_marker(&mut self, marker: &EndMarker, topic: Text, partition: i32) {
        if let Some(value) = self.pending.end(marker.producer_id, &topic, partition, marker.is_commit) {
            self.topics.or_default(topic).insert(partition, value);
        }
    }

    /// Whether there are none, nor may a transaction commit any.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.topics.iter().next().is_none() && self.pending.iter().next().is_none()
    }

    /// Partitions with an offset, committed or pending.
    pub fn places(&self) -> impl Iterator<Item = (&Text, i32)> {
        let pending = self.pending.iter().filter(|(topic, partition)| !self.has(topic, *partition));
        self.iter().map(|(topic, partition, _)| (topic, partition)).chain(pending)
    }

    fn has(&self, topic: &str, partition: i32) -> bool {
        self.topics.get(topic).is_some_and(|partitions| partitions.contains_key(&partition))
    }

    /// How many are committed.
    #[must_use]
    pub fn len(&self) -> usize {
        self.topics.iter().map(|(_, partitions)| partitions.len()).sum()
    }

    /// The commit of one partition.
    pub fn get(&self, topic: &str, partition: i32) -> Option<&OffsetCommitValue> {
        self.topics.get(topic)?.get(&partition)
    }

    /// All commits.
    pub fn iter(&self) -> impl Iterator<Item = (&Text, i32, &OffsetCommitValue)> {
        self.topics.iter().flat_map(|(topic, partitions)| partitions.iter().map(move |(number, value)| (topic, *number, value)))
    }
}

/// Whether the offset was committed for this topic, and not for an earlier one with its name.
#[must_use]
pub fn belongs_to(value: &OffsetCommitValue, topic: &TopicState) -> bool {
    value.topic_id == Uuid::ZERO || value.topic_id.0 == topic.id.0
}

/// Finds a topic as the version of the request names it.
pub fn topic<'a>(cluster: &'a ClusterState, version: i16, name: &str, id: Uuid) -> Result<&'a TopicState, ErrorCode> {
    if version >= TOPIC_IDS_FROM {
        cluster.topic_by_id(TopicId(id.0)).ok_or(ErrorCode::UnknownTopicId)
    } else {
        cluster.topic(name).ok_or(ErrorCode::UnknownTopicOrPartition)
    }
}

/// OffsetFetch of one group. Where `is_stable`, a partition with an offset in an open transaction gets an error instead, so that
/// a consumer which takes over the partition waits for the transaction (KIP-447).
pub fn fetch(
    groups: &Groups,
    turn: &mut Turn<'_>,
    unknown: &UnknownTopics,
    caller: Caller,
    client: &Client,
    request: request::Groups,
    is_stable: bool,
) {
    let mut answer = response::Groups { group_id: request.group_id.clone(), topics: Vec::new(), error_code: 0 };
    let group = groups.groups.get(&request.group_id);
    if let Some(members) = group.map(|group| &group.members)
        && let Err(error) = members.check_fetch(request.member_id.as_deref(), request.member_epoch)
    {
        answer.error_code = error.code();
        return turn.answer(caller, Answer::OffsetFetch(answer));
    }
    let offsets = group.map(|group| &group.offsets);
    let is_unstable = |topic: &str, number| is_stable && offsets.is_some_and(|offsets| offsets.pending.has(topic, number));
    let cluster = turn.context.cluster;
    if unknown.doubts(cluster, offsets.into_iter().flat_map(Offsets::iter).map(|(.., value)| value)) {
        return turn.refuse(caller, ErrorCode::CoordinatorLoadInProgress);
    }
    if let Some(topics) = request.topics {
        let mut mentions: SortedMap<(Text, u128, i32), usize> = SortedMap::new();
        for asked in topics {
            let found = topic(cluster, client.version, &asked.name, asked.topic_id);
            let error = found.err().filter(|error| *error == ErrorCode::UnknownTopicId);
            let name = found.map_or(&*asked.name, |topic| &*topic.name);
            let partitions = asked.partition_indexes.into_iter().map(|number| {
                if is_unstable(name, number) {
                    return partition(number, None, Some(ErrorCode::UnstableOffsetCommit));
                }
                let outlives = turn.context.mutant.is(Mutant::OffsetOutlivesTopic);
                let value = offsets.and_then(|offsets| offsets.topics.get(name)?.get(&number)).filter(|value| match found {
                    Ok(topic) => outlives || belongs_to(value, topic),
                    Err(_) => !unknown.is_deleted(cluster, name, value),
                });
                if let Some(value) = value.filter(|value| !value.metadata.is_empty()) {
                    let count = mentions.entry((asked.name.clone(), value.topic_id.0, number)).or_default();
                    *count += 1;
                    if *count > MENTIONS_MAX {
                        return partition(number, None, Some(ErrorCode::InvalidRequest));
                    }
                }
                partition(number, value, error)
            });
            let partitions = partitions.collect();
            answer.topics.push(response::GroupsTopics { topic_id: asked.topic_id, name: asked.name, partitions });
        }
    } else {
        for (name, committed) in offsets.iter().flat_map(|offsets| offsets.topics.iter()) {
            let Some(topic) = cluster.topic(name) else { continue };
            let committed = committed.iter().filter(|(_, value)| belongs_to(value, topic));
            let partitions = committed.map(|(number, value)| match is_unstable(name, *number) {
                true => partition(*number, None, Some(ErrorCode::UnstableOffsetCommit)),
                false => partition(*number, Some(value), None),
            });
            let partitions: Vec<_> = partitions.collect();
            if !partitions.is_empty() {
                answer.topics.push(response::GroupsTopics { topic_id: Uuid(topic.id.0), name: name.clone(), partitions });
            }
        }
    }
    turn.answer(caller, Answer::OffsetFetch(answer));
}

fn partition(number: i32, value: Option<&OffsetCommitValue>, error: Option<ErrorCode>) -> response::Partitions {
    response::Partitions {
        partition_index: number,
        committed_offset: value.map_or(-1, |value| value.offset),
        committed_leader_epoch: value.map_or(-1, |value| value.leader_epoch),
        metadata: Some(value.map_or_else(Text::default, |value| value.metadata.clone())),
        error_code: error.map_or(0, ErrorCode::code),
    }
}

/// OffsetDelete.
pub fn delete(
    groups: &Groups,
    turn: &mut Turn<'_>,
    classic: &ClassicGroups,
    caller: Caller,
    client: &super::Client,
    mut request: OffsetDeleteRequest,
) {
    for topic in &mut request.topics {
        topic.partitions.retain(|it| !is_spared(groups, client, &request.group_id, &topic.name, it.partition_index));
    }
    let refuse = |error: ErrorCode| {
        Answer::OffsetDelete(OffsetDeleteResponse { error_code: error.code(), ..OffsetDeleteResponse::default() })
    };
    let Some(group) = groups.groups.get(&request.group_id).filter(|group| !matches!(group.members, Members::Share(_))) else {
        return turn.answer(caller, refuse(ErrorCode::GroupIdNotFound));
    };
    let live = classic.get(&request.group_id);
    // The coordinator knows only the subscriptions of consumers.
    if live.is_some_and(|live| !live.is_empty() && *live.protocol_type() != CONSUMER) {
        return turn.answer(caller, refuse(ErrorCode::NonEmptyGroup));
    }
    let subscribes =
        |topic: &str| group.members.subscribes(topic).unwrap_or_else(|| live.is_some_and(|live| live.subscribes(topic)));
    let mut topics = Vec::with_capacity(request.topics.len());
    for asked in request.topics {
        let found = turn.context.cluster.topic(&asked.name);
        let mut partitions = Vec::with_capacity(asked.partitions.len());
        for number in asked.partitions.into_iter().map(|partition| partition.partition_index) {
            let error = if found.and_then(|topic| topic.partition(number)).is_none() {
                ErrorCode::UnknownTopicOrPartition
            } else if subscribes(&asked.name) {
                ErrorCode::GroupSubscribedToTopic
            } else {
                ErrorCode::None
            };
            if error == ErrorCode::None
                && (group.offsets.has(&asked.name, number) || group.offsets.pending.has(&asked.name, number))
            {
                remove(turn, &request.group_id, &asked.name, number);
            }
            partitions.push(offset_delete::response::Partitions { partition_index: number, error_code: error.code() });
        }
        topics.push(offset_delete::response::Topics { name: asked.name, partitions });
    }
    turn.answer(caller, Answer::OffsetDelete(OffsetDeleteResponse { topics, ..OffsetDeleteResponse::default() }));
}

/// Writes the tombstone of a commit.
pub fn remove(turn: &mut Turn<'_>, group: &Text, topic: &Text, partition: i32) {
    turn.write((OffsetCommitKey { group: group.clone(), topic: topic.clone(), partition }, None));
}
