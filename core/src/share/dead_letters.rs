//! Builds *dead letters*: the records that tell a dead-letter topic which records a share group has given up, and why.
//!
//! A letter that is too large waits. Only if its record is gone, it goes without the copy, and says so in a further header.
//!
//! Source: KIP-1191 for the headers and the two messages, which applications compare. Unlike Kafka, a copy keeps the record's own
//! headers.

use super::Cause;
use super::read_ahead::{ReadAhead, ReadBatch};
use crate::limits::{DEAD_LETTER_SOURCE_BYTES_MAX, DECOMPRESSED_BYTES_MAX, REQUEST_BYTES_MAX};
use crate::record::{BatchBuilder, BatchHeader, Codec, CompressionFault, Draft, Record, Records, decompress_body};
use core::iter::Peekable;

const PREFIX: &[u8] = b"__dlq.errors.";
/// A batch of letters with so many bytes takes no further one.
const BATCH_BYTES_TARGET: usize = 256 * 1024;
/// The most bytes of the numbers in a record, and in one of its headers.
const RECORD_OVERHEAD: usize = 32;
const HEADER_OVERHEAD: usize = 10;
const DELETED: &str = "The record is no longer in its topic.";
const UNREADABLE: &str = "The broker can't unpack the record's batch.";
/// A letter may exceed its topic's `max.message.bytes` by so much, so that the largest record still fits with its origin.
pub(crate) const ORIGIN_BYTES: usize = 1024;
/// The main loop compresses a letter of at most so many bytes to make it fit.
const PACKED_BYTES_MAX: usize = 16 * 1024 * 1024;

/// Offset, delivery count and cause.
type Dead = (i64, u8, Cause);

/// Why the next letter is not in this batch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Obstacle {
    Full,
    /// Its record is in a batch that unpacks to more than [`DEAD_LETTER_SOURCE_BYTES_MAX`].
    LargeBatch,
    /// It does not fit its topic.
    LargeLetter {
        offset: i64,
        bytes: usize,
    },
}

/// One batch for a dead-letter topic.
#[derive(Debug, Default)]
pub(crate) struct DeadLetters<'a> {
    pub(crate) group: &'a str,
    pub(crate) topic: &'a str,
    pub(crate) partition: i32,
    pub(crate) timestamp: i64,
    pub(crate) copies_records: bool,
    /// Whether the letters go to the topic of their records.
    pub(crate) is_own_topic: bool,
    /// The largest batch that the dead-letter topic takes.
    pub(crate) bytes_max: usize,
    pub(crate) may_unpack_large: bool,
    /// The bytes that were decompressed.
    pub(crate) unpacked: usize,
    pub(crate) batch: BatchBuilder,
    /// The offsets that are settled once the batch is committed.
    pub(crate) offsets: Vec<i64>,
}

