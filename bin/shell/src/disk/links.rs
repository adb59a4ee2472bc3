//! [`Links`]: symbolic links in the first data folder. They record which of the other data folders holds each log.
//!
//! For each log outside the first data folder of `log.dirs`, a symbolic link in that first folder points to the log's
//! directory. So a starting broker knows which logs a data folder holds, even if it can't read that folder. To complete the
//! move of a log, the broker replaces the log's link atomically, and treats any other copy as a leftover. The first folder also
//! has one link to each other data folder, in its directory `folders`. If that link to a data folder is missing, the broker
//! treats all logs of that folder as lost.
//!
//! ```text
//! <first folder>/folders/<directory.id>  ->  path of a further folder
//! <first folder>/links/<label>.<log>     ->  ../folders/<directory.id>/<label>.<log>
//! ```

use super::layout::{entries, parse_log};
use super::{ignore_missing, sync_folder};
use ottla_core::ids::LogId;
use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

const FOLDERS: &str = "folders";
const LINKS: &str = "links";
/// A link before it replaces another one. Neither a log nor a folder has this name.
const STAGED: &str = "staged";

/// The links of a first folder.
#[derive(Debug, Clone)]
pub struct Links(PathBuf);

/// Where a log is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Link {
    /// The name of the log's folder.
    pub name: String,
    /// The id of the further folder.
    pub folder_id: String,
}

impl Links {
    /// The links in this first folder. It need not have any.
    #[must_use]
    pub fn of(first: &Path) -> Links {
        Links(first.to_path_buf())
    }

    /// The further folders with their last paths, by id.
    pub fn folders(&self) -> io::Result<BTreeMap<String, PathBuf>> {
        Ok(self.read(FOLDERS)?.into_iter().collect())
    }

    /// The logs in further folders.
    pub fn logs(&self) -> io::Result<BTreeMap<LogId, Link>> {
        let link = |(name, target): (String, PathBuf)| {
            let folder_id = target.parent()?.file_name()?.to_str()?.to_owned();
            Some((parse_log(&name)?, Link { name, folder_id }))
        };
        Ok(self.read(LINKS)?.into_iter().filter_map(link).collect())
    }

    /// The paths of the links of all logs, for tools that follow them.
    pub fn paths(&self) -> io::Result<Vec<PathBuf>> {
        Ok(self.logs()?.values().map(|link| self.0.join(LINKS).join(&link.name)).collect())
    }

    /// Notes the path of a further folder. Durable.
    pub fn set_folder(&self, id: &str, path: &Path) -> io::Result<()> {
        let folders = self.0.join(FOLDERS);
        fs::create_dir_all(&folders)?;
        fs::create_dir_all(self.0.join(LINKS))?;
        sync_folder(&self.0)?;
        stage(&folders, path)?;
        fs::rename(folders.join(STAGED), folders.join(id))?;
        sync_folder(&folders)
    }

    /// Forgets a further folder. Its logs are lost from now on. Durable.
    pub fn forget_folder(&self, id: &str) -> io::Result<()> {
        fs::remove_file(self.0.join(FOLDERS).join(id))?;
        sync_folder(&self.0.join(FOLDERS))
    }

    /// Adds the link of a new log.
    pub(super) fn add(&self, link: &Link) -> io::Result<()> {
        symlink(link.target(), self.0.join(LINKS).join(&link.name))
    }

    /// Prepares the link of a log that moves, so that [`Links::commit`] needs no free space.
    pub(super) fn stage(&self, link: &Link) -> io::Result<()> {
        stage(&self.0.join(LINKS), &link.target())
    }

    /// Makes the prepared link that of a log.
    pub(super) fn commit(&self, name: &str) -> io::Result<()> {
        fs::rename(self.0.join(LINKS).join(STAGED), self.0.join(LINKS).join(name))
    }

    /// Removes the link of a log.
    pub(super) fn remove(&self, name: &str) -> io::Result<()> {
        ignore_missing(fs::remove_file(self.0.join(LINKS).join(name)))
    }

    /// Makes the links of logs durable.
    pub(super) fn sync(&self) -> io::Result<()> {
        ignore_missing(sync_folder(&self.0.join(LINKS)))
    }

    /// Names and targets.
    fn read(&self, kind: &str) -> io::Result<Vec<(String, PathBuf)>> {
        let found = match entries(&self.0.join(kind)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            found => found?,
        };
        let read = |(name, path, _): (String, PathBuf, bool)| match fs::read_link(&path) {
            Ok(target) => Ok((name, target)),
            Err(error) => Err(io::Error::other(format!("{} must be a symbolic link: {error}", path.display()))),
        };
        found.into_iter().filter(|(name, ..)| name != STAGED).map(read).collect()
    }
}

impl Link {
    fn target(&self) -> PathBuf {
        Path::new("..").join(FOLDERS).join(&self.folder_id).join(&self.name)
    }
}

fn stage(folder: &Path, target: &Path) -> io::Result<()> {
    ignore_missing(fs::remove_file(folder.join(STAGED)))?;
    symlink(target, folder.join(STAGED))
}
