//! [`DataFolders`]: opens all folders of `log.dirs`, and finds out which of them are new, offline or in the wrong place.
//!
//! A broker must not mistake an unmounted disk for a new one. So the first data folder of `log.dirs` lists the other data
//! folders (see `disk::links`). If a listed folder is missing or empty, the broker treats it as offline and does not format it.
//! The folder stays offline until its files are back, or until the operator declares it lost with `ottla log give-up`
//! ([`give_up`]).

use crate::configuration::id_text;
use crate::data_folder::{self, DataFolder, FIRST_ID, IN_USE, identity_of, identity_value};
use crate::disk::{FolderSpec, Layout, Links, OnDamage, PathError, partitions_in, replay_journal};
use crate::entropy::entropy;
use ottla_core::disk::Inventory;
use ottla_core::ids::BrokerId;
use slog::{Logger, info};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{fs, io};

const ID: &str = "directory.id";

/// The opened folders of a broker.
#[derive(Debug)]
pub struct DataFolders {
    /// The id of their cluster.
    pub cluster_id: String,
    /// The folders of `log.dirs`, then those that it no longer names but that have replicas.
    pub specs: Vec<FolderSpec>,
    /// A sentence for each offline folder.
    pub warnings: Vec<String>,
}

impl DataFolders {
    /// Opens the folders, and formats new ones. The ids of the cluster are those of [`DataFolder::open`].
    ///
    /// # Errors
    /// A sentence: the first or a new folder can't be used, or a folder belongs elsewhere.
    pub fn open(
        paths: &[PathBuf],
        broker: BrokerId,
        cluster_id: Option<&str>,
        fresh_cluster_id: &str,
    ) -> Result<DataFolders, String> {
        let (first, further) = paths.split_first().expect("the configuration has a folder");
        check_order(first, further)?;
        let DataFolder { cluster_id, lock } = DataFolder::open(first, broker, cluster_id, fresh_cluster_id, &random_id()?)?;
        let id = identity_value(first, ID).unwrap_or_default();
        let spec = FolderSpec { path: first.display().to_string(), root: first.clone(), id, lock: Some(lock) };
        let mut folders = DataFolders { cluster_id, specs: vec![spec], warnings: Vec::new() };
        let links = Links::of(first);
        let mut listed = links.folders().map_err(unusable(first))?;
        // Folders with an identity take their entries first, because their disks may have swapped paths.
        let found: Vec<_> = further.iter().map(|path| listed.remove_entry(&identity_value(path, ID)?)).collect();
        for (path, entry) in further.iter().zip(found) {
            match entry {
                Some((id, before)) => folders.reopen(path, id, &before)?,
                None => folders.open_unlisted(path, broker, &mut listed)?,
            }
        }
        let logs = links.logs().map_err(unusable(first))?;
        for (id, root) in listed {
            if logs.values().any(|link| link.folder_id == id) {
                folders.add_offline(&root, id, "log.dirs no longer names it; add it again");
            } else {
                links.forget_folder(&id).map_err(unusable(first))?;
            }
        }
        Ok(folders)
    }

    /// The first folder.
    #[must_use]
    pub fn first(&self) -> &Path {
        &self.specs[0].root
    }

    /// Keeps the first folder locked until the last thread of this process has ended. Otherwise the next broker could start while a
    /// disk thread of this one still truncates or deletes a file.
    pub fn lock_until_exit(&self) -> Result<(), String> {
        let second_handle = self.specs[0].lock.as_ref().map(fs::File::try_clone).transpose();
        second_handle
            .map(std::mem::forget)
            .map_err(|error| format!("The data folder {} can't be locked: {error}.", self.first().display()))
    }

    /// Reads the names and lengths of all files in the folders that are online.
    pub fn scan(&self) -> io::Result<(Layout, Inventory)> {
        let failed: Vec<&str> = self.specs.iter().filter(|spec| spec.lock.is_none()).map(|spec| spec.id.as_str()).collect();
        Layout::scan_without(self.first(), &failed)
    }

    /// Replays the journals that a crash has left, and then scans the folders.
    pub fn replay_and_scan(&self, log: &Logger) -> io::Result<(Layout, Inventory)> {
        for spec in self.specs.iter().filter(|spec| spec.lock.is_some()) {
            if let Some(replayed) = replay_journal(&spec.root, OnDamage::Refuse)? {
                info!(log, "the broker has replayed the journal of data folder {}", spec.path;
                    "restored_bytes" => replayed.restored_bytes, "segments" => replayed.segments);
            }
        }
        self.scan()
    }

