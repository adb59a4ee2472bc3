//! Checks that each transaction has one commit or abort marker in a committed log (the simulator's invariant I11). Between two
//! markers of the same producer and epoch, the log must have records of that producer.
//!
//! The check of transaction markers reads the batches in the log, not the state of brokers. Source: KIP-98.

use super::breach::{Breach, breach};
use super::sequences::Produced;
use ottla_core::ids::{Index, LogId};
use ottla_core::sorted::SortedMap;

/// The transactions of a committed log.
#[derive(Debug, Default)]
pub(crate) struct Markers {
    /// The last marker of each producer without records after it.
    last: SortedMap<i64, (Index, i16)>,
    /// The first entry of each producer's open transaction.
    open: SortedMap<i64, Index>,
}

impl Markers {
    /// The first entry of the oldest open transaction.
    pub(super) fn first_open(&self) -> Option<Index> {
        self.open.values().copied().min()
    }

    /// Checks the next committed batch with a producer id.
    pub(crate) fn committed(&mut self, log_id: LogId, index: Index, batch: Produced) -> Result<(), Breach> {
        if !batch.is_marker {
            self.last.remove(&batch.producer);
            if batch.is_transactional {
                self.open.entry(batch.producer).or_insert(index);
            }
            return Ok(());
        }
        self.open.remove(&batch.producer);
        match self.last.insert(batch.producer, (index, batch.epoch)) {
            Some((before, epoch)) if epoch == batch.epoch => breach(
                "I11",
                format!(
                    "A transaction has one marker in a partition, but log {log_id} has markers of producer {} epoch {epoch} at index {before} and \
                     {index}, without records between them.",
                    batch.producer
                ),
            ),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_second_marker_is_found() {
        let check = |batches: &[(i16, bool)]| {
            let mut markers = Markers::default();
            (2..).zip(batches).all(|(index, (epoch, is_marker))| {
                let batch = Produced {
                    producer: 7,
                    epoch: *epoch,
                    sequence: 0,
                    records: 1,
                    is_marker: *is_marker,
                    is_transactional: true,
                };
                markers.committed(LogId(3), Index(index), batch).is_ok()
            })
        };
        assert!(check(&[(0, false), (0, true), (0, false), (0, true), (1, true)]));
        assert!(!check(&[(0, false), (0, true), (0, true)]));
    }
}
