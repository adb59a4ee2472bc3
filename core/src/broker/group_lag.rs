//! The lag of consumer groups, for metrics: how far each committed offset is behind the end of its partition.
//!
//! A group's coordinator knows the committed offsets, but only the partitions' leaders know the end offsets. To compute the lag,
//! the coordinator's broker asks the leaders before each scrape of its metrics, and otherwise every [`ASK_MS`] milliseconds. It
//! asks about at most [`METRICS_PARTITIONS_MAX`] committed offsets. The lag ([`Measure`]) is the end offset minus the offset that
//! was committed when the broker asked. Subtracting a newer commit from that older end offset would make the lag look too small.
//! If a message is lost, the broker keeps reporting the previous lag.
//!
//! A group's lag in time is the age of the first record that the group has not read. The partition's leader reads that record's
//! batch once for each committed offset, and normally takes the timestamp from the batch header. It looks for the exact record
//! only if the offset lies within a batch whose timestamps span more than [`SPAN_MS_MAX`]. Transaction markers do not count as
//! unread records: otherwise a group that has read every record could seem to lag behind the last marker.
//!
//! To measure lag, the coordinator's broker sends a question to a partition leader, which answers. Both messages are
//! little-endian. A question is the byte 0, then one entry for each committed offset. The entry has the log id (u64), the
//! committed offset (i64), and a byte that is 1 if the coordinator needs the timestamp. An answer is the byte 1, then entries
//! with log id (u64), committed offset (i64), high watermark (i64) and timestamp (i64). The timestamp is that of the first
//! unread record, -1 for none, or `i64::MAX` if the group has read all records. If a log begins after an offset in the question,
//! a further message comes before the answer: the byte 2, then entries with log id (u64) and the start of the log (i64).

use super::Broker;
use crate::coordinator::group::{Groups, belongs_to};
use crate::disk::ReadBytes;
use crate::ids::{BrokerId, LogId, Offset};
use crate::limits::{METRICS_PARTITIONS_MAX, TIME_LOOKUP_BYTES_PER_REQUEST_MAX};
use crate::log::{ReadPlan, RecordRun, SearchEnd, Sought, Stretch, TimeSearch, TimeSearched};
use crate::output::{Output, Outputs};
use crate::partition::Asker;
use crate::protocol::Text;
use crate::raft::MessageKind;
use crate::record::BatchHeader;
use crate::sorted::SortedMap;
use crate::time::{Instant, Now};
use bytes::{Buf, BufMut, Bytes, BytesMut};

/// Milliseconds between two questions without a scrape.
const ASK_MS: u64 = 10_000;
/// Milliseconds that a scrape waits for the answers. Scrapes within this time share one question.
const ANSWER_MS: u64 = 250;
/// Milliseconds between the timestamps of a batch up to which the first one stands for all.
const SPAN_MS_MAX: i64 = 250;
const QUESTION: u8 = 0;
const ANSWER: u8 = 1;
const STARTS: u8 = 2;
const START_BYTES: usize = 16;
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
    /// The committed offset when the broker measured the lag.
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
    /// Until when a scrape waits for the answers to the last questions.
    answers_until: Instant,
    is_scrape_waiting: bool,
    /// The questions without an answer, each with the groups that have committed this offset.
    open: SortedMap<(LogId, Offset), Vec<Text>>,
    /// The last answer for each group and partition.
    measures: SortedMap<(Text, LogId), Measure>,
    /// The starts of the logs that have deleted records before a group got them.
    starts: SortedMap<LogId, Offset>,
    /// Reads and searches of batches under way, for other coordinators or this one.
    reads: SortedMap<Question, Look>,
}

/// The coordinator's broker, the partition's log and the committed offset.
type Question = (BrokerId, LogId, Offset);

/// The lag of a group in one partition at one moment.
#[derive(Clone, Copy, Debug)]
struct Measure {
    committed: Offset,
    /// The high watermark.
    end: Offset,
    /// The timestamp of the record at `committed`, or [`ALL_READ`].
    time: Option<i64>,
    /// When the answer arrived, by the wall clock.
    at_ms: i64,
}

impl GroupLag {
    /// The start of a log if it has passed a group, and otherwise a lower offset.
    pub(super) fn log_start(&self, log_id: LogId) -> Offset {
        self.starts.get(&log_id).copied().unwrap_or(Offset(0))
    }

    /// The high watermark and the timestamp of a group's first unread record, as last measured.
    pub(super) fn measured(&self, group: &Text, log_id: LogId) -> Option<(Offset, Option<i64>)> {
        self.measures.get(&(group.clone(), log_id)).map(|measure| (measure.end, measure.time))
    }
}

impl Measure {
    /// The timestamp of the record at `offset`, if this measure has it.
    fn time_at(&self, offset: Offset) -> Option<i64> {
        self.time.filter(|time| self.committed == offset && *time != ALL_READ)
    }
}

