//! A transactional producer. It writes to several partitions of a topic, then commits or aborts.
//!
//! A test can make the simulated transactional producer do what real producers do by accident. It crashes in a transaction, or
//! pauses until the coordinator has aborted the transaction. Two producers may share a transactional id; then each fences the
//! other when it starts, and goes on like a zombie until it notices. After the faults end, the producer commits one more
//! transaction over all partitions of its first topic.
//!
//! With version 2 of the transaction protocol (KIP-890), some transactions also commit an offset for the producer's own consumer
//! group. The producer uses the transaction's number as that offset, so the simulator can tell which transaction committed it.
//! The producer reads the offset when it starts, as a consume-transform-produce application does.
//!
//! With version 1 of the transaction protocol, consecutive transactions share a producer epoch, so a late request may affect the
//! next transaction. The simulated producer therefore gets a new epoch after each request with an unknown outcome, as Kafka's
//! Java producer does after a failed batch.
//!
//! The simulated producer does no I/O, like [`crate::client::Client`]. Source: KIP-98, KIP-890; Java's `TransactionManager`.

use crate::action::{Action, Outcome};
use crate::agenda::{Agenda, LOOK_US, Purpose};
use crate::batch;
use crate::check::breach::{Breach, breach, without_request};
use crate::check::history::Key;
use crate::check::promises::{Asked, Note};
use crate::check::transactions::End;
use crate::client::Shared;
use crate::leaders::Leaders;
use crate::wire::transactions::{self, Producer};
use crate::wire::{self, error, groups};
use bytes::Bytes;
use ottla_core::log::sequence_plus;
use ottla_core::sorted::{SortedMap, SortedSet};
use ottla_plan::{Fate, OperationKind};

/// Timeout of a request.
const PATIENCE_US: u64 = 700_000;

/// The options of its `client` line, and what follows from the rest of the plan.
#[derive(Clone, Debug)]
pub(crate) struct Options {
    pub(crate) id: String,
    pub(crate) timeout_us: u64,
    pub(crate) is_second_protocol: bool,
    /// The topic of its first transaction. The offsets of its group belong to it.
    pub(crate) home: String,
    /// Whether it commits the last transaction of its transactional id.
    pub(crate) is_last: bool,
    /// Whether brokers may expire the offsets of its group during the run.
    pub(crate) can_expire: bool,
}

/// The values of a `transaction` line.
#[derive(Debug)]
struct Transaction {
    topic: String,
    partition: i32,
    others: u64,
    batches: u64,
    records: u64,
    bytes: u64,
    has_offset: bool,
    fate: Fate,
}

#[derive(Debug)]
enum Doing {
    Nothing,
    Metadata { version: i16 },
    FindCoordinator { version: i16, of_group: bool },
    Init { version: i16 },
    Add,
    Produce { version: i16, is_late: bool },
    CommitOffset,
    ReadOffset,
    End { version: i16, is_commit: bool },
}

#[derive(Clone, Debug)]
struct Batch {
    key: Key,
    values: Vec<u64>,
    bytes: Bytes,
}

#[derive(Debug)]
struct Current {
    /// Its number in the history.
    number: usize,
    topic: String,
    /// The partitions that the coordinator has to hear of first.
    to_add: SortedSet<i32>,
    /// The batches without an acknowledgement.
    due: Vec<Batch>,
    /// Whether an offset is part of the transaction: `Some(false)` until it is committed, after the batches.
    offset: Option<bool>,
    fate: Fate,
    /// The producer has asked for this end.
    asked: Option<bool>,
}

/// The producer.
#[derive(Debug)]
pub(crate) struct Transactional {
    who: usize,
    options: Options,
    brokers: usize,
    agenda: Agenda,
    correlation: i32,
    leaders: Leaders,
    is_stale: bool,
    coordinator: Option<usize>,
    /// The coordinator of its group.
    group: Option<usize>,
    /// It has to read the offset of its group. The last transaction, after that committed.
    reads: Option<Option<usize>>,
    producer: Option<Producer>,
    sequences: SortedMap<Key, i32>,
    current: Option<Current>,
    /// Whether a request of this epoch has no known outcome.
    is_unsure: bool,
    doing: Doing,
    pause_us: Option<u64>,
    is_done: bool,
    last_trouble: String,
}

