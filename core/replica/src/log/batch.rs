//! Reads a record batch's length, offsets and Raft term from its header, to place the batch in a log.
//!
//! [`crate::record`] describes the format of batches. This module also rejects a header with an offset, leader epoch or length
//! that no leader could have written, such as a negative offset. The log stores Raft's own entries as *private batches* (see
//! [`crate::record::encode_private`]), which take no Kafka offset and never reach a client.

use super::compact_command::CompactCommand;
use super::log_start::StartCommand;
use crate::ids::{Index, Offset, Term};
use crate::random::keyed;
use crate::record::{self, BatchHeader, HeaderFault, PrivateKind, decode_private, verify_crc};
use bytes::Bytes;

/// Size of the largest possible batch. A client's frame can't have a larger one.
const BATCH_BYTES_MAX: usize = crate::limits::REQUEST_BYTES_MAX;

/// The fields of a header that place a batch in a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Batch {
    /// Bytes of the whole batch.
    pub length: usize,
    /// Offset of its first record.
    pub base_offset: Offset,
    /// Offset after its last record. A private batch takes no offset, so this is its base offset.
    pub end_offset: Offset,
    /// The raft term in which it was proposed.
    pub term: Term,
    /// CRC-32C as stored.
    pub crc: u32,
    /// Greatest timestamp, -1 for none.
    pub max_timestamp: i64,
    /// Producer, -1 for none.
    pub producer_id: i64,
    /// Whether it takes no offset.
    pub is_private: bool,
    /// Whether it stands for a damaged batch that the operator has given up.
    pub is_filler: bool,
}

/// Why bytes are not a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BatchError {
    /// The batch needs at least this many bytes.
    Short(usize),
    /// The bytes can't be a batch.
    Invalid(&'static str),
}

impl Batch {
    /// The hash over all entries of a log up to this one. `before` is that up to the entry before. Manifests and index files store
    /// it, so it never changes.
    pub(crate) fn chain(&self, before: u64, index: Index) -> u64 {
        keyed(before, &[index.0, self.term.0, u64::from(self.crc)])
    }

    /// The CRC that this entry has on all replicas. 0 for a filler, which only stands for one.
    pub(crate) fn own_crc(&self) -> u32 {
        if self.is_filler { 0 } else { self.crc }
    }

    /// Whether it is the empty entry with which a leader begins. A term has at most one, and all logs have the same one at the same
    /// offset.
    pub(crate) fn is_noop(&self) -> bool {
        self.is_private && self.length == record::private_length(0)
    }

    /// Decodes the header at the start of `bytes`. Checks the structure, not the CRC.
    pub(crate) fn parse(bytes: &[u8]) -> Result<Batch, BatchError> {
        let header = BatchHeader::parse(bytes).map_err(|fault| match fault {
            HeaderFault::Cut => BatchError::Short(BatchHeader::SIZE),
            HeaderFault::Length(_) => BatchError::Invalid("its length is shorter than a header"),
            HeaderFault::Magic(_) => BatchError::Invalid("its magic is not 2"),
        })?;
        if header.total_len() > BATCH_BYTES_MAX {
            return Err(BatchError::Invalid("its length is above the bound"));
        }
        if header.base_offset.0 < 0 {
            return Err(BatchError::Invalid("its base offset is negative"));
        }
        if header.partition_leader_epoch.0 < 0 {
            return Err(BatchError::Invalid("its leader epoch is negative"));
        }
        if header.last_offset_delta < 0 && !header.is_private() {
            return Err(BatchError::Invalid("its last offset delta is negative"));
        }
        if header.base_offset.0.checked_add(i64::from(header.last_offset_delta) + 1).is_none() {
            return Err(BatchError::Invalid("its last offset is out of range"));
        }
        Ok(Batch {
            length: header.total_len(),
            base_offset: header.base_offset,
            end_offset: header.offset_end(),
            term: header.partition_leader_epoch.term(),
            crc: header.crc,
            max_timestamp: header.max_timestamp,
            producer_id: header.producer_id,
            is_private: header.is_private(),
            is_filler: header.is_filler(),
        })
    }

    /// Decodes the batch at the start of `bytes`. Checks structure and CRC.
    pub(crate) fn parse_whole(bytes: &[u8]) -> Result<Batch, BatchError> {
        let batch = Batch::parse(bytes)?;
        if bytes.len() < batch.length {
            return Err(BatchError::Short(batch.length));
        }
        if !verify_crc(&bytes[..batch.length]) {
            return Err(BatchError::Invalid("its CRC does not match"));
        }
        Ok(batch)
    }
}

