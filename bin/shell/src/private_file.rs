//! Writes files that only their owner may read. Each function fsyncs the file before it returns, so that the file survives a
//! power cut.

use crate::disk::sync_folder;
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

const PRIVATE_MODE: u32 = 0o600;
const PUBLIC_MODE: u32 = 0o644;

/// Creates a file.
///
/// # Errors
/// The file exists, or the system refuses it.
pub fn create(path: &Path, text: &str) -> io::Result<()> {
    write_new(path, text, PRIVATE_MODE)?;
    sync_folder_of(path)
}

/// Creates a file that belongs with private ones but has no secret, such as a certificate. All users may read it.
///
/// # Errors
/// The file exists, or the system refuses it.
pub fn create_public(path: &Path, text: &str) -> io::Result<()> {
    write_new(path, text, PUBLIC_MODE)?;
    sync_folder_of(path)
}

/// Creates or replaces a file in one step: a reader never sees half of it.
///
/// # Errors
/// The system refuses it.
pub fn replace(path: &Path, text: &str) -> io::Result<()> {
    let staged = path.with_added_extension("new");
    // A crash may have left this file. If it can't be removed, the next line fails.
    drop(fs::remove_file(&staged));
    write_new(&staged, text, PRIVATE_MODE)?;
    fs::rename(staged, path)?;
    sync_folder_of(path)
}

fn write_new(path: &Path, text: &str, mode: u32) -> io::Result<()> {
    let mut file = File::options().write(true).create_new(true).mode(mode).open(path)?;
    file.write_all(text.as_bytes())?;
    file.sync_all()
}

fn sync_folder_of(path: &Path) -> io::Result<()> {
    // The parent of a bare name is the empty path, which can't be opened.
    sync_folder(path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new(".")))
}
