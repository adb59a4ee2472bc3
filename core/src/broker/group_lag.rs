//! The lag of consumer groups, for metrics: how far each committed offset is behind the end of its partition.
//!
//! The coordinator of a group knows the committed offsets, and the leaders of the partitions know the rest. Every [`ASK_MS`]
//! milliseconds a broker with coordinators asks the leaders. It lists at most [`METRICS_PARTITIONS_MAX`] offsets. A lost question
//! or answer costs one interval.
//!
//! The lag in time is the age of the first batch that the group has not read completely. The leader reads the batch's header for
//! it, once for each committed offset. Markers of transactions are no records: a group that has read everything may have committed
//! the offset of the last marker.
//!
//! Messages, little-endian. Question: 0 u8, then for each offset: log u64, committed offset i64, 1 u8 if the time is wanted.
//! Answer: 1 u8, then for each: log u64, committed offset i64, high watermark i64, timestamp i64 or -1, or `i64::MAX` if the group
//! has read all records.

use super::Broker;
use crate::coordinator::group::{Groups, belongs_to};
use crate::error::Fatal;
use crate::ids::{BrokerId, LogId, Offset};
use crate::limits::METRICS_PARTITIONS_MAX;
use crate::log::{ReadPlan, RecordRun, Stretch};
use crate::output::{Output, Outputs};
use crate::partition::Asker;
use crate::protocol::Text;
use crate::raft::MessageKind;
use crate::record::BatchHeader;
use crate::time::{Instant, Now};
use bytes::{Buf, BufMut, Bytes, BytesMut};
use std::collections::{BTreeMap, BTreeSet};

/// Milliseconds between two questions.
const ASK_MS: u64 = 10_000;
const QUESTION: u8 = 0;
const ANSWER: u8 = 1;
const QUESTION_BYTES: usize = 17;
const ANSWER_BYTES: usize = 32;
/// An answer without a timestamp.
const NO_TIME: i64 = -1;
/// The timestamp if no record follows. The next record changes that, so the coordinator asks again.
const ALL_READ: i64 = i64::MAX;
/// Markers in a row that the leader passes over, each with a read.
const MARKERS_MAX: u32 = 16;

/// A committed offset, as an operator sees it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GroupMetrics {
    /// The group.
    pub group: String,
    /// The topic.
    pub topic: String,
    /// The partition.
    pub partition: i32,
    /// The committed offset.
    pub committed: Offset,
    /// Records behind the high watermark. `None` until the leader has answered.
    pub lag: Option<i64>,
    /// Milliseconds since the first record that the group has not read; 0 if it has read everything. `None` as above.
    pub lag_ms: Option<i64>,
}

/// The answers of leaders, and the reads for questions about this broker's partitions.
#[derive(Debug, Default)]
pub(crate) struct GroupLag {
    ask_at: Instant,
    /// High watermarks.
    ends: BTreeMap<LogId, Offset>,
    /// Timestamps of the batches at committed offsets.
    times: BTreeMap<(LogId, Offset), i64>,
    /// Reads of batches under way, for other coordinators or this one.
    reads: BTreeMap<(BrokerId, LogId, Offset), Look>,
}

#[derive(Debug)]
struct Look {
    start: Offset,
    end: Offset,
    stretch: Stretch,
    /// How many more markers it may pass over.
    markers: u32,
}

impl Broker {
    /// When the next question is due; never without coordinators.
    pub(super) fn group_lag_due(&self) -> Option<Instant> {
        self.coordinators.groups.runtime.logs().next().map(|_| self.group_lag.ask_at)
    }

