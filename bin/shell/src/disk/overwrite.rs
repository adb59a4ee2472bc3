//! Writes the bytes of a repair over damaged ones, while the broker goes on reading the file and appending to it.
//!
//! The kernel reads a block before it changes a part of it, and that fails at a bad sector. The broker then writes the whole block,
//! which makes the disk replace the sector. The other bytes of that sector stay damaged, and the core repairs them next.

use super::room::{is_no_room, volume_of};
use super::salvage::{self, BLOCK, LANDMARK, is_damage};
use super::{FileDisk, Job, Trouble, sync_folder};
use crate::platform::open_past_cache;
use bytes::Bytes;
use ottla_core::disk::FileName;
use ottla_core::ids::DiskId;
use std::fs::{self, File, OpenOptions};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;
use std::{fmt, io};

/// The time between two attempts on a full volume.
const FULL_PAUSE: Duration = Duration::from_millis(100);

/// The files that the pool is overwriting.
#[derive(Debug, Default)]
pub(super) struct Overwrites(Vec<(FileName, Weak<Mutex<()>>)>);

impl Overwrites {
    /// If the file is being overwritten: the lock that keeps an append out of a block that is being replaced.
    #[inline]
    pub fn lock_of(&self, name: FileName) -> Option<Arc<Mutex<()>>> {
        self.0.iter().filter(|(file, _)| *file == name).find_map(|(_, lock)| lock.upgrade())
    }

    fn begin(&mut self, name: FileName) -> Arc<Mutex<()>> {
        let lock = self.lock_of(name).unwrap_or_default();
        self.0.retain(|(file, lock)| *file != name && lock.strong_count() > 0);
        self.0.push((name, Arc::downgrade(&lock)));
        lock
    }
}

/// A job of the pool.
pub(super) struct Overwrite {
    file: File,
    path: PathBuf,
    is_new: bool,
    position: u64,
    data: Bytes,
    lock: Arc<Mutex<()>>,
}

/// The text of a failure has this, so it leaves the records out.
impl fmt::Debug for Overwrite {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at byte {}", self.path.display(), self.position)
    }
}

impl FileDisk {
    pub(super) fn overwrite(&mut self, id: DiskId, name: FileName, position: u64, data: &Bytes) -> Result<(), Trouble> {
        let (path, end) = (self.path(name)?, position + data.len() as u64);
        let (file, length) = self.reopen(name, &path).map_err(|error| match is_no_room(&error) {
            true => Trouble::NoRoom,
            false => Trouble::Failed(format!("{} can't be repaired: {error}", path.display())),
        })?;
        if end > length && volume_of(self.layout.root()).is_some_and(|volume| volume.usable_bytes < data.len() as u64) {
            return Err(Trouble::NoRoom);
        }
        self.lengths.entry(name).and_modify(|length| *length = end.max(*length));
        let lock = self.overwrites.begin(name);
        self.hand(id, Job::Overwrite(Overwrite { file, path, is_new: length == 0, position, data: data.clone(), lock }))
    }

    /// Before an append: fills a log's file with zeros if it has lost its end or is missing. The core repairs them.
    pub(super) fn restore_length(&mut self, name: FileName, path: &Path, length: u64) -> io::Result<()> {
        let is_short = || fs::metadata(path).map_or_else(|error| error.kind() == io::ErrorKind::NotFound, |it| it.len() < length);
        if length > 0 && name.log_id().is_some() && is_short() && self.is_mounted() {
            self.reopen(name, path)?.0.set_len(length)?;
            path.ancestors().skip(1).take(2).try_for_each(sync_folder)?;
        }
        Ok(())
    }

    /// The mount point of a volume that has gone is empty.
    fn is_mounted(&self) -> bool {
        self.layout.root().join(LANDMARK).exists()
    }

    /// Opens the file that has this path now, and returns its length. The next append needs it, so the pool can't create it.
    fn reopen(&mut self, name: FileName, path: &Path) -> io::Result<(File, u64)> {
        if let Some(folder) = path.parent().filter(|it| !it.exists() && self.is_mounted()) {
            fs::create_dir(folder)?;
        }
        let file = OpenOptions::new().write(true).create(true).truncate(false).open(path)?;
        name.log_id().map_or(Ok(()), |log_id| self.preallocation.trim(log_id))?;
        self.reads.forget(|other| other == name);
        self.handles.lock().unwrap_or_else(PoisonError::into_inner).remove(name);
        file.metadata().map(|found| (file, found.len()))
    }
}

impl Overwrite {
    pub fn run(&self) -> io::Result<()> {
        let Overwrite { file, path, is_new, position, data, lock } = self;
        match file.write_all_at(data, *position) {
            Err(error) if is_damage(&error) => {
                let _no_appends = lock.lock().unwrap_or_else(PoisonError::into_inner);
                let (disk, length) = (open_past_cache(path)?, file.metadata()?.len());
                replace_blocks((&disk, file), length, |length| file.set_len(length), *position, data)?;
            }
            // A sparse file or a copy-on-write volume needs room. The core reads each repair back, and so tries again.
            Err(error) if is_no_room(&error) => std::thread::sleep(FULL_PAUSE),
            written => written?,
        }
        crate::trouble::before_fsync()?;
        file.sync_data()?;
        path.ancestors().skip(1).take(if *is_new { 2 } else { 0 }).try_for_each(sync_folder)
    }
}

/// Writes `data` into a file of `length` bytes, so that the kernel has to read nothing.
fn replace_blocks<F: FileExt>(
    (disk, file): (&F, &F),
    length: u64,
    truncate: impl FnOnce(u64) -> io::Result<()>,
    position: u64,
    data: &[u8],
) -> io::Result<()> {
    let (block, data_end) = (BLOCK as u64, position + data.len() as u64);
    let (start, end) = (position / block * block, data_end.next_multiple_of(block).min(length.max(data_end)));
    let kept = |from: u64, to: u64| salvage::read_from(disk, from, usize::try_from(to - from).map_err(io::Error::other)?);
    let mut blocks = [&kept(start, position)?[..], data, &kept(data_end, end)?[..]].concat();
    blocks.resize(blocks.len().next_multiple_of(BLOCK), 0);
    file.write_all_at(&blocks, start)?;
    if end.is_multiple_of(block) { Ok(()) } else { truncate(end) }
}

#[cfg(test)]
mod tests {
    use super::salvage::tests::Worn;
    use super::*;

    #[test]
    fn a_repair_that_covers_a_part_of_a_bad_sector_keeps_all_readable_bytes_and_the_length() {
        for (bad, at) in [(5_120, 5_500), (5_120, 4_900), (8_704, 9_000), (8_704, 8_000)] {
            let worn = Worn::new(10_000, bad, u32::MAX);
            assert!(worn.write_all_at(&[2; 300], at as u64).is_err());
            let truncate = |length| {
                worn.truncate(length);
                Ok(())
            };
            replace_blocks((&worn, &worn), 10_000, truncate, at as u64, &[2; 300]).expect("it reads nothing");
            let mut expected = vec![1; 10_000];
            expected[bad..bad + 512].fill(salvage::UNREADABLE);
            expected[at..at + 300].fill(2);
            assert!(*worn.bytes.borrow() == expected, "sector {bad}, repair at {at}");
        }
    }
}
