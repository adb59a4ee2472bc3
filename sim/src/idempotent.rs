//! An idempotent producer. It numbers its batches, has up to five requests in flight, and repeats unacknowledged batches in order
//! and byte for byte.
//!
//! It writes to one partition of its own topic with acks=all. Some producers start near the greatest sequence, so that the
//! numbers wrap. Now and then a producer takes a new epoch and then sends a batch of the old one, like a zombie producer; brokers
//! must refuse it. Sometimes it repeats an acknowledged batch, or leaves out a sequence, which brokers must refuse, too. It does
//! no I/O, like [`crate::client::Client`], which owns it.
//!
//! Source: KIP-98 and KIP-360 for the rules; the Java client's `TransactionManager` for the behaviour.

use crate::action::{Action, Outcome};
use crate::batch;
use crate::check::breach::{Breach, breach, without_request};
use crate::check::history::Key;
use crate::check::promises::{Asked, Note};
use crate::client::Shared;
use crate::dice::Choices;
use crate::wire::{self, PartitionSeen, ProduceAnswer, ProducePart, error};
use crate::workload::{ONCE, Workload};
use bytes::Bytes;
use ottla_core::log::sequence_plus;
use ottla_core::random::Random;
use std::collections::VecDeque;

/// Maximum number of batches in flight, as in the Java client. Brokers remember as many.
const IN_FLIGHT_MAX: usize = 5;

/// A batch with its number.
#[derive(Clone, Debug)]
struct Numbered {
    /// Its number among all batches of the producer.
    number: u64,
    epoch: i16,
    sequence: i32,
    values: Vec<u64>,
    bytes: Bytes,
}

/// Why the producer sends a batch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Why {
    /// It is not acknowledged yet.
    Due,
    /// It was acknowledged. The broker must repeat its answer.
    Again,
    /// Its producer epoch is old. The broker must refuse it.
    Late,
    /// The producer left out batches before it. The broker must refuse it.
    Gap,
}

/// The producer.
#[derive(Debug)]
pub(crate) struct Idempotent {
    /// Its producer id. Brokers never assign this one.
    id: i64,
    brokers: usize,
    epoch: i16,
    next: i32,
    correlation: i32,
    place: Option<(Key, PartitionSeen)>,
    is_stale: bool,
    metadata: Option<i16>,
    /// Unacknowledged batches, in order.
    due: VecDeque<Numbered>,
    /// Number of batches so far.
    numbered: u64,
    /// The last acknowledged batches of the present epoch, in order.
    done: VecDeque<Numbered>,
    /// A batch of the previous epoch. The producer sends it when the present one has started.
    late: Option<Numbered>,
    /// Whether a broker has acknowledged any batch. Until then, brokers do not know the producer and accept any first sequence
    /// (KIP-360). If they refused the first of several batches and accepted the second, the first could never follow
    /// (KAFKA-14359). So the producer sends one at a time until then.
    is_known: bool,
    /// Unanswered requests on the connection, in order.
    asked: VecDeque<(i32, Why, Numbered)>,
    version: i16,
    /// The last failed request, for the report of a liveness failure.
    last_trouble: String,
}

/// Time zero of the simulator's wall clock.
const NOW_MS: i64 = 1_767_225_600_000;

/// Some records are three days old, others up to 20 hours. Brokers must not forget a producer that copies old records
/// (KAFKA-9144).
fn timestamp_of(value: u64) -> i64 {
    let value = i64::try_from(value).expect("small");
    let age_ms = if value % 3 == 0 { 3 * 86_400_000 } else { (20 * 3_600_000 - 60_000 * value).max(0) };
    NOW_MS - age_ms + value
}

impl Idempotent {
    pub(crate) fn new(id: usize, brokers: usize, random: &mut Random) -> Idempotent {
        let near_the_end = i32::MAX - i32::try_from(random.below(40)).expect("small");
        Idempotent {
            id: 1_000_000 + i64::try_from(id).expect("few clients"),
            brokers,
            epoch: 0,
            next: if random.chance(1, 2) { near_the_end } else { 0 },
            correlation: 0,
            place: None,
            is_stale: true,
            metadata: None,
            due: VecDeque::new(),
            numbered: 0,
            done: VecDeque::new(),
            late: None,
            is_known: false,
            asked: VecDeque::new(),
            version: 0,
            last_trouble: "none".into(),
        }
    }

    /// Why the producer is not done, for the report of a failure.
    pub(crate) fn trouble(&self) -> String {
        format!(
            "idempotent producer {} still has {} unacknowledged batches, the first with epoch {} and sequence {:?}; its last problem was: {}",
            self.id,
            self.due.len(),
            self.epoch,
            self.due.front().map(|batch| batch.sequence),
            self.last_trouble
        )
    }