impl Transactional {
    pub(crate) fn new(who: usize, brokers: usize, options: Options, agenda: Agenda) -> Transactional {
        Transactional {
            who,
            options,
            brokers,
            agenda,
            correlation: 0,
            leaders: Leaders::new(false),
            is_stale: true,
            coordinator: None,
            group: None,
            reads: None,
            producer: None,
            sequences: SortedMap::new(),
            current: None,
            is_unsure: false,
            doing: Doing::Nothing,
            pause_us: None,
            is_done: false,
            last_trouble: "none".into(),
        }
    }

    /// Why the producer is not done, for the report of a failure.
    pub(crate) fn trouble(&self) -> String {
        format!(
            "transactional producer {} of {} does not commit: producer {:?}, transaction {:?}; its last problem was: {}",
            self.who, self.options.id, self.producer, self.current, self.last_trouble
        )
    }

    /// As [`crate::client::Client::next`].
    pub(crate) fn next(&mut self, shared: &mut Shared, outcome: Outcome) -> Result<Action, Breach> {
        let doing = std::mem::replace(&mut self.doing, Doing::Nothing);
        match outcome {
            Outcome::Ready => {}
            Outcome::Lost => {
                self.last_trouble = format!("no answer to {doing:?}");
                (self.is_stale, self.coordinator, self.group) = (true, None, None);
                self.is_unsure |= matches!(doing, Doing::Add | Doing::Produce { .. } | Doing::CommitOffset | Doing::End { .. });
                self.pause(20_000, 200_000);
            }
            Outcome::Reply(frame) => self.replied(shared, doing, frame)?,
        }
        Ok(self.choose(shared))
    }

    // ---- what next ----

    fn choose(&mut self, shared: &mut Shared) -> Action {
        if self.is_done || (shared.is_final && !self.options.is_last) {
            shared.active -= 1;
            return Action::Done;
        }
        if let Some(us) = self.pause_us.take() {
            return Action::Sleep { us };
        }
        let mut next = None;
        if self.current.is_none() && self.reads.is_none() {
            next = self.next_transaction(shared);
            if next.is_none() {
                return self.agenda.sleep(shared, u64::MAX);
            }
        }
        let correlation = self.correlation();
        let topic = next.as_ref().map(|transaction| transaction.topic.as_str());
        if self.is_stale && topic.is_none_or(|topic| shared.is_created(topic)) {
            let version = 12;
            let broker = self.agenda.background(Purpose::Metadata).index(self.brokers);
            return self.ask(broker, wire::metadata(version, correlation), Doing::Metadata { version });
        }
        let Some(keys) = topic.map_or(Some(Vec::new()), |topic| self.leaders.find_all(shared, topic)) else {
            self.is_stale = true;
            if self.agenda.is_overdue(shared.now) {
                self.agenda.begin();
            }
            return Action::Sleep { us: LOOK_US };
        };
        let Some(coordinator) = self.coordinator else { return self.find_coordinator(false, correlation) };
        let Some(producer) = self.producer else {
            let version = self.agenda.background(Purpose::Join).version(0, 5);
            let timeout_ms = i32::try_from(self.options.timeout_us / 1_000).expect("small");
            let frame = transactions::init(&self.options.id, timeout_ms, version, correlation);
            return self.ask(coordinator, frame, Doing::Init { version });
        };
        if let Some(transaction) = next {
            self.begin(shared, producer, &keys, &transaction);
        }
        let is_due = |current: &Current| current.due.is_empty() && current.asked.is_none() && current.offset == Some(false);
        if self.reads.is_some() || self.current.as_ref().is_some_and(is_due) {
            return self.ask_group(producer, correlation);
        }
        let Some(mut current) = self.current.take() else { return Action::Sleep { us: 1 } };
        if let Some(is_commit) = current.asked {
            return self.end(current, coordinator, producer, is_commit);
        }
        if !current.to_add.is_empty() {
            let frame = transactions::add(&self.options.id, producer, &current.topic, &current.to_add, correlation);
            self.current = Some(current);
            return self.ask(coordinator, frame, Doing::Add);
        }
        if !current.due.is_empty() {
            return self.produce(shared, current, producer);
        }
        match current.fate {
            Fate::Commit => {
                current.asked = Some(true);
                shared.transactions.end(current.number, End::Unknown);
            }
            Fate::Abort => current.asked = Some(false),
            Fate::TimeOut => {
                current.fate = Fate::Commit;
                self.pause_us = Some(self.agenda.dice.between(self.options.timeout_us, 2 * self.options.timeout_us));
            }
            Fate::Crash => {
                self.restart();
                self.pause_us = Some(self.agenda.dice.between(1_000, 500_000));
                return Action::Sleep { us: 1 };
            }
        }
        self.current = Some(current);
        Action::Sleep { us: 1 }
    }

