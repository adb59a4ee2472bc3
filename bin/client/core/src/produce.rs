//! Builds a Produce request, and reads its response.

use crate::{Failure, TopicPartition};
use ottla_base::protocol::Bytes;
use ottla_base::protocol::messages::produce::{ProduceRequest, ProduceResponse, request};
use std::collections::BTreeMap;

/// Which replicas must have a record before the leader acknowledges it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Acks {
    /// The producer does not wait for an acknowledgement.
    None = 0,
    /// The leader does not wait for the followers. A retry may write a record twice.
    Leader = 1,
    /// The record is committed. The producer is idempotent, so a retry does not write it twice.
    All = -1,
}

/// A request with one batch for each partition.
pub fn request<'a>(
    batches: impl IntoIterator<Item = (&'a TopicPartition, Bytes)>,
    acks: Acks,
    timeout_ms: i32,
) -> ProduceRequest {
    let topics = TopicPartition::by_topic(batches, |index, batch| request::PartitionData { index, records: Some(batch.into()) });
    let topic = |(name, partition_data)| request::TopicData { name, partition_data, ..Default::default() };
    ProduceRequest { transactional_id: None, acks: acks as i16, timeout_ms, topic_data: topics.into_iter().map(topic).collect() }
}

/// The offset of each batch's first record, if the broker knows it.
pub fn read(response: ProduceResponse) -> BTreeMap<TopicPartition, Result<Option<i64>, Failure>> {
    let mut results = BTreeMap::new();
    for topic in response.responses {
        for partition in topic.partition_responses {
            let at = TopicPartition::new(&topic.name, partition.index);
            let checked = Failure::check(partition.error_code, partition.error_message.as_ref(), || at.to_string());
            results.insert(at, checked.map(|()| Some(partition.base_offset).filter(|offset| *offset >= 0)));
        }
    }
    results
}
