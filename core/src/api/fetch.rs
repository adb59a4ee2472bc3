//! Fetch: decides which records of each partition a consumer gets, and when.
//!
//! The broker checks whether it can answer a Fetch request on arrival, whenever a requested partition's high watermark moves,
//! and when `max.wait` expires. This check reads nothing from disk; it only works out what to read from each partition. Once
//! the response is due, the broker reads those records and sends them.
//!
//! For an incremental Fetch request, [`super::fetch_session`] adds the partitions that the request leaves out, if they may have news.
//!
//! A consumer with `read_committed` gets the records before the last stable offset, and a list of the aborted transactions among
//! them. The consumer skips the aborted records itself. The list has only transactions that overlap the records of this response.
//!
//! Only the leader serves records from tiered storage. A partition whose object is not in memory yet has no records meanwhile.
//!
//! Source: Kafka `ReplicaManager.readFromLog`, `DelayedFetch`, `FetchRequest`; KIP-74 (size limits), KIP-392 (fetching from
//! followers), KIP-320 and KIP-595 (leader epochs), KIP-98 (transactions). One difference: a follower that is behind the
//! requested offset answers NOT_LEADER_OR_FOLLOWER. Kafka answers OFFSET_OUT_OF_RANGE, which makes a client with old metadata
//! reset its position.

mod far;
mod runs;

pub(crate) use far::Looked;
use runs::{aborted_in, cut, offset_end};

use super::fetch_session::{Key, SessionUse};
use super::{READ_COMMITTED, TopicKey, View, check_epoch};
use crate::disk::{FileName, ReadBytes};
use crate::ids::{BrokerId, LeaderEpoch, LogId, Offset, TopicId};
use crate::log::{ReadPlan, RecordRun, Stretch};
use crate::mutant::Mutant;
use crate::partition::Partition;
use crate::protocol::messages::fetch::response::AbortedTransactions;
use crate::protocol::messages::fetch::{FetchRequest, FetchResponse, request, response};
use crate::protocol::{self, ErrorCode, Text, Uuid};
use crate::raft::RaftGroup;
use crate::record::BatchHeader;
use crate::remote::{RemoteRecords, Unread};
use crate::security::{CLUSTER_NAME, Operation, ResourceType};
use crate::sorted::{SortedMap, SortedSet};
use bytes::Bytes;

/// One partition of a request.
#[derive(Debug)]
struct Wanted {
    topic: usize,
    partition: i32,
    leader_epoch: i32,
    offset: i64,
    last_fetched_epoch: i32,
    bytes_max: i32,
    /// Its log, or the error if there is no such partition.
    log_id: Result<LogId, ErrorCode>,
    far: Option<Box<far::Far>>,
}

/// A fetch request on its way to its answer.
#[derive(Debug)]
pub struct FetchJob {
    version: i16,
    topics: Vec<(Text, Uuid)>,
    wanted: Vec<Wanted>,
    pub(crate) session: SessionUse,
    /// Whether the session has further partitions, which join the job when they have news.
    pub(crate) has_resting: bool,
    bytes_min: usize,
    bytes_max: i32,
    isolation: i8,
    replica: i32,
    /// The rack of the consumer; empty if the request has none.
    rack: Text,
    /// The answers of the partitions once they are due. They may still wait for their reads.
    due: Option<Vec<Answer>>,
    reads_open: usize,
    /// Whether the request has had to wait for the remote store.
    awaits_object: bool,
    is_new: bool,
    pub(crate) spread: far::Spread,
}

/// What one partition answers.
#[derive(Debug, Default, Clone)]
struct Answer {
    error: Option<ErrorCode>,
    high_watermark: i64,
    last_stable: i64,
    log_start: i64,
    diverging: Option<(LeaderEpoch, Offset)>,
    /// A replica in the consumer's rack. The consumer should fetch from it instead.
    preferred: Option<BrokerId>,
    records: Records,
    /// Whether the partition's next records are in tiered storage.
    is_remote: bool,
    /// The aborted transactions. Kafka's list is null in some answers and empty in others, and clients see the difference.
    aborted: Option<Vec<AbortedTransactions>>,
}

