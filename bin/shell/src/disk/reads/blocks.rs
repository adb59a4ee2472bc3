//! [`Blocks`]: plans which parts of files the broker keeps in memory with checked CRCs. It does no I/O.
//!
//! - When a read continues an earlier one, the broker loads the next block while the consumer receives this one.
//! - When two recent reads mostly overlap, several consumers read the same records. They share larger blocks.
//!
//! Invariant: the broker keeps at most [`BLOCKS_MAX`] blocks of about [`BLOCK_BYTES_MAX`], and uses none that is older than [`KEEP`].

use super::{KEEP, SMALL_BYTES_MAX};
use bytes::Bytes;
use ottla_core::disk::{FileName, ReadBytes};
use ottla_core::log::CheckedBlock;
use ottla_core::record::BatchHeader;
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Instant;

pub(super) const BLOCKS_MAX: usize = 16;
pub(super) const BLOCK_BYTES_MAX: u64 = 4 << 20;
/// A shared block is this many times as long as the read that loads it.
const READS_PER_BLOCK: u64 = 3;
/// So many recent reads are remembered.
const RECENT_MAX: usize = 64;
/// The next read may lie this far from its expected place.
const SLACK_BYTES: u64 = 20 << 10;

/// The blocks and recent reads of one data folder, each the oldest first.
#[derive(Debug, Default)]
pub(super) struct Blocks {
    recent: VecDeque<Recent>,
    kept: VecDeque<(FileName, Instant, Arc<Block>)>,
}

#[derive(Debug)]
struct Recent {
    name: FileName,
    range: Range<u64>,
    at: Instant,
    /// The distance from the read that this one continues.
    step: Option<u64>,
    is_repeated: bool,
}

/// A part of a file that a thread has loaded or will load.
#[derive(Debug)]
pub(super) struct Block {
    /// The planned part. The content begins at a batch near its start, and ends earlier if the page cache lacks bytes.
    pub range: Range<u64>,
    is_begun: AtomicBool,
    /// The position of the bytes, the bytes, and their check.
    content: OnceLock<(u64, Bytes, CheckedBlock)>,
}

impl Blocks {
    /// The block for a read, and a further one to load ahead. No kept block goes beyond `file_end`.
    pub fn plan(&mut self, name: FileName, range: Range<u64>, file_end: u64, now: Instant) -> (Arc<Block>, Option<Arc<Block>>) {
        let length = range.end - range.start;
        if length <= SMALL_BYTES_MAX.into() || length > BLOCK_BYTES_MAX || range.end > file_end {
            return (Block::new(range), None);
        }
        self.recent.retain(|read| now < read.at + KEEP);
        self.kept.retain(|(_, at, _)| now < *at + KEEP);
        let found = self.kept.iter().rfind(|(file, _, block)| *file == name && block.may_have(&range));
        let found = found.map(|(.., block)| block.clone());
        if self.note(name, &range, now) {
            let end = file_end.min(range.start + BLOCK_BYTES_MAX.min(READS_PER_BLOCK * length));
            return (found.unwrap_or_else(|| self.keep(name, range.start..end, now)), None);
        }
        self.kept.retain(|(file, _, block)| *file != name || overlap(&block.range, &range) == 0);
        // A block that displaced another one would only make the broker read that one twice.
        let next = self.expected(file_end).filter(|_| self.kept.len() < BLOCKS_MAX).map(|next| self.keep(name, next, now));
        (found.unwrap_or_else(|| Block::new(range)), next)
    }

    /// Forgets the blocks of files that change.
    pub fn forget(&mut self, is_meant: impl Fn(FileName) -> bool) {
        self.kept.retain(|(name, ..)| !is_meant(*name));
    }

    /// The part of the file for the read after the last one. Reads begin at rows of the segment's index, so their steps vary.
    fn expected(&self, file_end: u64) -> Option<Range<u64>> {
        let Recent { name, range, step, .. } = self.recent.back()?;
        let step = (*step)?;
        let of_file = self.recent.iter().filter(|read| read.name == *name);
        let steps = of_file.filter_map(|read| read.step).filter(|other| other.abs_diff(step) <= step / 2);
        let (least, most) = (steps.clone().min()?, steps.max()?);
        let next = range.start + least.saturating_sub(SLACK_BYTES)..file_end.min(range.end + most + SLACK_BYTES);
        (range.end + least <= file_end && next.end - next.start <= BLOCK_BYTES_MAX).then_some(next)
    }

    /// The distance from the recent read that this one continues.
    fn step(&self, name: FileName, range: &Range<u64>) -> Option<u64> {
        let is_before = |read: &&Recent| read.name == name && (read.range.start + 1..=read.range.end).contains(&range.start);
        self.recent.iter().rfind(is_before).map(|read| range.start - read.range.start)
    }

