//! [`Cursor`]: reads one partition piece by piece for a search in the console. It keeps the matching records until the search
//! merges them with those of other partitions.
//!
//! Kafka's protocol reads only forwards. To show the newest records first, the cursor reads a range of offsets (a window), then
//! the window before that one, and so on. Windows start small, and grow until each fills about one Fetch response.

use super::hit::Hit;
use super::limits::{FETCH_BYTES_FIRST, FETCH_BYTES_MAX};
use super::output::End;
use super::query::Order;
use super::scan::{Catch, Scan};
use crate::client::{Client, Piece, RangeReader};
use std::collections::VecDeque;
use std::ops::Range;

/// Each read may be so many times larger than the one before.
const GROWTH: u64 = 4;

/// One partition of a search.
#[derive(Debug)]
pub struct Cursor {
    pub partition: i32,
    order: Order,
    /// The offsets that it has not read.
    unread: Range<i64>,
    /// In the order of the search.
    pub hits: VecDeque<Hit>,
    /// The timestamp of the record at which it stands.
    time: Option<i64>,
    /// The matches that the next read may keep, and the offsets of the next window.
    reach: u64,
    fetch_bytes: usize,
}

impl Cursor {
    /// A cursor whose first read is for about `reach` records.
    pub fn new(partition: i32, order: Order, unread: Range<i64>, reach: u64) -> Cursor {
        Cursor { partition, order, unread, hits: VecDeque::new(), time: None, reach, fetch_bytes: FETCH_BYTES_FIRST }
    }

    /// The search serves the cursor with the greatest rank next. `None` if it has finished.
    pub fn rank(&self) -> Option<(i64, bool)> {
        let time = self.hits.front().map(|hit| hit.timestamp).or(self.time);
        // `!time` reverses the order, and can't overflow.
        let urgency = time.map_or(i64::MAX, |time| if self.order == Order::NewestFirst { time } else { !time });
        (!self.hits.is_empty() || !self.unread.is_empty()).then_some((urgency, !self.hits.is_empty()))
    }

    /// The border between the offsets that the search has dealt with and the others.
    pub fn position(&self) -> i64 {
        match self.order {
            Order::OldestFirst => self.hits.front().map_or(self.unread.start, |hit| hit.offset),
            Order::NewestFirst => self.hits.front().map_or(self.unread.end, |hit| hit.offset + 1),
        }
    }

    /// Reads the next piece, and keeps at most `wanted` matches of it. The cursor holds no matches before.
    pub fn read(&mut self, client: &mut Client, source: &mut RangeReader, scan: &mut Scan<'_>, wanted: u64) -> Result<(), End> {
        let (mut catch, before) = (Catch::new(self.order, wanted.min(self.reach)), self.unread_count());
        match self.order {
            Order::OldestFirst => {
                let Range { start, end } = self.unread;
                self.unread.start = match self.fetch(client, source, scan, start)? {
                    Piece::Batches(fetched) => scan.batches(*fetched, start..end, &mut catch)?,
                    Piece::NothingBefore(offset) => offset.min(end),
                };
                self.time = catch.times.map(|(_, last)| last).or(self.time);
                self.reach = self.reach.saturating_mul(GROWTH);
                self.hits = catch.hits.into_iter().map(|(hit, _)| hit).collect();
            }
            Order::NewestFirst => {
                self.window(client, source, scan, &mut catch)?;
                self.hits = catch.hits.into_iter().rev().map(|(hit, _)| hit).collect();
            }
        }
        scan.progress.done += before - self.unread_count();
        Ok(())
    }

    fn window(
        &mut self,
        client: &mut Client,
        source: &mut RangeReader,
        scan: &mut Scan<'_>,
        catch: &mut Catch,
    ) -> Result<(), End> {
        let (end, tally) = (self.unread.end, scan.progress.tally);
        let mut start = end.saturating_sub_unsigned(self.reach).max(self.unread.start);
        let (mut next, mut bytes, mut offsets) = (start, 0u64, 0u64);
        while next < end {
            let fetched = match self.fetch(client, source, scan, next)? {
                Piece::Batches(fetched) => *fetched,
                Piece::NothingBefore(offset) => {
                    next = offset;
                    continue;
                }
            };
            // The window takes its first batch whole. Otherwise the next window would fetch and decompress it again.
            if next == start
                && let Some(header) = fetched.headers().next()
            {
                start = header.base_offset.0.clamp(self.unread.start, start);
                next = start;
            }
            for header in fetched.headers().take_while(|header| header.base_offset.0 < end) {
                bytes += header.total_len() as u64;
                offsets += header.offset_end().0.abs_diff(header.base_offset.0);
            }
            next = scan.batches(fetched, next..end, catch)?;
        }
        // Less than a whole fetch, because the window grows by its first batch.
        let fitting =
            (offsets.max(self.reach).saturating_mul(FETCH_BYTES_MAX as u64 * 7 / 8)).checked_div(bytes).unwrap_or(u64::MAX);
        self.reach = self.reach.saturating_mul(GROWTH).min(fitting).max(1);
        self.time = catch.times.map(|(first, _)| first).or(self.time);
        self.unread.end = start;
        if let Some((oldest, before)) = catch.hits.front().filter(|_| catch.has_dropped) {
            // A later window reads the records before this match again, and counts them.
            (self.unread.end, self.time) = (oldest.offset, Some(oldest.timestamp));
            scan.progress.tally.read -= before.read - tally.read;
            scan.progress.tally.failed -= before.failed - tally.failed;
        }
        Ok(())
    }

    fn fetch(&mut self, client: &mut Client, source: &mut RangeReader, scan: &mut Scan<'_>, offset: i64) -> Result<Piece, End> {
        let piece = source.read(client, self.partition, offset..self.unread.end, self.fetch_bytes, || scan.look())?;
        self.fetch_bytes = (self.fetch_bytes * GROWTH as usize).min(FETCH_BYTES_MAX);
        Ok(piece)
    }

    fn unread_count(&self) -> u64 {
        self.unread.end.abs_diff(self.unread.start)
    }
}
