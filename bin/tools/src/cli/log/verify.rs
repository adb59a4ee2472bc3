//! `ottla log verify`: checks the segments of data folders, and compares replicas.
//!
//! In each log, `ottla log verify` checks that every batch has the right CRC, that offsets have no gaps, and that leader epochs
//! never decrease. Each segment must start at the offset in its name, where the previous one ended. Only the last segment may
//! end with an incomplete write (cut off, or zeros). That is no damage: the broker truncates it at the next start. After a power
//! cut, an earlier segment may still end with preallocated zeros. That is no damage either, if no batch is missing. The checks
//! for the compacted part of a log are in `archives.rs`.
//!
//! Given the data folders of several brokers, `ottla log verify` compares the replicas of each log. Each batch that two
//! replicas both have must be identical, but segment boundaries may differ. A lagging replica is no error. While the cluster
//! runs, the tool may report differences in batches that are not yet committed. It prints a line per log, then
//! `replicas equal: yes`, or `no` if replicas differ or are damaged. The JSON output is one object: `logs` has the result for
//! each log, and `whole` has the overall result.
//!
//! `ottla log verify` does not read the broker's file of Raft terms and votes (the meta log), because the broker checks that
//! file at each start. The tool needs little memory: it holds one batch per data folder at a time.

use super::archives::{self, Archived};
use super::segments::{Batch, Ending, LogFiles, SegmentReader, logs_of};
use crate::cli::output::{Cell, Format, Report, Section};
use crate::data_folder::cluster_id_of;
use ottla_core::ids::{Index, LeaderEpoch, LogId, Offset};
use ottla_core::record::{Continuity, HeaderFault, ScanFault};
use std::collections::BTreeSet;
use std::io::Write;
use std::path::PathBuf;

/// The result for a log.
struct Verdict {
    label: String,
    log_id: LogId,
    segments: usize,
    batches: u64,
    /// Of the longest replica.
    offset_end: Offset,
    last_epoch: LeaderEpoch,
    /// Folders that have the log.
    replicas: usize,
    is_different: bool,
    /// Where the shortest replica ends, if they don't all end at one place.
    shortest: Option<Offset>,
    torn_bytes: u64,
    zeros: u64,
    /// Offsets that fillers stand for.
    given_up: u64,
    archived: Archived,
}

const COLUMNS: &[&str] = &[
    "label",
    "log",
    "segments",
    "batches",
    "offset_end",
    "last_epoch",
    "replicas",
    "equal",
    "shortest_offset_end",
    "torn_bytes",
    "archived_batches",
];

/// Verifies the folders. The error is a sentence about the first damage or difference. A folder without a log is an error, too.
///
/// Prints a line per log as soon as it is checked. JSON is one object at the end, with all logs up to the damage.
pub(super) fn verify(folders: &[PathBuf], format: Format, out: &mut impl Write) -> Result<(), String> {
    let replicas: Vec<Vec<LogFiles>> = folders.iter().map(|folder| logs_of(folder)).collect::<Result<_, _>>()?;
    let is_empty = |logs: &Vec<LogFiles>| logs.iter().all(|files| files.segments.is_empty());
    if let Some(nothing) = replicas.iter().position(is_empty) {
        let folder = folders[nothing].display();
        return Err(format!("{folder}: contains no log; name the data folder of a broker, such as ottla-data/broker-1"));
    }
    check_distinct(folders)?;
    check_clusters(folders)?;
    let logs: BTreeSet<LogId> = replicas.iter().flatten().map(|files| files.log_id).collect();
    let mut judged = Section::new("logs", COLUMNS);
    let outcome = verify_logs(&logs, &replicas, folders, &mut |verdict| match format {
        Format::Table => print(out, &verdict.line(folders.len())),
        Format::Json => {
            judged.row(verdict.row(folders.len()));
            Ok(())
        }
    });
    let is_compared = folders.len() > 1;
    match format {
        Format::Table if is_compared => print(out, &format!("replicas equal: {}", if outcome.is_ok() { "yes" } else { "no" }))?,
        Format::Table => {}
        Format::Json => {
            let mut whole = Section::new("whole", &["damage", "replicas_equal"]);
            whole.row(vec![outcome.as_ref().err().cloned().into(), is_compared.then_some(outcome.is_ok()).into()]);
            let mut report = Report::default();
            report.add(judged);
            report.add(whole);
            print(out, report.render(Format::Json).trim_end())?;
        }
    }
    outcome
}

