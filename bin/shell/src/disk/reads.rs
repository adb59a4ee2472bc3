//! [`Reads`]: serves consumers' reads from the page cache without another thread, and lets consumers of the same records share
//! one read.
//!
//! The broker's main loop reads records itself only if they are in the page cache; otherwise a thread pool reads them. The pool
//! also takes over once the loop has read [`ROUND_BYTES`] in one iteration, so that consumers do not delay producers.
//!
//! When two recent reads of a file mostly overlap, the broker assumes that several consumers are reading the same records. It
//! then reads larger blocks of that file, checks their CRCs once, and caches them for a second. For a single consumer the broker
//! caches nothing, because reusing one buffer for each read is faster.
//!
//! Invariants: the file blocks that the broker caches for consumers take at most about [`BLOCKS_BYTES_MAX`] of memory. The
//! cache never returns stale bytes after a file is truncated, deleted or renamed. A Fetch response holds on to buffers of at
//! most four times its own size.

use crate::platform::read_cached;
pub use crate::platform::{open_cached, read_ahead};
use bytes::{Bytes, BytesMut};
use ottla_core::disk::{FileName, ReadBytes};
use ottla_core::log::CheckedBlock;
use std::collections::VecDeque;
use std::fs::File;
use std::ops::Range;
use std::time::{Duration, Instant};

/// Bytes that one pass of the main loop reads itself, plus one read.
const ROUND_BYTES: usize = 2 << 20;
/// The largest read on the caller's thread.
const READ_BYTES_MAX: usize = 4 << 20;
/// Smaller reads are neither remembered nor shared.
const SHARED_BYTES_MIN: usize = 32 << 10;
/// A shared block is this many times as long as the read that loads it.
const READS_PER_BLOCK: usize = 3;
const BLOCKS_BYTES_MAX: usize = 64 << 20;
/// So many recent reads are remembered, and so many buffers are kept for reuse.
const RECENT_MAX: usize = 64;
const SPARE_MAX: usize = 4;
/// How long blocks and buffers stay after the last read.
const KEEP: Duration = Duration::from_secs(1);

/// The recent reads of one data folder.
#[derive(Debug, Default)]
pub struct Reads {
    /// Oldest first, each with whether it repeated another one.
    recent: VecDeque<(FileName, Range<u64>, bool)>,
    /// Oldest first, each with its position.
    blocks: VecDeque<(FileName, u64, CheckedBlock)>,
    /// Buffers of earlier reads, which are free again when their responses are written.
    spare: VecDeque<Bytes>,
    round_bytes: usize,
    used_at: Option<Instant>,
}

impl Reads {
    /// Exactly `length` bytes, if they can be had without waiting. Calls `open` only if no block has them. Reads nothing beyond
    /// `records_end`.
    pub fn at_once<F: AsRef<File>>(
        &mut self,
        name: FileName,
        position: u64,
        length: usize,
        records_end: u64,
        open: impl FnOnce() -> Option<F>,
    ) -> Option<ReadBytes> {
        self.used_at = Some(Instant::now());
        let available = usize::try_from(records_end.saturating_sub(position)).unwrap_or(usize::MAX);
        let is_shared = length >= SHARED_BYTES_MIN && self.note(name, position..position + length as u64);
        if let Some(data) = self.kept(name, position, length) {
            return Some(data);
        }
        if self.round_bytes >= ROUND_BYTES || length > READ_BYTES_MAX {
            return None;
        }
        let wanted = if is_shared { (READS_PER_BLOCK * length).min(READ_BYTES_MAX) } else { length };
        self.round_bytes += wanted.max(SHARED_BYTES_MIN);
        let file = open()?;
        let mut buffer = self.buffer(wanted);
        let count = read_cached(file.as_ref(), position, &mut buffer[..wanted.min(available)]);
        let buffer = buffer.freeze();
        if is_shared && count >= length {
            self.keep(name, position, buffer.slice(..count));
            return self.kept(name, position, length);
        }
        let data = (count >= length).then(|| buffer.slice(..length).into());
        if wanted >= SHARED_BYTES_MIN {
            self.spare.push_front(buffer);
            self.spare.truncate(SPARE_MAX);
        }
        data
    }

    /// Remembers a read. Returns whether several consumers have read its file recently.
    fn note(&mut self, name: FileName, range: Range<u64>) -> bool {
        let shared_bytes = |other: &Range<u64>| other.end.min(range.end).saturating_sub(other.start.max(range.start));
        let of_file = || self.recent.iter().filter(|(file, ..)| *file == name);
        let is_repeated = of_file().any(|(_, other, _)| 2 * shared_bytes(other) > range.end - range.start);
        let is_shared = is_repeated || of_file().any(|(.., is_repeated)| *is_repeated);
        self.recent.push_back((name, range, is_repeated));
        self.recent.drain(..self.recent.len().saturating_sub(RECENT_MAX));
        is_shared
    }

