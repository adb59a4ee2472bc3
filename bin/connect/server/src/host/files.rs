//! [`Folders`]: the only places where connectors read and write files. Each use follows the links of its path again.

use ottla_connect_runtime::{Access, Error, FilePart, Result};
use rustix::fs::{Mode, OFlags};
use std::fs::File;
use std::io::{self, ErrorKind, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};

pub struct Folders {
    /// The worker's setting that lists them.
    setting: &'static str,
    /// Without links.
    roots: Vec<PathBuf>,
    /// Files and folders that stay closed, even within a root.
    closed: Vec<PathBuf>,
}

impl Folders {
    pub fn new<'a>(setting: &'static str, roots: impl Iterator<Item = &'a str>, closed: Vec<PathBuf>) -> Result<Folders, String> {
        let real = |root: &str| {
            let real = Path::new(root).canonicalize().ok().filter(|real| real.is_dir());
            real.ok_or_else(|| format!("{setting} names {root:?}, which is no folder. Create it, or correct the setting"))
        };
        Ok(Folders { setting, roots: roots.map(real).collect::<Result<_, _>>()?, closed })
    }

    /// The real path of an allowed file, which need not exist. A relative path begins at the first folder.
    pub fn admit(&self, path: &str) -> Result<PathBuf> {
        let whole = self.roots.first().map(|root| root.join(path)).unwrap_or_default();
        let real = whole.canonicalize().ok().or_else(|| Some(whole.parent()?.canonicalize().ok()?.join(whole.file_name()?)));
        let real = real.filter(|real| self.roots.iter().any(|root| real.starts_with(root)) && !path.contains('\0'));
        let real = real.ok_or_else(|| self.outside(path))?;
        if self.closed.iter().any(|closed| real.starts_with(closed)) {
            return Err(Error::Fatal(format!("the file {path:?} has the worker's own settings or key; name another file")));
        }
        if real.symlink_metadata().is_ok_and(|found| !found.is_file()) {
            return Err(Error::Fatal(format!("{path:?} is a folder, a device or a broken link; name a regular file")));
        }
        Ok(real)
    }

    /// Also fails if the system would refuse the worker.
    pub fn check(&self, path: &str, access: Access) -> Result<()> {
        let real = self.admit(path)?;
        let mode = if access == Access::Read { rustix::fs::Access::READ_OK } else { rustix::fs::Access::WRITE_OK };
        let existing = real.parent().filter(|_| !real.exists()).unwrap_or(&real);
        let refused = |error| Error::Fatal(format!("the worker can't use {path:?}: {error}; change its permissions"));
        rustix::fs::access(existing, mode).map_err(refused)
    }

    pub fn read(&self, path: &str, offset: u64, bytes_max: usize) -> Result<Option<FilePart>> {
        let part = open(&self.admit(path)?, OFlags::RDONLY).and_then(|mut file| {
            let (file_bytes, mut bytes) = (file.metadata()?.len(), Vec::new());
            file.seek(SeekFrom::Start(offset.min(file_bytes)))?;
            file.take(file_bytes.saturating_sub(offset).min(bytes_max as u64)).read_to_end(&mut bytes)?;
            Ok(FilePart { bytes, file_bytes })
        });
        match part {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            part => part.map(Some).map_err(|error| Error::Outage(format!("the file {path:?} can't be read: {error}"))),
        }
    }

    pub fn append(&self, path: &str, bytes: &[u8]) -> Result<()> {
        let real = self.admit(path)?;
        let appended = open(&real, OFlags::WRONLY | OFlags::APPEND | OFlags::CREATE).and_then(|mut file| {
            // The name is durable before the first byte, so a crash in between can't make the next call skip this.
            if let (0, Some(folder)) = (file.metadata()?.len(), real.parent()) {
                File::open(folder)?.sync_all()?;
            }
            file.write_all(bytes)?;
            file.sync_data()
        });
        appended.map_err(|error| Error::Outage(format!("the file {path:?} can't be written: {error}")))
    }

    /// The words don't tell whether the file exists.
    fn outside(&self, path: &str) -> Error {
        let roots = Vec::from_iter(self.roots.iter().map(|root| root.display().to_string()));
        let roots = if roots.is_empty() { "none".to_owned() } else { roots.join(", ") };
        Error::Fatal(format!(
            "the file {path:?} is in no existing folder that the worker allows ({roots}); move it there, or add its folder to the \
             worker's {}",
            self.setting
        ))
    }
}

/// The flags guard against a link or a pipe that has taken the file's place since its check.
fn open(real: &Path, flags: OFlags) -> io::Result<File> {
    Ok(rustix::fs::open(real, flags | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC, Mode::from_raw_mode(0o666))?.into())
}
