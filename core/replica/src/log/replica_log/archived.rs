//! Plans reads from the archive (the compacted, older part of a log), and says how much of the log a compaction would take.
//!
//! Invariant: all compacted records (the archive) come before the first uncompacted record.

use super::ReplicaLog;
use super::reading::{ReadPlan, Stretch};
use crate::disk::FileName;
use crate::ids::{Index, Offset};
use crate::limits::ARCHIVED_EPOCHS_MAX;
use crate::log::LogStart;
use crate::log::archive::Archive;
use crate::log::archive_index::encode_archive_index;
use crate::log::archive_list::ArchiveList;
use crate::log::epochs::Epochs;
use crate::log::segment::Segment;
use bytes::Bytes;

impl ReplicaLog {
    /// Plans a read from the archive. `None` if the next record is in the live part.
    pub(super) fn plan_archived_read(&self, from: Offset, end: Offset, bytes_max: u32) -> Option<ReadPlan> {
        let file = self.archive.files.get(self.archive.files.partition_point(|file| file.end() <= from))?;
        let number = file.rows.partition_point(|row| row.end <= from);
        let row = &file.rows[number];
        if self.archive.is_hidden || row.offset >= end {
            return Some(ReadPlan::Empty);
        }
        // Later rows have no records before `end`.
        let last = file.rows.partition_point(|row| row.offset < end);
        let useful = file.row_end(last - 1) - row.position;
        let length = (file.row_end(number) - row.position + u64::from(bytes_max)).min(useful);
        // Only whole rows can be compared with their hash.
        let rows_read = file.rows.partition_point(|other| other.position < row.position + length);
        // A damaged row is read by itself.
        let hole =
            self.holes().iter().find(|hole| hole.file == file.range.file(self.log_id) && hole.positions.start >= row.position);
        let damaged = hole.map(|hole| file.rows.partition_point(|other| other.position <= hole.positions.start) - 1);
        let rows_read = damaged.map_or(rows_read, |damaged| damaged.clamp(number + 1, rows_read));
        let length = u32::try_from(file.row_end(rows_read - 1) - row.position).unwrap_or(u32::MAX);
        let stretch = Stretch::archived(row, file.rows[rows_read - 1].end, file.chains(number..rows_read));
        Some(self.read_around_holes(from.max(row.offset), (file.range.file(self.log_id), row.position, length), stretch))
    }

    /// Whether an empty read before `end` means that compaction has removed the records.
    #[doc(hidden)]
    pub fn is_compacted_before(&self, end: Offset) -> bool {
        end <= self.start.base_offset && !self.archive.is_hidden
    }

    /// The archive's files and the epochs before the live part, for a log that starts there. Empty if consumers begin in the live
    /// part.
    pub(crate) fn archive_list(&self, start: &LogStart, archive: &Archive) -> ArchiveList {
        if start.offset >= start.base_offset {
            return ArchiveList::default();
        }
        let bases: Vec<Offset> = archive.files.iter().map(|file| file.range.base_offset).collect();
        let gone = ArchiveList::gone(&bases, start.offset, start.base_offset);
        let files = archive.files.iter().skip(gone).map(|file| file.range).collect();
        let mut epochs: Vec<_> = self.epochs.began(Index(Index::BIRTH.0 + 1), start.index).collect();
        epochs.drain(..epochs.len().saturating_sub(ARCHIVED_EPOCHS_MAX));
        ArchiveList { files, epochs, progress: archive.progress }
    }

    /// The archive.
    pub(crate) fn archive(&self) -> &Archive {
        &self.archive
    }

    /// Size of the archive.
    #[must_use]
    pub fn archived_bytes(&self) -> u64 {
        self.archive.bytes()
    }

    /// Takes the archive, at startup.
    pub(crate) fn set_archive(&mut self, archive: Archive) {
        self.archive = archive;
    }

    /// Takes the epochs before the live part, at startup.
    pub(crate) fn with_epochs(mut self, list: &ArchiveList) -> ReplicaLog {
        if !list.epochs.is_empty() {
            self.epochs = Epochs::archived(&list.epochs);
        }
        self
    }

    /// The log start if the live part begins with the segment at `index`. `None` if no segment begins there.
    pub(crate) fn start_at(&self, index: Index) -> Option<LogStart> {
        let segment = self.segments.iter().find(|segment| segment.base_index == index)?;
        Some(LogStart {
            offset: self.start.offset,
            index,
            base_offset: segment.base_offset,
            term: self.epochs.term(Index(index.0 - 1)),
            chain: segment.base_chain,
        })
    }

    /// The borders after the start of the live part at which a compaction can end, oldest first: index, next offset, and the
    /// leader's time.
    #[doc(hidden)]
    pub fn borders(&self) -> impl DoubleEndedIterator<Item = (Index, Offset, i64)> {
        let segments = self.segments.iter().filter(|segment| segment.border_ms >= 0 && segment.base_index > self.start.index);
        segments.map(|segment| (segment.base_index, segment.base_offset, segment.border_ms))
    }

    /// Bytes that Kafka would compact: all segments except the active one, and that one, too, if it is older than `segment.ms`.
    #[doc(hidden)]
    pub fn cleanable_bytes(&self, now_ms: i64) -> u64 {
        let is_old = |segment: &&Segment| {
            segment.first_timestamp >= 0 && now_ms.saturating_sub(segment.first_timestamp) > self.segment_ms_max
        };
        let active = self.segments.last().filter(|segment| !is_old(segment)).map_or(0, |segment| segment.length);
        self.live_bytes() - active
    }

    /// Size of the segments before the one that begins at `index`.
    #[doc(hidden)]
    pub fn live_bytes_before(&self, index: Index) -> u64 {
        self.segments.iter().take_while(|segment| segment.base_index < index).map(|segment| segment.length).sum()
    }

    /// Offset of the first record of the live part.
    #[doc(hidden)]
    pub fn live_offset(&self) -> Offset {
        self.start.base_offset
    }

    /// Whether the live part has records.
    #[doc(hidden)]
    pub fn has_live_records(&self) -> bool {
        self.start.base_offset < self.log_end
    }

    /// The oldest timestamp of a batch in the live part, roughly: that of the first batch of a segment. -1 for none.
    #[doc(hidden)]
    pub fn oldest_live_timestamp(&self) -> i64 {
        let times = self.segments.iter().map(|segment| segment.first_timestamp).filter(|timestamp| *timestamp >= 0);
        times.min().unwrap_or(-1)
    }

    /// The index file of the first archived file that has none. The log counts it as written.
    pub(crate) fn write_archive_index(&mut self, with_chains: bool) -> Option<(FileName, Bytes)> {
        let log_id = self.log_id;
        let open = self.archive.open_file().map(|file| file.range);
        let mut complete = self.archive.files.iter_mut().filter(|file| Some(file.range) != open);
        let file = complete.find(|file| !file.is_indexed).filter(|_| !self.archive.is_hidden)?;
        file.is_indexed = true;
        Some((file.index_file(log_id), encode_archive_index(file, with_chains)))
    }
}
