//! [`Scan`]: walks through fetched batches, gives each record to the filters, and keeps the matches in a [`Catch`].
//!
//! A search in the console stops soon after the browser disconnects, even if its filter is slow. To do so, it counts its work:
//! the records that it reads, their decoding and the operations of its filter. Whenever that count has grown by
//! [`WORK_BETWEEN_LOOKS`], the search checks the time and the browser's connection.

use super::decoding::Decoding;
use super::hit::{Hit, take_record};
use super::limits::{DECOMPRESSED_BYTES_MAX, PROGRESS_EVERY, WINDOW_HIT_BYTES_MAX, WORK_BETWEEN_LOOKS};
use super::output::{End, Output, Progress, Tally};
use super::pace::Pace;
use super::query::{Order, Query};
use super::sieve::Doubt;
use crate::cel::{Fault, Subject};
use crate::client::{Batch, Fetched};
use ottla_core::record::{BatchHeader, CompressionFault, decompress_body};
use std::collections::VecDeque;
use std::ops::Range;
use std::time::Instant;

/// The part of a running search that sees records.
pub struct Scan<'a> {
    pub query: Query,
    pub decoding: Decoding,
    pub progress: Progress,
    pub output: &'a mut dyn Output,
    pace: Pace,
    reported: Instant,
    work: usize,
}

/// The matches of one read of one partition, by offset. If they are too many, it keeps those that the search needs first.
#[derive(Debug)]
pub struct Catch {
    order: Order,
    hits_max: u64,
    /// Each with the search's tally before its record.
    pub hits: VecDeque<(Hit, Tally)>,
    bytes: usize,
    /// Whether it has dropped older matches.
    pub has_dropped: bool,
    /// The timestamps of the first and the last record that the filters saw.
    pub times: Option<(i64, i64)>,
}

impl Catch {
    /// A catch for at least one match.
    pub fn new(order: Order, hits_max: u64) -> Catch {
        Catch { order, hits_max, hits: VecDeque::new(), bytes: 0, has_dropped: false, times: None }
    }

    /// Keeps a match, and says whether the scan must stop.
    fn keep(&mut self, hit: Hit, before: Tally) -> bool {
        let is_full = |catch: &Catch| catch.hits.len() as u64 >= catch.hits_max || catch.bytes >= WINDOW_HIT_BYTES_MAX;
        while is_full(self)
            && let Some((oldest, _)) = self.hits.pop_front()
        {
            self.bytes -= oldest.weight();
            self.has_dropped = true;
        }
        self.bytes += hit.weight();
        self.hits.push_back((hit, before));
        self.order == Order::OldestFirst && is_full(self)
    }
}

impl<'a> Scan<'a> {
    /// A scan that has seen no record.
    pub fn new(query: Query, decoding: Decoding, progress: Progress, pace: Pace, output: &'a mut dyn Output) -> Scan<'a> {
        Scan { query, decoding, progress, output, pace, reported: Instant::now(), work: 0 }
    }

    /// Ends the search if its reader has left, and rests and reports the progress when these are due.
    pub fn look(&mut self) -> Result<(), End> {
        self.work = 0;
        self.pace.rest();
        if self.output.is_gone() {
            return Err(End::Cancelled);
        }
        if self.reported.elapsed() >= PROGRESS_EVERY {
            self.output.progress(&self.progress)?;
            self.reported = Instant::now();
        }
        Ok(())
    }

    /// Sends a match.
    pub fn send(&mut self, hit: Hit) -> Result<(), End> {
        self.progress.matched += 1;
        self.output.hit(hit, &mut self.decoding)?;
        self.worked(0)
    }

    /// Scans the records of an answer that lie in the range, and returns the first offset that it has not passed.
    pub fn batches(&mut self, mut fetched: Fetched, range: Range<i64>, catch: &mut Catch) -> Result<i64, End> {
        let (partition, mut next) = (fetched.at.partition, range.start);
        while next < range.end
            && let Some(Batch { header, body, is_hidden }) = fetched.next_batch()?
        {
            self.progress.at = Some((partition, header.base_offset.0));
            let shows_markers = !self.query.is_committed && self.query.sieve.is_open();
            if (!is_hidden || header.is_control() && shows_markers)
                && let Some(stop) = self.batch(partition, &header, &body, next..range.end, catch)?
            {
                return Ok(stop);
            }
            next = next.max(header.offset_end().0);
        }
        Ok(next.min(range.end))
    }

    /// Returns the next offset if the catch is full.
    fn batch(
        &mut self,
        partition: i32,
        header: &BatchHeader,
        body: &[u8],
        range: Range<i64>,
        catch: &mut Catch,
    ) -> Result<Option<i64>, End> {
        let codec = header.codec().map_err(|_| CompressionFault::Undecodable);
        let body = match codec.and_then(|codec| decompress_body(codec, body, DECOMPRESSED_BYTES_MAX)) {
            Ok(body) => body,
            Err(fault) => {
                let too_large = format!("has more than {} MiB after decompression", DECOMPRESSED_BYTES_MAX >> 20);
                self.skip(
                    partition,
                    header,
                    if fault == CompressionFault::TooLarge { &too_large } else { "can't be decompressed" },
                );
                return self.look().map(|()| None);
            }
        };
        self.worked(body.len() / 64)?;
        let mut rest = &body[..];
        for _ in 0..header.record_count {
            let Some((record, bytes)) = take_record(&mut rest) else {
                self.skip(partition, header, "is malformed");
                break;
            };
            let offset = header.base_offset.0.saturating_add(record.offset_delta.into());
            if offset >= range.end {
                break;
            } else if offset < range.start {
                continue;
            }
            let created = header.base_timestamp.saturating_add(record.timestamp_delta);
            let timestamp = if header.is_log_append_time() { header.max_timestamp } else { created };
            catch.times = Some((catch.times.map_or(timestamp, |(first, _)| first), timestamp));
            let before = self.progress.tally;
            if self.passes(&Subject {
                key: record.key,
                value: record.value,
                headers: record.headers,
                partition,
                offset,
                timestamp,
            })? {
                let marker = header.is_control().then(|| if record.key == Some(&[0, 0, 0, 1]) { "commit" } else { "abort" });
                let hit = Hit { partition, offset, timestamp, marker, is_live: self.progress.is_live, bytes: bytes.to_vec() };
                if catch.keep(hit, before) {
                    return Ok(Some(offset + 1));
                }
            }
        }
        Ok(None)
    }

    fn passes(&mut self, subject: &Subject<'_>) -> Result<bool, End> {
        let (verdict, steps) = self.query.sieve.judge(subject, &mut self.decoding);
        self.progress.tally.read += 1;
        self.worked(1 + steps)?;
        verdict.or_else(|doubt| {
            let sieve = &self.query.sieve;
            let sentence =
                || format!("At offset {} of partition {}, {}.", subject.offset, subject.partition, sieve.explain(&doubt));
            if doubt == Doubt::Expression(Fault::Budget) {
                return Err(End::Budget(sentence()));
            }
            self.progress.tally.failed += 1;
            self.progress.failure.get_or_insert_with(sentence);
            Ok(false)
        })
    }

    fn worked(&mut self, work: usize) -> Result<(), End> {
        self.work += work + self.decoding.take_work();
        if self.work >= WORK_BETWEEN_LOOKS { self.look() } else { Ok(()) }
    }

    fn skip(&mut self, partition: i32, header: &BatchHeader, why: &str) {
        let (first, last) = (header.base_offset.0, header.offset_last().0);
        self.progress.gap(format!("The search skips offsets {first} to {last} of partition {partition}: their batch {why}."));
    }
}
