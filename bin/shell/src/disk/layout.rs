//! [`Layout`]: the paths of a data folder. Maps each [`FileName`] to its path and back.
//!
//! `Layout` handles only the names of files, never their content, and ignores files with unknown names. The folder of a log may
//! be in any data folder of `log.dirs`; `links.rs` records in which one.
//!
//! ```text
//! <data folder>/meta/<n, 10 digits>.meta
//! <data folder>/<label>.<log>/<base offset, 20 digits>.<base index, 16 hex digits>.log
//! <data folder>/<label>.<log>/<base offset, 20 digits>.<base index, 16 hex digits>.copy
//! <data folder>/<label>.<log>/<base offset, 20 digits>.<index of the Compact entry, 16 hex digits>.archive.log
//! <data folder>/<label>.<log>/<base offset, 20 digits>.<index of the Compact entry, 16 hex digits>.<pass>.draft
//! <data folder>/<label>.<log>/<index, 16 hex digits>.producers     (.state in the controller's log)
//! ```

use super::parallel::in_parts;
use super::{Links, PathError, ignore_missing};
use ottla_core::disk::{FileName, Inventory};
use ottla_core::ids::{Index, LogId, Offset};
use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

/// Folder of the meta log.
pub const META: &str = "meta";

/// Ends the name of a file about producers.
const PRODUCERS: &str = "producers";
/// Ends the name of such a file in the controller's log, which has the cluster's state.
const STATE: &str = "state";

/// Ends the name of an archived file. Kafka's tools take a file for a segment if its name ends with `.log`.
const ARCHIVE: &str = "archive.log";
/// Ends the name of an archived file that is not complete, after the number of the pass.
const DRAFT: &str = "draft";

/// The paths of one data folder.
#[derive(Debug)]
pub struct Layout {
    root: PathBuf,
    /// Folder of each log; its first part is cosmetic and only the folder itself remembers it.
    logs: BTreeMap<LogId, PathBuf>,
}

impl Layout {
    /// Reads what the folder `root` has, and the logs that it links to.
    ///
    /// # Errors
    /// A folder can't be read, or two folders claim the same log.
    pub fn scan(root: &Path) -> io::Result<(Layout, Inventory)> {
        Layout::scan_without(root, &[])
    }

    /// The same without the further folders that have these ids. Their logs are offline.
    pub fn scan_without(root: &Path, failed: &[&str]) -> io::Result<(Layout, Inventory)> {
        let mut layout = Layout { root: root.to_path_buf(), logs: BTreeMap::new() };
        let mut inventory = Inventory::default();
        let (folders, linked) = (Links::of(root).folders()?, Links::of(root).logs()?);
        let mut own = Vec::new();
        for (name, path, is_folder) in entries(root)? {
            if is_folder && name == META {
                scan_files(&path, &mut inventory, parse_meta)?;
            } else if let Some(log_id) = parse_log(&name).filter(|log_id| is_folder && !linked.contains_key(log_id)) {
                own.push((log_id, path));
            }
        }
        let scan = |part: &[(LogId, PathBuf)]| -> io::Result<(Vec<bool>, Inventory)> {
            let mut found = Inventory::default();
            let are_logs = part.iter().map(|(log_id, path)| scan_own(*log_id, path, &mut found).map_err(PathError::at(path)));
            Ok((are_logs.collect::<io::Result<_>>()?, found))
        };
        let mut are_logs = Vec::with_capacity(own.len());
        for part in in_parts(&own, scan) {
            let (verdicts, found) = part?;
            are_logs.extend(verdicts);
            inventory.files.extend(found.files);
        }
        for ((log_id, path), _) in own.into_iter().zip(are_logs).filter(|(_, is_log)| *is_log) {
            if let Some(other) = layout.logs.insert(log_id, path) {
                let path = layout.logs[&log_id].display();
                return Err(io::Error::other(format!("{} and {path} are both log {log_id}", other.display())));
            }
        }
        for (log_id, link) in &linked {
            match folders.get(&link.folder_id) {
                None => inventory.lost.push(*log_id),
                Some(_) if failed.contains(&link.folder_id.as_str()) => inventory.offline.push(*log_id),
                Some(folder) => _ = layout.logs.insert(*log_id, folder.join(&link.name)),
            }
        }
        for (log_id, path) in layout.logs.iter().filter(|(log_id, _)| linked.contains_key(log_id)) {
            // After a power cut, the link of a new log may exist without its folder.
            let scanned = ignore_missing(scan_files(path, &mut inventory, |name| parse_log_file(*log_id, name)).map(drop));
            scanned.map_err(PathError::at(path))?;
        }
        inventory.logs = layout.logs.keys().chain(&inventory.offline).chain(&inventory.lost).copied().collect();
        inventory.logs.sort_unstable();
        inventory.files.sort_unstable();
        Ok((layout, inventory))
    }

    /// The part of a scanned layout that lies in one data folder.
    #[must_use]
    pub(super) fn part(&self, root: &Path) -> Layout {
        let here = self.logs.iter().filter(|(_, folder)| folder.parent() == Some(root));
        Layout { root: root.to_path_buf(), logs: here.map(|(log_id, folder)| (*log_id, folder.clone())).collect() }
    }

    /// All logs with their folders.
    pub fn logs(&self) -> impl ExactSizeIterator<Item = (LogId, &Path)> {
        self.logs.iter().map(|(log_id, folder)| (*log_id, folder.as_path()))
    }

    /// Takes over a log that has moved here.
    pub(super) fn adopt(&mut self, log_id: LogId, name: &str) {
        self.logs.insert(log_id, self.root.join(name));
    }

    /// The data folder.
    #[must_use]
    pub fn root(&self) -> &Path {
        &self.root
    }

