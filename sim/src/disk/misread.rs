//! Simulates a misdirected read: the disk returns bytes from the wrong place, once. The next read returns the right bytes.
//!
//! A misdirected read returns bytes from a wrong place, and the simulator prefers places whose bytes look valid to the broker. It
//! chooses one of these:
//! - another batch with the same offset and leader epoch;
//! - the same position of another file, if possible one that has the same base offset or once had the requested file's name;
//! - the place of the previous read, which also begins with a complete batch;
//! - any place of the same file.
//!
//! A misdirected read returns bytes from a wrong place, either from its first byte or from some sector or batch on. The simulator
//! injects such reads only after a broker has started. During startup, the broker would mistake wrong bytes above the recovery
//! point for a write that a crash interrupted (see `damage`).

use super::{SimDisk, index, len64};
use crate::dice::{Draw, Stream, draw};
use bytes::{Bytes, BytesMut};
use ottla_core::disk::{DiskAction, DiskOp, FileName};
use ottla_core::record::{BatchHeader, PrivateKind, decode_private};

const SECTOR: u64 = 512;

impl SimDisk {
    /// Until `until`, `ppm` of a million reads return the bytes of another place.
    pub fn misread(&mut self, until: u64, ppm: u64) {
        self.misread_until = until;
        self.misread_ppm = ppm;
    }

    /// A draw for the other place, if this read goes there.
    pub(super) fn draw_misread(&mut self, now: u64, op: &DiskOp) -> Option<Draw> {
        let DiskAction::Read { file, position, .. } = &op.action else { return None };
        let mut dice = draw(self.seed, Stream::Disk, &[self.node, self.life, op.id.0, 11]);
        if now < self.misread_until && dice.ppm(self.misread_ppm) {
            return Some(dice);
        }
        self.last_read = Some((*file, *position));
        None
    }

    /// The bytes of another place, which the read returns instead of `right`.
    pub(super) fn elsewhere(&mut self, file: FileName, position: u64, right: Bytes, mut dice: Draw) -> Bytes {
        if let Some((seam, there)) = (dice.below(2) == 0).then(|| self.twin(file, &right, &mut dice)).flatten() {
            let read = spliced(&right, seam, there);
            self.misread += 1;
            return read;
        }
        let before = self.renamed_over.get(&file).filter(|_| dice.below(2) == 0);
        let other = |dice: &mut Draw, is_apt: &dyn Fn(&FileName) -> bool| {
            let reaches = |name: &FileName| self.files.get(name).is_some_and(|f| position < len64(&f.data));
            let others: Vec<FileName> =
                self.files.keys().copied().filter(|name| *name != file && reaches(name) && is_apt(name)).collect();
            others.get(index(dice.below(len64(&others)))).map(|name| (*name, position))
        };
        let place = match dice.below(4) {
            0 => self.files.get(&file).map(|f| (file, dice.below(len64(&f.data)))),
            1 => self.last_read,
            2 => other(&mut dice, &|_| true),
            _ => other(&mut dice, &|name| is_namesake(*name, file)),
        };
        let there = match (before, place) {
            (Some(data), _) => data.get(index(position)..),
            (None, Some((other, from))) => self.files.get(&other).and_then(|f| f.data.get(index(from)..)),
            (None, None) => None,
        };
        let Some(there) = there else { return right };
        let seam = if dice.below(3) == 0 { index(SECTOR * dice.below(len64(&right) / SECTOR + 1)) } else { 0 };
        let read = spliced(&right, seam, there.get(seam..).unwrap_or_default());
        self.misread += u64::from(read != right);
        read
    }

    /// The position of the first batch with records in a read of a segment, and the bytes from another batch on that has the same
    /// offset and leader epoch.
    fn twin(&self, file: FileName, right: &[u8], dice: &mut Draw) -> Option<(usize, &[u8])> {
        let is_segment = |name: &FileName| matches!(name, FileName::Segment { .. });
        // A broker knows the CRC of the first batch that is no no-op. It can't tell later ones from their twins.
        let is_no_op = |(at, header): &(usize, BatchHeader)| {
            matches!(decode_private(&right[*at..at + header.total_len()]), Ok((PrivateKind::Noop, _)))
        };
        let (seam, own) = batches(right).find(|batch| !is_no_op(batch))?;
        let place = |header: &BatchHeader| (header.base_offset, header.partition_leader_epoch);
        let mut twins = Vec::new();
        for (_, other) in self.files.iter().filter(|(name, _)| is_segment(name) && is_segment(&file) && !own.is_private()) {
            let found = batches(&other.data).filter(|(_, header)| place(header) == place(&own) && header.crc != own.crc);
            twins.extend(found.map(|(at, _)| &other.data[at..]));
        }
        twins.get(index(dice.below(len64(&twins)))).map(|there| (seam, *there))
    }
}

/// The complete batches at the beginning of `data`, with their positions.
pub(crate) fn batches(data: &[u8]) -> impl Iterator<Item = (usize, BatchHeader)> {
    let at =
        |at: usize| Some((at, BatchHeader::parse(data.get(at..)?).ok().filter(|header| at + header.total_len() <= data.len())?));
    std::iter::successors(at(0), move |(before, header)| at(before + header.total_len()))
}

/// `right` up to `seam`, then `there`. Behind the end of the other file are zeros.
fn spliced(right: &[u8], seam: usize, there: &[u8]) -> Bytes {
    let mut read = BytesMut::from(&right[..seam]);
    read.extend_from_slice(&there[..there.len().min(right.len() - seam)]);
    read.resize(right.len(), 0);
    read.freeze()
}

/// Whether both are segments with the same base offset. Kafka would give them the same name.
fn is_namesake(one: FileName, other: FileName) -> bool {
    match (one, other) {
        (FileName::Segment { base_offset: one, .. }, FileName::Segment { base_offset: other, .. }) => one == other,
        _ => false,
    }
}
