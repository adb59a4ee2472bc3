//! [`Preallocation`]: writes zeros beyond the end of busy segments, so that their fsyncs need not change the length of the file.
//!
//! An fsync after a small append writes the data and the new length. If the file is long enough already, it writes only the data,
//! and takes about a quarter less time. Large appends gain nothing, because the disk would write each byte twice.
//!
//! The broker cuts the zeros off before it begins the log's next segment, moves the log to another folder, or stops. It also cuts
//! them off when the segment is no longer busy. After a crash, log recovery takes them for a torn tail, and truncates them.
//!
//! Invariant: no append to a segment is reported as durable while the segment before it has zeros at its end on the disk. Otherwise
//! log recovery would end the log at these zeros. `flush` fsyncs that segment first. The core counts appends as durable only in
//! their order, so this covers all earlier segments.
//!
//! Source: `core/decisions/2026-12-26-the-disk-engine-follows-measurements.md`.

use ottla_core::disk::FileName;
use ottla_core::ids::LogId;
use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// A segment is busy if it gets this many small appends in a [`PERIOD`], each with a waiting client, and no other append
/// between them.
pub(super) const BUSY_APPENDS: u32 = 50;
pub(super) const PERIOD: Duration = Duration::from_secs(1);
pub(super) const SMALL_BYTES_MAX: u64 = 4 << 10;
/// Segments that the broker watches at a time.
const FILES_MAX: usize = 32;
/// Zeros that the broker adds at once.
pub(super) const STEP_BYTES: u64 = 256 << 10;
/// Bytes per write. Larger writes make the kernel use larger pages, which take longer to fsync.
static ZEROS: [u8; 16 << 10] = [0; _];

/// The segments of one data folder that get small appends.
#[derive(Debug)]
pub struct Preallocation {
    /// Each of them stays open, so there are at most `files_max`.
    files: BTreeMap<LogId, Watched>,
    files_max: usize,
    period_end: Instant,
    /// The log that another thread copies. The copy relies on files that only grow.
    moving: Option<LogId>,
}

#[derive(Debug)]
struct Watched {
    name: FileName,
    file: Arc<File>,
    /// Small appends in this period, and whether the last period had enough of them.
    appends: u32,
    was_busy: bool,
    /// The end of the records.
    length: u64,
    /// The file is not longer than this, or than `length`.
    zeros_end: u64,
}

impl Watched {
    fn trim(&self) -> io::Result<()> {
        if self.zeros_end > self.length { self.file.set_len(self.length) } else { Ok(()) }
    }
}

impl Preallocation {
    /// For a disk that keeps `handles_max` files open.
    pub fn new(handles_max: usize) -> Preallocation {
        let files_max = FILES_MAX.min(handles_max.div_ceil(4));
        Preallocation { files: BTreeMap::new(), files_max, period_end: Instant::now() + PERIOD, moving: None }
    }

    /// Call this before an append. Cuts the zeros off if the append goes to another segment of the same log.
    pub fn before_append(&mut self, name: FileName) -> io::Result<()> {
        let FileName::Segment { log_id, .. } = name else { return Ok(()) };
        if self.files.get(&log_id).is_some_and(|watched| watched.name != name) { self.trim(log_id) } else { Ok(()) }
    }

    /// Notes an append of `added` bytes that end at `length`. Adds zeros if the segment is busy and has none left.
    pub fn after_append(&mut self, name: FileName, file: &Arc<File>, length: u64, added: u64, is_awaited: bool) {
        let FileName::Segment { log_id, .. } = name else { return };
        let is_small = is_awaited && added <= SMALL_BYTES_MAX && self.moving != Some(log_id);
        if is_small && self.files.len() < self.files_max {
            let new = || Watched { name, file: file.clone(), appends: 0, was_busy: false, length, zeros_end: 0 };
            self.files.entry(log_id).or_insert_with(new);
        }
        let Some(watched) = self.files.get_mut(&log_id) else { return };
        watched.length = length;
        watched.appends = if is_small { watched.appends.saturating_add(1) } else { 0 };
        watched.was_busy &= is_small;
        if is_small && (watched.was_busy || watched.appends >= BUSY_APPENDS) && watched.zeros_end <= length {
            watched.zeros_end = length.next_multiple_of(ZEROS.len() as u64) + STEP_BYTES;
            // The next append meets the same error, and reports it.
            let _ = write_zeros(file, length, watched.zeros_end);
        }
    }

    /// Trims the segment of a log that another thread is about to copy, and adds no zeros to it until [`Preallocation::resume`].
    pub fn pause(&mut self, log_id: LogId) -> io::Result<()> {
        self.moving = Some(log_id);
        self.trim(log_id)
    }

    /// The copy has ended.
    pub fn resume(&mut self) {
        self.moving = None;
    }

    /// Cuts the zeros off a log's segment, and stops watching it. The new length is not durable yet.
    pub fn trim(&mut self, log_id: LogId) -> io::Result<()> {
        self.files.get(&log_id).map_or(Ok(()), Watched::trim)?;
        self.files.remove(&log_id);
        Ok(())
    }

    /// Stops watching segments that are about to be truncated, deleted or replaced.
    pub fn forget(&mut self, is_meant: impl Fn(FileName) -> bool) {
        self.files.retain(|_, watched| !is_meant(watched.name));
    }

    /// Cuts the zeros off all segments that are no longer busy, if a period has ended.
    pub fn expire(&mut self, now: impl FnOnce() -> Instant) {
        let Some(now) = (!self.files.is_empty()).then(now).filter(|now| *now >= self.period_end) else { return };
        self.period_end = now + PERIOD;
        self.files.retain(|_, watched| {
            watched.was_busy = std::mem::take(&mut watched.appends) >= BUSY_APPENDS;
            watched.was_busy || watched.trim().is_err()
        });
    }
}

impl Drop for Preallocation {
    fn drop(&mut self) {
        // If this fails, the next start cuts them off.
        self.files.values().for_each(|watched| _ = watched.trim());
    }
}

fn write_zeros(file: &File, mut position: u64, end: u64) -> io::Result<()> {
    while position < end {
        let within = usize::try_from(position % ZEROS.len() as u64).map_err(io::Error::other)?;
        file.write_all_at(&ZEROS[within..], position)?;
        position += (ZEROS.len() - within) as u64;
    }
    Ok(())
}
