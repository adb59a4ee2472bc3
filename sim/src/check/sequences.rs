//! Checks that in a committed log, each producer's sequence numbers have no gaps within a producer epoch (the simulator's
//! invariant I10). Producer epochs never go back. Each epoch starts with sequence number 0, except the producer's first epoch in
//! the log.
//!
//! The check of sequence numbers reads the batch headers in the log, not the state of brokers. It shares no code with the broker
//! on purpose, so that one mistake can't hide in both. Source: KIP-98.

use super::breach::{Breach, breach};
use ottla_core::ids::{Index, LogId};
use ottla_core::sorted::SortedMap;

/// The producer's part of a batch header.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Produced {
    /// Producer id, 0 or more.
    pub(crate) producer: i64,
    /// Its epoch.
    pub(crate) epoch: i16,
    /// Sequence of the first record.
    pub(crate) sequence: i32,
    /// Number of records.
    pub(crate) records: i32,
    /// Whether it ends a transaction. Markers have no sequence.
    pub(crate) is_marker: bool,
    /// Whether it is part of a transaction.
    pub(crate) is_transactional: bool,
}

impl Produced {
    /// Reads a batch header of 61 bytes. `None` without a producer id.
    pub(crate) fn of(header: &[u8]) -> Option<Produced> {
        let producer = i64::from_be_bytes(header.get(43..51)?.try_into().ok()?);
        let epoch = i16::from_be_bytes(header.get(51..53)?.try_into().ok()?);
        let sequence = i32::from_be_bytes(header.get(53..57)?.try_into().ok()?);
        let records = i32::from_be_bytes(header.get(57..61)?.try_into().ok()?);
        let (is_marker, is_transactional) = (header.get(22)? & 0x20 != 0, header.get(22)? & 0x10 != 0);
        (producer >= 0).then_some(Produced { producer, epoch, sequence, records, is_marker, is_transactional })
    }
}

/// Epoch and next sequence of each producer of a log.
#[derive(Debug, Default)]
pub(crate) struct Sequences(SortedMap<i64, (i16, i64)>);

const SEQUENCES: i64 = 1 << 31;

impl Sequences {
    /// Checks the next committed batch with a producer id.
    pub(crate) fn committed(&mut self, log_id: LogId, index: Index, batch: Produced) -> Result<(), Breach> {
        let sequence = i64::from(batch.sequence);
        if batch.is_marker {
            let known = self.0.get(&batch.producer);
            if let Some((epoch, _)) = known.filter(|(epoch, _)| *epoch > batch.epoch) {
                let what = format!(
                    "The epochs of a producer never go back, but index {index} of log {log_id} has {batch:?} after epoch {epoch}."
                );
                return breach("I10", what);
            }
            if known.is_some_and(|(epoch, _)| *epoch < batch.epoch) {
                self.0.insert(batch.producer, (batch.epoch, 0));
            }
            return Ok(());
        }
        let expected = match self.0.get(&batch.producer) {
            None => Some(sequence),
            Some((epoch, next)) if *epoch == batch.epoch => Some(*next),
            Some((epoch, _)) if *epoch < batch.epoch => Some(0),
            Some(_) => None,
        };
        if expected != Some(sequence) {
            return breach(
                "I10",
                format!(
                    "A producer's sequences are contiguous and its epochs never go back, but index {index} of log {log_id} has {batch:?} after \
                     {:?} (epoch, next sequence).",
                    self.0.get(&batch.producer)
                ),
            );
        }
        self.0.insert(batch.producer, (batch.epoch, (sequence + i64::from(batch.records)) % SEQUENCES));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(batches: &[(i16, i32, i32)]) -> bool {
        let mut sequences = Sequences::default();
        batches.iter().all(|(epoch, sequence, records)| {
            let batch = Produced {
                producer: 7,
                epoch: *epoch,
                sequence: *sequence,
                records: *records,
                is_marker: *records == 0,
                is_transactional: false,
            };
            sequences.committed(LogId(3), Index(2), batch).is_ok()
        })
    }

    #[test]
    fn gaps_repetitions_and_old_epochs_are_caught() {
        assert!(check(&[(0, 5, 2), (0, 7, 1), (2, 0, 1), (2, 1, 1)]));
        assert!(check(&[(0, i32::MAX - 1, 3), (0, 1, 1)]));
        assert!(check(&[(0, i32::MAX, 1), (0, 0, 1)]));
        assert!(check(&[(0, 5, 2), (0, -1, 0), (0, 7, 1), (1, -1, 0), (1, 0, 1)]), "markers");
        assert!(!check(&[(1, 0, 1), (0, -1, 0)]), "a marker of an old epoch");
        assert!(!check(&[(0, 0, 1), (0, 2, 1)]), "a gap");
        assert!(!check(&[(0, 0, 1), (0, 0, 1)]), "a repetition");
        assert!(!check(&[(0, 0, 1), (1, 1, 1)]), "an epoch that starts late");
        assert!(!check(&[(1, 0, 1), (0, 1, 1)]), "an old epoch");
    }
}
