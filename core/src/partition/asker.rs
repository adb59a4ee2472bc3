//! [`Asker`] identifies the client request or coordinator that waits for an append or a disk read, so that the broker can deliver
//! the result.
//!
//! Two kinds of callers wait for an append or a disk read. A client's request waits as in Kafka's purgatory (it is *parked*). A
//! coordinator waits while the broker appends its records, or reads its partition to load its state.
//!
//! An `Asker` is only an id. If its request or coordinator is gone when the result arrives, the broker drops the result.

use crate::ids::{BrokerId, LogId, Offset};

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
