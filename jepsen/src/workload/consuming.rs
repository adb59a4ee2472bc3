//! Performs the consumer operations of a test client: assigns partitions, polls, and commits and fetches offsets.
//!
//! A group coordinator that has been replaced may still answer OffsetFetch with older offsets, in Ottla as in Kafka. So a test
//! client fetches offsets only directly after a commit of its own. That commit shows that the coordinator still reaches a
//! majority of its replicas.

use super::client::{Client, Outcome};
use super::scene::RETRY_TIME_MIN;
use super::topics::{Place, offset_words, words};
use crate::Result;
use ottla_history::{Action, Details, Key, Offset, Step, Type, Value};
use ottla_plan::{ClientKind, Sharing};
use std::collections::BTreeMap;
use std::time::Duration;

/// A topic without records. A consumer that has nothing to commit yet commits an offset of this topic.
pub const SCRATCH_TOPIC: &str = "jepsen-scratch";
const POLL_MS: u64 = 20;
/// The rest between two polls of `consume`.
const POLL_REST: Duration = Duration::from_millis(50);
/// A library backs off for longer than this before it repeats a request. An earlier attempt may have stored the offsets.
const ONE_ATTEMPT: Duration = Duration::from_millis(50);
/// The libraries' names for the errors with which a group refuses a commit.
const REFUSALS: [&str; 7] = [
    "CommitFailedException",
    "RebalanceInProgressException",
    "ILLEGAL_GENERATION",
    "UNKNOWN_MEMBER_ID",
    "STALE_MEMBER_EPOCH",
    "REBALANCE_IN_PROGRESS",
    "_ASSIGNMENT_LOST",
];

