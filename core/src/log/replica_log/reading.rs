//! Plans reads. [`ReplicaLog::plan_read`] serves Kafka's Fetch, [`ReplicaLog::plan_catch_up`] serves a follower that lags.
//!
//! Reads for consumers and for lagging followers use the entries in memory if they can. Otherwise the log returns a byte range of
//! one segment file. The caller reads that range, and the module `checked` validates the bytes.

use super::ReplicaLog;
use crate::disk::FileName;
use crate::ids::{Index, Offset};
use crate::log::archive::ArchivedRow;
use crate::log::segment::{Mark, Row};
use bytes::Bytes;

/// Records for a Fetch response: whole batches, of which the last may be cut short. Without private control batches.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RecordRun {
    /// The bytes, in the order of the log.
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
    length: u64,
    mark: Option<Mark>,
    /// Whether the range is in the archive, where offsets have gaps.
    pub(super) has_gaps: bool,
}

impl Stretch {
    pub(super) fn archived(row: &ArchivedRow) -> Stretch {
        Stretch { offset: row.offset, length: 0, mark: Some(Mark { at: 0, crc: row.crc }), has_gaps: true }
    }

    fn of(row: &Row, end: u64) -> Stretch {
        Stretch { offset: row.offset, length: end.saturating_sub(row.position), mark: row.mark, has_gaps: false }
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
        CatchUpPlan {
            file: segment.file(self.log_id),
            position: row.position,
            length: u32::try_from(length).expect("reads are bounded by a message or a stretch"),
            first: row.index,
            is_to_end: row.position + length == segment.written,
            stretch: Stretch::of(&row, first_end.min(segment.written)),
        }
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
            let mut run = RunBuilder::new(from, end, bytes_max);
            for entry in entries {
                if !run.take(&entry.data, entry.end, entry.is_private) {
                    break;
                }
            }
            return match run.finish() {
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
        let length = (first_end - position + u64::from(bytes_max)).min(useful.saturating_sub(position));
        match u32::try_from(length).unwrap_or(u32::MAX) {
            0 => ReadPlan::Empty,
            length => {
                let stretch = Stretch::of(&segment.rows[number], first_end.min(segment.written));
                ReadPlan::Disk { file: segment.file(self.log_id), position, length, stretch }
            }
        }
    }
}

/// Collects the bytes for a [`RecordRun`].
pub(super) struct RunBuilder {
    run: RecordRun,
    from: Offset,
    end: Offset,
    bytes_max: usize,
}

impl RunBuilder {
    pub(super) fn new(from: Offset, end: Offset, bytes_max: u32) -> RunBuilder {
        RunBuilder { run: RecordRun::default(), from, end, bytes_max: usize::try_from(bytes_max).unwrap_or(usize::MAX) }
    }

    /// Adds a batch, whose bytes may be cut short. False if the run is complete.
    pub(super) fn take(&mut self, data: &Bytes, batch_end: Offset, is_private: bool) -> bool {
        if batch_end <= self.from || is_private {
            return true;
        }
        if batch_end > self.end {
            return false;
        }
        if self.run.slices.is_empty() {
            self.run.bytes = data.len();
            self.run.slices.push(data.clone());
            return self.run.bytes < self.bytes_max;
        }
        let room = self.bytes_max - self.run.bytes;
        let length = data.len().min(room);
        self.run.bytes += length;
        self.run.slices.push(data.slice(..length));
        self.run.bytes < self.bytes_max
    }

    pub(super) fn is_empty(&self) -> bool {
        self.run.slices.is_empty()
    }

    pub(super) fn finish(self) -> RecordRun {
        self.run
    }
}
