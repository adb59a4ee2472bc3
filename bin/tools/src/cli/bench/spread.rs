//! [`Spread`]: encodes the requests with which one connection of `ottla bench produce` writes to many partitions.
//!
//! The connection sends the same requests again and again, so the load costs no encoding while it runs.

use super::load::{Acks, Batches, check, request_of};
use bytes::Bytes;
use ottla_core::random::keyed;

/// Up to here, the count of partitions in a response takes one byte, as [`check`] expects.
pub(super) const BATCHES_MAX: i64 = 126;
/// Bytes of a partition without an error in a response.
const ANSWER_BYTES: usize = 33;
/// A connection has at least so many different requests.
const REQUESTS_MIN: usize = 64;
/// A load whose batches vary has at most so many sizes of them.
const SIZES_MAX: u64 = 16;

/// A load over many partitions.
pub(super) struct Spread<'a> {
    pub topic: &'a str,
    pub acks: Acks,
    pub batches_per_request: usize,
    /// The batches to draw from, each with its number of records.
    pub batches: Vec<(u64, Bytes)>,
}

/// The content of one request.
#[derive(Clone, Copy, Debug)]
pub(super) struct Content {
    batches: usize,
    records: u64,
    bytes: u64,
}

impl Spread<'_> {
    /// Requests that cover these partitions in a random order. Each is a list of slices without its size.
    pub fn requests(&self, mut partitions: Vec<i32>, seed: u64) -> (Vec<Vec<Bytes>>, Vec<Content>) {
        partitions.sort_by_cached_key(|partition| keyed(seed, &[partition.unsigned_abs().into()]));
        let batches = self.batches_per_request.min(partitions.len());
        let draw = |number: u64| &self.batches[usize::from(keyed(seed, &[0, number]).to_le_bytes()[0]) % self.batches.len()];
        let mut turns = partitions.iter().cycle().zip((0..).map(draw));
        let request = |_| {
            let parts: Vec<_> = turns.by_ref().take(batches).collect();
            let records = parts.iter().map(|(_, (records, _))| records).sum();
            let bytes = parts.iter().map(|(_, (_, batch))| batch.len() as u64).sum();
            let parts = parts.into_iter().map(|(partition, (_, batch))| (*partition, batch));
            (request_of(self.topic, self.acks, parts), Content { batches, records, bytes })
        };
        (0..partitions.len().div_ceil(batches).max(REQUESTS_MIN)).map(request).unzip()
    }
}

/// Batches from one record up to the full size, in even steps.
pub(super) fn of_all_sizes(mut batches: Batches) -> Vec<(u64, Bytes)> {
    let (full, sizes) = (batches.records, batches.records.min(SIZES_MAX));
    let encode = |step| {
        batches.records = 1 + (full - 1) * step / (sizes - 1).max(1);
        (batches.records, batches.encode())
    };
    (0..sizes).map(encode).collect()
}

/// Checks each partition in the answers to these requests, and returns the records and bytes of each answer.
pub(super) fn judge(topic_bytes: usize, contents: Vec<Content>) -> impl FnMut(&[u8]) -> Result<(u64, u64), String> {
    let mut contents = contents.into_iter().cycle();
    move |answer| {
        let Content { batches, records, bytes } = contents.next().ok_or("an answer without a request")?;
        (0..batches).try_for_each(|number| check(answer.get(number * ANSWER_BYTES..).unwrap_or_default(), topic_bytes))?;
        Ok((records, bytes))
    }
}

#[cfg(test)]
mod tests {
    use super::super::load::VERSION;
    use super::*;
    use ottla_core::protocol::messages::produce::{ProduceResponse, response};
    use ottla_core::protocol::{Text, encode_response};

    #[test]
    fn batches_vary_from_one_record_to_the_full_size() {
        let counts = |bytes| of_all_sizes(Batches::new(100, bytes, 9, 0)).iter().map(|(count, _)| *count).collect::<Vec<_>>();
        assert_eq!((counts(100), counts(800)), (vec![1], (1..=8).collect()));
        assert_eq!(counts(100_000)[15..], [1000]);
    }

    #[test]
    fn an_error_of_any_partition_ends_the_load() {
        let batches = usize::try_from(BATCHES_MAX).expect("small");
        for failed in 0..=batches {
            let part =
                |at| response::PartitionResponses { error_code: (at == failed).into(), base_offset: -1, ..Default::default() };
            let partition_responses = (0..batches).map(part).collect();
            let responses = vec![response::Responses { name: Text::from("t"), partition_responses, ..Default::default() }];
            let answer = encode_response(&ProduceResponse { responses, ..Default::default() }, VERSION, 5).concat();
            let verdict = judge(1, vec![Content { batches, records: 7, bytes: 9 }])(&answer);
            assert_eq!(verdict.ok(), (failed == batches).then_some((7, 9)), "partition {failed}");
        }
    }
}