/// Refuses a folder that is named twice, because it always equals itself.
fn check_distinct(folders: &[PathBuf]) -> Result<(), String> {
    let mut seen = BTreeSet::new();
    match folders.iter().find(|folder| folder.canonicalize().is_ok_and(|real| !seen.insert(real))) {
        None => Ok(()),
        Some(folder) => Err(format!("{} is named twice; name the data folders of different brokers", folder.display())),
    }
}

/// Refuses folders of several clusters, whose logs always differ.
fn check_clusters(folders: &[PathBuf]) -> Result<(), String> {
    let mut known = folders.iter().filter_map(|folder| Some((folder.display(), cluster_id_of(folder)?)));
    let Some((first, cluster)) = known.next() else { return Ok(()) };
    match known.find(|(_, id)| *id != cluster) {
        None => Ok(()),
        Some((folder, other)) => {
            Err(format!("{first} belongs to cluster {cluster}, but {folder} to cluster {other}; name the folders of one cluster"))
        }
    }
}

/// Checks all logs up to the first damage. A difference does not end the check.
fn verify_logs(
    logs: &BTreeSet<LogId>,
    replicas: &[Vec<LogFiles>],
    folders: &[PathBuf],
    tell: &mut impl FnMut(Verdict) -> Result<(), String>,
) -> Result<(), String> {
    let mut difference = None;
    for log_id in logs {
        let of_log: Vec<(usize, &LogFiles)> = replicas
            .iter()
            .enumerate()
            .filter_map(|(at, logs)| Some((at, logs.iter().find(|files| files.log_id == *log_id)?)))
            .collect();
        let (verdict, found) = verify_log(&of_log, folders)?;
        tell(verdict)?;
        difference = difference.or(found);
    }
    difference.map_or(Ok(()), Err)
}

/// Compares all replicas of a log, and returns the first difference.
fn verify_log(replicas: &[(usize, &LogFiles)], folders: &[PathBuf]) -> Result<(Verdict, Option<String>), String> {
    let mut archived = archives::verify(replicas, folders)?;
    let mut cursors: Vec<Cursor<'_>> = replicas.iter().map(|(_, files)| Cursor::new(files)).collect();
    let mut difference = archived.difference.take();
    let mut heads = Vec::new();
    for cursor in &mut cursors {
        heads.push(cursor.next()?);
    }
    while let Some(index) = heads.iter().flatten().map(|(index, _)| *index).min() {
        let same_index: Vec<usize> =
            (0..heads.len()).filter(|at| heads[*at].as_ref().is_some_and(|(head, _)| *head == index)).collect();
        let batch = |at: usize| heads[at].as_ref().map(|(_, batch)| batch).expect("it was found at this index");
        if difference.is_none()
            && let Some(other) = same_index.iter().find(|at| batch(**at).bytes != batch(same_index[0]).bytes)
        {
            let name = |at: usize| folders[replicas[at].0].display();
            let (one, two) = (&batch(same_index[0]).header, &batch(*other).header);
            difference = Some(format!(
                "{} log {}: index {index} differs: {} has offset {} of epoch {}, {} has offset {} of epoch {}",
                replicas[0].1.label,
                replicas[0].1.log_id,
                name(same_index[0]),
                one.base_offset,
                one.partition_leader_epoch,
                name(*other),
                two.base_offset,
                two.partition_leader_epoch,
            ));
        }
        for at in same_index {
            heads[at] = cursors[at].next()?;
        }
    }
    Ok((Verdict::of(replicas[0].1, &cursors, difference.is_some(), archived), difference))
}

