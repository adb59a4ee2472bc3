//! A plain client. It sends one encoded request at a time and records all answers in the [`History`].
//!
//! The client does no I/O itself. The simulator's event loop calls [`Client::next`] with the result of the last
//! [`Action`], and performs the next one. The client learns leaders from Metadata and polls from its own positions. After an
//! unknown outcome it may send the same batch again, so a value may be in the log twice.

mod inspector;
mod offsets;
mod replies;
mod session;
mod shorten;
mod tiering;

use crate::action::{Action, Outcome};
use crate::agenda::{Agenda, LOOK_US, Purpose};
use crate::batch;
use crate::check::breach::{Breach, breach};
use crate::check::group_log::GroupHistory;
use crate::check::history::{History, Key};
use crate::check::promises::{Asked, Note};
use crate::check::schemas::Schemas;
use crate::check::shares::LastElections;
use crate::check::transactions::Transactions;
use crate::leaders::Leaders;
use crate::lives::Lives;
use crate::plan::Prepared;
use crate::report::Counters;
use crate::wire::{self, FetchAnswer, FetchPart, ProducePart, SessionAsk};
use crate::workload::TopicPlan;
use bytes::Bytes;
use ottla_core::random::keyed;
use ottla_core::sorted::{SortedMap, SortedSet};
use ottla_plan::{Acks, OperationKind, Which};
use session::FetchSession;
use std::collections::VecDeque;
use tiering::Local;

/// The state that all clients of a run share.
#[derive(Debug)]
pub(crate) struct Shared {
    /// The answers that clients got.
    pub(crate) history: History,
    /// The planned topics.
    pub(crate) topics: Vec<TopicPlan>,
    /// For each topic, whether it exists as far as clients know.
    pub(crate) created: Vec<bool>,
    /// The lives of these topics.
    pub(crate) lives: Lives,
    /// Whether the faults are over. The inspector then writes once to each partition and reads everything.
    pub(crate) is_final: bool,
    /// When a plain client's write with acks=all was last acknowledged.
    pub(crate) acked_at: SortedMap<Key, u64>,
    /// The time when the faults end.
    pub(crate) heal_at: u64,
    /// Number of producers that still send requests. The inspector waits for them before its final reads.
    pub(crate) active: usize,
    /// How often interesting things happened to clients.
    pub(crate) counters: Counters,
    /// What clients know of transactions.
    pub(crate) transactions: Transactions,
    /// The requests of members of consumer groups, and the answers that they got.
    pub(crate) groups: GroupHistory,
    /// The writes and answers of schema registries.
    pub(crate) schemas: Schemas,
    /// The share groups, by id.
    pub(crate) teams: SortedMap<String, crate::share_consumer::Team>,
    /// Whether the inspector has read everything. No client writes after that.
    pub(crate) is_read: bool,
    /// Number of groups whose last member has not read everything.
    pub(crate) readers: usize,
    /// Simulated microseconds.
    pub(crate) now: u64,
    /// Number of elections so far, over all logs.
    pub(crate) elections: u64,
    /// The elections that may have ended locks of share groups.
    pub(crate) last_elections: LastElections,
}

impl Shared {
    /// The state at the start of a run.
    pub(crate) fn new(plan: &Prepared) -> Shared {
        let mut history = History::default();
        if plan.topics.iter().any(|topic| topic.configs.iter().any(|(name, _)| name == "delete.retention.ms")) {
            history.tombstones_may_go();
        }
        Shared {
            history,
            created: vec![false; plan.topics.len()],
            lives: Lives::default(),
            topics: plan.topics.clone(),
            is_final: false,
            acked_at: SortedMap::new(),
            heal_at: plan.heal_at,
            active: plan.cast.producers(),
            counters: Counters::default(),
            transactions: Transactions::default(),
            groups: GroupHistory::new(&plan.shape.settings),
            schemas: Schemas::new(plan.cast.registries()),
            teams: SortedMap::new(),
            is_read: false,
            readers: plan.cast.groups(),
            now: 0,
            elections: 0,
            last_elections: LastElections::default(),
        }
    }

