//! Writes an index file for each *sealed* segment, one that receives no more appends. At startup, the broker reads that file
//! instead of the segment.

use super::ReplicaLog;
use crate::disk::FileName;
use crate::ids::Index;
use crate::log::segment_index::{SegmentIndex, encode_index};
use crate::log::tail::Tail;
use bytes::Bytes;

impl ReplicaLog {
    /// The last entry of the last segment that is sealed and committed. The entry before the log's first if there is none.
    pub(crate) fn sealed_end(&self) -> Index {
        let ends = self.segments.iter().skip(1).map(|next| Index(next.base_index.0 - 1));
        ends.rev().find(|last| *last <= self.settled).unwrap_or(Index(self.start.index.0 - 1))
    }

    /// Whether that segment is much larger than this log's segments should be. Earlier versions never began a second one.
    pub(crate) fn is_sealed_large(&self) -> bool {
        let last = self.sealed_end();
        let sealed = self.segments.iter().rev().find(|segment| segment.base_index <= last);
        sealed.is_some_and(|segment| segment.length > self.segment_bytes_max.saturating_mul(2))
    }

    /// The last entry of the first segment that is sealed and committed and has no index file.
    pub(crate) fn index_due(&self) -> Option<Index> {
        let next = self.segments.get(self.indexed + 1)?;
        Some(Index(next.base_index.0 - 1)).filter(|last| *last <= self.settled)
    }

    /// The index file of that segment. The log counts it as written.
    pub(crate) fn write_index(&mut self) -> Option<(FileName, Bytes)> {
        let last = self.index_due()?;
        let (segment, next) = (&self.segments[self.indexed], &self.segments[self.indexed + 1]);
        let terms = self.epochs.began(segment.base_index, next.base_index);
        let data = encode_index(segment, next.base_chain, next.base_offset, last, terms);
        let file = segment.index_file(self.log_id);
        self.indexed += 1;
        Some((file, data))
    }

    /// The files of the first `count` segments.
    pub(super) fn files_of(&self, count: usize) -> Vec<FileName> {
        let segments = self.segments.iter().take(count).map(|segment| segment.file(self.log_id));
        let indexes = self.segments.iter().take(count.min(self.indexed)).map(|segment| segment.index_file(self.log_id));
        segments.chain(indexes).collect()
    }

    /// Adds a whole segment from its index file, at startup. False if it does not continue the log.
    pub(crate) fn adopt(&mut self, index: SegmentIndex) -> bool {
        let is_adopted = self.indexed == self.segments.len() && self.continue_with(index);
        self.indexed += usize::from(is_adopted);
        is_adopted
    }

    /// Begins a segment with the entries that an index describes. False if they do not continue the log.
    pub(super) fn continue_with(&mut self, index: SegmentIndex) -> bool {
        let SegmentIndex { segment, chain, end, last, terms } = index;
        let is_next = self.unsettled.is_empty()
            && (segment.base_offset, segment.base_index.0) == (self.log_end, self.last_index.0 + 1)
            && segment.base_chain == self.settled_chain;
        let mut term = self.last_term();
        let ascend = terms.iter().all(|(next, ..)| core::mem::replace(&mut term, *next) < *next);
        if !is_next || !ascend {
            return false;
        }
        for (term, index, offset) in terms {
            self.epochs.append(term, index, offset);
        }
        (self.last_index, self.settled, self.written_index) = (last, last, last);
        (self.log_end, self.settled_end) = (end, end);
        self.settled_chain = chain;
        self.settled_position_end = segment.length;
        self.tail = Tail::new(Index(last.0 + 1), end, self.tail.bytes_max());
        if let Some(before) = self.segments.get_mut(self.indexed..).and_then(<[_]>::last_mut) {
            before.seal();
        }
        self.segments.push(segment);
        true
    }
}