#[derive(Debug, Default, Clone)]
enum Records {
    #[default]
    None,
    Ready(RecordRun),
    Disk(DiskRead),
}

/// A range that must be read from disk for one partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DiskRead {
    /// Of which log.
    pub log_id: LogId,
    /// The file.
    pub file: FileName,
    /// Where.
    pub position: u64,
    /// How much.
    pub length: u32,
    from: Offset,
    end: Offset,
    bytes_max: u32,
    /// The offset with which the range begins.
    stretch: Stretch,
    /// Whether the answer has the first batch even if it is larger than the limit.
    whole_first: bool,
}

/// Whether a request can still wait.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Patience {
    /// It may wait for more data.
    Left,
    /// Its `max.wait` is over.
    Over,
}

impl FetchJob {
    /// Looks up the partitions of a request. If it names a partition twice, the first place and the last position count.
    #[must_use]
    pub fn new(view: &View<'_>, version: i16, request: FetchRequest, session: SessionUse) -> FetchJob {
        let replica = if version >= 15 { request.replica_state.replica_id } else { request.replica_id };
        let mut job = FetchJob {
            version,
            topics: Vec::new(),
            wanted: Vec::new(),
            has_resting: false,
            session,
            bytes_min: usize::try_from(request.min_bytes).unwrap_or(0),
            bytes_max: request.max_bytes.min(view.fetch_bytes_max),
            isolation: request.isolation_level,
            rack: request.rack_id,
            replica,
            due: None,
            reads_open: 0,
            awaits_object: false,
            is_new: true,
            spread: far::Spread::default(),
        };
        job.add(view, request.topics);
        job
    }

    /// Adds partitions that the job lacks so far.
    pub(crate) fn add(&mut self, view: &View<'_>, entries: Vec<request::Topics>) {
        let (topics, wanted, version, replica) = (&mut self.topics, &mut self.wanted, self.version, self.replica);
        let mut topic_places: SortedMap<(Text, Uuid), usize> = topics.iter().cloned().zip(0..).collect();
        let mut places: SortedMap<(usize, i32), usize> = SortedMap::new();
        let is_impostor = replica >= 0 && view.allow(Operation::ClusterAction, ResourceType::Cluster, CLUSTER_NAME).is_err();
        for entry in entries {
            let topic = *topic_places.entry((entry.topic, entry.topic_id)).or_insert_with_key(|named| {
                topics.push(named.clone());
                topics.len() - 1
            });
            let key = if version >= 13 { TopicKey::Id(TopicId(topics[topic].1.0)) } else { TopicKey::Name(&topics[topic].0) };
            for asked in entry.partitions {
                let log_id =
                    if is_impostor { Err(ErrorCode::TopicAuthorizationFailed) } else { view.log_of(key, asked.partition) };
                let one = Wanted::new(topic, &asked, log_id);
                match places.get(&(topic, asked.partition)) {
                    Some(place) => wanted[*place] = one,
                    None => {
                        places.insert((topic, asked.partition), wanted.len());
                        wanted.push(one);
                    }
                }
            }
        }
    }

    /// The partitions of a session that have nothing for the consumer: neither in the answer, nor after its reads.
    pub(crate) fn idle(&self, view: &View<'_>) -> Vec<(Key, LogId)> {
        let answers = self.due.iter().flatten().filter(|_| self.session.going() != 0);
        let idle = self.wanted.iter().zip(answers).filter(|(wanted, answer)| self.is_idle(view, wanted, answer));
        let key = |wanted: &Wanted| (self.topics[wanted.topic].0.clone(), self.topics[wanted.topic].1, wanted.partition);
        idle.filter_map(|(wanted, _)| Some((key(wanted), wanted.log_id.ok()?))).collect()
    }

    fn is_idle(&self, view: &View<'_>, wanted: &Wanted, answer: &Answer) -> bool {
        if let Some(far) = &wanted.far {
            return far.is_idle();
        }
        let ends = |it: &Answer| {
            let end = if self.isolation == READ_COMMITTED { it.last_stable } else { it.high_watermark };
            (wanted.offset >= end && !it.is_elsewhere()).then_some((it.high_watermark, it.log_start))
        };
        ends(answer).is_some_and(|told| ends(&self.look(view, wanted, 0, false)) == Some(told))
    }

