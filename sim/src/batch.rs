//! Writes and reads Kafka v2 record batches for the simulated clients. This code is separate from the broker's on purpose: a
//! wrong reading of the format in one of them shows up as a difference.
//!
//! Each record of a simulated client has a number as its value, and by default no key and no headers. In a compacted topic,
//! records have one of a few keys, and some are tombstones, which carry their number in a header. The simulator must be able to
//! predict the stored bytes. So clients compress a batch only if the broker will decompress it again
//! (`compression.type=uncompressed`). Source: Kafka protocol, record batch layout; RFC 3720 for CRC-32C.

use bytes::{BufMut, Bytes, BytesMut};
use ottla_core::record::{BatchHeader, Codec, compress};

const TRANSACTIONAL: i16 = 0x10;
const CONTROL: i16 = 0x20;

const fn tables() -> [[u32; 256]; 8] {
    let mut tables = [[0_u32; 256]; 8];
    let mut n = 0;
    while n < 256 {
        let mut c = n as u32;
        let mut k = 0;
        while k < 8 {
            c = if c & 1 == 1 { 0x82f6_3b78 ^ (c >> 1) } else { c >> 1 };
            k += 1;
        }
        tables[0][n] = c;
        n += 1;
    }
    let mut t = 1;
    while t < 8 {
        let mut n = 0;
        while n < 256 {
            let before = tables[t - 1][n];
            tables[t][n] = tables[0][(before & 0xff) as usize] ^ (before >> 8);
            n += 1;
        }
        t += 1;
    }
    tables
}

static TABLES: [[u32; 256]; 8] = tables();

/// CRC-32C (Castagnoli), eight bytes at a time.
pub(crate) fn crc32c(data: &[u8]) -> u32 {
    let mut crc = !0_u32;
    let (words, rest) = data.as_chunks::<8>();
    for word in words {
        let low = (u32::from_le_bytes([word[0], word[1], word[2], word[3]]) ^ crc).to_le_bytes();
        crc = TABLES[7][usize::from(low[0])]
            ^ TABLES[6][usize::from(low[1])]
            ^ TABLES[5][usize::from(low[2])]
            ^ TABLES[4][usize::from(low[3])]
            ^ TABLES[3][usize::from(word[4])]
            ^ TABLES[2][usize::from(word[5])]
            ^ TABLES[1][usize::from(word[6])]
            ^ TABLES[0][usize::from(word[7])];
    }
    for byte in rest {
        crc = TABLES[0][usize::from(crc.to_le_bytes()[0] ^ byte)] ^ (crc >> 8);
    }
    !crc
}

/// A batch of `values`. Each record is the decimal value, padded with zeros to `size` bytes.
pub(crate) fn build(values: &[u64], timestamp: i64, size: usize) -> Bytes {
    build_numbered(values, timestamp, size, (-1, -1, -1))
}

/// Keys of a compacted topic.
const KEYS: u64 = 6;

/// The key of a value in a compacted topic.
pub(crate) fn key_of(value: u64) -> u64 {
    value % KEYS
}

/// A batch for a compacted topic. The values in `tombstones` are tombstones.
pub(crate) fn build_keyed(values: &[u64], timestamp: i64, size: usize, tombstones: &[u64]) -> Bytes {
    build_with(values, timestamp, size, (-1, -1, -1), 0, Some(tombstones))
}

/// The same batch from an idempotent producer with this id, epoch and first sequence.
pub(crate) fn build_numbered(values: &[u64], timestamp: i64, size: usize, number: (i64, i16, i32)) -> Bytes {
    build_with(values, timestamp, size, number, 0, None)
}

/// The same batch in a transaction. Each record has a key of its own, so compaction removes only records of aborted transactions.
pub(crate) fn build_transactional(values: &[u64], timestamp: i64, size: usize, number: (i64, i16, i32)) -> Bytes {
    build_with(values, timestamp, size, number, TRANSACTIONAL, None)
}

