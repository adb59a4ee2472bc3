//! [`Ask`] and [`Answer`]: the requests of clients and brokers to the transaction coordinator, and its responses.

use super::{End, Filter, NamedPartition, Producer, TransactionVersion};
use crate::coordinator::answers::answers;
use crate::ids::LogId;
use crate::protocol::messages::{describe_transactions, list_transactions};
use crate::protocol::{ErrorCode, Text};
use std::sync::Arc;

/// A question.
#[derive(Clone, Debug)]
pub struct Ask {
    /// The question.
    pub question: Question,
    /// A new producer id, if [`Question::needs_producer_id`] says so.
    pub producer_id: Option<i64>,
}

/// A question.
#[derive(Clone, Debug)]
pub enum Question {
    /// A producer starts (InitProducerId).
    Init {
        /// Its transactional id.
        transactional_id: Text,
        /// How long its transactions may take.
        timeout_ms: i32,
        /// The producer that goes on after an error (KIP-360).
        former: Option<Producer>,
    },
    /// A transaction gets partitions (AddPartitionsToTxn, AddOffsetsToTxn).
    AddPartitions {
        /// The transactional id.
        transactional_id: Text,
        /// Its producer.
        producer: Producer,
        /// The partitions.
        partitions: Vec<NamedPartition>,
        /// How the producer takes part.
        version: TransactionVersion,
    },
    /// Asks whether a transaction has these partitions (AddPartitionsToTxn with `verify_only`).
    Verify {
        /// The transactional id.
        transactional_id: Text,
        /// Its producer.
        producer: Producer,
        /// The partitions.
        partitions: Vec<NamedPartition>,
    },
    /// A transaction ends (EndTxn).
    End(End),
    /// Describes one transactional id.
    Describe(Text),
    /// Lists all that pass the filter.
    List(Arc<Filter>),
    /// The broker has written all markers that [`Answer::Ending`] asked for.
    Ended {
        /// The transactional id.
        transactional_id: Text,
        /// The producer in the markers.
        producer: Producer,
    },
}

impl Question {
    /// Whether the answer may need a new producer id.
    #[must_use]
    pub fn needs_producer_id(&self) -> bool {
        match self {
            Question::Init { .. } => true,
            Question::End(end) => end.needs_producer_id(),
            Question::AddPartitions { .. }
            | Question::Verify { .. }
            | Question::Describe(_)
            | Question::List(_)
            | Question::Ended { .. } => false,
        }
    }
}

/// A transaction whose partitions need their markers.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Ending {
    /// The transactional id.
    pub transactional_id: Text,
    /// The producer in the markers.
    pub producer: Producer,
    /// Commit, or abort.
    pub is_commit: bool,
    /// When the end was decided: the timestamp of the markers. Later ends of the same transactional id have later times, so it
    /// distinguishes the markers of two transactions with the same epoch.
    pub time_ms: i64,
    /// The partitions, with their logs if known.
    pub partitions: Vec<(NamedPartition, Option<LogId>)>,
}

answers! {
    /// An answer.
    {
        /// The producer id and epoch that the client has from now on.
        Producer(Producer),
        /// An error code for each partition, in the order of the question.
        Partitions(Vec<ErrorCode>),
        /// One transactional id.
        Described(describe_transactions::response::TransactionStates),
        /// The transactional ids of this coordinator.
        Listed(Vec<list_transactions::response::TransactionStates>),
    }
    /// For the broker itself: a transaction has ended, and its partitions need their markers.
    Ending(Ending),
    /// For the broker itself: it has nothing to do.
    Noted,
}
