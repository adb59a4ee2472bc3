//! Plays the schema registry of one broker, with the real package `ottla-registry`.
//!
//! For each operation, the registry reads `_schemas` to its end, decides, and appends on the condition that the log still ends
//! there. It then reads on and asks its [`Pending`] write for the next step, as the binary does. It decides again if another
//! registry was faster. The operation `reread` drops its state, as a restart of its broker does. Like [`crate::client::Client`],
//! the registry leaves all I/O to the simulator.
//!
//! After the faults end, each registry registers one more schema. No earlier write can reach the log after that one. Then each
//! shows its state to the checks, and the last one also reads the compacted topic from its start.
//!
//! This file takes the place of `bin/web/src/registry/store.rs`, which has the binary's threads, clock and connections.

mod rest;
pub(crate) mod topic;

use self::rest::Decided;
use self::topic::{Leader, News, Topic};
use crate::action::{Action, Outcome};
use crate::agenda::{Agenda, Purpose};
use crate::check::breach::{Breach, without_request};
use crate::check::schemas::{Change, State};
use crate::client::Shared;
use crate::wire::schemas::Fetched;
use crate::wire::{ProduceAnswer, error};
use crate::workload::TopicPlan;
use ottla_core::api::conditional::REFUSALS;
use ottla_plan::OperationKind;
use ottla_registry::{Attempt, Pending, Registry, Step};

/// A registry gives up a write that is still open after so many microseconds. The write may reach the log later.
const PATIENCE_US: u64 = 2_000_000;
/// The pause before a registry sends a write again grows by so many microseconds, up to five times.
const PAUSE_US: u64 = 20_000;
/// The last schema of a registry has this number plus that of its client.
const LAST_SCHEMAS: u64 = 1_000_000;

/// How far the registry has to read before its next step.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Reading {
    /// To the end of the log, for which it has to ask.
    ToEnd,
    To(i64),
    Done,
}

/// The parts of a registry's life, in their order.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Stage {
    Operations,
    LastWrite,
    /// It waits for the last writes of the others.
    Waiting,
    LastRead,
    LastReread,
}

/// An operation that has begun.
#[derive(Debug)]
struct Task {
    operation: OperationKind,
    give_up_at: u64,
    writing: Option<Writing>,
}

/// A write whose fate is open.
#[derive(Debug)]
struct Writing {
    pending: Pending,
    change: Change,
    /// The number of its latest append in the checks' list.
    append: usize,
    /// Number of its appends that have ended.
    attempts: u64,
    must_pause: bool,
    is_acked: bool,
}

/// The registry of one broker.
#[derive(Debug)]
pub(crate) struct Registrar {
    who: usize,
    agenda: Agenda,
    topic: Topic,
    registry: Registry,
    reading: Reading,
    /// While it reads the topic again from its start: the number of records so far.
    reread: Option<i64>,
    task: Option<Task>,
    stage: Stage,
}

impl Registrar {
    pub(crate) fn new(who: usize, brokers: usize, timeout_us: u64, topic: Option<TopicPlan>, agenda: Agenda) -> Registrar {
        Registrar {
            who,
            agenda,
            topic: Topic::new(topic, brokers, timeout_us),
            registry: Registry::default(),
            reading: Reading::Done,
            reread: None,
            task: None,
            stage: Stage::Operations,
        }
    }

    /// Why the registry is not done, for the report of a failure.
    pub(crate) fn trouble(&self) -> String {
        format!(
            "registry {} is at offset {} of _schemas in the stage {:?}; its last problem was: {}",
            self.who,
            self.registry.offset_end(),
            self.stage,
            self.topic.last_trouble
        )
    }

