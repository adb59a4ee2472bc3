//! Plays `ottla backup restore`: imports a small log into a topic of its own, and checks the copy.
//!
//! The importer copies the batches of its [`Source`] in steps, and often repeats some. In between, it writes as an ordinary producer,
//! which must fail, and ends the import too early, as a `finish` that gives up. When all is copied, it opens the topic, in half of the
//! runs without a last end. Then it writes with the id, epoch and sequence of an imported batch, which must be taken as new. No leader
//! may take an import after that. After the faults end, it reads the whole partition. A failed check has the name `import`.

mod source;

use self::source::Source;
use crate::action::{Action, Outcome};
use crate::agenda::Agenda;
use crate::batch::crc_of;
use crate::check::breach::{Breach, breach};
use crate::check::promises::{Asked, Note};
use crate::client::Shared;
use crate::registry::topic::{Leader, Topic};
use crate::wire::{self, transactions};
use crate::workload::TopicPlan;
use bytes::Bytes;
use ottla_core::api::import::IMPORT_CLIENT_ID;
use ottla_core::config::IMPORT_SETTING;
use ottla_core::ids::Offset;
use ottla_core::protocol::messages::fetch::FetchRequest;
use ottla_core::protocol::messages::{incremental_alter_configs as alter, produce};
use ottla_core::protocol::{ErrorCode, encode_request};
use ottla_core::record::import_end;
use ottla_plan::OperationKind;

/// The importer's topic, and the folder of its only partition. The other clients don't know it.
pub(crate) const IMPORTED_TOPIC: &str = "_imported";
pub(crate) const IMPORTED_LABEL: &str = "_imported-0";

const PRODUCE_VERSION: i16 = 9;
const FETCH_VERSION: i16 = 13;
const ALTER_VERSION: i16 = 1;

/// The importer's next request, in the order of its life.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Stage {
    Copy,
    /// An ordinary Produce request between two of [`Stage::Copy`].
    Intrude,
    /// An end after which the copy goes on.
    EndEarly,
    End,
    Open,
    Produce,
    /// An end after the producer's batch.
    EndLate,
    Read(i64),
}

#[derive(Debug)]
pub(crate) struct Importer {
    agenda: Agenda,
    topic: Topic,
    source: Source,
    stage: Stage,
    /// The numbers of batches that are acknowledged, and that the operations so far have asked for.
    copied: usize,
    goal: usize,
    /// Whether the stage's request is on its way.
    is_asking: bool,
    correlation: i32,
}

impl Importer {
    pub(crate) fn new(brokers: usize, mut agenda: Agenda) -> Importer {
        // A broker whose clock is over an hour behind would rightly refuse the producer's timestamp.
        let any_time = ("message.timestamp.after.max.ms".into(), i64::MAX.to_string());
        let plan = TopicPlan::new(IMPORTED_TOPIC, 1, brokers.min(3), vec![(IMPORT_SETTING.into(), "simulator".into()), any_time]);
        let (topic, source) = (Topic::new(Some(plan), brokers, 0), Source::draw(&mut agenda));
        Importer { agenda, topic, source, stage: Stage::Copy, copied: 0, goal: 0, is_asking: false, correlation: 0 }
    }

    /// Why the importer is not done, for the report of a failure.
    pub(crate) fn trouble(&self) -> String {
        format!("the importer is in the stage {:?}; its last problem was: {}", self.stage, self.topic.last_trouble)
    }

    /// As [`crate::client::Client::next`].
    pub(crate) fn next(&mut self, shared: &mut Shared, outcome: Outcome) -> Result<Action, Breach> {
        match (std::mem::take(&mut self.is_asking), outcome) {
            (true, Outcome::Reply(frame)) => self.replied(shared, frame)?,
            (_, other) => drop(self.topic.news(other)?),
        }
        while let Some(&OperationKind::Copy { batches }) = self.agenda.due(shared.now) {
            self.agenda.begin();
            self.goal = self.goal.saturating_add(usize::try_from(batches).unwrap_or(usize::MAX));
        }
        self.goal = if shared.is_final { self.source.len() } else { self.goal.min(self.source.len()) };
        if matches!(self.stage, Stage::Read(offset) if offset >= self.source.end()) {
            shared.counters.imports_compared += 1;
            shared.active -= 1;
            return Ok(Action::Done);
        }
        if !shared.is_final && (matches!(self.stage, Stage::Read(_)) || (self.stage == Stage::Copy && self.copied == self.goal)) {
            return Ok(self.agenda.sleep(shared, u64::MAX));
        }
        Ok(match self.topic.leader(&mut self.agenda) {
            Ok(leader) => self.ask(leader),
            Err(action) => action,
        })
    }

