//! I11: along a committed log, each transaction has one marker. No marker follows another one of the same producer and epoch
//! without records between them.
//!
//! Reads batches, not the state of brokers. Source: KIP-98.

use super::breach::{Breach, breach};
use super::sequences::Produced;
use ottla_core::ids::{Index, LogId};
use std::collections::BTreeMap;

/// The last marker of each producer without records after it.
#[derive(Debug, Default)]
pub(crate) struct Markers(BTreeMap<i64, (Index, i16)>);

impl Markers {
    /// Checks the next committed batch with a producer id.
    pub(crate) fn committed(&mut self, log_id: LogId, index: Index, batch: Produced) -> Result<(), Breach> {
        if !batch.is_marker {
            self.0.remove(&batch.producer);
            return Ok(());
        }
        match self.0.insert(batch.producer, (index, batch.epoch)) {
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
                let batch = Produced { producer: 7, epoch: *epoch, sequence: 0, records: 1, is_marker: *is_marker };
                markers.committed(LogId(3), Index(index), batch).is_ok()
            })
        };
        assert!(check(&[(0, false), (0, true), (0, false), (0, true), (1, true)]));
        assert!(!check(&[(0, false), (0, true), (0, true)]));
    }
}
