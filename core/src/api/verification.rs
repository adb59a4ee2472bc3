//! Decides when a partition leader must verify a transaction with the coordinator before it appends records (KIP-890).
//!
//! The leader asks the coordinator whether the partition is part of the producer's transaction. Otherwise a late batch could
//! open a transaction that no coordinator ends, and consumers with `read_committed` would never get past it. The version of the
//! client's request decides who adds the partition to the transaction:
//!
//! | Produce version | TxnOffsetCommit version | who adds the partition to the transaction | error if it was not added |
//! |---|---|---|---|
//! | up to 10 | up to 3 | the client | INVALID_TXN_STATE |
//! | 11 | 4 | the client | TRANSACTION_ABORTABLE |
//! | from 12 on | from 5 on | the partition's leader | |
//!
//! Source: Kafka `ReplicaManager.handleProduceAppend`, `AddPartitionsToTxnManager`. Tests compare with the recorded answers of a
//! real Kafka: the cases `txn-produce-*`, `tv2-produce-*`, `txn-offset-commit-*` in `tests/golden`.

use super::View;
use super::produce::{Outcome, topic_key};
use crate::config::broker_value;
use crate::coordinator::Producer;
use crate::coordinator::group;
use crate::ids::LogId;
use crate::protocol::messages::add_partitions_to_txn::{AddPartitionsToTxnRequest, request};
use crate::protocol::messages::produce::ProduceRequest;
use crate::protocol::messages::txn_offset_commit::TxnOffsetCommitRequest;
use crate::protocol::{ErrorCode, Text};
use crate::record::{BatchFault, CheckedBatch};
use crate::sorted::SortedMap;

/// The version of AddPartitionsToTxn in which leaders ask.
pub(crate) const QUESTION_VERSION: i16 = 5;

/// How a client takes part in transactions.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Protocol {
    /// It adds partitions itself.
    Adds,
    /// The same, and it knows TRANSACTION_ABORTABLE.
    AddsAndAborts,
    /// The partitions' leaders add them.
    LeadersAdd,
}

impl Protocol {
    fn of(version: i16, first_with_aborts: i16) -> Protocol {
        match version - first_with_aborts {
            ..0 => Protocol::Adds,
            0 => Protocol::AddsAndAborts,
            1.. => Protocol::LeadersAdd,
        }
    }
}

/// A request that writes to partitions in a transaction.
#[derive(Clone, Debug)]
pub(crate) struct Claim {
    /// The id of the producer's application.
    pub transactional_id: Text,
    /// The producer.
    pub producer: Producer,
    /// How the client takes part.
    pub protocol: Protocol,
    /// The logs of the partitions, ascending.
    pub logs: Vec<LogId>,
}

impl Claim {
    /// Of a Produce request. `None` if it has no batch of a transaction.
    ///
    /// # Errors
    /// For each log, if there are batches of several producers.
    pub fn of_produce(
        view: &View<'_>,
        request: &ProduceRequest,
        batches: &[Result<CheckedBatch, BatchFault>],
    ) -> Result<Option<Claim>, SortedMap<LogId, ErrorCode>> {
        let mut claim: Option<Claim> = None;
        let logs = || {
            let partitions = request.topic_data.iter().flat_map(|topic| topic.partition_data.iter().map(move |of| (topic, of)));
            partitions.map(|(topic, of)| view.log_of(topic_key(&topic.name, topic.topic_id, view.version), of.index))
        };
        for (log_id, batch) in logs().zip(batches) {
            let Ok(CheckedBatch { header, .. }) = batch else { continue };
            if !header.is_transactional() || header.producer_id < 0 {
                continue;
            }
            let producer = Producer { id: header.producer_id, epoch: header.producer_epoch };
            let claim = claim.get_or_insert_with(|| Claim {
                transactional_id: request.transactional_id.clone().unwrap_or_default(),
                producer,
                protocol: Protocol::of(view.version, 11),
                logs: Vec::new(),
            });
            if claim.producer != producer {
                return Err(logs().flatten().map(|log_id| (log_id, ErrorCode::InvalidProducerIdMapping)).collect());
            }
            claim.logs.extend(log_id);
        }
        if let Some(claim) = &mut claim {
            claim.logs.sort_unstable();
            claim.logs.dedup();
        }
        Ok(claim)
    }

