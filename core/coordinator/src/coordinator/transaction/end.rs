//! The transaction coordinator commits or aborts a transaction at its producer's request (EndTxn).
//!
//! With transaction version 0, the producer keeps its epoch when a transaction ends. If the producer repeats its commit or abort,
//! the coordinator confirms it again.
//!
//! With transaction version 2 (KIP-890), each commit or abort gives the producer the next epoch, so a late request can't end the
//! next transaction. An EndTxn request with the previous epoch is a retry. If no transaction is open, the coordinator answers as
//! follows:
//!
//! | state | abort with previous epoch | abort with current epoch | commit with previous epoch | commit with current epoch |
//! |---|---|---|---|---|
//! | `Empty` | PRODUCER_FENCED | success, with the next epoch | PRODUCER_FENCED | CONCURRENT_TRANSACTIONS |
//! | `CompleteAbort` | repeats the last response | success, with the next epoch | PRODUCER_FENCED | CONCURRENT_TRANSACTIONS |
//! | `CompleteCommit` | INVALID_TXN_STATE | success, with the next epoch | repeats the last response | CONCURRENT_TRANSACTIONS |
//!
//! Kafka 4.3 answers INVALID_TXN_STATE to each commit without an open transaction. After this error, a producer can't continue.
//! Ottla answers differently in two cases in which the client did nothing wrong:
//! - The coordinator has aborted the transaction, because it took too long. Ottla answers PRODUCER_FENCED, from which Kafka
//!   Streams recovers (KAFKA-20785).
//! - Java's producer sometimes commits before it sends the records of the transaction, because of a race between its `Sender`
//!   thread and the application. Ottla answers CONCURRENT_TRANSACTIONS, so the producer sends the records and commits again.
//!
//! The coordinator gives a producer epochs up to [`CLIENT_EPOCH_MAX`], and after that a new producer id with epoch 0. The
//! coordinator never gives the highest possible epoch to a client, so it can always fence a producer by bumping the epoch
//! (KAFKA-19367, KAFKA-20090).
//!
//! Source: Kafka `TransactionCoordinator.endTransaction`. Tests compare with the recorded answers of a real Kafka: the cases
//! `txn-end-*`, `tv2-*` in `tests/golden`.

use super::transactions::Step;
use super::{Answer, Producer, State, Transaction, TransactionVersion};
use crate::protocol::{ErrorCode, Text};

/// The highest epoch that a client gets.
pub const CLIENT_EPOCH_MAX: i16 = i16::MAX - 1;

/// A request to end a transaction.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct End {
    /// The transactional id.
    pub transactional_id: Text,
    /// Its producer.
    pub producer: Producer,
    /// Commit, or abort.
    pub is_commit: bool,
    /// How the producer takes part. With version 2, it gets the next epoch.
    pub version: TransactionVersion,
}

impl End {
    /// Whether the producer id has no further epoch.
    #[must_use]
    pub fn needs_producer_id(&self) -> bool {
        self.version == TransactionVersion::V2 && self.producer.epoch >= CLIENT_EPOCH_MAX
    }
}

/// Decides. `fresh` is an unused producer id, if the request may need one.
pub fn end(known: Option<&Transaction>, end: &End, fresh: Option<i64>, now_ms: i64) -> Step {
    let Some(known) = known else { return Step::refuse(ErrorCode::InvalidProducerIdMapping) };
    if end.version == TransactionVersion::V2 { end_and_bump(known, end, fresh, now_ms) } else { end_only(known, end, now_ms) }
}