fn build_with(
    values: &[u64],
    timestamp: i64,
    size: usize,
    number: (i64, i16, i32),
    attributes: i16,
    tombstones: Option<&[u64]>,
) -> Bytes {
    let count = i32::try_from(values.len()).expect("small batches");
    let mut body = BytesMut::new();
    body.put_i16(attributes);
    body.put_i32(count - 1);
    body.put_i64(timestamp);
    body.put_i64(timestamp);
    body.put_i64(number.0);
    body.put_i16(number.1);
    body.put_i32(number.2);
    body.put_i32(count);
    for (delta, value) in values.iter().enumerate() {
        let digits = value.to_string();
        let mut text = "0".repeat(size.saturating_sub(digits.len()));
        text.push_str(&digits);
        let mut record = BytesMut::new();
        record.put_i8(0);
        varint(&mut record, 0);
        varint(&mut record, i64::try_from(delta).expect("small batches"));
        match tombstones {
            None if attributes == TRANSACTIONAL => put_text(&mut record, &format!("t{value}")),
            None => varint(&mut record, -1),
            Some(_) => put_text(&mut record, &key_of(*value).to_string()),
        }
        if tombstones.is_some_and(|tombstones| tombstones.contains(value)) {
            varint(&mut record, -1);
            varint(&mut record, 1);
            put_text(&mut record, "v");
            put_text(&mut record, &text);
        } else {
            put_text(&mut record, &text);
            varint(&mut record, 0);
        }
        varint(&mut body, i64::try_from(record.len()).expect("small records"));
        body.put_slice(&record);
    }
    let mut batch = BytesMut::with_capacity(body.len() + 21);
    batch.put_i64(0);
    batch.put_i32(i32::try_from(body.len() + 9).expect("small batches"));
    batch.put_i32(-1);
    batch.put_i8(2);
    batch.put_u32(crc32c(&body));
    batch.put_slice(&body);
    batch.freeze()
}

/// The same batch as a compressing producer sends it, with varying codecs and now and then none. Produce allows zstd from version
/// 7 on.
pub(crate) fn compressed(batch: &Bytes, version: i16) -> Bytes {
    let codecs = if version >= 7 { 5 } else { 4 };
    let bits = u16::from_be_bytes(crc_of(batch).to_be_bytes()[..2].try_into().expect("two bytes")) % codecs;
    let (header, body) = batch.split_at(61);
    let body = compress(Codec::ALL[usize::from(bits)], body);
    let mut whole = BytesMut::from(header);
    whole.put_slice(&body);
    let length = u32::try_from(whole.len() - 12).expect("small batches");
    whole[8..12].copy_from_slice(&length.to_be_bytes());
    whole[21..23].copy_from_slice(&bits.to_be_bytes());
    let crc = crc32c(&whole[21..]);
    whole[17..21].copy_from_slice(&crc.to_be_bytes());
    whole.freeze()
}

/// A record as a consumer sees it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct RecordRead {
    /// Its offset.
    pub(crate) offset: i64,
    /// Leader epoch of its batch.
    pub(crate) epoch: i32,
    /// Its value; [`MARKER`] for the marker of a transaction.
    pub(crate) value: u64,
}

/// The value of a marker. No client sends it.
pub(crate) const MARKER: u64 = 0;

/// The parts of a batch by which a consumer leaves out aborted transactions.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct BatchSeen {
    /// Producer id, -1 for none.
    pub(crate) producer: i64,
    /// Offset of its last record.
    pub(crate) last_offset: i64,
    /// Whether it is part of a transaction.
    pub(crate) is_transactional: bool,
    /// Whether it is a marker, and of a commit.
    pub(crate) marker: Option<bool>,
}

/// CRC field of a batch.
pub(crate) fn crc_of(batch: &[u8]) -> u32 {
    batch.get(17..21).map_or(0, |b| u32::from_be_bytes(b.try_into().expect("four bytes")))
}

/// Reads complete batches. Skips an incomplete last one, as clients do.
///
/// # Errors
/// A sentence about bytes that a consumer can't read.
pub(crate) fn read(data: &[u8], into: &mut Vec<RecordRead>) -> Result<(), String> {
    walk(data, |_, record| into.push(record))
}

/// As [`read`], and tells the batch of each record.
pub(crate) fn walk(data: &[u8], mut each: impl FnMut(&BatchSeen, RecordRead)) -> Result<(), String> {
    let mut at = 0;
    while let Some(header) = data.get(at..at + 61) {
        let base = i64::from_be_bytes(header[0..8].try_into().expect("eight bytes"));
        let length = i32::from_be_bytes(header[8..12].try_into().expect("four bytes"));
        let length = usize::try_from(length).map_err(|_| format!("batch at offset {base} has length {length}"))?;
        let Some(batch) = data.get(at..at + 12 + length) else { break };
        at += 12 + length;
        if header[16] != 2 || length < 49 {
            return Err(format!("batch at offset {base} has magic {} and length {length}", header[16]));
        }
        let crc = crc_of(batch);
        let computed = crc32c(&batch[21..]);
        if crc != computed {
            return Err(format!("batch at offset {base} has CRC {crc:08x}, its bytes have {computed:08x}"));
        }
        let epoch = i32::from_be_bytes(header[12..16].try_into().expect("four bytes"));
        let attributes = i16::from_be_bytes(header[21..23].try_into().expect("two bytes"));
        let last = i32::from_be_bytes(header[23..27].try_into().expect("four bytes"));
        let mut rest = &batch[61..];
        let mut seen = BatchSeen {
            producer: i64::from_be_bytes(header[43..51].try_into().expect("eight bytes")),
            last_offset: base + i64::from(last),
            is_transactional: attributes & TRANSACTIONAL != 0,
            marker: None,
        };
        if attributes & CONTROL != 0 {
            if last < 0 || !seen.is_transactional {
                return Err(format!("batch at offset {base} is one of the broker's private control batches"));
            }
            let is_commit = marker(&mut rest).ok_or_else(|| format!("the control batch at offset {base} is no marker"))?;
            seen.marker = Some(is_commit);
            each(&seen, RecordRead { offset: base, epoch, value: MARKER });
            continue;
        }
        let count = i32::from_be_bytes(header[57..61].try_into().expect("four bytes"));
        for _ in 0..count {
            let (offset, value) =
                record(&mut rest, base).ok_or_else(|| format!("records of the batch at offset {base} end early"))?;
            each(&seen, RecordRead { offset, epoch, value });
        }
    }
    Ok(())
}