impl Verdict {
    fn of(files: &LogFiles, cursors: &[Cursor<'_>], is_different: bool, archived: Archived) -> Verdict {
        let ends: Vec<(Index, Offset)> =
            cursors.iter().map(|cursor| (cursor.next_index, cursor.continuity.next_offset)).collect();
        let longest = ends.iter().max().copied().unwrap_or_default();
        let shortest = ends.iter().min().copied().unwrap_or_default();
        Verdict {
            label: files.label.clone(),
            log_id: files.log_id,
            segments: cursors.iter().map(|cursor| cursor.files.segments.len()).max().unwrap_or(0),
            batches: cursors.iter().map(|cursor| cursor.batches).max().unwrap_or(0),
            offset_end: longest.1,
            last_epoch: cursors.iter().map(|cursor| cursor.continuity.epoch).max().unwrap_or(LeaderEpoch::NONE),
            replicas: cursors.len(),
            is_different,
            shortest: (longest != shortest).then_some(shortest.1),
            torn_bytes: cursors.iter().map(|cursor| cursor.torn_bytes).sum(),
            zeros: cursors.iter().map(|cursor| cursor.zeros).sum(),
            given_up: cursors.iter().map(|cursor| cursor.given_up).max().unwrap_or(0) + archived.given_up,
            archived,
        }
    }

    fn line(&self, folders: usize) -> String {
        let mut line = format!(
            "{} log {}: {} segments, {} batches, log end offset {}, last leader epoch {}",
            self.label, self.log_id, self.segments, self.batches, self.offset_end, self.last_epoch
        );
        if self.archived.batches > 0 {
            line.push_str(&format!(", {} compacted batches", self.archived.batches));
        }
        if folders > 1 {
            let verdict = if self.is_different { "DIFFERENT" } else { "equal" };
            line.push_str(&format!(", {} replicas {verdict}", self.replicas));
            if let Some(shortest) = self.shortest {
                line.push_str(&format!(" over what they share, the shortest ends at offset {shortest}"));
            }
        }
        if self.archived.is_partial {
            line.push_str(", compacted batches are not compared because some replicas are still compacting");
        }
        if self.given_up > 0 {
            line.push_str(&format!(", {} offsets given up", self.given_up));
        }
        if self.zeros > 0 {
            line.push_str(&format!(", {} bytes preallocated", self.zeros));
        }
        if self.torn_bytes > 0 {
            line.push_str(&format!(", torn tail of {} bytes", self.torn_bytes));
        }
        line
    }

    fn row(&self, folders: usize) -> Vec<Cell> {
        let whole = |number: u64| Cell::Number(i64::try_from(number).unwrap_or(i64::MAX));
        vec![
            self.label.as_str().into(),
            whole(self.log_id.0),
            self.segments.into(),
            whole(self.batches),
            self.offset_end.0.into(),
            (self.last_epoch != LeaderEpoch::NONE).then_some(self.last_epoch.0).into(),
            self.replicas.into(),
            (folders > 1).then_some(!self.is_different).into(),
            self.shortest.map(|offset| offset.0).into(),
            whole(self.torn_bytes),
            whole(self.archived.batches),
        ]
    }
}

/// The batches of a log in one folder, one after the other, each checked.
struct Cursor<'a> {
    files: &'a LogFiles,
    /// Next segment to open.
    next_segment: usize,
    reader: Option<SegmentReader>,
    continuity: Continuity,
    next_index: Index,
    batches: u64,
    torn_bytes: u64,
    zeros: u64,
    given_up: u64,
}

