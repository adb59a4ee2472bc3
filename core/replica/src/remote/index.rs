//! The index of a remote segment: its objects, and the aborted transactions that have records in them.
//!
//! ```text
//! version u8 = 1, number of objects u32
//! each object:       base offset i64, end offset i64, greatest timestamp i64, length u32, checksum u64
//! up to the end, each aborted transaction, in the order of the markers:
//!                    producer i64, first offset i64, offset of the marker i64, last stable offset after it i64
//! ```
//!
//! All numbers are little-endian. The partition's log has the checksum of the index, so it vouches for every remote byte.

use crate::ids::Offset;
use crate::log::{AbortedTransaction, take_offset};
use bytes::{Buf, BufMut, Bytes, BytesMut};

const VERSION: u8 = 1;

/// The index of one segment.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[doc(hidden)]
pub struct RemoteIndex {
    pub objects: Vec<ObjectRow>,
    pub aborted: Vec<AbortedTransaction>,
}

/// One object with whole batches.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[doc(hidden)]
pub struct ObjectRow {
    pub base: Offset,
    pub end: Offset,
    /// -1 for none.
    pub max_timestamp: i64,
    pub length: u32,
    pub checksum: u64,
}

impl ObjectRow {
    pub(super) fn name(&self) -> String {
        format!("{:020}-{:020}-{:016x}.log", self.base.0, self.end.0, self.checksum)
    }
}

impl RemoteIndex {
    /// The objects that end after `offset`.
    pub(super) fn after(&self, offset: Offset) -> &[ObjectRow] {
        &self.objects[self.objects.partition_point(|row| row.end <= offset)..]
    }

    /// The aborted transactions that may have records in `from..end`.
    pub(super) fn aborted_within(&self, from: Offset, end: Offset) -> Vec<AbortedTransaction> {
        let later = &self.aborted[self.aborted.partition_point(|aborted| aborted.marker < from)..];
        let count = later.partition_point(|aborted| aborted.stable < end) + 1;
        later.iter().take(count).filter(|aborted| aborted.first < end).copied().collect()
    }

    pub(super) fn encode(&self) -> Bytes {
        let mut out = BytesMut::from(&[VERSION][..]);
        out.put_u32_le(u32::try_from(self.objects.len()).expect("a segment has fewer batches"));
        for row in &self.objects {
            [row.base.0, row.end.0, row.max_timestamp].into_iter().for_each(|number| out.put_i64_le(number));
            out.put_u32_le(row.length);
            out.put_u64_le(row.checksum);
        }
        for AbortedTransaction { producer_id, first, marker, stable } in &self.aborted {
            [*producer_id, first.0, marker.0, stable.0].into_iter().for_each(|number| out.put_i64_le(number));
        }
        out.freeze()
    }

    #[doc(hidden)]
    pub fn decode(bytes: &[u8]) -> Option<RemoteIndex> {
        let (input, mut index) = (&mut bytes.strip_prefix(&[VERSION])?, RemoteIndex::default());
        for _ in 0..input.try_get_u32_le().ok()? {
            index.objects.push(ObjectRow {
                base: take_offset(input)?,
                end: take_offset(input)?,
                max_timestamp: input.try_get_i64_le().ok()?,
                length: input.try_get_u32_le().ok()?,
                checksum: input.try_get_u64_le().ok()?,
            });
        }
        while !input.is_empty() {
            index.aborted.push(AbortedTransaction {
                producer_id: input.try_get_i64_le().ok()?,
                first: take_offset(input)?,
                marker: take_offset(input)?,
                stable: take_offset(input)?,
            });
        }
        Some(index)
    }
}
