//! OffsetCommit and TxnOffsetCommit: the coordinator checks that the member may commit, then writes one record for each offset.
//!
//! This file does not decide whether a member may commit. The code of the group's protocol does that.
//!
//! Source: Kafka `OffsetMetadataManager`, `ClassicGroup.validateOffsetCommit`. Tests compare with the recorded answers of a real
//! Kafka: the cases `txn-offset-*` in `tests/golden`.

use super::adopted::is_spared;
use super::classic::ClassicGroups;
use super::consumer::Commits;
use super::groups::Groups;
use super::offsets::topic;
use super::record::{OffsetCommitKey, OffsetCommitValue};
use super::{Answer, Client, Turn};
use crate::coordinator::{Caller, Producer};
use crate::ids::TopicPartition;
use crate::mutant::Mutant;
use crate::protocol::messages::offset_commit::{self, OffsetCommitRequest, OffsetCommitResponse};
use crate::protocol::messages::txn_offset_commit::{self, TxnOffsetCommitRequest, TxnOffsetCommitResponse};
use crate::protocol::{ErrorCode, Text, Uuid};

/// The first version of OffsetCommit that has a member epoch.
const MEMBER_EPOCH_FROM: i16 = 9;

/// OffsetCommit.
pub fn offsets(
    groups: &Groups,
    turn: &mut Turn<'_>,
    classic: &mut ClassicGroups,
    caller: Caller,
    client: &Client,
    mut request: OffsetCommitRequest,
) {
    for topic in &mut request.topics {
        topic.partitions.retain(|it| !is_spared(groups, client, &request.group_id, &topic.name, it.partition_index));
    }
    let allowed = may_commit(groups, turn, classic, client, &request);
    let now = turn.context.now.wall.0;
    // A record with Kafka's own `expire_timestamp` has no topic id, so the offset would outlive its topic.
    let kept_until = if request.retention_time_ms < 0 { -1 } else { now.saturating_add(request.retention_time_ms) };
    let new = NewOffsets { version: client.version, group: &request.group_id, kept_until, allowed, topics: request.topics };
    let topics = write(turn, new);
    turn.answer(caller, Answer::OffsetCommit(OffsetCommitResponse { throttle_time_ms: 0, topics }));
}

/// The offsets of a commit.
struct NewOffsets<'a> {
    /// The version of OffsetCommit by which topics are named.
    version: i16,
    /// The group.
    group: &'a Text,
    /// The value of `OffsetCommitValue::kept_until`.
    kept_until: i64,
    /// Which partitions the client may commit.
    allowed: Result<Commits<'a>, ErrorCode>,
    /// The offsets.
    topics: Vec<offset_commit::request::Topics>,
}

/// Writes the valid offsets. Returns an error code for each partition.
fn write(turn: &mut Turn<'_>, new: NewOffsets<'_>) -> Vec<offset_commit::response::Topics> {
    let NewOffsets { version, group, kept_until, allowed, topics: asked_topics } = new;
    let metadata_max = usize::try_from(turn.context.number("offset.metadata.max.bytes")).unwrap_or(0);
    let now = turn.context.now.wall.0;
    let mut topics = Vec::with_capacity(asked_topics.len());
    for asked in asked_topics {
        let found = topic(turn.context.cluster, version, &asked.name, asked.topic_id);
        let mut partitions = Vec::with_capacity(asked.partitions.len());
        for offset in asked.partitions {
            let metadata = offset.committed_metadata.unwrap_or_default();
            let outcome = found.and_then(|topic| {
                topic.partition(offset.partition_index).ok_or(ErrorCode::UnknownTopicOrPartition)?;
                let place = TopicPartition { topic: topic.id, partition: offset.partition_index };
                let allowed = allowed?;
                if !turn.context.mutant.is(Mutant::OldEpochCommits) {
                    allowed.check(&topic.name, place)?;
                }
                if metadata.len() > metadata_max { Err(ErrorCode::OffsetMetadataTooLarge) } else { Ok(topic) }
            });
            if let Ok(topic) = outcome {
                let key =
                    OffsetCommitKey { group: group.clone(), topic: Text::from(&topic.name), partition: offset.partition_index };
                let value = OffsetCommitValue {
                    offset: offset.committed_offset,
                    leader_epoch: offset.committed_leader_epoch,
                    metadata,
                    commit_timestamp: now,
                    topic_id: Uuid(topic.id.0),
                    kept_until,
                    ..OffsetCommitValue::default()
                };
                turn.write((key, Some(value)));
            }
            let error_code = outcome.err().map_or(0, ErrorCode::code);
            partitions.push(offset_commit::response::Partitions { partition_index: offset.partition_index, error_code });
        }
        topics.push(offset_commit::response::Topics { topic_id: asked.topic_id, name: asked.name, partitions });
    }
    topics
}

