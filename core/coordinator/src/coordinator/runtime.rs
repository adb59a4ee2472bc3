//! Runs the group coordinators or the transaction coordinators: one for each partition of their internal topic that this broker
//! leads.
//!
//! ```text
//! lead ─► loading: reads the log in slices ─► active: decides, appends, answers after the commit
//!              ▲                                   │ leadership lost, or an append refused
//!              └──────────── lead ◄── forgotten ◄──┘
//! ```
//!
//! 1. The coordinator decides each request by its newest state. The records of the decision change the state at once, so that the
//!    next decision sees them.
//! 2. A response waits until the records of all earlier decisions are committed. That holds for reads, too. A deposed leader may
//!    answer reads with an older state until it knows of its successor.
//! 3. When the leadership is lost, or a batch does not get into the log, the coordinator forgets everything. Nothing is rolled
//!    back. The next leader loads the log.
//! 4. Loading takes one slice of the log at a time. Until it is done, clients get COORDINATOR_LOAD_IN_PROGRESS.
//! 5. Timers run only while the log accepts records. The runtime handles at most [`COORDINATOR_TIMERS_PER_ROUND`] at a time, so
//!    that the sessions of a large group don't keep other clients waiting when they all expire.
//! 6. A transaction marker in the coordinator's partition changes its state, both when the marker is appended and when the log is
//!    loaded. So the broker must append such markers through [`Runtime::append_marker`].
//!
//! Invariants: the coordinator answers every request exactly once. Each append to its log gets a higher number than the one
//! before, even after the broker loses and regains the leadership. So the late result of an old append can't be mistaken for that
//! of a new one.
//!
//! Source: Kafka `CoordinatorRuntime`. After a failed write, Kafka rolls the coordinator's state back. Ottla loads it from the
//! log again, which is simpler and rarely needed.

use super::{Caller, Context, Coordinator, CoordinatorChange, CoordinatorRecord, Decision, Producer};
use crate::ids::{LogId, Offset};
use crate::limits::{COORDINATOR_BATCH_BYTES_MAX, COORDINATOR_TIMERS_PER_ROUND, DECOMPRESSED_BYTES_MAX};
use crate::mutant::Mutant;
use crate::protocol::ErrorCode;
use crate::record::{BatchHeader, EndMarker, Records, decompress_body};
use crate::sorted::{SortedMap, SortedSet};
use crate::time::Instant;
use bytes::Bytes;
use ottla_base::asker::AppendEnd;
use std::collections::VecDeque;

/// Bytes of a record beside its key and value: five varints of at most 5 bytes, one of 10, and its attributes.
const RECORD_HEADER_BYTES_MAX: usize = 36;

/// Milliseconds after which the runtime tries timers again whose log accepted no records.
const ROOM_RETRY_MS: u64 = 1_000;

/// A task of the broker for a coordinator.
#[derive(Debug)]
pub enum Effect<Answer> {
    /// Append these records as one batch, and say how that ended with [`Runtime::appended`].
    Append {
        /// Number of the write.
        number: u64,
        /// The records.
        records: Vec<CoordinatorRecord>,
        /// The producer, if the batch is part of a transaction.
        producer: Option<Producer>,
    },
    /// Read the log from `from`, and give what was read to [`Runtime::loaded`].
    Read {
        /// Number of the read.
        number: u64,
        /// The next offset to replay.
        from: Offset,
        /// The end of what is loaded.
        end: Offset,
    },
    /// Answer a question.
    Answer {
        /// Whose question it is.
        caller: Caller,
        /// Its answer.
        answer: Result<Answer, ErrorCode>,
    },
    /// The operator's log reports this.
    Report(CoordinatorChange),
}

/// All coordinators of one kind.
#[derive(Debug)]
pub struct Runtime<C: Coordinator> {
    hosted: SortedMap<LogId, Hosted<C>>,
    /// The first deadline of each log that has one.
    deadlines: SortedSet<(Instant, LogId)>,
    /// The number given last, to a write or a read.
    numbers: u64,
    mutant: Mutant,
}

