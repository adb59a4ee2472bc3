//! Simulates one file: keeps its content in the page cache, and tracks which of those bytes have reached the disk.
//!
//! A failed fsync marks the pages that it could not write as clean, as Linux does. Reads return them until they are evicted, no
//! later fsync writes them, and a power cut loses them. Only a repair that overwrites such a page saves it.
//! Source: Rebello et al., "Can Applications Recover from fsync Failures?", ATC 2020.
//!
//! Invariant: the ranges that are not on the disk yet (`unsaved`) are sorted, do not overlap, and lie within the file's `data`.

use super::damage::Rot;
use super::{index, len64};
use crate::dice::Draw;
use std::borrow::Cow;

pub(crate) const SECTOR: u64 = 512;

/// Bytes that are only in the page cache.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Unsaved {
    from: u64,
    to: u64,
    /// Whether a sync of them failed. No later sync writes them.
    is_clean: bool,
}

#[derive(Debug, Default)]
pub(super) struct SimFile {
    pub(super) data: Vec<u8>,
    unsaved: Vec<Unsaved>,
    /// Bytes that count as saved, because the journal has them.
    journaled: Vec<Unsaved>,
    /// So many bytes at the end of `data` are not even in the page cache: they wait in the memory of the journal.
    pub(super) uncached: u64,
    pub(super) rot: Rot,
    pub(super) is_named: bool,
    /// Whether it is a segment with an append since the start and since its last truncation (see `preallocation`).
    pub(super) may_have_zeros: bool,
    /// Later operations of this file complete after this time.
    pub(super) written_at: u64,
    pub(super) durable_at: u64,
}

/// How many of a file's unsaved bytes survived a power cut.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kept {
    All,
    Nothing,
    Torn,
}

impl SimFile {
    /// Length of the part that is completely on the disk, from the start of the file.
    pub(super) fn durable(&self) -> u64 {
        self.unsaved.first().map_or(len64(&self.data), |range| range.from)
    }

    /// Whether a sync of some of its bytes failed.
    pub(super) fn has_clean(&self) -> bool {
        self.unsaved.iter().any(|range| range.is_clean)
    }

    pub(super) fn append(&mut self, bytes: &[u8]) {
        let from = len64(&self.data);
        self.data.extend_from_slice(bytes);
        let to = len64(&self.data);
        if from < to {
            self.unsaved.push(Unsaved { from, to, is_clean: false });
        }
    }

    pub(super) fn truncate(&mut self, length: u64) {
        self.data.truncate(index(length));
        self.rot.truncate(length);
        self.may_have_zeros = false;
        self.cut_ranges(length);
    }

    fn cut_ranges(&mut self, length: u64) {
        for ranges in [&mut self.unsaved, &mut self.journaled] {
            ranges.retain_mut(|range| {
                range.to = range.to.min(length);
                range.from < range.to
            });
        }
    }

    /// Takes the bytes from `from` to `to` out of the unsaved ones.
    fn take_unsaved(&mut self, from: u64, to: u64) -> Vec<Unsaved> {
        let has_bytes = |range: &Unsaved| range.from < range.to;
        let inside = |range: &Unsaved| Unsaved { from: range.from.max(from), to: range.to.min(to), ..*range };
        let taken = self.unsaved.iter().map(inside).filter(has_bytes).collect();
        let sides =
            |range: &Unsaved| [Unsaved { to: range.to.min(from), ..*range }, Unsaved { from: range.from.max(to), ..*range }];
        self.unsaved = self.unsaved.iter().flat_map(sides).filter(has_bytes).collect();
        taken
    }

    pub(super) fn save_in_journal(&mut self, from: u64, to: u64) {
        let taken = self.take_unsaved(from, to);
        self.journaled.extend(taken);
    }

    /// Saves what the journal has, as the replay of a failed folder will.
    pub(super) fn replay_early(&mut self) {
        self.journaled.clear();
    }

    pub(super) fn needs_journal(&self) -> bool {
        self.uncached > 0 || !self.journaled.is_empty()
    }

    pub(super) fn needs_journal_before(&self, end: u64) -> bool {
        self.journaled.iter().any(|range| range.from < end)
    }

    /// The process ends, and the file is left with what it has by itself.
    pub(super) fn lose_journal(&mut self) {
        self.unsaved.append(&mut self.journaled);
        self.unsaved.sort_by_key(|range| range.from);
        let length = len64(&self.data) - std::mem::take(&mut self.uncached);
        self.data.truncate(index(length));
        self.cut_ranges(length);
    }

    /// Writes bytes in place, and saves them. Returns whether the disk had others.
    pub(super) fn overwrite(&mut self, position: u64, bytes: &[u8]) -> bool {
        let end = position + len64(bytes);
        let (is_other, durable) = (self.found().get(index(position)..index(end)) != Some(bytes), self.durable());
        self.data.resize(self.data.len().max(index(end)), 0);
        self.data[index(position)..index(end)].copy_from_slice(bytes);
        self.take_unsaved(position, end);
        is_other || durable != self.durable()
    }

    /// A sync of the bytes up to `end` succeeds.
    pub(super) fn sync(&mut self, end: u64) {
        for ranges in [&mut self.unsaved, &mut self.journaled] {
            ranges.retain_mut(|range| {
                if !range.is_clean {
                    range.from = range.from.max(end);
                }
                range.from < range.to
            });
        }
    }