    fn ask(&mut self, leader: Leader) -> Action {
        (self.is_asking, self.correlation) = (true, self.correlation + 1);
        let mut note = Note::Other;
        let frame = match self.stage {
            Stage::Copy => {
                let end = self.goal.min(self.copied + 2 + self.agenda.dice.index(8));
                let run = self.source.run(self.copied.saturating_sub(self.agenda.dice.index(3))..end);
                // The check of durability finds a batch by its first offset, and the answer tells the offset after it.
                if let Some(last) = run.last().filter(|_| self.source.has_one_offset(end - 1)) {
                    let asked = Asked {
                        topic: IMPORTED_TOPIC.into(),
                        id: leader.id,
                        partition: 0,
                        crc: crc_of(last),
                        is_mortal: false,
                        is_damaged: false,
                    };
                    note = Note::ProduceAll { version: PRODUCE_VERSION, asked: vec![asked] };
                }
                self.produce(run, IMPORT_CLIENT_ID)
            }
            Stage::EndEarly | Stage::End => {
                self.produce(vec![import_end(self.source.end_of_first(self.copied))], IMPORT_CLIENT_ID)
            }
            Stage::EndLate => self.produce(vec![import_end(Offset(self.source.end() + 1))], IMPORT_CLIENT_ID),
            Stage::Intrude | Stage::Produce => self.produce(vec![source::first_of_a_producer()], "producer"),
            Stage::Open => {
                let configs = vec![alter::request::Configs { name: IMPORT_SETTING.into(), config_operation: 1, value: None }];
                let resources =
                    vec![alter::request::Resources { resource_type: 2, resource_name: IMPORTED_TOPIC.into(), configs }];
                wire::frame(&alter::Request { resources, validate_only: false }, ALTER_VERSION, self.correlation)
            }
            Stage::Read(offset) => {
                transactions::fetch((IMPORTED_TOPIC, leader.id, 0), offset, 2_000, FETCH_VERSION, self.correlation)
            }
        };
        Action::Ask { broker: leader.broker, frame, note, wait_us: 2_500_000 }
    }

    fn produce(&self, batches: Vec<Bytes>, client_id: &str) -> Bytes {
        let partition_data = vec![produce::request::PartitionData { index: 0, records: Some(batches.into()) }];
        let topic_data = vec![produce::request::TopicData { name: IMPORTED_TOPIC.into(), partition_data, ..Default::default() }];
        let request = produce::Request { transactional_id: None, acks: -1, timeout_ms: 2_000, topic_data };
        crate::cluster::contiguous(encode_request(&request, PRODUCE_VERSION, self.correlation, client_id))
    }

    fn replied(&mut self, shared: &mut Shared, frame: Bytes) -> Result<(), Breach> {
        let next = match self.stage {
            Stage::Open => {
                let answer = wire::decoded::<alter::Request>(frame, ALTER_VERSION)?;
                answer.responses.iter().any(|it| it.error_code == 0).then_some(Stage::Produce)
            }
            Stage::Read(offset) => {
                let answer = wire::decoded::<FetchRequest>(frame, FETCH_VERSION)?;
                let partition = answer.responses.into_iter().flat_map(|topic| topic.partitions).next().unwrap_or_default();
                Some(self.source.compare(offset, partition)?).filter(|end| *end > offset).map(Stage::Read)
            }
            Stage::Copy | Stage::Intrude | Stage::EndEarly | Stage::End | Stage::Produce | Stage::EndLate => {
                match wire::produce_answers(frame, PRODUCE_VERSION)?.pop() {
                    Some(answer) => self.produced(shared, ErrorCode::from_code(answer.error), answer.base_offset)?,
                    None => None,
                }
            }
        };
        match next {
            Some(stage) => self.stage = stage,
            None => self.topic.doubt_leader("its request failed".into()),
        }
        Ok(())
    }

    /// The next stage after an answer to Produce; `None` if the importer has to try again.
    fn produced(&mut self, shared: &mut Shared, error: Option<ErrorCode>, offset: i64) -> Result<Option<Stage>, Breach> {
        Ok(Some(match (self.stage, error) {
            (Stage::Copy, Some(ErrorCode::None)) => {
                shared.counters.import_runs += 1;
                self.copied = self.source.count_before(offset);
                let more = if self.agenda.dice.chance(1, 4) { Stage::Intrude } else { Stage::Copy };
                let last = if self.source.end() % 2 == 0 { Stage::End } else { Stage::Open };
                if self.copied == self.source.len() { last } else { more }
            }
            (Stage::Intrude, Some(ErrorCode::PolicyViolation)) => Stage::EndEarly,
            // A request whose answer was lost may have moved the end of the log.
            (Stage::EndEarly, Some(ErrorCode::None | ErrorCode::InvalidTxnState | ErrorCode::OffsetOutOfRange)) => Stage::Copy,
            (Stage::End, Some(ErrorCode::None)) => Stage::Open,
            (Stage::Produce, Some(ErrorCode::None)) if offset == self.source.end() => {
                shared.counters.imports_ended_under_faults += u64::from(!shared.is_final);
                Stage::EndLate
            }
            (Stage::EndLate, Some(ErrorCode::PolicyViolation)) => Stage::Read(0),
            // The leader has not heard yet that the topic is open.
            (Stage::Produce, Some(ErrorCode::PolicyViolation)) => return Ok(None),
            // An isolated former leader may lack acknowledged batches.
            (Stage::Copy | Stage::End | Stage::EndLate, Some(ErrorCode::OffsetOutOfRange)) => return Ok(None),
            (_, Some(error)) if error.is_retriable() => return Ok(None),
            (stage, _) => {
                let promise = "A partition takes an import, refuses producers meanwhile, and lets them continue at its end";
                let end = self.source.end();
                return breach(
                    "import",
                    format!("{promise}, but {stage:?} got {error:?} and offset {offset}. The import ends at {end}."),
                );
            }
        }))
    }
}