    /// Remembers a read. Returns whether several consumers have read the same records of its file recently.
    fn note(&mut self, name: FileName, range: &Range<u64>, at: Instant) -> bool {
        let of_file = || self.recent.iter().filter(|read| read.name == name);
        let is_repeated = of_file().any(|read| 2 * overlap(&read.range, range) > range.end - range.start);
        let is_shared = is_repeated || of_file().any(|read| read.is_repeated);
        self.recent.push_back(Recent { name, range: range.clone(), at, step: self.step(name, range), is_repeated });
        self.recent.drain(..self.recent.len().saturating_sub(RECENT_MAX));
        is_shared
    }

    fn keep(&mut self, name: FileName, range: Range<u64>, now: Instant) -> Arc<Block> {
        let block = Block::new(range);
        self.kept.push_back((name, now, block.clone()));
        self.kept.drain(..self.kept.len().saturating_sub(BLOCKS_MAX));
        block
    }
}

impl Block {
    pub fn new(range: Range<u64>) -> Arc<Block> {
        Arc::new(Block { range, is_begun: AtomicBool::new(false), content: OnceLock::new() })
    }

    /// Gets the bytes from `start` on and checks them, unless a thread has begun to. Never waits for that thread.
    pub fn load(&self, start: u64, read: impl FnOnce(Range<u64>) -> Bytes) {
        if !self.is_begun.swap(true, Ordering::Relaxed) {
            let data = read(start..self.range.end);
            self.content.get_or_init(|| (start, data.clone(), CheckedBlock::new(data)));
        }
    }

    /// A range of the file, if the block has loaded it.
    pub fn read(&self, range: &Range<u64>) -> Option<ReadBytes> {
        let (start, _, checked) = self.content.get()?;
        let within = |position: u64| usize::try_from(position.checked_sub(*start)?).ok();
        checked.read(within(range.start)?..within(range.end)?)
    }

    /// The start of the loaded batch that has this position.
    pub fn batch_at(&self, position: u64) -> Option<u64> {
        let ((start, data, _), mut at) = (self.content.get()?, 0);
        loop {
            let next = at + BatchHeader::parse(data.get(at..)?).ok()?.total_len();
            if start + next as u64 > position {
                return Some(start + at as u64);
            }
            at = next;
        }
    }

    fn may_have(&self, range: &Range<u64>) -> bool {
        let own = self.content.get().map_or(self.range.clone(), |(start, data, _)| *start..start + data.len() as u64);
        own.start <= range.start && range.end <= own.end
    }
}

fn overlap(one: &Range<u64>, other: &Range<u64>) -> u64 {
    one.end.min(other.end).saturating_sub(one.start.max(other.start))
}

#[cfg(test)]
mod tests {
    use super::*;

    const LENGTH: u64 = 200_000;

    /// Plans reads of files at positions. Returns how many blocks are loaded on demand, loaded ahead, and kept at the end.
    fn loads(reads: impl Iterator<Item = (u32, u64)>, file_end: u64) -> (usize, usize, usize) {
        let (mut blocks, now, mut counts) = (Blocks::default(), Instant::now(), [0, 0]);
        let zeros = Bytes::from(vec![0; 1 << 20]);
        for (file, position) in reads {
            let range = position..position + LENGTH;
            let (block, next) = blocks.plan(FileName::Meta(file), range.clone(), file_end, now);
            for (block, count) in std::iter::once(&block).chain(&next).zip(&mut counts) {
                block.load(block.range.start, |range| {
                    assert!(range.end <= file_end);
                    *count += 1;
                    zeros.slice(..usize::try_from(range.end - range.start).expect("small"))
                });
            }
            assert!(block.read(&range).is_some(), "at {position}");
        }
        (counts[0], counts[1], blocks.kept.len())
    }

    #[test]
    fn one_consumer_waits_only_for_its_first_two_reads_and_leaves_no_blocks() {
        let position = |step| step * (LENGTH - 20_000) + step % 2 * 9_000;
        assert_eq!(loads((0..50).map(|step| (1, position(step))), position(49) + LENGTH), (2, 48, 0));
    }

    #[test]
    fn a_consumer_with_uneven_steps_misses_its_block_once() {
        assert_eq!(loads((0..50).map(|step| (1, step * 190_000 - step / 5 * 60_000)), u64::MAX).0, 3);
    }

    #[test]
    fn ten_consumers_at_different_offsets_share_their_reads() {
        let reads = (0..50).flat_map(|step| (0..10).map(move |consumer| (1, step * LENGTH + consumer * 777)));
        assert_eq!(loads(reads, 51 * LENGTH), (25, 0, BLOCKS_MAX));
    }

    #[test]
    fn a_consumer_of_many_partitions_has_no_block_read_twice() {
        let (on_demand, ahead, kept) = loads((0..10).flat_map(|step| (0..40).map(move |file| (file, step * LENGTH))), u64::MAX);
        assert_eq!((on_demand + ahead - kept, kept), (400, BLOCKS_MAX));
    }
}
