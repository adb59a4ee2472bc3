//! Turns the parameters of a record search into a range of offsets for each partition. Like any consumer, it finds the offset for
//! a time with ListOffsets.
//!
//! The console finds a search's offset ranges before it begins the HTTP response. So an unknown topic or a missing ACL still gets
//! the right HTTP status.

use super::output::Progress;
use super::query::{Order, Place, Query};
use crate::client::producer::partition_of;
use crate::client::{Client, EARLIEST, Failure, LATEST, RangeReader};
use crate::http::Refusal;
use ottla_core::protocol::ErrorCode;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// An offset for each partition.
pub type Offsets = BTreeMap<i32, i64>;

/// The offsets to read. A range may be empty, and never ends before it starts.
pub fn ranges(
    client: &mut Client,
    source: &mut RangeReader,
    query: &Query,
    progress: &mut Progress,
) -> Result<BTreeMap<i32, Range<i64>>, Refusal> {
    source.refresh(client)?;
    let mut partitions = chosen(source, query)?;
    let mut offsets = |time| offsets_at(client, source, &mut partitions, time, progress);
    let starts = offsets(EARLIEST)?;
    let mut place = |place, after: i64| match place {
        None => Ok(Offsets::new()),
        Some(Place::Offset(offset)) => Ok(starts.keys().map(|partition| (*partition, offset.saturating_add(after))).collect()),
        Some(Place::Time(time)) => offsets(time.saturating_add(after)),
    };
    let (oldest, newest) = (place(query.oldest, 0)?, place(query.newest, 1)?);
    let ends = offsets(LATEST)?;
    let stable = client.persist(|client| source.stable_offsets(client, &ends))?;
    let mut ranges = BTreeMap::new();
    for (&partition, &high_watermark) in &ends {
        // ListOffsets answers -1 for a time after the last record.
        let of = |offsets: &Offsets| offsets.get(&partition).map(|offset| if *offset < 0 { high_watermark } else { *offset });
        let mut start = of(&oldest).max(of(&starts)).unwrap_or(0);
        let mut end = of(&newest).unwrap_or(high_watermark).min(high_watermark);
        if let Some(stable) = of(&stable).filter(|stable| query.is_committed && *stable < end) {
            progress.undecided.push(partition);
            end = stable;
        }
        match (query.resume.as_ref().map(|positions| positions.get(&partition)), query.order) {
            (None, _) => {}
            (Some(None), _) => start = end,
            // An age such as -5m means a later offset by now, and would skip records.
            (Some(Some(position)), Order::OldestFirst) => start = of(&starts).unwrap_or(0).max(*position),
            (Some(Some(position)), Order::NewestFirst) => end = end.min(*position).max(0),
        }
        ranges.insert(partition, start.min(end)..end);
    }
    Ok(ranges)
}

fn chosen(source: &RangeReader, query: &Query) -> Result<BTreeSet<i32>, Refusal> {
    let count = i32::try_from(source.partitions().len()).unwrap_or(i32::MAX);
    match (&query.partitions, &query.sieve.key) {
        (Some(partitions), _) => match partitions.iter().find(|partition| !(0..count).contains(*partition)) {
            Some(partition) => Err(no_partition(&query.topic, *partition, count)),
            None => Ok(partitions.clone()),
        },
        (None, Some(key)) => Ok([partition_of(key, count)].into()),
        (None, None) => Ok(source.partitions().collect()),
    }
}

/// The refusal of a partition that the topic does not have.
pub fn no_partition(topic: &str, partition: i32, count: i32) -> Refusal {
    let message = format!("Topic {topic} has no partition {partition}. It has {count} partitions, numbered from 0.");
    Refusal::not_found(ErrorCode::UnknownTopicOrPartition.name(), message)
}

/// The offsets at a time. The search goes on without the partitions that have no leader, unless that leaves none.
fn offsets_at(
    client: &mut Client,
    source: &RangeReader,
    partitions: &mut BTreeSet<i32>,
    time: i64,
    progress: &mut Progress,
) -> Result<Offsets, Failure> {
    let mut offsets = Offsets::new();
    for (at, answer) in client.log_offsets(&partitions.iter().map(|partition| source.at(*partition)).collect(), time)? {
        match answer {
            Ok(offset) => offsets.extend([(at.partition, offset)]),
            Err(failure) if failure.may_pass() && partitions.len() > 1 => {
                partitions.remove(&at.partition);
                progress.gap(format!("The search leaves out {failure}."));
            }
            Err(failure) => return Err(failure),
        }
    }
    Ok(offsets)
}
