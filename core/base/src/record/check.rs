//! Checks the batch that a producer sends for a partition, as far as that is possible without the topic's settings.
//!
//! [`check`] runs in the connection's task and needs only the bytes. It returns a [`CheckedBatch`] or the [`BatchFault`] for the
//! client. No other value shares the batch's memory, so the leader writes offset and epoch in place, without a copy. Checks that
//! depend on the topic come later and use the facts collected here: see [`super::TopicRules`].
//!
//! The order of the checks is part of the contract, because it decides which error a batch with two faults gets.
//!
//! | fault of the produced batch, in the order of the checks | error for the producer |
//! |---|---|
//! | the length field is below 14, or the magic is not 0, 1 or 2 | CORRUPT_MESSAGE, with an error message |
//! | the batch is missing or incomplete | INVALID_RECORD |
//! | the batch has an old format (magic 0 or 1) | INVALID_RECORD |
//! | the codec is zstd, and the Produce version is below 7 | UNSUPPORTED_COMPRESSION_TYPE |
//! | a second batch follows (the broker silently drops an incomplete one) | INVALID_RECORD |
//! | bytes with an invalid length or magic follow the batch | CORRUPT_MESSAGE |
//! | the base offset is not 0 | INVALID_RECORD |
//! | the batch is shorter than 61 bytes, or its CRC is wrong | CORRUPT_MESSAGE |
//! | the codec number is unknown (5 to 7) | UNKNOWN_SERVER_ERROR |
//! | the record count is not positive, or is not the last offset delta plus 1 | INVALID_RECORD |
//! | the batch has a producer id, but no sequence | INVALID_RECORD |
//! | the batch is a control batch | INVALID_RECORD |
//! | the body does not decompress | UNKNOWN_SERVER_ERROR |
//! | the decompressed body exceeds the size limit | INVALID_RECORD |
//! | the body does not consist of exactly the counted records | INVALID_RECORD |
//! | the batch is compressed, and its offset deltas are not 0, 1, 2 and so on | INVALID_RECORD |
//!
//! Two odd rules come from Kafka: it answers UNKNOWN_SERVER_ERROR if it can't decompress a batch, and it checks offset deltas
//! only in compressed batches. Kafka also reports some faults of a batch before it checks that it leads the partition, and the
//! others afterwards. [`BatchFault::outranks_leadership`] tells them apart.
//!
//! These checks know nothing of topics, producer state or transactions. They follow KIP-98, KIP-467 (record errors), and the
//! recorded answers of Kafka 4.3.1 (the cases `produce-*` and `idem-*` in `tests/golden`).

use super::batch::{BatchHeader, Codec, HeaderFault, patch_offset_and_epoch, verify_crc};
use super::compression::{CompressionFault, decompress_body};
use super::schema_rule::SchemaVerdict;
use super::walker::{Record, RecordFault, Records};
use crate::ids::{LeaderEpoch, Offset};
use crate::limits;
use crate::protocol::ErrorCode;
use bytes::{Bytes, BytesMut};

/// The smallest message of the oldest format, without its length field. A smaller length can't be a batch.
const OLDEST_MESSAGE_BYTES: i32 = 14;
/// Bytes up to and including the magic. All formats have it at the same place.
const MAGIC_END: usize = 17;

/// Bounds for a check, and what the version of the request allows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CheckLimits {
    /// Bound for the size of the decompressed records.
    pub decompressed_bytes_max: usize,
    /// Whether the request's version knows zstd: Produce from version 7 on.
    pub is_zstd_known: bool,
}

/// A valid batch of a producer. Uniquely owned, so that the leader can change it in place.
#[derive(Debug)]
pub struct CheckedBatch {
    /// The decoded header. The methods keep it up to date.
    pub header: BatchHeader,
    /// The bytes of exactly one batch.
    pub bytes: BytesMut,
    /// Facts about its records.
    pub facts: RecordFacts,
    /// Set if the broker has recompressed it.
    pub recoded: Option<Recoded>,
    /// The leader appends the batch only if its log ends at this offset (`api/conditional.rs`).
    pub log_end_expected: Option<Offset>,
    /// Set if the connection has checked the schema ids of its records.
    pub schema_verdict: Option<Box<SchemaVerdict>>,
}