    /// As [`crate::client::Client::next`].
    pub(crate) fn next(&mut self, shared: &mut Shared, outcome: Outcome) -> Result<Action, Breach> {
        match self.topic.news(outcome)? {
            News::Nothing => {}
            News::End(end) if end < self.registry.offset_end() => {
                self.topic.doubt_leader(format!("its leader reports the end {end}"))
            }
            News::End(end) => self.reading = Reading::To(end),
            News::Records(fetched) => self.apply(shared, &fetched)?,
            News::Appended(answer) => self.appended(shared, answer)?,
        }
        loop {
            if let Some(action) = self.step(shared)? {
                return Ok(action);
            }
        }
    }

    // ---- what next ----

    fn step(&mut self, shared: &mut Shared) -> Result<Option<Action>, Breach> {
        if self.reading == Reading::Done && self.task.is_none() {
            return self.begin(shared);
        }
        let leader = match self.topic.leader(&mut self.agenda) {
            Ok(leader) => leader,
            Err(action) => return Ok(Some(action)),
        };
        match self.reading {
            Reading::ToEnd => Ok(Some(self.topic.end(leader))),
            Reading::To(end) if self.registry.offset_end() < end => {
                let bytes_max = i32::try_from(self.agenda.dice.log_between(500, 50_000)).expect("small");
                Ok(Some(self.topic.read(leader, self.registry.offset_end(), bytes_max)))
            }
            Reading::To(_) => self.caught_up(shared).map(|()| None),
            Reading::Done => self.work(shared, leader),
        }
    }

    /// Begins the next operation or stage. Returns an action if the registry has to wait, or is done.
    fn begin(&mut self, shared: &mut Shared) -> Result<Option<Action>, Breach> {
        match self.stage {
            Stage::Operations if shared.is_final => {
                self.agenda.begin_unplanned(Purpose::Checks);
                let schema = LAST_SCHEMAS + u64::try_from(self.who).expect("few clients");
                self.start(OperationKind::Register { subject: format!("last{}", self.who), schema }, u64::MAX);
                self.stage = Stage::LastWrite;
            }
            Stage::Operations => {
                let Some(operation) = self.agenda.due(shared.now).cloned() else {
                    return Ok(Some(self.agenda.sleep(shared, u64::MAX)));
                };
                self.agenda.begin();
                if let OperationKind::Reread {} = operation {
                    self.forget(Reading::ToEnd);
                } else {
                    self.start(operation, shared.now + PATIENCE_US);
                }
            }
            Stage::LastWrite => {
                shared.schemas.writers -= 1;
                self.stage = Stage::Waiting;
            }
            Stage::Waiting if shared.schemas.writers > 0 => return Ok(Some(Action::Sleep { us: 20_000 })),
            Stage::Waiting => (self.stage, self.reading) = (Stage::LastRead, Reading::To(shared.schemas.log_end())),
            Stage::LastRead | Stage::LastReread => {
                let state = State { live: rest::versions(&self.registry, false), all: rest::versions(&self.registry, true) };
                let is_last = shared.schemas.finish(self.who, state)?;
                shared.counters.registries_compared += 1;
                if !is_last {
                    shared.active -= 1;
                    return Ok(Some(Action::Done));
                }
                self.forget(Reading::To(shared.schemas.log_end()));
                self.stage = Stage::LastReread;
            }
        }
        Ok(None)
    }

    fn start(&mut self, operation: OperationKind, give_up_at: u64) {
        (self.task, self.reading) = (Some(Task { operation, give_up_at, writing: None }), Reading::ToEnd);
    }

    fn forget(&mut self, reading: Reading) {
        (self.registry, self.reread, self.reading) = (Registry::default(), Some(0), reading);
    }

