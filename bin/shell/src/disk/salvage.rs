//! Reads what is left of a damaged file of a log. Missing bytes come back as zeros, unreadable ones as [`UNREADABLE`]. The core's
//! checksums then find them, and it repairs them like any other damage.
//!
//! A sector counts as unreadable only after at least three reads have failed: of the whole range, of its block, and of itself.

use super::{FileDisk, Job, Trouble, ignore_missing};
use crate::platform::{drop_pages, open_past_cache, read_cached};
use bytes::Bytes;
use ottla_core::disk::FileName;
use ottla_core::ids::DiskId;
use rustix::io::Errno;
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt;
use std::path::Path;

/// Bytes to which `O_DIRECT` aligns positions, lengths and buffers. No disk has larger blocks.
pub(super) const BLOCK: usize = 4096;
/// No disk has smaller sectors.
const SECTOR: usize = 512;
/// Not zero, because the core truncates zeros at the end of a log without asking the other replicas.
pub(super) const UNREADABLE: u8 = 0xff;
/// A file that each data folder has.
pub(super) const LANDMARK: &str = "meta.properties";
/// So many inspections are remembered.
const RECENT: usize = 64;

impl FileDisk {
    /// The core inspects a place again and again if the disk has the right bytes, but its readers get wrong ones from a cache.
    pub(super) fn inspect(&mut self, id: DiskId, name: FileName, position: u64, length: u32) -> Result<(), Trouble> {
        let doubts_cache = self.inspected.contains(&(name, position));
        if doubts_cache {
            self.reads.forget(|other| other == name);
        }
        self.inspected.insert(0, (name, position));
        self.inspected.truncate(RECENT);
        self.hand(id, Job::Inspect { path: self.layout.path(name), position, length, doubts_cache })
    }
}

/// Drops a file from the page cache if that has other bytes than the disk.
pub(super) fn correct_cache(path: &Path, position: u64, on_disk: &[u8]) {
    let Ok(file) = File::open(path) else { return };
    let mut cached = vec![0; on_disk.len()];
    let count = read_cached(&file, position, &mut cached);
    if cached[..count] != on_disk[..count] {
        drop_pages(&file);
    }
}

/// Whether an error is about the stored bytes, and not about the process or its rights.
pub(super) fn is_damage(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::NotFound | ErrorKind::UnexpectedEof)
        || matches!(Errno::from_io_error(error), Some(Errno::IO | Errno::NODATA | Errno::ILSEQ | Errno::BADMSG))
}

/// Reads `length` bytes from the disk itself. `path` is `None` if the log has no folder.
pub(super) fn read(path: Option<&Path>, position: u64, length: u32) -> io::Result<Bytes> {
    let length = length as usize;
    let Some(path) = path else { return Ok(vec![0; length].into()) };
    match read_once(path, position, length) {
        Err(error) if is_damage(&error) => path.ancestors().nth(2).map_or(Ok(()), check_volume)?,
        read => return read,
    }
    match open_past_cache(path) {
        Ok(file) => read_from(&file, position, length),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(vec![0; length].into()),
        Err(error) => Err(error),
    }
}

fn read_once(path: &Path, position: u64, length: usize) -> io::Result<Bytes> {
    let file = open_past_cache(path)?;
    in_blocks(position, length, |blocks, at| read_up_to(&file, blocks, at).map(|count| blocks[count..].fill(0)))
}

/// Fails if a whole data folder is gone or unreadable. Its records are not lost then, and nobody should give them up.
fn check_volume(root: &Path) -> io::Result<()> {
    fs::read_dir(root)?.next().ok_or_else(|| io::Error::other("its data folder is empty"))??;
    ignore_missing(read_once(&root.join(LANDMARK), 0, 1).map(drop))
}

pub(super) fn read_from(file: &impl FileExt, position: u64, length: usize) -> io::Result<Bytes> {
    in_blocks(position, length, |blocks, at| fill(file, blocks, at, &[BLOCK, SECTOR]))
}

