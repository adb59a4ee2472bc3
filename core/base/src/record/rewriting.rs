//! Rewrites a batch without some of its records, for compaction.
//!
//! Compaction changes nothing that consumers see in the records that it keeps: offsets, timestamps, keys, values and headers. The
//! rewritten batch keeps its codec, producer fields, base offset and last offset delta. So it may have fewer records than its
//! range of offsets suggests.
//!
//! Compaction gives a batch with tombstones a *delete horizon*: the time after which it may remove them. It sets attribute bit 6,
//! and stores that time in the batch's base timestamp field. The records' timestamp deltas are then relative to the delete
//! horizon.
//!
//! The caller decides which records to remove from a batch. Source: Kafka `MemoryRecords.filterTo`, `MemoryRecordsBuilder`;
//! KAFKA-8522 for the time after which compaction may remove tombstones (the delete horizon).

use super::batch::{BatchHeader, DELETE_HORIZON, crc_of};
use super::compression::{compress, decompress_body};
use super::varint;
use super::walker::{Record, Records};
use crate::ids::Offset;
use crate::limits::{DECOMPRESSED_BYTES_MAX, REQUEST_BYTES_MAX};
use bytes::Bytes;

/// A batch after records were removed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Rewritten {
    /// Everything: the batch can stay as it is.
    Same,
    /// Another batch in its place.
    Changed(Bytes),
    /// No record.
    Nothing,
}

impl BatchHeader {
    /// The time in milliseconds after which the tombstones of the batch may go. `None` until a compaction has set it.
    #[must_use]
    pub fn delete_horizon(&self) -> Option<i64> {
        (self.attributes & DELETE_HORIZON != 0).then_some(self.base_timestamp)
    }
}

/// Calls `each` for all records of a batch with their offsets, until it returns false. False if the records can't be read.
pub fn each_record(batch: &[u8], header: &BatchHeader, mut each: impl FnMut(Offset, &Record<'_>) -> bool) -> bool {
    let Some(body) = body_of(batch, header) else { return false };
    for record in Records::new(&body, header.record_count) {
        let Ok(record) = record else { return false };
        if !each(offset_of(header, &record), &record) {
            return true;
        }
    }
    true
}

/// Rewrites the batch with the records that `keep` wants. If a tombstone or a control record stays and the batch has no delete
/// horizon, it gets `horizon_ms`.
///
/// A batch that can't be read, or that would be larger than any batch may be, stays as it is.
#[must_use]
pub fn rewrite(
    batch: &[u8],
    header: &BatchHeader,
    horizon_ms: Option<i64>,
    mut keep: impl FnMut(Offset, &Record<'_>) -> bool,
) -> Rewritten {
    let (mut is_kept, mut is_mortal) = (Vec::new(), false);
    let is_read = each_record(batch, header, |offset, record| {
        is_kept.push(keep(offset, record));
        is_mortal |= is_kept.last() == Some(&true) && (record.value.is_none() || header.is_control());
        true
    });
    let horizon_ms = horizon_ms.filter(|_| is_mortal && header.delete_horizon().is_none());
    let count = is_kept.iter().filter(|is_kept| **is_kept).count();
    if !is_read || (count == is_kept.len() && horizon_ms.is_none()) {
        return Rewritten::Same;
    }
    if count == 0 {
        return Rewritten::Nothing;
    }
    let Some((body, max_timestamp)) = body_with(batch, header, horizon_ms, &is_kept) else { return Rewritten::Same };
    let Ok(codec) = header.codec() else { return Rewritten::Same };
    let body = if codec == super::Codec::None { body } else { compress(codec, &body) };
    let (Ok(batch_length), Ok(record_count)) =
        (i32::try_from(BatchHeader::SIZE - BatchHeader::PREFIX + body.len()), i32::try_from(count))
    else {
        return Rewritten::Same;
    };
    if BatchHeader::SIZE + body.len() > REQUEST_BYTES_MAX {
        return Rewritten::Same;
    }
    let new = BatchHeader {
        batch_length,
        record_count,
        attributes: header.attributes | if horizon_ms.is_some() { DELETE_HORIZON } else { 0 },
        base_timestamp: horizon_ms.unwrap_or(header.base_timestamp),
        // With LogAppendTime it is the timestamp of all records.
        max_timestamp: if header.is_log_append_time() { header.max_timestamp } else { max_timestamp },
        ..*header
    };
    Rewritten::Changed(with_crc(&new, &body))
}

/// A batch with the offsets and the leader epoch of this one, and nothing else.
#[doc(hidden)]
pub fn emptied(header: &BatchHeader) -> Bytes {
    let empty = BatchHeader {
        batch_length: i32::try_from(BatchHeader::SIZE - BatchHeader::PREFIX).expect("a header is short"),
        attributes: 0,
        base_timestamp: -1,
        max_timestamp: -1,
        producer_id: -1,
        producer_epoch: -1,
        base_sequence: -1,
        record_count: 0,
        ..*header
    };
    with_crc(&empty, &[])
}

fn with_crc(header: &BatchHeader, body: &[u8]) -> Bytes {
    let mut bytes = [&header.to_bytes()[..], body].concat();
    let crc = crc_of(&bytes);
    bytes[17..21].copy_from_slice(&crc.to_be_bytes());
    Bytes::from(bytes)
}

fn body_of<'a>(batch: &'a [u8], header: &BatchHeader) -> Option<std::borrow::Cow<'a, [u8]>> {
    decompress_body(header.codec().ok()?, batch.get(BatchHeader::SIZE..)?, DECOMPRESSED_BYTES_MAX).ok()
}