    /// Asks the leaders of all partitions with committed offsets, if it is time.
    pub(super) fn ask_for_group_lag(&mut self, now: Now, out: &mut Outputs) {
        if self.group_lag_due().is_none_or(|at| at > now.monotonic) {
            return;
        }
        self.group_lag.ask_at = now.monotonic.plus_ms(ASK_MS);
        let committed: BTreeSet<(LogId, Offset)> =
            self.commits().take(METRICS_PARTITIONS_MAX).map(|commit| (commit.log_id, commit.offset)).collect();
        self.group_lag.times.retain(|at, _| committed.contains(at));
        self.group_lag
            .ends
            .retain(|log_id, _| committed.range((*log_id, Offset(i64::MIN))..).next().is_some_and(|at| at.0 == *log_id));
        let mut questions: BTreeMap<BrokerId, BytesMut> = BTreeMap::new();
        for (log_id, offset) in committed {
            let Some(leader) = self.local.leaders.get(log_id).and_then(|known| known.leader) else { continue };
            let question = questions.entry(leader).or_insert_with(|| BytesMut::from(&[QUESTION][..]));
            question.put_u64_le(log_id.0);
            question.put_i64_le(offset.0);
            let time = self.group_lag.times.get(&(log_id, offset));
            question.put_u8(u8::from(time.is_none_or(|time| *time == ALL_READ)));
        }
        for (leader, question) in questions {
            self.send_group_lag(now, leader, question.freeze(), out);
        }
    }

    fn send_group_lag(&mut self, now: Now, to: BrokerId, message: Bytes, out: &mut Outputs) {
        if to == self.config.broker {
            self.group_lag_message(now, to, message, out);
        } else {
            self.local.replicas.send(to, MessageKind::GroupLag, message);
        }
    }

    /// A question or an answer of another broker, or of this one.
    pub(super) fn group_lag_message(&mut self, now: Now, from: BrokerId, mut message: Bytes, out: &mut Outputs) {
        match message.try_get_u8() {
            Ok(QUESTION) => {
                let mut answer = BytesMut::from(&[ANSWER][..]);
                while message.len() >= QUESTION_BYTES {
                    let (log_id, offset) = (LogId(message.get_u64_le()), Offset(message.get_i64_le()));
                    self.look_at_lag(from, log_id, offset, message.get_u8() != 0, &mut answer, out);
                }
                if answer.len() > 1 {
                    self.send_group_lag(now, from, answer.freeze(), out);
                }
            }
            Ok(ANSWER) => {
                while message.len() >= ANSWER_BYTES {
                    let (log_id, offset) = (LogId(message.get_u64_le()), Offset(message.get_i64_le()));
                    let (end, time) = (Offset(message.get_i64_le()), message.get_i64_le());
                    self.group_lag.ends.insert(log_id, end);
                    if time != NO_TIME {
                        self.group_lag.times.insert((log_id, offset), time);
                    }
                }
            }
            Ok(_) | Err(_) => {}
        }
    }

    /// Answers for one offset: at once, or when the header of its batch is read.
    fn look_at_lag(
        &mut self,
        from: BrokerId,
        log_id: LogId,
        offset: Offset,
        is_time_wanted: bool,
        answer: &mut BytesMut,
        out: &mut Outputs,
    ) {
        let Some(raft) = self.local.replicas.group(log_id).filter(|raft| raft.is_serving()) else { return };
        // One read at a time: the bytes of a second one would be checked against the wrong stretch, and look like damage.
        if is_time_wanted && !self.group_lag.reads.contains_key(&(from, log_id, offset)) {
            let start = offset.max(raft.log().log_start());
            self.find_unread((from, log_id, offset), start, MARKERS_MAX, answer, out);
        } else {
            put_answer(answer, log_id, offset, raft.high_watermark(), None);
        }
    }

    /// Answers with the time of the first record at `start` or later, at once or when it is read.
    fn find_unread(
        &mut self,
        (from, log_id, offset): (BrokerId, LogId, Offset),
        mut start: Offset,
        mut markers: u32,
        answer: &mut BytesMut,
        out: &mut Outputs,
    ) {
        let Some(raft) = self.local.replicas.group(log_id).filter(|raft| raft.is_serving()) else { return };
        let end = raft.high_watermark();
        loop {
            match raft.log().plan_read(start, end, 1) {
                ReadPlan::Disk { file, position, length, stretch } => {
                    self.group_lag.reads.insert((from, log_id, offset), Look { start, end, stretch, markers });
                    return self.read(Asker::GroupLag { from, log_id, offset }, file, position, length, out);
                }
                ReadPlan::Ready(run) => match first_record(&run, markers) {
                    Ok(time) => return put_answer(answer, log_id, offset, end, time),
                    Err(next) => (start, markers) = (next, markers - 1),
                },
                ReadPlan::Empty => return put_answer(answer, log_id, offset, end, Some(ALL_READ)),
            }
        }
    }