    /// The replicas of this broker whose news wakes the request.
    pub fn logs(&self) -> impl Iterator<Item = LogId> {
        self.wanted.iter().filter_map(|w| w.log_id.ok())
    }

    /// Evaluates all partitions. `Some`: the answer is due after these reads, each with the number of its partition. `None`: the
    /// request waits.
    pub fn evaluate(&mut self, view: &View<'_>, patience: Patience) -> Option<Vec<(usize, DiskRead)>> {
        assert!(self.due.is_none(), "a due fetch is not evaluated again");
        let ((mut answers, found), is_new) = (self.look_at_all(view), core::mem::take(&mut self.is_new));
        // Remote records do not get more by waiting. An error of the store waits, or the consumer would ask in a tight loop.
        let is_urgent = |(wanted, it): (&Wanted, &Answer)| {
            if it.is_remote { it.records.bytes() > 0 } else { wanted.log_id.is_ok() && it.is_elsewhere() }
        };
        let is_urgent =
            !self.has_resting && self.wanted.iter().all(|w| w.log_id.is_err()) || self.wanted.iter().zip(&answers).any(is_urgent);
        if found == 0 && answers.iter().any(|answer| answer.is_remote) {
            if !is_urgent && (is_new || patience == Patience::Left) {
                self.awaits_object = true;
                return None;
            }
            // A tool would take an answer without any record for a gap that a compaction has left.
            for answer in answers.iter_mut().filter(|answer| answer.is_remote && answer.error.is_none()) {
                *answer = Answer::failed(being_repaired(self.version), None);
            }
        }
        (patience == Patience::Over || found >= self.bytes_min || is_urgent || self.keeps_too_much())
            .then(|| self.settle(answers))
    }

    /// The answer of each partition, and the bytes of all.
    fn look_at_all(&self, view: &View<'_>) -> (Vec<Answer>, usize) {
        let (mut answers, mut found) = (Vec::with_capacity(self.wanted.len()), 0);
        for wanted in &self.wanted {
            let answer =
                self.look(view, wanted, i64::from(self.bytes_max) - i64::try_from(found).unwrap_or(i64::MAX), found == 0);
            found += answer.records.bytes();
            answers.push(answer);
        }
        (answers, found)
    }

    fn settle(&mut self, answers: Vec<Answer>) -> Vec<(usize, DiskRead)> {
        let reads: Vec<(usize, DiskRead)> = answers
            .iter()
            .enumerate()
            .filter_map(|(part, answer)| match &answer.records {
                Records::Disk(read) => Some((part, read.clone())),
                Records::None | Records::Ready(_) => None,
            })
            .collect();
        self.reads_open = reads.len();
        self.due = Some(answers);
        reads
    }

    /// A read of [`FetchJob::evaluate`] is done.
    ///
    /// # Errors
    /// The log is damaged there, with a description. That partition is answered with an error.
    pub fn read_done(&mut self, view: &View<'_>, part: usize, data: &ReadBytes) -> Result<(), String> {
        let answers = self.due.as_mut().expect("only a due fetch reads");
        let Records::Disk(read) = std::mem::take(&mut answers[part].records) else {
            unreachable!("part {part} of a fetch was read twice");
        };
        self.reads_open -= 1;
        match view.replica(read.log_id) {
            // The broker has forgotten the aborted transactions before the new start.
            Some((partition, raft)) if self.isolation == READ_COMMITTED && read.from < raft.log().log_start() => {
                // The consumer's next request may find the records in tiered storage.
                let error = if view.is_tiered(partition) { being_repaired(self.version) } else { ErrorCode::OffsetOutOfRange };
                answers[part] = Answer::failed(error, None);
            }
            Some((partition, raft)) => {
                let run = raft.log().finish_read(read.from, read.end, read.bytes_max, read.stretch, data, view.mutant);
                let run = run.inspect_err(|_| answers[part] = Answer::failed(being_repaired(self.version), None))?;
                answers[part].records = cut(run, read.bytes_max, read.whole_first);
                if self.isolation == READ_COMMITTED {
                    // Compacted files have no aborted records. Without the marker, a consumer would drop committed ones.
                    let is_clean =
                        matches!(read.file, FileName::Archive { .. }) && !view.mutant.is(Mutant::CompactedAbortsListed);
                    let aborted = (!is_clean).then(|| aborted_in(partition, read.from, &answers[part].records, view.mutant));
                    answers[part].aborted = Some(aborted.unwrap_or_default());
                }
            }
            // A client has deleted the topic, or the replica has moved.
            None => answers[part] = Answer::failed(view.why_no_replica(read.log_id), Some(Vec::new())),
        }
        Ok(())
    }