impl<'a> Cursor<'a> {
    fn new(files: &'a LogFiles) -> Cursor<'a> {
        let first = files.segments.first();
        let continuity = Continuity::new(first.map_or(Offset(0), |segment| segment.base_offset), LeaderEpoch::NONE);
        let next_index = first.and_then(|segment| segment.base_index).unwrap_or_default();
        Cursor { files, next_segment: 0, reader: None, continuity, next_index, batches: 0, torn_bytes: 0, zeros: 0, given_up: 0 }
    }

    /// The next batch and its raft index; `None` at the end.
    fn next(&mut self) -> Result<Option<(Index, Batch)>, String> {
        loop {
            let Some(mut reader) = self.reader.take() else {
                if !self.open_next()? {
                    return Ok(None);
                }
                continue;
            };
            let position = reader.position();
            let mut start = Vec::new();
            let step = reader.next(&mut start).map_err(|error| self.damage(position, &error.to_string()))?;
            let checked = match step {
                Ok(None) => continue,
                Ok(Some(batch)) => self.continuity.accept(&batch.header).map(|()| batch),
                Err(fault) => Err(fault),
            };
            match checked {
                Ok(batch) => {
                    let index = self.next_index;
                    self.next_index = Index(index.0 + 1);
                    self.batches += 1;
                    self.given_up += batch.given_up();
                    self.reader = Some(reader);
                    return Ok(Some((index, batch)));
                }
                Err(fault) => {
                    let left = reader.left();
                    let is_last = self.next_segment == self.files.segments.len();
                    let ending = reader.ending(&start);
                    if !(is_torn(fault, ending) && (is_last || ending == Ending::Zeros && self.is_continued())) {
                        return Err(self.damage(position, &fault.to_string()));
                    }
                    *(if ending == Ending::Zeros { &mut self.zeros } else { &mut self.torn_bytes }) += left;
                }
            }
        }
    }

    /// Whether the next segment begins right after the last batch, so that no batch is missing.
    fn is_continued(&self) -> bool {
        self.files.segments.get(self.next_segment).is_some_and(|segment| segment.base_index == Some(self.next_index))
    }

    /// Opens the next segment, whose name must continue what came before; `false` if there is none.
    fn open_next(&mut self) -> Result<bool, String> {
        let Some(segment) = self.files.segments.get(self.next_segment) else { return Ok(false) };
        self.next_segment += 1;
        let index = segment.base_index.ok_or_else(|| format!("{}: the name has no index", segment.path.display()))?;
        if (segment.base_offset, index) != (self.continuity.next_offset, self.next_index) {
            return Err(format!(
                "{}: the segment begins at offset {} and index {index}, but the one before ended at offset {} and index {}",
                segment.path.display(),
                segment.base_offset,
                self.continuity.next_offset,
                self.next_index,
            ));
        }
        self.reader = Some(segment.open()?);
        Ok(true)
    }

    fn damage(&self, position: u64, what: &str) -> String {
        let path = &self.files.segments[self.next_segment - 1].path;
        format!(
            "{}: position {position} (offset {}, index {}): {what}",
            path.display(),
            self.continuity.next_offset,
            self.next_index
        )
    }
}

/// Whether the fault is what an append leaves that was under way when the machine stopped.
fn is_torn(fault: ScanFault, ending: Ending) -> bool {
    match fault {
        ScanFault::Cut { .. } | ScanFault::Header(HeaderFault::Cut) => true,
        ScanFault::Header(HeaderFault::Magic(_) | HeaderFault::Length(_)) | ScanFault::Crc { .. } => ending != Ending::Other,
        ScanFault::LastOffsetDelta(_) | ScanFault::Offset { .. } | ScanFault::Epoch { .. } => false,
    }
}

fn print(out: &mut impl Write, line: &str) -> Result<(), String> {
    writeln!(out, "{line}").map_err(|error| format!("can't print: {error}"))
}

#[cfg(test)]
#[path = "verify_tests.rs"]
mod tests;
