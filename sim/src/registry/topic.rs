//! The requests of a simulated schema registry to its topic `_schemas`: it creates the topic, reads it to its end, and appends.
//!
//! This module knows nothing of the meaning of the records. Its model is `bin/web/src/registry/topic.rs`.

use crate::action::{Action, Outcome};
use crate::agenda::{Agenda, Purpose};
use crate::batch::crc_of;
use crate::check::breach::{Breach, without_request};
use crate::check::promises::{Asked, Note};
use crate::wire::schemas::{self, Fetched};
use crate::wire::{self, ProduceAnswer, error, transactions};
use crate::workload::TopicPlan;
use bytes::Bytes;
use ottla_core::ids::TopicId;
use ottla_core::security::SCHEMAS_TOPIC;
use ottla_registry::Write;

const METADATA_VERSION: i16 = 12;
const CREATE_VERSION: i16 = 7;
const OFFSETS_VERSION: i16 = 5;
const FETCH_VERSION: i16 = 13;
const PRODUCE_VERSION: i16 = 9;

#[derive(Clone, Copy, Debug)]
enum Doing {
    Nothing,
    Metadata,
    Create,
    End,
    Fetch,
    Append,
}

/// The result of a request, for the registry.
#[derive(Debug)]
pub(crate) enum News {
    /// The registry has to ask again.
    Nothing,
    /// The end of the committed records.
    End(i64),
    Records(Fetched),
    /// The answer to an append, if one came.
    Appended(Option<ProduceAnswer>),
}

/// The broker that leads the topic, as far as the registry knows.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Leader {
    pub(crate) broker: usize,
    pub(crate) id: TopicId,
}

/// A client for `_schemas`, with one request at a time.
#[derive(Debug)]
pub(crate) struct Topic {
    plan: TopicPlan,
    brokers: usize,
    timeout_us: u64,
    correlation: i32,
    doing: Doing,
    leader: Option<Leader>,
    /// Whether the last Metadata answer lacked the topic.
    is_missing: bool,
    /// Number of failed requests since the last records came. The pauses grow with it.
    failures: u32,
    must_pause: bool,
    /// The last failed request, for the report of a liveness failure.
    pub(crate) last_trouble: String,
}

impl Topic {
    /// Without a line in the plan, the topic is like the real one.
    pub(crate) fn new(plan: Option<TopicPlan>, brokers: usize, timeout_us: u64) -> Topic {
        let real = || TopicPlan::new(SCHEMAS_TOPIC, 1, brokers.min(3), vec![("cleanup.policy".into(), "compact".into())]);
        Topic {
            plan: plan.unwrap_or_else(real),
            brokers,
            timeout_us,
            correlation: 0,
            doing: Doing::Nothing,
            leader: None,
            is_missing: false,
            failures: 0,
            must_pause: false,
            last_trouble: "none".into(),
        }
    }

    /// The leader, or the next step of the search for it.
    pub(crate) fn leader(&mut self, agenda: &mut Agenda) -> Result<Leader, Action> {
        if let Some(leader) = self.leader {
            return Ok(leader);
        }
        if std::mem::take(&mut self.must_pause) {
            return Err(Action::Sleep { us: agenda.background(Purpose::Backoff).between(1_000, 20_000 << self.failures.min(4)) });
        }
        let broker = agenda.background(Purpose::Metadata).index(self.brokers);
        if !std::mem::take(&mut self.is_missing) {
            return Err(
                self.ask(broker, Doing::Metadata, Note::Other, |correlation| wire::metadata(METADATA_VERSION, correlation))
            );
        }
        let TopicPlan { name, partitions, replicas, configs, .. } = self.plan.clone();
        let replicas = i16::try_from(replicas).expect("few");
        let frame = |correlation| wire::create_topic(&name, partitions, replicas, &configs, CREATE_VERSION, correlation);
        Err(self.ask(broker, Doing::Create, Note::Other, frame))
    }

    /// Asks for the end of the committed records.
    pub(super) fn end(&mut self, leader: Leader) -> Action {
        let name = self.plan.name.clone();
        let note = Note::Latest { version: OFFSETS_VERSION, label: format!("{name}-0") };
        self.ask(leader.broker, Doing::End, note, |correlation| {
            wire::list_offsets(&name, 0, -1, -1, OFFSETS_VERSION, correlation)
        })
    }