/// The first batch of a read.
enum First {
    /// The time of the first unread record.
    Time(Option<i64>),
    /// A marker, with the offset after it.
    Marker(Offset),
    /// A batch whose header does not have the time.
    Wide,
}

#[derive(Clone, Copy, Debug)]
struct Look {
    start: Offset,
    end: Offset,
    stretch: Stretch,
    /// How many more markers it may pass over.
    markers: u32,
}

impl Broker {
    /// A scrape wants the present lag. It should wait while [`Broker::is_measuring_group_lag`].
    pub fn measure_group_lag(&mut self, now: Now) {
        if self.group_lag.answers_until <= now.monotonic {
            self.group_lag.ask_at = now.monotonic;
        }
        self.group_lag.is_scrape_waiting = true;
    }

    /// Whether a scrape waits for answers, at the end of a round. This lasts at most 250 ms.
    #[must_use]
    pub fn is_measuring_group_lag(&self) -> bool {
        self.group_lag.is_scrape_waiting && !self.group_lag.open.is_empty()
    }

    /// When the next question is due, or a scrape stops waiting; never without coordinators.
    pub(super) fn group_lag_due(&self) -> Option<Instant> {
        if self.is_measuring_group_lag() {
            return Some(self.group_lag.answers_until);
        }
        self.control.coordinators.groups.runtime.logs().next().map(|_| self.group_lag.ask_at)
    }

    /// Asks the leaders of all partitions with committed offsets, if it is time.
    pub(super) fn ask_for_group_lag(&mut self, now: Now) {
        if self.group_lag.ask_at > now.monotonic || self.control.coordinators.groups.runtime.logs().next().is_none() {
            self.group_lag.is_scrape_waiting &= self.group_lag.answers_until > now.monotonic;
            return;
        }
        self.group_lag.ask_at = now.monotonic.plus_ms(ASK_MS);
        self.group_lag.answers_until = now.monotonic.plus_ms(ANSWER_MS);
        let (mut open, mut measures) = (SortedMap::<_, Vec<Text>>::new(), SortedMap::new());
        let commits = self.commits().take(METRICS_PARTITIONS_MAX).map(|commit| (commit.group, commit.log_id, commit.offset));
        let starts = self.listed_progress().map(|(group, log_id, progress)| (group, log_id, Offset(progress.start())));
        for (group, log_id, offset) in commits.chain(starts) {
            open.entry((log_id, offset)).or_default().push(group.clone());
            let key = (group.clone(), log_id);
            measures.extend(self.group_lag.measures.get(&key).map(|measure| (key, *measure)));
        }
        self.group_lag.starts.retain(|log_id, start| open.range((*log_id, Offset(i64::MIN))..(*log_id, *start)).next().is_some());
        let mut questions: SortedMap<BrokerId, BytesMut> = SortedMap::new();
        open.retain(|&(log_id, offset), groups| {
            let Some(leader) = self.local.leaders.get(log_id).and_then(|known| known.leader) else { return false };
            let question = questions.entry(leader).or_insert_with(|| BytesMut::from(&[QUESTION][..]));
            question.put_u64_le(log_id.0);
            question.put_i64_le(offset.0);
            let time_of = |group: &Text| measures.get(&(group.clone(), log_id))?.time_at(offset);
            question.put_u8(u8::from(groups.iter().any(|group| time_of(group).is_none())));
            true
        });
        (self.group_lag.open, self.group_lag.measures) = (open, measures);
        for (leader, question) in questions {
            self.send_message(leader, MessageKind::GroupLag, question.freeze());
        }
    }

