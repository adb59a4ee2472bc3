//! A consumer that reads only committed records, from the topic of transactional producers.
//!
//! After the faults end, it reads every partition to its end. No transaction may be open then, because the coordinator aborts
//! those that nobody ends. It does no I/O, like [`crate::client::Client`].

use crate::action::{Action, Outcome};
use crate::check::breach::{Breach, without_request};
use crate::check::history::Key;
use crate::check::promises::Note;
use crate::client::Shared;
use crate::dice::Choices;
use crate::leaders::Leaders;
use crate::plan::Plan;
use crate::wire::{self, error, transactions};
use crate::workload::TRANSACTIONAL;
use bytes::Bytes;
use ottla_core::random::Random;
use std::collections::BTreeMap;

#[derive(Debug)]
enum Doing {
    Nothing,
    Metadata { version: i16 },
    Fetch { key: Key, offset: i64, version: i16 },
    LogStart { key: Key, version: i16 },
}

/// The consumer.
#[derive(Debug)]
pub(crate) struct Committed {
    who: usize,
    brokers: usize,
    random: Random,
    correlation: i32,
    leaders: Leaders,
    is_stale: bool,
    positions: BTreeMap<Key, i64>,
    /// Partitions whose log no longer has the position.
    to_restart: Option<Key>,
    /// Whether the present positions are at the ends, after all producers were done.
    at_end: BTreeMap<Key, bool>,
    doing: Doing,
    last_trouble: String,
}

impl Committed {
    pub(crate) fn new(seed: u64, who: usize, plan: &Plan) -> Committed {
        Committed {
            who,
            brokers: plan.shape.brokers,
            random: Random::stream(seed, 1000 + u64::try_from(who).expect("few clients")),
            correlation: 0,
            leaders: Leaders::new(false),
            is_stale: true,
            positions: BTreeMap::new(),
            to_restart: None,
            at_end: BTreeMap::new(),
            doing: Doing::Nothing,
            last_trouble: "none".into(),
        }
    }

    /// Why the consumer is not done, for the report of a failure.
    pub(crate) fn trouble(&self) -> String {
        format!(
            "consumer {} of committed records is at {:?}, and these are the ends: {:?}; its last problem was: {}",
            self.who, self.positions, self.at_end, self.last_trouble
        )
    }

    /// As [`crate::client::Client::next`].
    pub(crate) fn next(&mut self, shared: &mut Shared, outcome: Outcome) -> Result<Action, Breach> {
        let doing = std::mem::replace(&mut self.doing, Doing::Nothing);
        match outcome {
            Outcome::Ready => {}
            Outcome::Lost => (self.is_stale, self.last_trouble) = (true, format!("no answer to {doing:?}")),
            Outcome::Reply(frame) => self.replied(shared, doing, frame)?,
        }
        self.choose(shared)
    }

    fn choose(&mut self, shared: &mut Shared) -> Result<Action, Breach> {
        self.correlation += 1;
        let correlation = self.correlation;
        if self.is_stale {
            self.is_stale = false;
            let version = 12;
            let broker = self.random.index(self.brokers);
            return Ok(self.ask(broker, wire::metadata(version, correlation), Doing::Metadata { version }));
        }
        let known = self.leaders.iter().map(|(key, _)| key).filter(|key| shared.plan(*key).name == TRANSACTIONAL);
        let keys: Vec<Key> = known.collect();
        let partitions = shared.topics.iter().find(|plan| plan.name == TRANSACTIONAL).map_or(0, |plan| plan.partitions);
        if usize::try_from(partitions) != Ok(keys.len()) {
            self.is_stale = true;
            return Ok(Action::Sleep { us: 50_000 });
        }
        if !shared.is_read {
            self.at_end.clear();
        } else if keys.iter().all(|key| self.at_end.get(key) == Some(&true)) {
            let Shared { transactions, history, .. } = shared;
            transactions.finish(|key| history.is_frail(key) || history.has_lost_front(key))?;
            shared.readers -= 1;
            return Ok(Action::Done);
        }
        let open: Vec<Key> = keys.into_iter().filter(|key| self.at_end.get(key) != Some(&true)).collect();
        let key = self.to_restart.unwrap_or(open[self.random.index(open.len())]);
        let Some(seen) = self.leaders.get(key).cloned() else { return Ok(Action::Sleep { us: 20_000 }) };
        let broker = usize::try_from(seen.leader).ok().filter(|broker| *broker < self.brokers).unwrap_or(0);
        if self.to_restart.is_some() {
            let version = 5;
            let frame = wire::list_offsets(TRANSACTIONAL, key.partition, -2, -1, version, correlation);
            return Ok(self.ask(broker, frame, Doing::LogStart { key, version }));
        }
        let version = self.random.version(4, 17);
        let offset = self.positions.get(&key).copied().unwrap_or(0);
        let bytes_max = i32::try_from(self.random.between(100, 20_000)).expect("small");
        let place = (TRANSACTIONAL, seen.id, key.partition);
        let frame = transactions::fetch(place, offset, bytes_max, version, correlation);
        Ok(self.ask(broker, frame, Doing::Fetch { key, offset, version }))
    }

    fn ask(&mut self, broker: usize, frame: Bytes, doing: Doing) -> Action {
        self.doing = doing;
        Action::Ask { broker, frame, note: Note::Other, wait_us: 1_500_000 }
    }

    fn replied(&mut self, shared: &mut Shared, doing: Doing, frame: Bytes) -> Result<(), Breach> {
        match doing {
            Doing::Nothing => without_request(),
            Doing::Metadata { version } => self.leaders.learn(shared, wire::metadata_answer(frame, version)?).map(drop),
            Doing::LogStart { key, version } => {
                let answer = wire::list_offsets_answer(frame, version)?;
                match answer.filter(|told| told.error == error::NONE) {
                    Some(told) => {
                        self.positions.insert(key, told.offset);
                        self.to_restart = None;
                    }
                    None => self.is_stale = true,
                }
                Ok(())
            }
            Doing::Fetch { key, offset, version } => {
                let answer = transactions::fetched(frame, version)?;
                if answer.error != error::NONE {
                    (self.is_stale, self.last_trouble) =
                        (true, format!("Fetch of {key:?} at {offset} answered {}", answer.error));
                    if answer.error == error::OFFSET_OUT_OF_RANGE {
                        self.to_restart = Some(key);
                    }
                    return Ok(());
                }
                shared.transactions.read(key, &answer)?;
                let next = shared.history.read(self.who, key, offset, &answer.records)?;
                let next = if shared.plan(key).is_compacted() { next.max(answer.end) } else { next };
                self.positions.insert(key, next);
                if shared.is_read {
                    let is_at_end =
                        answer.records.is_empty() && next >= answer.high_watermark && next >= shared.history.known_end(key);
                    self.at_end.insert(key, is_at_end);
                }
                Ok(())
            }
        }
    }
}