/// Offset after the last whole batch. 0 if there is none.
pub(crate) fn end(data: &[u8]) -> i64 {
    let (mut rest, mut end) = (data, 0);
    while let Ok(header) = BatchHeader::parse(rest)
        && let Some(after) = rest.get(header.total_len()..)
    {
        (rest, end) = (after, header.offset_end().0);
    }
    end
}

/// Whether the marker is of a commit.
fn marker(rest: &mut &[u8]) -> Option<bool> {
    take_varint(rest)?;
    *rest = rest.get(1..)?;
    take_varint(rest)?;
    take_varint(rest)?;
    let size = usize::try_from(take_varint(rest)?).ok()?;
    match rest.get(..size)? {
        [0, 0, 0, 0] => Some(false),
        [0, 0, 0, 1] => Some(true),
        _ => None,
    }
}

fn record(rest: &mut &[u8], base: i64) -> Option<(i64, u64)> {
    let length = usize::try_from(take_varint(rest)?).ok()?;
    let (mut this, after) = rest.split_at_checked(length)?;
    *rest = after;
    this = this.get(1..)?;
    take_varint(&mut this)?;
    let delta = take_varint(&mut this)?;
    take_text(&mut this)?;
    let mut text = take_text(&mut this)?;
    if text.is_none() {
        // A tombstone: one header, whose value is the text.
        take_varint(&mut this)?;
        take_text(&mut this)?;
        text = take_text(&mut this)?;
    }
    Some((base + delta, text?.parse().ok()?))
}

/// A key, a value or a part of a header. `Some(None)` for null.
fn take_text<'a>(from: &mut &'a [u8]) -> Option<Option<&'a str>> {
    let Ok(size) = usize::try_from(take_varint(from)?) else { return Some(None) };
    let (text, rest) = from.split_at_checked(size)?;
    *from = rest;
    Some(Some(std::str::from_utf8(text).ok()?))
}

fn put_text(out: &mut BytesMut, text: &str) {
    varint(out, i64::try_from(text.len()).expect("small values"));
    out.put_slice(text.as_bytes());
}

fn varint(out: &mut BytesMut, value: i64) {
    let mut zigzag = u64::from_ne_bytes(((value << 1) ^ (value >> 63)).to_ne_bytes());
    while zigzag >= 0x80 {
        out.put_u8(zigzag.to_le_bytes()[0] | 0x80);
        zigzag >>= 7;
    }
    out.put_u8(zigzag.to_le_bytes()[0]);
}

fn take_varint(from: &mut &[u8]) -> Option<i64> {
    let (mut value, mut shift) = (0_u64, 0);
    loop {
        let (byte, rest) = from.split_first()?;
        *from = rest;
        value |= u64::from(byte & 0x7f) << shift;
        if byte & 0x80 == 0 {
            let half = i64::try_from(value >> 1).ok()?;
            return Some(if value & 1 == 1 { -half - 1 } else { half });
        }
        shift += 7;
        if shift > 63 {
            return None;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_core::sorted::SortedSet;

    #[test]
    fn crc_of_the_check_string() {
        assert_eq!(crc32c(b"123456789"), 0xe306_9283);
        assert_eq!(crc32c(&[0; 32]), 0x8a91_36aa);
    }

    #[test]
    fn a_batch_is_written_and_read_back() {
        let batch = build(&[17, 3_000_000_000, 5], 1_000, 30);
        let mut seen = Vec::new();
        read(&batch, &mut seen).expect("well formed");
        assert_eq!(seen.iter().map(|r| (r.offset, r.value)).collect::<Vec<_>>(), vec![(0, 17), (1, 3_000_000_000), (2, 5)]);
        let mut damaged = batch.to_vec();
        damaged[70] ^= 1;
        assert!(read(&damaged, &mut Vec::new()).is_err());
        let codecs: SortedSet<u8> = (0..50).map(|value| compressed(&build(&[value], 1_000, 30), 9)[22]).collect();
        assert_eq!(codecs, SortedSet::from([0, 1, 2, 3, 4]));
        seen.clear();
        read(&batch[..batch.len() - 1], &mut seen).expect("a cut batch is left out");
        assert!(seen.is_empty());
    }
}
