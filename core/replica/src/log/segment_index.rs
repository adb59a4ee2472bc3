//! The index file (`.idx`) of a complete segment. Startup reads it instead of the segment.
//!
//! The index file is little-endian, and has these parts:
//! - version u32 = 3, CRC-32C u32 of everything after it;
//! - length of the segment u64, greatest and first timestamp i64, hash of all entries before the segment u64 and after it u64,
//!   end offset i64, last index u64, time of the Compact entry with which the segment begins i64 (-1 for none; not in version 2);
//! - terms that begin in the segment: count u32, then for each term u64, index u64, offset i64;
//! - the rows of the sparse index, up to the end of the file: offset i64, index u64, position u64, timestamp i64, offset of the
//!   timestamp i64, position of the mark u32 (2^32 - 1 for none), CRC of the mark u32. The *mark* is the row's first batch that
//!   is not a Raft no-op. With it, the broker notices when the disk returns bytes from the wrong place.
//!
//! At startup, the broker does not read a segment that has an index file. So it does not see how that segment's entries changed
//! the log start offset and the producer state. The broker therefore stores both elsewhere before it writes the index file. If
//! the index file is damaged, the broker reads the segment at startup instead.
//!
//! Source: Kafka's `.index`, `.timeindex` and `leader-epoch-checkpoint`.

use super::segment::{Mark, Row, Segment};
use crate::ids::{Index, Offset, Term};
use bytes::{Buf, BufMut, Bytes, BytesMut};
use crc_fast::crc32_iscsi as crc32c;

const VERSION: u32 = 3;
const VERSION_WITHOUT_BORDER: u32 = 2;
const HEADER_BYTES: usize = 8;
const ROW_BYTES: usize = 48;
const NO_MARK: u32 = u32::MAX;

/// The content of an index file.
#[derive(Debug)]
pub(crate) struct SegmentIndex {
    /// The segment. All of it is written.
    pub segment: Segment,
    /// Hash over all entries up to the segment's last one.
    pub chain: u64,
    /// Offset after the last entry.
    pub end: Offset,
    /// The last entry.
    pub last: Index,
    /// Terms that begin in the segment, each with its first entry and the offset of the next record.
    pub terms: Vec<(Term, Index, Offset)>,
}

/// Encodes the index of `segment`, whose last entry is `last`.
pub(crate) fn encode_index(
    segment: &Segment,
    chain: u64,
    end: Offset,
    last: Index,
    terms: impl Iterator<Item = (Term, Index, Offset)>,
) -> Bytes {
    let mut out = BytesMut::with_capacity(128 + segment.rows.len() * ROW_BYTES);
    out.put_u32_le(VERSION);
    out.put_u32_le(0);
    out.put_u64_le(segment.length);
    out.put_i64_le(segment.max_timestamp);
    out.put_i64_le(segment.first_timestamp);
    out.put_u64_le(segment.base_chain);
    out.put_u64_le(chain);
    out.put_i64_le(end.0);
    out.put_u64_le(last.0);
    out.put_i64_le(segment.border_ms);
    let terms: Vec<(Term, Index, Offset)> = terms.collect();
    out.put_u32_le(u32::try_from(terms.len()).expect("terms of a segment are far fewer"));
    for (term, index, offset) in terms {
        out.put_u64_le(term.0);
        out.put_u64_le(index.0);
        out.put_i64_le(offset.0);
    }
    for row in &segment.rows {
        out.put_i64_le(row.offset.0);
        out.put_u64_le(row.index.0);
        out.put_u64_le(row.position);
        out.put_i64_le(row.max_timestamp);
        out.put_i64_le(row.max_timestamp_offset.0);
        out.put_u32_le(row.mark.map_or(NO_MARK, |mark| mark.at));
        out.put_u32_le(row.mark.map_or(0, |mark| mark.crc));
    }
    let crc = crc32c(&out[HEADER_BYTES..]);
    out[4..8].copy_from_slice(&crc.to_le_bytes());
    out.freeze()
}

