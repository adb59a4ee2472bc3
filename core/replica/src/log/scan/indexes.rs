//! Lets startup read an index file instead of a complete segment, or instead of the part of a segment up to a recovery point.

use super::LogScan;
use super::repairs::Found;
use crate::disk::FileName;
use crate::ids::{Index, Offset};
use crate::log::segment_index::decode_index;
use bytes::Bytes;

impl LogScan {
    /// The last entry that the scan may skip: the meta log says that it is committed and durable, and the recorded producer state
    /// includes it.
    fn covered(&self) -> Index {
        self.producers_last.min(self.commit).min(self.durable)
    }

    /// Chooses an index file of the current segment: that of the whole segment, or else that of its newest recovery point.
    pub(super) fn ask_for_index(&mut self) -> Option<(FileName, u32)> {
        let Found { base_offset, base_index, .. } = self.files[self.at];
        let end = self.files.get(self.at + 1).map_or(u64::MAX, |next| next.base_index.0).min(self.covered().0 + 1);
        let inside = self.indexes.range((base_index, Offset(i64::MIN))..).take_while(|((index, _), _)| index.0 < end);
        let own = inside.filter(|((_, offset), _)| *offset == base_offset);
        let ((index, _), length) = own.max_by_key(|((index, _), _)| (*index == base_index, *index))?;
        let length = u32::try_from(*length).ok()?;
        self.index_asked = Some(*index);
        Some((FileName::Index { log_id: self.log_id, base_offset, base_index: *index }, length))
    }

    /// Takes the content of the index file that is named after the entry `named`. If it does not fit, the scan reads the segment.
    pub(super) fn index_read(&mut self, named: Index, data: Bytes) {
        let Found { base_offset, base_index, length, .. } = self.files[self.at];
        let file = FileName::Index { log_id: self.log_id, base_offset, base_index: named };
        let index = decode_index(data, base_offset, base_index).filter(|index| index.last <= self.covered());
        let indexed_bytes = index.as_ref().map_or(0, |index| index.segment.length);
        if named == base_index {
            if !index.is_some_and(|index| indexed_bytes == length && self.log.adopt(index)) {
                // Later index files can't be used either.
                return self.forget_indexes();
            }
            self.next_file();
        } else if index.is_some_and(|index| indexed_bytes <= length && self.log.adopt_recovery_point(file, index)) {
            (self.is_open, self.taken) = (true, indexed_bytes);
        } else {
            self.remove.push(file);
        }
        self.indexes.remove(&(named, base_offset));
    }

    pub(super) fn forget_indexes(&mut self) {
        let log_id = self.log_id;
        let files = core::mem::take(&mut self.indexes).into_keys();
        self.remove.extend(files.map(|(base_index, base_offset)| FileName::Index { log_id, base_offset, base_index }));
    }
}
