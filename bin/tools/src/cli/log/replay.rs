//! `ottla log replay`: copies the journals of a stopped broker into its segments, as a start does.
//!
//! The command changes only the folders that the operator names, because the links in a copy of a first folder lead to the
//! original's disks.

use crate::data_folder::{identity_of, lock};
use crate::disk::{Links, OnDamage, Replayed, has_journal, replay_journal};
use std::io::Write;
use std::path::{Path, PathBuf};

/// Replays the journals of these data folders. The error is a sentence.
pub(super) fn replay(folders: &[PathBuf], on_damage: OnDamage, out: &mut impl Write) -> Result<(), String> {
    for folder in folders {
        let shown = folder.display();
        if identity_of(folder).is_none() {
            return Err(format!("{shown} is no data folder of a broker; name the folders of log.dirs."));
        }
        let _lock = lock(folder)?;
        let replayed = replay_journal(folder, on_damage).map_err(|error| format!("{error}."))?;
        writeln!(out, "{shown}: {}", describe(replayed)).map_err(|error| format!("Nothing can be printed: {error}."))?;
    }
    folders.iter().for_each(|folder| warn_of_journals(folder));
    Ok(())
}

fn describe(replayed: Option<Replayed>) -> String {
    let Some(Replayed { segments, restored_bytes, has_skipped_damage }) = replayed else {
        return "no journal, so there is nothing to replay".to_owned();
    };
    let advice =
        if has_skipped_damage { ". Damaged parts were skipped: start the broker, and run `ottla damage scrub`" } else { "" };
    format!("checked {segments} segment(s), restored {restored_bytes} bytes, and deleted the journal{advice}")
}

/// The data folders with a journal: the one that has `path`, and the further ones if `path` is a first folder.
pub(super) fn with_journals(path: &Path) -> Vec<PathBuf> {
    let path = path.canonicalize().unwrap_or_default();
    let further = Links::of(&path).folders().unwrap_or_default().into_values();
    path.ancestors().take(3).map(Path::to_path_buf).chain(further).filter(|root| has_journal(root)).collect()
}

/// Warns a reader of the segments at `path` that they may lag.
pub(super) fn warn_of_journals(path: &Path) {
    for root in with_journals(path) {
        let shown = root.display();
        eprintln!(
            "{shown} has a journal, so its segments may lack the newest records. If its broker is down, run `ottla log replay {shown}`."
        );
    }
}
