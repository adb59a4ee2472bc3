//! ListOffsets: finds the earliest and the latest offset, the record with the greatest timestamp, and the first record at or
//! after a time.
//!
//! A search by timestamp returns the offset of the exact record, not the start of its batch. The broker reads the first batch
//! whose header has a late enough timestamp, and searches its records. If none of them matches, the broker reads the next
//! batch. The search decompresses batches, so it runs outside the broker's main loop ([`crate::log::TimeSearch`]). Afterwards
//! the broker checks the partition's leader and log start offset again, because both may have changed.
//!
//! Source: Kafka `UnifiedLog.fetchOffsetByTimestamp`, KIP-79; KIP-734, KIP-1005, KIP-1023 for the special timestamps. A new
//! leader returns a retriable error until it has committed an entry of its own epoch (KIP-207). `tiered` has the part
//! for tiered storage.
//!
//! For a client with `read_committed`, ListOffsets finds no record at or after the last stable offset.

mod tiered;

use super::{READ_COMMITTED, TopicKey, View};
use crate::disk::{FileName, ReadBytes};
use crate::ids::{LeaderEpoch, LogId, Offset};
use crate::limits::{TIME_LOOKUP_BYTES_MAX, TIME_LOOKUP_BYTES_PER_REQUEST_MAX};
use crate::log::{ReadPlan, RecordRun, SearchEnd, Sought, Stretch, TimeSearch, TimeSearched, TimedRecord, TimedStretch};
use crate::mutant::Mutant;
use crate::partition::Partition;
use crate::protocol::messages::list_offsets::{ListOffsetsRequest, ListOffsetsResponse, request, response};
use crate::protocol::{ErrorCode, Text};
use crate::raft::RaftGroup;
use crate::sorted::{SortedMap, SortedSet};

/// With this replica id, a tool gets the log end of any replica as its latest offset, as in Kafka.
const DEBUGGING_REPLICA: i32 = -2;

const LATEST: i64 = -1;
const EARLIEST: i64 = -2;
const MAX_TIMESTAMP: i64 = -3;
const EARLIEST_LOCAL: i64 = -4;
const LATEST_TIERED: i64 = -5;
const EARLIEST_PENDING_UPLOAD: i64 = -6;

/// A request on its way to its answer.
#[derive(Debug)]
pub struct ListOffsetsJob {
    topics: Vec<Text>,
    parts: Vec<Part>,
    /// The partition whose look-up is under way. There is one at a time: so no request reads much at once, and all share one
    /// limit.
    present: usize,
    /// Bytes that the look-ups may still read and decompress.
    bytes_left: usize,
    /// Whether the client reads only committed records.
    is_committed: bool,
    /// The error for partitions beyond that limit, and for a leader that does not know its newest commit yet.
    not_now: ErrorCode,
    /// Whether the look-up waits for the remote store.
    awaits_object: bool,
    /// Whether the request has waited long enough for it.
    is_late: bool,
}

#[derive(Debug)]
struct Part {
    topic: usize,
    partition: i32,
    state: State,
}

#[derive(Debug)]
enum State {
    Found(Found),
    Looking(Lookup),
}

/// A log that this broker leads.
#[derive(Clone, Copy, Debug)]
struct Readable<'a> {
    partition: &'a Partition,
    raft: &'a RaftGroup,
    /// The offset up to which the client may read.
    end: Offset,
}

impl<'a> Readable<'a> {
    /// An offset of the local log, with its epoch.
    fn local(self, offset: Offset) -> Found {
        let log = self.raft.log();
        let epoch = if offset < log.log_end() { log.epoch_at(offset) } else { self.raft.term().leader_epoch() };
        Found { offset, epoch, ..Found::NOTHING }
    }

    fn new(partition: &'a Partition, raft: &'a RaftGroup, is_committed: bool) -> Readable<'a> {
        Readable { partition, raft, end: if is_committed { partition.last_stable_offset(raft) } else { raft.high_watermark() } }
    }
}