    /// A question or an answer of another broker, or of this one.
    pub(super) fn group_lag_message(&mut self, now: Now, from: BrokerId, mut message: Bytes, out: &mut Outputs) {
        match message.try_get_u8() {
            Ok(QUESTION) => {
                let (mut starts, mut answer) = (BytesMut::from(&[STARTS][..]), BytesMut::from(&[ANSWER][..]));
                while message.len() >= QUESTION_BYTES {
                    let (log_id, offset) = (LogId(message.get_u64_le()), Offset(message.get_i64_le()));
                    self.look_at_lag(from, log_id, offset, message.get_u8() != 0, &mut answer, out);
                    let replica = self.local.view(now).replica(log_id);
                    if let Some(start) =
                        replica.map(|(partition, raft)| partition.log_start(raft)).filter(|start| *start > offset)
                    {
                        starts.put_u64_le(log_id.0);
                        starts.put_i64_le(start.0);
                    }
                }
                for message in [starts, answer].into_iter().filter(|message| message.len() > 1) {
                    self.send_message(from, MessageKind::GroupLag, message.freeze());
                }
            }
            Ok(STARTS) => {
                while message.len() >= START_BYTES {
                    let (log_id, start) = (LogId(message.get_u64_le()), Offset(message.get_i64_le().max(0)));
                    if self.cluster().partition_of(log_id).is_some() {
                        self.group_lag.starts.insert(log_id, start);
                    }
                }
            }
            Ok(ANSWER) => {
                while message.len() >= ANSWER_BYTES {
                    let (log_id, offset) = (LogId(message.get_u64_le()), Offset(message.get_i64_le()));
                    let (end, time) = (Offset(message.get_i64_le()), message.get_i64_le());
                    for group in self.group_lag.open.remove(&(log_id, offset)).unwrap_or_default() {
                        let key = (group, log_id);
                        let before = self.group_lag.measures.get(&key).and_then(|measure| measure.time_at(offset));
                        let time = if time == NO_TIME { before } else { Some(time) };
                        self.group_lag.measures.insert(key, Measure { committed: offset, end, time, at_ms: now.wall.0 });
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
        if self.group_lag.reads.contains_key(&(from, log_id, offset)) {
            return;
        }
        let remote = self.local.partitions.get(log_id).and_then(|partition| partition.remote().log.after(offset).first());
        if let Some(segment) =
            remote.filter(|segment| is_time_wanted && offset < raft.log().log_start() && segment.max_timestamp >= 0)
        {
            // A scrape reads nothing from the remote store, so the lag is too low by up to one segment.
            put_answer(answer, log_id, offset, raft.high_watermark(), Some(segment.max_timestamp));
        } else if is_time_wanted {
            let start = offset.max(raft.log().log_start());
            self.find_unread((from, log_id, offset), start, MARKERS_MAX, answer, out);
        } else {
            put_answer(answer, log_id, offset, raft.high_watermark(), None);
        }
    }

    /// Answers with the time of the first record at `start` or later, at once or when it is read.
    fn find_unread(
        &mut self,
        (from, log_id, offset): Question,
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
                ReadPlan::Ready(run) => match first_batch(&run, start, markers) {
                    First::Time(time) => return put_answer(answer, log_id, offset, end, time),
                    First::Marker(next) => (start, markers) = (next, markers - 1),
                    First::Wide => return self.search_unread((from, log_id, offset), (start, end), run, out),
                },
                ReadPlan::Empty => return put_answer(answer, log_id, offset, end, Some(ALL_READ)),
            }
        }
    }

    /// Looks for the record at `start` outside the broker's loop, because its batch may be compressed.
    fn search_unread(&mut self, question: Question, (start, end): (Offset, Offset), run: RecordRun, out: &mut Outputs) {
        let (from, log_id, offset) = question;
        self.group_lag.reads.insert(question, Look { start, end, stretch: Stretch::default(), markers: 0 });
        let search =
            TimeSearch { run, sought: Sought::AtOrAfter(i64::MIN), from: start, bytes_left: TIME_LOOKUP_BYTES_PER_REQUEST_MAX };
        out.push(Output::Search { token: self.read_token(Asker::GroupLag { from, log_id, offset }), search });
    }

    /// The search within a batch is complete: answers the coordinator.
    pub(super) fn group_lag_searched(&mut self, question: Question, found: TimeSearched, out: &mut Outputs) {
        let (from, log_id, offset) = question;
        let Some(Look { end, .. }) = self.group_lag.reads.remove(&question) else { return };
        let mut answer = BytesMut::from(&[ANSWER][..]);
        match found.end {
            SearchEnd::Found(record) => put_answer(&mut answer, log_id, offset, end, Some(record.timestamp)),
            // Compaction has deleted the last records of the batch.
            SearchEnd::Passed(next) => self.find_unread(question, next, MARKERS_MAX, &mut answer, out),
            SearchEnd::Newest(..) | SearchEnd::TooFewBytes => put_answer(&mut answer, log_id, offset, end, None),
        }
        if answer.len() > 1 {
            self.send_message(from, MessageKind::GroupLag, answer.freeze());
        }
    }

    /// The batch at a committed offset was read: answers the coordinator.
    pub(super) fn group_lag_read(&mut self, (from, log_id, offset): Question, data: &ReadBytes, out: &mut Outputs) {
        let Some(Look { start, end, stretch, markers }) = self.group_lag.reads.remove(&(from, log_id, offset)) else { return };
        let Some(raft) = self.local.replicas.group(log_id) else { return };
        match raft.log().finish_read(start, end, 1, stretch, data, self.config.mutant) {
            Ok(run) => {
                let mut answer = BytesMut::from(&[ANSWER][..]);
                match first_batch(&run, start, markers) {
                    First::Time(time) => put_answer(&mut answer, log_id, offset, end, time),
                    First::Marker(next) => self.find_unread((from, log_id, offset), next, markers - 1, &mut answer, out),
                    First::Wide => self.search_unread((from, log_id, offset), (start, end), run, out),
                }
                if answer.len() > 1 {
                    self.send_message(from, MessageKind::GroupLag, answer.freeze());
                }
            }
            Err(damage) => self.read_is_damaged((log_id, start), data.data().len(), damage, out),
        }
    }

    /// The committed offsets of all groups coordinated here, up to `listed_max`, and how many are left out. Looks only at those that
    /// it lists: there may be millions.
    pub(super) fn group_metrics(&self, now: Now, listed_max: usize) -> (Vec<GroupMetrics>, usize) {
        let metrics = self.commits().take(listed_max).map(|Commit { group, topic, partition, log_id, offset }| {
            let measure = self.group_lag.measures.get(&(group.clone(), log_id));
            // Clients choose committed offsets and timestamps of records.
            let lag = measure.map(|measure| measure.end.0.saturating_sub(measure.committed.0).max(0));
            let lag_ms = measure.and_then(|measure| {
                // The lag grows only while the group stays at its offset.
                let until_ms = if measure.committed == offset { now.wall.0 } else { measure.at_ms };
                if lag == Some(0) { Some(0) } else { measure.time.map(|time| until_ms.saturating_sub(time).max(0)) }
            });
            let committed = measure.map_or(offset, |measure| measure.committed);
            GroupMetrics { group: group.to_string(), topic: topic.to_string(), partition, committed, lag, lag_ms }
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

    pub(super) fn group_states(&self) -> impl Iterator<Item = &Groups> {
        let runtime = &self.control.coordinators.groups.runtime;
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

/// Judges the batch with the offset `start` by its header. A marker counts as a record if `markers` is 0.
fn first_batch(run: &RecordRun, start: Offset, markers: u32) -> First {
    let Some(header) = run.slices.first().and_then(|batch| BatchHeader::parse(batch).ok()) else { return First::Time(None) };
    if header.is_control() && markers > 0 {
        First::Marker(header.offset_end())
    } else if header.is_log_append_time() || header.delete_horizon().is_some() {
        // The field of the first timestamp has the producer's time, or compaction has put the delete horizon there.
        First::Time(Some(header.max_timestamp))
    } else if start > header.base_offset && header.max_timestamp.saturating_sub(header.base_timestamp) > SPAN_MS_MAX {
        First::Wide
    } else {
        First::Time(Some(header.base_timestamp))
    }
}

/// The entries of a question. Each begins with its log.
pub(super) fn entries_for_leaders(message: &[u8]) -> Option<core::slice::Chunks<'_, u8>> {
    Some(message.strip_prefix(&[QUESTION])?.chunks(QUESTION_BYTES))
}

fn put_answer(answer: &mut BytesMut, log_id: LogId, offset: Offset, end: Offset, time: Option<i64>) {
    answer.put_u64_le(log_id.0);
    answer.put_i64_le(offset.0);
    answer.put_i64_le(end.0);
    answer.put_i64_le(time.unwrap_or(NO_TIME));
}

#[cfg(test)]
mod tests {
    use super::{BrokerId, Offset, Outputs, QUESTION};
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
    fn a_scrape_has_the_present_lag_of_a_group_that_moves_within_a_batch() {
        let mut rig = Rig::new();
        rig.topic("orders", 1, &[]);
        rig.ask(&FindCoordinatorRequest { coordinator_keys: vec!["g".into()], ..Default::default() }, 6);
        rig.advance(3_000);
        let (mut batch, first) = (BatchBuilder::new(), rig.now.wall.0 - 60_000);
        (0..4).for_each(|number| batch.push(first + number * 5_000, None, Some(b"one")));
        rig.ask(&to("orders", -1, &[(0, Some(batch.build().freeze()))]), 9);
        for offset in 0..4 {
            rig.advance(300);
            let before = (offset > 0).then(|| lag(&rig).0);
            commit(&mut rig, offset);
            assert!(before.is_none_or(|before| before == lag(&rig).0 && lag(&rig).1.is_some()), "the last measure stays");
            rig.broker.measure_group_lag(rig.now);
            rig.advance(1);
            assert!(!rig.broker.is_measuring_group_lag());
            assert_eq!(lag(&rig), (Some(4 - offset), Some(rig.now.wall.0 - first - offset * 5_000)));
        }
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
        rig.broker.group_lag.open.insert((log_id, Offset(1)), vec!["g".into()]);
        for _ in 0..2 {
            rig.broker.group_lag_message(rig.now, BrokerId(1), question.clone(), &mut out);
        }
        rig.perform(out);
        assert_eq!(rig.broker.group_lag.measures.values().map(|measure| measure.time).collect::<Vec<_>>(), [Some(produced)]);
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