/// Decodes the index of the segment that begins at `base_offset` and `base_index`. `None` if the bytes are damaged.
pub(crate) fn decode_index(mut bytes: Bytes, base_offset: Offset, base_index: Index) -> Option<SegmentIndex> {
    let input = &mut bytes;
    let version = input.try_get_u32_le().ok()?;
    if ![VERSION, VERSION_WITHOUT_BORDER].contains(&version) || input.try_get_u32_le().ok()? != crc32c(input) {
        return None;
    }
    let length = input.try_get_u64_le().ok()?;
    let (max_timestamp, first_timestamp) = (input.try_get_i64_le().ok()?, input.try_get_i64_le().ok()?);
    let (base_chain, chain) = (input.try_get_u64_le().ok()?, input.try_get_u64_le().ok()?);
    let (end, last) = (Offset(input.try_get_i64_le().ok()?), Index(input.try_get_u64_le().ok()?));
    let border_ms = if version == VERSION { input.try_get_i64_le().ok()? } else { -1 };
    let mut terms = Vec::new();
    for _ in 0..input.try_get_u32_le().ok()? {
        let (term, index) = (Term(input.try_get_u64_le().ok()?), Index(input.try_get_u64_le().ok()?));
        terms.push((term, index, Offset(input.try_get_i64_le().ok()?)));
    }
    let mut rows = Vec::with_capacity(input.len() / ROW_BYTES);
    while !input.is_empty() {
        rows.push(Row {
            offset: Offset(input.try_get_i64_le().ok()?),
            index: Index(input.try_get_u64_le().ok()?),
            position: input.try_get_u64_le().ok()?,
            max_timestamp: input.try_get_i64_le().ok()?,
            max_timestamp_offset: Offset(input.try_get_i64_le().ok()?),
            mark: {
                let mark = Mark { at: input.try_get_u32_le().ok()?, crc: input.try_get_u32_le().ok()? };
                Some(mark).filter(|mark| mark.at != NO_MARK)
            },
        });
    }
    let is_of_it = rows.first().is_some_and(|row| (row.offset, row.index, row.position) == (base_offset, base_index, 0));
    if !is_of_it || last < base_index || end < base_offset {
        return None;
    }
    let (written, times) = (length, (max_timestamp, first_timestamp));
    let segment = Segment {
        base_offset,
        base_index,
        length,
        written,
        rows,
        max_timestamp: times.0,
        first_timestamp: times.1,
        base_chain,
        border_ms,
    };
    Some(SegmentIndex { segment, chain, end, last, terms })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn segment() -> Segment {
        let row = |offset, index, position| Row {
            offset: Offset(offset),
            index: Index(index),
            position,
            max_timestamp: 40 + offset,
            max_timestamp_offset: Offset(offset),
            mark: (offset == 7).then_some(Mark { at: 70, crc: 0xdead_beef }),
        };
        Segment {
            base_offset: Offset(7),
            base_index: Index(5),
            length: 300,
            written: 300,
            rows: vec![row(7, 5, 0), row(19, 9, 200)],
            max_timestamp: 59,
            first_timestamp: 47,
            base_chain: 3,
            border_ms: 1_000,
        }
    }

    #[test]
    fn an_index_survives_encoding_and_damage_is_detected() {
        let terms = [(Term(4), Index(6), Offset(9)), (Term(5), Index(9), Offset(19))];
        let bytes = encode_index(&segment(), 11, Offset(25), Index(10), terms.into_iter());
        let found = decode_index(bytes.clone(), Offset(7), Index(5)).expect("whole");
        assert_eq!(format!("{:?}", found.segment), format!("{:?}", segment()));
        assert_eq!((found.chain, found.end, found.last), (11, Offset(25), Index(10)));
        assert_eq!(found.terms, terms);
        assert!(decode_index(bytes.clone(), Offset(7), Index(6)).is_none(), "of another segment");
        for at in 0..bytes.len() {
            let mut bad = BytesMut::from(&bytes[..]);
            bad[at] ^= 1;
            assert!(decode_index(bad.freeze(), Offset(7), Index(5)).is_none(), "flipped byte {at}");
            assert!(decode_index(bytes.slice(..at), Offset(7), Index(5)).is_none(), "cut to {at}");
        }
    }
}