#[derive(Debug)]
struct Hosted<C: Coordinator> {
    state: C,
    phase: Phase<C>,
}

#[derive(Debug)]
enum Phase<C: Coordinator> {
    Loading { number: u64, next: Offset, end: Offset, since: Instant },
    Active(Active<C>),
}

#[derive(Debug)]
struct Active<C: Coordinator> {
    live: C::Live,
    /// Its place in [`Runtime::deadlines`].
    deadline: Option<Instant>,
    /// Questions without an answer.
    open: SortedSet<Caller>,
    /// Writes that are not committed, ascending.
    writes: VecDeque<u64>,
    /// Answers that wait for a write, in the order of the writes.
    answers: VecDeque<(u64, Caller, Result<C::Answer, ErrorCode>)>,
}

impl<C: Coordinator> Runtime<C> {
    /// Hosts nothing.
    #[must_use]
    pub fn new(mutant: Mutant) -> Runtime<C> {
        Runtime { hosted: SortedMap::new(), deadlines: SortedSet::new(), numbers: 0, mutant }
    }

    /// Whether the coordinator of this log is here, loading or active.
    #[must_use]
    pub fn hosts(&self, log_id: LogId) -> bool {
        self.hosted.contains_key(&log_id)
    }

    /// Logs whose coordinators are here, loading or active.
    pub fn logs(&self) -> impl Iterator<Item = LogId> {
        self.hosted.keys().copied()
    }

    /// The state of an active coordinator.
    #[must_use]
    pub fn state(&self, log_id: LogId) -> Option<&C> {
        self.hosted.get(&log_id).filter(|hosted| matches!(hosted.phase, Phase::Active(_))).map(|hosted| &hosted.state)
    }

    /// What the active coordinators keep beside their records. The caller must leave their timers alone.
    #[doc(hidden)]
    pub fn lives_mut(&mut self) -> impl Iterator<Item = (LogId, &mut C::Live)> {
        self.hosted.iter_mut().filter_map(|(log_id, hosted)| match &mut hosted.phase {
            Phase::Active(active) => Some((*log_id, &mut active.live)),
            Phase::Loading { .. } => None,
        })
    }

    /// Whether a question has no answer yet.
    #[must_use]
    pub fn is_open(&self, log_id: LogId, caller: Caller) -> bool {
        matches!(self.hosted.get(&log_id), Some(Hosted { phase: Phase::Active(active), .. }) if active.open.contains(&caller))
    }

