//! Finds a record by its timestamp, for ListOffsets. The search runs outside the broker's main loop, because it decompresses
//! batches.
//!
//! The search works on batches that the broker has already read, and knows neither logs nor leaders. The caller checks the result
//! against the log's present state. Source: Kafka `FileRecords.searchForTimestamp`, KIP-79, KIP-734.

use super::replica_log::RecordRun;
use crate::ids::{LeaderEpoch, Offset};
use crate::limits::DECOMPRESSED_BYTES_MAX;
use crate::record::{BatchHeader, Records, decompress_body};
use bytes::{Bytes, BytesMut};
use std::cmp::Reverse;

/// The record that the client asks for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Sought {
    /// The first record at or after this time, in milliseconds.
    AtOrAfter(i64),
    /// The first record with the greatest timestamp.
    Newest,
}

/// The record that was found.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TimedRecord {
    /// Its offset.
    pub offset: Offset,
    /// Its timestamp in milliseconds.
    pub timestamp: i64,
    /// The leader epoch of its batch.
    pub epoch: LeaderEpoch,
}

impl TimedRecord {
    /// Whether this record is newer than `other`. Of two with the same timestamp, the first one in the log wins, as in Kafka.
    #[must_use]
    pub fn is_newer_than(&self, other: &TimedRecord) -> bool {
        (self.timestamp, other.offset) > (other.timestamp, self.offset)
    }
}

/// A search through a run of batches.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TimeSearch {
    /// The batches.
    pub run: RecordRun,
    /// The record that the client asks for.
    pub sought: Sought,
    /// Ignores records before this offset, because the log may start within a batch.
    pub from: Offset,
    /// Bound for the bytes that the search may read and decompress.
    pub bytes_left: usize,
}

/// How a search ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SearchEnd {
    /// The first record at or after the time.
    Found(TimedRecord),
    /// The run has no such record. It ends at this offset.
    Passed(Offset),
    /// The newest record of the run, if any has a timestamp, and the offset where the run ends.
    Newest(Option<TimedRecord>, Offset),
    /// The bound was reached.
    TooFewBytes,
}

/// The result of a search.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TimeSearched {
    /// How it ended.
    pub end: SearchEnd,
    /// How many bytes are left of the bound.
    pub bytes_left: usize,
}

impl TimeSearch {
    /// Performs the search. Needs memory for one decompressed batch, at most [`DECOMPRESSED_BYTES_MAX`].
    #[must_use]
    pub fn search(self) -> TimeSearched {
        let bytes = joined(&self.run);
        let mut bytes_left = self.bytes_left.saturating_sub(bytes.len());
        let mut batches = Vec::new();
        let (mut rest, mut run_end) = (bytes.as_ref(), self.from);
        while let Ok(header) = BatchHeader::parse(rest) {
            let Some((batch, after)) = rest.split_at_checked(header.total_len()) else { break };
            run_end = run_end.max(header.offset_end());
            batches.push((header, batch));
            rest = after;
        }
        let found = match self.sought {
            Sought::AtOrAfter(time) => {
                self.first_at(time, &batches, &mut bytes_left).map(|it| it.map_or(SearchEnd::Passed(run_end), SearchEnd::Found))
            }
            Sought::Newest => self.newest(batches, &mut bytes_left).map(|newest| SearchEnd::Newest(newest, run_end)),
        };
        TimeSearched { end: found.unwrap_or(SearchEnd::TooFewBytes), bytes_left }
    }

    /// The first record at or after `time`.
    fn first_at(
        &self,
        time: i64,
        batches: &[(BatchHeader, &[u8])],
        bytes_left: &mut usize,
    ) -> Result<Option<TimedRecord>, TooFew> {
        for (header, batch) in batches {
            if *bytes_left == 0 {
                return Err(TooFew);
            }
            let mut found = None;
            if header.max_timestamp >= time {
                self.each_record(header, batch, bytes_left, |record| {
                    if record.timestamp >= time {
                        found = Some(record);
                    }
                    found.is_none()
                });
            }
            if found.is_some() {
                return Ok(found);
            }
        }
        Ok(None)
    }

    /// The newest record. Decompresses a batch only if its header promises a newer record than the best one so far.
    fn newest(&self, mut batches: Vec<(BatchHeader, &[u8])>, bytes_left: &mut usize) -> Result<Option<TimedRecord>, TooFew> {
        batches.sort_by_key(|(header, _)| (Reverse(header.max_timestamp), header.base_offset));
        let mut newest: Option<TimedRecord> = None;
        for (header, batch) in batches {
            let (timestamp, offset) = (header.max_timestamp, header.base_offset.max(self.from));
            let promise = TimedRecord { timestamp, offset, epoch: header.partition_leader_epoch };
            if timestamp < 0 || newest.is_some_and(|newest| !promise.is_newer_than(&newest)) {
                break;
            }
            if *bytes_left == 0 {
                return Err(TooFew);
            }
            self.each_record(&header, batch, bytes_left, |record| {
                if record.timestamp >= 0 && newest.is_none_or(|newest| record.is_newer_than(&newest)) {
                    newest = Some(record);
                }
                true
            });
        }
        Ok(newest)
    }

    /// Calls `each` for the records of a batch until it returns false. Takes decompressed bytes from `bytes_left`.
    fn each_record(&self, header: &BatchHeader, batch: &[u8], bytes_left: &mut usize, mut each: impl FnMut(TimedRecord) -> bool) {
        let epoch = header.partition_leader_epoch;
        if header.is_log_append_time() {
            each(TimedRecord { offset: header.base_offset.max(self.from), timestamp: header.max_timestamp, epoch });
            return;
        }
        let body = header
            .codec()
            .ok()
            .and_then(|codec| decompress_body(codec, &batch[BatchHeader::SIZE..], DECOMPRESSED_BYTES_MAX).ok());
        let Some(body) = body else { return };
        *bytes_left = bytes_left.saturating_sub(body.len());
        for record in Records::new(&body, header.record_count) {
            let Ok(record) = record else { return };
            let timestamp = header.base_timestamp.wrapping_add(record.timestamp_delta);
            let offset = Offset(header.base_offset.0 + i64::from(record.offset_delta));
            if offset >= self.from && !each(TimedRecord { offset, timestamp, epoch }) {
                return;
            }
        }
    }
}

/// The bound was reached.
#[derive(Debug)]
struct TooFew;

fn joined(run: &RecordRun) -> Bytes {
    if let [one] = run.slices.as_slice() {
        return one.clone();
    }
    let mut whole = BytesMut::with_capacity(run.bytes);
    for slice in &run.slices {
        whole.extend_from_slice(slice);
    }
    whole.freeze()
}