    fn kept(&self, name: FileName, position: u64, length: usize) -> Option<ReadBytes> {
        self.blocks.iter().rev().filter(|(file, ..)| *file == name).find_map(|(_, begin, block)| {
            let skip = usize::try_from(position.checked_sub(*begin)?).ok()?;
            block.read(skip..skip.checked_add(length)?)
        })
    }

    fn keep(&mut self, name: FileName, position: u64, block: Bytes) {
        self.blocks.push_back((name, position, CheckedBlock::new(block)));
        while self.blocks.len() * READ_BYTES_MAX > BLOCKS_BYTES_MAX {
            self.spare.extend(self.blocks.pop_front().map(|(.., block)| block.into_data()));
        }
        self.spare.drain(..self.spare.len().saturating_sub(SPARE_MAX));
    }

    /// A buffer of at least `length` bytes, and at most a quarter more. Clearing a new one would take as long as the read.
    fn buffer(&mut self, length: usize) -> BytesMut {
        let fits = |spare: &Bytes| spare.is_unique() && (length..=length + length / 4).contains(&spare.len());
        let spare = self.spare.iter().position(fits).and_then(|at| self.spare.remove(at)?.try_into_mut().ok());
        spare.unwrap_or_else(|| BytesMut::zeroed(length + length / 8))
    }

    /// Forgets the blocks of files that change.
    pub fn forget(&mut self, is_meant: impl Fn(FileName) -> bool) {
        self.blocks.retain(|(name, ..)| !is_meant(*name));
    }

    /// A pass of the main loop is over.
    pub fn end_round(&mut self) {
        self.round_bytes = 0;
    }

    /// Frees all memory if no consumer has read for a while.
    pub fn expire(&mut self) {
        if self.used_at.is_some_and(|at| at.elapsed() > KEEP) {
            *self = Reads::default();
        }
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;
    use crate::scratch::Scratch;
    use std::sync::Arc;

    const NAME: FileName = FileName::Meta(1);
    const LENGTH: usize = 100_000;

    /// Reads a file of 60 times [`LENGTH`] bytes from these positions, each in a round of its own. Returns the reads of the file,
    /// and the cache. `None` on a file system that can't read without waiting.
    fn reads_of(positions: impl Iterator<Item = usize>) -> Option<(usize, Reads)> {
        let folder = Scratch::new();
        let content: Vec<u8> = (0..60 * LENGTH).map(|at| (at % 251).to_le_bytes()[0]).collect();
        std::fs::write(folder.path().join("file"), &content).expect("writable");
        let file = Arc::new(File::open(folder.path().join("file")).expect("readable"));
        (read_cached(&file, 0, &mut [0]) == 1).then_some(())?;
        let (mut reads, mut count) = (Reads::default(), 0);
        for position in positions {
            let data = reads.at_once(NAME, position as u64, LENGTH, u64::MAX, || {
                count += 1;
                Some(file.clone())
            });
            assert!(data.as_ref().map(|read| &read.data()[..]) == Some(&content[position..position + LENGTH]), "at {position}");
            reads.end_round();
        }
        assert_eq!(reads.at_once(NAME, content.len() as u64 - 1, 2, u64::MAX, || Some(file.clone())), None, "the file ends");
        Some((count, reads))
    }

    #[test]
    fn ten_consumers_at_different_offsets_share_their_reads() {
        let positions = (0..50).flat_map(|step| (0..10).map(move |consumer| step * LENGTH + consumer * 777));
        let Some((count, mut reads)) = reads_of(positions) else { return };
        assert!(count <= 50, "{count} reads for 500 fetches");
        let read_again =
            |reads: &mut Reads| reads.at_once::<Arc<File>>(NAME, 49 * LENGTH as u64, LENGTH, u64::MAX, || None).is_some();
        assert!(read_again(&mut reads));
        reads.forget(|name| name == NAME);
        assert!(!read_again(&mut reads));
    }

    #[test]
    fn one_consumer_leaves_no_blocks_in_memory() {
        let Some((count, reads)) = reads_of((0..50).map(|step| step * (LENGTH - 999))) else { return };
        assert_eq!((count, reads.blocks.len(), reads.spare.len()), (50, 0, 1));
    }
}
