//! `ottla log replay`: copies the journals of a stopped broker into its segments, as a start does.

use crate::data_folder::lock;
use crate::disk::{Layout, Links, META, OnDamage, has_journal, replay_journal};
use std::io::{self, Write};
use std::path::Path;

/// Replays the journals of the first data folder, and of those that it links to. The error is a sentence.
pub(super) fn replay(first: &Path, on_damage: OnDamage, out: &mut impl Write) -> Result<(), String> {
    let shown = first.display();
    if !first.join(META).is_dir() {
        return Err(format!("{shown} is not the first data folder of a broker."));
    }
    let _lock = lock(first)?;
    let segments = replay_all(first, on_damage).map_err(|error| format!("{error}."))?;
    writeln!(out, "{shown}: replayed the records of {segments} segment(s)")
        .map_err(|error| format!("Nothing can be printed: {error}."))
}

/// The caller has locked the first folder.
pub(super) fn replay_all(first: &Path, on_damage: OnDamage) -> io::Result<usize> {
    let (layout, _) = Layout::scan(first)?;
    let roots = Links::of(first).folders()?.into_values().chain([first.to_path_buf()]);
    roots.filter(|root| has_journal(root)).map(|root| replay_journal(&layout, &root, on_damage)).sum()
}

/// Warns a reader of segments if a crash has left a journal in the data folder of `path`.
pub(super) fn warn_of_journal(path: &Path) {
    if let Some(root) = path.ancestors().take(3).find(|root| has_journal(root)) {
        eprintln!(
            "{} has a journal, so its segments may lack the newest records. If the broker has crashed, run `ottla log replay` first.",
            root.display()
        );
    }
}
