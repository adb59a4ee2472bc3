//! [`Folders`]: the fsyncs of folders that `object_store` leaves out.
//!
//! The library syncs only the folders that a write has created itself. Another thread, a failed write or a killed process may have
//! created one without that fsync. The library also syncs no deletion.

use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// At this number of durable folders, the store forgets them all.
const KNOWN_MAX: usize = 1_024;

/// The folders whose whole path is known to be durable.
#[derive(Default)]
pub(crate) struct Folders(Mutex<BTreeSet<PathBuf>>);

impl Folders {
    /// Makes the path from `root` to the folder of a written object durable.
    pub(crate) fn sync_written(&self, root: &Path, name: &str) -> io::Result<()> {
        let Some(folder) = folder_of(name).filter(|folder| !self.known().contains(*folder)) else { return Ok(()) };
        folder.ancestors().skip(1).try_for_each(|parent| File::open(root.join(parent))?.sync_all())?;
        let mut known = self.known();
        if known.len() >= KNOWN_MAX {
            known.clear();
        }
        known.insert(folder.to_path_buf());
        Ok(())
    }

    /// Makes deletions durable. Empty folders may have gone with their objects.
    pub(crate) fn sync_deleted(&self, root: &Path, names: &[String]) -> io::Result<()> {
        self.known().clear();
        let folders: BTreeSet<&Path> = names.iter().filter_map(|name| folder_of(name)).flat_map(Path::ancestors).collect();
        folders.into_iter().rev().try_for_each(|folder| match File::open(root.join(folder)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            opened => opened?.sync_all(),
        })
    }

    fn known(&self) -> MutexGuard<'_, BTreeSet<PathBuf>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn folder_of(name: &str) -> Option<&Path> {
    Path::new(name.trim_start_matches('/')).parent()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_is_known_only_after_its_fsync_and_within_a_limit() {
        let (folders, root) = (Folders::default(), std::env::temp_dir().join(format!("ottla-folders-{}", std::process::id())));
        assert!(folders.sync_written(&root, "a/b").is_err() && folders.known().is_empty());
        std::fs::create_dir(&root).unwrap();
        folders.known().extend((0..KNOWN_MAX).map(|number| PathBuf::from(number.to_string())));
        folders.sync_written(&root, "a/b").unwrap();
        assert_eq!(*folders.known(), BTreeSet::from([PathBuf::from("a")]));
        folders.sync_deleted(&root, &["a/b".to_string()]).unwrap();
        assert!(folders.known().is_empty());
        std::fs::remove_dir(&root).unwrap();
    }
}