    /// The transaction whose time has come. After the faults end, the one over all partitions.
    fn next_transaction(&self, shared: &Shared) -> Option<Transaction> {
        if shared.is_final {
            let (topic, fate) = (self.options.home.clone(), Fate::Commit);
            return Some(Transaction {
                topic,
                partition: 0,
                others: u64::MAX,
                batches: 1,
                records: 1,
                bytes: 100,
                has_offset: true,
                fate,
            });
        }
        let OperationKind::Transaction { topic, partition, others, batches, records, bytes, has_offset, fate } =
            self.agenda.due(shared.now)?.clone()
        else {
            return None;
        };
        Some(Transaction { topic, partition, others, batches, records, bytes, has_offset, fate })
    }

    fn find_coordinator(&mut self, of_group: bool, correlation: i32) -> Action {
        let mut dice = self.agenda.background(Purpose::FindCoordinator);
        let version = dice.version(1, 6);
        let frame = groups::find_coordinator(&self.options.id, (!of_group).into(), version, correlation);
        self.ask(dice.index(self.brokers), frame, Doing::FindCoordinator { version, of_group })
    }

    /// Commits or reads the offset of its group.
    fn ask_group(&mut self, producer: Producer, correlation: i32) -> Action {
        let Some(group) = self.group else { return self.find_coordinator(true, correlation) };
        if self.reads.is_some() {
            let frame = transactions::offset(&self.options.id, &self.options.home, correlation);
            return self.ask(group, frame, Doing::ReadOffset);
        }
        let number = self.current.as_ref().map_or(0, |current| current.number);
        let offset = i64::try_from(number).expect("small");
        let frame =
            transactions::commit_offset(&self.options.id, &self.options.id, producer, &self.options.home, offset, correlation);
        self.ask(group, frame, Doing::CommitOffset)
    }

    /// The process crashed, or another one has its transactional id.
    fn restart(&mut self) {
        (self.producer, self.current, self.is_unsure) = (None, None, false);
        self.sequences.clear();
    }

    /// `keys` are all partitions of the topic.
    fn begin(&mut self, shared: &mut Shared, producer: Producer, keys: &[Key], transaction: &Transaction) {
        if shared.is_final {
            self.agenda.begin_unplanned(Purpose::Checks);
        } else {
            self.agenda.begin();
        }
        let number = shared.transactions.begin();
        let count = usize::try_from(transaction.others).unwrap_or(usize::MAX).min(keys.len() - 1) + 1;
        let mut due = Vec::new();
        for _ in 0..transaction.batches {
            for key in keys.iter().cycle().skip_while(|key| key.partition != transaction.partition).take(count) {
                due.push(self.batch(shared, number, producer, *key, transaction));
            }
        }
        let to_add =
            if self.options.is_second_protocol { SortedSet::new() } else { due.iter().map(|b| b.key.partition).collect() };
        let offset = (self.options.is_second_protocol && transaction.has_offset).then_some(false);
        let (topic, fate) = (transaction.topic.clone(), transaction.fate);
        self.current = Some(Current { number, topic, to_add, due, offset, fate, asked: None });
    }

    fn batch(&mut self, shared: &mut Shared, transaction: usize, producer: Producer, key: Key, sizes: &Transaction) -> Batch {
        let count = sizes.records;
        let values = self.agenda.values(shared, key, count);
        shared.transactions.write(transaction, &self.options.id, producer, key, &values);
        if shared.plan(key).is_compacted() {
            shared.history.compacted_transactions(key);
        }
        let sequence = self.sequences.entry(key).or_default();
        let size = usize::try_from(sizes.bytes).expect("small");
        let timestamp = 1_767_225_600_000 + i64::try_from(values.first().copied().unwrap_or(0) % 1_000).expect("small");
        let bytes = batch::build_transactional(&values, timestamp, size, (producer.0, producer.1, *sequence));
        *sequence = sequence_plus(*sequence, i32::try_from(count).expect("small"));
        Batch { key, values, bytes }
    }

