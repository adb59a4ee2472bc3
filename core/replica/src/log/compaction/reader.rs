//! Reads one file for a compaction, and checks each batch: its CRC, its offset and its leader epoch. At the end of the file, it
//! checks the hash of all batches. Otherwise a compaction would copy damaged records, and give them a correct CRC.
//!
//! A file with a *filler*, which stands for records that an operator has given up, has lost its hash.

use super::writer::APPEND_BYTES;
use crate::disk::FileName;
use crate::ids::{Index, Offset};
use crate::log::archive::digest;
use crate::log::batch::{Batch, BatchError};
use crate::log::epochs::Epochs;
use crate::record::BatchHeader;
use bytes::Bytes;

/// Size of one read. A client may have to wait for one step, if the broker has no free processor.
const CHUNK_BYTES: u64 = 256 * 1024;

/// A file to read.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Source {
    pub file: FileName,
    pub length: u64,
    /// Index of the first entry. `None` for an archived file.
    pub index: Option<Index>,
    /// The hash before the first batch and after the last one.
    pub chains: (u64, u64),
    /// The offset of the first batch, and that after the last one.
    pub offsets: (Offset, Offset),
}

/// The present place in a file.
#[derive(Debug)]
pub(super) struct Reader {
    pub source: Source,
    /// Bytes that were read.
    pub position: u64,
    /// Those of them that the compaction has not taken yet.
    rest: Bytes,
    /// Bytes that were just read.
    fresh: Option<Bytes>,
    /// Size of the next batch, if it is known to be larger than `rest`.
    need: u64,
    /// Hash and number of the batches so far, and the offset after them.
    chain: u64,
    batches: u64,
    offset: Offset,
    has_filler: bool,
    /// Size of the last read, and how many of these bytes the compaction kept.
    read: u64,
    pub kept: u64,
}

impl Reader {
    pub(super) fn new(source: Source) -> Reader {
        let (rest, chain, offset) = (Bytes::new(), source.chains.0, source.offsets.0);
        Reader { source, position: 0, rest, fresh: None, need: 0, chain, batches: 0, offset, has_filler: false, read: 0, kept: 0 }
    }

    /// Size of the next read. `None` while the last one is not processed.
    pub(super) fn next_read(&self) -> Option<u32> {
        let wanted = read_bytes(self.read, self.kept, self.need.saturating_sub(self.rest.len() as u64));
        let length = u32::try_from(wanted.min(self.source.length - self.position)).expect("batches are below 4 GiB");
        self.fresh.is_none().then_some(length)
    }

    pub(super) fn read_done(&mut self, data: Bytes) {
        self.position += data.len() as u64;
        (self.read, self.kept, self.need) = (data.len() as u64, 0, 0);
        self.fresh = Some(data);
    }

    /// The next batch that takes offsets, if it is read. The error describes damage.
    pub(super) fn next_batch(&mut self, epochs: &Epochs) -> Result<Option<(BatchHeader, Bytes)>, &'static str> {
        if let Some(fresh) = self.fresh.take() {
            self.rest = if self.rest.is_empty() { fresh } else { [&self.rest[..], &fresh[..]].concat().into() };
        }
        loop {
            let batch = match Batch::parse_whole(&self.rest) {
                Ok(batch) => batch,
                Err(BatchError::Short(need)) => {
                    self.need = need as u64;
                    return Ok(None);
                }
                Err(BatchError::Invalid(what)) => return Err(what),
            };
            self.count(&batch)?;
            self.has_filler |= batch.is_filler;
            let bytes = self.rest.split_to(batch.length);
            if batch.is_private {
                continue;
            }
            if epochs.knows(batch.base_offset) && batch.term.leader_epoch() != epochs.epoch_at(batch.base_offset) {
                return Err("its leader epoch is wrong");
            }
            let header = BatchHeader::parse(&bytes).expect("it is a batch");
            return Ok(Some((header, bytes)));
        }
    }

    /// Checks the offset of a batch, which neither its CRC nor the hash of a segment covers. Adds the batch to the hash.
    fn count(&mut self, batch: &Batch) -> Result<(), &'static str> {
        let may_skip = self.source.index.is_none() && self.batches > 0;
        let is_next = batch.base_offset == self.offset || (may_skip && batch.base_offset > self.offset);
        if !is_next || batch.end_offset > self.source.offsets.1 {
            return Err("its offset is wrong");
        }
        self.chain = match self.source.index {
            Some(first) => batch.chain(self.chain, Index(first.0 + self.batches)),
            None => digest(self.chain, batch),
        };
        (self.batches, self.offset) = (self.batches + 1, batch.end_offset);
        Ok(())
    }

    /// Whether all batches of the file are taken. The error describes damage.
    pub(super) fn is_at_end(&self) -> Result<bool, &'static str> {
        if self.position < self.source.length {
            Ok(false)
        } else if !self.rest.is_empty() {
            Err("the file ends within a batch")
        } else if self.chain != self.source.chains.1 && !self.has_filler {
            Err("the file has other batches than were written")
        } else {
            Ok(true)
        }
    }
}

/// Size of a read that gives about one append, if the compaction keeps as much of it as of the last one.
fn read_bytes(read: u64, kept: u64, missing: u64) -> u64 {
    let for_append = (APPEND_BYTES * read).checked_div(kept).unwrap_or(CHUNK_BYTES);
    for_append.clamp(APPEND_BYTES, CHUNK_BYTES).max(missing)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_compaction_reads_less_at_once_while_it_keeps_most_records() {
        let next = |kept, missing| read_bytes(CHUNK_BYTES, kept, missing);
        assert_eq!([next(0, 0), next(100, 0), next(CHUNK_BYTES, 0)], [CHUNK_BYTES, CHUNK_BYTES, APPEND_BYTES]);
        assert_eq!(next(CHUNK_BYTES, 1 << 20), 1 << 20, "a large batch comes with one read");
    }
}