    /// The batch at a committed offset was read: answers the coordinator.
    pub(super) fn group_lag_read(
        &mut self,
        now: Now,
        (from, log_id, offset): (BrokerId, LogId, Offset),
        data: &Bytes,
        out: &mut Outputs,
    ) {
        let Some(Look { start, end, stretch, markers }) = self.group_lag.reads.remove(&(from, log_id, offset)) else { return };
        let Some(raft) = self.local.replicas.group(log_id) else { return };
        match raft.log().finish_read(start, end, 1, stretch, data, self.config.mutant) {
            Ok(run) => {
                let mut answer = BytesMut::from(&[ANSWER][..]);
                match first_record(&run, markers) {
                    Ok(time) => put_answer(&mut answer, log_id, offset, end, time),
                    Err(next) => self.find_unread((from, log_id, offset), next, markers - 1, &mut answer, out),
                }
                if answer.len() > 1 {
                    self.send_group_lag(now, from, answer.freeze(), out);
                }
            }
            Err(damage) => out.push(Output::Halt(Fatal::Corrupt(damage))),
        }
    }

    /// The committed offsets of all groups coordinated here, up to `listed_max`, and how many are left out. Looks only at those that
    /// it lists: there may be millions.
    pub(super) fn group_metrics(&self, now: Now, listed_max: usize) -> (Vec<GroupMetrics>, usize) {
        let metrics = self.commits().take(listed_max).map(|Commit { group, topic, partition, log_id, offset }| {
            // Clients choose committed offsets and timestamps of records.
            let lag = self.group_lag.ends.get(&log_id).map(|end| end.0.saturating_sub(offset.0).max(0));
            let time = self.group_lag.times.get(&(log_id, offset));
            let lag_ms = match lag {
                Some(0) => Some(0),
                Some(_) => time.map(|time| now.wall.0.saturating_sub(*time).max(0)),
                None => None,
            };
            GroupMetrics { group: group.to_string(), topic: topic.to_string(), partition, committed: offset, lag, lag_ms }
        });
        let metrics: Vec<GroupMetrics> = metrics.collect();
        let is_all = metrics.len() < listed_max;
        let left_out = if is_all { 0 } else { self.group_states().map(Groups::count_commits).sum::<usize>() - metrics.len() };
        (metrics, left_out)
    }

    /// All committed offsets of groups coordinated here, without those of deleted topics.
    fn commits(&self) -> impl Iterator<Item = Commit<'_>> {
        let cluster = self.local.controller.state();
        self.group_states().flat_map(Groups::commits).filter_map(|(group, topic, partition, value)| {
            let found = cluster.topic(topic).filter(|found| belongs_to(value, found))?;
            let log_id = found.partition(partition)?.log_id;
            Some(Commit { group, topic, partition, log_id, offset: Offset(value.offset) })
        })
    }

    fn group_states(&self) -> impl Iterator<Item = &Groups> {
        let runtime = &self.coordinators.groups.runtime;
        runtime.logs().filter_map(|log_id| runtime.state(log_id))
    }
}

/// A committed offset and the log that it is for.
struct Commit<'a> {
    group: &'a Text,
    topic: &'a Text,
    partition: i32,
    log_id: LogId,
    offset: Offset,
}

/// The time of the first batch: that of its first record, so that a lag is never reported as too short. The error is the offset
/// after a marker, unless `markers` is 0.
fn first_record(run: &RecordRun, markers: u32) -> Result<Option<i64>, Offset> {
    let header = run.slices.first().and_then(|batch| BatchHeader::parse(batch).ok());
    match header {
        Some(header) if header.is_control() && markers > 0 => Err(header.offset_end()),
        // Compaction has put the delete horizon in the place of the first timestamp.
        Some(header) if header.delete_horizon().is_some() => Ok(Some(header.max_timestamp)),
        Some(_) | None => Ok(header.map(|header| header.base_timestamp)),
    }
}

