//! [`Transaction`]: the state of one transactional id, as its last record says.
//!
//! Invariant: a transaction has no partitions while its state is [`State::Empty`], `CompleteCommit` or `CompleteAbort`.

use super::TransactionVersion;
use crate::coordinator::Producer;
use crate::ids::LogId;
use crate::protocol::Text;
use crate::sorted::SortedMap;

/// A partition by the name of its topic.
pub type NamedPartition = (Text, i32);

/// The state of one transactional id.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Transaction {
    /// How far the transaction is.
    pub state: State,
    /// The producer that may use the transactional id.
    pub producer: Producer,
    /// The epoch from which a client got the present one, so that it can repeat its request. -1 if there is none.
    pub last_epoch: i16,
    /// The producer id before the last record.
    pub previous_producer_id: i64,
    /// The producer id after the end of the transaction, because the present one has no epochs left. -1 if it stays.
    pub next_producer_id: i64,
    /// How long a transaction may take.
    pub timeout_ms: i32,
    /// The partitions of the transaction, each with its log. A record of Kafka does not name the log.
    pub partitions: SortedMap<NamedPartition, Option<LogId>>,
    /// When the transaction started; -1 before the first one.
    pub started_ms: i64,
    /// The time of the last record. It ascends even if the clock does not, because markers have it: see [`super::Ending::time_ms`].
    pub updated_ms: i64,
    /// The version of its last transaction.
    pub version: TransactionVersion,
}

/// How far a transaction is.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum State {
    /// There was none since the producer started.
    Empty,
    /// It has partitions.
    Ongoing,
    /// It is committed, and its partitions get their markers.
    PrepareCommit,
    /// It is aborted, and its partitions get their markers.
    PrepareAbort,
    /// It is committed.
    CompleteCommit,
    /// It is aborted.
    CompleteAbort,
}

impl State {
    /// All states, in the order of their numbers in records.
    pub const ALL: [State; 6] =
        [State::Empty, State::Ongoing, State::PrepareCommit, State::PrepareAbort, State::CompleteCommit, State::CompleteAbort];

    /// Kafka's name, which clients see.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            State::Empty => "Empty",
            State::Ongoing => "Ongoing",
            State::PrepareCommit => "PrepareCommit",
            State::PrepareAbort => "PrepareAbort",
            State::CompleteCommit => "CompleteCommit",
            State::CompleteAbort => "CompleteAbort",
        }
    }

    /// Whether the partitions get their markers.
    #[must_use]
    pub fn is_ending(self) -> bool {
        matches!(self, State::PrepareCommit | State::PrepareAbort)
    }
}

impl Transaction {
    /// The same transactional id after a record at this time.
    pub(super) fn next(&self, now_ms: i64) -> Transaction {
        let updated_ms = now_ms.max(self.updated_ms.saturating_add(1));
        Transaction { previous_producer_id: self.producer.id, updated_ms, ..self.clone() }
    }

    /// All markers are written. A transaction without partitions needs none.
    pub(super) fn completed(self) -> Transaction {
        let is_rotated = self.next_producer_id >= 0;
        Transaction {
            state: if self.state == State::PrepareCommit { State::CompleteCommit } else { State::CompleteAbort },
            producer: if is_rotated { Producer { id: self.next_producer_id, epoch: 0 } } else { self.producer },
            previous_producer_id: self.producer.id,
            next_producer_id: -1,
            partitions: SortedMap::new(),
            ..self
        }
    }

    /// Aborts the transaction and fences its producer: no client gets the new epoch.
    pub(super) fn fenced(&self, now_ms: i64) -> Transaction {
        let fenced = Transaction {
            state: State::PrepareAbort,
            producer: Producer { epoch: self.producer.epoch.saturating_add(1), ..self.producer },
            last_epoch: self.producer.epoch,
            next_producer_id: -1,
            version: TransactionVersion::V2,
            ..self.next(now_ms)
        };
        if fenced.partitions.is_empty() { fenced.completed() } else { fenced }
    }
}
