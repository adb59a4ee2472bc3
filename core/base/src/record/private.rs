//! Ottla's own batches: raft entries that take no Kafka offset. They have the same format as all other batches in a segment.
//!
//! Ottla stores each of Raft's own entries as a *private batch*. That is a Kafka v2 batch (see `batch`) with the control bit and
//! a last offset delta of -1, which no Kafka client or broker writes. It has no timestamps, no producer, and one record:
//!
//! ```text
//! key    | version: i16 = 0 | kind: i16 = 0x4f00 + n |      big-endian, so that Kafka's dump tool shows an unknown control type
//! value  | payload, any bytes, never null            |
//! ```
//!
//! | kind | number | payload |
//! |---|---|---|
//! | no-op | 0x4f00 | empty: raft's first entry of a term |
//! | membership | 0x4f01 | raft's ConfChangeV2; reserved, and never written |
//! | command | 0x4f02 | a command of the controller, or of tiered storage (see `log/remote_log.rs`); the end of an import (see `imported`) |
//! | log start | 0x4f03 | the new log start offset: i64 (see `log/log_start.rs`) |
//! | compact | 0x4f04 | how far the log is compacted (see `log/compact_command.rs`) |
//!
//! Invariant: each private batch has exactly one valid encoding. [`decode_private`] accepts only the bytes that
//! [`encode_private`] writes, because replicas compare logs byte by byte. This file does not interpret the payloads.

use super::batch::{BatchHeader, CONTROL, crc_of, verify_crc};
use super::varint;
use crate::ids::{LeaderEpoch, Offset};
use bytes::Bytes;
use core::ops::Range;

const KEY_VERSION: i16 = 0;

/// The purpose of a private batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum PrivateKind {
    /// The first entry of a term, which proves leadership.
    Noop,
    /// Reserved. The controller changes the voters, and no broker writes this record.
    ConfChange,
    /// A command of a replicated state machine.
    Command,
    /// The log start offset moves.
    LogStart,
    /// The log is compacted.
    Compact,
}

/// Why bytes are not a private batch, as a part of a sentence.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PrivateFault(pub &'static str);

impl PrivateKind {
    /// All of them.
    pub const ALL: [PrivateKind; 5] =
        [PrivateKind::Noop, PrivateKind::ConfChange, PrivateKind::Command, PrivateKind::LogStart, PrivateKind::Compact];

    /// Its number in the record key.
    #[must_use]
    pub fn number(self) -> i16 {
        match self {
            PrivateKind::Noop => 0x4f00,
            PrivateKind::ConfChange => 0x4f01,
            PrivateKind::Command => 0x4f02,
            PrivateKind::LogStart => 0x4f03,
            PrivateKind::Compact => 0x4f04,
        }
    }

    fn of_number(number: i16) -> Option<PrivateKind> {
        PrivateKind::ALL.into_iter().find(|kind| kind.number() == number)
    }
}

/// Size of a private batch with a payload of this size.
#[must_use]
pub fn private_length(payload_bytes: usize) -> usize {
    BatchHeader::SIZE + record(PrivateKind::Noop, payload_bytes).len() + payload_bytes + 1
}

/// Encodes a private batch. `base_offset` is the offset of the log's next record.
///
/// # Panics
/// On a payload of 2 GiB and more.
#[must_use]
pub fn encode_private(kind: PrivateKind, payload: &[u8], base_offset: Offset, epoch: LeaderEpoch) -> Bytes {
    let head = record(kind, payload.len());
    let total = BatchHeader::SIZE + head.len() + payload.len() + 1;
    let mut batch = Vec::with_capacity(total);
    batch.extend_from_slice(&header(total, base_offset, epoch).to_bytes());
    batch.extend_from_slice(&head);
    batch.extend_from_slice(payload);
    batch.push(0); // no record headers
    let crc = crc_of(&batch);
    batch[17..21].copy_from_slice(&crc.to_be_bytes());
    Bytes::from(batch)
}

/// Decodes a private batch: its kind, and the range of its payload in `batch`.
///
/// # Errors
/// If [`encode_private`] would not have written exactly these bytes.
pub fn decode_private(batch: &[u8]) -> Result<(PrivateKind, Range<usize>), PrivateFault> {
    let parsed = BatchHeader::parse(batch).map_err(|_| PrivateFault("no v2 batch"))?;
    if !parsed.is_private() {
        return Err(PrivateFault("not a private batch"));
    }
    if parsed.total_len() != batch.len() {
        return Err(PrivateFault("not exactly one batch"));
    }
    if !verify_crc(batch) {
        return Err(PrivateFault("the crc does not fit"));
    }
    let body = &batch[BatchHeader::SIZE..];
    let (kind, payload_bytes) = split(body).ok_or(PrivateFault("not the record of a private batch"))?;
    let head = record(kind, payload_bytes);
    let made = BatchHeader { crc: parsed.crc, ..header(batch.len(), parsed.base_offset, parsed.partition_leader_epoch) };
    if made != parsed || !body.starts_with(&head) || head.len() + payload_bytes + 1 != body.len() || body.last() != Some(&0) {
        return Err(PrivateFault("not in its one encoding"));
    }
    let start = BatchHeader::SIZE + head.len();
    Ok((kind, start..start + payload_bytes))
}

