//! Checks that depend on topic settings. The leader applies them right before it appends a batch.
//!
//! [`CheckedBatch::apply_topic_rules`] refuses a batch or corrects it:
//! - On a CreateTime topic, it replaces a wrong max timestamp by the true one. On a LogAppendTime topic, it writes the time of
//!   the append.
//! - It recompresses the body if the topic's `compression.type` requires another codec. Usually the network layer has already
//!   done that (`recoding`).
//!
//! The leader computes the CRC of a batch again only if it changes the batch's timestamp fields or its compression.
//!
//! The leader checks a batch in this order: `max.message.bytes`, the key (on a compacted topic) and timestamp of each record, and
//! `segment.bytes`. If a batch has both invalid timestamps and missing keys, the producer gets INVALID_TIMESTAMP. Source:
//! observed answers of Kafka 4.3.1; KIP-32, KIP-937 (timestamp bounds), KIP-467.

use super::batch::{BatchHeader, Codec, crc_of, set_max_timestamp, stamp_log_append_time};
use super::check::{BatchFault, CheckedBatch, RecordError, timestamp_of};
use super::compression::{compress_at, decompress_body};
use super::recoding::CodecRule;
use super::schema_rule::SchemaRule;
use super::walker::{Record, Records};
use crate::limits::REQUEST_BYTES_MAX;
use crate::time::WallTime;
use bytes::BytesMut;
use core::fmt::Display;

/// Bound for the errors of single records in a response; the rest is only counted. Otherwise a small frame with many tiny records
/// would get a response many times its size.
const RECORD_ERRORS_MAX: usize = 1000;

/// `message.timestamp.type`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TimestampKind {
    /// Records keep the timestamps of their producer.
    CreateTime,
    /// The broker writes one timestamp for the whole batch.
    LogAppendTime,
}

/// The topic settings that apply to a batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TopicRules {
    /// `max.message.bytes`: bound for the size of a batch.
    pub message_bytes_max: usize,
    /// `segment.bytes`.
    pub segment_bytes: usize,
    /// `message.timestamp.type`.
    pub timestamps: TimestampKind,
    /// `message.timestamp.before.max.ms`.
    pub before_ms_max: i64,
    /// `message.timestamp.after.max.ms`.
    pub after_ms_max: i64,
    /// Whether `cleanup.policy` contains `compact`, so that records need keys.
    pub is_compacted: bool,
    /// `compression.type`. `None` means `producer`: the broker stores batches as the producer sent them.
    pub codec: Option<Codec>,
    /// `compression.gzip.level` or `compression.zstd.level`. `None` means the codec's default.
    pub level: Option<i32>,
    /// `confluent.key.schema.validation` and `confluent.value.schema.validation`.
    pub schemas: SchemaRule,
}

impl TopicRules {
    /// What connections must know to recompress batches early. `None` if the broker stores them as the producer sent them.
    #[must_use]
    pub fn codec_rule(&self) -> Option<CodecRule> {
        Some(CodecRule { codec: self.codec?, level: self.level, message_bytes_max: self.message_bytes_max })
    }
}

impl Default for TopicRules {
    /// Kafka 4.3's defaults.
    fn default() -> TopicRules {
        TopicRules {
            message_bytes_max: 1_048_588,
            segment_bytes: 1_073_741_824,
            timestamps: TimestampKind::CreateTime,
            before_ms_max: i64::MAX,
            after_ms_max: 3_600_000,
            is_compacted: false,
            codec: None,
            level: None,
            schemas: SchemaRule::default(),
        }
    }
}

impl CheckedBatch {
    /// Applies the topic's settings. `place` names the partition in error messages (`orders-0`). Returns the time of the append
    /// on a LogAppendTime topic, which Produce answers as `log_append_time_ms`.
    ///
    /// # Errors
    /// The fault for the client. The leader must not append the batch.
    pub fn apply_topic_rules(
        &mut self,
        rules: &TopicRules,
        now: WallTime,
        place: &dyn Display,
    ) -> Result<Option<WallTime>, BatchFault> {
        // No log takes a larger batch, whatever its topic allows. A batch can grow that far when it loses its compression.
        let bytes_max = rules.message_bytes_max.min(REQUEST_BYTES_MAX);
        let bytes_sent = self.recoded.map_or(self.bytes.len(), |recoded| recoded.bytes_sent);
        if bytes_sent > bytes_max {
            return Err(BatchFault::MessageTooLarge);
        }
        if self.breaks(rules, now) {
            return Err(self.explain(rules, now, place));
        }
        if let Some(codec) = rules.codec
            && codec != self.codec()
        {
            if self.recoded.is_some_and(|recoded| recoded.codec == codec && recoded.bytes > bytes_max) {
                return Err(BatchFault::MessageTooLarge);
            }
            // Rare: the connection has usually done this, unless the setting has just changed.
            let other = self.compressed_anew(codec, rules.level);
            self.replace(other);
        }
        if self.bytes.len() > bytes_max {
            return Err(BatchFault::MessageTooLarge);
        }
        if self.bytes.len() > rules.segment_bytes {
            return Err(BatchFault::SegmentTooSmall);
        }
        match rules.timestamps {
            TimestampKind::LogAppendTime => {
                stamp_log_append_time(&mut self.bytes, now.0);
                self.reparse();
                Ok(Some(now))
            }
            TimestampKind::CreateTime => {
                if self.header.is_log_append_time() || self.header.max_timestamp != self.facts.timestamp_highest {
                    set_max_timestamp(&mut self.bytes, self.facts.timestamp_highest);
                    self.reparse();
                }
                Ok(None)
            }
        }
    }

