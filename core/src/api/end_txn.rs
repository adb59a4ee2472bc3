//! EndTxn: commits or aborts a transaction.
//!
//! The coordinator answers as soon as its decision is committed in `__transaction_state`. Consumers see the outcome later, when
//! the partitions have their transaction markers. From version 5 of EndTxn on, the response has the producer's epoch for its next
//! transaction (KIP-890).
//!
//! The behaviour follows KIP-98, KIP-890. Tests compare with the recorded answers of a real Kafka: the cases `txn-end-*`, `tv2-*`
//! in `tests/golden`.

use super::View;
use super::questions::{Answers, Questions, fenced, only_transaction, to_transaction};
use crate::coordinator::transaction::{End, Producer, Question, TransactionVersion};
use crate::protocol::ErrorCode;
use crate::protocol::messages::end_txn::{EndTxnRequest, EndTxnResponse};

/// The first version with PRODUCER_FENCED.
const FENCED_FROM: i16 = 2;
/// The first version that gives the client the next epoch.
const EPOCH_FROM: i16 = 5;

/// Asks the coordinator of the transactional id.
pub(crate) fn questions(view: &View<'_>, request: &EndTxnRequest) -> Questions {
    let end = End {
        transactional_id: request.transactional_id.clone(),
        producer: Producer { id: request.producer_id, epoch: request.producer_epoch },
        is_commit: request.committed,
        version: if view.version >= EPOCH_FROM { TransactionVersion::V2 } else { TransactionVersion::V0 },
    };
    vec![to_transaction(view, &request.transactional_id, Question::End(end))]
}

/// Answers the client.
pub(crate) fn respond(view: &View<'_>, _request: &EndTxnRequest, answers: Answers) -> EndTxnResponse {
    let (error, producer) = match only_transaction(answers) {
        Ok(producer) => (ErrorCode::None, producer),
        Err(error) => (fenced(view, error, FENCED_FROM), Producer { id: -1, epoch: -1 }),
    };
    EndTxnResponse { throttle_time_ms: 0, error_code: error.code(), producer_id: producer.id, producer_epoch: producer.epoch }
}

/// The answer to a commit while a backup has paused them. The client sends it again.
pub(crate) fn paused() -> EndTxnResponse {
    EndTxnResponse {
        throttle_time_ms: 0,
        error_code: ErrorCode::ConcurrentTransactions.code(),
        producer_id: -1,
        producer_epoch: -1,
    }
}
