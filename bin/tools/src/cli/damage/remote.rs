//! Reads the records that only the remote store has, through their leaders, which check each object against the partition's log.
//!
//! A leader says only that an offset can't be read. So the end of a damaged range comes from probes at growing distances, and a
//! range may include readable records between two damaged objects.

use super::LOOK_EVERY;
use crate::cli::Failed;
use crate::cli::output::{Cell, Section};
use crate::client::machines::fetch::{Options, request};
use crate::client::{Client, EARLIEST, Failure, Target, TopicPartition};
use ottla_core::protocol::ErrorCode;
use ottla_core::record::BatchHeader;
use std::collections::BTreeSet;
use std::ops::Range;
use std::time::{Duration, Instant};

/// The time of ListOffsets that stands for the first record on the leader's disk.
const EARLIEST_LOCAL: i64 = -4;
const TIERED: &str = "remote.storage.enable";
const FETCH_BYTES: i32 = 4 << 20;
const TOPICS_PER_REQUEST: usize = 500;
/// A leader gives the same error for an object that is missing and one that still loads. The scrub waits so long for an object.
const LOAD_WAIT: Duration = Duration::from_secs(10);
/// The scrub ends after so many damaged ranges.
const RANGES_MAX: usize = 20;
const PROGRESS_EVERY: Duration = Duration::from_secs(2);
pub(super) const ADVICE: &str = "Consumers can't read these remote records. `ottla damage list` names the objects, unless the store \
    fails. Put them back, or run `ottla damage give-up`.";

/// A leader's answer about one offset.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Read {
    /// The offsets before this one are readable or deleted.
    Until(i64),
    Damaged,
    /// The object is missing, or the store is slow or fails.
    Unavailable,
}

/// A row for each range that can't be read. `None` if the brokers lead no tiered partition.
pub(super) fn scrub(client: &mut Client, broker: Option<i32>) -> Result<Option<Section>, Failed> {
    let partitions = tiered_partitions(client, broker)?;
    if partitions.is_empty() {
        return Ok(None);
    }
    let mut section = Section::new("damaged remote records", &["topic", "partition", "state", "first offset", "last offset"]);
    let (mut count, mut shown_at, mut slowest) = (0, Instant::now(), Duration::ZERO);
    let wait = LOAD_WAIT.min(client.patience());
    let (starts, ends) = (client.log_offsets(&partitions, EARLIEST)?, client.log_offsets(&partitions, EARLIEST_LOCAL)?);
    for ((at, start), end) in starts.into_iter().zip(ends.into_values()) {
        let mut rest = match start.and_then(|start| Ok(start..end?)) {
            Ok(offsets) => offsets,
            Err(failure) => {
                eprintln!("The remote records can't be checked: {failure}");
                section.row(row(&at, "unchecked", 0..0));
                continue;
            }
        };
        while !rest.is_empty() {
            if count == RANGES_MAX {
                eprintln!("The scrub of remote records ends after {RANGES_MAX} damaged ranges.");
                return Ok(Some(section));
            }
            if shown_at.elapsed() >= PROGRESS_EVERY {
                shown_at = Instant::now();
                eprintln!("Remote records of {at}: {} offsets are left.", rest.end - rest.start);
            }
            let began = Instant::now();
            rest.start = match read_within(client, &at, rest.start, FETCH_BYTES, wait)? {
                Read::Until(next) => {
                    slowest = slowest.max(began.elapsed());
                    next
                }
                fault @ (Read::Damaged | Read::Unavailable) => {
                    let end = end_of(client, &at, &rest, wait.min(2 * slowest))?;
                    section.row(row(&at, if fault == Read::Damaged { "damaged" } else { "unavailable" }, rest.start..end));
                    count += 1;
                    end
                }
            };
        }
    }
    Ok(Some(section))
}

fn row(at: &TopicPartition, state: &str, offsets: Range<i64>) -> Vec<Cell> {
    let (first, last) = (offsets.clone().next(), offsets.clone().next_back());
    vec![at.topic.as_str().into(), at.partition.into(), state.into(), first.into(), last.into()]
}

