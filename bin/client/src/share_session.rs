//! [`ShareSession`]: a share consumer's session with one leader. It fetches records, and collects and sends their acknowledgements.
//!
//! A session does not retry. After a failure its owner drops it, and the leader delivers its unacknowledged records again.

use super::{Client, Failure, Fetched, Flow, Found, Target, TopicPartition};
use ottla_base::limits::DECOMPRESSED_BYTES_MAX;
use ottla_base::protocol::messages::share_acknowledge::request::AcknowledgementBatches;
use ottla_base::protocol::messages::share_acknowledge::{self, ShareAcknowledgeRequest};
use ottla_base::protocol::messages::share_fetch::response::{AcquiredRecords, Partitions};
use ottla_base::protocol::messages::share_fetch::{self, ShareFetchRequest};
use ottla_base::protocol::{ErrorCode, Text, Uuid};
use std::collections::BTreeMap;

/// The session epochs that open and close a session.
const OPEN: i32 = 0;
const CLOSE: i32 = -1;
/// The acquire mode in which the leader splits batches to keep `max_records`.
const RECORD_LIMIT: i8 = 1;
/// The acknowledgement of an offset without a record.
const GAP: i8 = 0;
const FETCH_BYTES: i32 = 4 * 1024 * 1024;

/// A share consumer's answer to a record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Acknowledgement {
    /// The record is done.
    Accept = 1,
    /// The broker shall deliver the record again.
    Release = 2,
    /// The record can't be processed.
    Reject = 3,
}

/// Gets each record with its delivery count.
pub type Take<'a> = dyn FnMut(&Found<'_>, i16) -> Acknowledgement + 'a;
/// The name and some partitions of each topic.
pub type Topics = BTreeMap<Uuid, (Text, Vec<i32>)>;
/// The partitions of an answer in which the member has acquired records.
pub type Acquired = Vec<(Uuid, TopicPartition, Partitions)>;

/// A session, which opens with its first fetch.
#[derive(Debug)]
pub struct ShareSession {
    leader: i32,
    group: Text,
    member: Text,
    topics: Topics,
    epoch: i32,
    unsent: BTreeMap<Uuid, Vec<share_acknowledge::request::Partitions>>,
}

impl ShareSession {
    pub fn new(leader: i32, group: Text, member: Text, topics: Topics) -> ShareSession {
        ShareSession { leader, group, member, topics, epoch: OPEN, unsent: BTreeMap::new() }
    }

    pub fn leader(&self) -> i32 {
        self.leader
    }

    pub fn topics(&self) -> &Topics {
        &self.topics
    }

    /// Acquires records. A partition's error fails the call only if no other partition has records.
    pub fn fetch(&mut self, client: &mut Client, max_records: i32, max_wait_ms: i32) -> Result<Acquired, Failure> {
        let partition = |number: &i32| share_fetch::request::Partitions { partition_index: *number, ..Default::default() };
        let topics = self.topics.iter().map(|(id, (_, numbers))| share_fetch::request::Topics {
            topic_id: *id,
            partitions: numbers.iter().map(partition).collect(),
        });
        let request = ShareFetchRequest {
            group_id: Some(self.group.clone()),
            member_id: Some(self.member.clone()),
            topics: topics.collect(),
            share_session_epoch: self.next_epoch(),
            max_wait_ms,
            min_bytes: 1,
            max_bytes: FETCH_BYTES,
            max_records,
            batch_size: max_records,
            share_acquire_mode: RECORD_LIMIT,
            ..Default::default()
        };
        let answer = client.ask(Target::Broker(self.leader), &request)?;
        check(answer.error_code, answer.error_message.as_ref(), || self.about())?;
        let (mut acquired, mut refusal) = (Acquired::new(), None);
        for topic in answer.responses {
            let Some((name, _)) = self.topics.get(&topic.topic_id) else { continue };
            for partition in topic.partitions {
                let at = TopicPartition::new(name, partition.partition_index);
                match check(partition.error_code, partition.error_message.as_ref(), || at.to_string()) {
                    Err(failure) => refusal = Some(failure),
                    Ok(()) if partition.acquired_records.is_empty() => {}
                    Ok(()) => acquired.push((topic.topic_id, at, partition)),
                }
            }
        }
        refusal.filter(|_| acquired.is_empty()).map_or(Ok(acquired), Err)
    }

    /// Gives the acquired records to `take`, and keeps its answers for [`ShareSession::acknowledge`].
    pub fn deliver(&mut self, acquired: Acquired, take: &mut Take<'_>) -> Result<(), Failure> {
        let mut outcome = Ok(());
        for (topic_id, at, partition) in acquired {
            let (mut ranges, mut answers, partition_index) = (partition.acquired_records, BTreeMap::new(), at.partition);
            ranges.sort_by_key(|range| range.first_offset);
            let mut read_end = ranges[0].first_offset;
            let walked = walk(Fetched::of_batches(at, read_end, partition.records.into_bytes()), &mut read_end, &mut |found| {
                // A batch may also have records of other members.
                let range = ranges.get(ranges.partition_point(|range| range.last_offset < found.offset));
                if let Some(range) = range.filter(|range| range.first_offset <= found.offset) {
                    answers.insert(found.offset, take(found, range.delivery_count));
                }
                Flow::More
            });
            outcome = outcome.and(walked);
            let acknowledgement_batches = batches(&ranges, &answers, read_end);
            self.unsent
                .entry(topic_id)
                .or_default()
                .push(share_acknowledge::request::Partitions { partition_index, acknowledgement_batches });
        }
        outcome
    }

