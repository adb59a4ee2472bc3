//! Verifies the archives (the compacted part) of a log, and compares them between replicas.
//!
//! In the compacted part of a log, `ottla log verify` checks each batch's CRC. It also checks that the offsets ascend (gaps are
//! allowed) and end before the first uncompacted segment. Each replica compacts at its own pace, so the tool compares only
//! replicas that have compacted up to the same point. Those replicas must have the same batches. A file
//! must also have the length and the hashes in its index, if it has one.

use super::segments::{Batch, LogFiles, SegmentReader};
use ottla_core::ids::{Index, Offset};
use ottla_core::log::ArchiveCheck;
use std::collections::BTreeSet;
use std::path::PathBuf;

/// The archives of a log, compared between replicas.
#[derive(Default)]
pub(super) struct Archived {
    /// Batches of the largest archive.
    pub batches: u64,
    /// Offsets that fillers stand for.
    pub given_up: u64,
    /// Whether replicas have archives of different compactions.
    pub is_partial: bool,
    /// The first difference.
    pub difference: Option<String>,
}

/// Reads the archives of all replicas of a log. Each replica has the number of its folder. The error names damage.
pub(super) fn verify(replicas: &[(usize, &LogFiles)], folders: &[PathBuf]) -> Result<Archived, String> {
    // An unfinished archive is like no other.
    let kind = |(folder, files): &(usize, &LogFiles)| (files.archive.made_by, files.archive.is_unfinished.then_some(*folder));
    let compactions: BTreeSet<(Index, Option<usize>)> = replicas.iter().map(kind).collect();
    let mut archived = Archived { is_partial: compactions.len() > 1, ..Archived::default() };
    for (made_by, unfinished) in compactions {
        let same = replicas.iter().filter(|replica| kind(replica) == (made_by, unfinished));
        let mut cursors: Vec<(usize, Cursor<'_>)> = same.map(|(folder, files)| (*folder, Cursor::new(files))).collect();
        // A replica may have deleted old files already.
        let first = cursors.iter().map(|(_, cursor)| cursor.next_offset).max().unwrap_or_default();
        loop {
            let mut heads = Vec::new();
            for (folder, cursor) in &mut cursors {
                heads.push((*folder, cursor.next_from(first)?));
            }
            if heads.iter().all(|(_, head)| head.is_none()) {
                break;
            }
            let bytes = |at: usize| heads[at].1.as_ref().map(|batch| &batch.bytes);
            let other = (0..heads.len()).find(|at| bytes(*at) != bytes(0));
            if let Some(other) = other.filter(|_| archived.difference.is_none()) {
                let place = |at: usize| {
                    let (folder, head) = &heads[at];
                    let offset =
                        head.as_ref().map_or("no batch".to_owned(), |batch| format!("offset {}", batch.header.base_offset));
                    format!("{} has {offset}", folders[*folder].display())
                };
                let LogFiles { label, log_id, .. } = replicas[0].1;
                let places = format!("{}, {}", place(0), place(other));
                archived.difference = Some(format!("{label} log {log_id}: the archives of index {made_by} differ: {places}"));
            }
        }
        archived.given_up = cursors.iter().map(|(_, cursor)| cursor.given_up).fold(archived.given_up, u64::max);
        archived.batches = cursors.iter().map(|(_, cursor)| cursor.batches).chain([archived.batches]).max().unwrap_or(0);
    }
    Ok(archived)
}

/// The batches of an archive, one after the other, each checked.
struct Cursor<'a> {
    files: &'a LogFiles,
    /// Number of the next file to open.
    next_file: usize,
    reader: Option<SegmentReader>,
    check: Option<ArchiveCheck>,
    next_offset: Offset,
    batches: u64,
    given_up: u64,
}

impl<'a> Cursor<'a> {
    fn new(files: &'a LogFiles) -> Cursor<'a> {
        let next_offset = files.archive.files.first().map_or(Offset(0), |file| file.base_offset);
        Cursor { files, next_file: 0, reader: None, check: None, next_offset, batches: 0, given_up: 0 }
    }

    /// The next batch that begins at this offset or later; `None` at the end.
    fn next_from(&mut self, offset: Offset) -> Result<Option<Batch>, String> {
        loop {
            match self.next()? {
                Some(batch) if batch.header.base_offset < offset => {}
                found => return Ok(found),
            }
        }
    }

    fn next(&mut self) -> Result<Option<Batch>, String> {
        loop {
            let Some(mut reader) = self.reader.take() else {
                let Some(file) = self.files.archive.files.get(self.next_file) else { return Ok(None) };
                self.next_file += 1;
                let (reader, index) = (file.open()?, std::fs::read(file.path.with_extension("").with_extension("idx")));
                self.check = index.ok().and_then(|it| ArchiveCheck::new(it.into(), file.base_offset));
                if let Some(length) = self.check.as_ref().map(ArchiveCheck::length).filter(|length| *length != reader.left()) {
                    return Err(format!("{}: it has {} bytes, but its index says {length}", file.path.display(), reader.left()));
                }
                self.reader = Some(reader);
                continue;
            };
            let position = reader.position();
            let damage = |what: &str| {
                let path = &self.files.archive.files[self.next_file - 1].path;
                format!("{}: position {position} (offset {} or later): {what}", path.display(), self.next_offset)
            };
            let step = reader.next(&mut Vec::new()).map_err(|error| damage(&error.to_string()))?;
            let Some(batch) = step.map_err(|fault| damage(&fault.to_string()))? else { continue };
            let end = self.files.segments.first().map_or(Offset(i64::MAX), |segment| segment.base_offset);
            if batch.header.base_offset < self.next_offset || batch.header.offset_end() > end {
                return Err(damage(&format!("the base offset is {}", batch.header.base_offset)));
            }
            if self.check.as_mut().is_some_and(|check| !check.accept(&batch.bytes)) {
                return Err(damage("this batch or an earlier one has another offset, epoch or crc than the index says"));
            }
            self.next_offset = batch.header.offset_end();
            self.batches += 1;
            self.given_up += batch.given_up();
            self.reader = Some(reader);
            return Ok(Some(batch));
        }
    }
}