/// What one partition answers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Found {
    error: Option<ErrorCode>,
    timestamp: i64,
    offset: Offset,
    epoch: LeaderEpoch,
}

impl Found {
    const NOTHING: Found = Found { error: None, timestamp: -1, offset: Offset::NONE, epoch: LeaderEpoch::NONE };

    fn failed(error: ErrorCode) -> Found {
        Found { error: Some(error), ..Found::NOTHING }
    }

    fn record(found: Option<TimedRecord>) -> Found {
        found.map_or(Found::NOTHING, |TimedRecord { offset, timestamp, epoch }| Found { error: None, timestamp, offset, epoch })
    }
}

/// A search for a record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Lookup {
    log_id: LogId,
    wanted: Wanted,
    /// Where the next run starts.
    from: Offset,
    /// Exclusive.
    end: Offset,
    /// The offset with which the range begins that the broker reads from disk, if any.
    stretch: Stretch,
}

/// What the client asked for. When the log start moves, the look-up begins again with it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Wanted {
    /// The first record at or after this time.
    AtOrAfter(i64),
    /// The first record with the greatest time.
    Newest(Newest),
}

/// The state of a search for the newest record. The broker reads the stretches of the log in the order of their greatest
/// timestamp, until no other stretch has a greater one than the record it found. One stretch is enough, unless its newest batch
/// is deleted or not committed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
struct Newest {
    /// The range that the look-up reads at the moment.
    stretch: Option<TimedStretch>,
    /// The newest record so far.
    found: Option<TimedRecord>,
    /// Whether the local log is done, and the look-up reads tiered storage.
    is_remote: bool,
}

/// What a look-up needs next.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum LookupStep {
    /// This range read, for [`ListOffsetsJob::read_done`].
    Read {
        /// The file.
        file: FileName,
        /// Where.
        position: u64,
        /// How much.
        length: u32,
    },
    /// This done, for [`ListOffsetsJob::searched`].
    Search(TimeSearch),
}

impl ListOffsetsJob {
    /// Answers the partitions that need no look-up. The others need [`ListOffsetsJob::advance`]. The `late` logs lack the
    /// commit of acknowledged records.
    #[must_use]
    pub fn new(view: &View<'_>, version: i16, asked: ListOffsetsRequest, late: &SortedSet<LogId>) -> ListOffsetsJob {
        let mut named: SortedMap<(Text, i32), u32> = SortedMap::new();
        for topic in &asked.topics {
            for partition in &topic.partitions {
                *named.entry((topic.name.clone(), partition.partition_index)).or_default() += 1;
            }
        }
        let bytes_left = TIME_LOOKUP_BYTES_PER_REQUEST_MAX;
        let is_committed = asked.isolation_level == READ_COMMITTED;
        let mut job = ListOffsetsJob {
            topics: Vec::new(),
            parts: Vec::new(),
            present: 0,
            bytes_left,
            is_committed,
            not_now: not_now(version),
            awaits_object: false,
            is_late: false,
        };
        for topic in asked.topics {
            for partition in &topic.partitions {
                let is_twice = named.insert((topic.name.clone(), partition.partition_index), 0);
                let state = match is_twice {
                    // The first mention of a partition has answered the others.
                    Some(0) => continue,
                    Some(1) if (asked.replica_id, partition.timestamp) == (DEBUGGING_REPLICA, LATEST) => {
                        log_end(view, &topic.name, partition)
                    }
                    Some(1) => begin(view, version, &topic.name, partition, is_committed, late),
                    Some(_) | None => Err(ErrorCode::InvalidRequest),
                };
                let state = state.unwrap_or_else(|error| State::Found(Found::failed(error)));
                job.parts.push(Part { topic: job.topics.len(), partition: partition.partition_index, state });
            }
            job.topics.push(topic.name);
        }
        job
    }