    /// As [`crate::client::Client::next`].
    pub(crate) fn next(
        &mut self,
        shared: &mut Shared,
        random: &mut Random,
        workload: &Workload,
        outcome: Outcome,
    ) -> Result<Action, Breach> {
        match outcome {
            Outcome::Ready => {}
            Outcome::Lost => {
                self.is_stale = true;
                self.metadata = None;
                self.last_trouble = "no answer".into();
                shared.counters.unknown += u64::try_from(self.asked.len()).expect("few");
                self.asked.clear();
            }
            Outcome::Reply(frame) => {
                self.replied(shared, frame)?;
                if !self.asked.is_empty() {
                    return Ok(Action::Listen { broker: self.leader(), wait_us: workload.patience_us });
                }
            }
        }
        Ok(self.choose(shared, random, workload))
    }

    fn leader(&self) -> usize {
        let leader = self.place.as_ref().and_then(|(_, seen)| usize::try_from(seen.leader).ok());
        leader.filter(|broker| *broker < self.brokers).unwrap_or(0)
    }

    // ---- what next ----

    fn choose(&mut self, shared: &mut Shared, random: &mut Random, workload: &Workload) -> Action {
        if self.is_stale || self.place.is_none() {
            if self.metadata.is_none() && random.chance(1, 2) {
                // Pause before the next request.
                self.metadata = Some(-1);
                return Action::Sleep { us: random.between(1_000, 50_000) };
            }
            let version = 12;
            self.metadata = Some(version);
            self.correlation += 1;
            let broker = random.index(self.brokers);
            let frame = wire::metadata(version, self.correlation);
            return Action::Ask { broker, frame, note: Note::Other, wait_us: 1_500_000 };
        }
        if shared.is_final && self.due.is_empty() {
            shared.active -= 1;
            return Action::Done;
        }
        if !shared.is_final && self.due.is_empty() && !random.chance(workload.busy_percent, 100) {
            return Action::Sleep { us: random.between(1_000, workload.think_us_max) };
        }
        self.volley(shared, random, workload)
    }

    /// The next batches, sent without waiting for answers in between.
    fn volley(&mut self, shared: &mut Shared, random: &mut Random, workload: &Workload) -> Action {
        let Some((key, seen)) = self.place.clone() else { return Action::Sleep { us: 1_000 } };
        let mut volley: Vec<(Why, Numbered)> = Vec::new();
        if !shared.is_final {
            if let Some(late) = self.late.take_if(|_| !self.done.is_empty()) {
                volley.push((Why::Late, late));
            } else if self.due.is_empty() && !self.done.is_empty() && random.chance(1, 10) {
                self.begin_epoch(shared, random, workload, key);
            } else if self.due.is_empty() && random.chance(1, 10) {
                volley.extend(self.done.iter().map(|batch| (Why::Again, batch.clone())));
            } else if self.due.is_empty() && !self.done.is_empty() && random.chance(1, 20) {
                let next = self.next;
                // Leave a large gap, because a late frame may arrive after the sequences in between.
                self.next = sequence_plus(next, 1_000_000);
                let batch = self.batch(shared, random, workload, key);
                self.next = next;
                shared.history.once.fence(&batch.values);
                volley.push((Why::Gap, batch));
            }
            while volley.is_empty() && self.has_room() && (self.due.is_empty() || random.chance(2, 3)) {
                let batch = self.batch(shared, random, workload, key);
                self.due.push_back(batch);
            }
        }
        if volley.is_empty() {
            let in_flight = if self.is_known { IN_FLIGHT_MAX } else { 1 };
            volley.extend(self.due.iter().take(in_flight).map(|batch| (Why::Due, batch.clone())));
        }
        self.version = if random.chance(1, 2) { 9 } else { 13 };
        let mut frames = Vec::new();
        let first = self.correlation + 1;
        for (why, batch) in &volley {
            for value in &batch.values {
                shared.history.sending(*value);
            }
            self.correlation += 1;
            let plan = shared.topics.iter().find(|plan| plan.name == ONCE);
            let sent = plan.map_or_else(|| batch.bytes.clone(), |plan| plan.sent(&batch.bytes, self.version));
            let part = ProducePart { topic: ONCE.into(), id: seen.id, partition: key.partition, batch: sent };
            let frame = wire::produce(&[part], -1, 2_000, self.version, self.correlation);
            let asked = Asked {
                topic: ONCE.into(),
                id: seen.id,
                partition: key.partition,
                crc: batch::crc_of(&batch.bytes),
                is_mortal: false,
                is_damaged: false,
            };
            let note = match why {
                Why::Due | Why::Again => Note::ProduceAll { version: self.version, asked: vec![asked] },
                Why::Late | Why::Gap => Note::Other,
            };
            frames.push((frame, note));
        }
        self.asked = (first..).zip(volley).map(|(correlation, (why, batch))| (correlation, why, batch)).collect();
        Action::Volley { broker: self.leader(), frames, wait_us: workload.patience_us }
    }

    /// Whether the producer may send another batch. Brokers remember only the last few batches, so it must stay that close to the
    /// first one without a known outcome, even if later ones are acknowledged.
    fn has_room(&self) -> bool {
        self.due.front().is_none_or(|first| self.numbered - first.number < u64::try_from(IN_FLIGHT_MAX).expect("small"))
    }

