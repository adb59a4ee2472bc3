//! A simulated client. It sends one encoded request at a time and records all answers in the [`History`].
//!
//! Does no I/O itself: the event heap or a madsim task calls [`Client::next`] with the result of the last [`Action`], and
//! performs the next one. The client learns leaders from Metadata and polls from its own positions. After an unknown outcome it
//! may send the same batch again, so a value may be in the log twice.

mod offsets;
mod replies;
mod session;
mod shorten;

use crate::action::{Action, Outcome};
use crate::batch;
use crate::check::breach::{Breach, breach};
use crate::check::group_log::GroupHistory;
use crate::check::history::{History, Key};
use crate::check::promises::{Asked, Note};
use crate::check::transactions::Transactions;
use crate::dice::{Choices, Stream, draw};
use crate::idempotent::Idempotent;
use crate::leaders::Leaders;
use crate::lives::Lives;
use crate::plan::Plan;
use crate::report::Counters;
use crate::wire::{self, FetchAnswer, FetchPart, ProducePart, SessionAsk};
use crate::workload::{TRANSACTIONAL, TopicPlan, Workload};
use bytes::Bytes;
use offsets::Place;
use ottla_core::random::{Random, keyed};
use session::FetchSession;
use std::collections::{BTreeMap, VecDeque};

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
    /// Whether the faults are over. Clients then write once to each partition and read everything.
    pub(crate) is_final: bool,
    /// Number of clients that still send requests. The first client waits for the others before its final reads.
    pub(crate) active: usize,
    /// How often interesting things happened to clients.
    pub(crate) counters: Counters,
    /// What clients know of transactions.
    pub(crate) transactions: Transactions,
    /// The requests of members of consumer groups, and the answers that they got.
    pub(crate) groups: GroupHistory,
    /// Whether the first client has read everything. No client writes after that.
    pub(crate) is_read: bool,
    /// Number of groups whose last member has not read everything. The consumer of committed records counts like a group.
    pub(crate) readers: usize,
    /// Simulated microseconds.
    pub(crate) now: u64,
    /// Number of elections so far, over all logs.
    pub(crate) elections: u64,
}

impl Shared {
    /// The state at the start of a run.
    pub(crate) fn new(plan: &Plan) -> Shared {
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
            active: plan.clients + plan.transactional.producers,
            counters: Counters::default(),
            transactions: Transactions::default(),
            groups: GroupHistory::new(&plan.shape.settings),
            is_read: false,
            readers: plan.groups.len() + usize::from(plan.transactional.producers > 0),
            now: 0,
            elections: 0,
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
}

/// Whether programs or checks can do nothing before this topic exists.
fn is_awaited(plan: &TopicPlan) -> bool {
    plan.name == TRANSACTIONAL || plan.is_compacted()
}

/// The next topic to create.
fn next_topic(shared: &Shared) -> Option<usize> {
    let missing = || (0..shared.topics.len()).filter(|topic| !shared.created[*topic]);
    let awaited = missing().find(|topic| *topic == 0 || is_awaited(&shared.topics[*topic]));
    awaited.or_else(|| missing().next())
}

/// Key of the draw that decides whether clients use newer features. With this key, most pinned seeds keep their run.
const MODERN: u64 = 29;
/// Key of the draw that decides whether clients identify topics by name.
const BY_NAME: u64 = 30;

#[derive(Clone, Debug)]
struct Batch {
    key: Key,
    values: Vec<u64>,
    bytes: Bytes,
    acks: i16,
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
    Offsets { key: Key, version: i16, place: Place, epoch: i32, told: usize },
    EpochEnd { key: Key, version: i16 },
}

/// One client.
#[derive(Debug)]
pub(crate) struct Client {
    id: usize,
    brokers: usize,
    random: Random,
    workload: Workload,
    correlation: i32,
    leaders: Leaders,
    /// Whether it behaves like a newer client: it uses fetch sessions, and asks more about offsets.
    is_modern: bool,
    sessions: BTreeMap<usize, FetchSession>,
    is_stale: bool,
    doing: Doing,
    again: VecDeque<Batch>,
    /// A topic that it asked to delete, without an answer so far.
    deleting: Option<usize>,
    positions: BTreeMap<Key, i64>,
    /// Partitions whose log no longer has its position.
    to_restart: Vec<Key>,
    /// In the final phase: partitions that it still has to write to.
    to_prove: Option<Vec<Key>>,
    to_read: BTreeMap<Key, i64>,
    /// The last failed request, for the report of a liveness failure.
    last_trouble: String,
    /// If set, this client is an idempotent producer and does nothing else.
    idempotent: Option<Idempotent>,
}

impl Client {
    pub(crate) fn new(seed: u64, id: usize, brokers: usize, workload: Workload) -> Client {
        let mut random = Random::stream(seed, 1000 + u64::try_from(id).expect("few clients"));
        let is_idempotent = (1..=workload.idempotent).contains(&id);
        let is_by_name = workload.has_pre_vote && draw(seed, Stream::Swarm, &[BY_NAME]).below(2) == 0;
        Client {
            id,
            brokers,
            idempotent: is_idempotent.then(|| Idempotent::new(id, brokers, &mut random)),
            random,
            workload,
            correlation: 0,
            leaders: Leaders::new(is_by_name),
            is_modern: draw(seed, Stream::Swarm, &[MODERN]).below(2) == 0,
            sessions: BTreeMap::new(),
            is_stale: true,
            doing: Doing::Nothing,
            again: VecDeque::new(),
            deleting: None,
            positions: BTreeMap::new(),
            to_restart: Vec::new(),
            to_prove: None,
            to_read: BTreeMap::new(),
            last_trouble: String::new(),
        }
    }

