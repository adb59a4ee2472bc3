//! Encodes the requests of the simulated clients and decodes the responses, with the broker's real codec.
//!
//! The simulated clients need not know which fields each version of a Kafka request has. They pass a version to each function of
//! this module, so that different runs test different versions.

pub(crate) mod configs;
pub(crate) mod groups;
pub(crate) mod schemas;
pub(crate) mod shares;
pub(crate) mod transactions;

use crate::batch::{self, RecordRead};
use crate::check::breach::Breach;
use bytes::Bytes;
use ottla_core::ids::TopicId;
use ottla_core::protocol::messages::create_topics::CreateTopicsRequest;
use ottla_core::protocol::messages::create_topics::request::{Configs, Topics};
use ottla_core::protocol::messages::delete_records::{self, DeleteRecordsRequest};
use ottla_core::protocol::messages::delete_topics::{self, DeleteTopicsRequest};
use ottla_core::protocol::messages::fetch::{self, FetchRequest};
use ottla_core::protocol::messages::list_offsets::{self, ListOffsetsRequest};
use ottla_core::protocol::messages::metadata::{self, MetadataRequest};
use ottla_core::protocol::messages::offset_for_leader_epoch::{self, OffsetForLeaderEpochRequest};
use ottla_core::protocol::messages::produce::ProduceRequest;
use ottla_core::protocol::messages::produce::request::{PartitionData, TopicData};
use ottla_core::protocol::{Request, Text, Uuid, decode_response, encode_request};

/// Kafka's codes of the errors that the workload distinguishes.
pub(crate) mod error {
    pub(crate) const NONE: i16 = 0;
    pub(crate) const OFFSET_OUT_OF_RANGE: i16 = 1;
    pub(crate) const UNKNOWN_TOPIC_OR_PARTITION: i16 = 3;
    pub(crate) const LEADER_NOT_AVAILABLE: i16 = 5;
    /// A broker's wall clock is more than an hour behind the client's.
    pub(crate) const INVALID_TIMESTAMP: i16 = 32;
    pub(crate) const COORDINATOR_LOAD_IN_PROGRESS: i16 = 14;
    pub(crate) const COORDINATOR_NOT_AVAILABLE: i16 = 15;
    pub(crate) const NOT_COORDINATOR: i16 = 16;
    pub(crate) const ILLEGAL_GENERATION: i16 = 22;
    pub(crate) const UNKNOWN_MEMBER_ID: i16 = 25;
    pub(crate) const REBALANCE_IN_PROGRESS: i16 = 27;
    pub(crate) const GROUP_ID_NOT_FOUND: i16 = 69;
    pub(crate) const MEMBER_ID_REQUIRED: i16 = 79;
    pub(crate) const FENCED_INSTANCE_ID: i16 = 82;
    pub(crate) const FENCED_MEMBER_EPOCH: i16 = 110;
    pub(crate) const UNRELEASED_INSTANCE_ID: i16 = 111;
    pub(crate) const STALE_MEMBER_EPOCH: i16 = 113;
    pub(crate) const TOPIC_ALREADY_EXISTS: i16 = 36;
    pub(crate) const NOT_ENOUGH_REPLICAS: i16 = 19;
    pub(crate) const KAFKA_STORAGE_ERROR: i16 = 56;
    pub(crate) const OUT_OF_ORDER_SEQUENCE_NUMBER: i16 = 45;
    pub(crate) const INVALID_PRODUCER_EPOCH: i16 = 47;
    pub(crate) const INVALID_TXN_STATE: i16 = 48;
    pub(crate) const INVALID_PRODUCER_ID_MAPPING: i16 = 49;
    pub(crate) const CONCURRENT_TRANSACTIONS: i16 = 51;
    pub(crate) const PRODUCER_FENCED: i16 = 90;
    pub(crate) const UNKNOWN_TOPIC_ID: i16 = 100;
    pub(crate) const TRANSACTION_ABORTABLE: i16 = 120;
    /// The log does not end where a conditional batch expects it.
    pub(crate) const CONDITION_FAILED: i16 = OFFSET_OUT_OF_RANGE;
}