    /// The folder of a known log.
    #[must_use]
    pub fn log_folder(&self, log_id: LogId) -> Option<&Path> {
        self.logs.get(&log_id).map(PathBuf::as_path)
    }

    /// The folder of a log, made known.
    pub fn add_log(&mut self, log_id: LogId, label: &str) -> PathBuf {
        // The copy has no spare capacity.
        self.logs.entry(log_id).or_insert_with(|| self.root.join(log_name(log_id, label)).as_path().into()).clone()
    }

    /// Forgets a log; its folder, if it has one.
    pub fn remove_log(&mut self, log_id: LogId) -> Option<PathBuf> {
        self.logs.remove(&log_id)
    }

    /// The path of a file; `None` when its log has no folder.
    #[must_use]
    pub fn path(&self, file: FileName) -> Option<PathBuf> {
        Some(match file.log_id() {
            None => self.root.join(META).join(file.base_name()),
            Some(log_id) => self.logs.get(&log_id)?.join(file.base_name()),
        })
    }
}

/// Adds the files whose names `parse` knows. Returns whether the folder is empty.
fn scan_files(folder: &Path, inventory: &mut Inventory, parse: impl Fn(&str) -> Option<FileName>) -> io::Result<bool> {
    let mut is_empty = true;
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        is_empty = false;
        if let Some(file) = entry.file_name().to_str().and_then(&parse) {
            let found = if entry.file_type()?.is_symlink() { fs::metadata(entry.path())? } else { entry.metadata()? };
            inventory.files.extend((!found.is_dir()).then_some((file, found.len())));
        }
    }
    Ok(is_empty)
}

/// Adds the files of a log. False if the folder only has the name of a log: it has files, but none of that log.
fn scan_own(log_id: LogId, folder: &Path, inventory: &mut Inventory) -> io::Result<bool> {
    let before = inventory.files.len();
    Ok(scan_files(folder, inventory, |name| parse_log_file(log_id, name))? || inventory.files.len() > before)
}

/// The folders in `root` that have the name of a partition's log, with their logs.
pub fn partitions_in(root: &Path) -> io::Result<Vec<(LogId, PathBuf)>> {
    let log_of = |name: &str| {
        name.rsplit_once('.')?.0.rsplit_once('-')?.1.parse::<u32>().ok()?;
        parse_log(name)
    };
    let folders = entries(root)?.into_iter().filter(|(.., is_folder)| *is_folder);
    Ok(folders.filter_map(|(name, path, _)| Some((log_of(&name)?, path))).collect())
}

/// Deletes the files of a log in a folder, and then the folder if it is empty. Other programs use such names too: `kafka-3.9`.
pub(super) fn remove_log_files(log_id: LogId, folder: &Path) -> io::Result<()> {
    for (name, path, is_folder) in entries(folder)? {
        if !is_folder && parse_log_file(log_id, &name).is_some() {
            fs::remove_file(path)?;
        }
    }
    // Without its own fsync, a folder that stays could get the files back after a power cut.
    let stays = |error: &io::Error| error.kind() == io::ErrorKind::DirectoryNotEmpty;
    fs::remove_dir(folder).or_else(|error| if stays(&error) { super::sync_folder(folder) } else { Err(error) })
}

/// The last part of the path of a log's folder.
pub(super) fn name_of(folder: &Path) -> String {
    folder.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

/// Names, paths and whether they are folders, in the order of names.
pub(super) fn entries(folder: &Path) -> io::Result<Vec<(String, PathBuf, bool)>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        if let Ok(name) = entry.file_name().into_string() {
            found.push((name, entry.path(), entry.file_type()?.is_dir()));
        }
    }
    found.sort_unstable_by(|one, other| one.0.cmp(&other.0));
    Ok(found)
}

/// The name of a new log's folder.
pub(super) fn log_name(log_id: LogId, label: &str) -> String {
    format!("{label}.{log_id}")
}

fn parse_meta(name: &str) -> Option<FileName> {
    let digits = name.strip_suffix(".meta").filter(|digits| digits.len() == 10)?;
    digits.parse().ok().map(FileName::Meta)
}

pub(super) fn parse_log(name: &str) -> Option<LogId> {
    name.rsplit_once('.')?.1.parse().ok().map(LogId)
}

fn parse_log_file(log_id: LogId, name: &str) -> Option<FileName> {
    let (stem, kind) = name.rsplit_once('.')?;
    let archived = |stem: &str, pass: u8| {
        parse_place(stem).map(|(base_offset, made_by)| FileName::Archive { log_id, base_offset, made_by, pass })
    };
    if let Some(stem) = name.strip_suffix(ARCHIVE) {
        return archived(stem.strip_suffix('.')?, 0);
    }
    match kind {
        DRAFT => stem.rsplit_once('.').and_then(|(stem, pass)| archived(stem, pass.parse().ok()?)),
        "log" => parse_place(stem).map(|(base_offset, base_index)| FileName::Segment { log_id, base_offset, base_index }),
        "idx" => parse_place(stem).map(|(base_offset, base_index)| FileName::Index { log_id, base_offset, base_index }),
        "copy" => parse_place(stem).map(|(base_offset, base_index)| FileName::Copy { log_id, base_offset, base_index }),
        PRODUCERS | STATE => parse_index(stem).map(|index| FileName::Producers { log_id, index }),
        _ => None,
    }
}

fn parse_place(stem: &str) -> Option<(Offset, Index)> {
    let (offset, index) = stem.split_once('.').filter(|(offset, _)| offset.len() == 20)?;
    Some((Offset(offset.parse().ok()?), parse_index(index)?))
}

fn parse_index(digits: &str) -> Option<Index> {
    u64::from_str_radix(digits, 16).ok().filter(|_| digits.len() == 16).map(Index)
}
