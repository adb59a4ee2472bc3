//! The log of one partition replica, as segments of plain Kafka batches. It is also raft's log: the raft entry at `index` is
//! exactly one batch.
//!
//! The log does no I/O. It plans appends, truncations and reads, and the caller reports what the disk did. It does not know the
//! Raft library or the leader, and learns of commits only through [`ReplicaLog::settle`]. Raft's own entries take no Kafka
//! offset: the log stores them as control batches that no client sees (see `batch`).
//!
//! Raft sees only the uncompacted segments of a log, its *live part*. In a compacted log, the older records are in separate
//! files, the *archive* (see `archive`).
//!
//! Invariants of the uncompacted (*live*) part of a log:
//! - Neither the last committed entry (`settled`) nor the last written one (`written_index`) is after the last entry
//!   (`last_index`).
//! - Offsets have no gaps: each batch starts where the one before it ended. Terms never descend. Segments are contiguous in index
//!   and offset.
//! - The entries in memory end with the last entry, and include all that are not written yet.
//! - The log start offset lies between the first segment's base offset and the end of the committed entries, or in the compacted
//!   part.

mod archived;
mod borders;
mod by_time;
mod checked;
mod compacting;
mod copy;
mod holes;
mod likeness;
mod reading;
mod recovery_point;
mod sealed;
mod spans;
mod start;

pub use by_time::TimedStretch;
pub(crate) use holes::Hole;
pub(crate) use reading::CatchUpPlan;
pub use reading::{ReadPlan, RecordRun, Stretch};

use self::recovery_point::RecoveryPoint;
use super::archive::Archive;
use super::batch::{self, Batch, BatchError, compact_command, start_command};
use super::epochs::Epochs;
use super::log_start::LogStart;
use super::segment::Segment;
use super::tail::{Tail, TailEntry};
use crate::disk::FileName;
use crate::ids::{Index, LeaderEpoch, LogId, Offset, Term};
use bytes::Bytes;
use std::borrow::Cow;
use std::collections::VecDeque;

/// An append to one file.
#[derive(Debug)]
pub(crate) struct Write {
    pub file: FileName,
    pub position: u64,
    pub data: Vec<Bytes>,
    /// Length of the file after the append.
    pub end: u64,
    /// The last entry of the append.
    pub last_index: Index,
}

/// What the disk has to do for a truncation: delete the later files, and truncate the last one that stays.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Truncation {
    pub truncate: Option<(FileName, u64)>,
    pub remove: Vec<FileName>,
}

/// An entry that is not committed and may still be truncated.
#[derive(Debug, Clone, Copy)]
struct Unsettled {
    /// Offset after the entry.
    end: Offset,
    /// Hash over all entries up to this one.
    chain: u64,
    /// Length of the segment up to the end of the entry.
    position_end: u64,
}

/// The log of one partition replica.
#[derive(Debug)]
pub struct ReplicaLog {
    log_id: LogId,
    segment_bytes_max: u64,
    segment_ms_max: i64,
    start: LogStart,
    archive: Archive,
    segments: Vec<Segment>,
    epochs: Epochs,
    tail: Tail,
    last_index: Index,
    log_end: Offset,
    /// Entries up to here are committed and never truncated.
    settled: Index,
    settled_end: Offset,
    settled_chain: u64,
    settled_position_end: u64,
    unsettled: VecDeque<Unsettled>,
    written_index: Index,
    /// How many segments, from the first, have an index file (see `sealed`).
    indexed: usize,
    recovery_point: Option<Box<RecoveryPoint>>,
    holes: Option<Box<holes::Holes>>,
}

impl ReplicaLog {
    /// An empty log, the same on every replica.
    pub(crate) fn born(log_id: LogId, segment_bytes_max: u64, tail_bytes_max: usize) -> ReplicaLog {
        ReplicaLog::resumed(log_id, LogStart::BIRTH, segment_bytes_max, tail_bytes_max)
    }