impl Client<'_> {
    /// Adds partitions to the assignment, from their start.
    pub fn read_also(&mut self, places: Vec<Place>) -> Outcome {
        self.keys(&places)?;
        self.assign(places.into_iter().map(|place| (place, -1)).collect(), Details::default())
    }

    /// Adds partitions to the assignment, from the offsets that its group has committed.
    pub fn resume(&mut self, mut places: Vec<Place>) -> Outcome {
        places.retain(|place| !self.life.positions.contains_key(place));
        if places.is_empty() {
            return Ok(());
        }
        self.keys(&places)?;
        self.need("consumer")?;
        self.call(&format!("commit {SCRATCH_TOPIC}:0:0"))?;
        let offsets = self.fetch_committed(&places)?;
        self.assign(offsets, self.in_group())
    }

    fn assign(&mut self, mut offsets: BTreeMap<Place, Offset>, details: Details) -> Outcome {
        offsets.retain(|place, _| !self.life.positions.contains_key(place));
        if offsets.is_empty() {
            return Ok(());
        }
        self.need("consumer")?;
        let keys = |client: &Client<'_>| client.keyed(&client.life.positions).into_iter().map(|(key, _)| key).collect();
        // The checker forgets the position of a key only when an assignment lacks that key. A rewind needs this.
        if self.life.has_assigned {
            self.record(Type::Invoke, Action::Assign(keys(self)), details.clone());
            self.record(Type::Ok, Action::Assign(keys(self)), details.clone());
        }
        self.life.has_assigned = true;
        self.life.positions.append(&mut offsets);
        Ok(self.attempt(&format!("assign{}", offset_words(&self.life.positions)), Action::Assign(keys(self)), details)?)
    }

    /// Makes sure that a member has its consumer.
    pub fn join(&mut self) -> Outcome {
        let ClientKind::Member { topics, sharing, .. } = &self.line.kind else { return Ok(()) };
        let places: Vec<Place> = topics.iter().flat_map(|topic| Place::all(self.scene.topic(topic))).collect();
        if *sharing == Sharing::Alone {
            return self.resume(places);
        }
        if !self.has("consumer") {
            let keys = self.keys(&places)?;
            self.need("consumer")?;
            self.attempt(&format!("subscribe{}", words(topics)), Action::Subscribe(keys), self.in_group())?;
        }
        Ok(())
    }

    /// Polls a topic until this time of the plan; at least once.
    pub fn consume(&mut self, topic: &str, until: Duration) -> Outcome {
        self.read_also(Place::all(self.scene.topic(topic)).collect())?;
        loop {
            self.poll()?;
            if self.scene.now() >= until || self.scene.is_stopping() {
                return Ok(());
            }
            self.scene.sleep_until(self.scene.now() + POLL_REST);
        }
    }

    /// Polls once, and returns whether the poll had records.
    pub fn poll(&mut self) -> Outcome<bool> {
        let (empty, mut details) = (Step::Poll(Vec::new()), Details::default());
        self.record(Type::Invoke, Action::Poll(vec![empty.clone()]), Details::default());
        let polled = self.poll_step(&mut details);
        details.error = polled.clone().err().unwrap_or_default();
        self.record(
            if polled.is_ok() { Type::Ok } else { Type::Info },
            Action::Poll(vec![polled.clone().unwrap_or(empty.clone())]),
            details,
        );
        self.count("poll records", polled.as_ref().is_ok_and(|polled| *polled != empty));
        Ok(polled? != empty)
    }

    /// Polls once, and moves the positions.
    pub fn poll_step(&mut self, details: &mut Details) -> Result<Step> {
        let answer = self.call(&format!("poll {POLL_MS}"))?;
        let mut polled: BTreeMap<Key, Vec<(Offset, Value)>> = BTreeMap::new();
        for word in answer.split_whitespace() {
            let (place, record) = parse(word).ok_or_else(|| format!("the worker polled `{word}`"))?;
            // The record may be one of the topic's next life.
            let Some(key) = self.key(&place) else { continue };
            if let Some((offset, value)) = record {
                polled.entry(key).or_default().push((offset, value));
                self.life.positions.insert(place, offset + 1);
            } else if !details.rebalanced.contains(&key) {
                details.rebalanced.push(key);
                if let Some(position) = self.life.positions.remove(&place) {
                    self.life.stale_positions.insert(place, position);
                }
            }
        }
        Ok(Step::Poll(polled.into_iter().collect()))
    }

    /// Commits offsets, and then fetches those of the whole group. A group refuses commits in every rebalance, so the member goes on
    /// after an error.
    pub fn commit(&mut self, offsets: &BTreeMap<Place, Offset>) -> Outcome {
        let mut offsets = offsets.clone();
        offsets.retain(|_, offset| *offset >= 0);
        let ClientKind::Member { topics, .. } = &self.line.kind else { return Ok(()) };
        if offsets.is_empty() {
            return Ok(());
        }
        // A process of its own lets the commit have an unknown outcome while the member's polls go on.
        let (process, action, mut details) = (self.scene.new_process(), Action::Commit(self.keyed(&offsets)), self.in_group());
        self.scene.record(process, Type::Invoke, action.clone(), details.clone());
        let began = self.scene.now();
        let answer = self.call(&format!("commit{}", offset_words(&offsets)));
        details.error = answer.clone().err().unwrap_or_default();
        details.is_retried = self.scene.now() - began >= RETRY_TIME_MIN;
        self.count("commit offsets", answer.is_ok());
        let is_quick = answer.is_ok() && !details.is_retried;
        // Kafka lets a member of the present generation commit any partition, so only its own ones prove a stale commit.
        let is_owner = offsets.keys().all(|place| self.life.positions.contains_key(place));
        details.generation = answer.as_ref().ok().filter(|_| is_owner).and_then(|word| word.trim().parse().ok());
        let outcome = match &answer {
            Ok(_) => Type::Ok,
            Err(error) if self.scene.now() - began < ONE_ATTEMPT && REFUSALS.iter().any(|name| error.contains(name)) => {
                Type::Fail
            }
            Err(_) => Type::Info,
        };
        self.scene.record(process, outcome, action, details);
        if is_quick {
            self.fetch_committed(&topics.iter().flat_map(|topic| Place::all(self.scene.topic(topic))).collect::<Vec<_>>())?;
        }
        Ok(())
    }

    /// The committed offsets of its group; -1 stands for none.
    pub fn fetch_committed(&mut self, places: &[Place]) -> Result<BTreeMap<Place, Offset>> {
        self.need("consumer")?;
        self.record(Type::Invoke, Action::Committed(Vec::new()), self.in_group());
        let fetched = self.ask("committed", places);
        let details = Details { error: fetched.clone().err().unwrap_or_default(), ..self.in_group() };
        let offsets = fetched.as_ref().map(|offsets| self.keyed(offsets)).unwrap_or_default();
        self.record(if fetched.is_ok() { Type::Ok } else { Type::Fail }, Action::Committed(offsets), details);
        fetched
    }

    /// The `earliest` or the `latest` offsets.
    pub fn list_offsets(&mut self, which: &str, places: &[Place]) -> Outcome<BTreeMap<Place, Offset>> {
        self.keys(places)?;
        self.need("consumer")?;
        Ok(self.ask(which, places)?)
    }

    fn ask(&mut self, verb: &str, places: &[Place]) -> Result<BTreeMap<Place, Offset>> {
        let answer = self.call(&format!("{verb}{}", words(places)))?;
        let offsets: Vec<Offset> = answer.split_whitespace().filter_map(|word| word.parse().ok()).collect();
        if offsets.len() != places.len() {
            return Err(format!("the worker answered `{answer}` to `{verb}`"));
        }
        Ok(places.iter().cloned().zip(offsets).collect())
    }
}

/// `topic:partition`, or `topic:partition:offset:value`.
fn parse(word: &str) -> Option<(Place, Option<(Offset, Value)>)> {
    let mut parts = word.split(':');
    let place = Place { topic: parts.next()?.to_string(), partition: parts.next()?.parse().ok()? };
    let Some(offset) = parts.next() else { return Some((place, None)) };
    Some((place, Some((offset.parse().ok()?, parts.next()?.parse().unwrap_or(0)))))
}