    /// A consumer at `position` got this part of an answer to Fetch, without an error. Checks the records, and returns the next
    /// position.
    pub(crate) fn read(&mut self, who: usize, key: Key, position: i64, answer: &FetchAnswer) -> Result<i64, Breach> {
        let records = match &answer.records {
            Ok(records) => records,
            Err(what) => {
                return breach("codec", format!("A consumer can read every batch it gets, but not in {key:?}: {what}."));
            }
        };
        if let Some(last) = records.last()
            && last.offset >= answer.high_watermark
        {
            return breach(
                "dirty-read",
                format!(
                    "Consumers get only committed records, but offset {} of {key:?} came with high watermark {}.",
                    last.offset, answer.high_watermark
                ),
            );
        }
        self.history.witness.polled(who, key, position, records, None);
        self.transactions.in_log(records.iter().copied())?;
        let next = self.history.read(who, key, position, records)?;
        Ok(if self.plan(key).is_compacted() { next.max(answer.end) } else { next })
    }

    /// A leader answered with the first offset of a log. The other arguments are those of [`History::earliest`].
    pub(crate) fn log_starts(&mut self, key: Key, told: usize, epoch: i32, offset: i64) -> Result<(), Breach> {
        if self.plan(key).has_retention() {
            self.history.deleting(key, i64::MAX);
        }
        self.history.earliest(key, epoch, offset, told)
    }

    /// The plan of the topic of a partition.
    pub(crate) fn plan(&self, key: Key) -> &TopicPlan {
        &self.topics[self.lives.get(key.life).topic]
    }

    /// The text of a failure, with each [`Key`] as `TOPIC-PARTITION`. A topic that was created a second time is `TOPIC(2)`.
    pub(crate) fn with_names(&self, mut what: String) -> String {
        let lives = self.lives.all();
        for (number, life) in lives.iter().enumerate() {
            let name = &self.topics[life.topic].name;
            let earlier = lives[..number].iter().filter(|other| other.topic == life.topic).count();
            let name = if earlier == 0 { name.clone() } else { format!("{name}({})", earlier + 1) };
            what = what.replace(&format!("<life {number}>"), &name);
        }
        what
    }

    /// The place of a topic in the plan's list.
    pub(crate) fn topic(&self, name: &str) -> Option<usize> {
        self.topics.iter().position(|plan| plan.name == name)
    }

    /// Whether a topic exists as far as clients know. Until then, they need not ask for its leaders.
    pub(crate) fn is_created(&self, name: &str) -> bool {
        self.topic(name).is_some_and(|topic| self.created[topic])
    }
}

/// The options of its `client` line.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Options {
    pub(crate) timeout_us: u64,
    pub(crate) has_sessions: bool,
    pub(crate) has_epochs_by_name: bool,
}

/// The values of a `produce` line.
#[derive(Clone, Copy, Debug)]
struct Produce {
    acks: Acks,
    batches: u64,
    records: u64,
    bytes: u64,
    others: u64,
    retries: u64,
}

#[derive(Clone, Debug)]
struct Batch {
    key: Key,
    values: Vec<u64>,
    bytes: Bytes,
    acks: i16,
    /// The client sends it again so often after an unknown outcome.
    retries: u64,
}

#[derive(Debug)]
enum Doing {
    Nothing,
    Metadata { version: i16 },
    Create { topic: usize, version: i16 },
    Delete { life: usize },
    Produce { batches: Vec<Batch>, acks: i16, version: i16 },
    Fetch { keys: Vec<(Key, i64)>, version: i16, broker: usize, session: Option<FetchSession> },
    DeleteRecords { key: Key, offset: i64, version: i16 },
    Offsets { key: Key, version: i16, which: Which, epoch: i32, told: usize },
    EpochEnd { key: Key, version: i16 },
    Tier { topic: usize, local: Local },
    EndAging { topic: usize },
}

/// One client.
#[derive(Debug)]
pub(crate) struct Client {
    id: usize,
    brokers: usize,
    agenda: Agenda,
    options: Options,
    correlation: i32,
    leaders: Leaders,
    sessions: SortedMap<usize, FetchSession>,
    is_stale: bool,
    doing: Doing,
    /// It waits for so long before it does anything else.
    pause_us: Option<u64>,
    /// The present operation, with the number of batches that are left.
    producing: Option<(Key, Produce)>,
    again: VecDeque<Batch>,
    /// A topic that it has to create.
    creating: Option<usize>,
    /// A topic that it asked to delete, without an answer so far.
    deleting: Option<usize>,
    /// The topics for which it has asked for a local retention by age.
    aging: SortedSet<usize>,
    positions: SortedMap<Key, i64>,
    /// Its last acknowledged write to each partition.
    written: SortedMap<Key, offsets::OwnWrite>,
    /// Partitions whose log no longer has its position.
    to_restart: Vec<Key>,
    /// In the final phase: partitions that it still has to write to.
    to_prove: Option<Vec<Key>>,
    to_read: SortedMap<Key, i64>,
    /// The last failed request, for the report of a liveness failure.
    last_trouble: String,
    /// Whether it creates the topics at the start and makes the final checks.
    is_inspector: bool,
}