    /// When to call [`Runtime::expire`] at the latest.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Instant> {
        self.deadlines.first().map(|(at, _)| *at)
    }

    /// Logs whose coordinators have a timer that may be due.
    #[must_use]
    pub fn due(&self, now: Instant) -> Vec<LogId> {
        self.deadlines.iter().take_while(|(at, _)| *at <= now).map(|(_, log_id)| *log_id).collect()
    }

    /// This broker leads the log, and everything in it is committed: loads what is between `start` and `end`.
    pub fn lead(&mut self, context: &Context<'_>, log_id: LogId, start: Offset, end: Offset) -> Vec<Effect<C::Answer>> {
        self.numbers += 1;
        let number = self.numbers;
        let phase = Phase::Loading { number, next: start, end, since: context.now.monotonic };
        self.hosted.insert(log_id, Hosted { state: C::default(), phase });
        if start >= end {
            self.begin(context, log_id);
            return Vec::new();
        }
        vec![Effect::Read { number, from: start, end }]
    }

    /// Batches of the log were read for [`Effect::Read`]: whole ones, the first of which may begin earlier, the last of which may
    /// be cut short. No slices: there are no more records.
    ///
    /// # Errors
    /// A sentence, when the log has something that no coordinator wrote.
    pub fn loaded(
        &mut self,
        context: &Context<'_>,
        log_id: LogId,
        number: u64,
        slices: &[Bytes],
    ) -> Result<Vec<Effect<C::Answer>>, String> {
        let Some(hosted) = self.hosted.get_mut(&log_id) else { return Ok(Vec::new()) };
        let Phase::Loading { number: awaited, next, end, since } = &mut hosted.phase else { return Ok(Vec::new()) };
        if *awaited != number {
            return Ok(Vec::new());
        }
        let before = *next;
        if slices.is_empty() {
            *next = *end;
        }
        for slice in slices {
            let mut rest = &slice[..];
            while let Some((header, batch)) = first_batch(rest) {
                rest = &rest[batch.len()..];
                if header.offset_end() > *next {
                    replay_batch(&mut hosted.state, &header, batch, *next)?;
                    *next = header.offset_end();
                }
            }
        }
        if *next >= *end {
            let (groups, took_ms) = (hosted.state.groups(), context.now.monotonic.since_us(*since) / 1000);
            self.begin(context, log_id);
            return Ok(report(groups, CoordinatorChange::Loaded { groups, took_ms }));
        }
        if *next == before {
            return Err(format!("the coordinator of log {log_id} read no whole batch at offset {}", before.0));
        }
        self.numbers += 1;
        *awaited = self.numbers;
        Ok(vec![Effect::Read { number: self.numbers, from: *next, end: *end }])
    }

    /// The log is loaded: the coordinator decides from here on.
    fn begin(&mut self, context: &Context<'_>, log_id: LogId) {
        let hosted = self.hosted.get_mut(&log_id).expect("it was loading");
        let mut active = Active::new();
        hosted.state.begin(&mut active.live, context);
        reschedule::<C>(&mut self.deadlines, log_id, &mut active, None);
        hosted.phase = Phase::Active(active);
    }

    /// A client asks the coordinator of this log. If the log has no room for records, the runtime refuses decisions with records
    /// before they change the state, because a batch that the log refuses would cost the whole state.
    pub fn ask(&mut self, context: &Context<'_>, log_id: LogId, caller: Caller, ask: C::Ask) -> Vec<Effect<C::Answer>> {
        let refuse = |error| vec![Effect::Answer { caller, answer: Err(error) }];
        let Some(hosted) = self.hosted.get_mut(&log_id) else { return refuse(ErrorCode::CoordinatorLoadInProgress) };
        let Phase::Active(active) = &mut hosted.phase else { return refuse(ErrorCode::CoordinatorLoadInProgress) };
        active.open.insert(caller);
        let decision = hosted.state.decide(&mut active.live, context, caller, ask);
        let effects = self.settle(context, log_id, Some(caller), decision);
        self.look_at_timers(log_id, None);
        effects
    }

    /// Handles timers of this log that are due, unless the log accepts no records.
    pub fn expire(&mut self, context: &Context<'_>, log_id: LogId) -> Vec<Effect<C::Answer>> {
        let mut effects = Vec::new();
        if context.room.is_err() {
            self.look_at_timers(log_id, Some(context.now.monotonic.plus_ms(ROOM_RETRY_MS)));
            return effects;
        }
        for _ in 0..COORDINATOR_TIMERS_PER_ROUND {
            let Some(Hosted { state, phase: Phase::Active(active) }) = self.hosted.get_mut(&log_id) else { break };
            if C::next_deadline(&active.live).is_none_or(|at| at > context.now.monotonic) {
                break;
            }
            let decision = state.expire(&mut active.live, context);
            effects.extend(self.settle(context, log_id, None, decision));
        }
        self.look_at_timers(log_id, None);
        effects
    }

    /// Applies a decision: changes the state by its records, and holds its answers back until they are committed.
    fn settle(
        &mut self,
        context: &Context<'_>,
        log_id: LogId,
        caller: Option<Caller>,
        decision: Decision<C::Answer>,
    ) -> Vec<Effect<C::Answer>> {
        let Some(Hosted { state, phase: Phase::Active(active) }) = self.hosted.get_mut(&log_id) else { return Vec::new() };
        let Decision { records, producer, answers, changes } = decision;
        let is_too_large = bytes_of(&records) > COORDINATOR_BATCH_BYTES_MAX;
        let room = if is_too_large { Err(ErrorCode::RecordListTooLarge) } else { context.room };
        if let Err(error) = room
            && !records.is_empty()
        {
            // The caller may have begun to wait instead of getting an answer.
            if let Some(caller) = caller {
                C::forget(&mut active.live, caller);
            }
            let refused: SortedSet<Caller> = answers.into_iter().map(|(other, _)| other).chain(caller).collect();
            return refused.into_iter().map(|caller| active.answer(caller, Err(error))).collect();
        }
        let mut effects: Vec<_> = changes.into_iter().map(Effect::Report).collect();
        if !records.is_empty() {
            for record in &records {
                match producer {
                    Some(producer) => state.replay_in_transaction(record, producer.id),
                    None => state.replay(record),
                }
            }
            self.numbers += 1;
            active.writes.push_back(self.numbers);
            effects.push(Effect::Append { number: self.numbers, records, producer });
        }
        match active.writes.back() {
            Some(last) if !self.mutant.is(Mutant::CoordinatorAnswersEarly) => {
                active.answers.extend(answers.into_iter().map(|(caller, answer)| (*last, caller, answer)));
            }
            Some(_) | None => effects.extend(answers.into_iter().map(|(caller, answer)| active.answer(caller, answer))),
        }
        effects
    }

    /// A marker is appended to this log next: every later decision sees that the transaction has ended. Returns the number of the
    /// write. [`Runtime::appended`] has to hear how it ended, as for [`Effect::Append`].
    ///
    /// # Errors
    /// `COORDINATOR_LOAD_IN_PROGRESS`: the marker must not be appended now.
    pub fn append_marker(&mut self, log_id: LogId, marker: &EndMarker) -> Result<u64, ErrorCode> {
        let Some(Hosted { state, phase: Phase::Active(active) }) = self.hosted.get_mut(&log_id) else {
            return Err(ErrorCode::CoordinatorLoadInProgress);
        };
        state.replay_marker(marker);
        self.numbers += 1;
        active.writes.push_back(self.numbers);
        Ok(self.numbers)
    }

    /// Notes when the first timer of a log is due, or when to try again.
    fn look_at_timers(&mut self, log_id: LogId, retry_at: Option<Instant>) {
        if let Some(Hosted { phase: Phase::Active(active), .. }) = self.hosted.get_mut(&log_id) {
            reschedule::<C>(&mut self.deadlines, log_id, active, retry_at);
        }
    }

    /// The client of a question disconnected, and needs no answer.
    pub fn forget(&mut self, log_id: LogId, caller: Caller) {
        if let Some(Hosted { phase: Phase::Active(active), .. }) = self.hosted.get_mut(&log_id)
            && active.open.remove(&caller)
        {
            C::forget(&mut active.live, caller);
            self.look_at_timers(log_id, None);
        }
    }

    /// A write ended. When its batch is not in the log, the coordinator forgets everything: see [`Runtime::resign`].
    pub fn appended(&mut self, log_id: LogId, number: u64, end: AppendEnd) -> Vec<Effect<C::Answer>> {
        let Some(Hosted { phase: Phase::Active(active), .. }) = self.hosted.get_mut(&log_id) else { return Vec::new() };
        // A write that is not in the list is of an earlier leadership.
        let Ok(at) = active.writes.binary_search(&number) else { return Vec::new() };
        let error = match end {
            AppendEnd::Done { .. } => None,
            // The batch is committed, so the state stands; the client asks again.
            AppendEnd::TooFewInSync { .. } => Some(ErrorCode::CoordinatorNotAvailable),
            AppendEnd::Refused(_) | AppendEnd::Lost(_) if self.mutant.is(Mutant::CoordinatorKeepsLostState) => None,
            AppendEnd::Refused(_) | AppendEnd::Lost(_) => return self.resign(log_id),
        };
        active.writes.drain(..=at);
        let mut effects = Vec::new();
        while let Some((_, caller, answer)) = active.answers.pop_front_if(|(write, _, _)| *write <= number) {
            effects.push(active.answer(caller, error.map_or(answer, Err)));
        }
        effects
    }

    /// This broker no longer leads the log, or a batch did not get into it: forgets the state, and sends all clients elsewhere.
    pub fn resign(&mut self, log_id: LogId) -> Vec<Effect<C::Answer>> {
        let Some(Hosted { phase: Phase::Active(active), state }) = self.hosted.remove(&log_id) else { return Vec::new() };
        if let Some(at) = active.deadline {
            self.deadlines.remove(&(at, log_id));
        }
        let refused = |caller| Effect::Answer { caller, answer: Err(ErrorCode::NotCoordinator) };
        let groups = state.groups();
        report(groups, CoordinatorChange::Resigned { groups }).into_iter().chain(active.open.into_iter().map(refused)).collect()
    }
}

