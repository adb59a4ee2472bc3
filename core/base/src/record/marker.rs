//! The marker that ends a transaction in a partition: Kafka's control batch with one `EndTxnMarker`.
//!
//! The marker takes an offset, and consumers get it like records; clients skip it. Its producer id and epoch are those of the
//! transaction's producer. The record's key is version 0 (i16) and type (i16: 0 = abort, 1 = commit); the value is version 0
//! (i16) and the coordinator's epoch (i32).
//!
//! The behaviour follows KIP-98. Tests compare with the recorded answers of a real Kafka: the cases `records/txn*`,
//! `records/k-txn` in `tests/golden`.

use super::batch::{BatchHeader, CONTROL};
use super::builder::BatchBuilder;
use super::check::{CheckedBatch, RecordFacts};
use super::walker::Records;

const KEY_VERSION: [u8; 2] = [0, 0];
const ABORT: i16 = 0;
const COMMIT: i16 = 1;

/// The end of a transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EndMarker {
    /// The transaction's producer.
    pub producer_id: i64,
    /// With transaction version 2 (KIP-890), the epoch after that of the transaction's records.
    pub producer_epoch: i16,
    /// Leader epoch of the coordinator's partition. Markers of an earlier coordinator are refused.
    pub coordinator_epoch: i32,
    /// Commit, or abort.
    pub is_commit: bool,
}

impl EndMarker {
    /// The batch to append.
    ///
    /// # Panics
    /// Never: the batch has a header.
    #[must_use]
    pub fn to_batch(self, timestamp_ms: i64) -> CheckedBatch {
        let kind = if self.is_commit { COMMIT } else { ABORT };
        let key = [KEY_VERSION, kind.to_be_bytes()].concat();
        let value = [&KEY_VERSION[..], &self.coordinator_epoch.to_be_bytes()].concat();
        let mut builder = BatchBuilder::new().in_transaction(self.producer_id, self.producer_epoch, -1).attributes(CONTROL);
        builder.push(timestamp_ms, Some(&key), Some(&value));
        let bytes = builder.build();
        let header = BatchHeader::parse(&bytes).expect("it was just built");
        let facts = RecordFacts {
            timestamp_highest: timestamp_ms,
            timestamp_lowest: Some(timestamp_ms),
            null_key_first: None,
            decompressed_bytes: builder.body_bytes(),
        };
        CheckedBatch::new(header, bytes, facts)
    }

    /// The marker in a batch. `None` for every other batch, also for control batches of other kinds.
    #[must_use]
    pub fn parse(batch: &[u8]) -> Option<EndMarker> {
        let header = BatchHeader::parse(batch).ok()?;
        if !header.is_control() || header.is_private() || !header.is_transactional() {
            return None;
        }
        let record = Records::new(batch.get(BatchHeader::SIZE..)?, header.record_count).next()?.ok()?;
        let kind = i16::from_be_bytes(*record.key?.get(2..)?.first_chunk()?);
        let coordinator_epoch = i32::from_be_bytes(*record.value?.get(2..)?.first_chunk()?);
        let is_commit = match kind {
            ABORT => false,
            COMMIT => true,
            _ => return None,
        };
        Some(EndMarker { producer_id: header.producer_id, producer_epoch: header.producer_epoch, coordinator_epoch, is_commit })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{LeaderEpoch, Offset};
    use crate::record::{PrivateKind, encode_private, verify_crc};

    #[test]
    fn a_marker_survives_encoding_and_takes_one_offset() {
        for is_commit in [true, false] {
            let marker = EndMarker { producer_id: 7, producer_epoch: 3, coordinator_epoch: 12, is_commit };
            let batch = marker.to_batch(1_700_000_000_000);
            assert!(verify_crc(&batch.bytes) && batch.header.is_control() && !batch.header.is_private());
            assert_eq!((batch.header.last_offset_delta, batch.header.record_count), (0, 1));
            assert_eq!(EndMarker::parse(&batch.bytes), Some(marker));
        }
    }

    #[test]
    fn a_marker_has_version_0_its_type_and_the_coordinator_epoch() {
        for (is_commit, kind) in [(false, 0), (true, 1)] {
            let batch = EndMarker { producer_id: 7, producer_epoch: 3, coordinator_epoch: 12, is_commit }.to_batch(0);
            let mut expected = BatchBuilder::new();
            expected.push(0, Some(&[0, 0, 0, kind]), Some(&[0, 0, 0, 0, 0, 12]));
            assert_eq!(batch.bytes[BatchHeader::SIZE..], expected.build()[BatchHeader::SIZE..]);
        }
    }

    #[test]
    fn other_batches_are_no_markers() {
        let mut records = BatchBuilder::new().in_transaction(7, 0, 0);
        records.push(0, Some(&[0, 0, 0, 1]), Some(&[0; 6]));
        assert_eq!(EndMarker::parse(&records.build()), None);
        assert_eq!(EndMarker::parse(&encode_private(PrivateKind::Noop, &[], Offset(0), LeaderEpoch(0))), None);
        assert_eq!(EndMarker::parse(&[]), None);
    }
}
