//! [`RangeReader`]: fetches any range of offsets of one topic, from the nearest replica.

use crate::{Client, EARLIEST, Failure, Fetched, Target, TopicPartition};
use ottla_base::protocol::{ErrorCode, Text};
use ottla_client_core::fetch;
use std::collections::BTreeMap;
use std::ops::Range;
use std::time::{Duration, Instant};

/// Pause after both replicas have failed, for example during an election.
const PAUSE: Duration = Duration::from_millis(100);

/// Reads records that a topic already has, in any order of ranges. Unlike [`Reader`](crate::Reader), it keeps no positions and
/// never waits for new records.
#[derive(Debug)]
pub struct RangeReader {
    topic: Text,
    near: i32,
    is_committed: bool,
    outage_max: Duration,
    /// For each partition: its nearest replica and its leader; -1 if there is none.
    brokers: BTreeMap<i32, (i32, i32)>,
}

/// The result of a read. Both take the caller beyond the start of its range.
#[derive(Debug)]
pub enum Piece {
    /// At least one batch.
    Batches(Box<Fetched>),
    /// The range has no records before this offset.
    NothingBefore(i64),
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Replica {
    Nearest,
    Leader,
}

impl RangeReader {
    /// A reader that knows no partitions before [`RangeReader::refresh`]. It prefers the broker `near` to the leader if that
    /// has a replica in sync (KIP-392). A read fails if neither answers within `outage_max`.
    pub fn new(topic: Text, near: i32, is_committed: bool, outage_max: Duration) -> RangeReader {
        RangeReader { topic, near, is_committed, outage_max, brokers: BTreeMap::new() }
    }

    /// Asks where the partitions are.
    pub fn refresh(&mut self, client: &mut Client) -> Result<(), Failure> {
        let partitions = client.partitions(&self.topic)?.into_iter().map(|one| {
            let nearest = if one.isr_nodes.contains(&self.near) { self.near } else { one.leader_id };
            (one.partition_index, (nearest, one.leader_id))
        });
        self.brokers = partitions.collect();
        Ok(())
    }

    /// The numbers of the partitions.
    pub fn partitions(&self) -> impl ExactSizeIterator<Item = i32> {
        self.brokers.keys().copied()
    }

    /// The name of a partition.
    pub fn at(&self, partition: i32) -> TopicPartition {
        TopicPartition::new(&self.topic, partition)
    }

    /// The offset up to which the replica that gave this answer lets the caller read.
    pub fn visible_end(&self, fetched: &Fetched) -> i64 {
        if self.is_committed { fetched.last_stable_offset } else { fetched.high_watermark }
    }

    /// The start of the log, if retention has moved it beyond this offset. Else the offset is wrong.
    pub fn start_after(&self, client: &mut Client, partition: i32, offset: i64) -> Result<i64, Failure> {
        let start = client.log_offsets(&[self.at(partition)].into(), EARLIEST)?.into_values().next().transpose()?;
        start.filter(|start| *start > offset).ok_or_else(|| Failure::of(ErrorCode::OffsetOutOfRange, self.at(partition)))
    }

    /// The last stable offsets. They come from a fetch at the end of each log, which also shows that the caller may read the topic.
    pub fn stable_offsets(&mut self, client: &mut Client, ends: &BTreeMap<i32, i64>) -> Result<BTreeMap<i32, i64>, Failure> {
        self.refresh(client)?;
        let mut by_leader: BTreeMap<i32, Vec<_>> = BTreeMap::new();
        for (&partition, &end) in ends {
            by_leader.entry(self.broker(partition, Replica::Leader)?).or_default().push((self.at(partition), end));
        }
        let mut stable = BTreeMap::new();
        for (leader, positions) in by_leader {
            for (at, fetched) in self.fetch(client, leader, &positions, 1)? {
                stable.insert(at.partition, fetched?.last_stable_offset);
            }
        }
        Ok(stable)
    }

    /// Fetches the start of a range: `bytes` at most, unless its first batch is larger. Asks the nearest replica and the leader
    /// in turn, until one of them has it. An error of `before_attempt` ends the read.
    pub fn read<E: From<Failure>>(
        &mut self,
        client: &mut Client,
        partition: i32,
        range: Range<i64>,
        bytes: usize,
        mut before_attempt: impl FnMut() -> Result<(), E>,
    ) -> Result<Piece, E> {
        let (began, mut replica) = (Instant::now(), Replica::Nearest);
        loop {
            before_attempt()?;
            match self.attempt(client, partition, replica, &range, bytes) {
                Err(failure) if failure.may_pass() && began.elapsed() <= self.outage_max => {}
                result => return Ok(result?),
            }
            if replica == Replica::Leader {
                std::thread::sleep(PAUSE);
                if let Some(deleted) = self.refresh(client).err().filter(Failure::is_unknown_topic) {
                    return Err(deleted.into());
                }
            }
            replica = if replica == Replica::Leader { Replica::Nearest } else { Replica::Leader };
        }
    }

    fn attempt(
        &self,
        client: &mut Client,
        partition: i32,
        replica: Replica,
        range: &Range<i64>,
        bytes: usize,
    ) -> Result<Piece, Failure> {
        let behind = || Failure::of(ErrorCode::OffsetNotAvailable, self.at(partition));
        let mut answers = self.fetch(client, self.broker(partition, replica)?, &[(self.at(partition), range.start)], bytes)?;
        let mut fetched = match answers.pop().ok_or_else(behind)?.1 {
            Err(failure) if failure.is(ErrorCode::OffsetOutOfRange) && replica == Replica::Nearest => return Err(behind()),
            Err(failure) if failure.is(ErrorCode::OffsetOutOfRange) => {
                return self.start_after(client, partition, range.start).map(Piece::NothingBefore);
            }
            answer => answer?,
        };
        if fetched.headers().any(|header| header.offset_end().0 > range.start) {
            return Ok(Piece::Batches(Box::new(fetched)));
        }
        // A damaged header may claim that its batch ends earlier.
        while fetched.next_batch()?.is_some() {}
        // A follower or a new leader may not know yet that these offsets are committed.
        if self.visible_end(&fetched) >= range.end { Ok(Piece::NothingBefore(range.end)) } else { Err(behind()) }
    }

    fn broker(&self, partition: i32, replica: Replica) -> Result<i32, Failure> {
        let (nearest, leader) = self.brokers.get(&partition).copied().unwrap_or((-1, -1));
        let broker = if replica == Replica::Nearest { nearest } else { leader };
        if broker >= 0 { Ok(broker) } else { Err(Failure::of(ErrorCode::LeaderNotAvailable, self.at(partition))) }
    }

    fn fetch(
        &self,
        client: &mut Client,
        broker: i32,
        positions: &[(TopicPartition, i64)],
        bytes: usize,
    ) -> Result<fetch::Results, Failure> {
        let bytes = i32::try_from(bytes).unwrap_or(i32::MAX);
        let options = fetch::Options { is_committed: self.is_committed, wait_ms: 0, bytes, partition_bytes: bytes };
        fetch::read(client.ask(Target::Broker(broker), &fetch::request(positions, options))?, positions)
    }
}
