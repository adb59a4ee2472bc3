//! Encodes and decodes the index (`.idx`) of a file that compaction wrote (an *archived file*). At startup, the broker reads the
//! index instead of the whole file.
//!
//! The index file is little-endian, and has these parts:
//! - version u32 = 1001, CRC-32C u32 of everything after it;
//! - length of the file u64, hash of its batches u64;
//! - the rows of the sparse index, up to the end of the file: offset i64, end i64, position u64, timestamp i64, CRC u32.
//!
//! From level 3 on, the version is 1002, and each row ends with the hash u64 of the batches up to its end.
//!
//! If the index file is damaged, the broker reads the whole compacted file at startup instead.

use super::archive::{ArchivedFile, ArchivedRow};
use super::manifest::FileRange;
use crate::ids::Offset;
use bytes::{Buf, BufMut, Bytes, BytesMut};
use crc_fast::crc32_iscsi as crc32c;

/// Far from the versions of a segment's index, which has the same name.
const VERSION: u32 = 1001;
const VERSION_WITH_CHAINS: u32 = 1002;
const HEADER_BYTES: usize = 8;

pub(crate) fn encode_archive_index(file: &ArchivedFile, with_chains: bool) -> Bytes {
    let with_chains = with_chains && file.rows.iter().all(|row| row.chain.is_some());
    let mut out = BytesMut::with_capacity(64 + 36 * file.rows.len());
    out.put_u32_le(if with_chains { VERSION_WITH_CHAINS } else { VERSION });
    out.put_u32_le(0);
    out.put_u64_le(file.range.length);
    out.put_u64_le(file.range.chain);
    for row in &file.rows {
        out.put_i64_le(row.offset.0);
        out.put_i64_le(row.end.0);
        out.put_u64_le(row.position);
        out.put_i64_le(row.max_timestamp);
        out.put_u32_le(row.crc);
        row.chain.iter().filter(|_| with_chains).for_each(|chain| out.put_u64_le(*chain));
    }
    let crc = crc32c(&out[HEADER_BYTES..]);
    out[4..8].copy_from_slice(&crc.to_le_bytes());
    out.freeze()
}

/// Decodes an index without the meta log's list of files, and so believes its length and its hash.
pub(super) fn decode_unlisted_index(bytes: Bytes, base_offset: Offset) -> Option<ArchivedFile> {
    let mut input = bytes.get(HEADER_BYTES..)?;
    let (length, chain) = (input.try_get_u64_le().ok()?, input.try_get_u64_le().ok()?);
    decode_archive_index(bytes, &FileRange { length, chain, ..ArchivedFile::new(base_offset, Default::default()).range })
}

/// Decodes the index of the file `range`. `None` if it is damaged or belongs to another file.
pub(crate) fn decode_archive_index(mut bytes: Bytes, range: &FileRange) -> Option<ArchivedFile> {
    let input = &mut bytes;
    let version = input.try_get_u32_le().ok()?;
    if ![VERSION, VERSION_WITH_CHAINS].contains(&version) || input.try_get_u32_le().ok()? != crc32c(input) {
        return None;
    }
    if (input.try_get_u64_le().ok()?, input.try_get_u64_le().ok()?) != (range.length, range.chain) {
        return None;
    }
    let mut rows = Vec::with_capacity(input.len() / 36);
    while !input.is_empty() {
        rows.push(ArchivedRow {
            offset: Offset(input.try_get_i64_le().ok()?),
            end: Offset(input.try_get_i64_le().ok()?),
            position: input.try_get_u64_le().ok()?,
            max_timestamp: input.try_get_i64_le().ok()?,
            crc: input.try_get_u32_le().ok()?,
            chain: if version == VERSION { None } else { Some(input.try_get_u64_le().ok()?) },
        });
    }
    let is_of_it = rows.first().is_some_and(|row| (row.offset, row.position) == (range.base_offset, 0));
    is_of_it.then_some(ArchivedFile { range: *range, rows, is_indexed: true })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{Index, LeaderEpoch};
    use crate::log::batch::{Batch, test_batch};
    use crate::record::patch_offset_and_epoch;

    #[test]
    fn an_index_survives_encoding_and_damage_is_detected() {
        let mut file = ArchivedFile::new(Offset(7), Index(5));
        for number in 0..5 {
            let mut batch = test_batch(2, 40_000, -1, 1_000 - number);
            patch_offset_and_epoch(&mut batch, Offset(7 + 10 * number), LeaderEpoch(1));
            file.add(&Batch::parse(&batch).expect("a batch"));
        }
        assert_eq!(file.rows.iter().map(|row| (row.offset.0, row.end.0)).collect::<Vec<_>>(), [(7, 19), (27, 39), (47, 49)]);
        file.is_indexed = true;
        let old = decode_archive_index(encode_archive_index(&file, false), &file.range).expect("the form of level 2");
        assert_eq!((old.chains(0..3), old.chains(0..2)), (file.chains(0..3), None));
        let bytes = encode_archive_index(&file, true);
        assert_eq!(decode_archive_index(bytes.clone(), &file.range), Some(file.clone()));
        assert_eq!(decode_archive_index(bytes.clone(), &FileRange { chain: 1, ..file.range }), None);
        for at in 0..bytes.len() {
            let mut bad = BytesMut::from(&bytes[..]);
            bad[at] ^= 1;
            assert_eq!(decode_archive_index(bad.freeze(), &file.range), None, "flipped byte {at}");
        }
    }
}