pub(crate) fn frame<R: Request>(request: &R, version: i16, correlation: i32) -> Bytes {
    crate::cluster::contiguous(encode_request(request, version, correlation, "sim"))
}

/// Decodes a response.
pub(crate) fn decoded<R: Request>(frame: Bytes, version: i16) -> Result<R::Response, Breach> {
    let malformed =
        |_| Breach { check: "codec", what: format!("Responses are well formed, but a client can't decode one to {:?}.", R::KEY) };
    decode_response::<R::Response>(frame, version).map(|(_, response)| response).map_err(malformed)
}

/// One topic with one partition's batch.
pub(crate) struct ProducePart {
    pub(crate) topic: String,
    pub(crate) id: TopicId,
    pub(crate) partition: i32,
    pub(crate) batch: Bytes,
}

pub(crate) fn produce(parts: &[ProducePart], acks: i16, timeout_ms: i32, version: i16, correlation: i32) -> Bytes {
    let mut topic_data: Vec<TopicData> = Vec::new();
    for part in parts {
        let data = PartitionData { index: part.partition, records: Some(part.batch.clone().into()) };
        let slot = topic_data.iter_mut().find(|t| *t.name == *part.topic && t.topic_id == Uuid(part.id.0));
        match slot {
            Some(topic) => topic.partition_data.push(data),
            None => topic_data.push(TopicData {
                topic_id: Uuid(part.id.0),
                name: Text::from(part.topic.as_str()),
                partition_data: vec![data],
            }),
        }
    }
    let request = ProduceRequest { transactional_id: None, acks, timeout_ms, topic_data };
    frame(&request, version, correlation)
}

/// The answer for one partition of a produce request.
#[derive(Clone, Debug)]
pub(crate) struct ProduceAnswer {
    pub(crate) topic: String,
    pub(crate) id: TopicId,
    pub(crate) partition: i32,
    pub(crate) error: i16,
    pub(crate) base_offset: i64,
    pub(crate) log_append_time_ms: i64,
}

pub(crate) fn produce_answers(frame: Bytes, version: i16) -> Result<Vec<ProduceAnswer>, Breach> {
    let response = decoded::<ProduceRequest>(frame, version)?;
    let mut answers = Vec::new();
    for topic in response.responses {
        for partition in topic.partition_responses {
            answers.push(ProduceAnswer {
                topic: topic.name.to_string(),
                id: TopicId(topic.topic_id.0),
                partition: partition.index,
                error: partition.error_code,
                base_offset: partition.base_offset,
                log_append_time_ms: partition.log_append_time_ms,
            });
        }
    }
    Ok(answers)
}

pub(crate) struct FetchPart {
    pub(crate) topic: String,
    pub(crate) id: TopicId,
    pub(crate) partition: i32,
    pub(crate) offset: i64,
    pub(crate) epoch: i32,
    pub(crate) bytes_max: i32,
}

/// The session fields of a fetch request (KIP-227).
pub(crate) struct SessionAsk {
    pub(crate) id: i32,
    pub(crate) epoch: i32,
    /// Partitions that leave the session: topic by name and id, and number.
    pub(crate) forgotten: Vec<(String, TopicId, i32)>,
}

impl SessionAsk {
    /// A request without a session.
    pub(crate) fn none() -> SessionAsk {
        SessionAsk { id: 0, epoch: -1, forgotten: Vec::new() }
    }
}

pub(crate) fn fetch(parts: &[FetchPart], session: &SessionAsk, wait_ms: i32, version: i16, correlation: i32) -> Bytes {
    let topics = parts
        .iter()
        .map(|part| fetch::request::Topics {
            topic_id: Uuid(part.id.0),
            topic: Text::from(part.topic.as_str()),
            partitions: vec![fetch::request::Partitions {
                partition: part.partition,
                current_leader_epoch: part.epoch,
                fetch_offset: part.offset,
                partition_max_bytes: part.bytes_max,
                ..Default::default()
            }],
        })
        .collect();
    let forgotten = session.forgotten.iter().map(|(topic, id, partition)| fetch::request::ForgottenTopicsData {
        topic: Text::from(topic.as_str()),
        topic_id: Uuid(id.0),
        partitions: vec![*partition],
    });
    let request = FetchRequest {
        max_wait_ms: wait_ms,
        min_bytes: 1,
        max_bytes: 1 << 20,
        session_id: session.id,
        session_epoch: session.epoch,
        topics,
        forgotten_topics_data: forgotten.collect(),
        ..Default::default()
    };
    frame(&request, version, correlation)
}