impl<C: Coordinator> Active<C> {
    fn new() -> Active<C> {
        let (writes, answers) = (VecDeque::new(), VecDeque::new());
        Active { live: C::Live::default(), deadline: None, open: SortedSet::new(), writes, answers }
    }

    fn answer(&mut self, caller: Caller, answer: Result<C::Answer, ErrorCode>) -> Effect<C::Answer> {
        self.open.remove(&caller);
        Effect::Answer { caller, answer }
    }
}

/// The log reports only coordinators that have groups. Most partitions of a small cluster have none.
fn report<Answer>(groups: usize, change: CoordinatorChange) -> Vec<Effect<Answer>> {
    if groups == 0 { Vec::new() } else { vec![Effect::Report(change)] }
}

/// Moves a log to the place of its first timer, or of `retry_at`.
fn reschedule<C: Coordinator>(
    deadlines: &mut SortedSet<(Instant, LogId)>,
    log_id: LogId,
    active: &mut Active<C>,
    retry_at: Option<Instant>,
) {
    let next = retry_at.or_else(|| C::next_deadline(&active.live));
    if next == active.deadline {
        return;
    }
    if let Some(at) = active.deadline {
        deadlines.remove(&(at, log_id));
    }
    active.deadline = next;
    deadlines.extend(next.map(|at| (at, log_id)));
}

