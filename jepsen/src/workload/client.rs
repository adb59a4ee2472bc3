//! One test client. It performs its scheduled operations in order, each when its time has come and the previous one has ended.
//!
//! A test client opens a *session* (its instances of Kafka's producer, consumer and admin client) when it needs one. After any
//! error it drops the session, as a crash would. The history (the record of all calls and results) lists the next session as
//! another process. So no process continues after an unknown outcome, as Jepsen requires.

use super::library::{Library, Session};
use super::scene::Scene;
use super::settings;
use super::topics::{Place, is_mortal};
use crate::Result;
use crate::tool::locked;
use ottla_history::{Action, Details, Key, Offset, Type};
use ottla_plan::{Acks, ClientKind, Operation, OperationKind, Sharing, Statement, Which};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A client waits so long after an error, so that errors in a row don't start processes in a row.
const REST: Duration = Duration::from_millis(300);

const NO_TOPIC: &str = "the topic was between two lives";
const LATE: &str = "the client was still behind its plan at the end of the round";
const BY_HAND: &str = "a client library never sends such a request";
const NO_TOOL: &str = "only the simulator changes the brokers of a running cluster";

/// The reason why an operation did not end well.
pub enum Setback {
    /// The client did not perform it.
    Skipped(&'static str),
    /// The library reported an error, or the session must end for another reason.
    Error(String),
}

impl From<String> for Setback {
    fn from(error: String) -> Setback {
        Setback::Error(error)
    }
}

/// The end of an operation.
pub type Outcome<T = ()> = std::result::Result<T, Setback>;

/// See the module.
pub struct Client<'a> {
    pub scene: &'a Scene,
    pub line: &'a ottla_plan::Client,
    pub library: Library,
    /// The topics that it uses.
    topics: BTreeSet<String>,
    /// Its group, or none.
    pub group: String,
    /// The history names the group only if its topics stay, because a late commit may reach another life of a topic.
    is_group_judged: bool,
    /// A member is between `join` and `leave`.
    pub is_joined: bool,
    pub life: Life,
}

/// The state that ends with a session.
#[derive(Default)]
pub struct Life {
    session: Option<Session>,
    /// The first key of each topic when the session began.
    first_keys: BTreeMap<String, Option<Key>>,
    /// The library's clients that exist: `producer`, `consumer`, `admin`.
    parts: BTreeSet<&'static str>,
    /// The partitions in which the producer has an acknowledged record.
    pub written: BTreeSet<Place>,
    /// The consumer has had an assignment.
    pub has_assigned: bool,
    /// The next offset of each partition that the consumer reads; -1 is the start.
    pub positions: BTreeMap<Place, Offset>,
    /// The positions before the member last lost partitions.
    pub stale_positions: BTreeMap<Place, Offset>,
}

