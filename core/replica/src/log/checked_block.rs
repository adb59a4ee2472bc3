//! [`CheckedBlock`]: checks the CRCs of a part of a segment once, for all consumers that share the read.
//!
//! Invariant: only a [`CheckedBlock`] can mark bytes as checked, and only the bytes that it has checked itself. A new read of the same
//! part of a file is checked again.

use super::Batch;
use crate::disk::ReadBytes;
use bytes::Bytes;
use core::ops::Range;

/// A part of a segment in memory, whose CRCs are checked up to its first damaged or incomplete batch.
#[derive(Debug)]
pub struct CheckedBlock {
    data: Bytes,
    /// Where each batch with the right CRC ends.
    ends: Vec<usize>,
}

impl CheckedBlock {
    /// Checks the batches at the start of `data`. Any other bytes stay unchecked.
    #[must_use]
    pub fn new(data: Bytes) -> CheckedBlock {
        let (mut ends, mut at) = (Vec::new(), 0);
        while let Ok(batch) = Batch::parse_whole(&data[at..]) {
            at += batch.length;
            ends.push(at);
        }
        CheckedBlock { data, ends }
    }

    /// A read from the block, or `None` if the block ends earlier. Copies the bytes if they are less than a quarter of the block,
    /// so that a small response does not keep the whole block in memory.
    #[must_use]
    pub fn read(&self, range: Range<usize>) -> Option<ReadBytes> {
        let start = range.start;
        let part = self.data.get(range)?;
        let data = if 4 * part.len() >= self.data.len() { self.data.slice_ref(part) } else { Bytes::copy_from_slice(part) };
        // A record's value may look like a batch, but its CRC is not checked.
        let is_at_batch = start == 0 || self.ends.binary_search(&start).is_ok();
        Some(ReadBytes::with_checked(data, self.ends.last().filter(|_| is_at_batch).map_or(0, |end| end - start)))
    }

    /// The whole block, to reuse its memory.
    #[must_use]
    pub fn into_data(self) -> Bytes {
        self.data
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{Offset, Term};
    use crate::log::test_batch;
    use crate::record::patch_offset_and_epoch;

    #[test]
    fn only_a_large_read_keeps_the_block_in_memory() {
        for (length, is_kept) in [(99, false), (100, true)] {
            let block = CheckedBlock::new(vec![0; 400].into());
            let _read = block.read(0..length);
            assert_eq!(block.into_data().is_unique(), !is_kept, "{length} bytes");
        }
    }

    #[test]
    fn a_read_is_checked_from_the_start_of_a_batch_up_to_the_first_damage() {
        let mut batch = test_batch(1, 40, -1, 1_000);
        patch_offset_and_epoch(&mut batch, Offset(0), Term(4).leader_epoch());
        let (one, mut bytes) = (batch.len(), batch.repeat(5));
        bytes[4 * one - 1] ^= 1;
        let block = CheckedBlock::new(bytes.clone().into());
        for (start, checked) in [(0, 3 * one), (one, 2 * one), (one + 1, 0), (3 * one, 0), (4 * one, 0)] {
            let read = block.read(start..5 * one).expect("inside the block");
            assert_eq!(&read.data()[..], &bytes[start..]);
            assert!(read.is_checked_until(checked) && !read.is_checked_until(checked + 1), "from {start}");
        }
        assert_eq!(block.read(one..5 * one + 1), None);
    }
}