impl Client {
    pub(crate) fn new(id: usize, brokers: usize, options: Options, agenda: Agenda) -> Client {
        Client {
            id,
            brokers,
            agenda,
            options,
            correlation: 0,
            leaders: Leaders::new(options.has_epochs_by_name),
            sessions: SortedMap::new(),
            is_stale: true,
            doing: Doing::Nothing,
            pause_us: None,
            producing: None,
            again: VecDeque::new(),
            creating: None,
            deleting: None,
            aging: SortedSet::new(),
            positions: SortedMap::new(),
            written: SortedMap::new(),
            to_restart: Vec::new(),
            to_prove: None,
            to_read: SortedMap::new(),
            last_trouble: String::new(),
            is_inspector: false,
        }
    }

    /// Why the client is not done, for the report of a failure.
    pub(crate) fn trouble(&self) -> String {
        format!(
            "client {} still has to write to {:?} and to read {:?}; its last problem was: {}",
            self.id,
            self.to_prove.as_deref().unwrap_or_default(),
            self.to_read,
            if self.last_trouble.is_empty() { "none" } else { &self.last_trouble }
        )
    }

    /// Makes the client read all logs again from their start, like a new consumer.
    pub(crate) fn rewind(&mut self) {
        self.positions.clear();
    }

    /// Takes the result of the last action and returns the next one.
    pub(crate) fn next(&mut self, shared: &mut Shared, outcome: Outcome) -> Result<Action, Breach> {
        let doing = std::mem::replace(&mut self.doing, Doing::Nothing);
        match outcome {
            Outcome::Ready => {}
            Outcome::Reply(frame) => self.replied(shared, doing, frame)?,
            Outcome::Lost => self.lost(shared, doing),
        }
        Ok(self.choose(shared))
    }

    // ---- what next ----

    fn choose(&mut self, shared: &mut Shared) -> Action {
        if let Some(us) = self.pause_us.take() {
            return Action::Sleep { us };
        }
        if let Some(life) = self.deleting {
            return self.delete(shared, life);
        }
        if self.is_inspector {
            return self.inspect(shared);
        }
        if shared.is_final {
            if let Some(action) = self.end_aging(shared) {
                return action;
            }
            shared.active -= 1;
            return Action::Done;
        }
        loop {
            if let Some(action) = self.go_on(shared) {
                return action;
            }
            let Some(operation) = self.agenda.due(shared.now).cloned() else { return self.agenda.sleep(shared, u64::MAX) };
            if let Some(action) = self.perform(shared, &operation) {
                return action;
            }
        }
    }

    /// The next request of the present operation, unless it is complete.
    fn go_on(&mut self, shared: &mut Shared) -> Option<Action> {
        if let Some(topic) = self.creating {
            return Some(self.create(shared, topic));
        }
        self.producing.take_if(|(_, produce)| produce.batches == 0);
        if self.is_stale && (self.producing.is_some() || !self.again.is_empty() || !self.to_restart.is_empty()) {
            return Some(self.ask_metadata());
        }
        if let Some(batch) = self.again.pop_front() {
            shared.counters.retries += 1;
            let acks = batch.acks;
            return Some(self.produce_batches(shared, vec![batch], acks));
        }
        self.restart(shared).or_else(|| self.produce(shared))
    }

