//! Collects the batches that a compaction keeps into new files (*archived files*), and plans the disk writes.
//!
//! A file ends when it is full, and not with a piece of the compaction. So the files do not depend on the pieces.

use crate::disk::{DiskAction, FileName};
use crate::ids::{Index, LogId};
use crate::log::archive::ArchivedFile;
use crate::log::batch::Batch;
use crate::log::manifest::FileRange;
use bytes::Bytes;
use std::collections::VecDeque;

/// An append is about this large. The broker writes to the page cache on its main thread, so it is short.
pub(super) const APPEND_BYTES: u64 = 64 * 1024;

/// An append to a new file.
#[derive(Debug)]
pub(crate) struct ArchiveAppend {
    pub file: FileName,
    pub position: u64,
    pub data: Vec<Bytes>,
    pub bytes: u64,
}

/// Writes the result of one piece.
#[derive(Debug)]
pub(super) struct Writer {
    log_id: LogId,
    made_by: Index,
    file_bytes_max: u64,
    /// The part of the first file that earlier pieces wrote.
    pub continued: Option<FileRange>,
    pub files: Vec<ArchivedFile>,
    appends: VecDeque<ArchiveAppend>,
    /// Size of this piece's batches.
    pub bytes: u64,
}

impl Writer {
    /// `open` is the last file of the piece before.
    pub(super) fn new(log_id: LogId, made_by: Index, file_bytes_max: u64, open: Option<&ArchivedFile>) -> Writer {
        let (continued, files) = (open.map(|file| file.range), open.into_iter().cloned().collect());
        Writer { log_id, made_by, file_bytes_max, continued, files, appends: VecDeque::new(), bytes: 0 }
    }

    /// Adds a batch.
    pub(super) fn write(&mut self, data: Bytes) {
        let batch = Batch::parse(&data).expect("a rewritten batch is one");
        let bytes = batch.length as u64;
        if self.files.last().is_none_or(|file| file.range.length + bytes > self.file_bytes_max) {
            self.files.push(ArchivedFile::new(batch.base_offset, self.made_by));
        }
        let last = self.files.last_mut().expect("pushed above if there was none");
        let (file, position) = (last.range.file(self.log_id), last.range.length);
        last.add(&batch);
        self.bytes += bytes;
        match self.appends.back_mut() {
            Some(append) if append.file == file && append.bytes < APPEND_BYTES => {
                append.bytes += bytes;
                append.data.push(data);
            }
            _ => self.appends.push_back(ArchiveAppend { file, position, bytes, data: vec![data] }),
        }
    }

    /// The next append, if it is large enough or if no batch follows.
    pub(super) fn next(&mut self, is_over: bool) -> Option<ArchiveAppend> {
        let is_due = is_over || self.appends.len() > 1;
        self.appends.pop_front_if(|append| is_due || append.bytes >= APPEND_BYTES)
    }

    /// Size of the appends that [`Writer::next`] has not returned yet.
    pub(super) fn queued_bytes(&self) -> u64 {
        self.appends.iter().map(|append| append.bytes).sum()
    }

    /// The disk operations that take back all appends.
    pub(super) fn undo(&self) -> Vec<DiskAction> {
        let grown = self.continued.filter(|range| self.files[0].range != *range);
        let truncate = grown.map(|range| DiskAction::Truncate { file: range.file(self.log_id), length: range.length });
        let new = self.files.iter().skip(usize::from(self.continued.is_some()));
        let files: Vec<FileName> = new.map(|file| file.range.file(self.log_id)).collect();
        truncate.into_iter().chain((!files.is_empty()).then_some(DiskAction::Remove { files })).collect()
    }
}
