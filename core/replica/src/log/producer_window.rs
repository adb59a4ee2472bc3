//! The state of one producer: its epoch, its transaction, and its last batches by sequence number.
//!
//! A batch is a duplicate if it has the same epoch and exactly the same sequence numbers as one of the producer's last batches.
//! When a batch with a newer epoch arrives, the broker forgets the producer's batches of older epochs. This file only remembers
//! batches that are already in the log; `partition::producers` decides which batches the leader rejects.
//!
//! A producer's transaction is open from its first transactional batch to its next marker. With transaction version 2 (KIP-890)
//! the marker has the next epoch, so the leader then refuses late batches of the transaction that it ended.
//!
//! Sequences are numbered per producer id, epoch and partition, from 0 to 2147483647 and then from 0 again. A batch may wrap
//! around in the middle. Source: KIP-98; Kafka `ProducerStateEntry`, `DefaultRecordBatch.incrementSequence`.

use super::producer_entry::{EntryKind, ProducerEntry};
use crate::ids::{Index, Offset};
use crate::limits::BATCHES_PER_PRODUCER;
use crate::record::BatchHeader;
use ottla_base::sequence::sequence_plus;

/// One batch of a producer in the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub struct ProducedBatch {
    /// Raft index of the batch.
    pub index: Index,
    /// Offset of its first record.
    pub base_offset: Offset,
    /// Sequence of its first record, -1 for none.
    pub sequence_first: i32,
    /// Sequence of its last record, inclusive. Smaller than the first one if the numbers start again within the batch.
    pub sequence_last: i32,
    /// Its greatest timestamp in milliseconds, -1 for none.
    pub timestamp_ms: i64,
}

impl ProducedBatch {
    /// From the header of a batch in the log, whose offset is final.
    #[must_use]
    pub fn of(index: Index, header: &BatchHeader) -> ProducedBatch {
        ProducedBatch {
            index,
            base_offset: header.base_offset,
            sequence_first: header.base_sequence,
            sequence_last: sequence_plus(header.base_sequence, header.last_offset_delta),
            timestamp_ms: header.max_timestamp,
        }
    }

    /// Whether the other batch repeats this one: the same first and last sequence.
    #[must_use]
    pub fn is_repeated_by(&self, other: &ProducedBatch) -> bool {
        (self.sequence_first, self.sequence_last) == (other.sequence_first, other.sequence_last)
    }
}

/// The marker that ended a producer's last transaction in this partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct TransactionEnd {
    /// The marker. It has no sequence.
    pub marker: ProducedBatch,
    /// The producer's epoch in the marker.
    pub epoch: i16,
    /// The coordinator's epoch in the marker.
    pub coordinator_epoch: i32,
}

/// What decides about the next entry of a producer, besides its last batches.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct ProducerStatus {
    /// The epoch of its newest entry.
    pub epoch: i16,
    /// The first offset of its open transaction.
    pub open_from: Option<Offset>,
    /// The end of its last transaction.
    pub ended: Option<TransactionEnd>,
}

impl ProducerStatus {
    /// A producer that has written nothing yet.
    #[must_use]
    pub fn new(epoch: i16) -> ProducerStatus {
        ProducerStatus { epoch, open_from: None, ended: None }
    }

    /// The status after the producer's next entry in the log.
    #[must_use]
    pub fn after(self, entry: &ProducerEntry) -> ProducerStatus {
        let epoch = entry.epoch;
        match entry.kind {
            EntryKind::Plain => ProducerStatus { epoch, ..self },
            EntryKind::Transactional => {
                ProducerStatus { epoch, open_from: self.open_from.or(Some(entry.batch.base_offset)), ..self }
            }
            EntryKind::End { coordinator_epoch, is_commit: _ } => {
                let marker = ProducedBatch { sequence_first: -1, sequence_last: -1, ..entry.batch };
                let ended = Some(TransactionEnd { marker, epoch, coordinator_epoch });
                ProducerStatus { epoch, open_from: None, ended }
            }
        }
    }
}

/// The status and the last batches of one producer. All batches are of its present epoch.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct ProducerWindow {
    status: ProducerStatus,
    /// The log's time at its last entry, in milliseconds.
    heard_ms: i64,
    /// Oldest first. Only the first `len` are in use.
    batches: [ProducedBatch; BATCHES_PER_PRODUCER],
    len: usize,
}

