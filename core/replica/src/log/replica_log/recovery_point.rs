//! Lets startup skip the first part of a large active segment. From time to time, a replica records a *recovery point*, up
//! to which its log is durable, together with an index file. Startup reads that file instead of the segment up to that point.
//!
//! Whenever the active segment has grown by a set number of bytes, the log prepares an index of the segment up to its last entry.
//! The replica writes that index to a file once the entry is committed and the producer state on disk includes the entry. The
//! file has the format of `segment_index`, and its name has the segment's base offset and the entry's Raft index. The entry lies
//! inside a segment, so no complete segment's index file has that name. Older Ottla releases delete the file at startup.
//!
//! Invariant: a log has at most one index file for a recovery point, apart from files that are being deleted. That file describes
//! committed entries only.
//!
//! Source: `core/decisions/2026-12-26-the-disk-engine-follows-measurements.md`.

use super::ReplicaLog;
use crate::disk::FileName;
use crate::ids::Index;
use crate::log::segment_index::{SegmentIndex, encode_index};
use bytes::Bytes;

/// The last recovery point of a log.
#[derive(Debug)]
pub(super) struct RecoveryPoint {
    /// The first entry of its segment.
    segment: Index,
    /// Length of that segment up to the point.
    position: u64,
    /// The point, its file and the index, until the replica writes it.
    due: Option<(Index, FileName, Bytes)>,
    /// The newest file that the replica has written, and the first entry of its segment.
    written: Option<(FileName, Index)>,
}

impl ReplicaLog {
    /// Makes the last entry the next recovery point, if the active segment has grown by `bytes` since the last one. Returns
    /// whether it planned one.
    pub(crate) fn plan_recovery_point(&mut self, bytes: u64) -> bool {
        let Some(segment) = self.segments.last() else { return false };
        let before = self.recovery_point.as_ref().filter(|point| point.segment == segment.base_index);
        let is_far = segment.length.saturating_sub(before.map_or(0, |point| point.position)) >= bytes;
        let is_inside = self.log_end > segment.base_offset && self.last_index > segment.base_index;
        if !is_far || !is_inside || before.is_some_and(|point| point.due.is_some()) {
            return false;
        }
        let last = self.last_index;
        let terms = self.epochs.began(segment.base_index, Index(last.0 + 1));
        let data = encode_index(&segment.sealed(), self.chain_at(last), self.log_end, last, terms);
        let file = FileName::Index { log_id: self.log_id, base_offset: segment.base_offset, base_index: last };
        let written = self.recovery_point.take().and_then(|point| point.written);
        let point =
            RecoveryPoint { segment: segment.base_index, position: segment.length, due: Some((last, file, data)), written };
        self.recovery_point = Some(Box::new(point));
        true
    }

    /// The planned recovery point, if it is committed and its segment is still the active one.
    pub(crate) fn recovery_point_due(&self) -> Option<Index> {
        let point = self.recovery_point.as_ref()?;
        let (last, ..) = point.due.as_ref()?;
        (*last <= self.settled && self.segments.last()?.base_index == point.segment).then_some(*last)
    }

    /// The file of that recovery point, and the file that it replaces. The log counts it as written.
    pub(crate) fn write_recovery_point(&mut self) -> Option<(FileName, Bytes, Option<FileName>)> {
        let point = self.recovery_point.as_mut()?;
        let (_, file, data) = point.due.take()?;
        Some((file, data, point.written.replace((file, point.segment)).map(|(old, _)| old)))
    }

    /// Takes out the file of the recovery point, if its segment has an index of its own or is deleted.
    pub(crate) fn take_outdated_recovery_point(&mut self) -> Option<FileName> {
        let first_without_index = self.segments.get(self.indexed)?.base_index;
        self.recovery_point.as_mut()?.written.take_if(|(_, segment)| *segment < first_without_index).map(|(file, _)| file)
    }

    pub(super) fn recovery_point_file(&self) -> Option<FileName> {
        self.recovery_point.as_ref()?.written.map(|(file, _)| file)
    }

    /// Forgets a planned recovery point that a truncation drops.
    pub(super) fn truncate_recovery_point(&mut self, from: Index) {
        if let Some(point) = &mut self.recovery_point
            && point.due.take_if(|(last, ..)| *last >= from).is_some()
        {
            point.position = 0;
        }
    }

    /// Adds the first part of a segment from the file of a recovery point, at startup. False if it does not continue the log.
    pub(crate) fn adopt_recovery_point(&mut self, file: FileName, index: SegmentIndex) -> bool {
        let (segment, position) = (index.segment.base_index, index.segment.length);
        let is_adopted = self.recovery_point.is_none() && self.continue_with(index);
        if is_adopted {
            self.recovery_point = Some(Box::new(RecoveryPoint { segment, position, due: None, written: Some((file, segment)) }));
        }
        is_adopted
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{LogId, Term};
    use crate::log::test_batch;
    use crate::record::patch_offset_and_epoch;

    fn append(log: &mut ReplicaLog, count: usize, term: Term) {
        for _ in 0..count {
            let mut data = test_batch(1, 100, -1, 1_000);
            patch_offset_and_epoch(&mut data, log.log_end(), term.leader_epoch());
            log.append(data.freeze(), &mut Vec::new());
        }
    }

    #[test]
    fn a_recovery_point_is_due_after_its_commit_unless_a_truncation_has_replaced_its_entry() {
        for (from, due) in [(5, Some(Index(4))), (4, None)] {
            let mut log = ReplicaLog::born(LogId(1), u64::MAX, 1 << 20);
            append(&mut log, 3, Term(3));
            log.plan_recovery_point(200);
            assert_eq!(log.recovery_point_due(), None);
            append(&mut log, 1, Term(3));
            log.truncate(Index(from));
            append(&mut log, 2, Term(4));
            log.settle(log.last_index());
            assert_eq!(log.recovery_point_due(), due);
        }
    }
}
