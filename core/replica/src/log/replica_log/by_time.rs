//! Names the parts of the log that may have a record with a certain timestamp, for ListOffsets.
//!
//! The sparse index stores only the greatest timestamp of each *stretch*, a run of several batches. The index alone can't answer
//! ListOffsets, because the record with that timestamp may be deleted, or not committed yet. So the caller reads the stretch and
//! searches its records.

use super::ReplicaLog;
use crate::ids::Offset;
use std::cmp::Reverse;

/// A stretch of records, and the greatest timestamp that one of them may have.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TimedStretch {
    /// Its first record.
    pub from: Offset,
    /// The offset after its last record.
    pub end: Offset,
    /// In milliseconds. No record of the stretch is newer.
    pub timestamp_max: i64,
    /// Whether the stretch is the last one of the log, so that newer records may follow.
    is_last: bool,
}

impl TimedStretch {
    /// The order in which the caller reads stretches. The last one of the log comes first, because its timestamp may still rise.
    /// The others follow by timestamp, newest first, and with equal timestamps in the order of the log.
    fn rank(&self) -> (bool, i64, Reverse<Offset>) {
        (self.is_last, self.timestamp_max, Reverse(self.from))
    }
}

impl ReplicaLog {
    /// Where to look for the first record at or after `timestamp`, below `end`. All batches before the returned offset are older.
    /// `None` if there is no such record. The caller reads from there with [`ReplicaLog::plan_read`] and looks at each record.
    #[must_use]
    pub fn first_batch_at_time(&self, timestamp: i64, end: Offset) -> Option<Offset> {
        let end = end.min(self.log_end);
        let archived = self.archive.files.iter().flat_map(|file| &file.rows);
        if let Some(row) = archived.take_while(|row| row.offset < end).find(|row| row.max_timestamp >= timestamp) {
            return Some(row.offset.max(self.start.offset)).filter(|offset| *offset < end);
        }
        let segments = self.segments.iter().take_while(|segment| segment.base_offset < end);
        for segment in segments.filter(|segment| segment.max_timestamp >= timestamp) {
            let row = segment.rows.iter().find(|row| row.max_timestamp >= timestamp);
            if let Some(row) = row.filter(|row| row.offset < end) {
                return Some(row.offset.max(self.start.offset)).filter(|offset| *offset < end);
            }
        }
        None
    }

    /// The stretch below `end` that may have the newest record. With `after`, the next one, because the records of that stretch
    /// turned out to be older than its `timestamp_max`. `None` if no other record has a timestamp.
    #[must_use]
    pub fn newest_stretch(&self, end: Offset, after: Option<TimedStretch>) -> Option<TimedStretch> {
        let end = end.min(self.log_end);
        let mut newest: Option<TimedStretch> = None;
        for row in self.archive.files.iter().flat_map(|file| &file.rows).take_while(|row| row.offset < end) {
            let from = row.offset.max(self.start.offset);
            let stretch = TimedStretch { from, end: row.end.min(end), timestamp_max: row.max_timestamp, is_last: false };
            let is_next = after.is_none_or(|after| stretch.rank() < after.rank());
            let has_times = stretch.from < stretch.end && stretch.timestamp_max >= 0;
            if has_times && is_next && newest.is_none_or(|newest| stretch.rank() > newest.rank()) {
                newest = Some(stretch);
            }
        }
        for (number, segment) in self.segments.iter().enumerate().take_while(|(_, segment)| segment.base_offset < end) {
            let is_last_segment = number + 1 == self.segments.len();
            if !is_last_segment && newest.is_some_and(|newest| newest.timestamp_max >= segment.max_timestamp) {
                continue;
            }
            let segment_end = self.segments.get(number + 1).map_or(self.log_end, |next| next.base_offset);
            for (number, row) in segment.rows.iter().enumerate() {
                let row_end = segment.rows.get(number + 1).map_or(segment_end, |next| next.offset);
                let from = row.offset.max(self.start.offset);
                let is_last = is_last_segment && number + 1 == segment.rows.len();
                let stretch = TimedStretch { from, end: row_end.min(end), timestamp_max: row.max_timestamp, is_last };
                let has_times = stretch.from < stretch.end && stretch.timestamp_max >= 0;
                // A stretch that became the last one meanwhile has only records that were committed later.
                let is_next = after.is_none_or(|after| !is_last && stretch.rank() < after.rank());
                if has_times && is_next && newest.is_none_or(|newest| stretch.rank() > newest.rank()) {
                    newest = Some(stretch);
                }
            }
        }
        newest
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{Index, LogId, Term};
    use crate::log::test_batch;
    use crate::record::patch_offset_and_epoch;

    /// Records of 5,000 bytes with these timestamps. Four of them are one stretch of the index.
    fn log(times: &[i64], tail_bytes_max: usize) -> ReplicaLog {
        let mut log = ReplicaLog::born(LogId(1), 1 << 30, tail_bytes_max);
        for (offset, time) in (0..).zip(times) {
            let mut data = test_batch(1, 5_000, -1, *time);
            patch_offset_and_epoch(&mut data, Offset(offset), Term(2).leader_epoch());
            let mut writes = Vec::new();
            log.append(data.freeze(), &mut writes);
            log.written(writes[0].file, writes[0].end, writes[0].last_index);
        }
        log
    }

    #[test]
    fn records_before_a_truncation_are_still_found_by_their_time() {
        // The rest of the stretch is in memory in one case, and only on disk in the other.
        for (tail_bytes_max, newest) in [(1 << 20, 30), (0, 90)] {
            let mut log = log(&[10, 20, 30, 90, 50, 60, 70, 80, 100, 110], tail_bytes_max);
            log.truncate(Index(5));
            assert_eq!(log.log_end(), Offset(3));
            assert_eq!(log.first_batch_at_time(30, Offset(3)), Some(Offset(0)), "{tail_bytes_max}");
            let stretch = log.newest_stretch(Offset(3), None).expect("three records have a time");
            assert_eq!((stretch.from, stretch.end, stretch.timestamp_max), (Offset(0), Offset(3), newest));
        }
    }

    #[test]
    fn stretches_that_may_have_newer_records_come_first() {
        let log = log(&[10, 90, 30, 40, 50, 60, 70, 80, 90, 5, 6, 7, 8], 0);
        let order = |end: i64| {
            let mut found = Vec::new();
            let mut next = log.newest_stretch(Offset(end), None);
            while let Some(stretch) = next {
                found.push((stretch.from.0, stretch.end.0, stretch.timestamp_max));
                next = log.newest_stretch(Offset(end), Some(stretch));
            }
            found
        };
        assert_eq!(order(9), [(0, 4, 90), (8, 9, 90), (4, 8, 80)]);
        assert_eq!(order(13), [(12, 13, 8), (0, 4, 90), (8, 12, 90), (4, 8, 80)], "the log may grow after its last record");
    }
}
