//! An idempotent producer. It numbers its batches, has up to five requests in flight, and repeats unacknowledged batches in order
//! and byte for byte.
//!
//! The simulated idempotent producer writes with acks=all, and has a producer id for each partition. Some producers start near
//! the greatest sequence number, so that the numbers wrap. After the test operation `new-epoch`, the producer sends a batch of
//! the old epoch, like a zombie; brokers must refuse it. The operation `resend` repeats acknowledged batches. `skip-sequence`
//! leaves a gap in the sequence numbers, which brokers must refuse, too. Like [`crate::client::Client`], the producer leaves all
//! I/O to the simulator.
//!
//! Source: KIP-98 and KIP-360 for the rules; the Java client's `TransactionManager` for the behaviour.

mod writer;

use crate::action::{Action, Outcome};
use crate::agenda::{Agenda, LOOK_US, Purpose};
use crate::batch;
use crate::check::breach::{Breach, breach, without_request};
use crate::check::promises::{Asked, Note};
use crate::client::Shared;
use crate::leaders::Leaders;
use crate::wire::{self, ProduceAnswer, ProducePart, error};
use bytes::Bytes;
use std::collections::VecDeque;
use writer::{Numbered, Why, Writer};

const METADATA_VERSION: i16 = 12;

/// The producer.
#[derive(Debug)]
pub(crate) struct Idempotent {
    who: usize,
    brokers: usize,
    agenda: Agenda,
    timeout_us: u64,
    first_sequence: i32,
    correlation: i32,
    leaders: Leaders,
    is_stale: bool,
    is_asking_metadata: bool,
    /// It waits for so long before it does anything else.
    pause_us: Option<u64>,
    /// One for each partition so far.
    writers: Vec<Writer>,
    /// The place of the writer of the present or last operation.
    present: usize,
    /// Unanswered requests on the connection, in order.
    asked: VecDeque<(i32, Why, Numbered)>,
    /// The broker and the version of these requests.
    broker: usize,
    version: i16,
    /// The last failed request, for the report of a liveness failure.
    last_trouble: String,
}

impl Idempotent {
    pub(crate) fn new(who: usize, brokers: usize, timeout_us: u64, first_sequence: i32, agenda: Agenda) -> Idempotent {
        Idempotent {
            who,
            brokers,
            agenda,
            timeout_us,
            first_sequence,
            correlation: 0,
            leaders: Leaders::new(false),
            is_stale: true,
            is_asking_metadata: false,
            pause_us: None,
            writers: Vec::new(),
            present: 0,
            asked: VecDeque::new(),
            broker: 0,
            version: 0,
            last_trouble: "none".into(),
        }
    }

    /// Why the producer is not done, for the report of a failure.
    pub(crate) fn trouble(&self) -> String {
        let due = || self.writers.iter().flat_map(|writer| &writer.due);
        format!(
            "idempotent producer {} still has {} unacknowledged batches, the first with epoch and sequence {:?}; its last problem was: {}",
            self.who,
            due().count(),
            due().next().map(|batch| (batch.epoch, batch.sequence)),
            self.last_trouble
        )
    }

    /// As [`crate::client::Client::next`].
    pub(crate) fn next(&mut self, shared: &mut Shared, outcome: Outcome) -> Result<Action, Breach> {
        match outcome {
            Outcome::Ready => {}
            Outcome::Lost => {
                self.is_asking_metadata = false;
                self.last_trouble = "no answer".into();
                shared.counters.unknown += u64::try_from(self.asked.len()).expect("few");
                self.asked.clear();
                self.doubt_leader();
            }
            Outcome::Reply(frame) => {
                self.replied(shared, frame)?;
                if !self.asked.is_empty() {
                    return Ok(Action::Listen { broker: self.broker, wait_us: self.timeout_us });
                }
            }
        }
        Ok(self.choose(shared))
    }

    // ---- what next ----

