//! [`Search`]: reads the partitions of a topic side by side, merges their matches by time, and then follows new records.
//!
//! A search sends the matching records of one partition in the order of their offsets. To merge partitions by time, it holds a
//! record back until no other partition can have a match that comes before it. If the waiting records take too much memory, it
//! sends them sooner. It sends newly produced records as they arrive.

use super::cursor::Cursor;
use super::decoding::Decoding;
use super::hit::Hit;
use super::limits::{ANSWER_MAX, FETCH_BYTES_MAX, HELD_BYTES_MAX};
use super::output::{End, Output, Progress};
use super::pace::Pace;
use super::plan::{self, Offsets};
use super::query::{Order, Query};
use super::scan::{Catch, Scan};
use super::source::{Replica, Source};
use crate::client::Client;
use crate::http::{Call, Refusal};
use ottla_core::protocol::ErrorCode;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};
use std::time::{Duration, Instant};

/// The records that the first reads of all partitions are for together, at most.
const FIRST_REACH_MAX: u64 = 1000;
/// How long all brokers together may wait for new records. They wait one after the other.
const LIVE_WAIT_MS: usize = 200;
/// Pause of a live search that has caught up. Without it, every produce request would cause a fetch.
const LIVE_PAUSE: Duration = Duration::from_millis(25);
/// Time after which a live search asks again for partitions and their replicas.
const LIVE_REFRESH: Duration = Duration::from_secs(1);

/// A search that knows its offsets.
pub struct Search {
    query: Query,
    decoding: Decoding,
    source: Source,
    progress: Progress,
    cursors: Vec<Cursor>,
    /// Where new records begin.
    ends: Offsets,
}

impl Search {
    /// Finds the offsets to read.
    pub fn start(call: &mut Call, query: Query) -> Result<Search, Refusal> {
        let (mut source, mut progress) = (Source::new(&query, call.here().id), Progress::default());
        call.client().set_patience(ANSWER_MAX);
        let ranges = plan::ranges(call.client(), &mut source, &query, &mut progress)?;
        progress.total = ranges.values().fold(0, |sum, range| sum.saturating_add(range.end.abs_diff(range.start)));
        let ends = ranges.iter().map(|(partition, range)| (*partition, range.end)).collect();
        let reach = 1 + query.limit.min(FIRST_REACH_MAX) / ranges.len().max(1) as u64;
        let cursors = ranges.into_iter().map(|(partition, range)| Cursor::new(partition, query.order, range, reach)).collect();
        Ok(Search { decoding: Decoding::new(call, &query), query, source, progress, cursors, ends })
    }

    /// Runs it to its end.
    pub fn run(self, pace: Pace, client: &mut Client, output: &mut dyn Output) {
        let Search { query, decoding, mut source, progress, mut cursors, ends } = self;
        let mut scan = Scan::new(query, decoding, progress, pace, output);
        let mut steps = || {
            scan.output.progress(&scan.progress)?;
            let end = merge(client, &mut source, &mut scan, &mut cursors)?;
            if !scan.query.is_live || scan.query.order == Order::OldestFirst && scan.progress.matched == scan.query.limit {
                return Ok(end);
            }
            cursors.clear();
            follow(client, &mut source, &mut scan, ends.clone())
        };
        let end = steps().unwrap_or_else(|end| end);
        let open = cursors.iter().filter(|cursor| cursor.rank().is_some());
        let next: Vec<String> = open.map(|cursor| format!("{}:{}", cursor.partition, cursor.position())).collect();
        scan.output.end(end, &scan.progress, (!next.is_empty()).then(|| next.join(",")));
    }
}

fn merge(client: &mut Client, source: &mut Source, scan: &mut Scan<'_>, cursors: &mut [Cursor]) -> Result<End, End> {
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
fn follow(client: &mut Client, source: &mut Source, scan: &mut Scan<'_>, mut positions: Offsets) -> Result<End, End> {
    scan.progress.is_live = true;
    scan.progress.undecided.clear();
    scan.output.progress(&scan.progress)?;
    let limit = if scan.query.order == Order::OldestFirst { scan.query.limit } else { u64::MAX };
    let reads_all = scan.query.partitions.is_none() && scan.query.sieve.key.is_none();
    // The nearest replica of the troubled partitions has failed since the last refresh.
    let (mut refreshed, mut troubled, mut known) = (Instant::now(), BTreeSet::new(), source.partitions().len());
    let (mut round, mut is_behind) = (0usize, false);
    loop {
        scan.look()?;
        scan.decoding.retry_failures();
        if refreshed.elapsed() >= LIVE_REFRESH {
            if let Some(failure) =
                source.refresh(client).err().filter(|failure| failure.is_unknown_topic() || !failure.may_pass())
            {
                return Err(failure.into());
            }
            positions.extend(source.partitions().skip(known).filter(|_| reads_all).map(|added| (added, 0)));
            (refreshed, troubled, known) = (Instant::now(), BTreeSet::new(), known.max(source.partitions().len()));
        }
        let mut by_broker: BTreeMap<i32, Vec<(i32, i64)>> = BTreeMap::new();
        for (&partition, &offset) in &positions {
            if let Ok(broker) =
                source.broker(partition, if troubled.contains(&partition) { Replica::Leader } else { Replica::Nearest })
            {
                by_broker.entry(broker).or_default().push((partition, offset));
            }
        }
        let wait_ms = if is_behind { 0 } else { i32::try_from(LIVE_WAIT_MS / by_broker.len().max(1)).unwrap_or(0) };
        (round, is_behind) = (round.wrapping_add(1), false);
        for (broker, mut asked) in by_broker {
            // The first partitions may fill the answer, so each gets its turn in front.
            let first = round % asked.len();
            asked.rotate_left(first);
            let answers = match source.fetch(client, broker, &asked, FETCH_BYTES_MAX, wait_ms) {
                Err(failure) if failure.may_pass() => continue,
                answers => answers?,
            };
            for (partition, answer) in answers {
                let Some(position) = positions.get_mut(&partition) else { continue };
                match answer {
                    Ok(fetched) => {
                        let visible = source.visible_end(&fetched);
                        let (mut catch, before) = (Catch::new(Order::OldestFirst, limit - scan.progress.matched), *position);
                        *position = scan.batches(fetched, before..i64::MAX, &mut catch)?;
                        is_behind |= before < *position && *position < visible;
                        catch.hits.into_iter().try_for_each(|(hit, _)| scan.send(hit))?;
                    }
                    Err(failure) if failure.is(ErrorCode::OffsetOutOfRange) => {
                        if !troubled.insert(partition) {
                            let lost = *position;
                            *position = source.start_after(client, partition, lost)?;
                            scan.progress.gap(format!(
                                "The broker deleted offsets {lost} to {} of partition {partition} before the search read them.",
                                *position - 1
                            ));
                        }
                    }
                    Err(failure) if failure.may_pass() => troubled.extend([partition]),
                    Err(failure) => return Err(failure.into()),
                }
                if scan.progress.matched == limit {
                    return Ok(End::Limit);
                }
            }
        }
        if !is_behind {
            std::thread::sleep(LIVE_PAUSE);
        }
    }
}