/// How the connection recompressed a batch, before the leader applied the topic's settings.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Recoded {
    /// Size of the batch as its producer sent it. `max.message.bytes` bounds that too.
    pub bytes_sent: usize,
    /// The new codec.
    pub codec: Codec,
    /// Size after recompression. If it is too large, the batch has still the bytes that its producer sent.
    pub bytes: usize,
}

/// Facts about the records of a batch, collected while reading them once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecordFacts {
    /// Greatest timestamp in milliseconds, -1 for none.
    pub timestamp_highest: i64,
    /// Smallest timestamp in milliseconds, ignoring -1.
    pub timestamp_lowest: Option<i64>,
    /// Position of the first record without a key.
    pub null_key_first: Option<i32>,
    /// Size of the decompressed records.
    pub decompressed_bytes: usize,
}

/// Why the broker refuses a producer's batch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BatchFault {
    /// There is no whole batch.
    NoBatch,
    /// The length field of the first batch is too small.
    Length(i32),
    /// No format has this magic.
    UnknownMagic(i8),
    /// Magic 0 or 1: the formats before Kafka 0.11.
    OldMagic(i8),
    /// Zstandard in a version of Produce that does not know it.
    ZstdTooEarly,
    /// A second batch.
    SecondBatch,
    /// Damaged bytes after the first batch.
    DamageAfter,
    /// The base offset is not 0.
    BaseOffset(i64),
    /// The CRC does not match, or the batch is too short to have one.
    Crc,
    /// The codec bits name no codec.
    UnknownCodec(i16),
    /// Record count and last offset delta disagree or are not positive.
    Count,
    /// A producer id without a sequence.
    Sequence,
    /// A control batch.
    Control,
    /// The body can't be decompressed.
    Undecodable,
    /// The decompressed body exceeds the bound.
    DecompressedTooLarge,
    /// The body does not consist of the claimed records.
    Records(RecordFault),
    /// The records of a compressed batch are not numbered 0, 1, 2 and so on.
    InnerOffset,
    /// Topic rule: the batch is larger than `max.message.bytes`.
    MessageTooLarge,
    /// Topic rule: the batch is larger than `segment.bytes`.
    SegmentTooSmall,
    /// Topic rule: records without keys in a compacted topic.
    NullKeys {
        /// Number of such records.
        total: usize,
        /// The first of them.
        errors: Vec<RecordError>,
    },
    /// Topic rule: timestamps out of range or of the wrong type.
    Timestamps {
        /// The first such records.
        errors: Vec<RecordError>,
    },
}

/// The error of one record (KIP-467).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordError {
    /// Its position in the batch.
    pub batch_index: i32,
    /// The message, one sentence.
    pub message: String,
}

impl Default for CheckLimits {
    fn default() -> CheckLimits {
        CheckLimits { decompressed_bytes_max: limits::DECOMPRESSED_BYTES_MAX, is_zstd_known: true }
    }
}

