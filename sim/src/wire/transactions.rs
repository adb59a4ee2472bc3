//! Requests of transactional producers and of consumers that read only committed records.

use super::{decoded, frame};
use crate::batch::{self, BatchSeen, RecordRead};
use crate::check::breach::Breach;
use bytes::Bytes;
use ottla_core::ids::TopicId;
use ottla_core::protocol::messages::add_partitions_to_txn::{AddPartitionsToTxnRequest, request as adding};
use ottla_core::protocol::messages::end_txn::EndTxnRequest;
use ottla_core::protocol::messages::fetch::{FetchRequest, request as fetching};
use ottla_core::protocol::messages::init_producer_id::InitProducerIdRequest;
use ottla_core::protocol::messages::offset_fetch::{OffsetFetchRequest, request as reading};
use ottla_core::protocol::messages::produce::ProduceRequest;
use ottla_core::protocol::messages::produce::request::{PartitionData, TopicData};
use ottla_core::protocol::messages::txn_offset_commit::{TxnOffsetCommitRequest, request as committing};
use ottla_core::protocol::{Text, Uuid};
use ottla_core::sorted::SortedSet;

/// The version of AddPartitionsToTxn of clients that add partitions themselves.
const ADD_VERSION: i16 = 3;

/// The version of TxnOffsetCommit of clients whose partitions are added by leaders.
const OFFSET_VERSION: i16 = 5;
const READ_VERSION: i16 = 8;

/// Producer id and epoch.
pub(crate) type Producer = (i64, i16);

pub(crate) fn init(id: &str, timeout_ms: i32, version: i16, correlation: i32) -> Bytes {
    let request = InitProducerIdRequest {
        transactional_id: Some(Text::from(id)),
        transaction_timeout_ms: timeout_ms,
        producer_id: -1,
        producer_epoch: -1,
        ..Default::default()
    };
    frame(&request, version, correlation)
}

/// The producer, or the error.
pub(crate) fn initialised(frame: Bytes, version: i16) -> Result<Result<Producer, i16>, Breach> {
    let answer = decoded::<InitProducerIdRequest>(frame, version)?;
    Ok(if answer.error_code == 0 { Ok((answer.producer_id, answer.producer_epoch)) } else { Err(answer.error_code) })
}

pub(crate) fn add(id: &str, producer: Producer, topic: &str, partitions: &SortedSet<i32>, correlation: i32) -> Bytes {
    let topics = vec![adding::V3AndBelowTopics { name: Text::from(topic), partitions: partitions.iter().copied().collect() }];
    let request = AddPartitionsToTxnRequest {
        v3_and_below_transactional_id: Text::from(id),
        v3_and_below_producer_id: producer.0,
        v3_and_below_producer_epoch: producer.1,
        v3_and_below_topics: topics,
        ..Default::default()
    };
    frame(&request, ADD_VERSION, correlation)
}

/// The first error of a partition, 0 for none.
pub(crate) fn added(frame: Bytes) -> Result<i16, Breach> {
    let answer = decoded::<AddPartitionsToTxnRequest>(frame, ADD_VERSION)?;
    let partitions = answer.results_by_topic_v3_and_below.iter().flat_map(|topic| &topic.results_by_partition);
    Ok(partitions.map(|partition| partition.partition_error_code).find(|code| *code != 0).unwrap_or(0))
}

/// One batch of a transaction.
pub(crate) fn produce(id: &str, place: (&str, TopicId, i32), batch: &Bytes, version: i16, correlation: i32) -> Bytes {
    let (topic, topic_id, index) = place;
    let partition_data = vec![PartitionData { index, records: Some(batch.clone().into()) }];
    let topic_data = vec![TopicData { topic_id: Uuid(topic_id.0), name: Text::from(topic), partition_data }];
    let request = ProduceRequest { transactional_id: Some(Text::from(id)), acks: -1, timeout_ms: 2_000, topic_data };
    frame(&request, version, correlation)
}

/// Commits an offset of one partition in a transaction.
pub(crate) fn commit_offset(id: &str, group: &str, producer: Producer, topic: &str, offset: i64, correlation: i32) -> Bytes {
    let partition = committing::Partitions { committed_offset: offset, ..Default::default() };
    let request = TxnOffsetCommitRequest {
        transactional_id: Text::from(id),
        group_id: Text::from(group),
        producer_id: producer.0,
        producer_epoch: producer.1,
        generation_id: -1,
        topics: vec![committing::Topics { name: Text::from(topic), partitions: vec![partition] }],
        ..Default::default()
    };
    frame(&request, OFFSET_VERSION, correlation)
}

/// The error of the offset, 0 for none.
pub(crate) fn offset_committed(frame: Bytes) -> Result<i16, Breach> {
    let answer = decoded::<TxnOffsetCommitRequest>(frame, OFFSET_VERSION)?;
    Ok(answer.topics.iter().flat_map(|topic| &topic.partitions).map(|of| of.error_code).next().unwrap_or(0))
}