fn may_commit<'a>(
    groups: &'a Groups,
    turn: &mut Turn<'_>,
    classic: &mut ClassicGroups,
    client: &Client,
    request: &OffsetCommitRequest,
) -> Result<Commits<'a>, ErrorCode> {
    let (member, epoch) = (&request.member_id, request.generation_id_or_member_epoch);
    if let Some(group) = groups.consumer(&request.group_id) {
        return group.check_commit(client.version >= MEMBER_EPOCH_FROM, member, epoch);
    }
    if let Some(group) = groups.streams(&request.group_id) {
        return group.check_commit(client.version >= MEMBER_EPOCH_FROM, member, epoch);
    }
    if groups.share(&request.group_id).is_some() {
        return Err(ErrorCode::GroupIdNotFound);
    }
    if let Some(group) = classic.get(&request.group_id) {
        let instance = request.group_instance_id.as_deref();
        return group.check_commit(turn, &request.group_id, member, instance, epoch).map(|()| Commits::All);
    }
    let unknown = if client.version >= MEMBER_EPOCH_FROM { ErrorCode::GroupIdNotFound } else { ErrorCode::IllegalGeneration };
    without_members(groups, &request.group_id, epoch, unknown)
}

/// TxnOffsetCommit.
pub fn offsets_in_transaction(
    groups: &Groups,
    turn: &mut Turn<'_>,
    classic: &ClassicGroups,
    caller: Caller,
    request: TxnOffsetCommitRequest,
) {
    let allowed = producer_may_commit(groups, classic, &request);
    let topics = request.topics.into_iter().map(|topic| offset_commit::request::Topics {
        topic_id: Uuid::ZERO,
        name: topic.name,
        partitions: topic
            .partitions
            .into_iter()
            .map(|partition| offset_commit::request::Partitions {
                partition_index: partition.partition_index,
                committed_offset: partition.committed_offset,
                committed_leader_epoch: partition.committed_leader_epoch,
                committed_metadata: partition.committed_metadata,
            })
            .collect(),
    });
    let new = NewOffsets { version: 0, group: &request.group_id, kept_until: -1, allowed, topics: topics.collect() };
    turn.in_transaction(Producer { id: request.producer_id, epoch: request.producer_epoch });
    let topics = write(turn, new).into_iter().map(|topic| txn_offset_commit::response::Topics {
        name: topic.name,
        partitions: topic
            .partitions
            .into_iter()
            .map(|partition| txn_offset_commit::response::Partitions {
                partition_index: partition.partition_index,
                error_code: in_transaction(partition.error_code),
            })
            .collect(),
    });
    turn.answer(caller, Answer::TxnOffsetCommit(TxnOffsetCommitResponse { topics: topics.collect(), ..Default::default() }));
}

/// Transactional producers don't know STALE_MEMBER_EPOCH.
fn in_transaction(error_code: i16) -> i16 {
    if error_code == ErrorCode::StaleMemberEpoch.code() { ErrorCode::IllegalGeneration.code() } else { error_code }
}

/// Older producers name neither member nor generation, so a group can't fence them. The others are checked like members.
fn producer_may_commit<'a>(
    groups: &'a Groups,
    classic: &ClassicGroups,
    request: &TxnOffsetCommitRequest,
) -> Result<Commits<'a>, ErrorCode> {
    let (member, instance, generation) = (&request.member_id, request.group_instance_id.as_deref(), request.generation_id);
    let is_named = generation >= 0 || !member.is_empty() || instance.is_some();
    if let Some(group) = groups.consumer(&request.group_id) {
        return if is_named { group.check_commit(true, member, generation) } else { Ok(Commits::All) };
    }
    if let Some(group) = groups.streams(&request.group_id) {
        return if is_named { group.check_commit(true, member, generation) } else { Ok(Commits::All) };
    }
    if groups.share(&request.group_id).is_some() {
        return Err(ErrorCode::GroupIdNotFound);
    }
    if let Some(group) = classic.get(&request.group_id) {
        return if is_named {
            group.check_producer(member, instance, generation).map(|()| Commits::All)
        } else {
            Ok(Commits::All)
        };
    }
    without_members(groups, &request.group_id, generation, ErrorCode::IllegalGeneration)
}

/// A group without members accepts only commits without a generation: from a consumer that assigns itself partitions, or a reset.
/// `unknown` is the error if the group does not exist.
fn without_members<'a>(groups: &Groups, id: &str, generation: i32, unknown: ErrorCode) -> Result<Commits<'a>, ErrorCode> {
    match groups.groups.get(id) {
        _ if generation < 0 => Ok(Commits::All),
        Some(_) => Err(ErrorCode::UnknownMemberId),
        None => Err(unknown),
    }
}