/// Checks the records field of a Produce partition and returns its one batch. Drops bytes after the batch.
///
/// # Errors
/// The first fault in the order of the module's table.
pub fn check(mut bytes: BytesMut, limits: &CheckLimits) -> Result<CheckedBatch, BatchFault> {
    let total = first_batch(&bytes)?.ok_or(BatchFault::NoBatch)?;
    // From here on the first batch is whole, at least 26 bytes long and of magic 0, 1 or 2.
    if bytes[16] != BatchHeader::MAGIC.to_be_bytes()[0] {
        return Err(BatchFault::OldMagic(i8::from_be_bytes([bytes[16]])));
    }
    if !limits.is_zstd_known && i16::from(bytes[22] & 0b111) == Codec::Zstd.bits() {
        return Err(BatchFault::ZstdTooEarly);
    }
    match first_batch(&bytes[total..]) {
        Ok(None) => {}
        Ok(Some(_)) => return Err(BatchFault::SecondBatch),
        Err(_) => return Err(BatchFault::DamageAfter),
    }
    bytes.truncate(total);
    let base_offset = i64::from_be_bytes(*bytes.first_chunk().expect("26 bytes or more"));
    if base_offset != 0 {
        return Err(BatchFault::BaseOffset(base_offset));
    }
    let header = match BatchHeader::parse(&bytes) {
        Ok(header) if verify_crc(&bytes) => header,
        Ok(_) | Err(HeaderFault::Cut | HeaderFault::Length(_) | HeaderFault::Magic(_)) => return Err(BatchFault::Crc),
    };
    let codec = header.codec().map_err(BatchFault::UnknownCodec)?;
    check_header(&header)?;
    let body =
        decompress_body(codec, &bytes[BatchHeader::SIZE..], limits.decompressed_bytes_max).map_err(|fault| match fault {
            CompressionFault::Undecodable => BatchFault::Undecodable,
            CompressionFault::TooLarge => BatchFault::DecompressedTooLarge,
        })?;
    let facts = check_records(&header, codec, &body)?;
    drop(body);
    Ok(CheckedBatch::new(header, bytes, facts))
}

/// Length of the batch at the front, in any format. `None` if it is not complete.
fn first_batch(bytes: &[u8]) -> Result<Option<usize>, BatchFault> {
    let Some(length) = bytes.get(8..12) else { return Ok(None) };
    let length = i32::from_be_bytes(*length.first_chunk().expect("four bytes"));
    if length < OLDEST_MESSAGE_BYTES {
        return Err(BatchFault::Length(length));
    }
    if bytes.len() < MAGIC_END {
        return Ok(None);
    }
    let magic = i8::from_be_bytes([bytes[16]]);
    if !(0..=BatchHeader::MAGIC).contains(&magic) {
        return Err(BatchFault::UnknownMagic(magic));
    }
    let total = BatchHeader::PREFIX + usize::try_from(length).expect("14 or more");
    Ok((total <= bytes.len()).then_some(total))
}

fn check_header(header: &BatchHeader) -> Result<(), BatchFault> {
    if header.record_count <= 0 || header.last_offset_delta != header.record_count - 1 {
        return Err(BatchFault::Count);
    }
    if header.producer_id >= 0 && header.base_sequence < 0 {
        return Err(BatchFault::Sequence);
    }
    if header.is_control() {
        return Err(BatchFault::Control);
    }
    Ok(())
}

fn check_records(header: &BatchHeader, codec: Codec, body: &[u8]) -> Result<RecordFacts, BatchFault> {
    let mut facts =
        RecordFacts { timestamp_highest: i64::MIN, timestamp_lowest: None, null_key_first: None, decompressed_bytes: body.len() };
    for (position, record) in (0i32..).zip(Records::new(body, header.record_count)) {
        let record = record.map_err(BatchFault::Records)?;
        if codec != Codec::None && record.offset_delta != position {
            return Err(BatchFault::InnerOffset);
        }
        let timestamp = timestamp_of(header, &record);
        facts.timestamp_highest = facts.timestamp_highest.max(timestamp);
        if timestamp != -1 && facts.timestamp_lowest.is_none_or(|lowest| timestamp < lowest) {
            facts.timestamp_lowest = Some(timestamp);
        }
        if record.key.is_none() && facts.null_key_first.is_none() {
            facts.null_key_first = Some(position);
        }
    }
    Ok(facts)
}

/// The record's timestamp as consumers see it. Wraps like Kafka's sum if a client sends nonsense.
pub(super) fn timestamp_of(header: &BatchHeader, record: &Record<'_>) -> i64 {
    if header.is_log_append_time() { header.max_timestamp } else { header.base_timestamp.wrapping_add(record.timestamp_delta) }
}

impl CheckedBatch {
    /// A batch that the caller has checked, or has built itself.
    #[doc(hidden)]
    pub fn new(header: BatchHeader, bytes: BytesMut, facts: RecordFacts) -> CheckedBatch {
        CheckedBatch { header, bytes, facts, recoded: None, log_end_expected: None, schema_verdict: None }
    }