    fn choose(&mut self, shared: &mut Shared) -> Action {
        if let Some(us) = self.pause_us.take() {
            return Action::Sleep { us };
        }
        while !self.writers.get(self.present).is_some_and(|writer| writer.is_busy(shared)) {
            if shared.is_final {
                shared.active -= 1;
                return Action::Done;
            }
            if let Some(action) = self.begin(shared) {
                return action;
            }
        }
        if self.is_stale { self.ask_metadata() } else { self.volley(shared) }
    }

    /// Begins the next operation. Returns an action if it has to wait for its time or its partition.
    fn begin(&mut self, shared: &mut Shared) -> Option<Action> {
        let Some(operation) = self.agenda.due(shared.now).cloned() else { return Some(self.agenda.sleep(shared, u64::MAX)) };
        let (topic, partition) = operation.place().unwrap_or_default();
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
        self.present = self.writers.iter().position(|writer| writer.key == key).unwrap_or(self.writers.len());
        if self.present == self.writers.len() {
            let id = i64::try_from(1_000_000 * (self.who + 1) + self.present).expect("few clients");
            self.writers.push(Writer::new(id, key, self.first_sequence));
        }
        self.writers[self.present].begin(shared, &mut self.agenda, &operation);
        None
    }

    /// The producer asks for Metadata before its next request, and maybe pauses first.
    fn doubt_leader(&mut self) {
        self.is_stale = true;
        self.pause_us = self.agenda.dice.chance(1, 2).then(|| self.agenda.dice.between(1_000, 50_000));
    }

    fn ask_metadata(&mut self) -> Action {
        self.is_asking_metadata = true;
        self.correlation += 1;
        let broker = self.agenda.background(Purpose::Metadata).index(self.brokers);
        Action::Ask { broker, frame: wire::metadata(METADATA_VERSION, self.correlation), note: Note::Other, wait_us: 1_500_000 }
    }

    /// The next batches, sent without waiting for answers in between.
    fn volley(&mut self, shared: &mut Shared) -> Action {
        let key = self.writers[self.present].key;
        let Some(broker) = self.leaders.broker(key).filter(|broker| *broker < self.brokers) else {
            self.last_trouble = "Metadata knows no leader".into();
            self.is_stale = true;
            return Action::Sleep { us: self.agenda.dice.between(1_000, 50_000) };
        };
        let volley = self.writers[self.present].volley(shared, &mut self.agenda);
        (self.broker, self.version) = (broker, if self.agenda.dice.chance(1, 2) { 9 } else { 13 });
        let id = shared.lives.get(key.life).id;
        let mut frames = Vec::new();
        let first = self.correlation + 1;
        for (why, batch) in &volley {
            for value in &batch.values {
                shared.history.sending(*value);
            }
            self.correlation += 1;
            let plan = shared.plan(key);
            let sent = plan.sent(&batch.bytes, self.version);
            let part = ProducePart { topic: plan.name.clone(), id, partition: key.partition, batch: sent };
            let frame = wire::produce(&[part], -1, 2_000, self.version, self.correlation);
            let asked = Asked {
                topic: plan.name.clone(),
                id,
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
        Action::Volley { broker, frames, wait_us: self.timeout_us }
    }

    // ---- what came ----

    fn replied(&mut self, shared: &mut Shared, frame: Bytes) -> Result<(), Breach> {
        if std::mem::take(&mut self.is_asking_metadata) {
            self.is_stale = false;
            return self.leaders.learn(shared, wire::metadata_answer(frame, METADATA_VERSION)?).map(drop);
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

    fn answered(&mut self, shared: &mut Shared, why: Why, batch: &Numbered, answer: &ProduceAnswer) -> Result<(), Breach> {
        let writer = &mut self.writers[self.present];
        let who = format!("producer {} epoch {} sequence {}", writer.id, batch.epoch, batch.sequence);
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
            shared.counters.dedup_hits += u64::from(answer.log_append_time_ms >= 0);
            for (n, value) in batch.values.iter().enumerate() {
                shared.history.acked(*value, answer.base_offset + i64::try_from(n).expect("small"))?;
            }
            if why == Why::Due {
                writer.acknowledged(batch);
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
        if self.asked.is_empty() {
            self.doubt_leader();
        }
        Ok(())
    }
}