    fn batch(&mut self, shared: &mut Shared, random: &mut Random, workload: &Workload, key: Key) -> Numbered {
        let count = random.between(1, workload.batch_values_max);
        let values: Vec<u64> = (0..count).map(|_| shared.history.new_value(key)).collect();
        let size = usize::try_from(random.between(8, workload.value_bytes_max)).expect("small");
        // The first batch is three days old, more than `producer.id.expiration.ms`.
        let value = values.first().copied().unwrap_or(0);
        let timestamp = if self.numbered == 0 { NOW_MS - 72 * 3_600_000 } else { timestamp_of(value) };
        let (epoch, sequence) = (self.epoch, self.next);
        let bytes = batch::build_numbered(&values, timestamp, size, (self.id, epoch, sequence));
        self.next = sequence_plus(sequence, i32::try_from(count).expect("small"));
        shared.history.once.numbered(self.id, &values);
        let number = self.numbered;
        self.numbered += 1;
        Numbered { number, epoch, sequence, values, bytes }
    }

    /// Starts a new producer epoch. A batch of the old one may follow later.
    fn begin_epoch(&mut self, shared: &mut Shared, random: &mut Random, workload: &Workload, key: Key) {
        let late = self.batch(shared, random, workload, key);
        shared.history.once.fence(&late.values);
        self.late = Some(late);
        self.done.clear();
        self.epoch += 1;
        self.next = 0;
    }

    // ---- what came ----

    fn replied(&mut self, shared: &mut Shared, frame: Bytes) -> Result<(), Breach> {
        if let Some(version) = self.metadata.take() {
            let seen = wire::metadata_answer(frame, version)?;
            return self.learn(shared, seen);
        }
        // A cut link may have lost whole answers. The outcome of their requests is unknown.
        let correlation = frame.first_chunk().map_or(0, |bytes| i32::from_be_bytes(*bytes));
        while self.asked.pop_front_if(|(asked, ..)| *asked < correlation).is_some() {
            shared.counters.unknown += 1;
        }
        let Some((_, why, batch)) = self.asked.pop_front_if(|(asked, ..)| *asked == correlation) else {
            return without_request();
        };
        let answers = wire::produce_answers(frame, self.version)?;
        let Some(answer) = answers.first() else {
            return breach("codec", "A response names every requested partition, but one names none.".into());
        };
        self.answered(shared, why, &batch, answer)
    }

    fn learn(&mut self, shared: &mut Shared, seen: Vec<PartitionSeen>) -> Result<(), Breach> {
        let Some(topic) = shared.topics.iter().position(|plan| plan.name == ONCE) else { return Ok(()) };
        let partition = i32::try_from(self.id).expect("small") % shared.topics[topic].partitions;
        let found = seen.into_iter().find(|seen| seen.topic == ONCE && seen.partition == partition);
        let Some(found) = found.filter(|seen| seen.leader >= 0) else {
            self.last_trouble = "Metadata knows no leader".into();
            return Ok(());
        };
        // An earlier answer of another broker may have been newer.
        if self.place.as_ref().is_none_or(|(_, known)| known.epoch <= found.epoch) {
            self.place = Some((Key { life: shared.lives.seen(topic, found.id)?, partition }, found));
        }
        self.is_stale = false;
        Ok(())
    }

    fn answered(&mut self, shared: &mut Shared, why: Why, batch: &Numbered, answer: &ProduceAnswer) -> Result<(), Breach> {
        let who = format!("producer {} epoch {} sequence {}", self.id, batch.epoch, batch.sequence);
        if answer.error == error::NONE {
            let offset = answer.base_offset;
            if why == Why::Late {
                let what = format!("Brokers refuse batches of an old producer epoch, but one accepted {who} at offset {offset}.");
                return breach("zombie-fencing", what);
            }
            if why == Why::Gap {
                let what = format!("Brokers refuse a batch after a gap, but one accepted {who} at offset {offset}.");
                return breach("producer-order", what);
            }
            shared.counters.acked += 1;
            self.is_known = true;
            shared.counters.dedup_hits += u64::from(answer.log_append_time_ms >= 0);
            for (n, value) in batch.values.iter().enumerate() {
                shared.history.acked(*value, answer.base_offset + i64::try_from(n).expect("small"))?;
            }
            if why == Why::Due {
                self.due.retain(|other| other.sequence != batch.sequence);
                self.done.push_back(batch.clone());
                if self.done.len() > IN_FLIGHT_MAX {
                    self.done.pop_front();
                }
            }
            return Ok(());
        }
        self.last_trouble = format!("{who} got error {}", answer.error);
        match answer.error {
            error::INVALID_PRODUCER_EPOCH if why == Why::Late => shared.counters.fenced += 1,
            error::INVALID_PRODUCER_EPOCH => {
                return breach(
                    "zombie-fencing",
                    format!("Brokers fence only old producer epochs, but one fenced {who}, which is the newest."),
                );
            }
            error::OUT_OF_ORDER_SEQUENCE_NUMBER => shared.counters.out_of_order += 1,
            _ => self.is_stale = true,
        }
        // The broker may be a deposed leader that does not know it yet. Ask another one next time.
        self.is_stale |= self.asked.is_empty();
        Ok(())
    }
}
