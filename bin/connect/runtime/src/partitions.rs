//! Short questions to the brokers: the ids of topics, the bounds of partitions, and the records in a range.

use crate::limits::SILENCE_MAX;
use crate::{Error, Io, Result};
use ottla_base::protocol::Text;
use ottla_client_core::offsets::{Committed, EARLIEST, LATEST};
use ottla_client_core::{Exchange, Failure, Flow, Found, OutOfRange, Reader, TopicInfo, TopicLookup, TopicPartition};
use std::collections::BTreeMap;
use std::ops::Range;
use std::task::Poll;
use std::time::Duration;

pub(crate) type Topics = BTreeMap<Text, TopicInfo>;

/// A topic that does not exist is an outage.
pub(crate) async fn describe(io: &Io, names: Vec<Text>) -> Result<Topics> {
    if names.is_empty() {
        return Ok(Topics::new());
    }
    let mut lookup = TopicLookup::new(names);
    io.ask(|exchange| lookup.poll(exchange)).await
}

pub(crate) fn all_of(topics: &Topics) -> Vec<TopicPartition> {
    topics.iter().flat_map(|(name, topic)| (0..topic.partitions).map(|number| TopicPartition::new(name, number))).collect()
}

pub(crate) fn silence(at: &TopicPartition) -> String {
    format!("{at} can't be read for {} seconds; `ottla cluster status` shows missing brokers", SILENCE_MAX.as_secs())
}

fn committed_reader(starts: impl Iterator<Item = (TopicPartition, i64)>) -> Reader {
    let mut reader = Reader::new(OutOfRange::ContinueAt(EARLIEST));
    reader.fetch.is_committed = true;
    reader.assign(starts.map(|(at, offset)| (at, Committed::at(offset))).collect());
    reader
}

/// Waits for one answer to a reader, unless the deadline has passed.
async fn wait(
    io: &Io,
    deadline: Duration,
    at: &TopicPartition,
    read: &mut dyn FnMut(&mut Exchange) -> Poll<Result<Flow, Failure>>,
) -> Result<Flow> {
    let (rest, mut limit) = (deadline.saturating_sub(io.now()), None);
    let step = |exchange: &mut Exchange| {
        let limit = *limit.get_or_insert(exchange.now() + rest);
        if exchange.has_reached(limit) {
            Poll::Ready(Err(Error::Outage(silence(at))))
        } else {
            read(exchange).map_err(Error::from)
        }
    };
    io.poll(step).await?
}

/// The starts of partitions for `EARLIEST`, and the ends of their decided transactions for `LATEST`.
pub(crate) async fn bounds(io: &Io, partitions: &[TopicPartition], time: i64) -> Result<BTreeMap<TopicPartition, i64>> {
    look_up(io, partitions, committed_reader(partitions.iter().map(|at| (at.clone(), time)))).await
}

/// The end of a partition. Committed records can follow the open transaction of another producer.
pub(crate) async fn high_watermark(io: &Io, at: &TopicPartition) -> Result<i64> {
    let mut reader = committed_reader([(at.clone(), LATEST)].into_iter());
    reader.fetch.is_committed = false;
    Ok(look_up(io, std::slice::from_ref(at), reader).await?[at])
}

async fn look_up(io: &Io, partitions: &[TopicPartition], mut reader: Reader) -> Result<BTreeMap<TopicPartition, i64>> {
    let deadline = io.now() + SILENCE_MAX;
    loop {
        let known = reader.positions().iter().filter(|(_, position)| position.offset >= 0);
        let known = BTreeMap::from_iter(known.map(|(at, position)| (at.clone(), position.offset)));
        let Some(unknown) = partitions.iter().find(|at| !known.contains_key(at)) else { return Ok(known) };
        reader.pause_only(known.keys());
        wait(io, deadline, unknown, &mut |exchange| reader.poll(exchange, &mut |_| Flow::More)).await?;
    }
}

pub(crate) async fn bound(io: &Io, at: &TopicPartition, time: i64) -> Result<i64> {
    Ok(bounds(io, std::slice::from_ref(at), time).await?[at])
}

/// Gives the committed records of a range to `take`, as far as the log still has them. Returns the offset at which to go on.
pub(crate) async fn scan(
    io: &Io,
    at: &TopicPartition,
    range: Range<i64>,
    take: &mut dyn FnMut(&Found<'_>) -> Flow,
) -> Result<i64> {
    let mut reader = committed_reader([(at.clone(), range.start)].into_iter());
    let (mut next, mut deadline) = (range.start, io.now() + SILENCE_MAX);
    while next < range.end {
        // A former leader may lack the offset, and send the reader back to the start.
        let mut within = |found: &Found<'_>| if (next..range.end).contains(&found.offset) { take(found) } else { Flow::More };
        let flow = wait(io, deadline, at, &mut |exchange| reader.poll(exchange, &mut within)).await?;
        if reader.positions()[at].offset > next {
            (next, deadline) = (reader.positions()[at].offset, io.now() + SILENCE_MAX);
        }
        if flow == Flow::Enough {
            break;
        }
    }
    Ok(next.min(range.end))
}