impl DeadLetters<'_> {
    /// Adds letters for the first of these records, as far as they are before `log_start` or in `read`, and fit.
    pub(crate) fn fill(&mut self, dead: impl Iterator<Item = Dead>, log_start: i64, read: &ReadAhead) -> Result<(), Obstacle> {
        let mut dead = dead.filter(|(offset, ..)| *offset < log_start || read.offsets.contains(offset)).peekable();
        while let Some(next) = dead.peek().copied().filter(|_| self.unpacked < DEAD_LETTER_SOURCE_BYTES_MAX) {
            match read.after(next.0).first().filter(|batch| batch.offsets.start <= next.0 && next.0 >= log_start) {
                Some(batch) => self.add_from(batch, &mut dead)?,
                None => self.add(dead.next().unwrap_or(next), Err(DELETED))?,
            }
        }
        Ok(())
    }

    /// Adds the letters for one batch.
    fn add_from(&mut self, batch: &ReadBatch, dead: &mut Peekable<impl Iterator<Item = Dead>>) -> Result<(), Obstacle> {
        let header = BatchHeader::parse(&batch.bytes).expect("a read keeps only whole batches");
        let is_needed = self.copies_records || self.is_own_topic;
        let bytes_max = if self.may_unpack_large { DECOMPRESSED_BYTES_MAX } else { DEAD_LETTER_SOURCE_BYTES_MAX };
        let codec = header.codec().ok().filter(|_| is_needed);
        let body = match codec.map(|codec| decompress_body(codec, &batch.bytes[BatchHeader::SIZE..], bytes_max)) {
            Some(Err(CompressionFault::TooLarge)) if !self.may_unpack_large => return Err(Obstacle::LargeBatch),
            body => body.and_then(Result::ok),
        };
        self.unpacked += body.as_ref().map_or(if is_needed { bytes_max } else { 0 }, |body| body.len());
        let mut records = Records::new(body.as_deref().unwrap_or_default(), header.record_count).flatten().peekable();
        while let Some(next) = dead.next_if(|(offset, ..)| *offset < batch.offsets.end) {
            let delta = next.0 - batch.offsets.start;
            while records.next_if(|record| i64::from(record.offset_delta) < delta).is_some() {}
            match records.next_if(|record| i64::from(record.offset_delta) == delta) {
                // Markers are locked with their neighbours, but no application has seen them.
                _ if header.is_control() => self.offsets.push(next.0),
                None if body.is_none() => self.add(next, Err(UNREADABLE))?,
                // A group that reads its own letters would otherwise reject them for ever.
                Some(record) if self.is_own_topic && record.headers.clone().any(|(name, _)| name.starts_with(PREFIX)) => {
                    self.offsets.push(next.0)
                }
                record => self.add(next, record.ok_or(DELETED))?,
            }
        }
        Ok(())
    }

    fn add(&mut self, dead: Dead, source: Result<Record<'_>, &str>) -> Result<(), Obstacle> {
        let (offset, count, cause) = dead;
        let message = match cause {
            Cause::Rejected => "Offset rejected by client.",
            Cause::Exhausted => "Offset delivery count exceeded the threshold.",
        };
        let numbers = [self.partition.into(), offset, count.into()].map(|number: i64| number.to_string());
        let origin = [
            ("__dlq.errors.topic", self.topic),
            ("__dlq.errors.partition", &numbers[0]),
            ("__dlq.errors.offset", &numbers[1]),
            ("__dlq.errors.group", self.group),
            ("__dlq.errors.delivery.count", &numbers[2]),
            ("__dlq.errors.message", message),
        ];
        let skipped = source.as_ref().err().filter(|_| self.copies_records).map(|why| ("__dlq.errors.copy.skipped", *why));
        let copy = source.ok().filter(|_| self.copies_records);
        // A producer must not be able to forge the origin.
        let own = copy.iter().flat_map(|record| record.headers.clone()).filter(|(name, _)| !name.starts_with(PREFIX));
        let origin = origin.into_iter().chain(skipped).map(|(name, text)| (name.as_bytes(), Some(text.as_bytes())));
        let headers = own.chain(origin);
        let (key, value) = copy.as_ref().map_or((None, None), |record| (record.key, record.value));
        let length = |part: Option<&[u8]>| part.map_or(0, <[u8]>::len);
        let of_headers: usize = headers.clone().map(|(name, value)| HEADER_OVERHEAD + name.len() + length(value)).sum();
        let bytes = of_headers + length(key) + length(value) + RECORD_OVERHEAD + BatchHeader::SIZE;
        if self.batch.count() > 0 && self.batch.body_bytes() + bytes > self.bytes_max.min(BATCH_BYTES_TARGET) {
            return Err(Obstacle::Full);
        }
        let most = (self.bytes_max + ORIGIN_BYTES).min(REQUEST_BYTES_MAX);
        if bytes > most.max(PACKED_BYTES_MAX) {
            return Err(Obstacle::LargeLetter { offset, bytes });
        }
        let headers: Vec<_> = headers.collect();
        let draft = Draft { timestamp: self.timestamp, key, value, headers: &headers };
        if bytes <= most {
            self.batch.add(&draft);
        } else {
            // The record may have fitted its own topic only because it was compressed.
            let mut packed = BatchBuilder::new().codec(Codec::Zstd);
            packed.add(&draft);
            let bytes = packed.build().len();
            if bytes > most {
                return Err(Obstacle::LargeLetter { offset, bytes });
            }
            self.batch = packed;
        }
        self.offsets.push(offset);
        Ok(())
    }
}