    fn produce(&mut self, shared: &mut Shared, current: Current, producer: Producer) -> Action {
        let batch = current.due[0].clone();
        self.current = Some(current);
        let Some(seen) = self.leaders.get(batch.key).cloned() else {
            self.is_stale = true;
            return Action::Sleep { us: 20_000 };
        };
        for value in &batch.values {
            shared.history.sending(*value);
        }
        let version =
            if self.options.is_second_protocol { self.agenda.dice.version(12, 13) } else { self.agenda.dice.version(9, 11) };
        let correlation = self.correlation();
        let frame =
            transactions::produce(&self.options.id, (&seen.topic, seen.id, seen.partition), &batch.bytes, version, correlation);
        let asked = Asked {
            topic: seen.topic.clone(),
            id: seen.id,
            partition: seen.partition,
            crc: batch::crc_of(&batch.bytes),
            is_mortal: false,
            is_damaged: false,
        };
        let is_late = shared.transactions.is_fenced(&self.options.id, producer);
        self.doing = Doing::Produce { version, is_late };
        let broker = usize::try_from(seen.leader).ok().filter(|broker| *broker < self.brokers).unwrap_or(0);
        // The host may repeat volleys much later.
        let frames = vec![(frame, Note::ProduceAll { version, asked: vec![asked] })];
        Action::Volley { broker, frames, wait_us: PATIENCE_US }
    }

    fn end(&mut self, current: Current, coordinator: usize, producer: Producer, is_commit: bool) -> Action {
        self.current = Some(current);
        let version = if self.options.is_second_protocol { 5 } else { self.agenda.dice.version(0, 4) };
        let correlation = self.correlation();
        let frame = transactions::end(&self.options.id, producer, is_commit, version, correlation);
        self.ask(coordinator, frame, Doing::End { version, is_commit })
    }

    fn ask(&mut self, broker: usize, frame: Bytes, doing: Doing) -> Action {
        self.doing = doing;
        Action::Ask { broker, frame, note: Note::Other, wait_us: PATIENCE_US }
    }

    fn correlation(&mut self) -> i32 {
        self.correlation += 1;
        self.correlation
    }

    fn pause(&mut self, low: u64, high: u64) {
        let us = match self.current {
            Some(_) => self.agenda.dice.between(low, high),
            None => self.agenda.background(Purpose::Backoff).between(low, high),
        };
        self.pause_us = Some(us);
    }

    // ---- what came ----

