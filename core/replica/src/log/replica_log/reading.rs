//! Plans reads. [`ReplicaLog::plan_read`] serves Kafka's Fetch, [`ReplicaLog::plan_catch_up`] serves a follower that lags.
//!
//! Reads for consumers and for lagging followers use the entries in memory if they can. Otherwise the log returns a byte range of
//! one segment file. The caller reads that range, and the module `checked` validates the bytes.

use super::ReplicaLog;
use crate::disk::FileName;
use crate::ids::{Index, Offset};
use crate::log::archive::ArchivedRow;
use crate::log::segment::{INDEX_INTERVAL_BYTES, Mark, Row};
use crate::record::shown_filler;
use bytes::Bytes;

/// Records for a Fetch response: whole batches, of which the last may be cut short. Without private control batches.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RecordRun {
    /// The bytes, in the order of the log. Each slice has one or more batches.
    pub slices: Vec<Bytes>,
    /// Total size.
    pub bytes: usize,
}

/// How to get the records.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReadPlan {
    /// There are no records at this offset, because the log ends there.
    Empty,
    /// The records were in memory.
    Ready(RecordRun),
    /// Read this range, then call [`ReplicaLog::finish_read`].
    Disk {
        /// The file.
        file: FileName,
        /// Where the range begins.
        position: u64,
        /// Length of the range.
        length: u32,
        /// What the range has to begin with.
        stretch: Stretch,
    },
}

/// What the log knows of the first batches of a range, to check what the disk returns.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Stretch {
    /// Base offset of the first batch.
    pub(super) offset: Offset,
    /// Length of the part whose first batch is known, not counting no-ops.
    pub(super) length: u64,
    mark: Option<Mark>,
    /// Only for a range in the archive, where offsets have gaps: none of its batches ends after this offset.
    pub(super) archived_end: Option<Offset>,
    /// In the archive: the hash of the file before and after the range, if both are known.
    pub(super) chains: Option<(u64, u64)>,
}

impl Stretch {
    pub(super) fn archived(row: &ArchivedRow, end: Offset, chains: Option<(u64, u64)>) -> Stretch {
        Stretch { offset: row.offset, length: 0, mark: Some(Mark { at: 0, crc: row.crc }), archived_end: Some(end), chains }
    }

    /// The rest of the range, from a batch on that begins no row.
    pub(super) fn beginning_at(self, offset: Offset, mark: Option<Mark>) -> Stretch {
        Stretch { offset, mark, archived_end: self.archived_end, ..Stretch::default() }
    }

    fn of(row: &Row, end: u64) -> Stretch {
        Stretch { offset: row.offset, length: end.saturating_sub(row.position), mark: row.mark, ..Stretch::default() }
    }

    /// Whether the first batch that is no no-op begins `at` bytes after the beginning, or earlier.
    pub(super) fn is_marked_by(&self, at: usize) -> bool {
        self.mark.is_some_and(|mark| u64::from(mark.at) <= at as u64)
    }

    /// Whether a batch with this CRC can be the first one that is no no-op, `at` bytes after the beginning.
    pub(super) fn may_begin_with(&self, at: usize, crc: u32) -> bool {
        match self.mark {
            Some(mark) => crc == mark.crc && u32::try_from(at) == Ok(mark.at),
            None => at as u64 >= self.length,
        }
    }
}

/// A range with entries for a follower.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct CatchUpPlan {
    pub file: FileName,
    pub position: u64,
    pub length: u32,
    /// The first entry of the range.
    pub first: Index,
    /// Whether the range ends where the written part of the segment does.
    pub is_to_end: bool,
    /// What the range has to begin with.
    pub stretch: Stretch,
}

impl ReplicaLog {
    /// A range of a segment with the entry `low` and some that follow. `low` is not in memory.
    pub(crate) fn plan_catch_up(&self, low: Index, bytes_max: u64) -> CatchUpPlan {
        let segment = self.segment_of_index(low).expect("what is not in memory is on the disk");
        let number = segment.row_of_index(low);
        let row = segment.rows[number];
        let first_end = segment.row_end(number);
        let length = (first_end - row.position).max(bytes_max).min(segment.written - row.position);
        let mut plan = CatchUpPlan {
            file: segment.file(self.log_id),
            position: row.position,
            length: u32::try_from(length).expect("reads are bounded by a message or a stretch"),
            first: row.index,
            is_to_end: row.position + length == segment.written,
            stretch: Stretch::of(&row, first_end.min(segment.written)),
        };
        let range = (plan.file, &mut plan.position, &mut plan.length);
        let moved = self.avoid_holes(range, &mut plan.stretch, |border, is_sure| is_sure && border.index <= low);
        CatchUpPlan { first: moved.map_or(plan.first, |border| border.index), ..plan }
    }