    /// Continues the present operation, after the registry has read the log to its end.
    fn work(&mut self, shared: &mut Shared, leader: Leader) -> Result<Option<Action>, Breach> {
        let Some(mut task) = self.task.take() else { return Ok(None) };
        let Some(writing) = &mut task.writing else {
            let Some(Decided { change, write }) = rest::perform(&self.registry, &task.operation) else { return Ok(None) };
            let Some(write) = write else { return self.answer(shared, self.registry.offset_end(), change).map(|()| None) };
            task.writing = Some(Writing {
                pending: Pending::new(write),
                change,
                append: 0,
                attempts: 0,
                must_pause: false,
                is_acked: false,
            });
            self.task = Some(task);
            return Ok(None);
        };
        let mut action = None;
        match writing.pending.next(&self.registry) {
            Step::Answer => {
                shared.counters.schema_writes_found += u64::from(!writing.is_acked);
                return self.answer(shared, writing.pending.write().offset, writing.change.clone()).map(|()| None);
            }
            // The user gets a timeout.
            Step::GiveUp => return Ok(None),
            Step::Send if shared.now > task.give_up_at => return Ok(None),
            Step::DecideAgain => {
                shared.counters.schema_writes_overtaken += 1;
                task.writing = None;
            }
            Step::Send if writing.must_pause => {
                writing.must_pause = false;
                action = Some(Action::Sleep { us: PAUSE_US * writing.attempts.min(5) });
            }
            Step::Send => {
                writing.append = shared.schemas.sending(self.who, writing.pending.write(), &writing.change);
                action = Some(self.topic.append(leader, writing.pending.write()));
            }
        }
        self.task = Some(task);
        Ok(action)
    }

    /// The user gets an answer that is true at this offset of the log.
    fn answer(&self, shared: &mut Shared, offset: i64, change: Change) -> Result<(), Breach> {
        match change {
            Change::Adds(version) => {
                shared.counters.schemas_registered += 1;
                return shared.schemas.registered(self.who, offset, version);
            }
            Change::Deletes { is_permanent: false, .. } => shared.counters.schemas_deleted += 1,
            Change::Deletes { is_permanent: true, .. } => shared.counters.schemas_deleted_permanently += 1,
        }
        Ok(())
    }

    // ---- what came ----

    fn apply(&mut self, shared: &mut Shared, fetched: &Fetched) -> Result<(), Breach> {
        let from = self.registry.offset_end();
        for (offset, record) in fetched.records.iter().filter(|(offset, _)| *offset >= from) {
            shared.schemas.in_log(*offset, record)?;
            self.registry.apply(*offset, Some(&record.key), record.value.as_deref());
            self.reread = self.reread.map(|records| records + 1);
        }
        self.registry.skip_to(fetched.end);
        if self.registry.offset_end() == from {
            self.topic.doubt_leader(format!("its leader does not deliver offset {from}"));
        }
        Ok(())
    }

    fn caught_up(&mut self, shared: &mut Shared) -> Result<(), Breach> {
        self.reading = Reading::Done;
        let Some(records) = self.reread.take() else { return Ok(()) };
        shared.counters.schema_rereads += 1;
        shared.counters.schema_rereads_compacted += u64::from(records < self.registry.offset_end());
        rest::versions(&self.registry, true).iter().try_for_each(|version| shared.schemas.has_id(self.who, version))
    }

    fn appended(&mut self, shared: &mut Shared, answer: Option<ProduceAnswer>) -> Result<(), Breach> {
        let Some(Task { writing: Some(writing), .. }) = &mut self.task else { return without_request() };
        (self.reading, writing.must_pause) = (Reading::ToEnd, true);
        writing.attempts += 1;
        let is_refused = answer.as_ref().is_some_and(|answer| REFUSALS.iter().any(|code| code.code() == answer.error));
        writing.pending.note(if is_refused { Attempt::Refused } else { Attempt::NotRefused });
        match answer {
            Some(answer) if answer.error == error::NONE => {
                writing.is_acked = true;
                shared.counters.conditions_met += 1;
                shared.schemas.acked(writing.append, answer.base_offset)?;
            }
            Some(answer) if is_refused => {
                shared.counters.conditions_failed += u64::from(answer.error == error::CONDITION_FAILED);
                shared.schemas.refused(writing.append);
            }
            Some(_) | None => shared.counters.conditions_unknown += 1,
        }
        Ok(())
    }
}