    fn replied(&mut self, shared: &mut Shared, doing: Doing, frame: Bytes) -> Result<(), Breach> {
        match doing {
            Doing::Nothing => without_request(),
            Doing::Metadata { version } => {
                self.is_stale = false;
                if let Some(trouble) = self.leaders.learn(shared, wire::metadata_answer(frame, version)?)? {
                    self.last_trouble = trouble;
                }
                Ok(())
            }
            Doing::FindCoordinator { version, of_group } => {
                match groups::coordinator(frame, version)? {
                    Ok(broker) => {
                        let found = usize::try_from(broker).ok().filter(|broker| *broker < self.brokers);
                        *(if of_group { &mut self.group } else { &mut self.coordinator }) = found;
                    }
                    Err(code) => self.try_again("FindCoordinator", code),
                }
                Ok(())
            }
            Doing::Init { version } => {
                match transactions::initialised(frame, version)? {
                    Ok(producer) => {
                        self.restart();
                        self.producer = Some(producer);
                        self.reads = self.options.is_second_protocol.then_some(None);
                        shared.transactions.initialised(&self.options.id, producer);
                    }
                    Err(code) => self.try_again("InitProducerId", code),
                }
                Ok(())
            }
            Doing::Add => {
                match transactions::added(frame)? {
                    error::NONE => {
                        if let Some(current) = &mut self.current {
                            current.to_add.clear();
                        }
                    }
                    code => self.failed(shared, "AddPartitionsToTxn", code),
                }
                Ok(())
            }
            Doing::CommitOffset => {
                match transactions::offset_committed(frame)? {
                    error::NONE => {
                        if let Some(current) = &mut self.current {
                            current.offset = Some(true);
                        }
                    }
                    code => {
                        self.group = None;
                        self.failed(shared, "TxnOffsetCommit", code);
                    }
                }
                Ok(())
            }
            Doing::ReadOffset => {
                match transactions::offset_read(frame)? {
                    Ok(offset) => {
                        let last = self.reads.take().flatten();
                        self.is_done = last.is_some();
                        shared.transactions.offset(&self.options.id, offset, last.filter(|_| !self.options.can_expire))?;
                    }
                    Err(code) => {
                        self.group = None;
                        self.try_again("OffsetFetch", code);
                    }
                }
                Ok(())
            }
            Doing::Produce { version, is_late } => {
                let answers = wire::produce_answers(frame, version)?;
                let Some(answer) = answers.first() else {
                    return breach("codec", "A response names every requested partition, but one names none.".into());
                };
                if answer.error != error::NONE {
                    self.failed(shared, "Produce", answer.error);
                    return Ok(());
                }
                let Some(current) = &mut self.current else { return Ok(()) };
                let batch = current.due.remove(0);
                shared.counters.acked += 1;
                for (offset, value) in (answer.base_offset..).zip(&batch.values) {
                    shared.history.acked(*value, offset)?;
                    if is_late {
                        shared.transactions.in_log(std::iter::once(batch::RecordRead { offset, epoch: 0, value: *value }))?;
                    }
                }
                Ok(())
            }
            Doing::End { version, is_commit } => {
                let answer = transactions::ended(frame, version)?;
                self.ended(shared, is_commit, answer);
                Ok(())
            }
        }
    }

    fn ended(&mut self, shared: &mut Shared, is_commit: bool, answer: Result<Producer, i16>) {
        let Some(current) = &self.current else { return };
        match answer {
            Ok(next) => {
                if is_commit {
                    shared.transactions.end(current.number, End::Committed);
                    shared.history.witness.committed(current.number);
                    shared.counters.transactions_committed += 1;
                    if shared.is_final && current.offset == Some(true) {
                        self.reads = Some(Some(current.number));
                    } else {
                        self.is_done = shared.is_final;
                    }
                } else {
                    shared.counters.transactions_aborted += 1;
                }
                self.current = None;
                if self.options.is_second_protocol {
                    self.producer = Some(next);
                    self.sequences.clear();
                } else if self.is_unsure {
                    self.restart();
                }
                self.is_unsure = false;
            }
            Err(code) => self.failed(shared, "EndTxn", code),
        }
    }

    /// A request of the transaction got an error.
    fn failed(&mut self, shared: &mut Shared, what: &str, code: i16) {
        self.last_trouble = format!("{what} answered error {code}");
        match code {
            error::INVALID_PRODUCER_EPOCH | error::PRODUCER_FENCED | error::INVALID_PRODUCER_ID_MAPPING => {
                let is_fenced = self.producer.is_some_and(|producer| shared.transactions.is_fenced(&self.options.id, producer));
                shared.counters.zombies_fenced += u64::from(is_fenced);
                shared.counters.transactions_timed_out += u64::from(!is_fenced);
                self.restart();
                self.pause(1_000, 500_000);
            }
            error::INVALID_TXN_STATE | error::TRANSACTION_ABORTABLE | error::OUT_OF_ORDER_SEQUENCE_NUMBER => {
                let has_asked = self.current.as_ref().is_some_and(|current| current.asked.is_some());
                match &mut self.current {
                    Some(current) if !has_asked => current.asked = Some(false),
                    _ => self.restart(),
                }
                self.is_unsure = true;
                self.pause(1_000, 100_000);
            }
            _ => self.try_again(what, code),
        }
    }

    /// The error goes away.
    fn try_again(&mut self, what: &str, code: i16) {
        self.last_trouble = format!("{what} answered error {code}");
        self.is_stale = true;
        if code != error::CONCURRENT_TRANSACTIONS {
            self.coordinator = None;
        }
        self.pause(10_000, 100_000);
    }
}