    /// Begins an operation, or waits for its partition. Returns `None` if the client has nothing to send yet.
    fn perform(&mut self, shared: &mut Shared, operation: &OperationKind) -> Option<Action> {
        let (topic, partition) = operation.place().unwrap_or_default();
        if let OperationKind::CreateTopic { .. } = operation {
            self.agenda.begin();
            self.creating = shared.topic(&topic);
            return None;
        }
        if self.is_stale && shared.is_created(&topic) {
            return Some(self.ask_metadata());
        }
        let Some(key) = self.leaders.find(shared, &topic, partition) else {
            self.is_stale = true;
            if !self.agenda.is_overdue(shared.now) {
                return Some(Action::Sleep { us: LOOK_US });
            }
            self.agenda.begin();
            return None;
        };
        self.agenda.begin();
        // Metadata gets old.
        self.is_stale |= self.agenda.dice.chance(1, 32);
        if let &OperationKind::Produce { acks, batches, records, bytes, others, retries, .. } = operation {
            self.producing = Some((key, Produce { acks, batches, records, bytes, others, retries }));
            None
        } else if let &OperationKind::Fetch { bytes, others, rewinds, .. } = operation {
            if rewinds {
                self.positions.remove(&key);
            }
            Some(self.fetch(shared, key, bytes, others))
        } else if let &OperationKind::ListOffsets { which, .. } = operation {
            Some(self.ask_offsets(shared, key, which))
        } else if let &OperationKind::EpochEnd { back, .. } = operation {
            Some(self.ask_epoch_end(shared, key, back))
        } else if let &OperationKind::DeleteRecords { percent, .. } = operation {
            Some(self.shorten(shared, key, percent))
        } else if let &OperationKind::Tier { local, is_by_age, is_paused, .. } = operation {
            let limit = if is_by_age { Local::Ms(local) } else { Local::Bytes(local) };
            Some(self.tier(shared, shared.lives.get(key.life).topic, if is_paused { Local::All } else { limit }))
        } else if let OperationKind::RecreateTopic { .. } = operation {
            let topic = shared.lives.get(key.life).topic;
            let life = shared.lives.current(topic)?;
            shared.lives.doom(life);
            (self.deleting, self.creating) = (Some(life), Some(topic));
            Some(self.delete(shared, life))
        } else {
            unreachable!("a plain client performs each of its operations, but not {operation:?}")
        }
    }

    fn broker_of(&mut self, key: Key) -> usize {
        self.leaders.broker(key).filter(|b| *b < self.brokers).unwrap_or_else(|| {
            self.is_stale = true;
            self.agenda.dice.index(self.brokers)
        })
    }

    fn correlation(&mut self) -> i32 {
        self.correlation += 1;
        self.correlation
    }

    fn ask_metadata(&mut self) -> Action {
        let mut dice = self.agenda.background(Purpose::Metadata);
        let version = dice.version(10, 13);
        let correlation = self.correlation();
        self.doing = Doing::Metadata { version };
        let frame = wire::metadata(version, correlation);
        Action::Ask { broker: dice.index(self.brokers), frame, note: Note::Other, wait_us: 1_500_000 }
    }

    fn create(&mut self, shared: &mut Shared, topic: usize) -> Action {
        let version = self.agenda.dice.version(2, 7);
        let correlation = self.correlation();
        let plan = &shared.topics[topic];
        let replicas = i16::try_from(plan.replicas).expect("few");
        let frame = wire::create_topic(&plan.name, plan.partitions, replicas, &plan.configs, version, correlation);
        self.doing = Doing::Create { topic, version };
        self.last_trouble = format!("no answer to CreateTopics of {}", shared.topics[topic].name);
        Action::Ask { broker: self.agenda.dice.index(self.brokers), frame, note: Note::Other, wait_us: 3_000_000 }
    }

    fn delete(&mut self, shared: &Shared, life: usize) -> Action {
        let correlation = self.correlation();
        let frame = wire::delete_topic(shared.lives.get(life).id, correlation);
        self.doing = Doing::Delete { life };
        self.last_trouble = format!("no answer to DeleteTopics of life {life}");
        Action::Ask { broker: self.agenda.dice.index(self.brokers), frame, note: Note::Other, wait_us: 3_000_000 }
    }

    fn batch(&mut self, shared: &mut Shared, key: Key, produce: &Produce) -> Batch {
        let values = self.agenda.values(shared, key, produce.records);
        let size = usize::try_from(produce.bytes).expect("small");
        // Timestamps within one minute, in random order.
        let scattered = keyed(values.first().copied().unwrap_or(0), &[]) % 60_000;
        let timestamp = 1_767_225_600_000 + i64::try_from(scattered).expect("small");
        let bytes = if shared.plan(key).is_compacted() {
            // The last records of a run have values: consumers could not tell a log that lost its last tombstone from a slow one.
            let tombstones: Vec<u64> = values.iter().copied().filter(|value| !shared.is_final && value % 5 == 0).collect();
            shared.history.compacted(key, &tombstones);
            batch::build_keyed(&values, timestamp, size, &tombstones)
        } else {
            batch::build(&values, timestamp, size)
        };
        let acks = match produce.acks {
            Acks::None => 0,
            Acks::Leader => 1,
            Acks::All => -1,
        };
        Batch { key, values, bytes, acks, retries: produce.retries }
    }