/// Has `read` fill an aligned buffer with the whole blocks around a range. Returns the range.
pub(super) fn in_blocks(position: u64, length: usize, read: impl FnOnce(&mut [u8], u64) -> io::Result<()>) -> io::Result<Bytes> {
    let before = usize::try_from(position % BLOCK as u64).map_err(io::Error::other)?;
    let size = (before + length).next_multiple_of(BLOCK);
    let mut buffer = vec![0; size + BLOCK];
    let start = buffer.as_ptr().align_offset(BLOCK);
    read(&mut buffer[start..start + size], position - before as u64)?;
    Ok(Bytes::from(buffer).slice(start + before..start + before + length))
}

/// Reads until the buffer is full or the file ends. Returns the number of bytes.
pub(super) fn read_up_to(file: &impl FileExt, buffer: &mut [u8], position: u64) -> io::Result<usize> {
    let mut read = 0;
    // Only the end of the file ends a read within a block.
    while read < buffer.len() && read.is_multiple_of(BLOCK) {
        match file.read_at(&mut buffer[read..], position + read as u64) {
            Ok(0) => break,
            Ok(count) => read += count,
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(read)
}

/// After an error, reads again in pieces of the first of these sizes.
fn fill(file: &impl FileExt, buffer: &mut [u8], position: u64, sizes: &[usize]) -> io::Result<()> {
    match (read_up_to(file, buffer, position), sizes) {
        (Ok(count), _) => buffer[count..].fill(0),
        // A disk with large sectors refuses this read with EINVAL.
        (Err(_), []) => buffer.fill(UNREADABLE),
        (Err(error), _) if !is_damage(&error) => return Err(error),
        (Err(_), [size, smaller @ ..]) => {
            for (piece, at) in buffer.chunks_mut(*size).zip((position..).step_by(*size)) {
                fill(file, piece, at, smaller)?;
            }
        }
    }
    Ok(())
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use std::cell::{Cell, RefCell};

    /// A file of ones whose sector at `bad` fails so many times, or until its block is replaced.
    pub struct Worn {
        pub bytes: RefCell<Vec<u8>>,
        bad: usize,
        failures: Cell<u32>,
    }

    impl Worn {
        pub fn new(length: usize, bad: usize, failures: u32) -> Worn {
            Worn { bytes: vec![1; length].into(), bad, failures: failures.into() }
        }

        pub fn truncate(&self, length: u64) {
            self.bytes.borrow_mut().truncate(usize::try_from(length).expect("small"));
            self.failures.update(|failures| if length <= self.bad as u64 { 0 } else { failures });
        }

        fn touch(&self) -> io::Result<()> {
            if self.failures.replace(self.failures.get().saturating_sub(1)) > 0 { Err(Errno::IO.into()) } else { Ok(()) }
        }
    }

    impl FileExt for Worn {
        fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
            let at = usize::try_from(position).expect("small");
            if (at..at + buffer.len()).contains(&self.bad) {
                buffer.fill(9);
                self.touch()?;
            }
            io::Read::read(&mut self.bytes.borrow().get(at..).unwrap_or_default(), buffer)
        }

        fn write_at(&self, data: &[u8], position: u64) -> io::Result<usize> {
            let (at, block) = (usize::try_from(position).expect("small"), self.bad / BLOCK * BLOCK);
            let (end, mut bytes) = (at + data.len(), self.bytes.borrow_mut());
            if at <= block && block + BLOCK <= end {
                self.failures.set(0);
            } else if at < block + BLOCK && block < end {
                self.touch()?;
            }
            let length = bytes.len().max(end);
            bytes.resize(length, 0);
            bytes[at..end].copy_from_slice(data);
            Ok(data.len())
        }
    }

    #[test]
    fn only_a_sector_that_keeps_failing_and_the_missing_end_are_lost() {
        let mut expected = [vec![1; 10_000], vec![0; 5_000]].concat();
        assert!(read_from(&Worn::new(10_000, 5_120, 2), 7, 14_993).expect("it is damage") == expected[7..]);
        expected[5_120..5_120 + SECTOR].fill(UNREADABLE);
        assert!(read_from(&Worn::new(10_000, 5_120, 3), 7, 14_993).expect("it is damage") == expected[7..]);
    }

    #[test]
    fn a_lack_of_handles_rights_or_memory_is_no_damage() {
        assert!(![Errno::MFILE, Errno::ACCESS, Errno::NOMEM].into_iter().any(|errno| is_damage(&errno.into())));
    }
}