/// At most as many bytes as these records have in a batch.
pub(super) fn bytes_of(records: &[CoordinatorRecord]) -> usize {
    records.iter().map(|record| RECORD_HEADER_BYTES_MAX + record.key.len() + record.value.as_ref().map_or(0, Vec::len)).sum()
}

/// The header and the bytes of the batch that `bytes` begin with, if it is whole.
fn first_batch(bytes: &[u8]) -> Option<(BatchHeader, &[u8])> {
    let header = BatchHeader::parse(bytes).ok()?;
    Some((header, bytes.get(..header.total_len())?))
}

/// Changes a state by the records of a batch from offset `next` on, or by the marker that the batch is.
///
/// # Errors
/// A sentence, when the batch has something that no coordinator wrote.
pub fn replay_batch(state: &mut impl Coordinator, header: &BatchHeader, batch: &[u8], next: Offset) -> Result<(), String> {
    let broken =
        |what: &dyn core::fmt::Debug| format!("the batch at offset {} can't be replayed: {what:?}", header.base_offset.0);
    if header.is_control() {
        if let Some(marker) = EndMarker::parse(batch) {
            state.replay_marker(&marker);
        }
        return Ok(());
    }
    let codec = header.codec().map_err(|codec| broken(&codec))?;
    let body = decompress_body(codec, &batch[BatchHeader::SIZE..], DECOMPRESSED_BYTES_MAX).map_err(|fault| broken(&fault))?;
    for record in Records::new(&body, header.record_count) {
        let record = record.map_err(|fault| broken(&fault))?;
        if header.base_offset.0 + i64::from(record.offset_delta) >= next.0 {
            let key = record.key.unwrap_or_default().to_vec();
            let record = CoordinatorRecord { key, value: record.value.map(<[u8]>::to_vec) };
            if header.is_transactional() {
                state.replay_in_transaction(&record, header.producer_id);
            } else {
                state.replay(&record);
            }
        }
    }
    Ok(())
}

#[cfg(test)]
#[path = "runtime_tests.rs"]
mod tests;