    /// The next read or search that the look-ups need; `None`: the answer is complete, or waits for the remote store.
    pub fn advance(&mut self, view: &View<'_>) -> Option<LookupStep> {
        self.awaits_object = false;
        while self.present < self.parts.len() && !self.awaits_object {
            let Some(lookup) = self.lookup() else {
                self.present += 1;
                continue;
            };
            let Some(log) = self.leader(view, lookup) else { continue };
            if lookup.from < lookup.start_in(log) {
                // The log may start after the record now.
                let is_known = log.raft.is_serving();
                let state = if is_known { lookup.wanted.seek(log) } else { State::Found(Found::failed(self.not_now)) };
                self.parts[self.present].state = state;
                continue;
            }
            if lookup.from < log.raft.log().log_start() {
                let Some(run) = self.read_remote(view, log, lookup) else { continue };
                return Some(self.search(lookup, run));
            }
            match log.raft.log().plan_read(lookup.from, lookup.end, TIME_LOOKUP_BYTES_MAX) {
                ReadPlan::Empty => self.passed(log, lookup, lookup.end),
                ReadPlan::Ready(run) => return Some(self.search(lookup, run)),
                ReadPlan::Disk { file, position, length, stretch } => {
                    self.parts[self.present].state = State::Looking(Lookup { stretch, ..lookup });
                    return Some(LookupStep::Read { file, position, length });
                }
            }
        }
        None
    }

    /// A read is done. Returns the next step, as [`ListOffsetsJob::advance`] does.
    ///
    /// # Errors
    /// The log is damaged there, with a description. No client may get an answer from it.
    pub fn read_done(&mut self, view: &View<'_>, data: &ReadBytes) -> Result<Option<LookupStep>, String> {
        if let Some(lookup) = self.lookup()
            && let Some(Readable { raft, .. }) = self.leader(view, lookup)
            && lookup.from >= raft.log().log_start()
        {
            let run =
                raft.log().finish_read(lookup.from, lookup.end, TIME_LOOKUP_BYTES_MAX, lookup.stretch, data, view.mutant)?;
            return Ok(Some(self.search(lookup, run)));
        }
        Ok(self.advance(view))
    }

    /// Fails the look-up whose read has met damage. Returns its log and first record.
    pub(crate) fn fail_read(&mut self) -> Option<(LogId, Offset)> {
        let lookup = self.lookup()?;
        self.found(Found::failed(ErrorCode::KafkaStorageError));
        Some((lookup.log_id, lookup.from))
    }

    /// A search is done. Returns the next step, as [`ListOffsetsJob::advance`] does. The leader or the log start may have changed
    /// during the search.
    pub fn searched(&mut self, view: &View<'_>, done: TimeSearched) -> Option<LookupStep> {
        self.bytes_left = done.bytes_left;
        if let Some(lookup) = self.lookup()
            && let Some(log) = self.leader(view, lookup)
        {
            let start = log.start();
            match done.end {
                SearchEnd::TooFewBytes => self.found(Found::failed(self.not_now)),
                SearchEnd::Found(record) if record.offset >= start => self.found(Found::record(Some(record))),
                // The broker has deleted the record.
                SearchEnd::Found(_) => {}
                SearchEnd::Passed(from) => self.passed(log, lookup, from),
                SearchEnd::Newest(record, _) if view.mutant.is(Mutant::NewestFromIndex) && !lookup.wanted.is_kept_by(record) => {
                    self.found(Found::NOTHING);
                }
                SearchEnd::Newest(record, from) => {
                    let wanted = match lookup.wanted {
                        Wanted::Newest(before) => {
                            let found = [before.found, record]
                                .into_iter()
                                .flatten()
                                .reduce(|a, b| if b.is_newer_than(&a) { b } else { a });
                            Wanted::Newest(Newest { found, ..before })
                        }
                        Wanted::AtOrAfter(_) => lookup.wanted,
                    };
                    self.passed(log, Lookup { wanted, ..lookup }, from);
                }
            }
        }
        self.advance(view)
    }

