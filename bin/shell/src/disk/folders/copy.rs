//! Copies the files of a log to another data folder. It copies in several passes, because the broker keeps writing to the log.
//!
//! A log's files normally only grow, so each pass of the copy adds only their new bytes, without comparing content. If the broker
//! has truncated or replaced a file since the previous pass, the caller marks it as stale. The pass then copies that whole file
//! again.

use crate::disk::layout::entries;
use crate::disk::room::volume_of;
use crate::disk::{ignore_missing, sync_folder};
use ottla_core::sorted::SortedSet;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

/// Bytes of one read and write.
const CHUNK_BYTES: usize = 1024 * 1024;
/// Bytes between two fsyncs. A long fsync would delay those of the folder's other logs.
const SYNC_BYTES: u64 = 8 * 1024 * 1024;

/// The progress and the throttle of a copy. The broker's thread shares them.
#[derive(Debug, Default)]
pub(super) struct Progress {
    /// Bytes that have arrived.
    pub bytes: AtomicU64,
    /// The throttle.
    pub bytes_per_second: AtomicU64,
    pub is_cancelled: AtomicBool,
}

/// One pass over all files.
#[derive(Debug)]
pub(super) struct Pass {
    pub from: PathBuf,
    pub to: PathBuf,
    /// Names of the files that the broker has truncated, deleted or replaced since the last pass began. `None` for the first pass.
    pub stale: Option<SortedSet<String>>,
    /// Bytes that stay free in the new folder. Without any, its own replicas would go offline.
    pub reserve: u64,
    pub progress: Arc<Progress>,
}

impl Pass {
    /// Copies and fsyncs what the files have now. Returns the bytes by which they have grown meanwhile.
    pub fn run(&self) -> io::Result<u64> {
        fs::create_dir_all(&self.to)?;
        // The folder says that the move goes on after a power cut.
        self.to.ancestors().skip(1).take(3).try_for_each(sync_folder)?;
        let mut arrived = 0;
        for (name, copy, _) in entries(&self.to)? {
            if self.stale.as_ref().is_none_or(|stale| stale.contains(&name)) {
                fs::remove_file(copy)?;
            } else {
                arrived += length_of(&copy);
            }
        }
        self.progress.bytes.store(arrived, Ordering::Relaxed);
        let mut buffer = vec![0; CHUNK_BYTES];
        for (name, path, _) in entries(&self.from)? {
            // A file that the broker has just deleted is stale in the next pass.
            ignore_missing(self.copy(&path, &self.to.join(name), &mut buffer))?;
        }
        sync_folder(&self.to)?;
        let behind = |(name, path, _): &(String, PathBuf, bool)| length_of(path).saturating_sub(length_of(&self.to.join(name)));
        Ok(entries(&self.from)?.iter().map(behind).sum())
    }

    /// The last pass, while the log does not change. Fails unless both folders then have the same names and lengths.
    pub fn run_last(&self) -> io::Result<()> {
        self.run()?;
        let listed = |folder| -> io::Result<Vec<(String, u64)>> {
            entries(folder)?.into_iter().map(|(name, path, _)| Ok((name, fs::metadata(path)?.len()))).collect()
        };
        if listed(&self.from)? == listed(&self.to)? { Ok(()) } else { Err(io::Error::other("the copy differs from the log")) }
    }

    fn copy(&self, from: &Path, to: &Path, buffer: &mut [u8]) -> io::Result<()> {
        if fs::metadata(to).is_ok_and(|copy| copy.len() >= length_of(from)) {
            return Ok(());
        }
        let (source, mut copy) = (File::open(from)?, OpenOptions::new().create(true).append(true).open(to)?);
        let (mut position, end) = (copy.metadata()?.len(), source.metadata()?.len());
        let (mut synced, mut due) = (position, Instant::now());
        while position < end {
            if self.progress.is_cancelled.load(Ordering::Relaxed) {
                return Err(io::ErrorKind::Interrupted.into());
            }
            if volume_of(&self.to).is_some_and(|volume| volume.usable_bytes < self.reserve.saturating_add(CHUNK_BYTES as u64)) {
                return Err(io::Error::other("the new folder is almost full"));
            }
            // A tenth of a second at most, so that a new throttle holds soon.
            let rate = self.progress.bytes_per_second.load(Ordering::Relaxed).max(10);
            let wanted = usize::try_from((rate / 10).min(end - position)).map_or(buffer.len(), |bytes| bytes.min(buffer.len()));
            let count = source.read_at(&mut buffer[..wanted], position)?;
            if count == 0 {
                break;
            }
            copy.write_all(&buffer[..count])?;
            position += count as u64;
            self.progress.bytes.fetch_add(count as u64, Ordering::Relaxed);
            if position - synced >= SYNC_BYTES {
                copy.sync_data()?;
                synced = position;
            }
            // A slow fsync leaves a credit, but only a short one.
            let earliest = Instant::now().checked_sub(Duration::from_millis(200)).unwrap_or(due);
            due = due.max(earliest) + Duration::from_nanos(count as u64 * 1_000_000_000 / rate);
            sleep(due.saturating_duration_since(Instant::now()));
        }
        copy.sync_data()
    }
}

/// 0 for a missing file.
fn length_of(path: &Path) -> u64 {
    fs::metadata(path).map_or(0, |file| file.len())
}