    /// A log that begins at `start` and has no entries yet.
    pub(crate) fn resumed(log_id: LogId, start: LogStart, segment_bytes_max: u64, tail_bytes_max: usize) -> ReplicaLog {
        let before = Index(start.index.0 - 1);
        ReplicaLog {
            log_id,
            segment_bytes_max,
            segment_ms_max: i64::MAX,
            start,
            archive: Archive::default(),
            segments: Vec::new(),
            epochs: Epochs::resumed(start.term, start.index, start.base_offset),
            tail: Tail::new(start.index, start.base_offset, tail_bytes_max),
            last_index: before,
            log_end: start.base_offset,
            settled: before,
            settled_end: start.base_offset,
            settled_chain: start.chain,
            settled_position_end: 0,
            unsettled: VecDeque::new(),
            written_index: before,
            indexed: 0,
            recovery_point: None,
            holes: None,
        }
    }

    pub(crate) fn set_segment_bytes(&mut self, bytes_max: u64) {
        self.segment_bytes_max = bytes_max;
    }

    /// Sets `segment.ms`: a batch that is newer than the segment's first one by more than this starts a new segment.
    pub(crate) fn set_segment_ms(&mut self, ms_max: i64) {
        self.segment_ms_max = ms_max;
    }

    // What the log contains.

    pub(crate) fn id(&self) -> LogId {
        self.log_id
    }

    /// The log start offset: the first one that consumers can read.
    #[must_use]
    pub fn log_start(&self) -> Offset {
        self.start.offset
    }

    /// Raft index of the first entry in the live part.
    #[must_use]
    pub fn first_index(&self) -> Index {
        self.start.index
    }

    /// Offset of the next record.
    #[must_use]
    pub fn log_end(&self) -> Offset {
        self.log_end
    }

    /// Raft index of the last entry.
    #[must_use]
    pub fn last_index(&self) -> Index {
        self.last_index
    }

    /// The last entry that the log knows as committed.
    #[must_use]
    pub fn settled(&self) -> Index {
        self.settled
    }

    /// Term of the last entry.
    #[must_use]
    pub fn last_term(&self) -> Term {
        self.epochs.last_term()
    }

    /// Term of the entry at `index`. Valid from the entry before the first one to the last.
    #[must_use]
    pub fn term(&self, index: Index) -> Term {
        assert!(self.start.index.0 <= index.0 + 1 && index <= self.last_index, "{index} is not in the log of {}", self.log_id);
        self.epochs.term(index)
    }

    /// Offset after the entry at `index`. Exact for the last committed entry and all later ones. For older entries a lower bound,
    /// at most one row of the sparse index too low.
    #[must_use]
    pub fn offset_end_at(&self, index: Index) -> Offset {
        assert!(index <= self.last_index, "{index} is beyond the log of {}", self.log_id);
        match self.unsettled_at(index) {
            Some(entry) => entry.end,
            None if index == self.settled => self.settled_end,
            None => self.segment_of_index(index).map_or(Offset(0), |segment| segment.rows[segment.row_of_index(index)].offset),
        }
    }

    /// Hash over all entries up to `index`, which must be the last committed entry or a later one.
    ///
    /// # Panics
    /// For an earlier entry.
    #[must_use]
    pub fn chain_at(&self, index: Index) -> u64 {
        match self.unsettled_at(index) {
            Some(entry) => entry.chain,
            None => {
                assert_eq!(index, self.settled, "the log keeps no hash for older entries");
                self.settled_chain
            }
        }
    }

    fn unsettled_at(&self, index: Index) -> Option<&Unsettled> {
        let number = index.0.checked_sub(self.settled.0 + 1)?;
        self.unsettled.get(usize::try_from(number).ok()?)
    }

    /// The largest epoch at or below `epoch`, and its end offset. (-1, -1) if there is none. The next entry will have the term `next`.
    pub(crate) fn epoch_end(&self, epoch: LeaderEpoch, next: Term) -> (LeaderEpoch, Offset) {
        let mut epochs = Cow::Borrowed(&self.epochs);
        if next > self.last_term() {
            epochs.to_mut().append(next, Index(self.last_index.0 + 1), self.log_end);
        }
        epochs.epoch_end(epoch, self.start.offset, self.log_end)
    }

    /// Epoch of the record at `offset`.
    #[must_use]
    pub fn epoch_at(&self, offset: Offset) -> LeaderEpoch {
        self.epochs.epoch_at(offset)
    }

    /// Number of segments.
    #[must_use]
    pub fn segments(&self) -> usize {
        self.segments.len()
    }