    /// Writes base offset and leader epoch into the batch.
    pub fn patch(&mut self, base_offset: Offset, epoch: LeaderEpoch) {
        patch_offset_and_epoch(&mut self.bytes, base_offset, epoch);
        self.header.base_offset = base_offset;
        self.header.partition_leader_epoch = epoch;
    }

    /// Like [`CheckedBatch::patch`], and returns the bytes for sharing, without a copy.
    #[must_use]
    pub fn into_patched(mut self, base_offset: Offset, epoch: LeaderEpoch) -> Bytes {
        self.patch(base_offset, epoch);
        self.bytes.freeze()
    }

    /// The codec.
    #[must_use]
    pub fn codec(&self) -> Codec {
        self.header.codec().expect("unknown codecs do not pass the check")
    }
}

impl BatchFault {
    /// The error code for the client.
    #[must_use]
    pub fn error_code(&self) -> ErrorCode {
        match self {
            BatchFault::Length(_) | BatchFault::UnknownMagic(_) | BatchFault::DamageAfter | BatchFault::Crc => {
                ErrorCode::CorruptMessage
            }
            BatchFault::NoBatch
            | BatchFault::OldMagic(_)
            | BatchFault::SecondBatch
            | BatchFault::BaseOffset(_)
            | BatchFault::Count
            | BatchFault::Sequence
            | BatchFault::Control
            | BatchFault::DecompressedTooLarge
            | BatchFault::Records(_)
            | BatchFault::InnerOffset
            | BatchFault::NullKeys { .. } => ErrorCode::InvalidRecord,
            BatchFault::ZstdTooEarly => ErrorCode::UnsupportedCompressionType,
            BatchFault::UnknownCodec(_) | BatchFault::Undecodable => ErrorCode::UnknownServerError,
            BatchFault::MessageTooLarge => ErrorCode::MessageTooLarge,
            BatchFault::SegmentTooSmall => ErrorCode::RecordListTooLarge,
            BatchFault::Timestamps { .. } => ErrorCode::InvalidTimestamp,
        }
    }

    /// The error message of the partition (Produce version 8 and above). Kafka sends one in these cases only.
    #[must_use]
    pub fn message(&self) -> Option<String> {
        match self {
            BatchFault::Length(length) => {
                Some(format!("Record size {length} is less than the minimum record overhead ({OLDEST_MESSAGE_BYTES})"))
            }
            BatchFault::UnknownMagic(magic) => Some(format!("Invalid magic found in record: {magic}")),
            BatchFault::NullKeys { total, errors } => {
                let shown: Vec<String> = errors.iter().take(3).map(RecordError::to_text).collect();
                Some(format!(
                    "One or more records have been rejected due to {total} record errors in total, and only showing the first three \
                     errors at most: [{}]",
                    shown.join(", ")
                ))
            }
            BatchFault::Timestamps { .. } => Some("One or more records have been rejected due to invalid timestamp".to_owned()),
            BatchFault::NoBatch
            | BatchFault::OldMagic(_)
            | BatchFault::ZstdTooEarly
            | BatchFault::SecondBatch
            | BatchFault::DamageAfter
            | BatchFault::BaseOffset(_)
            | BatchFault::Crc
            | BatchFault::UnknownCodec(_)
            | BatchFault::Count
            | BatchFault::Sequence
            | BatchFault::Control
            | BatchFault::Undecodable
            | BatchFault::DecompressedTooLarge
            | BatchFault::Records(_)
            | BatchFault::InnerOffset
            | BatchFault::MessageTooLarge
            | BatchFault::SegmentTooSmall => None,
        }
    }