    /// A read of the records from `from` on, within this range of a file.
    pub(super) fn read_around_holes(&self, from: Offset, range: (FileName, u64, u32), mut stretch: Stretch) -> ReadPlan {
        let (file, mut position, mut length) = range;
        self.avoid_holes((file, &mut position, &mut length), &mut stretch, |border, _| border.offset <= from);
        ReadPlan::Disk { file, position, length, stretch }
    }

    /// Plans a read of the records from `from` on, which ends before `end` (high watermark or last stable offset). The first
    /// batch is whole even if it is larger than `bytes_max` (KIP-74). The last batch may be cut short, as in Kafka.
    #[must_use]
    pub fn plan_read(&self, from: Offset, end: Offset, bytes_max: u32) -> ReadPlan {
        let end = end.min(self.log_end);
        if from < self.log_start() || from >= end {
            return ReadPlan::Empty;
        }
        if let Some(plan) = self.plan_archived_read(from, end, bytes_max) {
            return plan;
        }
        // The archive may have lost its last records.
        let from = from.max(self.start.base_offset);
        if from >= end {
            return ReadPlan::Empty;
        }
        if let Some(entries) = self.tail.at_offset(from) {
            let (mut run, mut slices) = (RunBudget::new(end, bytes_max), Vec::new());
            for entry in entries.filter(|entry| entry.end > from && !entry.is_private) {
                let filler = shown_filler(&entry.data);
                let data = filler.as_ref().unwrap_or(&entry.data);
                let Some(length) = run.take(data.len(), entry.end) else { break };
                slices.push(data.slice(..length));
                if run.is_full() {
                    break;
                }
            }
            return match run.finish(slices) {
                run if run.bytes == 0 => ReadPlan::Empty,
                run => ReadPlan::Ready(run),
            };
        }
        let after = self.segments.partition_point(|segment| segment.base_offset <= from);
        let segment = &self.segments[after.checked_sub(1).expect("the log starts with a segment")];
        let number = segment.row_of_offset(from);
        let position = segment.rows[number].position;
        let first_end = segment.row_end(number);
        // Later rows have no records before `end`.
        let last = segment.rows.partition_point(|row| row.offset < end);
        let useful = segment.row_end(last.max(1) - 1).min(segment.written);
        // Each batch begins within nine intervals of its row, also in a sealed index. Only a large last batch makes a row longer.
        let skipped_max = (first_end - position).min(9 * INDEX_INTERVAL_BYTES);
        let length = (skipped_max + u64::from(bytes_max)).max(first_end - position).min(useful.saturating_sub(position));
        match u32::try_from(length).unwrap_or(u32::MAX) {
            0 => ReadPlan::Empty,
            length => {
                let stretch = Stretch::of(&segment.rows[number], first_end.min(segment.written));
                self.read_around_holes(from, (segment.file(self.log_id), position, length), stretch)
            }
        }
    }
}

/// Decides how many bytes of each batch go into a [`RecordRun`].
pub(super) struct RunBudget {
    bytes: usize,
    end: Offset,
    bytes_max: usize,
}

impl RunBudget {
    pub(super) fn new(end: Offset, bytes_max: u32) -> RunBudget {
        RunBudget { bytes: 0, end, bytes_max: usize::try_from(bytes_max).unwrap_or(usize::MAX) }
    }

    /// Counts a batch, and returns how many of its bytes fit: all of the first one. `None` if the run ends before the batch.
    pub(super) fn take(&mut self, length: usize, batch_end: Offset) -> Option<usize> {
        if batch_end > self.end {
            return None;
        }
        let length = if self.bytes == 0 { length } else { length.min(self.bytes_max - self.bytes) };
        self.bytes += length;
        Some(length)
    }

    /// Whether no further batch may be taken.
    pub(super) fn is_full(&self) -> bool {
        self.bytes >= self.bytes_max
    }

    pub(super) fn finish(self, slices: Vec<Bytes>) -> RecordRun {
        RecordRun { slices, bytes: self.bytes }
    }
}

#[cfg(test)]
impl RecordRun {
    /// The batches that a client reads: it ignores one that is cut short.
    pub(crate) fn whole_batches(&self) -> Vec<Bytes> {
        let mut rest = Bytes::from(self.slices.concat());
        core::iter::from_fn(|| Some(rest.split_to(crate::log::Batch::parse_whole(&rest).ok()?.length))).collect()
    }
}