    /// A sync of the bytes up to `end` fails. It may have started to write later bytes, too.
    pub(super) fn fail_sync(&mut self, end: u64, dice: &mut Draw) {
        self.journaled.iter_mut().for_each(|range| range.is_clean |= dice.below(2) == 0);
        let mut is_first = true;
        self.unsaved.retain_mut(|range| {
            if range.is_clean {
                return true;
            }
            let is_covered = range.from < end;
            let is_lost = std::mem::take(&mut is_first) || dice.below(4) != 0;
            range.is_clean = if is_covered { is_lost } else { dice.below(2) == 0 };
            range.is_clean || !is_covered
        });
    }

    /// The bytes on the disk, where the page cache has `shown`.
    pub(super) fn on_disk(&self, position: u64, shown: &[u8]) -> Vec<u8> {
        let end = position + len64(shown);
        let mut found = shown.to_vec();
        for range in &self.unsaved {
            let (from, to) = (range.from.clamp(position, end), range.to.clamp(position, end));
            found[index(from - position)..index(to - position)].fill(0);
        }
        found
    }

    /// The file as the next start finds it: without the bytes of a failed sync.
    pub(super) fn found(&self) -> Cow<'_, [u8]> {
        let mut found = Cow::Borrowed(self.data.as_slice());
        for range in self.unsaved.iter().filter(|range| range.is_clean) {
            found.to_mut()[index(range.from)..index(range.to)].fill(0);
        }
        found
    }

    /// The kernel evicts some clean pages. Reads then return the old bytes of the disk.
    pub(super) fn evict(&mut self, ppm: u64, dice: &mut Draw) {
        let data = &mut self.data;
        self.unsaved.retain(|range| {
            let is_evicted = range.is_clean && dice.ppm(ppm);
            if is_evicted {
                data[index(range.from)..index(range.to)].fill(0);
            }
            !is_evicted
        });
    }

    /// Loses power. Decides for each sector, or each write, whether unsynced bytes survive. Bytes of a failed sync are lost. A
    /// lost range before a surviving one reads as zeros, like blocks that a file system never wrote.
    pub(super) fn lose_power(&mut self, dice: &mut Draw) -> Kept {
        let length = len64(&self.data);
        let mode = dice.below(8);
        let (mut end_kept, mut next) = (0, 0);
        let (mut kept, mut dropped) = (0_u64, 0_u64);
        for range in std::mem::take(&mut self.unsaved) {
            if next < range.from {
                end_kept = range.from;
            }
            next = range.to;
            let mut from = range.from;
            while from < range.to {
                let to = if mode <= 4 { range.to } else { ((from / SECTOR + 1) * SECTOR).min(range.to) };
                let is_kept = !range.is_clean && (mode == 0 || (mode > 2 && dice.below(2) == 0));
                if is_kept {
                    kept += 1;
                    end_kept = to;
                } else {
                    dropped += 1;
                    self.data[index(from)..index(to)].fill(0);
                }
                from = to;
            }
        }
        if next < length {
            end_kept = length;
        }
        // The length of a file may be durable before its bytes.
        if mode <= 2 || dice.below(4) != 0 {
            self.data.truncate(index(end_kept));
        }
        match (kept, dropped) {
            (_, 0) => Kept::All,
            (0, _) if len64(&self.data) == end_kept => Kept::Nothing,
            (_, _) => Kept::Torn,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dice::{Stream, draw};

    fn dice(seed: u64) -> Draw {
        draw(seed, Stream::Disk, &[])
    }

    /// A file with 100 bytes on the disk and 100 bytes of a failed sync.
    fn failed() -> SimFile {
        let mut file = SimFile::default();
        file.append(&[1; 100]);
        file.sync(100);
        file.append(&[2; 100]);
        file.fail_sync(200, &mut dice(1));
        file
    }

    #[test]
    fn a_later_sync_does_not_save_the_bytes_of_a_failed_one() {
        for seed in 0..50 {
            let mut file = failed();
            file.append(&[3; 100]);
            file.sync(300);
            assert_eq!((file.durable(), file.data[150]), (100, 2), "reads return it, but the disk does not have it");
            file.lose_power(&mut dice(seed));
            assert_eq!(file.data.len(), 300, "later bytes are saved");
            assert!(file.data[..100] == [1; 100] && file.data[100..200] == [0; 100] && file.data[200..] == [3; 100]);
        }
    }

    #[test]
    fn a_power_cut_leaves_what_the_disk_has() {
        let mut file = failed();
        let shown = file.data[50..150].to_vec();
        assert_eq!(file.on_disk(50, &shown), [[1; 50], [0; 50]].concat());
        file.truncate(120);
        file.append(&[3; 30]);
        file.sync(150);
        assert_eq!((file.durable(), file.on_disk(110, &file.data[110..])), (100, [[0; 10].as_slice(), &[3; 30]].concat()));
    }

    #[test]
    fn a_read_of_an_evicted_page_returns_the_bytes_of_the_disk() {
        let mut seen = [0, 0];
        for seed in 0..50 {
            let mut file = failed();
            file.evict(300_000, &mut dice(seed));
            let is_evicted = file.data[100..] == [0; 100];
            assert!(is_evicted || file.data[100..] == [2; 100]);
            seen[usize::from(is_evicted)] += 1;
            assert_eq!(file.on_disk(100, &file.data[100..]), [0; 100]);
        }
        assert!(seen[0] > 10 && seen[1] > 5, "{seen:?}");
    }
}
