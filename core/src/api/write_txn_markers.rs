//! WriteTxnMarkers: ends transactions in partitions that this broker leads, at the request of an administrator.
//!
//! `kafka-transactions abort` sends WriteTxnMarkers for a transaction that no coordinator ends. Kafka's brokers also send it to
//! each other; Ottla's brokers use a message of their own: see `broker/markers.rs`.
//!
//! The behaviour follows KIP-98, KIP-664. Tests compare with the recorded answers of a real Kafka: the cases
//! `write-txn-markers-*` in `tests/golden`.

use super::{TopicKey, View};
use crate::ids::LogId;
use crate::limits::MARKERS_PER_ROUND_MAX;
use crate::protocol::ErrorCode;
use crate::protocol::messages::write_txn_markers::{WriteTxnMarkersRequest, WriteTxnMarkersResponse, response};
use crate::record::EndMarker;

/// A request on its way to its answer.
#[derive(Debug)]
pub struct MarkersJob {
    /// The answer, with the errors so far.
    response: WriteTxnMarkersResponse,
    /// The places of markers without an outcome: transaction, topic, partition, each by its position in the answer.
    parts: Vec<Option<[usize; 3]>>,
    missing: usize,
}

impl MarkersJob {
    /// Refuses markers for partitions that this broker does not lead. The others are to be written, in the order of the parts.
    #[must_use]
    pub fn new(view: &View<'_>, request: &WriteTxnMarkersRequest) -> (MarkersJob, Vec<(LogId, EndMarker)>) {
        let (mut parts, mut markers, mut count) = (Vec::new(), Vec::new(), 0);
        let mut response = WriteTxnMarkersResponse::default();
        for (at, asked) in request.markers.iter().enumerate() {
            let marker = EndMarker {
                producer_id: asked.producer_id,
                producer_epoch: asked.producer_epoch,
                coordinator_epoch: asked.coordinator_epoch,
                is_commit: asked.transaction_result,
            };
            let mut topics = Vec::with_capacity(asked.topics.len());
            for (topic_at, topic) in asked.topics.iter().enumerate() {
                let mut partitions = Vec::with_capacity(topic.partition_indexes.len());
                for (partition_at, number) in topic.partition_indexes.iter().enumerate() {
                    count += 1;
                    let is_legal = marker.producer_id >= 0 && marker.producer_epoch >= 0 && count <= MARKERS_PER_ROUND_MAX;
                    let log_id = if is_legal { led(view, &topic.name, *number) } else { Err(ErrorCode::InvalidRequest) };
                    if let Ok(log_id) = log_id {
                        parts.push(Some([at, topic_at, partition_at]));
                        markers.push((log_id, marker));
                    }
                    let error_code = log_id.err().map_or(0, ErrorCode::code);
                    partitions.push(response::Partitions { partition_index: *number, error_code });
                }
                topics.push(response::Topics { name: topic.name.clone(), partitions });
            }
            response.markers.push(response::Markers { producer_id: asked.producer_id, topics });
        }
        (MarkersJob { response, missing: parts.len(), parts }, markers)
    }

    /// The outcome of one marker.
    pub fn settle(&mut self, part: usize, error: ErrorCode) {
        if let Some([marker, topic, partition]) = self.parts[part].take() {
            self.response.markers[marker].topics[topic].partitions[partition].error_code = error.code();
            self.missing -= 1;
        }
    }

    /// Whether all markers have an outcome.
    #[must_use]
    pub fn is_settled(&self) -> bool {
        self.missing == 0
    }

    /// The answer.
    #[must_use]
    pub fn respond(self) -> WriteTxnMarkersResponse {
        self.response
    }
}

fn led(view: &View<'_>, topic: &str, partition: i32) -> Result<LogId, ErrorCode> {
    let log_id = view.log_of(TopicKey::Name(topic), partition)?;
    view.leader_replica(log_id, -1).map(|_| log_id)
}
