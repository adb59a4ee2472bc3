//! Copies the journal that a crash has left into the segments, and then deletes it. An interrupted replay can simply run again.
//!
//! The replay compares with the disk itself and not with the page cache, which may have pages whose fsync has failed.

use super::files::JournalFiles;
use crate::disk::layout::{entries, parse_log};
use crate::disk::parallel::in_parts;
use crate::disk::{PathError, is_no_room, salvage};
use crate::platform::punch_hole;
use bytes::Bytes;
use ottla_core::mutant::Mutant;
use ottla_journal::{BLOCK, Damage, Replay, Rules, Run};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

/// The choice for a damaged journal.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OnDamage {
    /// Changes nothing, and fails.
    Refuse,
    /// Replays the intact frames.
    Skip,
}

/// The result of a replay.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Replayed {
    /// The segments that had records in the journal.
    pub segments: usize,
    /// The bytes that the replay wrote, because the segments lacked them or a part of them.
    pub restored_bytes: usize,
    /// Whether the journal was damaged.
    pub has_skipped_damage: bool,
}

/// Whether a data folder has a journal, so that its segments may lack their newest records.
#[must_use]
pub fn has_journal(root: &Path) -> bool {
    JournalFiles::new(root).folder().exists()
}

/// Replays the journal of the data folder `root`, which the caller has locked. `None` if it has no journal.
///
/// # Errors
/// The journal is damaged, or a file can't be read or written.
pub fn replay_journal(root: &Path, on_damage: OnDamage) -> io::Result<Option<Replayed>> {
    let files = JournalFiles::new(root);
    let exists = files.folder().try_exists().map_err(PathError::at(root))?;
    let replayed = exists.then(|| restore_all(root, &files, on_damage)).transpose()?;
    files.try_delete().map_err(unwritable(&files.folder())).map(|()| replayed)
}

fn restore_all(root: &Path, files: &JournalFiles, on_damage: OnDamage) -> io::Result<Replayed> {
    let replay = Replay::of([&read(&files.path(0))?, &read(&files.path(1))?], Mutant::None);
    if let Some(Damage { file, position }) = replay.damage.filter(|_| on_damage == OnDamage::Refuse) {
        let path = files.path(file);
        let fault = if path.exists() { format!("is damaged at byte {position}") } else { "is missing".to_owned() };
        let advice = format!(
            "{fault}, so acknowledged records may be lost here. If other brokers have in-sync replicas of all its partitions, treat \
             this disk as lost. Otherwise, `ottla log replay --skip-damage {}` goes on without the damaged parts",
            root.display()
        );
        return Err(PathError::with_text(&path, ErrorKind::InvalidData, advice));
    }
    files.free_ballast();
    let segments = segments_in(root, &replay).map_err(PathError::at(root))?;
    let restore_part = |part: &[(PathBuf, &[Run])]| -> io::Result<usize> {
        part.iter().map(|(path, runs)| restore(path, runs).map_err(unwritable(path))).sum()
    };
    let restored_bytes = in_parts(&segments, restore_part).into_iter().sum::<io::Result<_>>()?;
    Ok(Replayed { segments: segments.len(), restored_bytes, has_skipped_damage: replay.damage.is_some() })
}

/// Finds the segments by the names in `root` alone. The first folder's links may name another disk, or the original of a copy.
fn segments_in<'a>(root: &Path, replay: &'a Replay) -> io::Result<Vec<(PathBuf, &'a [Run])>> {
    let mut folders = BTreeMap::<_, Vec<PathBuf>>::new();
    for (name, path, _) in entries(root)? {
        folders.entry(parse_log(&name)).or_default().push(path);
    }
    let mut found = Vec::new();
    for (name, runs) in &replay.segments {
        for path in folders.get(&name.log_id()).into_iter().flatten().map(|folder| folder.join(name.base_name())) {
            match fs::metadata(&path) {
                Ok(_) => found.push((path, runs.as_slice())),
                // The folder is no log, or the segment's first append was not durable. Then the broker has counted no later one.
                Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {}
                Err(error) => return Err(error),
            }
        }
    }
    Ok(found)
}

fn unwritable(path: &Path) -> impl Fn(io::Error) -> io::Error {
    move |error| {
        let advice = if is_no_room(&error) { ". Free some space on its volume, but do not delete the journal" } else { "" };
        PathError::with_text(path, error.kind(), format!("can't be written in the replay of the journal: {error}{advice}"))
    }
}

/// A missing file is empty, and unreadable sectors have wrong bytes. Both are damage.
fn read(path: &Path) -> io::Result<Bytes> {
    let length = match fs::metadata(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Bytes::new()),
        found => found.map_err(PathError::at(path))?.len().min(Rules::BYTES_MAX as u64 / 2),
    };
    salvage::read(Some(path), 0, u32::try_from(length).map_err(io::Error::other)?).map_err(PathError::at(path))
}

/// Makes sure that the disk has these bytes of a segment. Returns how many it had to write.
fn restore(path: &Path, runs: &[Run]) -> io::Result<usize> {
    let file = File::options().write(true).open(path)?;
    // A new handle inherits a failed write-back that no fsync has reported. The comparison below finds the bytes that it lost.
    let _ = file.sync_data();
    let end_of = |run: &Run| run.position + run.data.len() as u64;
    let is_on_disk = |run: &Run| -> io::Result<bool> {
        let length = u32::try_from(run.data.len()).map_err(io::Error::other)?;
        Ok(file.metadata()?.len() >= end_of(run) && salvage::read(Some(path), run.position, length)? == run.data)
    };
    let mut written = Vec::new();
    for run in runs {
        if !is_on_disk(run)? {
            // After a failed write, ext4 goes on reading a new block as zeros, even if a second write succeeds. A fresh block works.
            let end =
                if file.metadata()?.len() <= end_of(run) { end_of(run).next_multiple_of(BLOCK as u64) } else { end_of(run) };
            punch_hole(&file, run.position..end);
            file.write_all_at(&run.data, run.position)?;
            written.push(run);
        }
    }
    file.sync_data()?;
    for run in &written {
        if !is_on_disk(run)? {
            return Err(io::Error::other("the disk does not keep the bytes; unmount the volume and mount it again"));
        }
    }
    Ok(written.iter().map(|run| run.data.len()).sum())
}