    /// Fetches once from `offset`.
    pub(super) fn read(&mut self, leader: Leader, offset: i64, bytes_max: i32) -> Action {
        let name = self.plan.name.clone();
        let frame = |correlation| transactions::fetch((&name, leader.id, 0), offset, bytes_max, FETCH_VERSION, correlation);
        self.ask(leader.broker, Doing::Fetch, Note::Other, frame)
    }

    /// Appends the records if the log ends at the write's offset.
    pub(super) fn append(&mut self, leader: Leader, write: &Write) -> Action {
        let batch = schemas::batch(write);
        let (topic, crc) = (self.plan.name.clone(), crc_of(&batch));
        let asked = vec![Asked { topic, id: leader.id, partition: 0, crc, is_mortal: false, is_damaged: false }];
        let (sent, note) = (self.plan.sent(&batch, PRODUCE_VERSION), Note::ProduceAll { version: PRODUCE_VERSION, asked });
        self.ask(leader.broker, Doing::Append, note, |correlation| schemas::produce(sent, PRODUCE_VERSION, correlation))
    }

    /// The registry pauses, and asks for Metadata before its next request.
    pub(crate) fn doubt_leader(&mut self, trouble: String) {
        (self.leader, self.must_pause, self.last_trouble) = (None, true, trouble);
        self.failures += 1;
    }

    /// Takes the result of the last action.
    pub(crate) fn news(&mut self, outcome: Outcome) -> Result<News, Breach> {
        let doing = std::mem::replace(&mut self.doing, Doing::Nothing);
        match outcome {
            Outcome::Ready => Ok(News::Nothing),
            Outcome::Reply(frame) => self.replied(doing, frame),
            Outcome::Lost => {
                self.doubt_leader(format!("no answer to {doing:?}"));
                Ok(if let Doing::Append = doing { News::Appended(None) } else { News::Nothing })
            }
        }
    }

    fn ask(&mut self, broker: usize, doing: Doing, note: Note, frame: impl FnOnce(i32) -> Bytes) -> Action {
        self.correlation += 1;
        self.doing = doing;
        // Only appends have the plan's timeout. With a short one, a slow network would let no read succeed.
        let wait_us = if let Doing::Append = doing { self.timeout_us } else { 1_500_000 };
        Action::Ask { broker, frame: frame(self.correlation), note, wait_us }
    }

    fn replied(&mut self, doing: Doing, frame: Bytes) -> Result<News, Breach> {
        match doing {
            Doing::Nothing => return without_request(),
            Doing::Metadata => {
                let seen = wire::metadata_answer(frame, METADATA_VERSION)?;
                let seen = seen.iter().find(|seen| seen.topic == self.plan.name && seen.partition == 0);
                self.is_missing = seen.is_none();
                self.leader = seen.and_then(|seen| {
                    Some(Leader {
                        broker: usize::try_from(seen.leader).ok().filter(|broker| *broker < self.brokers)?,
                        id: seen.id,
                    })
                });
                if self.leader.is_none() {
                    self.doubt_leader("Metadata knows no leader".into());
                }
            }
            Doing::Create => {
                self.last_trouble = format!("CreateTopics answered {:?}", wire::create_topic_answer(frame, CREATE_VERSION)?)
            }
            Doing::End => match wire::list_offsets_answer(frame, OFFSETS_VERSION)? {
                Some(told) if told.error == error::NONE => return Ok(News::End(told.offset)),
                other => self.doubt_leader(format!("ListOffsets answered {other:?}")),
            },
            Doing::Fetch => match schemas::fetched(frame, FETCH_VERSION)? {
                fetched if fetched.error == error::NONE && fetched.end > 0 => {
                    self.failures = 0;
                    return Ok(News::Records(fetched));
                }
                other => self.doubt_leader(format!("Fetch answered error {} and no records", other.error)),
            },
            Doing::Append => {
                let answer = wire::produce_answers(frame, PRODUCE_VERSION)?.pop();
                let code = answer.as_ref().map(|answer| answer.error);
                if !matches!(code, Some(error::NONE | error::CONDITION_FAILED)) {
                    self.doubt_leader(format!("Produce answered {code:?}"));
                }
                return Ok(News::Appended(answer));
            }
        }
        Ok(News::Nothing)
    }
}
