//! [`ArchiveCheck`]: compares an archived file with the hashes in its index, for `ottla log verify`. No CRC covers the offset or the
//! epoch of a batch, and the offsets of an archive have gaps. So only these hashes show that one has changed.

use super::archive::digest;
use super::archive_index::decode_unlisted_index;
use super::batch::Batch;
use crate::ids::Offset;
use crate::sorted::SortedMap;
use bytes::Bytes;

/// The check of one file.
#[derive(Debug)]
pub struct ArchiveCheck {
    /// The hash of the batches before some positions.
    known: SortedMap<u64, u64>,
    length: u64,
    position: u64,
    /// `None` from a filler up to the next known hash.
    chain: Option<u64>,
}

impl ArchiveCheck {
    /// `None` unless these bytes are the whole index of an archived file with this base offset.
    #[must_use]
    pub fn new(index: Bytes, base_offset: Offset) -> Option<ArchiveCheck> {
        let file = decode_unlisted_index(index, base_offset)?;
        let ends = file.rows.iter().skip(1).map(|row| row.position).chain([file.range.length]);
        let known = ends.zip(1..).filter_map(|(end, rows)| Some((end, file.chains(0..rows)?.1))).collect();
        Some(ArchiveCheck { known, length: file.range.length, position: 0, chain: Some(0) })
    }

    /// The length that the file must have.
    #[must_use]
    pub fn length(&self) -> u64 {
        self.length
    }

    /// Takes the next batch. False if it, or one before it, is not the batch that compaction wrote.
    pub fn accept(&mut self, bytes: &[u8]) -> bool {
        let Ok(batch) = Batch::parse(bytes) else { return false };
        self.position += bytes.len() as u64;
        self.chain = self.chain.filter(|_| !batch.is_filler).map(|before| digest(before, &batch));
        self.known.get(&self.position).is_none_or(|known| self.chain.replace(*known).is_none_or(|found| found == *known))
    }
}
