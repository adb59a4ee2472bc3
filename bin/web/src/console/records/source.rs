//! [`Source`]: fetches the batches of one topic from the nearest replica.
//!
//! A search in the console fetches from the replica on the console's own broker if that replica is in sync (KIP-392). This saves
//! network traffic and work for the leader. Otherwise the search fetches from the leader. This file neither parses records nor
//! retries a fetch.

use crate::client::{Client, EARLIEST, Failure, Target, TopicPartition};
use ottla_core::protocol::messages::fetch::{FetchRequest, request, response};
use ottla_core::protocol::{ErrorCode, Text};
use std::collections::BTreeMap;

/// A partition, and its part of the answer to a fetch.
type Answer = (i32, Result<Fetched, Failure>);

/// The answer of one partition.
pub type Fetched = response::Partitions;

/// The broker to ask.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Replica {
    /// This broker if it has the partition, else the leader.
    Nearest,
    Leader,
}

/// A topic, and the brokers of its partitions.
#[derive(Debug)]
pub struct Source {
    topic: Text,
    here: i32,
    isolation: i8,
    /// For each partition: its nearest replica and its leader; -1 if there is none.
    brokers: BTreeMap<i32, (i32, i32)>,
}

impl Source {
    /// A source that knows no partitions before [`Source::refresh`].
    pub fn new(query: &super::Query, here: i32) -> Source {
        Source { topic: query.topic.clone(), here, isolation: query.is_committed.into(), brokers: BTreeMap::new() }
    }

    /// Asks where the partitions are.
    pub fn refresh(&mut self, client: &mut Client) -> Result<(), Failure> {
        let partitions = client.partitions(&self.topic)?.into_iter().map(|one| {
            let nearest = if one.isr_nodes.contains(&self.here) { self.here } else { one.leader_id };
            (one.partition_index, (nearest, one.leader_id))
        });
        self.brokers = partitions.collect();
        Ok(())
    }

    /// The numbers of the partitions.
    pub fn partitions(&self) -> impl ExactSizeIterator<Item = i32> {
        self.brokers.keys().copied()
    }

    /// The offset up to which the replica that gave this answer lets the search read.
    pub fn visible_end(&self, fetched: &Fetched) -> i64 {
        if self.isolation == 1 { fetched.last_stable_offset } else { fetched.high_watermark }
    }

    /// The start of the log, if retention has moved it beyond this offset. Else the offset is wrong.
    pub fn start_after(&self, client: &mut Client, partition: i32, offset: i64) -> Result<i64, Failure> {
        let start = client.log_offsets(&[self.at(partition)].into(), EARLIEST)?.into_values().next().transpose()?;
        start.filter(|start| *start > offset).ok_or_else(|| self.failure(partition, ErrorCode::OffsetOutOfRange))
    }

    /// The name of a partition.
    pub fn at(&self, partition: i32) -> TopicPartition {
        TopicPartition::new(&self.topic, partition)
    }

    /// The broker that has this replica of a partition.
    pub fn broker(&self, partition: i32, replica: Replica) -> Result<i32, Failure> {
        let (nearest, leader) = self.brokers.get(&partition).copied().unwrap_or((-1, -1));
        let broker = if replica == Replica::Nearest { nearest } else { leader };
        if broker >= 0 { Ok(broker) } else { Err(self.failure(partition, ErrorCode::LeaderNotAvailable)) }
    }

    /// An error of a partition.
    pub fn failure(&self, partition: i32, code: ErrorCode) -> Failure {
        Failure::Told { code, message: None, about: self.at(partition).to_string() }
    }

    /// Fetches from these partitions and offsets. The answer has `bytes` at most, unless its first batch is larger.
    pub fn fetch(
        &self,
        client: &mut Client,
        broker: i32,
        positions: &[(i32, i64)],
        bytes: usize,
        max_wait_ms: i32,
    ) -> Result<Vec<Answer>, Failure> {
        let max_bytes = i32::try_from(bytes).unwrap_or(i32::MAX);
        let one = |&(partition, fetch_offset): &(i32, i64)| request::Partitions {
            partition,
            fetch_offset,
            partition_max_bytes: max_bytes,
            ..Default::default()
        };
        let topic =
            request::Topics { topic: self.topic.clone(), partitions: positions.iter().map(one).collect(), ..Default::default() };
        let request = FetchRequest {
            replica_id: -1,
            max_wait_ms,
            min_bytes: 1,
            max_bytes,
            isolation_level: self.isolation,
            topics: vec![topic],
            ..Default::default()
        };
        let answer = client.ask(Target::Broker(broker), &request)?;
        Failure::check(answer.error_code, None, || format!("topic {}", self.topic))?;
        let judge = |one: Fetched| {
            let partition = one.partition_index;
            (partition, Failure::check(one.error_code, None, || self.at(partition).to_string()).map(|()| one))
        };
        Ok(answer.responses.into_iter().flat_map(|topic| topic.partitions).map(judge).collect())
    }
}