    /// The answer.
    ///
    /// # Panics
    /// When a look-up is not done.
    #[must_use]
    pub fn respond(self) -> ListOffsetsResponse {
        let mut topics: Vec<response::Topics> =
            self.topics.into_iter().map(|name| response::Topics { name, ..Default::default() }).collect();
        for part in self.parts {
            let State::Found(found) = part.state else { unreachable!("an answer is made when all look-ups ended") };
            topics[part.topic].partitions.push(response::Partitions {
                partition_index: part.partition,
                error_code: found.error.map_or(0, ErrorCode::code),
                timestamp: found.timestamp,
                offset: found.offset.0,
                leader_epoch: found.epoch.0,
            });
        }
        ListOffsetsResponse { topics, ..Default::default() }
    }

    /// The look-up that is under way.
    fn lookup(&self) -> Option<Lookup> {
        let State::Looking(lookup) = self.parts.get(self.present)?.state else { return None };
        Some(lookup)
    }

    /// The log of the present look-up, if this broker still leads it. Otherwise the client gets the error.
    fn leader<'a>(&mut self, view: &View<'a>, lookup: Lookup) -> Option<Readable<'a>> {
        match view.leader_replica(lookup.log_id, -1) {
            Ok((partition, raft)) => Some(Readable::new(partition, raft, self.is_committed)),
            Err(error) => {
                self.found(Found::failed(error));
                None
            }
        }
    }

    fn found(&mut self, found: Found) {
        self.parts[self.present].state = State::Found(found);
    }

    /// The record is not before `from`: continues there, or in another stretch of the log.
    fn passed(&mut self, log: Readable<'_>, lookup: Lookup, from: Offset) {
        // The bytes hold no whole batch, so this stretch of the log ends here.
        let is_over = from >= lookup.end || from == lookup.from;
        self.parts[self.present].state = if lookup.from < lookup.start_in(log) {
            lookup.wanted.seek(log)
        } else if !is_over {
            State::Looking(Lookup { from, ..lookup })
        } else {
            match lookup.wanted {
                Wanted::AtOrAfter(_) => State::Found(Found::NOTHING),
                Wanted::Newest(newest) => newest.next(log),
            }
        };
    }

    fn search(&self, lookup: Lookup, run: RecordRun) -> LookupStep {
        let sought = match lookup.wanted {
            Wanted::AtOrAfter(time) => Sought::AtOrAfter(time),
            Wanted::Newest(_) => Sought::Newest,
        };
        LookupStep::Search(TimeSearch { run, sought, from: lookup.from, bytes_left: self.bytes_left })
    }
}

impl Wanted {
    /// Whether a record has the greatest timestamp of its stretch of the log.
    fn is_kept_by(self, record: Option<TimedRecord>) -> bool {
        let Wanted::Newest(Newest { stretch: Some(stretch), .. }) = self else { return true };
        record.is_some_and(|record| record.timestamp == stretch.timestamp_max)
    }

    /// The first range to read in a log that this broker leads.
    fn seek(self, log: Readable<'_>) -> State {
        let Wanted::AtOrAfter(time) = self else { return Newest::default().next(log) };
        let Readable { raft, end, .. } = log;
        match log.remote_start().or_else(|| raft.log().first_batch_at_time(time, end)) {
            Some(from) => State::Looking(Lookup { log_id: raft.id(), wanted: self, from, end, stretch: Stretch::default() }),
            None => State::Found(Found::NOTHING),
        }
    }
}

impl Newest {
    /// The next stretch to read, or the newest record if no other stretch can have a newer one.
    fn next(self, readable: Readable<'_>) -> State {
        let Readable { raft, end, .. } = readable;
        let (log, found) = (raft.log(), self.found);
        if found.is_some_and(|found| found.offset < readable.start()) {
            // The broker has deleted it since.
            return Newest::default().next(readable);
        }
        let promise = |stretch: &TimedStretch| TimedRecord {
            offset: stretch.from,
            timestamp: stretch.timestamp_max,
            epoch: LeaderEpoch::NONE,
        };
        let stretch = log.newest_stretch(end, self.stretch).filter(|_| !self.is_remote);
        match stretch.filter(|stretch| found.is_none_or(|found| promise(stretch).is_newer_than(&found))) {
            Some(next) => {
                let wanted = Wanted::Newest(Newest { stretch, found, is_remote: false });
                let (log_id, stretch) = (raft.id(), Stretch::default());
                State::Looking(Lookup { log_id, wanted, from: next.from, end: next.end, stretch })
            }
            None => self.after_local(readable),
        }
    }
}

