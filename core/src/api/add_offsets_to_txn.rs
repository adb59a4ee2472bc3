//! AddOffsetsToTxn: adds the committed offsets of a group to a transaction, before its producer commits them (TxnOffsetCommit).
//!
//! The transaction coordinator adds the `__consumer_offsets` partition that stores the group's offsets to the transaction. If
//! `__consumer_offsets` does not exist yet, the broker creates it, and the client retries.
//!
//! The behaviour follows KIP-98. Tests compare with the recorded answers of a real Kafka: the cases `txn-add-offsets-*` in
//! `tests/golden`.

use super::View;
use super::questions::{Answers, Questions, fenced, only_transaction, to_transaction};
use crate::coordinator::group;
use crate::coordinator::transaction::{Producer, Question, TransactionVersion};
use crate::protocol::ErrorCode;
use crate::protocol::messages::add_offsets_to_txn::{AddOffsetsToTxnRequest, AddOffsetsToTxnResponse};
use crate::security::ResourceType;

/// The first version with PRODUCER_FENCED.
const FENCED_FROM: i16 = 2;

/// Asks the coordinator of the transactional id.
pub(crate) fn questions(view: &View<'_>, request: &AddOffsetsToTxnRequest) -> Questions {
    let partition = view.coordinator_partition(group::TOPIC, &request.group_id);
    let question = Question::AddPartitions {
        transactional_id: request.transactional_id.clone(),
        producer: Producer { id: request.producer_id, epoch: request.producer_epoch },
        partitions: vec![(group::TOPIC.into(), partition.unwrap_or(0))],
        version: TransactionVersion::V0,
    };
    let (log_id, question) = to_transaction(view, &request.transactional_id, question);
    let allowed = view.require(ResourceType::TransactionalId, &request.transactional_id);
    let log_id = allowed.and_then(|()| view.require(ResourceType::Group, &request.group_id)).and(log_id);
    vec![(log_id.and_then(|log_id| partition.map(|_| log_id).ok_or(ErrorCode::CoordinatorNotAvailable)), question)]
}

/// Answers the client.
pub(crate) fn respond(view: &View<'_>, _request: &AddOffsetsToTxnRequest, answers: Answers) -> AddOffsetsToTxnResponse {
    let errors: Result<Vec<ErrorCode>, _> = only_transaction(answers);
    let error = errors.map_or_else(|error| error, |errors| errors.first().copied().unwrap_or(ErrorCode::None));
    AddOffsetsToTxnResponse { throttle_time_ms: 0, error_code: fenced(view, error, FENCED_FROM).code() }
}