/// The partitions of tiered topics, and of topics whose settings the user may not read.
fn tiered_partitions(client: &mut Client, broker: Option<i32>) -> Result<BTreeSet<TopicPartition>, Failure> {
    let (topics, mut found) = (client.persist(|client| client.topics(None))?.0, BTreeSet::new());
    for topics in topics.chunks(TOPICS_PER_REQUEST) {
        let names: Vec<&str> = topics.iter().filter(|topic| !topic.is_internal).map(|topic| topic.name.as_str()).collect();
        if names.is_empty() {
            continue;
        }
        for answer in client.configs_of_topics(&names, &[TIERED.to_owned()])? {
            let is_tiered = answer.configs.iter().any(|config| config.name == TIERED && config.value.as_deref() == Some("true"));
            if is_tiered || answer.error_code == ErrorCode::TopicAuthorizationFailed.code() {
                let partitions = topics.iter().filter(|topic| topic.name == answer.resource_name).flat_map(|it| &it.partitions);
                found.extend(partitions.filter(|one| broker.is_none() || one.leader == broker).map(|one| one.at.clone()));
            }
        }
    }
    Ok(found)
}

/// The first offset after the start of `offsets` that can be read within `wait`.
fn end_of(client: &mut Client, at: &TopicPartition, offsets: &Range<i64>, wait: Duration) -> Result<i64, Failed> {
    let (mut bad, mut good, mut step) = (offsets.start, offsets.end, 16_i64);
    while good - bad > 1 {
        let probe = bad + step.min((good - bad) / 2);
        match read_within(client, at, probe, 1, wait)? {
            Read::Until(_) => good = probe,
            Read::Damaged | Read::Unavailable => (bad, step) = (probe, step.saturating_mul(4)),
        }
    }
    Ok(good)
}

fn read_within(client: &mut Client, at: &TopicPartition, offset: i64, bytes: i32, wait: Duration) -> Result<Read, Failed> {
    let began = Instant::now();
    loop {
        let answer = read(client, at, offset, bytes)?;
        if answer != Read::Unavailable || began.elapsed() >= wait {
            return Ok(answer);
        }
        std::thread::sleep(LOOK_EVERY);
    }
}

/// Retries while the leader changes. The leader waits for the store for its `remote.fetch.max.wait.ms`.
fn read(client: &mut Client, at: &TopicPartition, offset: i64, bytes: i32) -> Result<Read, Failed> {
    let request = request(&[(at.clone(), offset)], Options { is_committed: false, wait_ms: 0, bytes, partition_bytes: bytes });
    let about = || format!("offset {offset} of {at}");
    let answer = client.persist(|client| {
        let leader = client.leader(&at.topic, at.partition)?;
        let response = client.ask(Target::Broker(leader), &request)?;
        Failure::check(response.error_code, None, about)?;
        // A broker that throttles the client leaves the partition out.
        let late = || Failure::of(ErrorCode::RequestTimedOut, about());
        let answer = response.responses.into_iter().flat_map(|topic| topic.partitions).next().ok_or_else(late)?;
        match Failure::check(answer.error_code, None, about) {
            Err(failure) if failure.is(ErrorCode::CorruptMessage) => Ok(Read::Damaged),
            Err(failure) if failure.is(ErrorCode::KafkaStorageError) => Ok(Read::Unavailable),
            Err(failure) if failure.is(ErrorCode::OffsetOutOfRange) => {
                let start = client.places_at(leader, std::slice::from_ref(at), EARLIEST)?.remove(at).ok_or_else(late)??.offset;
                if start > offset { Ok(Read::Until(start)) } else { Err(failure) }
            }
            Err(failure) => Err(failure),
            Ok(()) => {
                let end = end_of_batches(&answer.records.unwrap_or_default().into_bytes());
                end.filter(|end| *end > offset).map(Read::Until).ok_or_else(late)
            }
        }
    });
    answer.map_err(|failure| Failed(format!("the remote records can't be checked: {failure}; --disks-only leaves them out")))
}

/// The offset after the last whole batch.
fn end_of_batches(mut bytes: &[u8]) -> Option<i64> {
    let ends = std::iter::from_fn(|| {
        let header = BatchHeader::parse(bytes).ok()?;
        bytes = bytes.get(header.total_len()..)?;
        Some(header.offset_end().0)
    });
    ends.last()
}