    /// Why the client is not done, for the report of a failure.
    pub(crate) fn trouble(&self) -> String {
        if let Some(idempotent) = &self.idempotent {
            return idempotent.trouble();
        }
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
        if let Some(idempotent) = &mut self.idempotent {
            return idempotent.next(shared, &mut self.random, &self.workload, outcome);
        }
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
        if let Some(life) = self.deleting {
            return self.delete(shared, life);
        }
        if let Some(topic) = (self.id == 0).then(|| next_topic(shared)).flatten() {
            let is_first = topic == 0 || shared.is_final || is_awaited(&shared.topics[topic]);
            if is_first || self.random.chance(1, 12) || !shared.created[0] {
                return self.create(shared, topic);
            }
        }
        if self.is_stale || self.random.chance(1, 64) {
            return self.ask_metadata();
        }
        if let Some(action) = self.restart(shared) {
            return action;
        }
        if shared.is_final {
            return self.choose_final(shared);
        }
        if let Some(life) = self.mortal(shared) {
            shared.lives.doom(life);
            self.deleting = Some(life);
            return self.delete(shared, life);
        }
        if let Some(action) = self.shorten(shared) {
            return action;
        }
        if !self.random.chance(self.workload.busy_percent, 100) {
            return Action::Sleep { us: self.random.between(1_000, self.workload.think_us_max) };
        }
        let keys: Vec<Key> = self.leaders.iter().map(|(key, _)| key).collect();
        if keys.is_empty() {
            self.is_stale = true;
            return Action::Sleep { us: 50_000 };
        }
        let key = keys[self.random.index(keys.len())];
        let dice = self.random.below(100);
        if dice < self.workload.produce_percent {
            self.produce(shared, key)
        } else if dice < self.workload.produce_percent + self.workload.fetch_percent {
            self.fetch(shared, key)
        } else {
            self.offsets(shared, key)
        }
    }

