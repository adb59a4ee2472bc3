//! [`Reader`]: the blocking form of [`machines::Reader`].

use crate::{Client, Committed, Driver, Failure, Fetched, Flow, Found, OutOfRange, Positions, TopicPartition, machines};

/// Reads partitions of any topics, from all their leaders at once. Use it with one [`Client`].
///
/// It returns the records of a partition in the order of their offsets, and checks the CRC of each batch. It does not join a
/// consumer group or commit offsets: see [`Member`](crate::Member) and [`Client::commit`].
#[derive(Debug)]
pub struct Reader {
    machine: machines::Reader,
    driver: Driver,
}

impl Reader {
    /// A reader without partitions.
    pub fn new(out_of_range: OutOfRange) -> Reader {
        Reader { machine: machines::Reader::new(out_of_range), driver: Driver::default() }
    }

    /// The same reader, with another maximum of bytes of one partition in a response. A response has at least one batch.
    pub fn partition_bytes(mut self, bytes: i32) -> Reader {
        self.machine.fetch.partition_bytes = bytes;
        self
    }

    /// The same reader, with another maximum of bytes of all partitions in a response.
    pub fn response_bytes(mut self, bytes: i32) -> Reader {
        self.machine.fetch.bytes = bytes;
        self
    }

    /// The same reader, which fails at a batch that has more bytes after decompression.
    pub fn decompressed_bytes(mut self, bytes: usize) -> Reader {
        self.machine.decompressed_bytes_max = bytes;
        self
    }

    /// The same reader, which skips the records of transactions that did not commit.
    pub fn committed_only(mut self) -> Reader {
        self.machine.fetch.is_committed = true;
        self
    }

    /// The same reader, which prefers this broker's replicas to the leaders, if they are in sync (KIP-392).
    pub fn near(mut self, broker: i32) -> Reader {
        self.machine.near = Some(broker);
        self
    }

    /// Reads these partitions from now on. An offset may be [`EARLIEST`](crate::EARLIEST) or [`LATEST`](crate::LATEST).
    pub fn assign(&mut self, positions: Positions) {
        self.machine.assign(positions);
    }

    /// Moves the position of an assigned partition.
    pub fn seek(&mut self, at: &TopicPartition, offset: i64) {
        self.machine.seek(at, Committed::at(offset));
    }

    /// The offset of the next record of each partition.
    pub fn positions(&self) -> &Positions {
        self.machine.positions()
    }

    /// Whether each partition is read up to the high watermark in its last response.
    pub fn is_at_end(&self) -> bool {
        self.machine.is_at_end()
    }

    /// Waits for the next response of any leader, and gives each record to `take`. A leader without records answers after 250 ms.
    ///
    /// Fails with [`Failure::Damaged`] at a damaged batch, and stays before it. Also fails if no partition has a leader within
    /// the client's patience.
    pub fn poll(&mut self, client: &mut Client, take: &mut dyn FnMut(&Found<'_>) -> Flow) -> Result<Flow, Failure> {
        self.driver.run(client, |exchange| self.machine.poll(exchange, take))
    }

    /// As [`Reader::poll`], for a caller that walks through the batches itself, and then calls [`Reader::seek`].
    pub fn fetch(&mut self, client: &mut Client) -> Vec<Result<Fetched, Failure>> {
        self.driver
            .run(client, |exchange| self.machine.poll_fetched(exchange).map(Ok))
            .unwrap_or_else(|failure| vec![Err(failure)])
    }
}
