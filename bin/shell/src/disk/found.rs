//! [`FoundDisk`]: fsyncs the files of a data folder at startup, and reads them for log recovery.
//!
//! Log recovery bypasses the page cache when it reads batches that may not be durable. The reason is that Linux marks unwritten
//! pages as clean when an fsync fails. Reads still return these pages, and later fsyncs succeed without writing them, but a
//! power cut loses them. File names and lengths need no such care: a file system that fails to write them becomes read-only
//! until it is mounted again.
//!
//! The broker refuses to start if such a read fails with EIO, because that error has two possible causes. One is
//! an earlier failed write: some kernels then return EIO for the unwritten blocks until the volume is mounted again (seen with
//! ext4 on Linux 7.3). The other is a bad sector that holds acknowledged records, which the broker would lose if it truncated
//! the log there. In the durable part of a log, a bad sector is damage, which the broker repairs.

use super::parallel::in_parts;
use super::whole_volume::{FILES_MIN, WholeVolume, is_cheap};
use super::{Layout, Links, META, PathError, ignore_missing, read_exact, salvage, sync_folder};
use crate::platform::open_past_cache;
use bytes::Bytes;
use ottla_core::RecoveryStep;
use ottla_core::disk::{FileName, Inventory};
use ottla_core::error::Fatal;
use rustix::io::Errno;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

/// Startup reads the files of logs up to this size in advance, on several threads.
const SMALL_BYTES_MAX: u32 = 16 << 10;
/// Total bytes of those files.
const ALL_SMALL_BYTES_MAX: u64 = 64 << 20;

/// The files of the previous process.
#[derive(Debug)]
pub struct FoundDisk<'a> {
    layout: &'a Layout,
    /// The file that was read last, and whether past the page cache: it is read in pieces.
    open: Option<(FileName, bool, File)>,
    /// Small files as the page cache has them, ascending.
    small: Vec<(FileName, Bytes)>,
}