    /// A partition, and up to `others` more with the same leader.
    fn with_others(&self, key: Key, others: u64) -> Vec<Key> {
        let leader = self.leaders.broker(key);
        let same =
            self.leaders.iter().map(|(other, _)| other).filter(|other| *other != key && self.leaders.broker(*other) == leader);
        std::iter::once(key).chain(same.take(usize::try_from(others).expect("few"))).collect()
    }

    /// The next request of the present `produce`.
    fn produce(&mut self, shared: &mut Shared) -> Option<Action> {
        let (key, mut produce) = self.producing.take()?;
        let keys = self.with_others(key, produce.others);
        let batches: Vec<Batch> = keys.into_iter().map(|key| self.batch(shared, key, &produce)).collect();
        produce.batches -= 1;
        self.producing = Some((key, produce));
        let acks = batches[0].acks;
        Some(self.produce_batches(shared, batches, acks))
    }

    fn produce_batches(&mut self, shared: &mut Shared, batches: Vec<Batch>, acks: i16) -> Action {
        let broker = self.broker_of(batches[0].key);
        // A request by name would reach any life of the topic, so use topic ids (version 13).
        let is_mortal = batches.iter().any(|batch| shared.plan(batch.key).is_mortal);
        let version = if is_mortal { 13 } else { self.agenda.dice.version(3, 13) };
        let correlation = self.correlation();
        let mut asked = Vec::new();
        let mut parts = Vec::new();
        for batch in &batches {
            for value in &batch.values {
                shared.history.sending(*value);
            }
            let plan = shared.plan(batch.key);
            let id = shared.lives.get(batch.key.life).id;
            asked.push(Asked {
                topic: plan.name.clone(),
                id,
                partition: batch.key.partition,
                crc: batch::crc_of(&batch.bytes),
                is_mortal: plan.is_mortal,
                is_damaged: false,
            });
            parts.push(ProducePart {
                topic: plan.name.clone(),
                id,
                partition: batch.key.partition,
                batch: plan.sent(&batch.bytes, version),
            });
        }
        let frame = wire::produce(&parts, acks, 2_000, version, correlation);
        if acks == 0 {
            return Action::Tell { broker, frame };
        }
        let note = if acks == -1 { Note::ProduceAll { version, asked } } else { Note::Other };
        self.doing = Doing::Produce { batches, acks, version };
        Action::Ask { broker, frame, note, wait_us: self.options.timeout_us }
    }

    fn fetch(&mut self, shared: &Shared, key: Key, bytes: u64, others: u64) -> Action {
        let with_position = |key: Key| (key, self.positions.get(&key).copied().unwrap_or(0));
        let keys = self.with_others(key, others).into_iter().map(with_position).collect();
        self.fetch_from(shared, keys, i32::try_from(bytes).expect("small"))
    }

    fn fetch_from(&mut self, shared: &Shared, keys: Vec<(Key, i64)>, bytes_max: i32) -> Action {
        let broker = self.broker_of(keys[0].0);
        let is_mortal = keys.iter().any(|(key, _)| shared.plan(*key).is_mortal);
        let version = if is_mortal { self.agenda.dice.version(13, 17) } else { self.agenda.dice.version(4, 17) };
        let correlation = self.correlation();
        let has_epoch = version >= 9 && self.agenda.dice.chance(1, 2);
        let mut parts = Vec::new();
        for (key, offset) in &keys {
            let Some(seen) = self.leaders.get(*key) else { continue };
            parts.push(FetchPart {
                topic: seen.topic.clone(),
                id: seen.id,
                partition: key.partition,
                offset: *offset,
                epoch: if has_epoch { seen.epoch } else { -1 },
                bytes_max,
            });
        }
        let wait_ms = i32::try_from(self.agenda.dice.below(300)).expect("small");
        let mut session = (self.options.has_sessions && version >= 7 && parts.len() == keys.len())
            .then(|| self.sessions.remove(&broker).unwrap_or_default());
        let named: Vec<Key> = keys.iter().map(|(key, _)| *key).collect();
        let asked = session.as_mut().map_or_else(SessionAsk::none, |session| session.ask(&named, &mut parts, version >= 13));
        let frame = wire::fetch(&parts, &asked, wait_ms, version, correlation);
        self.doing = Doing::Fetch { keys, version, broker, session };
        Action::Ask { broker, frame, note: Note::Other, wait_us: 1_500_000 }
    }
}