    /// Takes the further folder offline in which an error happened.
    ///
    /// # Errors
    /// A sentence, if it is the first folder.
    pub fn blame(&mut self, error: &io::Error) -> Result<(), String> {
        let has_it =
            |spec: &FolderSpec| spec.lock.is_some() && PathError::path_of(error).is_some_and(|path| path.starts_with(&spec.root));
        let Some(place) = (1..self.specs.len()).find(|place| has_it(&self.specs[*place])) else {
            return Err(format!("The data folder {} can't be used: {error}.", self.first().display()));
        };
        self.specs[place].lock = None;
        self.warn(place, &error.to_string());
        Ok(())
    }

    fn reopen(&mut self, path: &Path, id: String, before: &Path) -> Result<(), String> {
        match data_folder::lock(path) {
            Ok(lock) => self.add(path, id, lock, Some(before)),
            Err(reason) if reason.ends_with(IN_USE) => Err(reason),
            Err(reason) => {
                self.add_offline(
                    path,
                    id,
                    reason.rsplit_once(" can't be locked: ").map_or("", |(_, why)| why.trim_end_matches('.')),
                );
                Ok(())
            }
        }
    }

    /// Opens a folder whose identity the first one does not list: it is new, or its disk is missing.
    fn open_unlisted(&mut self, path: &Path, broker: BrokerId, listed: &mut BTreeMap<String, PathBuf>) -> Result<(), String> {
        let root = absolute(path)?;
        if let Some((id, _)) = listed.extract_if(.., |_, known| *known == root).next() {
            let found =
                if identity_of(path).is_some() { "has another disk than before" } else { "is empty, missing or not readable" };
            self.add_offline(path, id, &format!("it {found}"));
            return Ok(());
        }
        fs::create_dir_all(path).map_err(unusable(path))?;
        let lock = data_folder::lock(path)?;
        if !partitions_in(path).map_err(unusable(path))?.is_empty() {
            let shown = path.display();
            return Err(format!(
                "The data folder {shown} has replicas that this broker no longer uses; empty it, or remove it from log.dirs."
            ));
        }
        // Always a new id: the links of lost logs may still have the one before.
        let id = random_id()?;
        data_folder::mark_as_one_of_several(self.first()).map_err(unusable(self.first()))?;
        data_folder::claim(path, broker, &self.cluster_id, &id, Some(&self.specs[0].id)).map_err(unusable(path))?;
        self.add(path, id, lock, None)
    }

    fn add(&mut self, path: &Path, id: String, lock: fs::File, before: Option<&Path>) -> Result<(), String> {
        let root = absolute(path)?;
        if before != Some(&root) {
            Links::of(self.first()).set_folder(&id, &root).map_err(unusable(self.first()))?;
        }
        self.specs.push(FolderSpec { path: path.display().to_string(), root, id, lock: Some(lock) });
        Ok(())
    }

    fn add_offline(&mut self, path: &Path, id: String, reason: &str) {
        self.specs.push(FolderSpec { path: path.display().to_string(), root: path.to_path_buf(), id, lock: None });
        self.warn(self.specs.len() - 1, reason);
    }

    fn warn(&mut self, place: usize, reason: &str) {
        let (first, path) = (&self.specs[0].path, &self.specs[place].path);
        self.warnings.push(format!(
            "the data folder {path} and its replicas are offline: {reason}. Repair that and restart the broker. Only if its data is gone for good, stop the broker and run \
             `ottla log give-up {first} {path}`"
        ));
    }
}

/// Refuses folders that belong to another first folder, or that lie in each other. It runs before any folder is formatted.
pub fn check_order(first: &Path, further: &[PathBuf]) -> Result<(), String> {
    let shown = first.display();
    if identity_value(first, FIRST_ID).is_some() {
        return Err(format!(
            "The data folder {shown} was not the first one of log.dirs before; put the folder that has `meta` first."
        ));
    }
    let mut roots = vec![absolute(first)?];
    for path in further {
        let (root, other) = (absolute(path)?, path.display());
        if roots.iter().any(|known| known.starts_with(&root) || root.starts_with(known)) {
            return Err(format!("The data folder {other} overlaps with another one of log.dirs; name each disk once."));
        }
        roots.push(root);
        match (identity_of(path), identity_value(path, FIRST_ID)) {
            (None, _) => {}
            (Some(_), None) => {
                return Err(format!("The data folder {other} was the first one of log.dirs before; put it first."));
            }
            (Some(_), owner) if owner == identity_value(first, ID) => {}
            (Some(_), Some(_)) => {
                return Err(format!(
                    "The data folder {other} belongs to another first folder than {shown}; check the first path in log.dirs and its mount. Only if that disk is lost, empty all folders."
                ));
            }
        }
    }
    Ok(())
}

