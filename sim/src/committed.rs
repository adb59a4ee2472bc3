//! Simulates a consumer with `isolation.level=read_committed`, which must get no records of open or aborted transactions.
//!
//! Each simulation ends with one additional `read_committed` consumer. After the other final checks, it reads every topic with
//! transactions from its start to its end. No transaction may be open then, because the coordinator aborts those that no producer
//! ends. The consumer does no I/O, like [`crate::client::Client`].

use crate::action::{Action, Outcome};
use crate::agenda::{Agenda, LOOK_US, Purpose};
use crate::check::breach::{Breach, without_request};
use crate::check::history::Key;
use crate::check::promises::Note;
use crate::client::Shared;
use crate::leaders::Leaders;
use crate::wire::{self, error, transactions};
use bytes::Bytes;
use ottla_core::sorted::{SortedMap, SortedSet};
use ottla_plan::OperationKind;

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
    agenda: Agenda,
    /// The partitions of the present operation, and the time of its end.
    consuming: (Vec<Key>, u64),
    /// The topics that it reads to their end, if it is the last consumer.
    to_check: Option<Vec<String>>,
    correlation: i32,
    leaders: Leaders,
    is_stale: bool,
    positions: SortedMap<Key, i64>,
    /// Partitions whose log no longer has the position.
    to_restart: Option<Key>,
    /// The partitions that the last consumer has read to their end.
    at_end: SortedSet<Key>,
    doing: Doing,
    last_trouble: String,
}

impl Committed {
    pub(crate) fn new(who: usize, brokers: usize, agenda: Agenda) -> Committed {
        Committed {
            who,
            brokers,
            agenda,
            consuming: (Vec::new(), 0),
            to_check: None,
            correlation: 0,
            leaders: Leaders::new(false),
            is_stale: true,
            positions: SortedMap::new(),
            to_restart: None,
            at_end: SortedSet::new(),
            doing: Doing::Nothing,
            last_trouble: "none".into(),
        }
    }

    /// The last consumer of a run.
    pub(crate) fn last(who: usize, brokers: usize, mut agenda: Agenda, topics: Vec<String>) -> Committed {
        agenda.begin_unplanned(Purpose::Checks);
        Committed { to_check: Some(topics), ..Committed::new(who, brokers, agenda) }
    }

    /// Why the consumer is not done, for the report of a failure.
    pub(crate) fn trouble(&self) -> String {
        format!(
            "consumer {} of committed records is at {:?}, and at the end of {:?}; its last problem was: {}",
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
        if let Some(topics) = &self.to_check {
            let keys: Option<Vec<Vec<Key>>> = topics.iter().map(|topic| self.leaders.find_all(shared, topic)).collect();
            let Some(keys) = keys else { return Ok(self.look_for_topic()) };
            let open: Vec<Key> = keys.into_iter().flatten().filter(|key| !self.at_end.contains(key)).collect();
            if !open.is_empty() {
                return Ok(self.read(shared, &open));
            }
            let Shared { transactions, history, .. } = shared;
            transactions.finish(|key| history.is_frail(key) || history.has_lost_front(key))?;
        }
        if shared.is_final {
            return Ok(Action::Done);
        }
        while shared.now >= self.consuming.1 {
            let Some(OperationKind::Consume { topic, us }) = self.agenda.due(shared.now) else {
                return Ok(self.agenda.sleep(shared, u64::MAX));
            };
            match self.leaders.find_all(shared, topic) {
                Some(keys) => self.consuming = (keys, shared.now + us),
                None if self.agenda.is_overdue(shared.now) => {}
                None if shared.is_created(topic) => return Ok(self.look_for_topic()),
                None => return Ok(Action::Sleep { us: LOOK_US }),
            }
            self.agenda.begin();
        }
        Ok(self.read(shared, &self.consuming.0.clone()))
    }

    /// Asks for Metadata and pauses by turns.
    fn look_for_topic(&mut self) -> Action {
        if self.is_stale {
            return self.ask_metadata();
        }
        self.is_stale = true;
        Action::Sleep { us: LOOK_US }
    }

    fn ask_metadata(&mut self) -> Action {
        self.correlation += 1;
        self.is_stale = false;
        let version = 12;
        let broker = self.agenda.background(Purpose::Metadata).index(self.brokers);
        self.ask(broker, wire::metadata(version, self.correlation), Doing::Metadata { version })
    }

    /// The next request for one of these partitions.
    fn read(&mut self, shared: &Shared, keys: &[Key]) -> Action {
        if self.is_stale {
            return self.ask_metadata();
        }
        self.correlation += 1;
        let correlation = self.correlation;
        let key = self.to_restart.unwrap_or(*self.agenda.dice.pick(keys));
        let topic = shared.plan(key).name.as_str();
        let Some(seen) = self.leaders.get(key).cloned() else { return self.look_for_topic() };
        let broker = usize::try_from(seen.leader).ok().filter(|broker| *broker < self.brokers).unwrap_or(0);
        if self.to_restart.is_some() {
            let version = 5;
            let frame = wire::list_offsets(topic, key.partition, -2, -1, version, correlation);
            return self.ask(broker, frame, Doing::LogStart { key, version });
        }
        let version = self.agenda.dice.version(4, 17);
        let offset = self.positions.get(&key).copied().unwrap_or(0);
        let bytes_max = i32::try_from(self.agenda.dice.between(100, 20_000)).expect("small");
        let place = (topic, seen.id, key.partition);
        let frame = transactions::fetch(place, offset, bytes_max, version, correlation);
        self.ask(broker, frame, Doing::Fetch { key, offset, version })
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
                        shared.log_starts(key, 0, -1, told.offset)?;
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
                shared.history.witness.polled(self.who, key, offset, &answer.records, Some(&answer.values));
                shared.transactions.read(key, &answer)?;
                let next = shared.history.read(self.who, key, offset, &answer.records)?;
                let next = if shared.plan(key).is_compacted() { next.max(answer.end) } else { next };
                self.positions.insert(key, next);
                if answer.records.is_empty() && next >= answer.high_watermark && next >= shared.history.known_end(key) {
                    self.at_end.insert(key);
                }
                Ok(())
            }
        }
    }
}
