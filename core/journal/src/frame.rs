//! [`Frame`]: the appends that share one write and one fsync.
//!
//! The payloads of a frame's sectors, one after the other, hold its entries and then zeros. An entry is five unsigned varints
//! and the appended bytes:
//!
//! ```text
//! | length, not 0 | log id | base offset of the segment | its base index | position in it | bytes |
//! ```

use crate::sector::{BLOCK, BLOCK_PAYLOAD, PAYLOAD, SECTOR, Stamp, file_of};
use bytes::Bytes;
use ottla_base::disk::FileName;
use ottla_base::ids::{DiskId, Index, LogId, Offset};
use protobuf::CodedOutputStream;
use protobuf::rt::compute_raw_varint64_size;

/// Five varints.
const HEAD_BYTES_MAX: usize = 50;

/// One append.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Entry {
    /// The operation.
    pub id: DiskId,
    /// The segment.
    pub file: FileName,
    /// Its length before.
    pub position: u64,
    /// The bytes.
    pub data: Vec<Bytes>,
}

pub(crate) fn length_of(data: &[Bytes]) -> usize {
    data.iter().map(Bytes::len).sum()
}

fn head(file: FileName, position: u64, length: usize) -> [u64; 5] {
    let FileName::Segment { log_id, base_offset, base_index } = file else { unreachable!("only segments have entries") };
    [length as u64, log_id.0, base_offset.0.cast_unsigned(), base_index.0, position]
}

/// The size of an entry in a frame.
pub(crate) fn encoded_length(file: FileName, position: u64, length: usize) -> usize {
    head(file, position, length).into_iter().map(compute_raw_varint64_size).sum::<u32>() as usize + length
}

/// The size of a frame with so many bytes of entries.
pub(crate) fn padded(payload_bytes: usize) -> usize {
    payload_bytes.div_ceil(BLOCK_PAYLOAD) * BLOCK
}

/// One write to the journal.
#[derive(Debug)]
pub struct Frame {
    pub(crate) generation: u64,
    /// Its place in its file.
    pub position: usize,
    /// The appends. The host reports them as durable after the fsync.
    pub entries: Vec<Entry>,
    pub(crate) payload_bytes: usize,
    pub(crate) is_awaited: bool,
}

impl Frame {
    /// Its file: 0 or 1.
    #[must_use]
    pub fn file(&self) -> usize {
        file_of(self.generation)
    }

    /// Its size, a multiple of [`BLOCK`].
    #[must_use]
    pub fn bytes(&self) -> usize {
        padded(self.payload_bytes)
    }

    /// Fills a buffer of [`Frame::bytes`].
    ///
    /// # Panics
    /// If the buffer has another size.
    pub fn write(&self, sectors: &mut [u8]) {
        assert_eq!(sectors.len(), self.bytes());
        let mut at = 0;
        for entry in &self.entries {
            let (mut encoded, length) = ([0; HEAD_BYTES_MAX], length_of(&entry.data));
            let mut stream = CodedOutputStream::bytes(&mut encoded);
            for number in head(entry.file, entry.position, length) {
                stream.write_raw_varint64(number).expect("five varints fit");
            }
            at = put(sectors, at, &encoded[..encoded_length(entry.file, entry.position, length) - length]);
            at = entry.data.iter().fold(at, |at, part| put(sectors, at, part));
        }
        sectors[at..].fill(0);
        let blocks_in = |bytes: usize| u16::try_from(bytes / BLOCK).expect("a frame has a few MiB");
        let blocks = blocks_in(sectors.len());
        for (sector, at) in sectors.chunks_exact_mut(SECTOR).zip((0..).step_by(SECTOR)) {
            Stamp { generation: self.generation, block: blocks_in(at), blocks }.write(sector, self.position + at);
        }
    }
}

/// Copies bytes into the payloads from `at` on, and returns the next free place.
fn put(sectors: &mut [u8], mut at: usize, mut bytes: &[u8]) -> usize {
    while !bytes.is_empty() {
        let (part, rest) = bytes.split_at(bytes.len().min(PAYLOAD - at % SECTOR));
        sectors[at..at + part.len()].copy_from_slice(part);
        (at, bytes) = (at + part.len(), rest);
        if at % SECTOR == PAYLOAD {
            at += SECTOR - PAYLOAD;
        }
    }
    at
}

fn take_varint(rest: &mut &[u8]) -> Option<u64> {
    let last = rest.iter().take(HEAD_BYTES_MAX / 5).position(|byte| *byte < 0x80)?;
    Some(rest.split_off(..=last)?.iter().rfold(0, |number, byte| number << 7 | u64::from(byte & 0x7f)))
}

/// Calls `each` with the segment, position and bytes of each entry in these intact sectors. `None` if they hold something else.
pub(crate) fn read_entries(sectors: &[u8], mut each: impl FnMut(FileName, u64, &[u8])) -> Option<()> {
    let payload = sectors.chunks_exact(SECTOR).map(|sector| &sector[..PAYLOAD]).collect::<Vec<_>>().concat();
    let mut rest = payload.as_slice();
    while rest.first().is_some_and(|byte| *byte != 0) {
        let mut number = || take_varint(&mut rest);
        let (length, log_id, base_offset) = (number()?, LogId(number()?), Offset(number()?.cast_signed()));
        let (base_index, position) = (Index(number()?), number()?);
        i64::try_from(position.checked_add(length)?).ok()?;
        let (data, next) = rest.split_at_checked(usize::try_from(length).ok()?)?;
        each(FileName::Segment { log_id, base_offset, base_index }, position, data);
        rest = next;
    }
    Some(())
}