fn offset_of(header: &BatchHeader, record: &Record<'_>) -> Offset {
    Offset(header.base_offset.0.saturating_add(i64::from(record.offset_delta)))
}

/// The records that stay, uncompressed, and their greatest timestamp.
fn body_with(batch: &[u8], header: &BatchHeader, horizon_ms: Option<i64>, is_kept: &[bool]) -> Option<(Vec<u8>, i64)> {
    let body = body_of(batch, header)?;
    let mut records = Records::new(&body, header.record_count);
    let (mut out, mut max_timestamp) = (Vec::with_capacity(body.len()), -1);
    for is_kept in is_kept {
        let before = records.rest();
        let record = records.next()?.ok()?;
        if !is_kept {
            continue;
        }
        let raw = &before[..before.len() - records.rest().len()];
        let timestamp = header.base_timestamp.wrapping_add(record.timestamp_delta);
        max_timestamp = timestamp.max(max_timestamp);
        match horizon_ms {
            None => out.extend_from_slice(raw),
            Some(base) => put_with_delta(&mut out, raw, timestamp.wrapping_sub(base))?,
        }
    }
    Some((out, max_timestamp))
}

/// Copies a record with another timestamp delta.
fn put_with_delta(out: &mut Vec<u8>, mut raw: &[u8], delta: i64) -> Option<()> {
    varint::take_i32(&mut raw)?;
    let (attributes, mut rest) = raw.split_first()?;
    varint::take_i64(&mut rest)?;
    let mut head = vec![*attributes];
    varint::put_i64(&mut head, delta);
    varint::put_i32(out, i32::try_from(head.len() + rest.len()).ok()?);
    out.extend_from_slice(&head);
    out.extend_from_slice(rest);
    Some(())
}

#[cfg(test)]
mod tests {
    use super::super::{BatchBuilder, Codec, Draft, patch_offset_and_epoch, verify_crc};
    use super::*;
    use crate::ids::LeaderEpoch;

    /// Offsets 100 to 103: two values of `a`, one of `b`, and a tombstone.
    fn batch(codec: Codec) -> (Vec<u8>, BatchHeader) {
        let mut builder = BatchBuilder::new().codec(codec).producer(7, 1, 40);
        let headers: &[(&[u8], Option<&[u8]>)] = &[(b"h", Some(b"1")), (b"h", None)];
        for (timestamp, key, value) in
            [(1_000, b"a", Some(&b"1"[..])), (1_007, b"b", Some(b"2")), (900, b"a", Some(b"3")), (1_001, b"c", None)]
        {
            builder.add(&Draft { timestamp, key: Some(key), value, headers });
        }
        let mut bytes = builder.build().to_vec();
        patch_offset_and_epoch(&mut bytes, Offset(100), LeaderEpoch(5));
        let header = BatchHeader::parse(&bytes).expect("a batch");
        (bytes, header)
    }

    /// Offset, timestamp, key, value and number of headers.
    type Read = (i64, i64, Vec<u8>, Option<Vec<u8>>, usize);

    fn read(batch: &[u8]) -> Vec<Read> {
        let header = BatchHeader::parse(batch).expect("a batch");
        assert!(verify_crc(batch) && header.total_len() == batch.len());
        let mut found = Vec::new();
        each_record(batch, &header, |offset, record| {
            let (key, value) = (record.key.expect("each has one").to_vec(), record.value.map(<[u8]>::to_vec));
            found.push((offset.0, header.base_timestamp + record.timestamp_delta, key, value, record.headers.clone().count()));
            true
        });
        assert_eq!(found.len(), usize::try_from(header.record_count).expect("few"));
        found
    }

    #[test]
    fn what_stays_is_unchanged_in_every_codec() {
        for codec in Codec::ALL {
            let (bytes, header) = batch(codec);
            let Rewritten::Changed(new) = rewrite(&bytes, &header, None, |offset, _| offset != Offset(100)) else {
                panic!("{codec:?}")
            };
            assert_eq!(read(&new), read(&bytes)[1..], "{codec:?}");
            let after = BatchHeader::parse(&new).expect("a batch");
            let expected = BatchHeader { batch_length: after.batch_length, crc: after.crc, record_count: 3, ..header };
            assert_eq!(after, expected, "{codec:?}");
        }
    }

    #[test]
    fn a_batch_without_change_stays_and_one_without_records_goes() {
        let (bytes, header) = batch(Codec::Lz4);
        assert_eq!(rewrite(&bytes, &header, None, |_, _| true), Rewritten::Same);
        assert_eq!(rewrite(&bytes, &header, Some(9), |_, _| false), Rewritten::Nothing);
        assert_eq!(rewrite(&bytes, &header, Some(9), |_, record| record.value.is_some()).clone(), {
            rewrite(&bytes, &header, None, |_, record| record.value.is_some())
        });
    }

    #[test]
    fn a_tombstone_brings_a_delete_horizon_and_timestamps_stay() {
        for horizon in [5_000_000, 950, -1] {
            let (bytes, header) = batch(Codec::None);
            let Rewritten::Changed(new) = rewrite(&bytes, &header, Some(horizon), |_, _| true) else {
                panic!("it has a tombstone")
            };
            let after = BatchHeader::parse(&new).expect("a batch");
            assert_eq!((after.delete_horizon(), after.max_timestamp), (Some(horizon), 1_007));
            assert_eq!(read(&new), read(&bytes));
            assert_eq!(rewrite(&new, &after, Some(horizon + 1), |_, _| true), Rewritten::Same, "the first horizon stays");
        }
    }
}