/// Asks for that offset. Waits for open transactions.
pub(crate) fn offset(group: &str, topic: &str, correlation: i32) -> Bytes {
    let topic = reading::GroupsTopics { name: Text::from(topic), partition_indexes: vec![0], ..Default::default() };
    let groups = vec![reading::Groups { group_id: Text::from(group), topics: Some(vec![topic]), ..Default::default() }];
    frame(&OffsetFetchRequest { groups, require_stable: true, ..Default::default() }, READ_VERSION, correlation)
}

/// The offset, -1 for none, or the error.
pub(crate) fn offset_read(frame: Bytes) -> Result<Result<i64, i16>, Breach> {
    let answer = decoded::<OffsetFetchRequest>(frame, READ_VERSION)?;
    let Some(group) = answer.groups.first() else { return Ok(Err(answer.error_code)) };
    let partition = group.topics.iter().flat_map(|topic| &topic.partitions).next();
    let (code, offset) = partition.map_or((0, -1), |partition| (partition.error_code, partition.committed_offset));
    let code = if group.error_code == 0 { code } else { group.error_code };
    Ok(if code == 0 { Ok(offset) } else { Err(code) })
}

pub(crate) fn end(id: &str, producer: Producer, committed: bool, version: i16, correlation: i32) -> Bytes {
    let request =
        EndTxnRequest { transactional_id: Text::from(id), producer_id: producer.0, producer_epoch: producer.1, committed };
    frame(&request, version, correlation)
}

/// The producer for the next transaction (-1 before version 5), or the error.
pub(crate) fn ended(frame: Bytes, version: i16) -> Result<Result<Producer, i16>, Breach> {
    let answer = decoded::<EndTxnRequest>(frame, version)?;
    Ok(if answer.error_code == 0 { Ok((answer.producer_id, answer.producer_epoch)) } else { Err(answer.error_code) })
}

/// Asks for committed records of one partition.
pub(crate) fn fetch(place: (&str, TopicId, i32), offset: i64, bytes_max: i32, version: i16, correlation: i32) -> Bytes {
    let (topic, topic_id, partition) = place;
    let partitions = vec![fetching::Partitions {
        partition,
        current_leader_epoch: -1,
        fetch_offset: offset,
        partition_max_bytes: bytes_max,
        ..Default::default()
    }];
    let request = FetchRequest {
        max_wait_ms: 100,
        min_bytes: 1,
        max_bytes: 1 << 20,
        isolation_level: 1,
        session_epoch: -1,
        topics: vec![fetching::Topics { topic_id: Uuid(topic_id.0), topic: Text::from(topic), partitions }],
        ..Default::default()
    };
    frame(&request, version, correlation)
}

/// Committed records of a partition.
#[derive(Clone, Debug, Default)]
pub(crate) struct Committed {
    pub(crate) error: i16,
    pub(crate) high_watermark: i64,
    pub(crate) last_stable: i64,
    /// All records in the answer.
    pub(crate) records: Vec<RecordRead>,
    /// Offset after the last whole batch, 0 for none. A compacted batch may lack its last records.
    pub(crate) end: i64,
    /// The values that the consumer gives to its user.
    pub(crate) values: Vec<u64>,
}

/// Leaves out the records of aborted transactions as Java's consumer does.
pub(crate) fn fetched(frame: Bytes, version: i16) -> Result<Committed, Breach> {
    let answer = decoded::<FetchRequest>(frame, version)?;
    let Some(part) = answer.responses.into_iter().flat_map(|topic| topic.partitions).next() else {
        return Ok(Committed { error: answer.error_code, ..Committed::default() });
    };
    let mut committed = Committed {
        error: part.error_code,
        high_watermark: part.high_watermark,
        last_stable: part.last_stable_offset,
        ..Committed::default()
    };
    let mut to_come: Vec<(i64, i64)> =
        part.aborted_transactions.unwrap_or_default().iter().map(|a| (a.first_offset, a.producer_id)).collect();
    to_come.sort_unstable();
    let mut to_come = to_come.into_iter().peekable();
    let mut aborted = SortedSet::new();
    let bytes = part.records.unwrap_or_default().into_bytes();
    committed.end = batch::end(&bytes);
    let read = batch::walk(&bytes, |batch: &BatchSeen, record| {
        while let Some((_, producer)) = to_come.next_if(|(first, _)| *first <= batch.last_offset) {
            aborted.insert(producer);
        }
        match batch.marker {
            Some(is_commit) if !is_commit => {
                aborted.remove(&batch.producer);
            }
            Some(_) => {}
            None if batch.is_transactional && aborted.contains(&batch.producer) => {}
            None => committed.values.push(record.value),
        }
        committed.records.push(record);
    });
    read.map_err(|what| Breach { check: "codec", what: format!("A consumer can read every batch it gets, but: {what}.") })?;
    Ok(committed)
}