    fn choose_final(&mut self, shared: &mut Shared) -> Action {
        if self.id != 0 {
            shared.active -= 1;
            return Action::Done;
        }
        if shared.active > 1 {
            return Action::Sleep { us: 20_000 };
        }
        if self.to_prove.is_none() {
            let lives: Option<Vec<usize>> = (0..shared.topics.len()).map(|topic| shared.lives.current(topic)).collect();
            let Some(lives) = lives else {
                self.last_trouble = "a topic that was created is not in Metadata".into();
                self.is_stale = true;
                if self.random.chance(1, 30) {
                    shared.created.clone_from(&shared.lives.are_there(shared.topics.len()));
                }
                return Action::Sleep { us: 20_000 };
            };
            let all: Vec<Key> = lives
                .into_iter()
                .zip(&shared.topics)
                .flat_map(|(life, plan)| (0..plan.partitions).map(move |partition| Key { life, partition }))
                .collect();
            self.to_read = all.iter().map(|key| (*key, 0)).collect();
            self.to_prove = Some(all);
            self.again.clear();
        }
        let next = self.to_prove.iter().flatten().chain(self.to_read.keys()).next().copied();
        let Some(key) = next else {
            shared.is_read = true;
            return Action::Done;
        };
        let topic = shared.lives.get(key.life).topic;
        if shared.lives.current(topic) != Some(key.life) {
            // An old request has deleted the topic. The client writes to its next life instead.
            self.to_prove = None;
            return Action::Sleep { us: 20_000 };
        }
        if self.leaders.get(key).is_none() {
            self.is_stale = true;
            if shared.topics[topic].is_mortal && self.random.chance(1, 30) {
                shared.created[topic] = false;
            }
            return Action::Sleep { us: 20_000 };
        }
        if self.to_prove.as_ref().is_some_and(|list| !list.is_empty()) {
            let batch = self.batch(shared, key, 1, -1);
            return self.produce_batches(shared, vec![batch], -1);
        }
        let position = self.to_read[&key];
        self.fetch_from(shared, vec![(key, position)], 1 << 20)
    }

    fn broker_of(&mut self, key: Key) -> usize {
        self.leaders.broker(key).filter(|b| *b < self.brokers).unwrap_or_else(|| {
            self.is_stale = true;
            self.random.index(self.brokers)
        })
    }

    fn correlation(&mut self) -> i32 {
        self.correlation += 1;
        self.correlation
    }

    fn ask_metadata(&mut self) -> Action {
        let version = self.random.version(10, 13);
        let correlation = self.correlation();
        self.doing = Doing::Metadata { version };
        Action::Ask {
            broker: self.random.index(self.brokers),
            frame: wire::metadata(version, correlation),
            note: Note::Other,
            wait_us: 1_500_000,
        }
    }

    fn create(&mut self, shared: &mut Shared, topic: usize) -> Action {
        let version = self.random.version(2, 7);
        let correlation = self.correlation();
        let plan = &shared.topics[topic];
        let replicas = i16::try_from(plan.replicas).expect("few");
        let frame = wire::create_topic(&plan.name, plan.partitions, replicas, &plan.configs, version, correlation);
        self.doing = Doing::Create { topic, version };
        self.last_trouble = format!("no answer to CreateTopics of {}", shared.topics[topic].name);
        Action::Ask { broker: self.random.index(self.brokers), frame, note: Note::Other, wait_us: 3_000_000 }
    }

    /// Now and then, the first client deletes a topic that the plan allows it to delete.
    fn mortal(&mut self, shared: &Shared) -> Option<usize> {
        if self.id != 0 || !shared.topics.iter().any(|plan| plan.is_mortal) || !self.random.chance(1, 40) {
            return None;
        }
        let topics = (0..shared.topics.len()).filter(|topic| shared.topics[*topic].is_mortal && shared.created[*topic]);
        let lives: Vec<usize> = topics.filter_map(|topic| shared.lives.current(topic)).collect();
        lives.get(self.random.index(lives.len())).copied()
    }

    fn delete(&mut self, shared: &Shared, life: usize) -> Action {
        let correlation = self.correlation();
        let frame = wire::delete_topic(shared.lives.get(life).id, correlation);
        self.doing = Doing::Delete { life };
        self.last_trouble = format!("no answer to DeleteTopics of life {life}");
        Action::Ask { broker: self.random.index(self.brokers), frame, note: Note::Other, wait_us: 3_000_000 }
    }