/// A private batch. Every replica gets the same bytes.
pub(crate) fn encode_private(kind: PrivateKind, base_offset: Offset, term: Term, payload: &[u8]) -> Bytes {
    record::encode_private(kind, payload, base_offset, term.leader_epoch())
}

/// Kind and payload of a private batch. `None` if this version does not write such batches.
pub(crate) fn private_payload(batch: &Bytes) -> Option<(PrivateKind, Bytes)> {
    if Batch::parse(batch).is_ok_and(|batch| batch.is_filler && batch.is_private) {
        return Some((PrivateKind::Noop, Bytes::new()));
    }
    let (kind, range) = decode_private(batch).ok()?;
    match kind {
        PrivateKind::Noop | PrivateKind::Command => Some((kind, batch.slice(range))),
        PrivateKind::LogStart => StartCommand::parse(&batch[range.clone()]).map(|_| (kind, batch.slice(range))),
        PrivateKind::Compact => CompactCommand::parse(&batch[range.clone()]).map(|_| (kind, batch.slice(range))),
        PrivateKind::ConfChange => None,
    }
}

/// The command in a log start entry. `None` for other batches.
pub(crate) fn start_command(batch: &Bytes) -> Option<StartCommand> {
    match private_payload(batch)? {
        (PrivateKind::LogStart, payload) => StartCommand::parse(&payload),
        (PrivateKind::Noop | PrivateKind::Command | PrivateKind::ConfChange | PrivateKind::Compact, _) => None,
    }
}

/// The command in a Compact entry. `None` for other batches.
pub(crate) fn compact_command(batch: &Bytes) -> Option<CompactCommand> {
    match private_payload(batch)? {
        (PrivateKind::Compact, payload) => CompactCommand::parse(&payload),
        (PrivateKind::Noop | PrivateKind::Command | PrivateKind::ConfChange | PrivateKind::LogStart, _) => None,
    }
}

/// A data batch for tests of this crate: `records` offsets, `bytes` of padding, no real records inside.
#[cfg(test)]
pub(crate) fn test_batch(records: i32, bytes: usize, producer_id: i64, max_timestamp: i64) -> bytes::BytesMut {
    let sequence = if producer_id < 0 { -1 } else { 0 };
    let header = BatchHeader {
        base_offset: Offset(0),
        batch_length: i32::try_from(BatchHeader::SIZE - BatchHeader::PREFIX + bytes).expect("small"),
        partition_leader_epoch: crate::ids::LeaderEpoch::NONE,
        magic: BatchHeader::MAGIC,
        crc: 0,
        attributes: 0,
        last_offset_delta: records - 1,
        base_timestamp: max_timestamp,
        max_timestamp,
        producer_id,
        producer_epoch: if producer_id < 0 { -1 } else { 0 },
        base_sequence: sequence,
        record_count: records,
    };
    let mut batch = bytes::BytesMut::from(&header.to_bytes()[..]);
    batch.resize(BatchHeader::SIZE + bytes, 0xab);
    let crc = record::crc_of(&batch);
    batch[17..21].copy_from_slice(&crc.to_be_bytes());
    batch
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::LeaderEpoch;
    use bytes::BytesMut;

    #[test]
    fn a_private_batch_gives_its_payload_back() {
        for (kind, payload) in [(PrivateKind::Noop, Vec::new()), (PrivateKind::Command, vec![7u8; 300])] {
            let bytes = encode_private(kind, Offset(41), Term(5), &payload);
            let batch = Batch::parse_whole(&bytes).expect("it is a batch");
            assert_eq!(batch.length, bytes.len());
            assert_eq!((batch.base_offset, batch.end_offset, batch.term), (Offset(41), Offset(41), Term(5)));
            assert!(batch.is_private);
            assert_eq!(private_payload(&bytes), Some((kind, Bytes::from(payload))));
        }
    }

    #[test]
    fn the_crc_detects_any_flipped_bit() {
        let mut good = test_batch(3, 50, 7, 1000);
        record::patch_offset_and_epoch(&mut good, Offset(4), LeaderEpoch(1));
        assert!(Batch::parse_whole(&good).is_ok());
        for at in 21..good.len() {
            let mut bad = BytesMut::from(&good[..]);
            bad[at] ^= 0x10;
            assert!(Batch::parse_whole(&bad).is_err(), "flipped byte {at}");
        }
    }

    #[test]
    fn placing_a_batch_keeps_its_crc() {
        let mut bytes = test_batch(3, 50, 7, 1000);
        record::patch_offset_and_epoch(&mut bytes, Offset(99), LeaderEpoch(4));
        let batch = Batch::parse_whole(&bytes).expect("the CRC does not cover offset and epoch");
        assert_eq!((batch.base_offset, batch.end_offset, batch.term), (Offset(99), Offset(102), Term(6)));
    }
}
