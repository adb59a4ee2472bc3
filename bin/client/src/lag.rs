//! [`Lag`]: how far a group is behind the end of a partition, in records and in time.

use super::{Client, Committed, EARLIEST, Failure, Flow, Group, LATEST, OutOfRange, Reader, TopicPartition};
use crate::datetime::now_ms;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

/// A group's place in a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Lag {
    /// The committed offset.
    pub committed: Option<Committed>,
    /// The offsets of the first record and of the next one that a producer writes; `None`: the partition has no leader.
    pub log: Option<(i64, i64)>,
}

impl Lag {
    /// Offsets between both.
    pub fn records(self) -> Option<i64> {
        Some(self.log?.1 - self.committed?.offset)
    }

    /// Offsets that were deleted before the group read them, if there are any.
    pub fn deleted(self) -> Option<i64> {
        Some(self.log?.0 - self.committed?.offset).filter(|offsets| *offsets > 0)
    }
}

/// The lag in all partitions that have a committed offset, or that a member owns.
pub fn of(client: &mut Client, group: &Group) -> Result<BTreeMap<TopicPartition, Lag>, Failure> {
    let committed = client.committed(&group.id, None)?;
    let partitions = partitions(group, &committed);
    let mut starts = client.log_offsets(&partitions, EARLIEST)?;
    let ends = client.log_offsets(&partitions, LATEST)?;
    let lag = |(at, end): (TopicPartition, Result<i64, Failure>)| {
        let log = starts.remove(&at).and_then(Result::ok).zip(end.ok());
        let lag = Lag { committed: committed.get(&at).copied(), log };
        (at, lag)
    };
    Ok(ends.into_iter().map(lag).collect())
}

/// The partitions that have a committed offset, or that a member owns.
pub fn partitions(group: &Group, committed: &BTreeMap<TopicPartition, Committed>) -> BTreeSet<TopicPartition> {
    let owned = group.members.iter().flat_map(|member| TopicPartition::all_of(&member.partitions));
    committed.keys().cloned().chain(owned).collect()
}

/// Seconds since the next record of the group was written; 0 if it has read all. Fetches one batch, because brokers can't look up the time
/// of an offset. `None` if the leader does not send it within the client's patience. Fails if the batch has more than
/// `batch_bytes_max` after decompression.
pub fn seconds(client: &mut Client, at: &TopicPartition, lag: Lag, batch_bytes_max: usize) -> Result<Option<i64>, Failure> {
    let (Some(committed), Some((start, end))) = (lag.committed, lag.log) else { return Ok(None) };
    // Retention may have deleted the records after the committed offset.
    let next = Committed { offset: committed.offset.max(start), ..committed };
    if next.offset >= end {
        return Ok(Some(0));
    }
    let mut reader = Reader::new(OutOfRange::Fail).partition_bytes(1).decompressed_bytes(batch_bytes_max);
    reader.assign(BTreeMap::from([(at.clone(), next)]));
    let (mut written, begun) = (None, Instant::now());
    // The first batches may have no records for users.
    while written.is_none() && reader.positions()[at].offset < end && begun.elapsed() < client.patience() {
        reader.poll(client, &mut |found| {
            written = Some(found.timestamp);
            Flow::Enough
        })?;
    }
    // Only markers of transactions may follow: the group has read all records then.
    let is_all_read = written.is_none() && reader.positions()[at].offset >= end;
    Ok(written.map(|written| now_ms().saturating_sub(written).max(0) / 1000).or(is_all_read.then_some(0)))
}
