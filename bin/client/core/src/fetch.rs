//! Builds a Fetch request, and takes the batches out of its response. No batch leaves this file before its CRC is checked.

use crate::{Failure, TopicPartition};
use ottla_base::protocol::messages::fetch::{FetchRequest, FetchResponse, request, response};
use ottla_base::protocol::{Bytes, ErrorCode};
use ottla_base::record::{BatchHeader, CompressionFault, Records, decompress_body, verify_crc};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// The key of the control record that aborts a transaction: version 0, type 0.
const ABORT: [u8; 4] = [0, 0, 0, 0];

/// The options of a Fetch request. A response has its first batch whole, even beyond these sizes.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// Whether the isolation level is `read_committed`.
    pub is_committed: bool,
    /// How long the broker may wait for new records.
    pub wait_ms: i32,
    /// Maximum bytes of records in the response.
    pub bytes: i32,
    /// Maximum bytes of records of one partition.
    pub partition_bytes: i32,
}

/// The batches of one partition in a response.
#[derive(Debug)]
pub struct Fetched {
    /// The partition.
    pub at: TopicPartition,
    /// The offset that was asked for. The first batch may begin before it.
    pub offset: i64,
    /// The end of the replicated records.
    pub high_watermark: i64,
    /// The first offset of the oldest open transaction, or else the high watermark.
    pub last_stable_offset: i64,
    rest: Bytes,
    offset_next: i64,
    /// The aborted transactions that begin in later batches, the latest first.
    aborted_ahead: Vec<response::AbortedTransactions>,
    /// The producers whose present transaction is aborted.
    aborted: BTreeSet<i64>,
}

/// A batch with the right CRC.
#[derive(Debug)]
pub struct Batch {
    /// Its header.
    pub header: BatchHeader,
    /// Its records, perhaps compressed.
    pub body: Bytes,
    /// Whether consumers skip it: it is a control batch, or `read_committed` hides its aborted transaction.
    pub is_hidden: bool,
}

impl Batch {
    /// Its records without compression. Fails if they have more than `bytes_max`.
    pub fn decompress(&self, at: &TopicPartition, bytes_max: usize) -> Result<Cow<'_, [u8]>, Failure> {
        let base = self.header.base_offset.0;
        let unknown = |number| Failure::damaged(at, base, format!("compression {number} does not exist"));
        decompress_body(self.header.codec().map_err(unknown)?, &self.body, bytes_max).map_err(|fault| {
            if fault != CompressionFault::TooLarge {
                return Failure::damaged(at, base, "it can't be decompressed");
            }
            Failure::Nonsense(format!("{at}: the batch at offset {base} has more than {bytes_max} bytes after decompression"))
        })
    }
}

/// Each partition of a response, in the broker's order.
pub type Results = Vec<(TopicPartition, Result<Fetched, Failure>)>;

/// A request for these partitions and offsets. The broker fills its response in this order.
pub fn request(positions: &[(TopicPartition, i64)], options: Options) -> FetchRequest {
    let partition = |(at, offset): &(TopicPartition, i64)| request::Partitions {
        partition: at.partition,
        fetch_offset: *offset,
        partition_max_bytes: options.partition_bytes,
        ..Default::default()
    };
    let topics = positions.chunk_by(|one, other| one.0.topic == other.0.topic).map(|run| request::Topics {
        topic: run[0].0.topic.clone(),
        partitions: run.iter().map(partition).collect(),
        ..Default::default()
    });
    FetchRequest {
        replica_id: -1,
        max_wait_ms: options.wait_ms,
        min_bytes: 1,
        max_bytes: options.bytes,
        isolation_level: options.is_committed.into(),
        topics: topics.collect(),
        ..Default::default()
    }
}