fn end_only(known: &Transaction, end: &End, now_ms: i64) -> Step {
    if known.producer.id != end.producer.id {
        return Step::refuse(ErrorCode::InvalidProducerIdMapping);
    }
    if known.producer.epoch != end.producer.epoch {
        return Step::refuse(ErrorCode::ProducerFenced);
    }
    match known.state {
        State::Ongoing => {
            let next = Transaction { state: prepared(end.is_commit), version: TransactionVersion::V0, ..known.next(now_ms) };
            let next = if next.partitions.is_empty() { next.completed() } else { next };
            Step { write: Some(next), answer: Ok(Answer::Producer(end.producer)) }
        }
        State::CompleteCommit if end.is_commit => Step::answer(Answer::Producer(end.producer)),
        State::CompleteAbort if !end.is_commit => Step::answer(Answer::Producer(end.producer)),
        State::PrepareCommit | State::PrepareAbort => Step::refuse(ErrorCode::ConcurrentTransactions),
        State::Empty | State::CompleteCommit | State::CompleteAbort => Step::refuse(ErrorCode::InvalidTxnState),
    }
}

fn end_and_bump(known: &Transaction, end: &End, fresh: Option<i64>, now_ms: i64) -> Step {
    let (present, asked) = (known.producer, end.producer);
    if known.state.is_ending() {
        return Step::refuse(ErrorCode::ConcurrentTransactions);
    }
    // The client did not get the answer that gave it a new producer id.
    let is_rotated =
        present.id != asked.id && (known.previous_producer_id, CLIENT_EPOCH_MAX, 0) == (asked.id, asked.epoch, present.epoch);
    if present.id != asked.id && !is_rotated {
        return Step::refuse(ErrorCode::InvalidProducerIdMapping);
    }
    let is_repeated = is_rotated || asked.epoch.checked_add(1) == Some(present.epoch);
    let is_complete = matches!(known.state, State::CompleteCommit | State::CompleteAbort);
    if !(is_repeated && is_complete) && present.epoch != asked.epoch {
        return Step::refuse(ErrorCode::ProducerFenced);
    }
    match (known.state, end.is_commit, is_repeated) {
        (State::CompleteCommit, true, true) | (State::CompleteAbort, false, true) => repeat(known, end, fresh, now_ms),
        (State::CompleteAbort, true, true) => Step::refuse(ErrorCode::ProducerFenced),
        (State::Ongoing, ..) | (_, false, false) => prepare(known, end, fresh, now_ms),
        (_, true, false) => Step::refuse(ErrorCode::ConcurrentTransactions),
        _ => Step::refuse(ErrorCode::InvalidTxnState),
    }
}

/// The answer that the client did not get.
fn repeat(known: &Transaction, end: &End, fresh: Option<i64>, now_ms: i64) -> Step {
    if known.producer.epoch <= CLIENT_EPOCH_MAX {
        return Step::answer(Answer::Producer(known.producer));
    }
    // The coordinator took the last epoch to fence the client.
    let Some(id) = fresh else { return Step::refuse(ErrorCode::CoordinatorLoadInProgress) };
    let producer = Producer { id, epoch: 0 };
    let next = Transaction { producer, last_epoch: end.producer.epoch, ..known.next(now_ms) };
    Step { write: Some(next), answer: Ok(Answer::Producer(producer)) }
}

fn prepare(known: &Transaction, end: &End, fresh: Option<i64>, now_ms: i64) -> Step {
    let is_exhausted = known.producer.epoch >= CLIENT_EPOCH_MAX;
    if is_exhausted && fresh.is_none() {
        return Step::refuse(ErrorCode::CoordinatorLoadInProgress);
    }
    let mut next = Transaction {
        state: prepared(end.is_commit),
        producer: Producer { epoch: known.producer.epoch.saturating_add(1), ..known.producer },
        last_epoch: known.producer.epoch,
        next_producer_id: fresh.filter(|_| is_exhausted).unwrap_or(-1),
        version: TransactionVersion::V2,
        ..known.next(now_ms)
    };
    if known.state != State::Ongoing {
        next.started_ms = now_ms;
    }
    let producer = next.clone().completed().producer;
    if next.partitions.is_empty() {
        next = next.completed();
    }
    Step { write: Some(next), answer: Ok(Answer::Producer(producer)) }
}

fn prepared(is_commit: bool) -> State {
    if is_commit { State::PrepareCommit } else { State::PrepareAbort }
}
