//! Lists the files of a log that the broker must truncate, delete or rename at startup, before it appends to that log again.

use crate::disk::FileName;
use crate::ids::{Index, LogId, Offset};
use crate::log::meta_state::Install;

/// A segment of the log that was found on the disk.
#[derive(Debug, Clone, Copy)]
pub(super) struct Found {
    pub base_offset: Offset,
    pub base_index: Index,
    pub length: u64,
    /// Whether the file still has the name of a copy.
    pub is_copy: bool,
}

/// Work for the disk before the broker appends to the log.
#[derive(Debug, Default)]
pub(super) struct Repairs {
    pub truncate: Vec<(FileName, u64)>,
    pub remove: Vec<FileName>,
    pub rename: Vec<(FileName, FileName)>,
}

impl Repairs {
    /// Performs an open install again. Returns the segments of the new log.
    pub(super) fn install(&mut self, log_id: LogId, install: &Install, found: &[Found], files: &[(FileName, u64)]) -> Vec<Found> {
        let mut listed = Vec::new();
        let length_of = |name: FileName| files.iter().find(|(file, _)| *file == name).map(|(_, length)| *length);
        let copies = install.archive.files.iter().filter(|range| length_of(range.copy(log_id)).is_some());
        self.rename.extend(copies.map(|range| (range.copy(log_id), range.file(log_id))));
        for range in &install.files {
            let (segment, copy) = (range.file(log_id), range.copy(log_id));
            let (base_offset, base_index) = (range.base_offset, range.base_index);
            if let Some(length) = length_of(copy) {
                self.rename.push((copy, segment));
                listed.push(Found { base_offset, base_index, length: length.min(range.length), is_copy: true });
            } else if let Some(length) = length_of(segment) {
                // These entries were appended after the install and never acknowledged.
                if length > range.length {
                    self.truncate.push((segment, range.length));
                }
                listed.push(Found { base_offset, base_index, length: length.min(range.length), is_copy: false });
            }
        }
        let is_listed = |found: &Found| {
            listed.iter().any(|other| other.base_index == found.base_index && other.base_offset == found.base_offset)
        };
        let others = found.iter().filter(|found| !is_listed(found));
        self.remove.extend(others.map(|found| FileName::Segment {
            log_id,
            base_offset: found.base_offset,
            base_index: found.base_index,
        }));
        listed
    }
}
