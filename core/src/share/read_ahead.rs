//! [`ReadAhead`]: the batches of one read of a log. Share fetches take few records each, so one read serves many of them.

use crate::ids::Offset;
use crate::log::{AbortedTransaction, RecordRun};
use crate::record::BatchHeader;
use crate::sorted::SortedMap;
use bytes::Bytes;
use core::ops::Range;

/// All batches with records in a range of offsets.
#[derive(Debug, Default)]
pub(crate) struct ReadAhead {
    pub(super) offsets: Range<i64>,
    batches: Vec<ReadBatch>,
    /// Whether the log had no further batch at the time of the read.
    is_to_end: bool,
    /// Whether a fetch has taken records from it.
    pub(super) is_used: bool,
}

#[derive(Debug)]
pub(super) struct ReadBatch {
    pub(super) offsets: Range<i64>,
    pub(super) bytes: Bytes,
}

impl ReadAhead {
    /// The result of a read of the offsets `asked`. Leaves out the aborted transactions that `aborted` names up to an offset. A run without
    /// batches means that compaction has removed all of them.
    pub(crate) fn new(asked: Range<i64>, run: RecordRun, aborted: impl FnOnce(Offset) -> Vec<AbortedTransaction>) -> ReadAhead {
        let mut whole = Vec::new();
        for mut slice in run.slices {
            while let Some(header) = BatchHeader::parse(&slice).ok().filter(|header| header.total_len() <= slice.len()) {
                whole.push((header, slice.split_to(header.total_len())));
            }
        }
        let end = whole.last().map_or(asked.end, |(header, _)| header.offset_end().0);
        let aborted = aborted(Offset(end)).into_iter();
        let markers: SortedMap<_, _> = aborted.map(|one| ((one.producer_id, one.first), one.marker)).collect();
        let is_aborted = |header: &BatchHeader| {
            let before = markers.range(..=(header.producer_id, header.base_offset)).next_back();
            before.is_some_and(|((producer, _), marker)| *producer == header.producer_id && header.base_offset < *marker)
        };
        whole.retain(|(header, _)| header.record_count > 0 && !(header.is_transactional() && is_aborted(header)));
        let batches =
            whole.into_iter().map(|(header, bytes)| ReadBatch { offsets: header.base_offset.0..header.offset_end().0, bytes });
        ReadAhead { offsets: asked.start..end, batches: batches.collect(), is_to_end: end >= asked.end, is_used: false }
    }

    /// Whether a fetch of these offsets needs no new read. A read is worth it if the log has grown, and the rest here is too short.
    pub(crate) fn serves(&self, wanted: Range<i64>) -> bool {
        self.offsets.contains(&wanted.start) && !(self.is_used && self.is_to_end && self.offsets.end < wanted.end)
    }

    /// The batches that end after this offset.
    pub(super) fn after(&self, offset: i64) -> &[ReadBatch] {
        &self.batches[self.batches.partition_point(|batch| batch.offsets.end <= offset)..]
    }
}
