//! [`WholeVolume`]: makes many files durable with one `syncfs`, which is several times faster than one fsync for each.
//!
//! The broker replaces many fsyncs with one `syncfs` only on ext4 and XFS, from Linux 5.17 on. Elsewhere, `syncfs` may skip
//! files or hide write errors. Even on those systems it reports each error only once, and does not name the file. So after one
//! failed `syncfs`, the broker always fsyncs each file separately.
//!
//! One `syncfs` call can replace the fsyncs of many files, but it also waits for the dirty pages of other programs. So the
//! broker calls it only if the machine has few dirty pages: at most 64 KiB for each file that needs an fsync.

use std::fs::{self, File};
use std::path::Path;
use std::sync::{Mutex, PoisonError};

/// With fewer files, single fsyncs take only a few milliseconds.
pub const FILES_MIN: usize = 128;
/// KiB of unwritten data that the machine may have for each waiting file. A disk writes them in the time of one fsync.
const DIRTY_KIB_PER_FILE: usize = 64;
/// The numbers by which the kernel names ext4 and XFS.
const FILE_SYSTEMS: [i64; 2] = [0xEF53, 0x5846_5342];

/// The file system of one data folder. It has a handle of the folder while `syncfs` is safe.
#[derive(Debug, Default)]
pub struct WholeVolume(Mutex<Option<File>>);

impl WholeVolume {
    /// Call this before the first write: `syncfs` reports the errors since then.
    pub fn of(folder: &Path) -> WholeVolume {
        let release = fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
        WholeVolume(Mutex::new(File::open(folder).ok().filter(|folder| reports_errors(&release) && is_known(folder))))
    }

    /// Makes all files and folders of the file system durable. False if the caller has to fsync them.
    pub fn sync(&self) -> bool {
        let mut folder = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        folder.take_if(|folder| !sync_file_system(folder));
        folder.is_some()
    }
}

/// Whether `syncfs` would write little besides so many files.
pub fn is_cheap(files: usize) -> bool {
    let memory = fs::read_to_string("/proc/meminfo").unwrap_or_default();
    unwritten_kib(&memory).is_some_and(|kib| kib <= files * DIRTY_KIB_PER_FILE)
}

/// Whether a kernel of this release passes on the errors of both data and journal.
fn reports_errors(release: &str) -> bool {
    let mut numbers = release.split(|c: char| !c.is_ascii_digit()).map(|number| number.parse::<u32>().unwrap_or(0));
    (numbers.next(), numbers.next()) >= (Some(5), Some(17))
}

fn unwritten_kib(memory: &str) -> Option<usize> {
    let kib =
        |name: &str| memory.lines().find_map(|line| line.strip_prefix(name)?.split_whitespace().next()?.parse::<usize>().ok());
    Some(kib("Dirty:")? + kib("Writeback:")?)
}

#[cfg(target_os = "linux")]
fn is_known(folder: &File) -> bool {
    rustix::fs::fstatfs(folder).is_ok_and(|found| FILE_SYSTEMS.iter().any(|known| i128::from(*known) == i128::from(found.f_type)))
}

#[cfg(target_os = "linux")]
fn sync_file_system(folder: &File) -> bool {
    // `syncfs` alone succeeds on a file system that an error has made read-only. And ext4 without a journal writes the lengths of
    // files after it has flushed the disk's cache. The fsync fails in the first case, and flushes again in the second.
    rustix::fs::syncfs(folder).is_ok() && folder.sync_all().is_ok()
}

#[cfg(not(target_os = "linux"))]
fn is_known(_: &File) -> bool {
    false
}

#[cfg(not(target_os = "linux"))]
fn sync_file_system(_: &File) -> bool {
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_kernel_that_reports_errors_gets_a_syncfs() {
        let releases = ["", "4.19.0-21", "5.15.0-91-generic", "5.17.1", "6.1.0", "10.0"];
        assert_eq!(releases.map(reports_errors), [false, false, false, true, true, true]);
        assert!(!WholeVolume::of(Path::new("/proc")).sync(), "the broker does not know this file system");
    }

    #[test]
    fn after_a_failed_syncfs_the_broker_never_uses_it_again() {
        // This file can't be fsynced.
        let volume = WholeVolume(Mutex::new(File::open("/dev/null").ok()));
        assert!(!volume.sync() && volume.0.lock().expect("no test panics with it").is_none());
    }

    #[test]
    fn unwritten_data_is_dirty_or_on_its_way() {
        assert_eq!(unwritten_kib("Cached: 9 kB\nDirty:   120 kB\nWriteback:  8 kB\nWritebackTmp: 1 kB\n"), Some(128));
        assert_eq!(unwritten_kib(""), None);
    }
}