    /// Size of all segments and archived files.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.archive.bytes() + self.live_bytes()
    }

    /// Size of all segments.
    #[must_use]
    pub fn live_bytes(&self) -> u64 {
        self.segments.iter().map(|segment| segment.length).sum()
    }

    /// Size of the entries from `index` on, at most one row of the sparse index too low.
    pub(crate) fn bytes_from(&self, index: Index) -> u64 {
        let rest = |segment: &Segment| {
            let row = segment.rows.get(segment.rows.partition_point(|row| row.index < index));
            row.map_or(0, |row| segment.length.saturating_sub(row.position))
        };
        self.segments.iter().map(rest).sum()
    }

    /// Size of the entries that are not committed.
    pub(crate) fn unsettled_bytes(&self) -> u64 {
        let mut bytes = 0;
        for segment in self.segments.iter().rev() {
            if segment.base_index <= self.settled {
                return bytes + segment.length.saturating_sub(self.settled_position_end);
            }
            bytes += segment.length;
        }
        bytes
    }

    // Append and truncate.

    /// Appends an entry, which is one batch with the next offset. Adds the disk's work to `writes`, where appends to the same
    /// file are merged.
    pub(crate) fn append(&mut self, data: Bytes, writes: &mut Vec<Write>) -> Batch {
        let batch = Batch::parse(&data).expect("entries were checked where they came in");
        assert_eq!(batch.length, data.len(), "an entry is exactly one batch");
        let index = Index(self.last_index.0 + 1);
        let border = if batch.is_private { compact_command(&data) } else { None };
        if self.segments.last().is_none_or(|segment| border.is_some() || self.is_closed_by(segment, &batch, &data)) {
            self.begin_segment();
        }
        if let Some(command) = border {
            self.begin_with_border(command.now_ms);
        }
        let segment = self.segments.last().expect("there is an active segment");
        let (file, position) = (segment.file(self.log_id), segment.length);
        self.append_in_memory(&batch);
        let end = position + batch.length as u64;
        match writes.last_mut() {
            Some(write) if write.file == file => {
                write.data.push(data.clone());
                write.end = end;
                write.last_index = index;
            }
            _ => writes.push(Write { file, position, data: vec![data.clone()], end, last_index: index }),
        }
        let entry = TailEntry { data, end: batch.end_offset, is_private: batch.is_private };
        self.tail.push(entry, self.written_index);
        batch
    }

    /// Whether a new segment starts with this batch. That is so if the segment is full or older than `segment.ms`. It is also so
    /// if the batch is a log start entry after all records: the old segment can then be deleted.
    fn is_closed_by(&self, segment: &Segment, batch: &Batch, data: &Bytes) -> bool {
        let is_full = segment.length + batch.length as u64 > self.segment_bytes_max;
        let is_old =
            segment.first_timestamp >= 0 && batch.max_timestamp.saturating_sub(segment.first_timestamp) > self.segment_ms_max;
        let has_records = segment.base_offset < self.log_end;
        let is_over = || batch.is_private && start_command(data).is_some_and(|start| start.offset >= self.log_end);
        segment.length > 0 && (is_full || is_old || has_records && is_over())
    }

    /// The next entry is a Compact entry, which begins a segment.
    pub(crate) fn begin_with_border(&mut self, now_ms: i64) {
        if let Some(segment) = self.segments.last_mut().filter(|segment| segment.length == 0) {
            segment.border_ms = now_ms.max(0);
        }
    }

    fn begin_segment(&mut self) {
        if let Some(segment) = self.segments.last_mut() {
            segment.seal();
        }
        let chain = self.unsettled.back().map_or(self.settled_chain, |entry| entry.chain);
        self.segments.push(Segment::new(self.log_end, Index(self.last_index.0 + 1), chain));
    }

    /// Adds a batch to the active segment, in memory only.
    fn append_in_memory(&mut self, batch: &Batch) {
        let index = Index(self.last_index.0 + 1);
        assert_eq!(batch.base_offset, self.log_end, "offsets are dense: {} entry {index}", self.log_id);
        self.epochs.append(batch.term, index, batch.base_offset);
        let segment = self.segments.last_mut().expect("there is an active segment");
        segment.append(batch, index);
        let before = self.unsettled.back().map_or(self.settled_chain, |entry| entry.chain);
        let chain = batch.chain(before, index);
        self.unsettled.push_back(Unsettled { end: batch.end_offset, chain, position_end: segment.length });
        self.last_index = index;
        self.log_end = batch.end_offset;
    }

    /// Marks entries up to `index` as committed. They are never truncated.
    pub(crate) fn settle(&mut self, index: Index) {
        while self.settled < index {
            let entry = self.unsettled.pop_front().expect("the log has all committed entries");
            self.settled.0 += 1;
            self.settled_end = entry.end;
            self.settled_chain = entry.chain;
            self.settled_position_end = entry.position_end;
        }
    }

    /// Truncates the log: drops the entry `from` and all later ones. None of them may be committed.
    pub(crate) fn truncate(&mut self, from: Index) -> Truncation {
        assert!(
            from > self.settled,
            "committed entries are never truncated: {from} in {}, settled {}",
            self.log_id,
            self.settled
        );
        assert!(from <= self.last_index, "there are entries to truncate");
        let keep = usize::try_from(from.0 - self.settled.0 - 1).expect("it fits memory");
        self.unsettled.truncate(keep);
        let end = self.unsettled.back().map_or(self.settled_end, |entry| entry.end);
        let mut truncation = Truncation { truncate: None, remove: Vec::new() };
        while self.segments.last().is_some_and(|segment| segment.base_index >= from) {
            let segment = self.segments.pop().expect("looked at above");
            truncation.remove.push(segment.file(self.log_id));
        }
        if self.indexed > 0 && self.indexed == self.segments.len() {
            // The last segment becomes active again, so its index file goes.
            self.indexed -= 1;
            truncation.remove.extend(self.segments.last().map(|segment| segment.index_file(self.log_id)));
        }
        self.tail.truncate(from, end);
        self.truncate_recovery_point(from);
        self.truncate_holes(from);
        let log_id = self.log_id;
        if let Some(segment) = self.segments.last_mut() {
            let length = self.unsettled.back().map_or(self.settled_position_end, |entry| entry.position_end);
            // The truncation may split the batches of this row. Later rows go completely.
            let first = segment.rows.iter().rev().find(|row| row.index < from).map_or(from, |row| row.index);
            let rest = (self.tail.first() <= first).then(|| {
                let records = self.tail.from(first).filter(|entry| !entry.is_private);
                let batches = records.filter_map(|entry| Batch::parse(&entry.data).ok());
                batches.map(|batch| (batch.base_offset, batch.max_timestamp)).collect()
            });
            if length < segment.length {
                truncation.truncate = Some((segment.file(log_id), length));
            }
            segment.truncate(from, length, end, rest);
        }
        self.epochs.truncate(from);
        self.last_index = Index(from.0 - 1);
        self.log_end = end;
        self.written_index = self.written_index.min(self.last_index);
        truncation
    }

    /// The first `end` bytes of `file`, with entries up to `index`, are in the page cache.
    pub(crate) fn written(&mut self, file: FileName, end: u64, index: Index) {
        let log_id = self.log_id;
        if let Some(segment) = self.segments.iter_mut().rev().find(|segment| segment.file(log_id) == file) {
            segment.written = segment.written.max(end.min(segment.length));
        }
        self.written_index = self.written_index.max(index.min(self.last_index));
        self.tail.evict(self.written_index);
    }

    // Reads from memory.

    /// Checks that the entries in memory are within their budget, except those that are not in the page cache yet.
    ///
    /// # Panics
    /// If they are not.
    #[doc(hidden)]
    pub fn check_tail(&self) {
        self.tail.check(self.written_index);
    }

    /// Sets the budget of the entries in memory at each tick, and returns their bytes.
    pub(crate) fn limit_tail(&mut self, bytes_max: usize) -> usize {
        self.tail.tick();
        self.tail.limit(bytes_max, self.written_index)
    }

    /// Whether a consumer has read the log in the last seconds.
    pub(crate) fn has_consumers(&self) -> bool {
        self.tail.has_consumers()
    }

    /// Drops the entries before `replicated` from memory. Those in its row of the index stay, because a truncation reads their times.
    pub(crate) fn drop_replicated(&mut self, replicated: Index) {
        let last = replicated.min(self.written_index);
        let Some(segment) = self.segments.last().filter(|_| last > self.tail.first()) else { return };
        if let Some(row) = segment.rows.iter().rev().find(|row| row.index <= last) {
            self.tail.drop_before(row.index);
        }
    }

    /// Drops the written entries from memory, because the log is idle.
    pub(crate) fn rest(&mut self) {
        self.tail.rest(self.written_index);
        self.unsettled.shrink_to_fit();
        self.epochs.rest();
        self.segments.shrink_to_fit();
        self.segments.iter_mut().rev().take(1).for_each(|active| active.rows.shrink_to_fit());
    }

    /// Whether the entry `low` is in memory.
    pub(crate) fn has_in_tail(&self, low: Index) -> bool {
        low >= self.tail.first()
    }

    /// The bytes of the entry at `index`, if it is in memory.
    pub(crate) fn entry(&self, index: Index) -> Option<Bytes> {
        self.tail.get(index).map(|entry| entry.data.clone())
    }

    /// Entries `low..high` from memory. At least one, and then as many as fit in `bytes_max`.
    pub(crate) fn entries(&self, low: Index, high: Index, bytes_max: u64) -> impl Iterator<Item = Bytes> {
        let count = usize::try_from(high.0 - low.0).expect("it fits memory");
        let mut bytes = 0u64;
        self.tail.from(low).take(count).enumerate().map_while(move |(number, entry)| {
            bytes += entry.data.len() as u64;
            (number == 0 || bytes <= bytes_max).then(|| entry.data.clone())
        })
    }

    fn segment_of_index(&self, index: Index) -> Option<&Segment> {
        let after = self.segments.partition_point(|segment| segment.base_index <= index);
        self.segments.get(after.checked_sub(1)?)
    }

    // Rebuild the log at startup.

    /// Adds a batch that startup found on the disk.
    pub(crate) fn found(&mut self, batch: &Batch) {
        self.append_in_memory(batch);
        let last = self.segments.last_mut().expect("a batch was just appended to it");
        last.written = last.length;
        self.written_index = self.last_index;
        self.tail = Tail::new(Index(self.last_index.0 + 1), self.log_end, self.tail.bytes_max());
    }

    /// Begins a segment that startup found on the disk. False if it does not continue the log.
    pub(crate) fn found_segment(&mut self, base_offset: Offset, base_index: Index) -> bool {
        let fits = base_offset == self.log_end && base_index.0 == self.last_index.0 + 1;
        if fits {
            self.begin_segment();
        }
        fits
    }

    /// Drops the last segment if it is empty.
    pub(crate) fn drop_empty_segment(&mut self) {
        if self.segments.last().is_some_and(|segment| segment.length == 0) {
            self.segments.pop();
        }
    }

    /// Files with entries after `index`, and their lengths.
    pub(crate) fn files_after(&self, index: Index) -> Vec<(FileName, u64)> {
        let mut files = Vec::new();
        for (number, segment) in self.segments.iter().enumerate() {
            let next = self.segments.get(number + 1).map_or(self.last_index.0 + 1, |next| next.base_index.0);
            if next > index.0 + 1 {
                files.push((segment.file(self.log_id), segment.length));
            }
        }
        files
    }

    /// Bug 6 of the mutation catalogue: takes the terms of the leader's entries, but keeps the old bytes.
    pub(crate) fn keep_suffix(&mut self, from: Index, terms: &[Term]) {
        self.epochs.truncate(from);
        let mut index = from;
        for term in terms {
            if index > self.last_index {
                break;
            }
            let offset = self.offset_end_at(Index(index.0 - 1));
            self.epochs.append(*term, index, offset);
            index.0 += 1;
        }
    }
}

/// Checks that `data` consists of whole batches with ascending terms and dense offsets. Calls `each` for every batch.
pub(crate) fn walk_run(data: &Bytes, mut each: impl FnMut(Batch, Bytes)) -> Result<(), &'static str> {
    let mut at = 0;
    let mut last: Option<Batch> = None;
    while at < data.len() {
        let batch = match Batch::parse_whole(&data[at..]) {
            Ok(batch) => batch,
            Err(BatchError::Short(_)) => return Err("a batch is cut short"),
            Err(BatchError::Invalid(what)) => return Err(what),
        };
        if let Some(last) = last {
            if batch.term < last.term {
                return Err("terms descend");
            }
            if batch.base_offset != last.end_offset {
                return Err("offsets are not dense");
            }
        }
        let bytes = data.slice(at..at + batch.length);
        if batch.is_private && batch::private_payload(&bytes).is_none() {
            return Err("a private control batch is of an unknown kind");
        }
        at += batch.length;
        each(batch, bytes);
        last = Some(batch);
    }
    Ok(())
}
