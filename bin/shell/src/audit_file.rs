//! [`AuditFile`]: writes the audit log to a file, and rotates that file when it is full. The full file gets the suffix `.1`,
//! the previous one `.2`, and so on. The broker keeps nine full files.

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

/// Bytes of one file.
pub const FILE_BYTES_MAX: u64 = 100 * 1024 * 1024;
/// Full files beside the present one.
const FULL_FILES_MAX: u32 = 9;

/// Appends whole lines.
#[derive(Debug)]
pub struct AuditFile {
    path: PathBuf,
    file: File,
    bytes: u64,
    bytes_max: u64,
}

impl AuditFile {
    /// Opens or creates the file, readable by its owner only.
    pub fn open(path: &Path, bytes_max: u64) -> io::Result<AuditFile> {
        let file = OpenOptions::new().create(true).append(true).mode(0o600).open(path)?;
        Ok(AuditFile { path: path.to_owned(), bytes: file.metadata()?.len(), file, bytes_max })
    }

    fn roll(&mut self) -> io::Result<()> {
        let name = |number: u32| if number == 0 { self.path.clone() } else { self.path.with_added_extension(number.to_string()) };
        for number in (0..FULL_FILES_MAX).rev().filter(|number| name(*number).is_file()) {
            std::fs::rename(name(number), name(number + 1))?;
        }
        *self = AuditFile::open(&self.path, self.bytes_max)?;
        Ok(())
    }
}

impl Write for AuditFile {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        // A pipe or a terminal has no size, and never rolls.
        if self.bytes >= self.bytes_max && self.file.metadata()?.is_file() && !self.path.is_symlink() {
            self.roll()?;
        }
        self.file.write_all(line)?;
        self.bytes += line.len() as u64;
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scratch::Scratch;

    #[test]
    fn the_newest_files_stay() {
        let folder = Scratch::new();
        let mut file = AuditFile::open(&folder.path().join("audit.log"), 3).expect("writable");
        (10..30).for_each(|number| file.write_all(format!("{number}\n").as_bytes()).expect("written"));
        let read = |name: &str| std::fs::read_to_string(folder.path().join(name)).ok();
        assert_eq!(
            [read("audit.log"), read("audit.log.9"), read("audit.log.10")],
            [Some("29\n".into()), Some("20\n".into()), None]
        );
    }
}
