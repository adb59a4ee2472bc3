//! Copies the journal that a crash has left into the segments, and then deletes it. An interrupted replay can simply run again.
//!
//! The replay compares with the disk itself and not with the page cache, which may have pages whose fsync has failed.

use super::files::JournalFiles;
use crate::disk::parallel::in_parts;
use crate::disk::{Layout, PathError, is_no_room, salvage};
use crate::platform::punch_hole;
use bytes::Bytes;
use ottla_core::mutant::Mutant;
use ottla_journal::{BLOCK, Damage, Replay, Rules, Run};
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt;
use std::path::Path;

/// The choice for a damaged journal.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OnDamage {
    /// Changes nothing, and fails.
    Refuse,
    /// Replays the intact frames.
    Skip,
}

/// Whether a data folder has a journal, so that its segments may lack their newest records.
#[must_use]
pub fn has_journal(root: &Path) -> bool {
    JournalFiles::new(root).folder().exists()
}

/// Replays the journal of the data folder `root`, which has some of the logs of `layout`. Returns the number of segments in it.
///
/// # Errors
/// The journal is damaged, or a file can't be read or written.
pub fn replay_journal(layout: &Layout, root: &Path, on_damage: OnDamage) -> io::Result<usize> {
    let files = JournalFiles::new(root);
    let mut count = 0;
    if files.folder().try_exists().map_err(PathError::at(root))? {
        let replay = Replay::of([&read(&files.path(0))?, &read(&files.path(1))?], Mutant::None);
        if let Some(Damage { file, position }) = replay.damage.filter(|_| on_damage == OnDamage::Refuse) {
            let advice = format!(
                "is damaged at byte {position}, so acknowledged records may be missing. If other brokers have replicas of all \
                 partitions, treat this disk as lost. Otherwise, `ottla log replay --skip-damage {}` keeps all that is intact",
                layout.root().display()
            );
            return Err(PathError::with_text(&files.path(file), ErrorKind::InvalidData, advice));
        }
        files.free_ballast();
        // While this folder was offline, the broker may have deleted a log, and created it again in another folder.
        let here = layout.part(root);
        let segments: Vec<_> = replay.segments.iter().filter_map(|(name, runs)| Some((here.path(*name)?, runs))).collect();
        let restored =
            in_parts(&segments, |part| part.iter().try_for_each(|(path, runs)| restore(path, runs).map_err(unwritable(path))));
        restored.into_iter().collect::<io::Result<()>>()?;
        count = segments.len();
    }
    files.delete().map_err(unwritable(&files.folder())).map(|()| count)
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

/// Makes sure that the disk has these bytes of a segment.
fn restore(path: &Path, runs: &[Run]) -> io::Result<()> {
    let file = match File::options().write(true).open(path) {
        // Its first append was not durable, so the broker has counted no later one.
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        opened => opened?,
    };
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
    for run in written {
        if !is_on_disk(run)? {
            return Err(io::Error::other("the disk does not keep the bytes. Unmount the volume and mount it again"));
        }
    }
    Ok(())
}
