//! `ottla log repair`: repairs replicas whose Raft term (leader epoch) is too high to have come from real elections. In earlier
//! releases of Ottla, a program that posed as a broker could make a replica store such a term.
//!
//! `ottla log repair` replaces impossibly high Raft terms (leader epochs) in the data folders of stopped brokers.
//! `core/replica/src/raft/term_repair.rs` chooses the new terms, and this module does the reading and writing.

use crate::data_folder::lock;
use crate::disk::{FoundDisk, Layout, META, sync_folder};
use crate::entropy::entropy;
use ottla_core::raft::{RepairedTerms, TermRepair};
use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

/// Repairs the folders one after the other; the error is a sentence about the first one that can't be repaired.
pub(super) fn repair(folders: &[PathBuf], out: &mut impl Write) -> Result<(), String> {
    for folder in folders {
        let shown = folder.display();
        if !folder.join(META).is_dir() {
            return Err(format!("{shown} is no data folder of a broker."));
        }
        let _lock = lock(folder)?;
        if let Some(root) = super::replay::with_journals(folder).first() {
            return Err(format!("{shown} can't be repaired yet; run `ottla log replay {}` first.", root.display()));
        }
        let failed = |error: io::Error| format!("{shown} can't be repaired: {error}.");
        let told = match examine(folder).map_err(failed)? {
            None => format!("{shown}: nothing to repair"),
            Some((repaired, path)) => {
                write(&path, &repaired.data).map_err(failed)?;
                let line = |one: &ottla_core::raft::RepairedTerm| {
                    format!("{shown}: {} goes from term {} to term {}", one.label, one.from, one.to)
                };
                repaired.replicas.iter().map(line).collect::<Vec<_>>().join("\n")
            }
        };
        writeln!(out, "{told}").map_err(|error| format!("Nothing can be printed: {error}."))?;
    }
    Ok(())
}

/// The new meta log and its path; `None` if nothing is wrong.
fn examine(folder: &Path) -> io::Result<Option<(RepairedTerms, PathBuf)>> {
    let (layout, inventory) = Layout::scan(folder)?;
    let mut disk = FoundDisk::settle(&layout, &inventory)?;
    let [seed] = entropy()?;
    let mut repair = TermRepair::new(inventory, seed);
    let outcome = disk.recover(&mut repair, TermRepair::poll, TermRepair::read_done)?;
    outcome.map_err(|fatal| io::Error::other(fatal.to_string()))?;
    let Some(repaired) = repair.finish() else { return Ok(None) };
    let path = layout.path(repaired.file).expect("a meta file needs no folder of a log");
    Ok(Some((repaired, path)))
}

/// A file that is not whole does not count: until this is done, the earlier one does.
fn write(path: &Path, data: &[u8]) -> io::Result<()> {
    let mut file = File::create_new(path)?;
    file.write_all(data)?;
    file.sync_all()?;
    path.parent().map_or(Ok(()), sync_folder)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scratch::Scratch;
    use std::fs;

    fn told(folder: &Path) -> Result<String, String> {
        let mut out = Vec::new();
        repair(&[folder.to_path_buf()], &mut out)?;
        Ok(String::from_utf8(out).expect("text"))
    }

    #[test]
    fn a_folder_without_such_a_term_stays_as_it_is_and_another_one_is_refused() {
        let folder = Scratch::new();
        assert!(told(folder.path()).expect_err("empty").ends_with("is no data folder of a broker."));
        fs::create_dir(folder.path().join(META)).expect("writable");
        assert!(told(folder.path()).expect("a data folder").ends_with(": nothing to repair\n"));
        assert_eq!(fs::read_dir(folder.path().join(META)).expect("it is there").count(), 0);
        let _broker = lock(folder.path()).expect("nobody else");
        assert!(told(folder.path()).expect_err("a broker runs").contains("is in use by another process"));
    }
}
