//! [`Asker`] identifies the client request or coordinator that waits for an append or a disk read, so that the broker can deliver
//! the result.
//!
//! Two kinds of callers wait for an append or a disk read. A client's request waits as in Kafka's purgatory (it is *parked*). A
//! coordinator waits while the broker appends its records, or reads its partition to load its state.
//!
//! An `Asker` is only an id. If its request or coordinator is gone when the result arrives, the broker drops the result.

use crate::ids::{BrokerId, LogId, Offset};
use crate::protocol::ErrorCode;

/// A part of the broker that waits.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Asker {
    /// A part of a parked client request.
    Request {
        /// Number of the parked request.
        number: u64,
        /// Number of the part in it.
        part: usize,
    },
    /// The coordinator whose state is in this log.
    Coordinator {
        /// Its log.
        log_id: LogId,
        /// The number that the coordinator gave to the write or read.
        number: u64,
    },
    /// A coordinator that asks for the lag of a group.
    GroupLag {
        /// Its broker.
        from: BrokerId,
        /// The partition's log.
        log_id: LogId,
        /// The committed offset.
        offset: Offset,
    },
    /// A transaction coordinator that ends a transaction in a partition.
    Marker {
        /// Its broker.
        from: BrokerId,
        /// The transaction's producer.
        producer_id: i64,
        /// And its epoch.
        producer_epoch: i16,
        /// When the end of the transaction was decided.
        time_ms: i64,
    },
    /// A read for a share group, or the append of its dead letters.
    Share {
        /// The number that the broker gave to it.
        number: u64,
    },
    /// The broker itself: it asked for topics that clients need.
    TopicsNeeded,
}

/// How an append ended for its asker.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AppendEnd {
    /// The batch is in the log, as far as the asker wanted to wait.
    Done {
        /// Kafka offset of the first record.
        base_offset: Offset,
        /// As `Appended::repeated_ms`.
        repeated_ms: Option<i64>,
    },
    /// The batch is committed, but fewer replicas are in sync than the topic demands.
    TooFewInSync {
        /// Kafka offset of the first record.
        base_offset: Offset,
        /// As `Appended::repeated_ms`.
        repeated_ms: Option<i64>,
    },
    /// The batch does not follow the last one of its producer, or its condition has failed. It is not in the log.
    Refused(ErrorCode),
    /// This broker can't append any more, or does not know whether the batch stays in the log.
    Lost(ErrorCode),
}
