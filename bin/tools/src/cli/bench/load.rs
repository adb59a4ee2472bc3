//! Encodes the Produce requests that `ottla bench` sends, and reads the error codes of the responses.

use crate::datetime::now_ms;
use bytes::Bytes;
use ottla_core::protocol::messages::produce::{ProduceRequest, ProduceResponse, request};
use ottla_core::protocol::{ErrorCode, Text, decode_response, encode_request};
use ottla_core::random::keyed;
use ottla_core::record::BatchBuilder;

/// The newest version that names topics instead of topic ids: a topic can be created again without a new look-up.
pub(super) const VERSION: i16 = 9;
/// Timeout of a request, milliseconds.
pub(super) const TIMEOUT_MS: i32 = 30_000;

/// Which replicas must have a batch before the leader acknowledges it.
#[derive(Clone, Copy, Debug, clap::ValueEnum)]
pub enum Acks {
    /// The leader acknowledges a batch as soon as it has the batch in memory. An Ottla leader writes and fsyncs it afterwards.
    #[value(name = "1")]
    Leader,
    /// The leader waits for replication. An Ottla leader acknowledges a batch after a majority of the partition's voting replicas
    /// has fsynced it.
    #[value(alias = "-1")]
    All,
}

impl Acks {
    /// The value of Kafka's producer setting `acks`.
    pub(super) fn name(self) -> &'static str {
        match self {
            Acks::Leader => "1",
            Acks::All => "all",
        }
    }

    /// When Ottla fsyncs the batch. The client can't know this about other servers.
    pub(super) fn fsync_of_ottla(self) -> &'static str {
        match self {
            Acks::Leader => "Ottla: after the answer",
            Acks::All => "Ottla: before the answer",
        }
    }

    /// The value in produce requests.
    pub fn number(self) -> i16 {
        match self {
            Acks::Leader => 1,
            Acks::All => -1,
        }
    }
}

/// Encodes the batches of a load: records of the same size, with the present time.
#[derive(Clone, Debug)]
pub struct Batches {
    value: Vec<u8>,
    /// Records of a batch.
    pub records: u64,
    /// How many keys the records have. 0: none.
    keys: u64,
    seed: u64,
    drawn: u64,
}

impl Batches {
    /// Batches of about `batch_bytes`, with at least one record. Each record has one of `keys` random keys.
    pub fn new(record_bytes: usize, batch_bytes: usize, keys: u64, seed: u64) -> Batches {
        // Not compressible, so that a broker that compresses can't hide behind it; the same every time.
        let value = (0..record_bytes as u64).map(|n| keyed(1, &[n]).to_le_bytes()[0]).collect();
        let records = (batch_bytes / record_bytes.max(1)).max(1) as u64;
        Batches { value, records, keys, seed, drawn: 0 }
    }

    /// The next batch. All have the same size.
    pub fn encode(&mut self) -> Bytes {
        let now = now_ms();
        let mut batch = BatchBuilder::new();
        for _ in 0..self.records {
            let key = (self.keys > 0).then(|| {
                self.drawn += 1;
                format!("{:012}", keyed(self.seed, &[self.drawn]) % self.keys)
            });
            batch.push(now, key.as_ref().map(String::as_bytes), Some(&self.value));
        }
        batch.build().freeze()
    }
}

/// A Produce request with one batch, and its size in front.
pub fn frame(topic: &str, acks: Acks, partition: i32, batch: &Bytes) -> Vec<u8> {
    let body = request_of(topic, acks, std::iter::once((partition, batch))).concat();
    let size = u32::try_from(body.len()).expect("the batch was checked");
    [&size.to_be_bytes(), body.as_slice()].concat()
}

/// The slices of a Produce request with one batch for each of some partitions.
pub(super) fn request_of<'a>(topic: &str, acks: Acks, batches: impl Iterator<Item = (i32, &'a Bytes)>) -> Vec<Bytes> {
    let data = batches.map(|(index, batch)| request::PartitionData { index, records: Some(batch.clone().into()) });
    let topic = request::TopicData { name: Text::from(topic), partition_data: data.collect(), ..Default::default() };
    let request = ProduceRequest { acks: acks.number(), timeout_ms: TIMEOUT_MS, topic_data: vec![topic], ..Default::default() };
    encode_request(&request, VERSION, 0, "ottla-bench")
}

/// Looks at the answers of one connection: each stands for so many records and bytes.
pub fn judge(topic_bytes: usize, records: u64, bytes: u64) -> impl FnMut(&[u8]) -> Result<(u64, u64), String> {
    let mut is_first = true;
    move |answer| {
        if std::mem::take(&mut is_first) {
            check_whole(answer)?;
        }
        check(answer, topic_bytes).map(|()| (records, bytes))
    }
}

/// The whole answer says what the short look at it relies on.
fn check_whole(answer: &[u8]) -> Result<(), String> {
    let (_, response) = decode_response::<ProduceResponse>(Bytes::copy_from_slice(answer), VERSION)
        .map_err(|error| format!("an answer can't be read: {error:?}"))?;
    match response.responses.first().and_then(|topic| topic.partition_responses.first()) {
        Some(partition) if partition.error_code == 0 => Ok(()),
        Some(partition) => Err(told(partition.error_code)),
        None => Err("an answer without the partition".to_owned()),
    }
}

/// The error code of the only partition: after correlation id and tags (5 bytes), count of topics (1), name (length and text), count of
/// partitions (1) and partition (4).
pub(super) fn check(answer: &[u8], topic_bytes: usize) -> Result<(), String> {
    let name_length_bytes = if topic_bytes < 127 { 1 } else { 2 };
    let at = 5 + 1 + name_length_bytes + topic_bytes + 1 + 4;
    match answer.get(at..at + 2) {
        Some([0, 0]) => Ok(()),
        Some([high, low]) => Err(told(i16::from_be_bytes([*high, *low]))),
        Some(_) | None => Err("an answer is cut short".to_owned()),
    }
}

fn told(code: i16) -> String {
    match ErrorCode::from_code(code) {
        Some(error) => format!("the broker answers {error:?} ({code})"),
        None => format!("the broker answers error {code}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_core::protocol::encode_response;
    use ottla_core::protocol::messages::produce::response;

    #[test]
    fn the_short_look_finds_the_error() {
        for name in ["t".to_owned(), "x".repeat(126), "x".repeat(127), "x".repeat(249)] {
            for code in [0, 7] {
                let part = response::PartitionResponses { error_code: code, ..Default::default() };
                let topic =
                    response::Responses { name: Text::from(&name), partition_responses: vec![part], ..Default::default() };
                let answer =
                    encode_response(&ProduceResponse { responses: vec![topic], ..Default::default() }, VERSION, 5).concat();
                assert_eq!(check(&answer, name.len()).is_ok(), code == 0, "{code} with {} bytes of name", name.len());
                assert_eq!(check_whole(&answer).is_ok(), code == 0);
            }
        }
        assert!(check(&[0; 5], 1).is_err());
    }
}