    fn batch(&mut self, shared: &mut Shared, key: Key, count: u64, acks: i16) -> Batch {
        let values: Vec<u64> = (0..count).map(|_| shared.history.new_value(key)).collect();
        let size = usize::try_from(self.random.between(8, self.workload.value_bytes_max)).expect("small");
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
        Batch { key, values, bytes, acks }
    }

    fn produce(&mut self, shared: &mut Shared, key: Key) -> Action {
        if let Some(batch) = self.again.pop_front() {
            shared.counters.retries += 1;
            let acks = batch.acks;
            return self.produce_batches(shared, vec![batch], acks);
        }
        let acks = match self.random.below(100) {
            dice if dice < self.workload.acks_none_percent => 0,
            dice if dice < self.workload.acks_none_percent + self.workload.acks_leader_percent => 1,
            _ => -1,
        };
        let leader = self.broker_of(key);
        let mut keys = vec![key];
        if self.random.chance(1, 3) {
            let same: Vec<Key> = self
                .leaders
                .iter()
                .filter(|(k, seen)| *k != key && usize::try_from(seen.leader) == Ok(leader))
                .map(|(k, _)| k)
                .take(2)
                .collect();
            keys.extend(same);
        }
        let mut batches = Vec::new();
        for key in keys {
            let count = self.random.between(1, self.workload.batch_values_max);
            batches.push(self.batch(shared, key, count, acks));
        }
        self.produce_batches(shared, batches, acks)
    }

    fn produce_batches(&mut self, shared: &mut Shared, batches: Vec<Batch>, acks: i16) -> Action {
        let broker = self.broker_of(batches[0].key);
        // A request by name would reach any life of the topic, so use topic ids (version 13).
        let is_mortal = batches.iter().any(|batch| shared.plan(batch.key).is_mortal);
        let version = if is_mortal { 13 } else { self.random.version(3, 13) };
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
        Action::Ask { broker, frame, note, wait_us: self.workload.patience_us }
    }

    fn fetch(&mut self, shared: &Shared, key: Key) -> Action {
        let position = self.positions.get(&key).copied().unwrap_or(0);
        let leader = self.leaders.get(key).map(|seen| seen.leader);
        let mut keys = vec![(key, position)];
        if self.random.chance(1, 3) {
            let other = self.leaders.iter().find(|(k, seen)| *k != key && Some(seen.leader) == leader).map(|(k, _)| k);
            keys.extend(other.map(|k| (k, self.positions.get(&k).copied().unwrap_or(0))));
        }
        let bytes = i32::try_from(self.random.between(100, 20_000)).expect("small");
        self.fetch_from(shared, keys, bytes)
    }

    fn fetch_from(&mut self, shared: &Shared, keys: Vec<(Key, i64)>, bytes_max: i32) -> Action {
        let broker = self.broker_of(keys[0].0);
        let is_mortal = keys.iter().any(|(key, _)| shared.plan(*key).is_mortal);
        let version = if is_mortal { self.random.version(13, 17) } else { self.random.version(4, 17) };
        let correlation = self.correlation();
        let has_epoch = version >= 9 && self.random.chance(1, 2);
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
        let wait_ms = i32::try_from(self.random.below(300)).expect("small");
        let mut session = (self.is_modern && version >= 7 && parts.len() == keys.len())
            .then(|| self.sessions.remove(&broker).unwrap_or_default());
        let named: Vec<Key> = keys.iter().map(|(key, _)| *key).collect();
        let asked = session.as_mut().map_or_else(SessionAsk::none, |session| session.ask(&named, &mut parts, version >= 13));
        let frame = wire::fetch(&parts, &asked, wait_ms, version, correlation);
        self.doing = Doing::Fetch { keys, version, broker, session };
        Action::Ask { broker, frame, note: Note::Other, wait_us: 1_500_000 }
    }
}
