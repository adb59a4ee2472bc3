//! [`JournalFiles`]: creates, writes and deletes the files of a journal. All writes bypass the page cache, since only a start reads them.
//!
//! ```text
//! <data folder>/ottla-journal/0, 1       the two files
//! <data folder>/ottla-journal/ballast    space for the appends that wait in memory, in case another program fills the volume
//! <data folder>/ottla-journal-unused/    the same, while the broker creates or deletes them
//! ```

use crate::disk::flush::OtherSyncs;
use crate::disk::{ignore_missing, is_no_room, sync_folder};
use crate::platform::open_to_write_past_cache;
use ottla_journal::{BLOCK, Header, Rules, write_blank};
use rustix::fs::{FallocateFlags, fallocate};
use std::fs::{self, File};
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

const FOLDER: &str = "ottla-journal";
const UNUSED: &str = "ottla-journal-unused";
const BALLAST: &str = "ballast";
/// Blank sectors are written in pieces of this size, so that a frame waits for one piece at most.
const PIECE_BYTES: usize = 512 << 10;
/// The time between two attempts on a full volume.
const FULL_PAUSE: Duration = Duration::from_millis(100);

/// Memory for writes past the page cache.
#[derive(Debug, Default)]
pub(super) struct Buffer(Vec<u8>);

impl Buffer {
    pub fn aligned(&mut self, length: usize) -> &mut [u8] {
        self.0.resize(self.0.len().max(length + BLOCK), 0);
        let start = self.0.as_ptr().align_offset(BLOCK);
        &mut self.0[start..start + length]
    }
}

/// The journal's place in one data folder.
#[derive(Debug)]
pub(super) struct JournalFiles {
    root: PathBuf,
    /// The handles for frames. Chores open their own, because the kernel reports a failed write once for each handle.
    open: Mutex<Vec<File>>,
}

impl JournalFiles {
    pub fn new(root: &Path) -> JournalFiles {
        JournalFiles { root: root.to_path_buf(), open: Mutex::default() }
    }

    pub fn folder(&self) -> PathBuf {
        self.root.join(FOLDER)
    }

    pub fn path(&self, file: usize) -> PathBuf {
        self.folder().join(file.to_string())
    }

    pub fn create(&self, headers: [Header; 2]) -> io::Result<()> {
        let unused = self.root.join(UNUSED);
        let create = |header: Header| {
            let path = unused.join(header.file().to_string());
            File::create_new(&path)?;
            let file = open_to_write_past_cache(&path)?;
            write_header(&file, header)?;
            write_blanks(&file, header.file(), BLOCK..header.bytes).map(|()| file)
        };
        let create_both = || {
            fs::create_dir(&unused)?;
            let files = headers.into_iter().map(create).collect::<io::Result<_>>()?;
            sync_folder(&unused)?;
            fs::rename(&unused, self.folder()).map(|()| files)
        };
        *self.open.lock().unwrap_or_else(PoisonError::into_inner) =
            create_both().inspect_err(|_| _ = fs::remove_dir_all(&unused))?;
        self.keep_ballast(headers[0].bytes);
        // The journal exists now, so a lack of space is a failure like any other.
        sync_folder(&self.root).map_err(io::Error::other)
    }

    pub fn grow(&self, number: usize, range: Range<usize>) -> io::Result<()> {
        let (file, before) = (open_to_write_past_cache(&self.path(number))?, range.start as u64);
        write_blanks(&file, number, range).inspect_err(|_| _ = file.set_len(before))
    }

    pub fn write_frame(&self, number: usize, position: usize, sectors: &[u8], syncs: &OtherSyncs) -> io::Result<()> {
        let file = &self.open.lock().unwrap_or_else(PoisonError::into_inner)[number];
        syncs.journal(file, || self.with_room(|| file.write_all_at(sectors, position as u64)))
    }

    pub fn trim(&self, header: Header) -> io::Result<()> {
        let file = open_to_write_past_cache(&self.path(header.file()))?;
        self.with_room(|| write_header(&file, header))?;
        self.keep_ballast(header.bytes);
        file.sync_data()
    }

    /// Waits for space, which even a rename can need. A full volume is the usual reason for a deletion.
    pub fn delete(&self) -> io::Result<()> {
        self.with_room(|| self.try_delete())
    }

    /// Also completes a creation or deletion that a crash has interrupted.
    pub fn try_delete(&self) -> io::Result<()> {
        self.open.lock().unwrap_or_else(PoisonError::into_inner).clear();
        self.free_ballast();
        self.delete_unused()?;
        ignore_missing(fs::rename(self.folder(), self.root.join(UNUSED)))?;
        self.delete_unused()
    }

    fn delete_unused(&self) -> io::Result<()> {
        let unused = self.root.join(UNUSED);
        if !unused.try_exists()? {
            return Ok(());
        }
        // The name has to be durable first, or a power cut could bring the journal back without its files. A second fsync would
        // prove nothing, so a lack of space is a failure like any other.
        sync_folder(&self.root).map_err(io::Error::other)?;
        fs::remove_dir_all(unused)
    }

    /// Twice the waiting bytes, because each segment may need a further block. Not every file system can do this.
    fn keep_ballast(&self, file_bytes: usize) {
        if let Ok(file) = File::options().append(true).create(true).open(self.folder().join(BALLAST)) {
            let _ = fallocate(&file, FallocateFlags::empty(), 0, 2 * Rules::tail_bytes_max(file_bytes) as u64);
        }
    }

    /// False if there is none.
    pub fn free_ballast(&self) -> bool {
        fs::remove_file(self.folder().join(BALLAST)).is_ok()
    }

    /// A copy-on-write file system needs space even to overwrite a sector.
    fn with_room(&self, write: impl Fn() -> io::Result<()>) -> io::Result<()> {
        loop {
            match write() {
                Err(error) if is_no_room(&error) && self.free_ballast() => {}
                Err(error) if is_no_room(&error) => std::thread::sleep(FULL_PAUSE),
                written => return written,
            }
        }
    }
}

fn write_header(file: &File, header: Header) -> io::Result<()> {
    let mut buffer = Buffer::default();
    let block = buffer.aligned(BLOCK);
    header.write(block);
    file.write_all_at(block, 0)
}

fn write_blanks(file: &File, number: usize, range: Range<usize>) -> io::Result<()> {
    let mut buffer = Buffer::default();
    for position in range.clone().step_by(PIECE_BYTES) {
        let sectors = buffer.aligned(PIECE_BYTES.min(range.end - position));
        write_blank(number, position, sectors);
        file.write_all_at(sectors, position as u64)?;
    }
    file.sync_all()
}
