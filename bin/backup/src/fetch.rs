//! Reads whole batches as they lie in a log, with markers and aborted records. No batch leaves this file before its CRC is checked.

use crate::cluster::{Cluster, Leader, passing};
use crate::error::Result;
use crate::limits::FETCH_BYTES_MAX;
use bytes::Bytes;
use ottla_client::machines::fetch::{Options, request};
use ottla_client::{Failure, Target, TopicPartition};
use ottla_core::protocol::messages::fetch::response::Partitions;
use ottla_core::record::{BatchHeader, HeaderFault, ScanFault, verify_batch};
use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

/// All formats of batches have their magic byte here.
const MAGIC_AT: usize = 16;

#[derive(Clone, Debug)]
pub(crate) struct Batch {
    pub header: BatchHeader,
    /// With the header.
    pub bytes: Bytes,
}

impl Batch {
    /// Whether it only takes up offsets. In a tiered topic, the operator may have given up their records and markers.
    pub(crate) fn is_stand_in(&self) -> bool {
        self.header.record_count == 0 && self.header.producer_id < 0
    }
}

/// A leader's answer about one partition.
#[derive(Debug)]
pub(crate) struct Fetched {
    /// The first one may begin before the offset that was asked for.
    pub batches: Vec<Batch>,
    /// The bytes of which the batches are slices.
    records: Bytes,
    pub log_start: i64,
    pub has_open_transaction: bool,
}

/// Joins neighbouring batches without a copy. A store would write each single batch with a system call of its own.
#[derive(Debug, Default)]
pub(crate) struct Slices(Vec<(Bytes, Range<usize>)>);

impl Slices {
    /// Adds `batch`, which must be a slice of `records`.
    pub(crate) fn push(&mut self, batch: &[u8], records: Bytes) {
        let start = batch.as_ptr().addr() - records.as_ptr().addr();
        match self.0.last_mut() {
            Some((last, range)) if last.as_ptr() == records.as_ptr() && range.end == start => range.end += batch.len(),
            Some(_) | None => self.0.push((records, start..start + batch.len())),
        }
    }

    pub(crate) fn into_parts(self) -> Vec<Bytes> {
        self.0.into_iter().map(|(records, range)| records.slice(range)).collect()
    }
}

/// Takes all whole batches off `bytes`.
pub(crate) fn take_batches(bytes: &mut Bytes) -> std::result::Result<Vec<Batch>, String> {
    let mut batches = Vec::new();
    loop {
        match verify_batch(bytes) {
            Ok(header) => batches.push(Batch { header, bytes: bytes.split_to(header.total_len()) }),
            Err(_) if matches!(bytes.get(MAGIC_AT), Some(0 | 1)) => {
                return Err("it has a format from before Kafka 0.11, which Ottla does not store".to_owned());
            }
            Err(ScanFault::Cut { .. } | ScanFault::Header(HeaderFault::Cut)) => return Ok(batches),
            Err(fault) => return Err(fault.to_string()),
        }
    }
}

impl Cluster {
    /// Fetches once from partitions of one broker. A partition fails if its leader's epoch has changed. A broker that throttles the
    /// client may leave partitions out.
    pub(crate) async fn fetch(
        &mut self,
        asked: &[(TopicPartition, i64, Leader)],
        bytes: i32,
    ) -> Result<BTreeMap<TopicPartition, Result<Fetched>>> {
        let Some((_, _, leader)) = asked.first() else { return Ok(BTreeMap::new()) };
        let positions: Vec<_> = asked.iter().map(|(at, offset, _)| (at.clone(), *offset)).collect();
        let mut request = request(&positions, Options { is_committed: false, wait_ms: 100, bytes, partition_bytes: bytes });
        for (partition, (_, _, leader)) in request.topics.iter_mut().flat_map(|topic| &mut topic.partitions).zip(asked) {
            partition.current_leader_epoch = leader.epoch;
        }
        let response = self.client.ask_async(Target::Broker(leader.broker), &request).await?;
        Failure::check(response.error_code, None, || "a fetch".to_owned())?;
        let (mut positions, mut answers) = (BTreeMap::from_iter(positions), BTreeMap::new());
        for topic in response.responses {
            for partition in topic.partitions {
                if let Some((at, offset)) = positions.remove_entry(&TopicPartition::new(&topic.topic, partition.partition_index))
                {
                    answers.insert(at.clone(), read(&at, offset, partition));
                }
            }
        }
        Ok(answers)
    }

