//! Builds *dead letters*: the records that tell a dead-letter topic which records a share group has given up, and why.
//!
//! A letter whose copy is impossible goes without it, and says why in a further header. Only an unreadable log makes it wait.
//!
//! Source: KIP-1191 for the headers and the two messages, which applications compare. Unlike Kafka, a copy keeps the record's own
//! headers.

use super::Cause;
use super::read_ahead::{ReadAhead, ReadBatch};
use crate::limits::DEAD_LETTER_SOURCE_BYTES_MAX;
use crate::record::{BatchBuilder, BatchHeader, Draft, Record, Records, decompress_body};
use core::iter::Peekable;

const PREFIX: &[u8] = b"__dlq.errors.";
/// A batch of letters with so many bytes takes no further one.
const BATCH_BYTES_TARGET: usize = 256 * 1024;
/// The most bytes of the numbers in a record, and in one of its headers.
const RECORD_OVERHEAD: usize = 32;
const HEADER_OVERHEAD: usize = 10;
const DELETED: &str = "The record is no longer in its topic.";
const TOO_LARGE: &str = "The record or its batch is too large.";

/// Offset, delivery count and cause.
type Dead = (i64, u8, Cause);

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
    pub(crate) batch: BatchBuilder,
    /// The offsets that are settled once the batch is committed.
    pub(crate) offsets: Vec<i64>,
}

impl DeadLetters<'_> {
    /// Adds letters for the first of these records, as far as they are before `log_start` or in `read`, and fit.
    pub(crate) fn fill(&mut self, dead: impl Iterator<Item = Dead>, log_start: i64, read: &ReadAhead) {
        let mut dead = dead.filter(|(offset, ..)| *offset < log_start || read.offsets.contains(offset)).peekable();
        let mut unpacked = 0;
        while let Some(next) = dead.peek().copied().filter(|_| unpacked < DEAD_LETTER_SOURCE_BYTES_MAX) {
            let source = read.after(next.0).first().filter(|batch| batch.offsets.start <= next.0 && next.0 >= log_start);
            let added = match source {
                Some(batch) => self.add_from(batch, &mut dead),
                None => dead.next().and_then(|next| self.add(next, Err(DELETED))).map(|()| 0),
            };
            let Some(bytes) = added else { return };
            unpacked += bytes;
        }
    }

    /// Adds the letters for one batch. Returns its decompressed size, or `None` if no further letter fits.
    fn add_from(&mut self, batch: &ReadBatch, dead: &mut Peekable<impl Iterator<Item = Dead>>) -> Option<usize> {
        let header = BatchHeader::parse(&batch.bytes).ok()?;
        let body = decompress_body(header.codec().ok()?, &batch.bytes[BatchHeader::SIZE..], DEAD_LETTER_SOURCE_BYTES_MAX).ok();
        let mut records = Records::new(body.as_deref().unwrap_or_default(), header.record_count).flatten().peekable();
        while let Some(next) = dead.next_if(|(offset, ..)| *offset < batch.offsets.end) {
            let delta = next.0 - batch.offsets.start;
            while records.next_if(|record| i64::from(record.offset_delta) < delta).is_some() {}
            match records.next_if(|record| i64::from(record.offset_delta) == delta) {
                // Markers are locked with their neighbours, but no application has seen them.
                _ if header.is_control() => self.offsets.push(next.0),
                None if body.is_none() => self.add(next, Err(TOO_LARGE))?,
                // A group that reads its own letters would otherwise reject them for ever.
                Some(record) if self.is_own_topic && record.headers.clone().any(|(name, _)| name.starts_with(PREFIX)) => {
                    self.offsets.push(next.0)
                }
                record => self.add(next, record.ok_or(DELETED))?,
            }
        }
        Some(body.as_ref().map_or(DEAD_LETTER_SOURCE_BYTES_MAX, |body| body.len()))
    }

    /// `None` if the letter must wait for the next batch.
    fn add(&mut self, dead: Dead, source: Result<Record<'_>, &str>) -> Option<()> {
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
        let headers: Vec<_> = own.chain(origin).take(self.bytes_max / HEADER_OVERHEAD + 8).collect();
        let (key, value) = copy.as_ref().map_or((None, None), |record| (record.key, record.value));
        let parts = headers.iter().flat_map(|(name, value)| [Some(*name), *value]).chain([key, value]).flatten();
        let bytes = parts.map(<[u8]>::len).sum::<usize>() + HEADER_OVERHEAD * headers.len() + RECORD_OVERHEAD + BatchHeader::SIZE;
        if bytes > self.bytes_max && copy.is_some() {
            return self.add(dead, Err(TOO_LARGE));
        }
        if self.batch.count() > 0 && self.batch.body_bytes() + bytes > self.bytes_max.min(BATCH_BYTES_TARGET) {
            return None;
        }
        self.batch.add(&Draft { timestamp: self.timestamp, key, value, headers: &headers });
        self.offsets.push(offset);
        Some(())
    }
}
