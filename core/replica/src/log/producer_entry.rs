//! Describes a batch that changes the state of its producer: a batch of records, or the marker that ends a transaction.
//!
//! A `ProducerEntry` has every field of a batch that the producer state needs, so that the broker parses each batch only once.
//!
//! Invariant: the batch already has its final offset, and its final position (*index*) in Raft's log.

use super::producer_window::ProducedBatch;
use crate::ids::Index;
use crate::record::{BatchHeader, EndMarker, ImportBorder};

/// The borders of an import have no producer. Their entries have these ids.
const IMPORT_END_ID: i64 = -1;
const IMPORT_BEGIN_ID: i64 = -2;

/// An entry with a producer id.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ProducerEntry {
    /// The producer.
    pub producer_id: i64,
    /// Its epoch.
    pub epoch: i16,
    /// The batch. A marker has no sequence.
    pub batch: ProducedBatch,
    /// Records or a marker.
    pub kind: EntryKind,
}

/// The kind of such an entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EntryKind {
    /// Records outside of transactions.
    Plain,
    /// Records of a transaction. The first ones open it in this partition.
    Transactional,
    /// The marker that ends a transaction.
    End {
        /// As [`EndMarker::coordinator_epoch`].
        coordinator_epoch: i32,
        /// Commit, or abort.
        is_commit: bool,
    },
}

impl ProducerEntry {
    /// From a batch and its header, whose offset is final. `None` if the batch changes no producer.
    #[must_use]
    pub fn of(index: Index, header: &BatchHeader, batch: &[u8]) -> Option<ProducerEntry> {
        let producer_id = if header.producer_id >= 0 {
            header.producer_id
        } else if header.is_private() {
            match ImportBorder::of(batch)? {
                ImportBorder::Begin => IMPORT_BEGIN_ID,
                ImportBorder::End => IMPORT_END_ID,
            }
        } else {
            return None;
        };
        let kind = if header.is_control() && !header.is_private() {
            let EndMarker { coordinator_epoch, is_commit, .. } = EndMarker::parse(batch)?;
            EntryKind::End { coordinator_epoch, is_commit }
        } else if header.is_transactional() {
            EntryKind::Transactional
        } else {
            EntryKind::Plain
        };
        let batch = ProducedBatch::of(index, header);
        Some(ProducerEntry { producer_id, epoch: header.producer_epoch, batch, kind })
    }

    /// Whether it is the end of an import, which has no producer. The partition forgets all its producers there.
    #[doc(hidden)]
    pub fn is_import_end(&self) -> bool {
        self.producer_id == IMPORT_END_ID
    }

    /// From a batch in the log.
    #[must_use]
    pub fn read(index: Index, batch: &[u8]) -> Option<ProducerEntry> {
        ProducerEntry::of(index, &BatchHeader::parse(batch).ok()?, batch)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::Offset;
    use crate::record::{BatchBuilder, patch_offset_and_epoch};

    #[test]
    fn records_and_markers_are_told_apart() {
        let kind = |mut batch: bytes::BytesMut| {
            patch_offset_and_epoch(&mut batch, Offset(40), crate::ids::LeaderEpoch(1));
            ProducerEntry::read(Index(9), &batch).map(|entry| {
                assert_eq!((entry.producer_id, entry.epoch), (7, 3));
                assert_eq!((entry.batch.index, entry.batch.base_offset), (Index(9), Offset(40)));
                entry.kind
            })
        };
        let records = |producer: i64, attributes: i16| {
            let mut builder = BatchBuilder::new().producer(producer, 3, 0).attributes(attributes);
            builder.push(0, None, Some(b"v"));
            builder.build()
        };
        let marker = EndMarker { producer_id: 7, producer_epoch: 3, coordinator_epoch: 12, is_commit: true };
        assert_eq!(kind(records(7, 0)), Some(EntryKind::Plain));
        assert_eq!(kind(records(7, 1 << 4)), Some(EntryKind::Transactional));
        assert_eq!(kind(marker.to_batch(0).bytes), Some(EntryKind::End { coordinator_epoch: 12, is_commit: true }));
        assert_eq!(kind(records(-1, 1 << 4)), None, "nobody's records");
        assert_eq!(kind(records(7, 1 << 5)), None, "a control batch that is no marker");
    }
}
