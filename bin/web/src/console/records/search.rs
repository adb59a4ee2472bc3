//! [`Search`]: reads the partitions of a topic side by side, merges their matches by time, and then follows new records.
//!
//! A search sends the matching records of one partition in the order of their offsets. To merge partitions by time, it holds a
//! record back until no other partition can have a match that comes before it. If the waiting records take too much memory, it
//! sends them sooner. It sends newly produced records as they arrive.

use super::cursor::Cursor;
use super::decoding::Decoding;
use super::hit::Hit;
use super::limits::{ANSWER_MAX, FETCH_BYTES_MAX, HELD_BYTES_MAX, OUTAGE_MAX};
use super::output::{End, Output, Progress};
use super::pace::Pace;
use super::plan;
use super::query::{Order, Query};
use super::scan::{Catch, Scan};
use crate::client::{Client, Committed, Failure, OutOfRange, RangeReader, Reader};
use crate::http::{Call, Refusal};
use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::time::{Duration, Instant};

/// The records that the first reads of all partitions are for together, at most.
const FIRST_REACH_MAX: u64 = 1000;
/// Pause of a live search that has caught up. Without it, every produce request would cause a fetch.
const LIVE_PAUSE: Duration = Duration::from_millis(25);
/// Time after which a live search asks again for partitions and their replicas.
const LIVE_REFRESH: Duration = Duration::from_secs(1);

/// A search that knows its offsets.
pub struct Search {
    query: Query,
    decoding: Decoding,
    source: RangeReader,
    progress: Progress,
    cursors: Vec<Cursor>,
    /// Stands where new records begin.
    live: Reader,
}

impl Search {
    /// Finds the offsets to read.
    pub fn start(call: &mut Call, query: Query) -> Result<Search, Refusal> {
        let mut source = RangeReader::new(query.topic.clone(), call.here().id, query.is_committed, OUTAGE_MAX);
        let mut progress = Progress::default();
        call.client().set_patience(ANSWER_MAX);
        let ranges = plan::ranges(call.client(), &mut source, &query, &mut progress)?;
        progress.total = ranges.values().fold(0, |sum, range| sum.saturating_add(range.end.abs_diff(range.start)));
        let live =
            Reader::new(OutOfRange::Fail).near(call.here().id).response_bytes(FETCH_BYTES_MAX.try_into().unwrap_or(i32::MAX));
        let mut live = if query.is_committed { live.committed_only() } else { live };
        live.assign(ranges.iter().map(|(partition, range)| (source.at(*partition), Committed::at(range.end))).collect());
        let reach = 1 + query.limit.min(FIRST_REACH_MAX) / ranges.len().max(1) as u64;
        let cursors = ranges.into_iter().map(|(partition, range)| Cursor::new(partition, query.order, range, reach)).collect();
        Ok(Search { decoding: Decoding::new(call, &query), query, source, progress, cursors, live })
    }

    /// Runs it to its end.
    pub fn run(self, pace: Pace, client: &mut Client, output: &mut dyn Output) {
        let Search { query, decoding, mut source, progress, mut cursors, mut live } = self;
        let mut scan = Scan::new(query, decoding, progress, pace, output);
        let mut steps = || {
            scan.output.progress(&scan.progress)?;
            let end = merge(client, &mut source, &mut scan, &mut cursors)?;
            if !scan.query.is_live || scan.query.order == Order::OldestFirst && scan.progress.matched == scan.query.limit {
                return Ok(end);
            }
            cursors.clear();
            follow(client, &mut source, &mut scan, &mut live)
        };
        let end = steps().unwrap_or_else(|end| end);
        let open = cursors.iter().filter(|cursor| cursor.rank().is_some());
        let next: Vec<String> = open.map(|cursor| format!("{}:{}", cursor.partition, cursor.position())).collect();
        scan.output.end(end, &scan.progress, (!next.is_empty()).then(|| next.join(",")));
    }
}

fn merge(client: &mut Client, source: &mut RangeReader, scan: &mut Scan<'_>, cursors: &mut [Cursor]) -> Result<End, End> {
    let turn = |number: usize, cursor: &Cursor| Some((cursor.rank()?, Reverse(number)));
    let mut turns: BinaryHeap<_> = cursors.iter().enumerate().filter_map(|(number, cursor)| turn(number, cursor)).collect();
    // These have had their turn for a read, but too many matches were held.
    let (mut held, mut postponed) = (0, Vec::new());
    while let Some((_, Reverse(number))) = turns.pop() {
        let (cursor, wanted) = (&mut cursors[number], scan.query.limit - scan.progress.matched);
        if wanted == 0 {
            return Ok(End::Limit);
        }
        if let Some(hit) = cursor.hits.pop_front() {
            held -= hit.weight();
            scan.send(hit)?;
        } else if held < HELD_BYTES_MAX {
            cursor.read(client, source, scan, wanted)?;
            held += cursor.hits.iter().map(Hit::weight).sum::<usize>();
        } else {
            postponed.extend(turn(number, cursor));
            continue;
        }
        turns.extend(turn(number, cursor));
        if held < HELD_BYTES_MAX {
            turns.extend(postponed.drain(..));
        }
    }
    Ok(End::RangeRead)
}

/// Sends new records. It waits through any outage, and skips no record that the log still has.
fn follow(client: &mut Client, source: &mut RangeReader, scan: &mut Scan<'_>, reader: &mut Reader) -> Result<End, End> {
    scan.progress.is_live = true;
    scan.progress.undecided.clear();
    scan.output.progress(&scan.progress)?;
    let limit = if scan.query.order == Order::OldestFirst { scan.query.limit } else { u64::MAX };
    let reads_all = scan.query.partitions.is_none() && scan.query.sieve.key.is_none();
    let (mut refreshed, mut known) = (Instant::now(), source.partitions().len());
    loop {
        scan.look()?;
        scan.decoding.retry_failures();
        if refreshed.elapsed() >= LIVE_REFRESH {
            if let Some(failure) =
                source.refresh(client).err().filter(|failure| failure.is_unknown_topic() || !failure.may_pass())
            {
                return Err(failure.into());
            }
            let added = source.partitions().skip(known).filter(|_| reads_all).map(|added| (source.at(added), Committed::at(0)));
            reader.assign(added.chain(reader.positions().clone()).collect());
            (refreshed, known) = (Instant::now(), known.max(source.partitions().len()));
        }
        let mut is_behind = false;
        for answer in reader.fetch(client) {
            match answer {
                Ok(fetched) => {
                    let (at, before, visible) = (fetched.at.clone(), fetched.offset, source.visible_end(&fetched));
                    let mut catch = Catch::new(Order::OldestFirst, limit - scan.progress.matched);
                    let next = scan.batches(fetched, before..i64::MAX, &mut catch)?;
                    reader.seek(&at, next);
                    is_behind |= before < next && next < visible;
                    catch.hits.into_iter().try_for_each(|(hit, _)| scan.send(hit))?;
                }
                Err(Failure::OutOfRange { at, offset }) => {
                    let start = source.start_after(client, at.partition, offset)?;
                    reader.seek(&at, start);
                    scan.progress.gap(format!(
                        "The broker deleted offsets {offset} to {} of partition {} before the search read them.",
                        start - 1,
                        at.partition
                    ));
                }
                Err(failure) if failure.may_pass() => {}
                Err(failure) => return Err(failure.into()),
            }
            if scan.progress.matched == limit {
                return Ok(End::Limit);
            }
        }
        if !is_behind {
            std::thread::sleep(LIVE_PAUSE);
        }
    }
}
