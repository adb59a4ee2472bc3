//! Reads a file from the disk, compares it with what the log knows, and notes its holes. One read runs at a time. A file that a
//! reader has complained about goes before the scrubber's.

use super::comparing::Reason;
use super::{Purpose, Replicas};
use crate::disk::{DiskAction, FileName};
use crate::ids::{Index, LogId, Offset};
use crate::limits::HOLES_PER_LOG_MAX;
use crate::log::{Hole, Part, ReadPlan, Span, decode_producers, digest};
use crate::mutant::Mutant;
use crate::output::Outputs;
use crate::raft::damage::HealingNews;
use crate::time::{Instant, Now};
use bytes::Bytes;
use core::ops::Range;

/// A read has whole rows, until it has so many bytes.
pub(super) const READ_BYTES: u64 = 1024 * 1024;
/// The scrubber waits so many milliseconds for a row that is being written. Then the other files go first: a full disk may
/// never end that write.
const WRITE_WAIT_MS: u64 = 2_000;

/// The part of a file that is still to be read.
#[derive(Debug)]
pub(super) struct Check {
    pub log_id: LogId,
    file: FileName,
    positions: Range<u64>,
    /// The hash of the batches before them, if the check has seen all.
    chain: Option<u64>,
    /// If the check began with the file: the last entry to hash, and the hash that the log knows for it.
    goal: Option<(Index, u64)>,
    pub is_scrub: bool,
    /// Set when it has met such a row.
    waits_until: Option<Instant>,
}

impl Check {
    pub(super) fn scrub(log_id: LogId, file: FileName) -> Check {
        Check { log_id, file, positions: 0..u64::MAX, chain: None, goal: None, is_scrub: true, waits_until: None }
    }
}

/// A check that waits for these rows, or for a whole file without batches.
#[derive(Debug)]
pub(super) struct Checking(Check, Vec<Span>);

impl Replicas {
    /// A read of so many bytes for the records from `from` on has met damage.
    #[doc(hidden)]
    pub fn suspect_read(&mut self, log_id: LogId, from: Offset, bytes: usize) {
        let plan = self.group(log_id).map(|group| group.log().plan_read(from, Offset(i64::MAX), 0));
        if let Some(ReadPlan::Disk { file, position, .. }) = plan {
            self.suspect(file, position..position + bytes as u64);
        }
    }

    /// Has a part of a file checked soon.
    pub(super) fn suspect(&mut self, file: FileName, positions: Range<u64>) {
        let Some(group) = file.log_id().and_then(|log_id| self.groups.get_mut(&log_id)) else { return };
        let (log_id, healing) = (group.id(), &mut self.healing);
        group.log_mut().suspect();
        healing.repairs.entry(log_id).or_default();
        match healing.suspects.get_mut(&(log_id, file)) {
            // The reader comes back if the check has passed its place.
            Some(check) => check.positions.end = check.positions.end.max(positions.end),
            None => {
                _ = healing.suspects.insert((log_id, file), Check { positions, is_scrub: false, ..Check::scrub(log_id, file) })
            }
        }
        healing.has_work = true;
    }

    /// Whether a reader's complaint about a log is not checked yet.
    pub(super) fn is_suspected(&self, log_id: LogId) -> bool {
        let first = self.healing.suspects.range((log_id, FileName::Meta(0))..).map(|(_, check)| check).take(1);
        first.chain(self.running_check()).any(|check| check.log_id == log_id && !check.is_scrub)
            || self.healing.comparing.is_searching(log_id)
    }

    fn running_check(&self) -> Option<&Check> {
        let mut purposes = self.healing.operations.values();
        purposes.find_map(|(.., purpose)| if let Purpose::Check(Checking(check, _)) = purpose { Some(check) } else { None })
    }

