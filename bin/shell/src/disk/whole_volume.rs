//! [`WholeVolume`]: makes many files durable with one `syncfs`, which is several times faster than one fsync for each.
//!
//! The broker replaces many fsyncs with one `syncfs` only on ext4 and XFS, from Linux 5.17 on. Elsewhere, `syncfs` may skip
//! files or hide write errors. Even on those systems it reports each error only once, and does not name the file. So after one
//! failed `syncfs`, the broker always fsyncs each file separately. A checkpoint of closed segments can't do that, and fails.
//!
//! One `syncfs` call can replace the fsyncs of many files, but it also waits for the dirty pages of other programs. So the
//! broker calls it only if the machine has few dirty pages: at most 64 KiB for each file that needs an fsync.

use crate::platform::{can_sync_file_system, sync_file_system, unwritten_kib};
use std::fs::File;
use std::io;
use std::path::Path;
use std::sync::{Mutex, PoisonError};

/// With fewer files, single fsyncs take only a few milliseconds.
pub const FILES_MIN: usize = 128;
/// KiB of unwritten data that the machine may have for each waiting file. A disk writes them in the time of one fsync.
const DIRTY_KIB_PER_FILE: usize = 64;

/// The file system of one data folder.
#[derive(Debug, Default)]
pub struct WholeVolume {
    /// A handle of the folder, while `syncfs` is safe.
    folder: Mutex<Option<File>>,
    was_safe: bool,
}

impl WholeVolume {
    /// Call this before the first write: `syncfs` reports the errors since then.
    pub fn of(folder: &Path) -> WholeVolume {
        let folder = File::open(folder).ok().filter(can_sync_file_system);
        WholeVolume { was_safe: folder.is_some(), folder: Mutex::new(folder) }
    }

    /// Makes all files and folders of the file system durable. False if the caller has to fsync them.
    pub fn sync(&self) -> bool {
        let mut folder = self.folder.lock().unwrap_or_else(PoisonError::into_inner);
        folder.take_if(|folder| !sync_file_system(folder));
        folder.is_some()
    }

    /// The same, but a failed `syncfs` is an error, also an earlier one.
    pub fn sync_or_fail(&self) -> io::Result<()> {
        if self.sync() || !self.was_safe { Ok(()) } else { Err(io::Error::other("its file system reports a failed write")) }
    }
}

/// Whether a checkpoint has many files with few bytes each. With more bytes, `syncfs` saves little time, and it fills the device's
/// queue, in which the journal's next frames then wait.
pub fn suits_checkpoint(files: usize, bytes: usize) -> bool {
    files >= FILES_MIN && bytes / 1024 <= files * DIRTY_KIB_PER_FILE
}

/// Whether `syncfs` would write little besides so many files.
pub fn is_cheap(files: usize) -> bool {
    is_cheap_beside(files, 0)
}

/// The same if these files have about `bytes` to write, and may have got as much again since.
pub fn is_cheap_beside(files: usize, bytes: usize) -> bool {
    unwritten_kib().is_some_and(|kib| kib <= (files * DIRTY_KIB_PER_FILE + 2 * bytes / 1024) as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_checkpoint_fsyncs_its_files_one_by_one_if_they_are_few_or_have_much_to_write() {
        assert_eq!([100, 1_000, 10_000].map(|files| suits_checkpoint(files, 128 << 20)), [false, false, true]);
        assert_eq!([100, 1_000].map(|files| suits_checkpoint(files, 1 << 20)), [false, true]);
    }

    #[test]
    fn after_a_failed_syncfs_the_broker_never_uses_it_again() {
        // This file can't be fsynced.
        let volume = WholeVolume { folder: Mutex::new(File::open("/dev/null").ok()), was_safe: true };
        assert!(!volume.sync() && volume.folder.lock().expect("no test panics with it").is_none());
        assert!(volume.sync_or_fail().is_err() && WholeVolume::default().sync_or_fail().is_ok());
    }
}