fn put_answer(answer: &mut BytesMut, log_id: LogId, offset: Offset, end: Offset, time: Option<i64>) {
    answer.put_u64_le(log_id.0);
    answer.put_i64_le(offset.0);
    answer.put_i64_le(end.0);
    answer.put_i64_le(time.unwrap_or(NO_TIME));
}

#[cfg(test)]
mod tests {
    use super::{BrokerId, Outputs, QUESTION};
    use crate::api::produce::tests::to;
    use crate::broker::rig::Rig;
    use crate::protocol::Uuid;
    use crate::protocol::messages::find_coordinator::FindCoordinatorRequest;
    use crate::protocol::messages::offset_commit::{OffsetCommitRequest, request};
    use crate::record::{BatchBuilder, EndMarker};
    use bytes::Bytes;

    /// Two records.
    fn batch_at(time: i64) -> Bytes {
        let mut batch = BatchBuilder::new();
        batch.push(time, None, Some(b"one"));
        batch.push(time, None, Some(b"two"));
        batch.build().freeze()
    }

    fn commit(rig: &mut Rig, offset: i64) {
        let partitions = vec![request::Partitions { partition_index: 0, committed_offset: offset, ..Default::default() }];
        let topics = vec![request::Topics { topic_id: Uuid::ZERO, name: "orders".into(), partitions }];
        let request = OffsetCommitRequest { group_id: "g".into(), topics, ..OffsetCommitRequest::default() };
        assert_eq!(rig.ask(&request, 8).topics[0].partitions[0].error_code, 0);
    }

    /// Lag in records and in milliseconds.
    fn lag(rig: &Rig) -> (Option<i64>, Option<i64>) {
        let metrics = rig.broker.metrics(rig.now);
        let [group] = &metrics.groups[..] else { panic!("one group: {:?}", metrics.groups) };
        assert_eq!((&*group.group, &*group.topic, group.partition), ("g", "orders", 0));
        (group.lag, group.lag_ms)
    }

    #[test]
    fn the_lag_is_what_the_group_has_not_read() {
        let mut rig = Rig::new();
        rig.topic("orders", 1, &[]);
        rig.ask(&FindCoordinatorRequest { coordinator_keys: vec!["g".into()], ..Default::default() }, 6);
        rig.advance(3_000);
        let produced = rig.now.wall.0;
        for _ in 0..3 {
            rig.ask(&to("orders", -1, &[(0, Some(batch_at(produced)))]), 9);
        }
        commit(&mut rig, 0);
        assert_eq!(lag(&rig), (None, None));
        rig.advance(10_000);
        let age = |rig: &Rig| rig.now.wall.0 - produced;
        assert_eq!(lag(&rig), (Some(6), Some(age(&rig))));
        commit(&mut rig, 4);
        rig.advance(10_000);
        assert_eq!(lag(&rig), (Some(2), Some(age(&rig))));
        commit(&mut rig, 6);
        rig.advance(10_000);
        assert_eq!(lag(&rig), (Some(0), Some(0)));
        let mut rig = rig.restart();
        commit(&mut rig, 2);
        rig.advance(10_000);
        assert_eq!(lag(&rig), (Some(4), Some(age(&rig))), "the batch is read from the disk");
    }

    #[test]
    fn a_marker_after_the_last_record_is_no_delay() {
        let mut rig = Rig::with_settings(&[("transaction.partition.verification.enable", "false")]);
        rig.topic("orders", 1, &[]);
        rig.ask(&FindCoordinatorRequest { coordinator_keys: vec!["g".into()], ..Default::default() }, 6);
        rig.advance(3_000);
        let write = |rig: &mut Rig, sequence: i32| {
            let mut batch = BatchBuilder::new().in_transaction(7, 0, sequence);
            batch.push(rig.now.wall.0, None, Some(b"one"));
            let mut request = to("orders", -1, &[(0, Some(batch.build().freeze()))]);
            request.transactional_id = Some("tx".into());
            assert_eq!(rig.ask(&request, 9).responses[0].partition_responses[0].error_code, 0);
            let marker = EndMarker { producer_id: 7, producer_epoch: 0, coordinator_epoch: 0, is_commit: true };
            rig.end_transaction("orders", 0, marker);
        };
        write(&mut rig, 0);
        commit(&mut rig, 1);
        rig.advance(10_000);
        assert_eq!(lag(&rig), (Some(1), Some(0)));
        let produced = rig.now.wall.0;
        write(&mut rig, 1);
        rig.advance(10_000);
        assert_eq!(lag(&rig), (Some(3), Some(rig.now.wall.0 - produced)));
        let mut rig = rig.restart();
        commit(&mut rig, 1);
        rig.advance(10_000);
        assert_eq!(lag(&rig), (Some(3), Some(rig.now.wall.0 - produced)), "the batches are read from the disk");
    }