    /// The log and the first record of an open read.
    pub(crate) fn place_of(&self, part: usize) -> Option<(LogId, Offset)> {
        if let Records::Disk(read) = &self.due.as_ref()?[part].records { Some((read.log_id, read.from)) } else { None }
    }

    /// Whether the answer can be made.
    #[must_use]
    pub fn is_ready(&self) -> bool {
        self.due.is_some() && self.reads_open == 0
    }

    pub(crate) fn awaits_object(&self) -> bool {
        self.awaits_object
    }

    /// Whether the request only waits for its reads.
    #[must_use]
    pub fn is_due(&self) -> bool {
        self.due.is_some()
    }

    fn look(&self, view: &View<'_>, wanted: &Wanted, left: i64, is_first: bool) -> Answer {
        if let Some(far) = &wanted.far {
            return far.answer_within(left.min(wanted.bytes_max.into()), is_first);
        }
        if self.isolation != 0 && self.isolation != 1 {
            return Answer::failed(ErrorCode::UnknownServerError, Some(Vec::new()));
        }
        let log_id = match wanted.log_id {
            Ok(log_id) => log_id,
            Err(error) => return Answer::failed(error, Some(Vec::new())),
        };
        self.read(view, wanted, log_id, left, is_first).unwrap_or_else(|error| Answer::failed(error, None))
    }

