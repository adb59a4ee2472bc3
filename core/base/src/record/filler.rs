//! A *filler* takes the place of a damaged batch that the operator has given up. It has that batch's offsets and size, so that no
//! other batch moves, but no records. Fillers need level 3 of `ottla.version`.
//!
//! ```text
//! | header: no producer, no timestamp, base sequence -2, record count 0 | zeros |
//! ```
//!
//! A filler without offsets is a private control batch. Consumers get the others as empty batches, as after a compaction.

use super::batch::{BatchHeader, CONTROL, crc_of};
use crate::ids::{LeaderEpoch, Offset};
use bytes::{Bytes, BytesMut};
use core::ops::Range;

/// No producer sends this sequence in a batch without records.
const SEQUENCE: i32 = -2;

impl BatchHeader {
    /// Whether the batch stands for records that the operator has given up.
    #[must_use]
    pub fn is_filler(&self) -> bool {
        self.record_count == 0 && self.producer_id == -1 && self.base_sequence == SEQUENCE
    }
}

/// A filler of `length` bytes. `None` if no batch can have that length or these offsets.
#[doc(hidden)]
pub fn filler(offsets: Range<Offset>, epoch: LeaderEpoch, length: usize) -> Option<Bytes> {
    let header = BatchHeader {
        base_offset: offsets.start,
        batch_length: 0,
        partition_leader_epoch: epoch,
        magic: BatchHeader::MAGIC,
        crc: 0,
        attributes: if offsets.is_empty() { CONTROL } else { 0 },
        last_offset_delta: i32::try_from(offsets.end.0 - offsets.start.0 - 1).ok().filter(|delta| *delta >= -1)?,
        base_timestamp: -1,
        max_timestamp: -1,
        producer_id: -1,
        producer_epoch: -1,
        base_sequence: SEQUENCE,
        record_count: 0,
    };
    (length >= BatchHeader::SIZE).then(|| padded(header, length))?
}

/// The empty batch that consumers get in place of a filler. `None` for other batches.
#[doc(hidden)]
pub fn shown_filler(batch: &[u8]) -> Option<Bytes> {
    if batch.get(BatchHeader::SIZE - 4..BatchHeader::SIZE)? != [0; 4] {
        return None;
    }
    let header = BatchHeader::parse(batch).ok().filter(BatchHeader::is_filler)?;
    padded(BatchHeader { base_sequence: -1, ..header }, BatchHeader::SIZE)
}

fn padded(mut header: BatchHeader, length: usize) -> Option<Bytes> {
    header.batch_length = i32::try_from(length - BatchHeader::PREFIX).ok()?;
    let mut batch = BytesMut::from(&header.to_bytes()[..]);
    batch.resize(length, 0);
    header.crc = crc_of(&batch);
    batch[..BatchHeader::SIZE].copy_from_slice(&header.to_bytes());
    Some(batch.freeze())
}