    /// Whether the files of a log are changing, or whether it has to repair holes before it can note more.
    pub(super) fn delays_checks(&self, log_id: LogId) -> bool {
        let tried = self.healing.repairs.get(&log_id).map_or(0, |repair| repair.tries.len());
        self.group(log_id).is_some_and(|group| {
            group.generation().is_none() && group.log().bytes() > 0 || group.log().holes().len() >= tried + HOLES_PER_LOG_MAX / 4
        })
    }

    /// Begins the next read, or ends a check. False if there is nothing to do.
    pub(super) fn go_on_checking(&mut self, now: Now, out: &mut Outputs) -> bool {
        if self.running_check().is_some() {
            return false;
        }
        let suspect = self.healing.suspects.keys().copied().find(|(log_id, _)| !self.delays_checks(*log_id));
        let suspect = suspect.and_then(|key| self.healing.suspects.remove(&key));
        let Some(mut check) = suspect.or_else(|| self.next_scrub(now)) else { return false };
        let (log_id, file) = (check.log_id, check.file);
        let Some(group) = self.group(log_id) else { return true };
        let mut spans: Vec<Span> = Vec::new();
        let read = if let Some(length) = group.log().file_length(file) {
            if check.positions.start == 0 {
                let chains = group.log().checked_chains(file);
                let is_hashed = group.log().file_chains(file).is_some() || !self.config.mutant.is(Mutant::ActiveSegmentNotHashed);
                (check.chain, check.goal) =
                    chains.filter(|_| is_hashed).map(|(before, last, after)| (before, (last, after))).unzip();
            }
            check.positions.end = check.positions.end.min(length);
            let end = check.positions.end.min(check.positions.start.saturating_add(READ_BYTES));
            while check.positions.start < end
                && let Some(span) = group.log().span_at(file, check.positions.start)
            {
                check.positions.start = span.positions().end;
                spans.push(span);
            }
            let is_unwritten = spans.is_empty() && !check.positions.is_empty() && matches!(file, FileName::Segment { .. });
            if is_unwritten && check.is_scrub {
                if now.monotonic < *check.waits_until.get_or_insert(now.monotonic.plus_ms(WRITE_WAIT_MS)) {
                    self.healing.scrubber.go_on_with(check);
                } else {
                    self.healing.scrubber.put_off(Check { waits_until: None, chain: None, ..check });
                }
                return false;
            }
            spans.first().map(|first| (first.position, check.positions.start - first.position))
        } else {
            self.disk.side_file_length(file).filter(|_| group.files().contains(&file)).map(|length| (0, length))
        };
        if let Some((position, Ok(length @ 1..))) = read.map(|(position, length)| (position, u32::try_from(length))) {
            if check.is_scrub {
                self.count_scrub(now, length.into(), !spans.is_empty());
            }
            self.operate(log_id, DiskAction::Inspect { file, position, length }, Purpose::Check(Checking(check, spans)), out);
        } else if let Some((last, _)) = check.goal {
            // The last row is still being written.
            self.hashed(&check, last, None);
        }
        true
    }

    /// Takes the bytes of a check. `None` if the log was truncated or replaced during the read.
    pub(super) fn checked(&mut self, Checking(mut check, spans): Checking, data: Option<Bytes>, out: &mut Outputs) {
        let (log_id, file) = (check.log_id, check.file);
        let Some(first) = spans.first().map(|span| span.position) else {
            return data.into_iter().for_each(|data| self.check_side_file(log_id, file, data, out));
        };
        let Some(log) = self.group(log_id).map(|group| group.log()) else { return };
        let (length, last) = (log.file_length(file), check.goal.map_or(Index(0), |(last, _)| last));
        check.chain = check.chain.filter(|_| !log.is_bridged());
        let passes_goal = data.is_some() && spans.iter().filter_map(Span::border_after).any(|end| end.index > last);
        if let Some(mut data) = data {
            for span in &spans {
                let parts = span.survey(&data.split_to(data.len().min(span.length as usize)));
                let mut hashed = parts.iter().take_while(|part| part.first.index <= last);
                check.chain = check.chain.and_then(|chain| hashed.try_fold(chain, |chain, part| hash(chain, span, part)));
                if self.note_survey(log_id, span, &parts) && !check.is_scrub {
                    check.positions.end = u64::MAX;
                }
            }
        } else {
            (check.positions.start, check.chain) = (first, None);
        }
        let is_at_end = matches!(file, FileName::Archive { .. }) && length == Some(check.positions.start);
        if let Some((_, known)) = check.goal.take_if(|_| passes_goal || is_at_end) {
            self.hashed(&check, last, check.chain.map(|found| found == known));
        }
        if check.is_scrub {
            self.healing.scrubber.go_on_with(check);
        } else if !check.positions.is_empty() {
            self.healing.suspects.insert((log_id, file), check);
        }
        self.healing.wake(log_id);
    }