    fn read(&self, view: &View<'_>, wanted: &Wanted, log_id: LogId, left: i64, is_first: bool) -> Result<Answer, ErrorCode> {
        // Brokers replicate through raft, never through Fetch. So no replica sends a Fetch with a replica id.
        if self.replica >= 0 {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        let (partition, raft) = view.replica(log_id).ok_or_else(|| view.why_no_replica(log_id))?;
        check_epoch(wanted.leader_epoch, raft.term().leader_epoch())?;
        // Clients from v11 on may read from any replica (KIP-392); older ones expect the leader.
        if self.version < 11 && !raft.is_leader() {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        if self.bytes_max < 0 || wanted.bytes_max < 0 {
            return Err(ErrorCode::UnknownServerError);
        }
        let log = raft.log();
        let (log_start, log_end, high_watermark) = (partition.log_start(raft), log.log_end(), raft.high_watermark());
        let last_stable = partition.last_stable_offset(raft);
        let is_committed = self.isolation == READ_COMMITTED;
        let end = match is_committed {
            true if view.mutant.is(Mutant::StableOffsetInclusive) => Offset(last_stable.0 + 1).min(high_watermark),
            true => last_stable,
            false => high_watermark,
        };
        let answer = Answer {
            high_watermark: high_watermark.0,
            last_stable: last_stable.0,
            log_start: log_start.0,
            aborted: is_committed.then(Vec::new),
            ..Answer::default()
        };
        if wanted.last_fetched_epoch >= 0 {
            let (epoch, end) = raft.epoch_end(LeaderEpoch(wanted.last_fetched_epoch));
            if end == Offset::NONE {
                return Err(ErrorCode::OffsetOutOfRange);
            }
            if epoch.0 < wanted.last_fetched_epoch || end.0 < wanted.offset {
                return Ok(Answer { diverging: Some((epoch, end)), ..answer });
            }
        }
        let is_remote = wanted.offset < log.log_start().0 && view.is_tiered(partition);
        // Only a leader that knows all commits has the whole list of remote segments.
        if wanted.offset > log_end.0 && !raft.is_leader() || is_remote && !raft.is_serving() {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        if wanted.offset < log_start.0 || wanted.offset > log_end.0 {
            return Err(ErrorCode::OffsetOutOfRange);
        }
        if raft.is_leader()
            && !is_remote
            && wanted.offset <= high_watermark.0
            && let Some(nearer) = self.nearer(view, raft)
        {
            return Ok(Answer { preferred: Some(nearer), ..answer });
        }
        let from = Offset(wanted.offset);
        let limit = i64::from(wanted.bytes_max).min(left).max(0);
        if from >= end || (limit == 0 && !is_first) {
            return Ok(answer);
        }
        let bytes_max = u32::try_from(limit).expect("a limit of 0 to i32::MAX fits");
        if is_remote {
            match view.partitions.remote().read(view.now.monotonic, partition.remote(), from, bytes_max) {
                Ok(found) => return Ok(answer.with_remote(found, bytes_max, is_first)),
                Err(Unread::Loading) => return Ok(Answer { is_remote, ..answer }),
                Err(Unread::Failed(error)) => {
                    let error = if error == ErrorCode::KafkaStorageError { being_repaired(self.version) } else { error };
                    return Ok(Answer { is_remote, ..Answer::failed(error, None) });
                }
                Err(Unread::Passed) => {}
            }
        }
        let from = from.max(log.log_start());
        if let Some(hole) = log.hole_at(from) {
            return Err(if hole.is_lost { ErrorCode::CorruptMessage } else { being_repaired(self.version) });
        }
        let records = match log.plan_read(from, end, bytes_max) {
            ReadPlan::Empty => Records::None,
            ReadPlan::Ready(run) => cut(run, bytes_max, is_first),
            ReadPlan::Disk { file, position, length, stretch } => {
                Records::Disk(DiskRead { log_id, file, position, length, from, end, bytes_max, stretch, whole_first: is_first })
            }
        };
        let aborted = is_committed.then(|| aborted_in(partition, from, &records, view.mutant));
        Ok(Answer { records, aborted, ..answer })
    }

    /// A replica in the consumer's rack that is in sync, unless the leader itself is there (Kafka `RackAwareReplicaSelector`).
    fn nearer(&self, view: &View<'_>, raft: &RaftGroup) -> Option<BrokerId> {
        if !view.is_rack_aware || self.version < 11 || self.rack.is_empty() {
            return None;
        }
        let is_near = |broker: BrokerId| view.rack(broker).is_some_and(|rack| self.rack.as_str() == rack);
        if is_near(view.broker) {
            return None;
        }
        view.in_sync(raft).into_iter().find(|broker| is_near(*broker))
    }

    /// The log of each partition in the answer, and the bytes of its records.
    pub fn traffic(&self) -> impl Iterator<Item = (LogId, u64)> {
        let answers = self.due.iter().flatten();
        self.wanted.iter().zip(answers).filter_map(|(wanted, answer)| Some((wanted.log_id.ok()?, answer.records.bytes() as u64)))
    }

    /// The answer with all partitions, and what to do with the session.
    ///
    /// # Panics
    /// When a read is missing.
    #[must_use]
    pub fn respond(self, view: &View<'_>) -> (FetchResponse, SessionUse) {
        assert_eq!(self.reads_open, 0, "a fetch is answered when all its reads are in");
        let answers = self.due.expect("a fetch is answered when it is due");
        let mut leaders = SortedSet::new();
        let mut responses: Vec<response::Responses> = self
            .topics
            .into_iter()
            .map(|(topic, topic_id)| response::Responses { topic, topic_id, ..Default::default() })
            .collect();
        for (wanted, answer) in self.wanted.iter().zip(answers) {
            let mut entry = answer.into_response(wanted.partition);
            if self.version >= 16
                && let Some((leader, epoch)) = hint(view, wanted, entry.error_code)
            {
                entry.current_leader = response::CurrentLeader { leader_id: leader.0, leader_epoch: epoch.0 };
                leaders.insert(leader);
            }
            responses[wanted.topic].partitions.push(entry);
        }
        if view.has_authorizer() {
            let last = [ErrorCode::UnknownTopicId.code(), ErrorCode::TopicAuthorizationFailed.code()];
            responses.sort_by_key(|topic| {
                last.iter().position(|code| topic.partitions.first().is_some_and(|one| one.error_code == *code))
            });
        }
        let bad_isolation = self.isolation != 0 && self.isolation != 1;
        let response = FetchResponse {
            error_code: if bad_isolation { ErrorCode::UnknownServerError.code() } else { 0 },
            session_id: 0,
            responses,
            node_endpoints: leaders.into_iter().filter_map(|leader| view.endpoint(leader)).map(node_endpoint).collect(),
            ..Default::default()
        };
        (response, self.session)
    }
}

impl Wanted {
    fn new(topic: usize, asked: &request::Partitions, log_id: Result<LogId, ErrorCode>) -> Wanted {
        Wanted {
            topic,
            partition: asked.partition,
            leader_epoch: asked.current_leader_epoch,
            offset: asked.fetch_offset,
            last_fetched_epoch: asked.last_fetched_epoch,
            bytes_max: asked.partition_max_bytes,
            far: None,
            log_id,
        }
    }
}

impl Records {
    fn bytes(&self) -> usize {
        match self {
            Records::None => 0,
            Records::Ready(run) => run.bytes,
            Records::Disk(read) => usize::try_from(read.length).unwrap_or(usize::MAX),
        }
    }
}

/// The error for damaged records, after which clients try again. Those before version 6 don't know KAFKA_STORAGE_ERROR.
fn being_repaired(version: i16) -> ErrorCode {
    if version < 6 { ErrorCode::NotLeaderOrFollower } else { ErrorCode::KafkaStorageError }
}

impl Answer {
    fn failed(error: ErrorCode, aborted: Option<Vec<AbortedTransactions>>) -> Answer {
        Answer { error: Some(error), high_watermark: -1, last_stable: -1, log_start: -1, aborted, ..Answer::default() }
    }

    /// Whether the consumer has to ask at another offset or another broker.
    fn is_elsewhere(&self) -> bool {
        self.error.is_some() || self.diverging.is_some() || self.preferred.is_some()
    }

    fn with_remote(self, found: RemoteRecords, bytes_max: u32, whole_first: bool) -> Answer {
        let told = found.aborted.iter().map(|it| AbortedTransactions { producer_id: it.producer_id, first_offset: it.first.0 });
        let aborted = self.aborted.is_some().then(|| told.collect());
        Answer { records: cut(found.run, bytes_max, whole_first), aborted, is_remote: true, ..self }
    }

    fn into_response(self, partition: i32) -> response::Partitions {
        let records = match self.records {
            Records::None => protocol::Records::default(),
            Records::Ready(run) => run.slices.into(),
            Records::Disk(_) => unreachable!("all reads are in"),
        };
        let mut entry = response::Partitions {
            partition_index: partition,
            error_code: self.error.map_or(0, ErrorCode::code),
            high_watermark: self.high_watermark,
            last_stable_offset: self.last_stable,
            log_start_offset: self.log_start,
            aborted_transactions: self.aborted,
            preferred_read_replica: self.preferred.map_or(-1, |broker| broker.0),
            // Never null: librdkafka rejects an answer with null records.
            records: Some(records),
            ..Default::default()
        };
        if let Some((epoch, end)) = self.diverging {
            entry.diverging_epoch = response::DivergingEpoch { epoch: epoch.0, end_offset: end.0 };
        }
        entry
    }
}

/// The leader that the client should ask instead, for the errors after which clients do so (KIP-951).
fn hint(view: &View<'_>, wanted: &Wanted, error: i16) -> Option<(BrokerId, LeaderEpoch)> {
    let is_hinted = error == ErrorCode::NotLeaderOrFollower.code() || error == ErrorCode::FencedLeaderEpoch.code();
    if is_hinted { view.hint(wanted.log_id.ok()?) } else { None }
}

fn node_endpoint(endpoint: super::Endpoint) -> response::NodeEndpoints {
    response::NodeEndpoints {
        node_id: endpoint.broker.0,
        host: Text::from(endpoint.host),
        port: i32::from(endpoint.port),
        rack: endpoint.rack.map(Text::from),
    }
}

#[cfg(test)]
#[path = "fetch_tests.rs"]
pub(crate) mod tests;
