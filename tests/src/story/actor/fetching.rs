//! Commands of a story that read records, and the code that decodes the fetched batches as consumers do.

use super::{Actor, Lines, PATIENCE_MS, error_name, hint, silent};
use crate::story::Command;
use ottla_core::protocol::messages::fetch;
use ottla_core::record::{BatchHeader, EndMarker, Records, decompress_body, verify_batch};
use ottla_core::sorted::SortedSet;
use ottla_sim::story::NoAnswer;

/// The last version in which topics have names. It names the leader, too.
const FETCH: i16 = 12;

/// Records with adjacent offsets, as a consumer reads them.
pub(super) struct Run {
    /// Offset of the first record.
    pub(super) offset: i64,
    pub(super) epoch: i32,
    pub(super) values: Vec<String>,
}

/// What a consumer gets from a partition.
pub(super) struct Fetched {
    pub(super) runs: Vec<Run>,
    /// The offset after everything in the answer, also after what the consumer skips.
    pub(super) next: i64,
}

/// The consumer's `isolation.level`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Isolation {
    Uncommitted,
    Committed,
}

impl Isolation {
    /// `isolation=read_committed`; the default is Kafka's.
    pub(super) fn of(command: &Command) -> Result<Isolation, String> {
        match command.option("isolation").unwrap_or("read_uncommitted") {
            "read_uncommitted" => Ok(Isolation::Uncommitted),
            "read_committed" => Ok(Isolation::Committed),
            other => Err(format!("isolation={other} is not read_uncommitted or read_committed")),
        }
    }
}

impl Actor {
    /// `fetch T/0`: one line per run of records. Without an isolation level, it shows the markers of transactions, too.
    pub(super) fn fetch(&mut self, command: &Command) -> Lines {
        let (topic, partition) = command.place()?;
        let isolation = Isolation::of(command)?;
        let partition = fetch::request::Partitions {
            partition,
            current_leader_epoch: command.number("epoch", -1)?,
            fetch_offset: command.number("from", 0)?,
            partition_max_bytes: 1 << 20,
            ..Default::default()
        };
        let at = self.leader_or_at(command, &topic, partition.partition)?;
        let rack = command.option("rack").unwrap_or_default();
        let partition = match self.read(at, &topic, partition, command.number("wait", 100)?, rack, isolation) {
            Err(silence) => return Ok(vec![silent(at, silence)]),
            Ok(response) => response.ok_or("an answer without the partition")?,
        };
        if partition.error_code != 0 {
            let hint = hint(partition.current_leader.leader_id, partition.current_leader.leader_epoch);
            return Ok(vec![format!("broker {at} answers: {}{hint}", error_name(partition.error_code))]);
        }
        if partition.preferred_read_replica >= 0 {
            return Ok(vec![format!("broker {at} answers: read from broker {}", partition.preferred_read_replica)]);
        }
        let (stable, high_watermark) = (partition.last_stable_offset, partition.high_watermark);
        let has_markers = command.option("isolation").is_none();
        let runs = fetched(partition, has_markers)?.runs.into_iter();
        let mut lines: Vec<String> =
            runs.map(|run| format!("offset {}, epoch {}: {}", run.offset, run.epoch, run.values.join(" "))).collect();
        lines.push(match isolation {
            Isolation::Uncommitted => format!("high watermark {high_watermark}"),
            Isolation::Committed => format!("last stable offset {stable}, high watermark {high_watermark}"),
        });
        Ok(lines)
    }

    /// Fetches from one partition.
    pub(super) fn read(
        &mut self,
        at: i32,
        topic: &str,
        partition: fetch::request::Partitions,
        max_wait_ms: i32,
        rack: &str,
        isolation: Isolation,
    ) -> Result<Option<fetch::response::Partitions>, NoAnswer> {
        let topic = fetch::request::Topics { topic: topic.into(), partitions: vec![partition], ..Default::default() };
        let request = fetch::FetchRequest {
            replica_id: -1,
            max_wait_ms,
            min_bytes: 1,
            max_bytes: 1 << 20,
            isolation_level: i8::from(isolation == Isolation::Committed),
            topics: vec![topic],
            rack_id: rack.into(),
            ..Default::default()
        };
        let response = self.call(at, &request, FETCH, PATIENCE_MS)?;
        Ok(response.responses.into_iter().next().and_then(|topic| topic.partitions.into_iter().next()))
    }
}

/// The records in an answer. Leaves out those of aborted transactions, of which the answer has a list, as Java's consumer does.
pub(super) fn fetched(answer: fetch::response::Partitions, has_markers: bool) -> Result<Fetched, String> {
    let mut to_come = answer.aborted_transactions.unwrap_or_default();
    to_come.sort_by_key(|transaction| std::cmp::Reverse(transaction.first_offset));
    let mut aborted = SortedSet::new();
    let mut fetched = Fetched { runs: Vec::new(), next: 0 };
    let records = answer.records.unwrap_or_default().into_bytes();
    let mut bytes = &records[..];
    while !bytes.is_empty() {
        let header = verify_batch(bytes).map_err(|e| e.to_string())?;
        let (this, rest) = bytes.split_at(header.total_len());
        bytes = rest;
        fetched.next = header.offset_end().0;
        while let Some(transaction) = to_come.pop_if(|transaction| transaction.first_offset <= header.offset_last().0) {
            aborted.insert(transaction.producer_id);
        }
        if let Some(marker) = EndMarker::parse(this) {
            aborted.remove(&marker.producer_id);
            if has_markers {
                let values = vec![if marker.is_commit { "[commit marker]" } else { "[abort marker]" }.to_string()];
                fetched.runs.push(Run { offset: header.base_offset.0, epoch: header.partition_leader_epoch.0, values });
            }
        } else if !(header.is_transactional() && aborted.contains(&header.producer_id)) {
            fetched.runs.extend(runs(&header, this)?);
        }
    }
    Ok(fetched)
}

/// The records of a batch. Compaction leaves gaps between them.
fn runs(header: &BatchHeader, batch: &[u8]) -> Result<Vec<Run>, String> {
    let codec = header.codec().map_err(|c| format!("codec {c}"))?;
    let body = decompress_body(codec, &batch[BatchHeader::SIZE..], 1 << 20).map_err(|e| format!("{e:?}"))?;
    let mut runs: Vec<Run> = Vec::new();
    for record in Records::new(&body, header.record_count) {
        let record = record.map_err(|e| e.to_string())?;
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let value = record.value.map_or("null".to_string(), text);
        let value = record.key.map_or(value.clone(), |key| format!("{}={value}", text(key)));
        let offset = header.base_offset.0 + i64::from(record.offset_delta);
        match runs.last_mut().filter(|run| run.offset + i64::try_from(run.values.len()).unwrap_or(0) == offset) {
            Some(run) => run.values.push(value),
            None => runs.push(Run { offset, epoch: header.partition_leader_epoch.0, values: vec![value] }),
        }
    }
    Ok(runs)
}
