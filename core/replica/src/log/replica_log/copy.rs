//! Lets a lagging follower copy its leader's segments (a *snapshot*). The leader lists the files to copy, and the follower
//! replaces its old log with the copy.

use super::ReplicaLog;
use crate::disk::FileName;
use crate::ids::Index;
use crate::log::Archive;
use crate::log::manifest::{FileRange, Manifest};
use bytes::Bytes;

impl ReplicaLog {
    /// The manifest of all committed entries. `None` if there are none. `producers` is the producer state at that point.
    pub(crate) fn manifest(&self, producers: Bytes) -> Option<Manifest> {
        let last = self.settled;
        let mut files: Vec<FileRange> = Vec::new();
        for segment in self.segments.iter().take_while(|segment| segment.base_index <= last) {
            files.push(FileRange {
                base_offset: segment.base_offset,
                base_index: segment.base_index,
                length: segment.length,
                chain: segment.base_chain,
                is_archived: false,
            });
        }
        files.last_mut()?.length = self.settled_position_end;
        let (start, term, end, chain) = (self.start, self.epochs.term(last), self.settled_end, self.settled_chain);
        Some(Manifest { start, last, term, end, chain, files, archive: self.archive_list(&start, &self.archive), producers })
    }

    /// Whether this log, all of it committed, is the one that the manifest describes. Fillers change the hashes.
    pub(crate) fn is_listed_by(&self, manifest: &Manifest, has_fillers: bool) -> bool {
        let same_chains =
            self.segments.iter().map(|segment| segment.base_chain).eq(manifest.files.iter().map(|range| range.chain));
        let here = (self.settled, self.last_index, self.last_term(), self.log_end);
        (has_fillers || same_chains && self.settled_chain == manifest.chain)
            && here == (manifest.last, manifest.last, manifest.term, manifest.end)
    }

    /// The first segment after which the hash differs from the manifest's, or else the last one.
    pub(crate) fn first_unlisted(&self, manifest: &Manifest) -> Option<FileName> {
        let alike = self.segments.iter().zip(&manifest.files).take_while(|(segment, range)| segment.base_chain == range.chain);
        alike.last().map(|(_, range)| range.file(self.log_id))
    }

    /// A log with the same start and settings, but without entries.
    pub(crate) fn emptied(&self) -> ReplicaLog {
        ReplicaLog::resumed(self.log_id, self.start, self.segment_bytes_max, self.tail.bytes_max())
    }

    /// The log's files.
    pub(crate) fn files(&self) -> Vec<FileName> {
        let archived = Archive::names(&self.archive.files, self.log_id);
        archived.into_iter().chain(self.files_of(self.segments.len())).chain(self.recovery_point_file()).collect()
    }

    /// How many bytes of a file can be read. `None` if the file is not part of the log.
    pub(crate) fn readable(&self, file: FileName) -> Option<u64> {
        self.segments.iter().rev().find(|segment| segment.file(self.log_id) == file).map(|segment| segment.written)
    }

    /// The last entry in the page cache.
    pub(crate) fn written_index(&self) -> Index {
        self.written_index
    }

    /// Takes over the settings of `before`, which this log replaces. Its files can't be read until [`ReplicaLog::reveal`].
    pub(crate) fn replacing(mut self, before: &ReplicaLog) -> ReplicaLog {
        self.segment_bytes_max = before.segment_bytes_max;
        self.segment_ms_max = before.segment_ms_max;
        for segment in &mut self.segments {
            segment.written = 0;
        }
        self.archive.is_hidden = true;
        self
    }

    /// Makes the files readable, because the install has given them their final names.
    pub(crate) fn reveal(&mut self, files: &[FileRange]) {
        self.archive.is_hidden = false;
        for range in files {
            if let Some(segment) = self.segments.iter_mut().find(|segment| segment.base_index == range.base_index) {
                segment.written = segment.written.max(range.length.min(segment.length));
            }
        }
    }
}