/// Reads the response to [`request()`]. Ignores partitions that were not asked for.
pub fn read(response: FetchResponse, positions: &[(TopicPartition, i64)]) -> Result<Results, Failure> {
    Failure::check(response.error_code, None, || "a fetch".to_owned())?;
    let mut asked: BTreeMap<_, _> = positions.iter().cloned().collect();
    let mut results = Results::new();
    for topic in response.responses {
        for partition in topic.partitions {
            if let Some((at, offset)) = asked.remove_entry(&TopicPartition::new(&topic.topic, partition.partition_index)) {
                results.push((at.clone(), Fetched::new(at, offset, partition)));
            }
        }
    }
    // The CRC does not cover a batch's length. If that is too large, a reader would wait for the rest for ever.
    let all = || results.iter().filter_map(|(_, result)| result.as_ref().ok());
    if all().all(|fetched| fetched.headers().next().is_none())
        && let Some(cut) = all().find(|fetched| BatchHeader::parse(&fetched.rest).is_ok())
    {
        return Err(Failure::damaged(&cut.at, cut.offset, "it is longer than the response"));
    }
    Ok(results)
}

impl Fetched {
    fn new(at: TopicPartition, offset: i64, partition: response::Partitions) -> Result<Fetched, Failure> {
        if partition.error_code == ErrorCode::CorruptMessage.code() {
            return Err(Failure::damaged(&at, offset, "the broker answers CORRUPT_MESSAGE"));
        }
        Failure::check(partition.error_code, None, || at.to_string())?;
        let mut aborted_ahead = partition.aborted_transactions.unwrap_or_default();
        aborted_ahead.sort_by_key(|aborted| std::cmp::Reverse(aborted.first_offset));
        let fetched = Fetched {
            at,
            offset,
            high_watermark: partition.high_watermark,
            last_stable_offset: partition.last_stable_offset,
            rest: partition.records.unwrap_or_default().into_bytes(),
            offset_next: offset,
            aborted_ahead,
            aborted: BTreeSet::new(),
        };
        fetched.next_header()?;
        Ok(fetched)
    }

    /// The batches of a ShareFetch response, which has no aborted transactions. Its watermarks are unknown, and -1.
    pub fn of_batches(at: TopicPartition, offset: i64, batches: Bytes) -> Fetched {
        let (aborted_ahead, aborted) = Default::default();
        Fetched {
            at,
            offset,
            high_watermark: -1,
            last_stable_offset: -1,
            rest: batches,
            offset_next: offset,
            aborted_ahead,
            aborted,
        }
    }

    /// The headers of the whole batches that are left, to plan further reads. Their CRCs are not checked yet.
    pub fn headers(&self) -> impl Iterator<Item = BatchHeader> {
        let mut rest = &self.rest[..];
        std::iter::from_fn(move || {
            let header = BatchHeader::parse(rest).ok()?;
            rest = rest.get(header.total_len()..)?;
            Some(header)
        })
    }

    /// Takes the next batch, or fails with [`Failure::Damaged`].
    pub fn next_batch(&mut self) -> Result<Option<Batch>, Failure> {
        let Some(header) = self.next_header()? else { return Ok(None) };
        if !verify_crc(&self.rest[..header.total_len()]) {
            return Err(Failure::damaged(&self.at, header.base_offset.0, "its CRC does not match"));
        }
        let body = self.rest.split_to(header.total_len()).slice(BatchHeader::SIZE..);
        self.offset_next = header.offset_end().0;
        Ok(Some(Batch { is_hidden: self.hides(&header, &body), header, body }))
    }

    /// `None` if the rest is incomplete: a broker may truncate the last batch of a partition.
    fn next_header(&self) -> Result<Option<BatchHeader>, Failure> {
        if self.rest.len() < BatchHeader::SIZE {
            return Ok(None);
        }
        let header = BatchHeader::parse(&self.rest).map_err(|fault| Failure::damaged(&self.at, self.offset_next, fault))?;
        Ok(Some(header).filter(|header| header.total_len() <= self.rest.len()))
    }

    fn hides(&mut self, header: &BatchHeader, body: &[u8]) -> bool {
        while let Some(aborted) = self.aborted_ahead.pop_if(|aborted| aborted.first_offset <= header.offset_last().0) {
            self.aborted.insert(aborted.producer_id);
        }
        if header.is_control() {
            let key = Records::new(body, header.record_count).next().and_then(Result::ok).and_then(|record| record.key);
            if key.is_some_and(|key| key.starts_with(&ABORT)) {
                self.aborted.remove(&header.producer_id);
            }
            return true;
        }
        header.is_transactional() && self.aborted.contains(&header.producer_id)
    }
}
