//! [`Ring`]: stores the broker's events, such as elections, for the console's timeline. It writes one event per line to a file
//! in the first data folder. When that file is full, the broker starts a new one, and keeps only the last full one.
//!
//! ```text
//! <data folder>/events.jsonl     the newer lines
//! <data folder>/events.jsonl.1   the older lines
//! ```
//! The broker never fsyncs the event files, and does not need them to recover its logs. A line that a crash has cut off stays in
//! the file, and the next event begins on a new line.
//!
//! Invariant: the current event file and the previous one together never exceed the size limit of the `Ring`.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::ops::ControlFlow;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

/// Bytes of one read. A longer line is no event, and a reader skips it.
const CHUNK_BYTES: usize = 64 * 1024;

/// The paths of the files.
#[derive(Clone, Debug)]
pub struct Ring {
    newer: PathBuf,
    older: PathBuf,
    file_bytes_max: u64,
}

/// The newer file, open for appending, with its length.
pub type Open = Option<(File, u64)>;

impl Ring {
    /// The ring of so many bytes in this folder.
    pub fn new(folder: &Path, bytes: u64) -> Ring {
        Ring { newer: folder.join("events.jsonl"), older: folder.join("events.jsonl.1"), file_bytes_max: bytes / 2 }
    }

    /// Appends a line with its line break. After an error, `open` is `None`.
    pub fn append(&self, open: &mut Open, line: &str) -> io::Result<()> {
        let (mut file, mut length) = open.take().map_or_else(|| self.open(), Ok)?;
        // One byte stays free, for the break after a torn line.
        if length + line.len() as u64 >= self.file_bytes_max {
            fs::rename(&self.newer, &self.older)?;
            (file, length) = self.open()?;
        }
        file.write_all(line.as_bytes())?;
        *open = Some((file, length + line.len() as u64));
        Ok(())
    }

    fn open(&self) -> io::Result<(File, u64)> {
        let mut file = OpenOptions::new().create(true).read(true).append(true).mode(0o600).open(&self.newer)?;
        let (mut length, mut last) = (file.metadata()?.len(), [b'\n']);
        if length > 0 {
            file.read_exact_at(&mut last, length - 1)?;
        }
        if last != [b'\n'] {
            file.write_all(b"\n")?;
            length += 1;
        }
        Ok((file, length))
    }

    /// Visits the lines, the newest first. If the ring turns meanwhile, lines come twice. An unreadable file has no lines.
    pub fn read_back(&self, mut visit: impl FnMut(&str) -> ControlFlow<()>) {
        let files = [File::open(&self.newer), File::open(&self.older)];
        let _ = files.iter().flatten().try_for_each(|file| self.read_file_back(file, &mut visit));
    }

    fn read_file_back(&self, file: &File, visit: &mut impl FnMut(&str) -> ControlFlow<()>) -> ControlFlow<()> {
        let mut end = file.metadata().map_or(0, |found| found.len());
        let (first, mut rest) = (end.saturating_sub(self.file_bytes_max), Vec::new());
        while end > first {
            let start = end.saturating_sub(CHUNK_BYTES as u64).max(first);
            let mut chunk = vec![0; usize::try_from(end - start).unwrap_or(CHUNK_BYTES)];
            if file.read_exact_at(&mut chunk, start).is_err() {
                break;
            }
            chunk.append(&mut rest);
            let mut lines = chunk.split(|byte| *byte == b'\n');
            if start > first {
                // The beginning of this line is in the next chunk.
                rest = lines.next().filter(|part| part.len() < CHUNK_BYTES).unwrap_or_default().to_vec();
            }
            lines.rev().filter_map(|line| str::from_utf8(line).ok()).try_for_each(&mut *visit)?;
            end = start;
        }
        ControlFlow::Continue(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scratch::Scratch;

    #[test]
    fn the_newest_lines_stay_within_the_size_and_come_back_in_order() {
        let folder = Scratch::new();
        let (ring, mut open) = (Ring::new(folder.path(), 400_000), None);
        (0..100_000).for_each(|number| ring.append(&mut open, &format!("{number:06}\n")).expect("written"));
        let mut read = Vec::new();
        ring.read_back(|line| {
            read.extend(line.parse::<u32>());
            ControlFlow::Continue(())
        });
        assert!(read.len() > 200_000 / 7 && read.len() <= 400_000 / 7, "{}", read.len());
        assert!(read.iter().copied().eq((0..100_000).rev().take(read.len())));
    }
}
