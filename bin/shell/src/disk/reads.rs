//! [`Reads`]: decides which thread performs each read of a data folder.
//!
//! | read | thread that copies the bytes and checks their CRCs |
//! |---|---|
//! | small, in the page cache | the caller's, up to [`ROUND_BYTES`] in a round, because a wake-up would cost it more |
//! | any other in the page cache | a `read` thread, which also reads ahead of a consumer (`blocks.rs`) |
//! | not in the page cache | a `cold-read` thread, which yields to fsyncs (`read_gate.rs`) |
//! | for a replica that catches up | a `replica-read` thread, which does not yield, or the replica might stay behind for ever |
//!
//! On one or two cores, a `read` thread often has to wait for a core. So the caller also loads a block that no thread has begun.
//!
//! Invariant: a read never returns stale bytes after a file is truncated, repaired, deleted or renamed.

mod blocks;
mod buffers;
mod readers;
#[cfg(all(test, target_os = "linux"))]
mod tests;

use super::{FileDisk, Handles, Report, Trouble};
use crate::platform::{open_cached, read_cached};
use blocks::{BLOCK_BYTES_MAX, Blocks};
use bytes::Bytes;
use ottla_core::disk::{DiskStage, FileName, ReadBytes};
use ottla_core::ids::DiskId;
use readers::{Read, Readers, Source};
use std::io;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

/// Reads up to this size need no block.
const SMALL_BYTES_MAX: u32 = 128 << 10;
/// Bytes that one pass of the main loop reads itself, plus one read.
const ROUND_BYTES: u32 = 512 << 10;
/// The system calls of a read cost as much as a copy of so many bytes.
const CALL_BYTES: u32 = 8 << 10;
/// How long blocks and buffers stay after their last use.
const KEEP: Duration = Duration::from_secs(1);

/// The reads of one data folder.
#[derive(Debug)]
pub struct Reads {
    blocks: Blocks,
    readers: Readers,
    /// Whether the caller loads blocks too.
    has_few_cores: bool,
    round_bytes: u32,
    used_at: Option<Instant>,
}

impl Reads {
    /// Starts the threads.
    pub(super) fn start(report: &Report, handles: &Arc<Mutex<Handles>>) -> io::Result<Reads> {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let readers = Readers::start(report, handles, cores)?;
        Ok(Reads { blocks: Blocks::default(), readers, has_few_cores: cores <= 2, round_bytes: 0, used_at: None })
    }

    /// Forgets the blocks of files that change.
    pub fn forget(&mut self, is_meant: impl Fn(FileName) -> bool) {
        self.blocks.forget(is_meant);
    }

    /// A pass of the main loop is over.
    pub fn end_round(&mut self) {
        self.round_bytes = 0;
    }

    /// Frees all memory if no consumer has read for a while.
    pub fn expire(&mut self) {
        if self.used_at.take_if(|at| at.elapsed() > KEEP).is_some() {
            self.blocks = Blocks::default();
            self.readers.free_buffers();
        }
    }
}

impl FileDisk {
    /// Performs a read, or gives it to a thread. The file must have all bytes up to its entry in `lengths`.
    pub(super) fn read(&mut self, id: DiskId, name: FileName, position: u64, length: u32, is_cold: bool) -> Result<(), Trouble> {
        // During a repair, a block would keep the damaged bytes.
        let skips_cache = is_cold || self.overwrites.lock_of(name).is_some();
        if !skips_cache && let Some(data) = self.read_small(name, position, length) {
            self.report.all(std::iter::once((id, DiskStage::Read(data))));
            return Ok(());
        }
        let source = Source { name, path: self.path(name)?, _era: self.era.clone() };
        let (read, reads) = (Read { id, source, position, length, is_cold }, &mut self.reads);
        let now = *reads.used_at.insert(Instant::now());
        if skips_cache {
            return reads.readers.read_device(read);
        }
        // Later appends replace the zeros beyond the end, so no block may have them.
        let end = self.lengths.get(&name).copied().unwrap_or(u64::MAX);
        let (block, next) = reads.blocks.plan(name, read.range(), end, now);
        if reads.has_few_cores && reads.round_bytes < ROUND_BYTES && u64::from(length) <= BLOCK_BYTES_MAX {
            block.load(position, |range| {
                reads.round_bytes += length;
                reads.readers.read_here(&read.source, range)
            });
        }
        let ahead = next.map(|next| (read.source.clone(), block.clone(), next));
        match block.read(&read.range()) {
            Some(data) => self.report.all(std::iter::once((id, DiskStage::Read(data)))),
            None => reads.readers.read_cache(read, block)?,
        }
        ahead.map_or(Ok(()), |(source, previous, next)| reads.readers.read_ahead(source, previous, next))
    }

    fn read_small(&mut self, name: FileName, position: u64, length: u32) -> Option<ReadBytes> {
        (length <= SMALL_BYTES_MAX && self.reads.round_bytes < ROUND_BYTES).then_some(())?;
        self.reads.round_bytes += length + CALL_BYTES;
        let kept = self.handles.lock().unwrap_or_else(PoisonError::into_inner).get(name);
        let file = kept.or_else(|| open_cached(&self.layout.path(name)?).map(Arc::new))?;
        let mut data = vec![0; length as usize];
        (read_cached(&file, position, &mut data) == data.len()).then(|| Bytes::from(data).into())
    }
}