impl<'a> Client<'a> {
    pub fn new(scene: &'a Scene, line: &'a ottla_plan::Client) -> Client<'a> {
        let own = scene.plan.operations.iter().filter(|operation| operation.client == line.id);
        let mut topics: BTreeSet<String> = own.filter_map(|operation| operation.kind.place()).map(|(topic, _)| topic).collect();
        let (mut group, mut number) = (String::new(), line.id);
        if let ClientKind::Member { group: name, topics: subscribed, sharing, .. } = &line.kind {
            topics.extend(subscribed.iter().cloned());
            group.clone_from(name);
            // The two libraries can't read each other's data for the cooperative assignor.
            let is_colleague =
                |other: &&ottla_plan::Client| matches!(&other.kind, ClientKind::Member { group, .. } if group == name);
            number = scene
                .plan
                .clients
                .iter()
                .find(is_colleague)
                .filter(|_| *sharing == Sharing::Cooperative)
                .map_or(number, |first| first.id);
        } else if let ClientKind::Transactional { id, .. } = &line.kind {
            group.clone_from(id);
        }
        let is_group_judged = !topics.iter().any(|topic| is_mortal(&scene.plan, topic));
        Client {
            scene,
            line,
            library: scene.libraries.of(number),
            topics,
            group,
            is_group_judged,
            is_joined: false,
            life: Life::default(),
        }
    }

    /// The same client, for all topics of the plan.
    pub fn with_all_topics(mut self) -> Client<'a> {
        self.topics = self.scene.plan.topics.iter().map(|topic| topic.name.clone()).collect();
        self
    }

    pub fn run(mut self) {
        let (scene, id) = (self.scene, self.line.id);
        for operation in scene.plan.operations.iter().filter(|operation| operation.client == id) {
            scene.sleep_until(Duration::from_micros(operation.at));
            if self.life.first_keys.iter().any(|(topic, key)| scene.first_key(topic) != *key) {
                self.crash("a topic has changed");
            }
            match if scene.is_stopping() { Err(Setback::Skipped(LATE)) } else { self.perform(operation) } {
                Ok(()) => self.count(&format!("perform `{}`", operation.kind.row().name), true),
                Err(Setback::Skipped(reason)) => {
                    *locked(&scene.skipped).entry((reason, operation.kind.row().name)).or_default() += 1
                }
                Err(Setback::Error(error)) => {
                    // An operation may fail before it sends anything, for example in `init_transactions`.
                    self.count(&format!("perform `{}`", operation.kind.row().name), false);
                    self.crash(&error);
                    scene.sleep_until(scene.now() + REST);
                }
            }
        }
    }

    fn perform(&mut self, operation: &Operation) -> Outcome {
        let skip = |reason| Err(Setback::Skipped(reason));
        match &operation.kind {
            OperationKind::Produce { acks: Acks::Leader | Acks::None, .. }
                if matches!(self.line.kind, ClientKind::Plain { .. }) =>
            {
                skip("the history has no place for a record that Kafka may lose")
            }
            OperationKind::Produce { topic, partition, batches, records, bytes, .. } => {
                self.produce(&Place::new(topic, *partition), batches.saturating_mul(*records), *bytes)
            }
            OperationKind::Transaction { topic, partition, others, batches, records, bytes, has_offset, fate } => {
                let partitions = self.scene.topic(topic).partitions;
                let first = Place::new(topic, *partition).partition;
                let place = |n| Place { topic: topic.clone(), partition: (first + n) % partitions };
                let places: Vec<Place> = (0..=(*others).min(partitions - 1)).map(place).collect();
                let source = has_offset.then(|| self.scene.topic(topic));
                self.transact(&places, batches.saturating_mul(*records), *bytes, source, *fate)
            }
            OperationKind::Fetch { topic, partition, rewinds, .. } => {
                if *rewinds {
                    self.life.positions.remove(&Place::new(topic, *partition));
                }
                self.read_also(vec![Place::new(topic, *partition)])?;
                self.poll().map(drop)
            }
            OperationKind::Consume { topic, us } => self.consume(topic, Duration::from_micros(operation.at.saturating_add(*us))),
            OperationKind::ListOffsets { topic, partition, which: which @ (Which::Latest | Which::Earliest) } => self
                .list_offsets(if *which == Which::Latest { "latest" } else { "earliest" }, &[Place::new(topic, *partition)])
                .map(drop),
            OperationKind::ListOffsets { .. } => skip("the workers ask only for the earliest and the latest offset"),
            OperationKind::Join {} => {
                self.is_joined = true;
                self.join()
            }
            OperationKind::Poll {} | OperationKind::Commit {} | OperationKind::CommitStale {} | OperationKind::Pause { .. }
                if !self.is_joined =>
            {
                Ok(())
            }
            OperationKind::Poll {} => self.join().and_then(|()| self.poll()).map(drop),
            OperationKind::Commit {} => self.commit(&self.life.positions.clone()),
            OperationKind::CommitStale {} => self.commit(&self.life.stale_positions.clone()),
            OperationKind::Pause { us } => {
                let scene = self.scene;
                self.session()?.pause(|| scene.sleep_until(scene.now() + Duration::from_micros(*us)));
                self.commit(&self.life.positions.clone())
            }
            OperationKind::Leave {} | OperationKind::Crash {} => {
                self.is_joined = false;
                if operation.kind == (OperationKind::Leave {}) && self.has("consumer") {
                    self.call("leave")?;
                }
                self.crash(operation.kind.row().name);
                Ok(())
            }
            OperationKind::CreateTopic { topic } if self.scene.first_key(topic).is_some() => Ok(()),
            OperationKind::CreateTopic { topic } | OperationKind::RecreateTopic { topic } => {
                let scene = self.scene;
                self.renew(scene.topic(topic), &|| scene.is_stopping())
            }
            OperationKind::DeleteRecords { topic, partition, percent } => {
                self.delete_records(&Place::new(topic, *partition), *percent)
            }
            OperationKind::Move { topic, partition, to } => self.reassign(&Place::new(topic, *partition), to),
            OperationKind::CancelMove { topic, partition } => self.reassign(&Place::new(topic, *partition), &[]),
            OperationKind::EpochEnd { .. }
            | OperationKind::Resend { .. }
            | OperationKind::NewEpoch { .. }
            | OperationKind::SkipSequence { .. } => skip(BY_HAND),
            OperationKind::MoveCoordinator { .. }
            | OperationKind::Throttle { .. }
            | OperationKind::AddController { .. }
            | OperationKind::RemoveController { .. }
            | OperationKind::Drain { .. }
            | OperationKind::ReplaceBroker { .. }
            | OperationKind::Upgrade { .. }
            | OperationKind::Finalize {} => skip(NO_TOOL),
            OperationKind::Count { .. } => skip("only the simulator has the tally"),
            OperationKind::Register { .. }
            | OperationKind::DeleteVersion { .. }
            | OperationKind::DeleteSubject { .. }
            | OperationKind::Reread {} => skip("only the simulator plays a schema registry"),
            OperationKind::Work { .. }
            | OperationKind::ResetOffsets { .. }
            | OperationKind::DeleteOffsets {}
            | OperationKind::Acquire {} => skip("only the simulator plays the share consumers of a plan"),
            OperationKind::Tier { .. } => skip("only the simulator changes the settings of tiered storage"),
            OperationKind::Copy { .. } => skip("only the simulator plays an importer"),
        }
    }

    /// Counts an attempt of this kind of work.
    pub fn count(&self, work: &str, has_succeeded: bool) {
        locked(&self.scene.successes).count(self.library, work, has_succeeded);
    }

    /// Ends the session, if there is one.
    pub fn crash(&mut self, reason: &str) {
        if let Some(session) = std::mem::take(&mut self.life).session {
            self.scene.record_whole(session.number, Type::Info, other("crash", reason), Details::default());
        }
    }

    /// The session; it may be a new one. The history says which client and library a process is.
    pub fn session(&mut self) -> Result<&mut Session> {
        let session = match self.life.session.take() {
            Some(session) => session,
            None => {
                self.life.first_keys = self.topics.iter().map(|topic| (topic.clone(), self.scene.first_key(topic))).collect();
                let session = self.scene.open(self.library)?;
                let text = format!("client {} with {:?}", self.line.id, self.library);
                self.scene.record_whole(session.number, Type::Ok, other("start", &text), Details::default());
                session
            }
        };
        Ok(self.life.session.insert(session))
    }

    pub fn call(&mut self, command: &str) -> Result<String> {
        self.session()?.call(command)
    }

    pub fn has(&self, part: &str) -> bool {
        self.life.parts.contains(part)
    }

    /// Creates the session's `producer`, `consumer` or `admin` client, unless it exists. Returns whether it is new.
    pub fn need(&mut self, part: &'static str) -> Result<bool> {
        if self.has(part) {
            return Ok(false);
        }
        let (library, bootstrap) = (self.library, &self.scene.bootstrap);
        self.call(&match part {
            "producer" => settings::producer(library, bootstrap, &self.line.kind),
            "consumer" => {
                format!(
                    "{} {}",
                    settings::consumer(library, bootstrap, &self.group, &self.line.kind),
                    settings::membership(library, self.line)
                )
            }
            _ => settings::admin(library, bootstrap),
        })?;
        Ok(self.life.parts.insert(part))
    }

    /// The key of a partition, if its topic has had the same life during the whole session.
    pub fn key(&self, place: &Place) -> Option<Key> {
        let first = (*self.life.first_keys.get(&place.topic)?)?;
        self.scene.key(place).filter(|key| *key == first + place.partition)
    }

    /// The keys for an operation that begins.
    pub fn keys(&mut self, places: &[Place]) -> Outcome<Vec<Key>> {
        if places.iter().all(|place| self.scene.key(place).is_some()) {
            self.session()?;
        }
        places.iter().map(|place| self.key(place).ok_or(Setback::Skipped(NO_TOPIC))).collect()
    }

    /// Offsets by key.
    pub fn keyed(&self, offsets: &BTreeMap<Place, Offset>) -> Vec<(Key, Offset)> {
        offsets.iter().filter_map(|(place, offset)| Some((self.key(place)?, *offset))).collect()
    }

    /// The details of an operation of its group.
    pub fn in_group(&self) -> Details {
        Details { group: if self.is_group_judged { self.group.clone() } else { String::new() }, ..Details::default() }
    }

    /// Adds an entry of the session's process to the history.
    pub fn record(&self, kind: Type, action: Action, details: Details) {
        let session = self.life.session.as_ref().expect("an operation opens its session first");
        self.scene.record(session.number, kind, action, details);
    }

    /// Records the invocation of an operation without results, performs its command, and records the outcome.
    pub fn attempt(&mut self, command: &str, action: Action, mut details: Details) -> Result<()> {
        self.record(Type::Invoke, action.clone(), details.clone());
        let began = self.scene.now();
        let answer = self.call(command);
        details.error = answer.clone().err().unwrap_or_default();
        details.is_retried = self.scene.now() - began >= super::scene::RETRY_TIME_MIN;
        self.record(if answer.is_ok() { Type::Ok } else { Type::Info }, action, details);
        answer.map(drop)
    }
}

/// An action that the checker ignores.
pub fn other(name: &str, text: &str) -> Action {
    Action::Other { name: name.into(), text: text.into() }
}