    /// Of a TxnOffsetCommit request: the partition is that of the group's coordinator.
    pub fn of_offsets(view: &View<'_>, request: &TxnOffsetCommitRequest) -> Claim {
        let log_id = view.coordinator(group::TOPIC, &request.group_id).ok().filter(|_| !request.group_id.is_empty());
        Claim {
            transactional_id: request.transactional_id.clone(),
            producer: Producer { id: request.producer_id, epoch: request.producer_epoch },
            protocol: Protocol::of(view.version, 4),
            logs: log_id.into_iter().collect(),
        }
    }

    /// Whether the leader may append to this log without a question. That is so where it does not lead: then the client gets that
    /// error.
    pub fn is_known(&self, view: &View<'_>, log_id: LogId) -> bool {
        let Ok((partition, _)) = view.leader_replica(log_id, -1) else { return true };
        partition.has_open_transaction(self.producer.id, self.producer.epoch)
            || (self.protocol != Protocol::LeadersAdd && !is_verifying(view))
    }

    /// The question about some of the logs, in their order.
    pub fn question(&self, view: &View<'_>, logs: &[LogId]) -> AddPartitionsToTxnRequest {
        let mut topics: Vec<request::Topics> = Vec::new();
        for log_id in logs {
            let Some((topic, partition)) = view.cluster.partition_of(*log_id) else { continue };
            let Some(topic) = view.cluster.topic_by_id(topic) else { continue };
            match topics.last_mut().filter(|last| *last.name == *topic.name) {
                Some(last) => last.partitions.push(partition),
                None => topics.push(request::Topics { name: Text::from(&topic.name), partitions: vec![partition] }),
            }
        }
        let transaction = request::Transactions {
            transactional_id: self.transactional_id.clone(),
            producer_id: self.producer.id,
            producer_epoch: self.producer.epoch,
            verify_only: self.protocol != Protocol::LeadersAdd,
            topics,
        };
        AddPartitionsToTxnRequest { transactions: vec![transaction], ..AddPartitionsToTxnRequest::default() }
    }

    /// The error that clients get for one of the coordinator.
    pub fn error(&self, of_coordinator: ErrorCode) -> ErrorCode {
        if of_coordinator == ErrorCode::ProducerFenced {
            ErrorCode::InvalidProducerEpoch
        } else if of_coordinator == ErrorCode::TransactionAbortable && self.protocol == Protocol::Adds {
            ErrorCode::InvalidTxnState
        } else {
            of_coordinator
        }
    }
}

/// `transaction.partition.verification.enable`.
fn is_verifying(view: &View<'_>) -> bool {
    let value = broker_value("transaction.partition.verification.enable", view.layers()).and_then(|effective| effective.value);
    value.as_deref() != Some("false")
}

/// Whether another question may get another answer soon.
pub(crate) fn is_passing(error: ErrorCode) -> bool {
    matches!(
        error,
        ErrorCode::ConcurrentTransactions
            | ErrorCode::NetworkException
            | ErrorCode::CoordinatorLoadInProgress
            | ErrorCode::CoordinatorNotAvailable
            | ErrorCode::NotCoordinator
    )
}

/// The outcome of a batch that the leader may not append. Old clients know few errors after which they try again.
pub(crate) fn refused_batch(error: ErrorCode) -> Outcome {
    let (error, message) = if error == ErrorCode::InvalidTxnState {
        (error, Some("The partition is not part of the transaction.".to_owned()))
    } else if is_passing(error) {
        (ErrorCode::NotEnoughReplicas, Some(format!("The transaction's coordinator did not confirm the partition: {error}.")))
    } else {
        (error, None)
    };
    Outcome { message, ..Outcome::failed(error) }
}

/// The error of offsets that the coordinator of the group may not append.
pub(crate) fn refused_offsets(error: ErrorCode) -> ErrorCode {
    // After this one clients try again, and don't look for another coordinator of the group.
    if is_passing(error) { ErrorCode::CoordinatorLoadInProgress } else { error }
}