/// The answer for one partition of a fetch request.
#[derive(Clone, Debug)]
pub(crate) struct FetchAnswer {
    pub(crate) topic: String,
    pub(crate) id: TopicId,
    pub(crate) partition: i32,
    pub(crate) error: i16,
    pub(crate) high_watermark: i64,
    pub(crate) records: Result<Vec<RecordRead>, String>,
    /// Offset after the last whole batch, 0 for none. A compacted batch may lack its last records.
    pub(crate) end: i64,
}

/// The answer to a fetch request.
pub(crate) struct FetchAnswers {
    /// Error of the whole request.
    pub(crate) error: i16,
    /// The session for the next request; 0 for none.
    pub(crate) session: i32,
    pub(crate) parts: Vec<FetchAnswer>,
}

pub(crate) fn fetch_answers(frame: Bytes, version: i16) -> Result<FetchAnswers, Breach> {
    let response = decoded::<FetchRequest>(frame, version)?;
    let mut answers = Vec::new();
    for topic in response.responses {
        for partition in topic.partitions {
            let mut records = Vec::new();
            let data = partition.records.clone().unwrap_or_default().into_bytes();
            let read = batch::read(&data, &mut records);
            answers.push(FetchAnswer {
                topic: topic.topic.to_string(),
                id: TopicId(topic.topic_id.0),
                partition: partition.partition_index,
                error: partition.error_code,
                high_watermark: partition.high_watermark,
                records: read.map(|()| records),
                end: batch::end(&data),
            });
        }
    }
    Ok(FetchAnswers { error: response.error_code, session: response.session_id, parts: answers })
}

/// A ListOffsets request. `epoch` is the leader epoch that the client knows; -1 for none.
pub(crate) fn list_offsets(topic: &str, partition: i32, timestamp: i64, epoch: i32, version: i16, correlation: i32) -> Bytes {
    let request = ListOffsetsRequest {
        topics: vec![list_offsets::request::Topics {
            name: Text::from(topic),
            partitions: vec![list_offsets::request::Partitions {
                partition_index: partition,
                current_leader_epoch: epoch,
                timestamp,
            }],
        }],
        ..Default::default()
    };
    frame(&request, version, correlation)
}

/// Deletes all records before `offset`.
pub(crate) fn delete_records(topic: &str, partition: i32, offset: i64, version: i16, correlation: i32) -> Bytes {
    let partitions = vec![delete_records::request::Partitions { partition_index: partition, offset }];
    let topics = vec![delete_records::request::Topics { name: Text::from(topic), partitions }];
    frame(&DeleteRecordsRequest { topics, timeout_ms: 1_000 }, version, correlation)
}

/// Error and log start of the only partition in the answer.
pub(crate) fn delete_records_answer(frame: Bytes, version: i16) -> Result<Option<(i16, i64)>, Breach> {
    let response = decoded::<DeleteRecordsRequest>(frame, version)?;
    Ok(response.topics.first().and_then(|t| t.partitions.first()).map(|p| (p.error_code, p.low_watermark)))
}

/// The answer for the only partition of a ListOffsets request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct OffsetTold {
    pub(crate) error: i16,
    pub(crate) offset: i64,
    pub(crate) timestamp: i64,
    /// The leader's epoch with the latest offset, else the record's; -1 before version 4.
    pub(crate) epoch: i32,
}

pub(crate) fn list_offsets_answer(frame: Bytes, version: i16) -> Result<Option<OffsetTold>, Breach> {
    let response = decoded::<ListOffsetsRequest>(frame, version)?;
    Ok(response.topics.first().and_then(|t| t.partitions.first()).map(|p| OffsetTold {
        error: p.error_code,
        offset: p.offset,
        timestamp: p.timestamp,
        epoch: p.leader_epoch,
    }))
}

