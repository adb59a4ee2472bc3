//! Adds partitions to a transaction, and tells a partition leader whether the transaction includes its partitions.
//!
//! If one partition of a request does not exist, the coordinator adds none of them. Adding a partition twice succeeds, because a
//! client retries after a lost response.
//!
//! The behaviour follows KIP-98, KIP-890. Tests compare with the recorded answers of a real Kafka: the cases `txn-add-*`,
//! `txn-batch-*` in `tests/golden`.

use super::transactions::Step;
use super::{Answer, NamedPartition, Producer, State, Transaction, TransactionVersion};
use crate::controller::ClusterState;
use crate::ids::LogId;
use crate::limits::TRANSACTION_PARTITIONS_MAX;
use crate::protocol::ErrorCode;

/// Adds partitions.
pub fn add(
    known: Option<&Transaction>,
    cluster: &ClusterState,
    producer: Producer,
    partitions: Vec<NamedPartition>,
    version: TransactionVersion,
    now_ms: i64,
) -> Step {
    let logs = match logs_of(cluster, &partitions) {
        Ok(logs) => logs,
        Err(errors) => return Step::answer(Answer::Partitions(errors)),
    };
    let known = match present(known, producer) {
        Ok(known) => known,
        Err(error) => return Step::refuse(error),
    };
    let added = Answer::Partitions(vec![ErrorCode::None; partitions.len()]);
    let has = |(place, log_id): (&NamedPartition, &LogId)| known.partitions.get(place) == Some(&Some(*log_id));
    if partitions.iter().zip(&logs).all(has) {
        return Step::answer(added);
    }
    let is_first = known.state != State::Ongoing;
    let mut next = Transaction { state: State::Ongoing, version, ..known.next(now_ms) };
    if is_first {
        next.started_ms = now_ms;
    }
    next.partitions.extend(partitions.into_iter().zip(logs.into_iter().map(Some)));
    if next.partitions.len() > TRANSACTION_PARTITIONS_MAX {
        return Step::refuse(ErrorCode::PolicyViolation);
    }
    Step { write: Some(next), answer: Ok(added) }
}

/// Tells a partition's leader which partitions the transaction has.
pub fn verify(known: Option<&Transaction>, cluster: &ClusterState, producer: Producer, partitions: &[NamedPartition]) -> Step {
    if let Err(errors) = logs_of(cluster, partitions) {
        return Step::answer(Answer::Partitions(errors));
    }
    let known = match present(known, producer) {
        Ok(known) => known,
        Err(error) => return Step::refuse(error),
    };
    let error = |place| if known.partitions.contains_key(place) { ErrorCode::None } else { ErrorCode::TransactionAbortable };
    Step::answer(Answer::Partitions(partitions.iter().map(error).collect()))
}

/// The log of each partition, or an error for each.
fn logs_of(cluster: &ClusterState, partitions: &[NamedPartition]) -> Result<Vec<LogId>, Vec<ErrorCode>> {
    let logs: Vec<Option<LogId>> = partitions.iter().map(|(topic, number)| cluster.log_of(topic, *number)).collect();
    if logs.iter().all(Option::is_some) {
        return Ok(logs.into_iter().flatten().collect());
    }
    let error = |log_id: Option<LogId>| log_id.map_or(ErrorCode::UnknownTopicOrPartition, |_| ErrorCode::OperationNotAttempted);
    Err(logs.into_iter().map(error).collect())
}

/// The transactional id, if this is its producer and no transaction ends.
fn present(known: Option<&Transaction>, producer: Producer) -> Result<&Transaction, ErrorCode> {
    let known = known.ok_or(ErrorCode::InvalidProducerIdMapping)?;
    // First: a producer of version 2 has the next epoch already.
    if known.state.is_ending() {
        Err(ErrorCode::ConcurrentTransactions)
    } else if known.producer.id != producer.id {
        Err(ErrorCode::InvalidProducerIdMapping)
    } else if known.producer.epoch != producer.epoch {
        Err(ErrorCode::ProducerFenced)
    } else {
        Ok(known)
    }
}