/// Makes a stopped broker forget a further folder. Returns how many replicas it loses.
///
/// # Errors
/// A sentence: the broker runs, it has no such folder, or the folder is intact.
pub fn give_up(first: &Path, lost: &Path) -> Result<usize, String> {
    let (links, root) = (Links::of(first), absolute(lost)?);
    let listed = links.folders().map_err(unusable(first))?;
    let Some((id, _)) = listed.iter().find(|(_, known)| **known == root) else {
        return Err(format!(
            "{} is no further data folder of {}; name the first folder of log.dirs, then one that you have not given up yet.",
            lost.display(),
            first.display()
        ));
    };
    let _lock = data_folder::lock(first)?;
    if identity_value(lost, ID).as_ref() == Some(id) {
        return Err(format!("The data folder {} still has its data; to give it up, unmount or empty it first.", lost.display()));
    }
    let logs = links.logs().map_err(unusable(first))?;
    links.forget_folder(id).map_err(unusable(first))?;
    Ok(logs.into_values().filter(|link| link.folder_id == *id).count())
}

/// A new id for a folder or a cluster.
pub fn random_id() -> Result<String, String> {
    entropy().map(id_text).map_err(|error| format!("The system gives no randomness: {error}."))
}

/// Does not resolve symbolic links, so the path is the same whether or not its disk is mounted.
fn absolute(path: &Path) -> Result<PathBuf, String> {
    std::path::absolute(path).map(|path| path.components().collect()).map_err(unusable(path))
}

fn unusable(path: &Path) -> impl Fn(io::Error) -> String {
    move |error| format!("The data folder {} can't be used: {error}.", path.display())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scratch::Scratch;

    fn open(scratch: &Scratch, names: &[&str]) -> Result<DataFolders, String> {
        let paths: Vec<PathBuf> = names.iter().map(|name| scratch.path().join(name)).collect();
        DataFolders::open(&paths, BrokerId(1), None, "fresh")
    }

    #[test]
    fn folders_in_the_wrong_place_are_refused_before_any_is_formatted() {
        let scratch = Scratch::new();
        drop(open(&scratch, &["a", "b"]).expect("fresh"));
        for (names, sentence) in [
            (&["b", "a"][..], "was not the first one"),
            (&["new", "a"], "was the first one"),
            (&["new", "b"], "belongs to another first folder"),
            (&["a", "b", "b/"], "overlaps"),
            (&["a", "a/new"], "overlaps"),
        ] {
            let refused = open(&scratch, names).expect_err("the wrong place");
            assert!(refused.contains(sentence) && !scratch.path().join("new").exists(), "{names:?}: {refused}");
        }
        assert_eq!(identity_value(&scratch.path().join("a"), "format.version").as_deref(), Some("3"));
    }

    #[test]
    fn a_broker_that_has_stopped_keeps_its_lock_until_its_process_ends() {
        let scratch = Scratch::new();
        open(&scratch, &["a"]).expect("fresh").lock_until_exit().expect("a free handle");
        assert!(open(&scratch, &["a"]).expect_err("locked").contains(data_folder::IN_USE));
    }

    #[test]
    fn a_missing_folder_is_offline_until_it_is_back_or_given_up() {
        let scratch = Scratch::new();
        let [first, second, away] = ["a", "b", "away"].map(|name| scratch.path().join(name));
        let id = open(&scratch, &["a", "b"]).expect("fresh").specs[1].id.clone();
        assert!(give_up(&first, &second).expect_err("intact").contains("still has its data"));
        fs::rename(&second, &away).and_then(|()| fs::create_dir(&second)).expect("writable");
        assert_eq!((open(&scratch, &["a", "b"]).expect("it starts").warnings.len(), identity_of(&second)), (1, None));
        assert_eq!(open(&scratch, &["a", "away"]).expect("another mount point").specs[1].id, id);
        fs::create_dir(away.join("orders-0.7")).and_then(|()| fs::rename(&away, &second)).expect("writable");
        assert_eq!(give_up(&first, &away), Ok(0));
        assert!(open(&scratch, &["a", "b"]).expect_err("old replicas").contains("no longer uses"));
        fs::remove_dir(second.join("orders-0.7")).expect("writable");
        assert_ne!(open(&scratch, &["a", "b"]).expect("emptied").specs[1].id, id);
    }
}
