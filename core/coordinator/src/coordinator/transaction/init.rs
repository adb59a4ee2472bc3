//! Handles InitProducerId for a transactional id. The producer gets that id's producer id with the next epoch, which fences the
//! previous producer.
//!
//! | the transactional id | producer id and epoch in the request | response |
//! |---|---|---|
//! | is new | any or none | a new producer id, epoch 0 |
//! | is committing or aborting | any or none | CONCURRENT_TRANSACTIONS |
//! | is known | another producer id, or neither the current nor the previous epoch | PRODUCER_FENCED |
//! | has an open transaction | none, or the current ones | aborts it; CONCURRENT_TRANSACTIONS, so the client retries |
//! | has an open transaction | the previous epoch | PRODUCER_FENCED: the request is late, because the client has the next epoch |
//! | has no open transaction | none, or the current ones | the next epoch |
//! | has no open transaction | the previous epoch | the current epoch again: the client did not get the first response |
//!
//! If a producer id has used up its epochs, the producer gets a new producer id with epoch 0.
//!
//! A fenced producer may send InitProducerId while its successor has an open transaction. Kafka then aborts that transaction.
//! Ottla answers PRODUCER_FENCED at once, and leaves the transaction open.
//!
//! The behaviour follows KIP-98, KIP-360. Tests compare with the recorded answers of a real Kafka: the cases `init-txn-*` in
//! `tests/golden`.

use super::end::CLIENT_EPOCH_MAX;
use super::transactions::Step;
use super::{Answer, Producer, State, Transaction, TransactionVersion};
use crate::protocol::ErrorCode;
use crate::sorted::SortedMap;

/// Decides. `fresh` is an unused producer id, with the epoch in which a new transactional id begins.
pub fn init(known: Option<&Transaction>, timeout_ms: i32, former: Option<Producer>, fresh: Producer, now_ms: i64) -> Step {
    let Some(known) = known else { return started(fresh, timeout_ms, now_ms) };
    if known.state.is_ending() {
        return Step::refuse(ErrorCode::ConcurrentTransactions);
    }
    let present = known.producer;
    let is_repeated = former.is_some_and(|former| former.epoch == known.last_epoch && former.epoch != present.epoch);
    if let Some(former) = former {
        let is_rotated = former.id == known.previous_producer_id && former.epoch >= CLIENT_EPOCH_MAX;
        let is_same = former.id == present.id || is_rotated;
        if !is_same || !(former.epoch == present.epoch || is_repeated) {
            return Step::refuse(ErrorCode::ProducerFenced);
        }
    }
    if known.state == State::Ongoing {
        if is_repeated {
            return Step::refuse(ErrorCode::ProducerFenced);
        }
        let answer = Err(ErrorCode::ConcurrentTransactions);
        return Step { write: Some(known.fenced(now_ms)), answer };
    }
    let epoch = if is_repeated { present.epoch } else { present.epoch.saturating_add(1) };
    let (producer, last_epoch) = if epoch > CLIENT_EPOCH_MAX {
        (Producer { epoch: 0, ..fresh }, former.map_or(-1, |former| former.epoch))
    } else {
        (Producer { epoch, ..present }, if is_repeated { known.last_epoch } else { former.map_or(-1, |former| former.epoch) })
    };
    let next = Transaction { state: State::Empty, producer, last_epoch, timeout_ms, started_ms: -1, ..known.next(now_ms) };
    Step { write: Some(next), answer: Ok(Answer::Producer(producer)) }
}

fn started(producer: Producer, timeout_ms: i32, now_ms: i64) -> Step {
    let transaction = Transaction {
        state: State::Empty,
        producer,
        last_epoch: -1,
        previous_producer_id: producer.id,
        next_producer_id: -1,
        timeout_ms,
        partitions: SortedMap::new(),
        started_ms: -1,
        updated_ms: now_ms,
        version: TransactionVersion::V0,
    };
    Step { write: Some(transaction), answer: Ok(Answer::Producer(producer)) }
}