fn header(total: usize, base_offset: Offset, epoch: LeaderEpoch) -> BatchHeader {
    BatchHeader {
        base_offset,
        batch_length: i32::try_from(total - BatchHeader::PREFIX).expect("payloads are bounded far below 2 GiB"),
        partition_leader_epoch: epoch,
        magic: BatchHeader::MAGIC,
        crc: 0,
        attributes: CONTROL,
        last_offset_delta: -1,
        base_timestamp: -1,
        max_timestamp: -1,
        producer_id: -1,
        producer_epoch: -1,
        base_sequence: -1,
        record_count: 1,
    }
}

/// The bytes of the record before the payload. The header count follows the payload, one zero byte.
fn record(kind: PrivateKind, payload_bytes: usize) -> Vec<u8> {
    let payload_bytes = i32::try_from(payload_bytes).expect("payloads are bounded far below 2 GiB");
    let mut inner = Vec::with_capacity(16);
    inner.extend_from_slice(&[0, 0, 0]); // attributes, timestamp delta, offset delta
    varint::put_i32(&mut inner, 4);
    inner.extend_from_slice(&KEY_VERSION.to_be_bytes());
    inner.extend_from_slice(&kind.number().to_be_bytes());
    varint::put_i32(&mut inner, payload_bytes);
    let length = i32::try_from(inner.len()).expect("about twenty") + payload_bytes + 1;
    let mut out = Vec::with_capacity(inner.len() + 5);
    varint::put_i32(&mut out, length);
    out.append(&mut inner);
    out
}

fn split(body: &[u8]) -> Option<(PrivateKind, usize)> {
    let mut rest = body;
    varint::take_i32(&mut rest)?;
    let mut rest = rest.get(3..)?;
    if varint::take_i32(&mut rest)? != 4 {
        return None;
    }
    let (key, mut rest) = rest.split_first_chunk::<4>()?;
    let kind = PrivateKind::of_number(i16::from_be_bytes([key[2], key[3]]))?;
    let payload_bytes = usize::try_from(varint::take_i32(&mut rest)?).ok()?;
    (payload_bytes < rest.len()).then_some((kind, payload_bytes))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::{Records, patch_offset_and_epoch};
    use proptest::prelude::*;

    #[test]
    fn any_reader_can_read_a_private_batch() {
        let batch = encode_private(PrivateKind::Command, b"payload", Offset(7), LeaderEpoch(3));
        let header = BatchHeader::parse(&batch).expect("a header");
        assert!(header.is_private() && header.is_control() && verify_crc(&batch));
        assert_eq!((header.offset_end(), header.partition_leader_epoch), (Offset(7), LeaderEpoch(3)), "takes no offset");
        let records: Vec<_> = Records::new(&batch[BatchHeader::SIZE..], header.record_count).collect();
        assert_eq!(records.len(), 1);
        let record = records[0].clone().expect("well formed");
        assert_eq!((record.key, record.value), (Some(&[0, 0, 0x4f, 2][..]), Some(&b"payload"[..])));
    }

    proptest! {
        #[test]
        fn a_private_batch_survives_encoding(kind in 0usize..5, payload in proptest::collection::vec(any::<u8>(), 0..300), offset: i64, epoch: i32) {
            let kind = PrivateKind::ALL[kind];
            let batch = encode_private(kind, &payload, Offset(offset), LeaderEpoch(epoch));
            prop_assert_eq!(batch.len(), private_length(payload.len()));
            let (decoded, range) = decode_private(&batch).expect("its own encoding");
            prop_assert_eq!((decoded, &batch[range]), (kind, &payload[..]));
        }

        #[test]
        fn only_the_one_valid_encoding_is_accepted(payload in proptest::collection::vec(any::<u8>(), 0..100), at in 0usize..200, byte: u8) {
            let mut batch = encode_private(PrivateKind::ConfChange, &payload, Offset(1), LeaderEpoch(2)).to_vec();
            let at = at % batch.len();
            batch[at] = byte;
            let crc = crc_of(&batch);
            batch[17..21].copy_from_slice(&crc.to_be_bytes());
            if let Ok((kind, range)) = decode_private(&batch) {
                let header = BatchHeader::parse(&batch).expect("it was decoded");
                let again = encode_private(kind, &batch[range], header.base_offset, header.partition_leader_epoch);
                prop_assert_eq!(&again[..], &batch[..]);
            }
            patch_offset_and_epoch(&mut batch, Offset(0), LeaderEpoch(0));
        }
    }
}