    /// A client may commit any offset, and a producer may choose any timestamp.
    #[test]
    fn extreme_offsets_and_timestamps_are_a_long_lag() {
        for time in [i64::MIN, i64::MAX] {
            let mut rig = Rig::new();
            rig.topic("orders", 1, &[("message.timestamp.after.max.ms", "9223372036854775807")]);
            rig.ask(&FindCoordinatorRequest { coordinator_keys: vec!["g".into()], ..Default::default() }, 6);
            rig.advance(3_000);
            rig.ask(&to("orders", -1, &[(0, Some(batch_at(time)))]), 9);
            for offset in [0, i64::MIN, i64::MAX] {
                commit(&mut rig, offset);
                rig.advance(10_000);
                let expected = if offset < 0 { i64::MAX } else { 2 - offset.min(2) };
                assert_eq!(lag(&rig).0, Some(expected), "offset {offset}");
            }
        }
    }

    /// The first read finds a marker, and the leader goes on in the next segment. The rig panics if the broker halts.
    #[test]
    fn a_question_that_comes_again_during_its_read_does_not_stop_the_leader() {
        let mut rig = Rig::with_settings(&[("transaction.partition.verification.enable", "false")]);
        rig.topic("orders", 1, &[("segment.ms", "60000")]);
        let mut batch = BatchBuilder::new().in_transaction(7, 0, 0);
        batch.push(rig.now.wall.0, None, Some(b"one"));
        let mut request = to("orders", -1, &[(0, Some(batch.build().freeze()))]);
        request.transactional_id = Some("tx".into());
        rig.ask(&request, 9);
        rig.end_transaction("orders", 0, EndMarker { producer_id: 7, producer_epoch: 0, coordinator_epoch: 0, is_commit: true });
        rig.advance(70_000);
        let produced = rig.now.wall.0;
        rig.ask(&to("orders", -1, &[(0, Some(batch_at(produced)))]), 9);
        assert_eq!(rig.segments_of("orders", 0).len(), 2);
        let mut rig = rig.restart();
        let log_id = rig.view().cluster.log_of("orders", 0).expect("it was created");
        let question = Bytes::from([&[QUESTION][..], &log_id.0.to_le_bytes(), &1i64.to_le_bytes(), &[1]].concat());
        let mut out = Outputs::default();
        for _ in 0..2 {
            rig.broker.group_lag_message(rig.now, BrokerId(1), question.clone(), &mut out);
        }
        rig.perform(out);
        assert_eq!(rig.broker.group_lag.times.values().collect::<Vec<_>>(), [&produced]);
    }

    #[test]
    fn the_delete_horizon_of_a_tombstone_is_not_its_time() {
        let mut rig = Rig::new();
        rig.topic("orders", 1, &[("cleanup.policy", "compact"), ("segment.ms", "1000")]);
        rig.ask(&FindCoordinatorRequest { coordinator_keys: vec!["g".into()], ..Default::default() }, 6);
        let (mut batch, produced) = (BatchBuilder::new(), rig.now.wall.0);
        batch.push(produced, Some(b"key"), None);
        rig.ask(&to("orders", -1, &[(0, Some(batch.build().freeze()))]), 9);
        rig.advance(20_000);
        commit(&mut rig, 0);
        rig.advance(10_000);
        assert_eq!(lag(&rig), (Some(1), Some(rig.now.wall.0 - produced)));
    }
}