impl ProducerWindow {
    /// A producer without batches.
    pub(super) fn new(status: ProducerStatus, heard_ms: i64) -> ProducerWindow {
        ProducerWindow { status, heard_ms, batches: [ProducedBatch::default(); BATCHES_PER_PRODUCER], len: 0 }
    }

    /// Its epoch and its transaction.
    #[must_use]
    pub fn status(&self) -> &ProducerStatus {
        &self.status
    }

    /// Its last batches of the present epoch, newest first.
    pub fn newest_first(&self) -> impl ExactSizeIterator<Item = &ProducedBatch> {
        self.batches[..self.len].iter().rev()
    }

    /// The log's time at its last entry, in milliseconds.
    #[must_use]
    pub fn heard_ms(&self) -> i64 {
        self.heard_ms
    }

    /// Index of its newest entry.
    #[doc(hidden)]
    pub fn last_index(&self) -> Index {
        let batch = self.newest_first().next().map_or(Index(0), |batch| batch.index);
        self.status.ended.map_or(batch, |end| end.marker.index.max(batch))
    }

    /// Adds the next entry of the log. `now_ms` is the log's time.
    pub(super) fn apply(&mut self, entry: &ProducerEntry, now_ms: i64) {
        if entry.epoch != self.status.epoch {
            self.len = 0;
            self.batches = [ProducedBatch::default(); BATCHES_PER_PRODUCER];
        }
        self.status = self.status.after(entry);
        self.heard_ms = now_ms;
        match entry.kind {
            EntryKind::Plain | EntryKind::Transactional => self.push(entry.batch),
            EntryKind::End { .. } => {}
        }
    }

    /// Adds a batch of the present epoch.
    pub(super) fn push(&mut self, batch: ProducedBatch) {
        if self.len == BATCHES_PER_PRODUCER {
            self.batches.rotate_left(1);
            self.len -= 1;
        }
        self.batches[self.len] = batch;
        self.len += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sequences_start_again_after_the_greatest() {
        assert_eq!(sequence_plus(5, 0), 5);
        assert_eq!(sequence_plus(i32::MAX, 1), 0);
        assert_eq!(sequence_plus(i32::MAX - 1, 1), i32::MAX);
        assert_eq!(sequence_plus(i32::MAX - 1, 3), 1);
        assert_eq!(sequence_plus(i32::MAX, i32::MAX), i32::MAX - 1);
    }

    fn entry(epoch: i16, n: i32, kind: EntryKind) -> ProducerEntry {
        let batch = ProducedBatch {
            index: Index(u64::from(n.unsigned_abs())),
            base_offset: Offset(n.into()),
            sequence_first: n,
            sequence_last: n,
            timestamp_ms: 0,
        };
        ProducerEntry { producer_id: 7, epoch, batch, kind }
    }

    #[test]
    fn the_last_five_of_the_newest_epoch_are_kept() {
        let mut window = ProducerWindow::new(ProducerStatus::new(0), 0);
        for n in 0..7 {
            window.apply(&entry(0, n, EntryKind::Plain), 0);
        }
        assert_eq!(window.newest_first().map(|b| b.sequence_first).collect::<Vec<_>>(), vec![6, 5, 4, 3, 2]);
        window.apply(&entry(3, 7, EntryKind::Plain), 0);
        assert_eq!((window.status().epoch, window.newest_first().count()), (3, 1));
    }

    #[test]
    fn a_marker_ends_the_transaction_and_a_newer_epoch_its_batches() {
        let end = EntryKind::End { coordinator_epoch: 4, is_commit: true };
        let mut window = ProducerWindow::new(ProducerStatus::new(0), 0);
        window.apply(&entry(0, 1, EntryKind::Transactional), 0);
        window.apply(&entry(0, 2, EntryKind::Transactional), 0);
        assert_eq!(window.status().open_from, Some(Offset(1)), "the first one opens it");
        window.apply(&entry(0, 3, end), 0);
        assert_eq!((window.status().open_from, window.newest_first().count(), window.last_index()), (None, 2, Index(3)));
        assert!(window.status().ended.is_some_and(|end| end.coordinator_epoch == 4));
        window.apply(&entry(1, 4, end), 0);
        assert_eq!((window.status().epoch, window.newest_first().count()), (1, 0));
        assert!(window.status().ended.is_some_and(|end| end.epoch == 1));
    }
}
