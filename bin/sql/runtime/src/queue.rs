//! [`Queue`]: the fetched records of one partition. Only its first batch is decompressed.

use ottla_base::limits::DECOMPRESSED_BYTES_MAX;
use ottla_base::protocol::Bytes;
use ottla_base::record::{Record, Records};
use ottla_client_core::fetch::{Batch, Fetched};
use ottla_client_core::{Failure, TopicPartition};
use std::borrow::Cow;
use std::collections::VecDeque;

/// The first record of a queue.
pub(crate) struct Head<'a> {
    pub(crate) offset: i64,
    pub(crate) timestamp: i64,
    pub(crate) record: Record<'a>,
}

#[derive(Debug)]
struct Queued {
    batch: Batch,
    /// The caller's count of responses when this batch came.
    round: u64,
}

/// Committed records in the order of their offsets: `position <= fetch_offset`.
#[derive(Debug)]
pub(crate) struct Queue {
    pub(crate) at: TopicPartition,
    /// The offset of the next record to process. Negative until the broker has named the start or the end of the log.
    pub(crate) position: i64,
    pub(crate) fetch_offset: i64,
    batches: VecDeque<Queued>,
    bytes: usize,
    /// The place of the head in the first batch, once that is decompressed.
    cursor: Option<usize>,
}

impl Queue {
    pub(crate) fn new(at: TopicPartition, position: i64) -> Queue {
        Queue { at, position, fetch_offset: position, batches: VecDeque::new(), bytes: 0, cursor: None }
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// The round in which the head came.
    pub(crate) fn round(&self) -> Option<u64> {
        self.batches.front().map(|queued| queued.round)
    }

    /// Takes the batches before `offset_end`.
    pub(crate) fn push(&mut self, mut fetched: Fetched, offset_end: i64, round: u64) -> Result<(), Failure> {
        self.fetch_offset = fetched.offset;
        if self.batches.is_empty() {
            self.position = fetched.offset;
        }
        while let Some(mut batch) = fetched.next_batch()? {
            self.fetch_offset = self.fetch_offset.max(batch.header.offset_end().0);
            if !batch.is_hidden && batch.header.record_count > 0 && batch.header.base_offset.0 < offset_end {
                // A slice would keep the whole response in memory, with the batches of all other partitions.
                batch.body = Bytes::copy_from_slice(&batch.body);
                self.bytes += batch.body.len() + size_of::<Queued>();
                self.batches.push_back(Queued { batch, round });
            }
        }
        self.open_batch()
    }

    pub(crate) fn head(&self) -> Result<Option<Head<'_>>, Failure> {
        let (Some(Queued { batch: Batch { header, body, .. }, .. }), Some(cursor)) = (self.batches.front(), self.cursor) else {
            return Ok(None);
        };
        let Some(Ok(record)) = Records::new(&body[cursor..], 1).next() else {
            let why = "a record can't be read".to_owned();
            return Err(Failure::Damaged { at: self.at.clone(), offset: header.base_offset.0, why });
        };
        let created = header.base_timestamp.saturating_add(record.timestamp_delta);
        let timestamp = if header.is_log_append_time() { header.max_timestamp } else { created };
        Ok(Some(Head { offset: header.base_offset.0.saturating_add(record.offset_delta.into()), timestamp, record }))
    }

    /// Removes the head, which has this offset.
    pub(crate) fn pop(&mut self, offset: i64) -> Result<(), Failure> {
        self.position = offset.saturating_add(1);
        self.advance();
        if self.cursor.is_some() { Ok(()) } else { self.open_batch() }
    }

    fn advance(&mut self) {
        let (Some(Queued { batch, .. }), Some(cursor)) = (self.batches.front(), &mut self.cursor) else { return };
        *cursor += record_bytes(&batch.body[*cursor..]);
        if *cursor >= batch.body.len() {
            self.bytes -= batch.body.len() + size_of::<Queued>();
            self.batches.pop_front();
            self.cursor = None;
        }
    }

    /// Puts the cursor at the first record from `position` on. A batch may begin before the offset that was asked for.
    fn open_batch(&mut self) -> Result<(), Failure> {
        while let Some(Queued { batch, .. }) = self.batches.front_mut() {
            if self.cursor.is_none() {
                if let Cow::Owned(body) = batch.decompress(&self.at, DECOMPRESSED_BYTES_MAX)? {
                    self.bytes = self.bytes - batch.body.len() + body.len();
                    batch.body = body.into();
                }
                self.cursor = Some(0);
            }
            if self.head()?.is_some_and(|head| head.offset >= self.position) {
                return Ok(());
            }
            self.advance();
        }
        self.position = self.fetch_offset;
        Ok(())
    }
}

/// The size of a valid record, with the zigzag varint that gives its length.
fn record_bytes(record: &[u8]) -> usize {
    let digits = record.iter().take(4).take_while(|byte| **byte >= 0x80).count() + 1;
    let zigzag = record.iter().take(digits).rev().fold(0u32, |high, byte| high << 7 | u32::from(byte & 0x7F));
    digits + (zigzag >> 1) as usize
}