impl<'a> FoundDisk<'a> {
    /// Syncs all files and folders: after `kill -9` the last writes, names and lengths are in the page cache only.
    ///
    /// # Errors
    /// A file or folder can't be synced.
    pub fn settle(layout: &'a Layout, inventory: &Inventory) -> io::Result<FoundDisk<'a>> {
        let is_many = inventory.files.len() >= FILES_MIN && is_cheap(inventory.files.len());
        let mut synced: BTreeMap<&Path, bool> = BTreeMap::new();
        let mut unsynced = BTreeSet::new();
        for (log_id, folder) in layout.logs() {
            let root = folder.parent().unwrap_or(folder);
            if !*synced.entry(root).or_insert_with(|| is_many && WholeVolume::of(root).sync()) {
                unsynced.insert(log_id);
            }
        }
        for (name, _) in inventory.files.iter().filter(|(name, _)| name.log_id().is_none_or(|log_id| unsynced.contains(&log_id)))
        {
            if let Some(path) = layout.path(*name) {
                File::open(&path).and_then(|file| file.sync_all()).map_err(PathError::at(&path))?;
            }
        }
        for folder in unsynced.into_iter().filter_map(|log_id| layout.log_folder(log_id)) {
            ignore_missing(sync_folder(folder)).map_err(PathError::at(folder))?;
        }
        Links::of(layout.root()).sync()?;
        sync_folder(&layout.root().join(META))?;
        sync_folder(layout.root())?;
        Ok(FoundDisk { layout, open: None, small: read_small(layout, inventory) })
    }

    /// Reads all that a recovery of the core asks for, until it is complete. The inner error is damage that the recovery found.
    ///
    /// # Errors
    /// A file is missing, shorter or can't be read.
    pub fn recover<R>(
        &mut self,
        recovery: &mut R,
        poll: fn(&mut R) -> RecoveryStep,
        read_done: fn(&mut R, Bytes),
    ) -> io::Result<Result<(), Fatal>> {
        loop {
            match poll(recovery) {
                RecoveryStep::Read { file, position, length, is_from_disk } => {
                    read_done(recovery, self.read(file, position, length, is_from_disk)?);
                }
                RecoveryStep::Done => return Ok(Ok(())),
                RecoveryStep::Halt(fatal) => return Ok(Err(fatal)),
            }
        }
    }

    /// Reads exactly `length` bytes; past the page cache with `is_from_disk`.
    fn read(&mut self, name: FileName, position: u64, length: u32, is_from_disk: bool) -> io::Result<Bytes> {
        if !is_from_disk
            && let Ok(at) = self.small.binary_search_by_key(&name, |(file, _)| *file)
            && (position, u64::from(length)) == (0, self.small[at].1.len() as u64)
        {
            return Ok(std::mem::take(&mut self.small[at].1));
        }
        let (_, is_direct, file) = match self.open.take() {
            Some(open) if open.0 == name && open.1 == is_from_disk => self.open.insert(open),
            _ => {
                let path = self.path(name)?;
                let file = if is_from_disk { open_past_cache(&path) } else { File::open(&path) };
                self.open.insert((name, is_from_disk, file.map_err(PathError::at(&path))?))
            }
        };
        let read = if *is_direct { read_aligned(file, position, length) } else { read_exact(file, position, length) };
        read.or_else(|error| {
            let (path, is_durable) = (self.path(name)?, !is_from_disk && name.log_id().is_some());
            let rest =
                if is_durable && salvage::is_damage(&error) { salvage::read(Some(&path), position, length) } else { Err(error) };
            rest.map_err(|error| explained(&path, &error))
        })
    }

    fn path(&self, name: FileName) -> io::Result<PathBuf> {
        self.layout.path(name).ok_or_else(|| io::Error::other(format!("{name:?} has no folder")))
    }
}

/// Reads the small files of logs. Leaves out a file that fails: log recovery reads it again, and reports the error.
fn read_small(layout: &Layout, inventory: &Inventory) -> Vec<(FileName, Bytes)> {
    let small = inventory.files.iter().filter(|(name, length)| name.log_id().is_some() && *length <= SMALL_BYTES_MAX.into());
    let mut total = 0;
    let fits = |(_, length): &&(FileName, u64)| {
        total += length;
        total <= ALL_SMALL_BYTES_MAX
    };
    let read = |(name, length): &&(FileName, u64)| {
        Some((*name, read_exact(&File::open(layout.path(*name)?).ok()?, 0, u32::try_from(*length).ok()?).ok()?))
    };
    let chosen: Vec<_> = small.take_while(fits).collect();
    in_parts(&chosen, |part| part.iter().filter_map(read).collect::<Vec<_>>()).into_iter().flatten().collect()
}

/// The error of a read, with the file and with what the operator can do.
fn explained(path: &Path, error: &io::Error) -> io::Error {
    let advice = if Errno::from_io_error(error) == Some(Errno::IO) {
        ". If a write to this disk has failed before, unmount the volume and mount it again. If that does not help, replace the disk"
    } else {
        ""
    };
    PathError::with_text(path, error.kind(), format!("can't be read: {error}{advice}"))
}

/// Reads whole blocks around the range into an aligned buffer.
fn read_aligned(file: &File, position: u64, length: u32) -> io::Result<Bytes> {
    salvage::in_blocks(position, length as usize, |blocks, at| {
        let end = at + salvage::read_up_to(file, blocks, at)? as u64;
        if end < position + u64::from(length) { Err(io::ErrorKind::UnexpectedEof.into()) } else { Ok(()) }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scratch::Scratch;

    #[test]
    fn only_an_error_of_the_disk_gets_the_advice_to_mount_again() {
        let text = |errno: Errno| explained(Path::new("orders-0/0.log"), &errno.into()).to_string();
        assert!(text(Errno::IO).starts_with("orders-0/0.log can't be read") && text(Errno::IO).contains("mount it again"));
        assert!(!text(Errno::ACCESS).contains("mount"));
    }

    #[test]
    fn reads_past_the_page_cache_give_any_range() {
        let folder = Scratch::new();
        let path = folder.path().join("file");
        let data: Vec<u8> = (0..20_001_u32).map(|n| n.to_le_bytes()[0] ^ n.to_le_bytes()[1]).collect();
        std::fs::write(&path, &data).expect("writable");
        let file = open_past_cache(&path).expect("readable");
        for (from, to) in [(0, 1), (0, 20_001), (4_095, 4_097), (4_096, 8_192), (8_191, 20_001), (20_000, 20_001)] {
            let read = read_aligned(&file, from, u32::try_from(to - from).expect("small")).expect("it is there");
            let place = usize::try_from(from).expect("small")..usize::try_from(to).expect("small");
            assert!(read == data[place], "{from}..{to}");
        }
        assert_eq!(read_aligned(&file, 20_000, 2).expect_err("it ends").kind(), io::ErrorKind::UnexpectedEof);
    }
}
