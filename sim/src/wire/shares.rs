//! Encodes the requests of simulated share consumers, and decodes their answers and dead letters.

use super::{decoded, error, frame};
use crate::check::breach::{Breach, breach};
use bytes::Bytes;
use ottla_core::ids::TopicId;
use ottla_core::protocol::messages::{
    alter_share_group_offsets, delete_share_group_offsets, fetch, share_acknowledge, share_fetch,
};
use ottla_core::record::{BatchHeader, Record, each_record};
use ottla_core::sorted::SortedMap;

/// A type of acknowledgement.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Verdict {
    Gap = 0,
    Accept = 1,
    Release = 2,
    Reject = 3,
    Renew = 4,
}

/// Ascending offsets with their verdicts, by partition.
pub(crate) type Verdicts = SortedMap<i32, Vec<(i64, Verdict)>>;

/// A record of a dead-letter topic.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Letter {
    pub(crate) partition: i32,
    pub(crate) offset: i64,
    pub(crate) count: i16,
    pub(crate) is_rejected: bool,
    pub(crate) value: Option<u64>,
}

/// Sets a group's start offset in each of these partitions.
pub(crate) fn reset_offsets(group: &str, topic: &str, starts: impl IntoIterator<Item = (i32, i64)>) -> Bytes {
    use alter_share_group_offsets::request::{Partitions, Topics};
    let partitions = starts.into_iter().map(|(partition_index, start_offset)| Partitions { partition_index, start_offset });
    let topics = vec![Topics { topic_name: topic.into(), partitions: partitions.collect() }];
    frame(&alter_share_group_offsets::Request { group_id: group.into(), topics }, 0, 1)
}

/// Whether the answer confirms the reset.
pub(crate) fn is_reset(frame: Bytes) -> Result<bool, Breach> {
    let topics = decoded::<alter_share_group_offsets::Request>(frame, 0)?.responses;
    Ok(topics.iter().flat_map(|topic| &topic.partitions).any(|partition| partition.error_code == error::NONE))
}

/// Deletes a group's offsets in a topic.
pub(crate) fn delete_offsets(group: &str, topic: &str) -> Bytes {
    let topics = vec![delete_share_group_offsets::request::Topics { topic_name: topic.into() }];
    frame(&delete_share_group_offsets::Request { group_id: group.into(), topics }, 0, 1)
}

/// Whether the answer confirms the deletion.
pub(crate) fn is_deleted(frame: Bytes) -> Result<bool, Breach> {
    Ok(decoded::<delete_share_group_offsets::Request>(frame, 0)?.responses.iter().any(|topic| topic.error_code == error::NONE))
}

/// The topic of a ShareFetch request.
pub(crate) fn topic(id: TopicId, verdicts: &Verdicts) -> share_fetch::request::Topics {
    use share_fetch::request::{AcknowledgementBatches, Partitions, Topics};
    let batch = |run: &[(i64, Verdict)]| {
        let types = if run.iter().all(|(_, verdict)| *verdict == run[0].1) { &run[..1] } else { run };
        let acknowledge_types = types.iter().map(|(_, verdict)| *verdict as i8).collect();
        AcknowledgementBatches { first_offset: run[0].0, last_offset: run[run.len() - 1].0, acknowledge_types }
    };
    let partitions = verdicts.iter().map(|(partition, offsets)| Partitions {
        partition_index: *partition,
        acknowledgement_batches: offsets.chunk_by(|a, b| a.0 + 1 == b.0).map(batch).collect(),
    });
    Topics { topic_id: id.into(), partitions: partitions.collect() }
}

/// The acknowledgements of a fetch, as a request of their own.
pub(crate) fn acknowledge(fetch: share_fetch::Request) -> share_acknowledge::Request {
    use share_acknowledge::request::{AcknowledgementBatches, Partitions, Topics};
    let share_fetch::Request { group_id, member_id, share_session_epoch, is_renew_ack, topics, .. } = fetch;
    let partition = |one: share_fetch::request::Partitions| {
        let batches = one.acknowledgement_batches.into_iter().map(|it| AcknowledgementBatches {
            first_offset: it.first_offset,
            last_offset: it.last_offset,
            acknowledge_types: it.acknowledge_types,
        });
        Partitions { partition_index: one.partition_index, acknowledgement_batches: batches.collect() }
    };
    let topics = topics
        .into_iter()
        .map(|it| Topics { topic_id: it.topic_id, partitions: it.partitions.into_iter().map(partition).collect() });
    share_acknowledge::Request { group_id, member_id, share_session_epoch, is_renew_ack, topics: topics.collect() }
}

/// The error and the partitions of an answer.
pub(crate) type Answer = (i16, Vec<share_fetch::response::Partitions>);

pub(crate) fn fetched(frame: Bytes, version: i16) -> Result<Answer, Breach> {
    let response = decoded::<share_fetch::Request>(frame, version)?;
    Ok((response.error_code, response.responses.into_iter().flat_map(|topic| topic.partitions).collect()))
}

pub(crate) fn acknowledged(frame: Bytes, version: i16) -> Result<Answer, Breach> {
    let response = decoded::<share_acknowledge::Request>(frame, version)?;
    let partitions =
        response.responses.into_iter().flat_map(|topic| topic.partitions).map(|one| share_fetch::response::Partitions {
            partition_index: one.partition_index,
            acknowledge_error_code: one.error_code,
            ..Default::default()
        });
    Ok((response.error_code, partitions.collect()))
}

/// The letters in an answer to Fetch. Each must name this group and topic.
pub(crate) fn letters(frame: Bytes, version: i16, origin: [&str; 2]) -> Result<Vec<Letter>, Breach> {
    let partition = decoded::<fetch::Request>(frame, version)?.responses.into_iter().flat_map(|topic| topic.partitions).next();
    let bytes = partition.and_then(|partition| partition.records).unwrap_or_default().into_bytes();
    let (mut rest, mut letters) = (&bytes[..], Vec::new());
    while let Ok(header) = BatchHeader::parse(rest)
        && let Some((batch, after)) = rest.split_at_checked(header.total_len())
    {
        each_record(batch, &header, |_, record| {
            letters.push(letter(record, origin));
            true
        });
        rest = after;
    }
    let malformed = || breach("dead-letter", "A dead letter names its origin and its cause, but one does not.".into());
    letters.into_iter().collect::<Option<_>>().map_or_else(malformed, Ok)
}

fn letter(record: &Record<'_>, origin: [&str; 2]) -> Option<Letter> {
    let header = |name: &str| {
        let (_, value) = record.headers.clone().find(|(key, _)| key.strip_prefix(b"__dlq.errors.") == Some(name.as_bytes()))?;
        str::from_utf8(value?).ok()
    };
    // A tombstone has its number in its first header.
    let copy = || str::from_utf8(record.value.or_else(|| record.headers.clone().next()?.1)?).ok()?.parse().ok();
    ([header("group")?, header("topic")?] == origin).then_some(Letter {
        partition: header("partition")?.parse().ok()?,
        offset: header("offset")?.parse().ok()?,
        count: header("delivery.count")?.parse().ok()?,
        is_rejected: header("message")?.contains("rejected"),
        value: if header("copy.skipped").is_some() { None } else { Some(copy()?) },
    })
}
