//! The *archive* is the older, clean part of a compacted log. Compaction writes it into separate files, and its offsets may have
//! gaps.
//!
//! A file of the archive is a sequence of plain Kafka batches. Its sparse index has one row for about every [`ROW_BYTES`] bytes.
//! Each row knows where its last batch ends, so a read from an offset in a gap finds the next batch.
//!
//! The broker identifies each file of a log by a base offset and a position in Raft's log (`base_index`). The batches of a
//! compacted file have no such positions. So its `base_index` is the position of the Compact entry, with which the leader
//! requested the compaction.
//!
//! Invariants: the files of an archive, and the rows of their sparse indexes, are sorted by offset and do not overlap:
//! `row.offset < row.end <= next row.offset`.

use super::archive_list::{ArchiveList, Progress};
use super::batch::Batch;
use super::manifest::FileRange;
use crate::disk::FileName;
use crate::ids::{Index, LogId, Offset};
use crate::random::keyed;
use crate::record::BatchHeader;

/// A new row begins with the first batch that is this far after the last row.
const ROW_BYTES: u64 = 64 * 1024;

/// Some batches of an archived file that follow each other.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ArchivedRow {
    /// Base offset of the first batch.
    pub offset: Offset,
    /// Offset after the last one.
    pub end: Offset,
    /// Position of the first batch in the file.
    pub position: u64,
    /// Greatest timestamp, -1 for none.
    pub max_timestamp: i64,
    /// CRC-32C of the first batch as stored. Shows whether the disk returns another batch.
    pub crc: u32,
    /// The hash of the file up to the end of the row, which covers the offsets. Index files have it from level 3 on.
    pub chain: Option<u64>,
}

/// A file of the archive, with its index.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ArchivedFile {
    /// `chain` is a hash of the batches in the file.
    pub range: FileRange,
    /// The rows of the index.
    pub rows: Vec<ArchivedRow>,
    /// Whether its index file is written.
    pub is_indexed: bool,
}

impl ArchivedFile {
    /// A file without batches. `made_by` is the index of the Compact entry.
    pub(crate) fn new(base_offset: Offset, made_by: Index) -> ArchivedFile {
        let range = FileRange { base_offset, base_index: made_by, length: 0, chain: 0, is_archived: true };
        ArchivedFile { range, rows: Vec::new(), is_indexed: false }
    }

    /// Adds a batch at the end.
    pub(crate) fn add(&mut self, batch: &Batch) {
        let (position, length) = (self.range.length, batch.length as u64);
        // After a filler, only the rows have the hash of the bytes.
        let before = self.rows.last().and_then(|row| row.chain).unwrap_or(self.range.chain);
        if self.rows.last().is_none_or(|row| position - row.position >= ROW_BYTES) {
            let (offset, end) = (batch.base_offset, batch.end_offset);
            self.rows.push(ArchivedRow { offset, end, position, max_timestamp: -1, crc: batch.crc, chain: None });
        }
        let row = self.rows.last_mut().expect("pushed above if there was none");
        row.end = batch.end_offset;
        row.max_timestamp = row.max_timestamp.max(batch.max_timestamp);
        self.range.length += length;
        self.range.chain = digest(before, batch);
        row.chain = Some(self.range.chain);
    }

    /// The hash of the file before and after these rows, if both are known.
    pub(crate) fn chains(&self, rows: core::ops::Range<usize>) -> Option<(u64, u64)> {
        let before = rows.start.checked_sub(1).map_or(Some(0), |before| self.rows[before].chain);
        before.zip(self.rows[rows.end - 1].chain.or((rows.end == self.rows.len()).then_some(self.range.chain)))
    }

    /// Offset after the last batch.
    pub(crate) fn end(&self) -> Offset {
        self.rows.last().map_or(self.range.base_offset, |row| row.end)
    }

    /// Greatest timestamp, -1 for none. 0 if the file has only an empty batch, so that retention does not stop at it.
    pub(crate) fn max_timestamp(&self) -> i64 {
        if self.range.length == BatchHeader::SIZE as u64 {
            return 0;
        }
        self.rows.iter().map(|row| row.max_timestamp).max().unwrap_or(-1)
    }

    /// The position where row `number` ends.
    pub(crate) fn row_end(&self, number: usize) -> u64 {
        self.rows.get(number + 1).map_or(self.range.length, |row| row.position)
    }

    /// Its index file.
    pub(crate) fn index_file(&self, log_id: LogId) -> FileName {
        FileName::Index { log_id, base_offset: self.range.base_offset, base_index: self.range.base_index }
    }
}

/// The hash of an archived file after this batch.
pub(crate) fn digest(before: u64, batch: &Batch) -> u64 {
    keyed(before, &[batch.base_offset.0.unsigned_abs(), batch.term.0, u64::from(batch.crc)])
}

/// The hash of an archived file after these batches, and their size. `None` if one is a filler.
pub(crate) fn hash_of(read: &[u8], before: u64) -> Option<(u64, usize)> {
    let (mut at, mut hash) = (0, before);
    while let Some(Ok(batch)) = read.get(at..).map(Batch::parse) {
        (at, hash) = (at + batch.length, (!batch.is_filler).then(|| digest(hash, &batch))?);
    }
    Some((hash, at))
}

/// All archived files of a log.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Archive {
    pub files: Vec<ArchivedFile>,
    /// Whether the files do not have their final names yet, because a copy is being installed.
    pub is_hidden: bool,
    pub progress: Option<Progress>,
}

impl Archive {
    /// Removes the files whose records are all before `start`, and returns them. A list of files alone decides that, so startup
    /// knows which of them may be missing.
    pub(crate) fn shorten(&mut self, start: Offset, live: Offset) -> Vec<ArchivedFile> {
        let bases: Vec<Offset> = self.files.iter().map(|file| file.range.base_offset).collect();
        let gone = ArchiveList::gone(&bases, start, live);
        self.files.drain(..gone).collect()
    }

    /// The names of these files and of their index files.
    pub(crate) fn names(files: &[ArchivedFile], log_id: LogId) -> Vec<FileName> {
        let indexes = files.iter().filter(|file| file.is_indexed).map(|file| file.index_file(log_id));
        files.iter().map(|file| file.range.file(log_id)).chain(indexes).collect()
    }

    /// Size of all files.
    pub(crate) fn bytes(&self) -> u64 {
        self.files.iter().map(|file| file.range.length).sum()
    }
}