    /// Whether any record breaks a rule. Needs only the collected facts.
    fn breaks(&self, rules: &TopicRules, now: WallTime) -> bool {
        let is_keyless = rules.is_compacted && self.facts.null_key_first.is_some();
        let is_late_or_early = match rules.timestamps {
            TimestampKind::LogAppendTime => self.header.is_log_append_time(),
            TimestampKind::CreateTime => {
                is_outside(self.facts.timestamp_highest, rules, now)
                    || self.facts.timestamp_lowest.is_some_and(|lowest| is_outside(lowest, rules, now))
            }
        };
        is_keyless || is_late_or_early
    }

    /// Reads the records again to find those that break a rule.
    fn explain(&self, rules: &TopicRules, now: WallTime, place: &dyn Display) -> BatchFault {
        let body = decompress_body(self.codec(), &self.bytes[BatchHeader::SIZE..], self.facts.decompressed_bytes)
            .expect("the body was decompressed to this size by the check");
        let mut errors = Vec::new();
        let mut total = 0;
        let mut has_timestamp_error = false;
        for (position, record) in (0i32..).zip(Records::new(&body, self.header.record_count)) {
            let record = record.expect("the records were walked by the check");
            let message = if rules.is_compacted && record.key.is_none() {
                format!("Compacted topic cannot accept message without key in topic partition {place}")
            } else if let Some(message) = self.timestamp_error(rules, now, &record) {
                has_timestamp_error = true;
                message
            } else {
                continue;
            };
            total += 1;
            if errors.len() < RECORD_ERRORS_MAX {
                errors.push(RecordError { batch_index: position, message });
            }
        }
        if has_timestamp_error { BatchFault::Timestamps { errors } } else { BatchFault::NullKeys { total, errors } }
    }

    fn timestamp_error(&self, rules: &TopicRules, now: WallTime, record: &Record<'_>) -> Option<String> {
        let timestamp = timestamp_of(&self.header, record);
        let offset = self.header.base_offset.0.wrapping_add(i64::from(record.offset_delta));
        match rules.timestamps {
            TimestampKind::LogAppendTime => self.header.is_log_append_time().then(|| {
                let sizes = [record.key, record.value].map(|part| part.map_or(0, <[u8]>::len));
                format!(
                    "Invalid timestamp type in message DefaultRecord(offset={offset}, timestamp={timestamp}, key={} bytes, value={} bytes). \
                     Producer should not set timestamp type to LogAppendTime.",
                    sizes[0], sizes[1]
                )
            }),
            TimestampKind::CreateTime => is_outside(timestamp, rules, now).then(|| {
                let (low, high) = (now.0.saturating_sub(rules.before_ms_max), now.0.saturating_add(rules.after_ms_max));
                format!(
                    "Timestamp {timestamp} of message with offset {offset} is out of range. The timestamp should be within [{low}, {high}]"
                )
            }),
        }
    }

    /// The same records, compressed with another codec.
    pub(super) fn compressed_anew(&self, codec: Codec, level: Option<i32>) -> BytesMut {
        let body = decompress_body(self.codec(), &self.bytes[BatchHeader::SIZE..], self.facts.decompressed_bytes)
            .expect("the body was decompressed to this size by the check");
        let body = compress_at(codec, level, &body);
        let mut header = self.header;
        header.attributes = (header.attributes & !0b111) | codec.bits();
        header.batch_length =
            i32::try_from(BatchHeader::SIZE - BatchHeader::PREFIX + body.len()).expect("bodies are bounded far below 2 GiB");
        let mut bytes = BytesMut::with_capacity(BatchHeader::SIZE + body.len());
        bytes.extend_from_slice(&header.to_bytes());
        bytes.extend_from_slice(&body);
        let crc = crc_of(&bytes);
        bytes[17..21].copy_from_slice(&crc.to_be_bytes());
        bytes
    }

    /// Replaces the bytes by others with the same records.
    pub(super) fn replace(&mut self, bytes: BytesMut) {
        self.bytes = bytes;
        self.reparse();
    }

    fn reparse(&mut self) {
        self.header = BatchHeader::parse(&self.bytes).expect("our own changes leave a header");
    }
}

fn is_outside(timestamp: i64, rules: &TopicRules, now: WallTime) -> bool {
    timestamp != -1
        && (now.0.saturating_sub(timestamp) > rules.before_ms_max || timestamp.saturating_sub(now.0) > rules.after_ms_max)
}
