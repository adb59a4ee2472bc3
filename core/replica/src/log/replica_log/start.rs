//! Moves the log start, and decides what retention deletes.

use super::ReplicaLog;
use crate::disk::FileName;
use crate::ids::{Index, Offset};
use crate::log::segment::Segment;
use crate::log::{Archive, LogStart};
use crate::mutant::Mutant;

impl ReplicaLog {
    /// The new start of the log if consumers can read from `offset` on. The log begins with a segment, so it keeps the one that
    /// has `offset`. The first entry must be committed and not above `last`, because a snapshot needs at least one. Never before
    /// the present start.
    pub(crate) fn plan_start(&self, offset: Offset, last: Index) -> LogStart {
        let offset = offset.max(self.start.offset);
        let last = last.min(self.settled);
        let is_kept = |segment: &&Segment| segment.base_offset <= offset && segment.base_index <= last;
        match self.segments.iter().skip(1).take_while(is_kept).last() {
            None => LogStart { offset, ..self.start },
            Some(first) => LogStart {
                offset,
                index: first.base_index,
                base_offset: first.base_offset,
                term: self.epochs.term(Index(first.base_index.0 - 1)),
                chain: first.base_chain,
            },
        }
    }

    /// Whether the active segment has records, and all of them are before `offset`.
    pub(crate) fn deletes_active_segment(&self, offset: Offset) -> bool {
        offset >= self.log_end && self.segments.last().is_some_and(|segment| segment.base_offset < self.log_end)
    }

    /// The start that leaves no entry. All entries must be committed.
    pub(crate) fn start_at_end(&self) -> LogStart {
        let (index, chain) = (Index(self.last_index.0 + 1), self.chain_at(self.last_index));
        LogStart { offset: self.log_end, index, base_offset: self.log_end, term: self.last_term(), chain }
    }

    /// Moves the log start. Returns the files that can be deleted.
    pub(crate) fn set_start(&mut self, start: LogStart) -> Vec<FileName> {
        assert!(start.offset >= self.start.offset && start.index >= self.start.index, "a log start never goes back: {start:?}");
        self.start = start;
        let gone = self.segments.partition_point(|segment| segment.base_index < start.index);
        let mut files = self.files_of(gone);
        files.extend(Archive::names(&self.archive.shorten(start.offset, start.base_offset), self.log_id));
        self.segments.drain(..gone);
        self.indexed = self.indexed.saturating_sub(gone);
        files
    }

    pub(crate) fn start(&self) -> LogStart {
        self.start
    }

    /// The new log start after retention (`retention.ms`, `retention.bytes`), if it moves. Deletes whole segments, oldest first,
    /// and only below `end`, the last stable offset. A segment goes if all its records are older than `ms` at `now_ms`, or if the
    /// log has `bytes` bytes without it. -1 means no limit. A segment whose records have no timestamps does not expire by time.
    ///
    /// Source: Kafka `UnifiedLog.deleteOldSegments`.
    #[must_use]
    pub fn expired(&self, now_ms: i64, ms: i64, bytes: i64, end: Offset, mutant: Mutant) -> Option<Offset> {
        self.expired_with_import(Offset(0), now_ms, (ms, bytes), end, mutant)
    }

    /// The same for a log whose offsets before `imported` come from an import. A segment there may have only gap batches, so one
    /// without timestamps goes together with the next one that expires.
    #[doc(hidden)]
    pub fn expired_with_import(
        &self,
        imported: Offset,
        now_ms: i64,
        limits: (i64, i64),
        end: Offset,
        mutant: Mutant,
    ) -> Option<Offset> {
        self.expired_with(|max_timestamp, next| max_timestamp < 0 && next <= imported, now_ms, limits, end, mutant)
    }

    /// The same for the local copies of remote segments. A segment with a record of the future also goes together with the next
    /// one that expires. Otherwise it would keep all later ones on the disk.
    #[doc(hidden)]
    pub fn expired_locally(
        &self,
        imported: Offset,
        now_ms: i64,
        limits: (i64, i64),
        end: Offset,
        mutant: Mutant,
    ) -> Option<Offset> {
        let follows = |max_timestamp: i64, next: Offset| max_timestamp > now_ms || max_timestamp < 0 && next <= imported;
        self.expired_with(follows, now_ms, limits, end, mutant)
    }

    /// `follows` tells by a segment's highest timestamp and its end whether it goes together with the next one that expires.
    fn expired_with(
        &self,
        follows: impl Fn(i64, Offset) -> bool,
        now_ms: i64,
        (ms, bytes): (i64, i64),
        end: Offset,
        mutant: Mutant,
    ) -> Option<Offset> {
        let mut excess = match u64::try_from(bytes) {
            Ok(bytes) => self.bytes().saturating_sub(bytes),
            Err(_) => 0,
        };
        let mut start = self.start.offset;
        let archived = self.archive.files.iter().map(|file| (file.range.base_offset, file.range.length, file.max_timestamp()));
        let live = self.segments.iter().map(|segment| (segment.base_offset, segment.length, segment.max_timestamp));
        let mut files = archived.chain(live).peekable();
        while let Some((base_offset, length, max_timestamp)) = files.next() {
            let next = files.peek().map_or(self.log_end, |(next, ..)| *next);
            let is_empty = next == base_offset;
            let is_old = ms >= 0 && max_timestamp >= 0 && now_ms.saturating_sub(max_timestamp) > ms;
            let is_excess = bytes >= 0 && excess > 0 && length <= excess;
            let is_due = is_empty || next <= start || is_old || is_excess;
            if next > end || !(is_due || follows(max_timestamp, next)) {
                break;
            }
            excess = excess.saturating_sub(length);
            // A segment without records moves nothing. If a compaction removed all records before it, their offsets stay valid.
            if is_due && (!is_empty || mutant.is(Mutant::EmptySegmentMovesStart)) {
                start = start.max(next);
            }
        }
        (start > self.start.offset).then_some(start)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{LogId, Term};
    use crate::log::batch::{encode_private, test_batch};
    use crate::record::{PrivateKind, patch_offset_and_epoch};

    #[test]
    fn only_an_imported_segment_without_timestamps_expires_with_the_next_one() {
        let mut log = ReplicaLog::born(LogId(1), 1, 0);
        for timestamp in [-1, 10, -1, 1_000] {
            let mut batch = test_batch(2, 20, -1, timestamp);
            patch_offset_and_epoch(&mut batch, log.log_end(), Term(4).leader_epoch());
            log.append(batch.freeze(), &mut Vec::new());
        }
        let start = |imported, now_ms| log.expired_with_import(Offset(imported), now_ms, (50, -1), Offset(8), Mutant::None);
        assert_eq!([start(8, 20), start(8, 100), start(8, 2_000)], [None, Some(Offset(4)), Some(Offset(8))]);
        assert_eq!([start(0, 2_000), start(5, 2_000)], [None, Some(Offset(4))]);
    }

    #[test]
    fn the_log_start_stays_when_a_compaction_has_removed_all_records() {
        let start = LogStart { index: Index(8), base_offset: Offset(2), ..LogStart::BIRTH };
        let mut log = ReplicaLog::resumed(LogId(1), start, u64::MAX, 0);
        log.append(encode_private(PrivateKind::Noop, Offset(2), Term(4), &[]), &mut Vec::new());
        assert_eq!(log.expired(0, -1, -1, Offset(2), Mutant::None), None);
    }
}
