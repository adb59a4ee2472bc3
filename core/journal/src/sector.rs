//! The format of a journal file: sectors that each prove when and for which place they were written.
//!
//! A file is a header block, then frames, then blank or stale sectors. All sectors are written before the file is used, and a
//! disk writes a sector whole or not at all. So a power cut leaves each sector valid, and an invalid one is damage.
//!
//! ```text
//! 0                                       496          504     506      508     512
//! | payload                               | generation | block | blocks | check |
//! ```
//! - `generation` (u64): file 0 has the even generations, and file 1 the odd ones. 0 and 1 mean blank.
//! - `block`, `blocks` (u16): the sector is in this block of a frame of so many blocks. Both are 0 outside a frame.
//! - `check` (u32): the CRC-32C of bytes 0 to 508, XOR the number of the sector in its file.
//!
//! Numbers are little-endian. Each sector of the header has the present generation, and this payload:
//! `OTTLAJ01`, the size of the file (u64), zeros.

/// Bytes that a disk writes whole or not at all.
pub const SECTOR: usize = 512;
/// Each write begins and ends at a multiple of this, so that it touches no page of an earlier one.
pub const BLOCK: usize = 4096;
pub(crate) const PAYLOAD: usize = 496;
pub(crate) const BLOCK_PAYLOAD: usize = BLOCK / SECTOR * PAYLOAD;
pub(crate) const FIRST_GENERATION: u64 = 2;
const CHECK_AT: usize = 508;
const MAGIC: &[u8; 8] = b"OTTLAJ01";

/// The end of a sector.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Stamp {
    pub generation: u64,
    pub block: u16,
    pub blocks: u16,
}

impl Stamp {
    /// Completes the sector for `position`, whose payload is in place.
    pub fn write(self, sector: &mut [u8], position: usize) {
        sector[PAYLOAD..504].copy_from_slice(&self.generation.to_le_bytes());
        sector[504..506].copy_from_slice(&self.block.to_le_bytes());
        sector[506..CHECK_AT].copy_from_slice(&self.blocks.to_le_bytes());
        let check = check_of(sector, position);
        sector[CHECK_AT..].copy_from_slice(&check);
    }

    /// `None` if the sector is missing or damaged.
    pub fn read(file: usize, content: &[u8], position: usize) -> Option<Stamp> {
        let sector = content.get(position..position + SECTOR)?;
        let stamp = Stamp {
            generation: u64::from_le_bytes(*sector[PAYLOAD..].first_chunk()?),
            block: u16::from_le_bytes(*sector[504..].first_chunk()?),
            blocks: u16::from_le_bytes(*sector[506..].first_chunk()?),
        };
        (sector[CHECK_AT..] == check_of(sector, position) && file_of(stamp.generation) == file).then_some(stamp)
    }
}

fn check_of(sector: &[u8], position: usize) -> [u8; 4] {
    let number = u32::try_from(position / SECTOR).expect("a file has less than 2 TiB");
    (crc_fast::crc32_iscsi(&sector[..CHECK_AT]) ^ number).to_le_bytes()
}

pub(crate) fn file_of(generation: u64) -> usize {
    usize::from(!generation.is_multiple_of(2))
}

/// Fills `sectors` as the blank ones of a file from `position` on.
pub fn write_blank(file: usize, position: usize, sectors: &mut [u8]) {
    sectors.fill(0);
    for (sector, position) in sectors.chunks_exact_mut(SECTOR).zip((position..).step_by(SECTOR)) {
        Stamp { generation: file as u64, block: 0, blocks: 0 }.write(sector, position);
    }
}

/// The first block of a file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Header {
    /// Only frames of this generation count.
    pub generation: u64,
    /// The size of the file.
    pub bytes: usize,
}

impl Header {
    /// Its file: 0 or 1.
    #[must_use]
    pub fn file(self) -> usize {
        file_of(self.generation)
    }

    /// Fills one [`BLOCK`].
    pub fn write(self, block: &mut [u8]) {
        block.fill(0);
        for (sector, position) in block.chunks_exact_mut(SECTOR).zip((0..).step_by(SECTOR)) {
            sector[..8].copy_from_slice(MAGIC);
            sector[8..16].copy_from_slice(&(self.bytes as u64).to_le_bytes());
            Stamp { generation: self.generation, block: 0, blocks: 0 }.write(sector, position);
        }
    }

    /// The newest intact copy. A trim begins only when the segments are durable, so half a trim may count as a whole one.
    pub(crate) fn read(file: usize, content: &[u8]) -> Option<Header> {
        let copy = |position| {
            let generation = Stamp::read(file, content, position)?.generation;
            let bytes = u64::from_le_bytes(*content[position..].strip_prefix(MAGIC)?.first_chunk()?);
            Some(Header { generation, bytes: usize::try_from(bytes).ok()? })
        };
        (0..BLOCK).step_by(SECTOR).filter_map(copy).max_by_key(|header| header.generation)
    }
}
