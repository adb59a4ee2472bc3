//! [`Producer`]: the blocking form of [`machines::Producer`], which also chooses partitions.

pub use ottla_client_core::produce::Acks;
pub use ottla_client_core::{Settings, Transactional, Written, partition_of};

use crate::datetime::now_ms;
use crate::{Client, Committer, Draft, Driver, Failure, Positions, Target, TopicPartition, machines};
use ottla_base::protocol::Bytes;
use ottla_client_core::{Exchange, produce};
use std::borrow::BorrowMut;
use std::collections::{BTreeMap, BTreeSet};
use std::task::Poll;

/// Writes records to any topics. It owns its client, or borrows it.
///
/// It collects records until a batch is full or the caller flushes. Then it sends all batches to all leaders at once, and waits
/// for the acknowledgements. A dropped producer loses the records that it has not flushed.
///
/// After a failed write, every call fails until [`Producer::abort`] succeeds.
#[derive(Debug)]
pub struct Producer<C = Client> {
    client: C,
    machine: machines::Producer,
    driver: Driver,
    /// Chooses the partition of records without a key.
    flushes: i32,
}

impl<C: BorrowMut<Client>> Producer<C> {
    /// Starts a producer. With a transactional id, it fences earlier producers and ends the transaction that they left.
    ///
    /// Fails before that if one of `topics` does not exist. The producer can write to other topics, too.
    pub fn start(client: C, settings: Settings, topics: &[&str]) -> Result<Self, Failure> {
        let mut producer = Producer { client, machine: machines::Producer::new(settings), driver: Driver::default(), flushes: 0 };
        for topic in topics {
            producer.partition_count(topic)?;
        }
        producer.run(machines::Producer::poll_start)?;
        Ok(producer)
    }

    /// The number of partitions of a topic. The producer asks once, and again when a leader changes.
    pub fn partition_count(&mut self, topic: &str) -> Result<i32, Failure> {
        let known = self.machine.partition_count(topic);
        known.map_or_else(|| self.run(|machine, exchange| machine.poll_partition_count(exchange, topic)), Ok)
    }

    /// Adds a record. Without `partition`, the key chooses one as in Java's producer. Records without either stay together
    /// until the next flush.
    pub fn add(&mut self, topic: &str, partition: Option<i32>, record: &Draft<'_>) -> Result<(), Failure> {
        let partition = match (partition, record.key) {
            (Some(partition), _) => partition,
            (None, Some(key)) => partition_of(key, self.partition_count(topic)?),
            (None, None) => self.flushes.rem_euclid(self.partition_count(topic)?.max(1)),
        };
        let is_full = self.machine.add(TopicPartition { topic: topic.into(), partition }, record)?;
        if is_full { self.flush() } else { Ok(()) }
    }

    /// The same, with the present time as the record's timestamp.
    pub fn add_now(&mut self, topic: &str, partition: Option<i32>, record: &Draft<'_>) -> Result<(), Failure> {
        self.add(topic, partition, &Draft { timestamp: now_ms(), ..*record })
    }

    /// Sends the collected records and waits for the acknowledgements.
    pub fn flush(&mut self) -> Result<(), Failure> {
        self.flushes = self.flushes.wrapping_add((!self.machine.is_flushed()).into());
        self.run(machines::Producer::poll_flush)
    }

    /// The acknowledged records of each partition.
    pub fn written(&self) -> &BTreeMap<TopicPartition, Written> {
        self.machine.written()
    }

    /// A group's committed offsets. Earlier producers with this transactional id can no longer change them.
    pub fn committed(&mut self, group: &str, partitions: &BTreeSet<TopicPartition>) -> Result<Positions, Failure> {
        self.run(|machine, exchange| machine.poll_committed(exchange, group, partitions))
    }

    /// Makes a group's offsets part of the transaction: they count if and only if it commits.
    pub fn add_offsets(&mut self, group: &str, committer: Committer<'_>, offsets: &Positions) -> Result<(), Failure> {
        self.machine.add_offsets(group, committer, offsets)
    }

    /// Flushes, and commits the transaction if there is one. The next record begins the next transaction.
    ///
    /// After a failure, the transaction may have committed or not. Start a new producer, and go on at [`Producer::committed`].
    pub fn commit(&mut self) -> Result<(), Failure> {
        self.flush()?;
        self.run(machines::Producer::poll_commit)
    }

    /// Drops the collected records, and aborts the transaction if there is one.
    pub fn abort(&mut self) -> Result<(), Failure> {
        self.run(machines::Producer::poll_abort)
    }

    fn run<T>(
        &mut self,
        poll: impl Fn(&mut machines::Producer, &mut Exchange) -> Poll<Result<T, Failure>>,
    ) -> Result<T, Failure> {
        self.driver.run(self.client.borrow_mut(), |exchange| poll(&mut self.machine, exchange))
    }
}

impl Client {
    /// Sends a finished batch once, with acks=all. Returns its first offset, if the broker knows it.
    pub fn append(&mut self, at: &TopicPartition, batch: Bytes) -> Result<Option<i64>, Failure> {
        let leader = self.leader(&at.topic, at.partition)?;
        let response = self.ask(Target::Broker(leader), &produce::request([(at, batch)], Acks::All, self.timeout_ms()))?;
        produce::read(response).remove(at).unwrap_or_else(|| Err(Failure::unmentioned(at)))
    }
}
