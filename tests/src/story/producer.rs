//! Keeps the state of a transactional producer in a story (a test script): its producer id, epoch and sequence numbers. Kafka's
//! `TransactionManager` keeps the same state.

use ottla_core::sorted::{SortedMap, SortedSet};

/// The version of the transaction protocol.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Protocol {
    /// The producer adds partitions to a transaction itself, and keeps its epoch.
    First,
    /// The broker adds partitions. Each transaction has its own epoch (KIP-890).
    Second,
}

impl Protocol {
    /// The highest version of Produce in this protocol.
    pub(super) fn produce_version(self) -> i16 {
        if self == Protocol::First { 11 } else { 12 }
    }

    /// The same of EndTxn.
    pub(super) fn end_version(self) -> i16 {
        if self == Protocol::First { 4 } else { 5 }
    }
}

/// The producer.
#[derive(Clone, Debug)]
pub(super) struct Producer {
    pub(super) transactional_id: String,
    pub(super) protocol: Protocol,
    pub(super) id: i64,
    pub(super) epoch: i16,
    /// The partitions that the coordinator knows to be part of the present transaction.
    pub(super) added: SortedSet<(String, i32)>,
    /// The sequence number of the next record, by partition.
    pub(super) sequences: SortedMap<(String, i32), i32>,
}

impl Producer {
    /// The transaction ended. The coordinator may have given the producer an epoch for the next one.
    pub(super) fn go_on(&mut self, (id, epoch): (i64, i16)) {
        self.added.clear();
        if id >= 0 && (id, epoch) != (self.id, self.epoch) {
            (self.id, self.epoch) = (id, epoch);
            self.sequences.clear();
        }
    }
}