/// Asks for the end of the leader epoch `asked`. `epoch` is the leader's present epoch as the client knows it.
pub(crate) fn epoch_end(topic: &str, partition: i32, epoch: i32, asked: i32, version: i16, correlation: i32) -> Bytes {
    let partition = offset_for_leader_epoch::request::Partitions { partition, current_leader_epoch: epoch, leader_epoch: asked };
    let topics = vec![offset_for_leader_epoch::request::Topics { topic: Text::from(topic), partitions: vec![partition] }];
    frame(&OffsetForLeaderEpochRequest { replica_id: -1, topics }, version, correlation)
}

/// Error, epoch and end offset of the only partition in the answer.
pub(crate) fn epoch_end_answer(frame: Bytes, version: i16) -> Result<Option<(i16, i32, i64)>, Breach> {
    let response = decoded::<OffsetForLeaderEpochRequest>(frame, version)?;
    Ok(response.topics.first().and_then(|t| t.partitions.first()).map(|p| (p.error_code, p.leader_epoch, p.end_offset)))
}

pub(crate) fn metadata(version: i16, correlation: i32) -> Bytes {
    // An empty list asks for all topics in version 0, null from version 1 on.
    let topics = if version == 0 { Some(Vec::new()) } else { None };
    let request = MetadataRequest { topics, allow_auto_topic_creation: false, ..Default::default() };
    frame(&request, version, correlation)
}

/// One partition in Metadata.
#[derive(Clone, Debug)]
pub(crate) struct PartitionSeen {
    pub(crate) topic: String,
    pub(crate) id: TopicId,
    pub(crate) partition: i32,
    pub(crate) error: i16,
    pub(crate) leader: i32,
    pub(crate) epoch: i32,
}

pub(crate) fn metadata_answer(frame: Bytes, version: i16) -> Result<Vec<PartitionSeen>, Breach> {
    let response = decoded::<MetadataRequest>(frame, version)?;
    let mut seen = Vec::new();
    for topic in response.topics {
        let name = topic.name.as_ref().map(ToString::to_string).unwrap_or_default();
        for metadata::response::Partitions { error_code, partition_index, leader_id, leader_epoch, .. } in topic.partitions {
            seen.push(PartitionSeen {
                topic: name.clone(),
                id: TopicId(topic.topic_id.0),
                partition: partition_index,
                error: error_code,
                leader: leader_id,
                epoch: leader_epoch,
            });
        }
    }
    Ok(seen)
}

pub(crate) fn create_topic(
    name: &str,
    partitions: i32,
    replicas: i16,
    configs: &[(String, String)],
    version: i16,
    correlation: i32,
) -> Bytes {
    let topic = Topics {
        name: Text::from(name),
        num_partitions: partitions,
        replication_factor: replicas,
        assignments: Vec::new(),
        configs: configs
            .iter()
            .map(|(name, value)| Configs { name: Text::from(name.as_str()), value: Some(Text::from(value.as_str())) })
            .collect(),
    };
    frame(&CreateTopicsRequest { topics: vec![topic], timeout_ms: 5_000, validate_only: false }, version, correlation)
}

/// Deletes by id, from version 6 on.
pub(crate) fn delete_topic(id: TopicId, correlation: i32) -> Bytes {
    let topics = vec![delete_topics::request::Topics { name: None, topic_id: Uuid(id.0) }];
    frame(&DeleteTopicsRequest { topics, topic_names: Vec::new(), timeout_ms: 3_000 }, 6, correlation)
}

/// Error of the only topic in the answer.
pub(crate) fn delete_topic_answer(frame: Bytes) -> Result<Option<i16>, Breach> {
    let response = decoded::<DeleteTopicsRequest>(frame, 6)?;
    Ok(response.responses.first().map(|t| t.error_code))
}

/// Error of the only topic in the answer.
pub(crate) fn create_topic_answer(frame: Bytes, version: i16) -> Result<Option<i16>, Breach> {
    let response = decoded::<CreateTopicsRequest>(frame, version)?;
    Ok(response.topics.first().map(|t| t.error_code))
}