    /// Sends the collected acknowledgements, if there are any.
    pub fn acknowledge(&mut self, client: &mut Client) -> Result<(), Failure> {
        if self.unsent.is_empty() {
            return Ok(());
        }
        let epoch = self.next_epoch();
        self.send(client, epoch)
    }

    /// Ends the session, which releases its records.
    pub fn close(mut self, client: &mut Client) -> Result<(), Failure> {
        if self.epoch == OPEN { Ok(()) } else { self.send(client, CLOSE) }
    }

    fn send(&mut self, client: &mut Client, share_session_epoch: i32) -> Result<(), Failure> {
        let topics = std::mem::take(&mut self.unsent).into_iter();
        let request = ShareAcknowledgeRequest {
            group_id: Some(self.group.clone()),
            member_id: Some(self.member.clone()),
            share_session_epoch,
            is_renew_ack: false,
            topics: topics.map(|(topic_id, partitions)| share_acknowledge::request::Topics { topic_id, partitions }).collect(),
        };
        let answer = client.ask(Target::Broker(self.leader), &request)?;
        check(answer.error_code, answer.error_message.as_ref(), || self.about())?;
        let mut partitions = answer.responses.iter().flat_map(|topic| &topic.partitions);
        partitions.try_for_each(|one| check(one.error_code, one.error_message.as_ref(), || self.about()))
    }

    fn next_epoch(&mut self) -> i32 {
        let next = self.epoch.checked_add(1).unwrap_or(1);
        std::mem::replace(&mut self.epoch, next)
    }

    fn about(&self) -> String {
        format!("share group {}", self.group)
    }
}

/// A leader answers UNKNOWN_SERVER_ERROR without a message if it does not know the topic or the group's subscription.
/// A heartbeat and new metadata can cure that, so the failure gets a code that allows a retry.
fn check(code: i16, message: Option<&Text>, about: impl FnOnce() -> String) -> Result<(), Failure> {
    if code != ErrorCode::UnknownServerError.code() || message.is_some() {
        return Failure::check(code, message, about);
    }
    let message = Text::from("The leader answers UNKNOWN_SERVER_ERROR. It may not know the topic or the share group.");
    Failure::check(ErrorCode::UnknownTopicId.code(), Some(&message), about)
}

fn walk(mut fetched: Fetched, next: &mut i64, take: &mut dyn FnMut(&Found<'_>) -> Flow) -> Result<(), Failure> {
    while let Some(batch) = fetched.next_batch()? {
        batch.walk(&fetched.at, DECOMPRESSED_BYTES_MAX, next, take)?;
    }
    Ok(())
}

/// Runs of equal acknowledgements that cover all acquired offsets. Compaction and transaction markers leave offsets without a record.
/// The offsets from `read_end` on are released, because they may have records in a damaged or truncated batch.
fn batches(ranges: &[AcquiredRecords], answers: &BTreeMap<i64, Acknowledgement>, read_end: i64) -> Vec<AcknowledgementBatches> {
    let mut runs: Vec<AcknowledgementBatches> = Vec::new();
    let mut add = |first_offset: i64, last_offset: i64, kind: i8| match runs.last_mut() {
        _ if first_offset > last_offset => {}
        Some(run) if run.acknowledge_types == [kind] && run.last_offset.saturating_add(1) == first_offset => {
            run.last_offset = last_offset
        }
        Some(_) | None => runs.push(AcknowledgementBatches { first_offset, last_offset, acknowledge_types: vec![kind] }),
    };
    for range in ranges {
        let mut next = range.first_offset;
        for (&offset, &answer) in answers.range(range.first_offset..).take_while(|(offset, _)| **offset <= range.last_offset) {
            add(next, offset.saturating_sub(1), GAP);
            add(offset, offset, answer as i8);
            next = offset.saturating_add(1);
        }
        add(next, range.last_offset.min(read_end.saturating_sub(1)), GAP);
        add(next.max(read_end), range.last_offset, Acknowledgement::Release as i8);
    }
    runs
}

#[cfg(test)]
mod tests {
    use super::Acknowledgement::{Accept, Reject};
    use super::*;

    #[test]
    fn only_a_server_error_without_a_message_allows_a_retry() {
        let may_pass = |message: Option<&Text>| check(-1, message, String::new).is_err_and(|failure| failure.may_pass());
        assert_eq!([may_pass(None), may_pass(Some(&"broken".into()))], [true, false]);
    }

    #[test]
    fn acknowledgements_cover_the_acquired_offsets_and_no_others() {
        let ranges =
            [(0, 3), (5, 9)].map(|(first_offset, last_offset)| AcquiredRecords { first_offset, last_offset, delivery_count: 1 });
        let runs = batches(&ranges, &[(2, Accept), (3, Accept), (5, Accept), (6, Reject)].into(), 8);
        let runs: Vec<_> = runs.iter().map(|run| (run.first_offset, run.last_offset, run.acknowledge_types[0])).collect();
        assert_eq!(runs, [(0, 1, GAP), (2, 3, 1), (5, 5, 1), (6, 6, 3), (7, 7, GAP), (8, 9, 2)]);
    }
}