    /// The errors of single records (Produce version 8 and above).
    #[must_use]
    pub fn record_errors(&self) -> &[RecordError] {
        match self {
            BatchFault::NullKeys { errors, .. } | BatchFault::Timestamps { errors } => errors,
            BatchFault::NoBatch
            | BatchFault::Length(_)
            | BatchFault::UnknownMagic(_)
            | BatchFault::OldMagic(_)
            | BatchFault::ZstdTooEarly
            | BatchFault::SecondBatch
            | BatchFault::DamageAfter
            | BatchFault::BaseOffset(_)
            | BatchFault::Crc
            | BatchFault::UnknownCodec(_)
            | BatchFault::Count
            | BatchFault::Sequence
            | BatchFault::Control
            | BatchFault::Undecodable
            | BatchFault::DecompressedTooLarge
            | BatchFault::Records(_)
            | BatchFault::InnerOffset
            | BatchFault::MessageTooLarge
            | BatchFault::SegmentTooSmall => &[],
        }
    }

    /// Whether this fault comes before NOT_LEADER_OR_FOLLOWER, because Kafka finds it in the request handler. An unknown topic
    /// comes before both.
    #[must_use]
    pub fn outranks_leadership(&self) -> bool {
        match self {
            BatchFault::NoBatch
            | BatchFault::Length(_)
            | BatchFault::UnknownMagic(_)
            | BatchFault::OldMagic(_)
            | BatchFault::ZstdTooEarly
            | BatchFault::SecondBatch
            | BatchFault::DamageAfter => true,
            BatchFault::BaseOffset(_)
            | BatchFault::Crc
            | BatchFault::UnknownCodec(_)
            | BatchFault::Count
            | BatchFault::Sequence
            | BatchFault::Control
            | BatchFault::Undecodable
            | BatchFault::DecompressedTooLarge
            | BatchFault::Records(_)
            | BatchFault::InnerOffset
            | BatchFault::MessageTooLarge
            | BatchFault::SegmentTooSmall
            | BatchFault::NullKeys { .. }
            | BatchFault::Timestamps { .. } => false,
        }
    }

    /// Whether the check may have to decompress the body to find this fault.
    #[must_use]
    pub fn follows_decompression(&self) -> bool {
        match self {
            BatchFault::Undecodable | BatchFault::DecompressedTooLarge | BatchFault::Records(_) | BatchFault::InnerOffset => true,
            BatchFault::NoBatch
            | BatchFault::Length(_)
            | BatchFault::UnknownMagic(_)
            | BatchFault::OldMagic(_)
            | BatchFault::ZstdTooEarly
            | BatchFault::SecondBatch
            | BatchFault::DamageAfter
            | BatchFault::BaseOffset(_)
            | BatchFault::Crc
            | BatchFault::UnknownCodec(_)
            | BatchFault::Count
            | BatchFault::Sequence
            | BatchFault::Control
            | BatchFault::MessageTooLarge
            | BatchFault::SegmentTooSmall
            | BatchFault::NullKeys { .. }
            | BatchFault::Timestamps { .. } => false,
        }
    }

    /// Whether the response has the log start offset. Otherwise it has -1.
    #[must_use]
    pub fn tells_log_start(&self) -> bool {
        match self {
            BatchFault::BaseOffset(_)
            | BatchFault::UnknownCodec(_)
            | BatchFault::Count
            | BatchFault::Sequence
            | BatchFault::Control
            | BatchFault::Undecodable
            | BatchFault::DecompressedTooLarge
            | BatchFault::Records(_)
            | BatchFault::InnerOffset
            | BatchFault::NullKeys { .. }
            | BatchFault::Timestamps { .. } => true,
            BatchFault::NoBatch
            | BatchFault::Length(_)
            | BatchFault::UnknownMagic(_)
            | BatchFault::OldMagic(_)
            | BatchFault::ZstdTooEarly
            | BatchFault::SecondBatch
            | BatchFault::DamageAfter
            | BatchFault::Crc
            | BatchFault::MessageTooLarge
            | BatchFault::SegmentTooSmall => false,
        }
    }
}

impl RecordError {
    fn to_text(&self) -> String {
        format!("RecordError(batchIndex={}, message='{}')", self.batch_index, self.message)
    }
}

#[cfg(test)]
#[path = "check_tests.rs"]
mod tests;