    /// A check has read a file up to the entry `last`. `is_known` says whether its hash is right, if it has one.
    fn hashed(&mut self, check: &Check, last: Index, is_known: Option<bool>) {
        let (log_id, file) = (check.log_id, check.file);
        let entries = if let FileName::Segment { base_index, .. } = file { Some(base_index..Index(last.0 + 1)) } else { None };
        let hole = Hole::somewhere_in(file, 0..check.positions.start);
        let mut compare = |reason| entries.clone().is_some_and(|entries| self.compare(log_id, reason, None, entries));
        match is_known {
            None => _ = check.is_scrub && compare(Reason::Unhashed),
            Some(true) => {}
            Some(false) if compare(Reason::OtherHash(hole.clone())) => {}
            Some(false) => self.found_other_batches(log_id, hole),
        }
    }

    /// Notes the holes of a span. Returns whether one is new.
    pub(super) fn note_survey(&mut self, log_id: LogId, span: &Span, parts: &[Part]) -> bool {
        let is_in_log = self.group(log_id).is_some_and(|group| group.log().file_length(span.file).is_some());
        let group = self.groups.get_mut(&log_id).filter(|_| is_in_log);
        let hole = group.and_then(|group| group.log_mut().note_survey(span, parts));
        hole.inspect(|hole| self.found(log_id, hole)).is_some()
    }

    /// The broker has in memory what an index or a producer state says, so it needs no other replica.
    fn check_side_file(&mut self, log_id: LogId, file: FileName, data: Bytes, out: &mut Outputs) {
        let Some(log) = self.group(log_id).filter(|group| group.files().contains(&file)).map(|group| group.log()) else { return };
        let is_whole = if matches!(file, FileName::Index { .. }) {
            log.is_index_whole(file, data.clone())
        } else if log_id == LogId::CONTROLLER {
            (self.config.is_cluster_state)(&data)
        } else {
            decode_producers(data.clone(), self.config.producers).is_some()
        };
        if is_whole {
            return;
        }
        let action = match log.index_content(file, data.len()) {
            Some(data) => DiskAction::Overwrite { file, position: 0, data },
            None => DiskAction::Remove { files: vec![file] },
        };
        self.healing.count_found();
        self.healing.tell(HealingNews::Rewritten(self.describe(log_id, &Hole::somewhere_in(file, 0..data.len() as u64))));
        self.operate(log_id, action, Purpose::Rewrite(file), out);
    }

    pub(super) fn rewritten(&mut self, log_id: LogId, file: FileName) {
        if let (FileName::Producers { index, .. }, Some(group)) = (file, self.groups.get_mut(&log_id)) {
            group.producers_deleted(index);
            self.touch(log_id);
        }
    }
}

/// The hash of a file after one more part. `None` after a gap or a filler.
fn hash(before: u64, span: &Span, part: &Part) -> Option<u64> {
    let batch = part.batch.filter(|batch| !batch.is_filler)?;
    Some(if span.is_archived() { digest(before, &batch) } else { batch.chain(before, part.first.index) })
}
