//! Puts a batch of another partition in the place of a replica's own one. It has the same offset, epoch and length, and a
//! valid CRC.

use super::{Cluster, broker_id};
use crate::batch::crc32c;
use crate::check::breach::{Breach, breach};
use crate::check::damage::Piece;
use crate::dice::Draw;
use crate::disk::Damage;
use bytes::Bytes;
use ottla_core::disk::FileName;
use ottla_core::ids::{Index, LogId};
use ottla_core::record::BatchHeader;

/// Positions in a batch: its CRC, the bytes that this covers, and the last byte of its first timestamp.
const CRC_AT: usize = 17;
const COVERED_AT: usize = 21;
const TIME_AT: usize = 34;

impl Cluster {
    /// The brokers that have a replica of a log.
    pub(crate) fn holders(&self, log_id: LogId) -> Vec<usize> {
        let is_member = |node: &usize| self.broker(*node).and_then(|it| it.members(log_id)?.get(broker_id(*node))).is_some();
        (0..self.shape.brokers).filter(is_member).collect()
    }

    /// The batches with records that a broker knows as durable and committed.
    fn swappable(&self, node: usize, log_id: LogId) -> Vec<Piece<'_>> {
        let files =
            self.disk(node).files().filter(|file| matches!(file, FileName::Segment { .. }) && file.log_id() == Some(log_id));
        let all = files.flat_map(|file| self.targets(node, file, self.provable_end(node, log_id)));
        all.filter(|piece| BatchHeader::parse(piece.bytes).is_ok_and(|it| !it.is_private() && it.record_count > 0)).collect()
    }

    /// A random such entry that all replicas have.
    pub(crate) fn common_entry(&self, log_id: LogId, dice: &mut Draw) -> Option<Index> {
        let indexes = |node: usize| self.swappable(node, log_id).iter().filter_map(|piece| piece.index).collect::<Vec<_>>();
        let all = self.holders(log_id).into_iter().map(indexes);
        let common = all.reduce(|common, own| own.into_iter().filter(|index| common.binary_search(index).is_ok()).collect())?;
        // The index of a segment has the CRC of its first batch, so a replica finds a foreign one there alone.
        let entries = self.swappable(*self.holders(log_id).first()?, log_id);
        let later = entries.windows(2).filter(|pair| pair[0].file == pair[1].file).filter_map(|pair| pair[1].index);
        let later: Vec<Index> = later.filter(|index| common.binary_search(index).is_ok()).collect();
        let choice = if later.is_empty() || dice.chance(1, 5) { common } else { later };
        choice.get(dice.index(choice.len())).copied()
    }

    /// Replaces an entry on one disk.
    pub(crate) fn swap_entry(&mut self, node: usize, log_id: LogId, index: Index) {
        let found = self.swappable(node, log_id).into_iter().find(|piece| piece.index == Some(index));
        let Some((file, position, mut bytes)) = found.map(|piece| (piece.file, piece.position, piece.bytes.to_vec())) else {
            return;
        };
        bytes[TIME_AT] ^= 1;
        let crc = crc32c(&bytes[COVERED_AT..]);
        bytes[CRC_AT..COVERED_AT].copy_from_slice(&crc.to_be_bytes());
        let bytes = Bytes::from(bytes);
        self.repairs.swapped = Some((log_id, bytes.clone()));
        // A start believes the batch, so this replica's hashes differ from the others' until the repair.
        self.watch.write_off(log_id);
        self.counters.swapped += 1;
        self.damage(node, file, Damage::Foreign { position, bytes });
    }

    /// Flips a bit in the records of an entry on one disk.
    pub(crate) fn flip_entry(&mut self, node: usize, log_id: LogId, index: Index) {
        let found = self.swappable(node, log_id).into_iter().find(|piece| piece.index == Some(index));
        if let Some((file, position)) = found.map(|piece| (piece.file, piece.end() - 1)) {
            self.damage(node, file, Damage::Flip { position, mask: 1 });
        }
    }

    /// Whether a log has had such a batch.
    pub(super) fn is_swapped(&self, log_id: LogId) -> bool {
        self.repairs.swapped.as_ref().is_some_and(|(swapped, _)| *swapped == log_id)
    }

    /// A broker writes these bytes over a part of a file.
    pub(super) fn check_swap(&self, node: usize, data: &[u8]) -> Result<(), Breach> {
        match &self.repairs.swapped {
            Some((log_id, foreign)) if data.windows(foreign.len()).any(|part| part == foreign) => {
                breach("comparison", format!("A repair copies no foreign batch, but broker {node} does in log {log_id}."))
            }
            Some(_) | None => Ok(()),
        }
    }
}