fn begin(
    view: &View<'_>,
    version: i16,
    topic: &str,
    asked: &request::Partitions,
    is_committed: bool,
    late: &SortedSet<LogId>,
) -> Result<State, ErrorCode> {
    let log_id = view.log_of(TopicKey::Name(topic), asked.partition_index)?;
    let version_min = match asked.timestamp {
        LATEST | EARLIEST | 0.. => 1,
        MAX_TIMESTAMP => 7,
        EARLIEST_LOCAL => 8,
        LATEST_TIERED => 9,
        EARLIEST_PENDING_UPLOAD => 11,
        i64::MIN..EARLIEST_PENDING_UPLOAD => i16::MAX,
    };
    if version < version_min {
        return Err(ErrorCode::UnsupportedVersion);
    }
    let (partition, raft) = view.leader_replica(log_id, asked.current_leader_epoch)?;
    if !raft.is_serving() && !view.mutant.is(Mutant::OffsetBeforeOwnTerm) {
        // Until an entry of its own term is committed, a leader may not know the newest commit. Its answer could then be behind
        // an earlier one (KIP-207).
        return Err(not_now(version));
    }
    if late.contains(&log_id) && depends_on_end(asked.timestamp) {
        return Err(not_now(version));
    }
    let readable = Readable::new(partition, raft, is_committed);
    let log = raft.log();
    let present = raft.term().leader_epoch();
    Ok(match asked.timestamp {
        LATEST => State::Found(Found { offset: readable.end, epoch: present, ..Found::NOTHING }),
        EARLIEST if let Some(found) = readable.earliest_remote() => State::Found(found),
        EARLIEST | EARLIEST_LOCAL => State::Found(readable.local(log.log_start())),
        MAX_TIMESTAMP => Newest::default().next(readable),
        LATEST_TIERED => State::Found(readable.latest_tiered()),
        EARLIEST_PENDING_UPLOAD => State::Found(readable.earliest_pending_upload(view)),
        time => Wanted::AtOrAfter(time).seek(readable),
    })
}

/// The end of this broker's replica, whether it leads or not. A follower counts only what it could acknowledge: its durable records.
fn log_end(view: &View<'_>, topic: &str, asked: &request::Partitions) -> Result<State, ErrorCode> {
    let log_id = view.log_of(TopicKey::Name(topic), asked.partition_index)?;
    let (_, raft) = view.replica(log_id).ok_or_else(|| view.why_no_replica(log_id))?;
    super::view::check_epoch(asked.current_leader_epoch, raft.term().leader_epoch())?;
    let (log, durable) = (raft.log(), raft.durable_end());
    if raft.is_hollow() || raft.wants_snapshot() || log.holes().iter().any(|hole| !hole.is_lost) {
        // The replica needs another one for a repair, so its end would promise too much.
        return Err(ErrorCode::KafkaStorageError);
    }
    let offset = if raft.is_leader() || durable >= log.last_index() { log.log_end() } else { log.offset_end_at(durable) };
    Ok(State::Found(Found { offset, epoch: view.leaders.epoch(log_id), ..Found::NOTHING }))
}

/// Whether new records can change the answer for this timestamp.
pub(crate) fn depends_on_end(timestamp: i64) -> bool {
    matches!(timestamp, LATEST | MAX_TIMESTAMP | 0..)
}

/// The error after which a client of this version asks again.
fn not_now(version: i16) -> ErrorCode {
    if version >= 5 { ErrorCode::OffsetNotAvailable } else { ErrorCode::LeaderNotAvailable }
}

#[cfg(test)]
#[path = "list_offsets_tests.rs"]
mod tests;
