//! Collects the batches that a compaction keeps into new files (*archived files*), and plans the disk writes.

use crate::disk::FileName;
use crate::ids::{Index, LogId};
use crate::log::archive::ArchivedFile;
use crate::log::batch::Batch;
use bytes::Bytes;
use std::collections::VecDeque;

/// An append is about this large. The broker writes to the page cache on its main thread, so it is short.
pub(super) const PIECE_BYTES: usize = 64 * 1024;

/// An append to a new file.
#[derive(Debug)]
pub(crate) struct Piece {
    pub file: FileName,
    pub position: u64,
    pub data: Vec<Bytes>,
    bytes: usize,
}

#[derive(Debug)]
pub(super) struct Writer {
    log_id: LogId,
    made_by: Index,
    file_bytes_max: u64,
    /// 0 in the last pass, whose files become the archive.
    pass: u8,
    files: Vec<ArchivedFile>,
    pieces: VecDeque<Piece>,
    /// Whether no batch follows.
    is_over: bool,
}

impl Writer {
    pub(super) fn new(log_id: LogId, made_by: Index, file_bytes_max: u64, pass: u8) -> Writer {
        Writer { log_id, made_by, file_bytes_max, pass, files: Vec::new(), pieces: VecDeque::new(), is_over: false }
    }

    fn name(&self, file: &ArchivedFile) -> FileName {
        FileName::Archive { log_id: self.log_id, base_offset: file.range.base_offset, made_by: self.made_by, pass: self.pass }
    }

    /// Adds a batch. Returns the name of the file if it is new.
    pub(super) fn write(&mut self, batch: &Batch, data: Bytes) -> Option<FileName> {
        let length = batch.length as u64;
        let is_new = self.files.last().is_none_or(|file| file.range.length + length > self.file_bytes_max);
        if is_new {
            self.files.push(ArchivedFile::new(batch.base_offset, self.made_by));
        }
        let file = self.files.last_mut().expect("pushed above if there was none");
        let position = file.range.length;
        file.add(batch);
        let name = self.name(self.files.last().expect("there is one"));
        match self.pieces.back_mut() {
            Some(piece) if piece.file == name && piece.bytes < PIECE_BYTES => {
                piece.bytes += data.len();
                piece.data.push(data);
            }
            _ => self.pieces.push_back(Piece { file: name, position, bytes: data.len(), data: vec![data] }),
        }
        is_new.then_some(name)
    }

    /// No batch follows in this pass. Returns the files and their names.
    pub(super) fn finish(&mut self) -> Vec<(FileName, ArchivedFile)> {
        self.is_over = true;
        core::mem::take(&mut self.files).into_iter().map(|file| (self.name(&file), file)).collect()
    }

    /// The next append, if it is large enough or the last one.
    pub(super) fn next(&mut self) -> Option<Piece> {
        let is_due = self.is_over || self.pieces.len() > 1;
        self.pieces.pop_front_if(|piece| is_due || piece.bytes >= PIECE_BYTES)
    }
}