    pub(crate) async fn fetch_one(&mut self, at: &TopicPartition, offset: i64, bytes: i32) -> Result<Fetched> {
        let leader = self.leader(at).await?;
        self.fetch(&[(at.clone(), offset, leader)], bytes).await?.remove(at).unwrap_or_else(|| Err(passing(at)))
    }

    /// At least one batch from an offset before the partition's end.
    async fn batches_from(&mut self, at: &TopicPartition, offset: i64, bytes: i32) -> Result<Fetched> {
        let fetched = self.fetch_one(at, offset, bytes).await?;
        if fetched.batches.is_empty() { Err(passing(format_args!("offset {offset} of {at}"))) } else { Ok(fetched) }
    }

    /// The batch that has this offset, or else the next one.
    pub(crate) async fn batch_at(&mut self, at: &TopicPartition, offset: i64) -> Result<Batch> {
        Ok(self.batches_from(at, offset, 1).await?.batches.swap_remove(0))
    }

    /// The batches that have these offsets.
    pub(crate) fn batches<'a>(&'a mut self, at: &'a TopicPartition, offsets: Range<i64>) -> Batches<'a> {
        Batches { cluster: self, at, offsets, ready: VecDeque::new(), records: Bytes::new() }
    }
}

/// Reads a range of offsets, batch by batch.
pub(crate) struct Batches<'a> {
    cluster: &'a mut Cluster,
    at: &'a TopicPartition,
    offsets: Range<i64>,
    ready: VecDeque<Batch>,
    records: Bytes,
}

impl Batches<'_> {
    /// Retries, and ends after an error.
    pub(crate) async fn next(&mut self) -> Result<Option<Batch>> {
        if self.ready.is_empty() && !self.offsets.is_empty() {
            let (at, from) = (self.at, std::mem::replace(&mut self.offsets.start, i64::MAX));
            // The last response must not stay in memory beside the next one.
            self.records = Bytes::new();
            let fetched = self.cluster.retry(async |cluster| cluster.batches_from(at, from, FETCH_BYTES_MAX).await).await?;
            (self.ready, self.records) = (fetched.batches.into(), fetched.records);
        }
        let Some(batch) = self.ready.pop_front() else { return Ok(None) };
        self.offsets.start = batch.header.offset_end().0;
        Ok((batch.header.base_offset.0 < self.offsets.end).then_some(batch))
    }

    /// The records of the response with the last batch, for [`Slices::push`].
    pub(crate) fn response(&self) -> Bytes {
        self.records.clone()
    }
}

fn read(at: &TopicPartition, offset: i64, answer: Partitions) -> Result<Fetched> {
    Failure::check(answer.error_code, None, || format!("offset {offset} of {at}"))?;
    let records = answer.records.unwrap_or_default().into_bytes();
    let batches = take_batches(&mut records.clone());
    let mut batches = batches.map_err(|why| format!("{at}: a batch from offset {offset} on can't be copied: {why}"))?;
    batches.retain(|batch| batch.header.offset_end().0 > offset);
    let has_open_transaction = (0..answer.high_watermark).contains(&answer.last_stable_offset);
    Ok(Fetched { batches, records, log_start: answer.log_start_offset, has_open_transaction })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_neighbours_in_one_response_are_joined() {
        let (first, second, mut slices) = (Bytes::from("abcdefg"), Bytes::from("ABCDEFG"), Slices::default());
        for (records, range) in [(&first, 1..2), (&first, 2..4), (&first, 5..6), (&second, 6..7)] {
            slices.push(&records.slice(range), records.clone());
        }
        assert_eq!(slices.into_parts(), ["bcd", "f", "G"].map(Bytes::from));
    }
}
