//! A simulated consumer in a group. It joins, reads its partitions, and commits the offsets of what it has read.
//!
//! It also does what consumers do by accident: it crashes, pauses for longer than its session, and then commits as if nothing had
//! happened. After the faults end, the last member of each group starts as a new consumer, reads from the committed offsets to
//! the end of each partition, and commits.
//!
//! It does no I/O, like [`crate::client::Client`]. Source: Kafka's `ConsumerCoordinator` and `AbstractCoordinator`.

pub(crate) mod assignor;
mod classic;
mod consumer;
mod offsets;
mod reading;
mod session;

use crate::action::{Action, Outcome};
use crate::check::breach::{Breach, without_request};
use crate::check::history::Key;
use crate::check::promises::Note;
use crate::client::Shared;
use crate::dice::Choices;
use crate::groups::{GroupPlan, Sharing};
use crate::leaders::Leaders;
use crate::plan::Plan;
use crate::wire::groups::{Committer, Named, OffsetToCommit};
use crate::wire::{self, groups};
use bytes::Bytes;
use classic::{Asked, Classic};
use consumer::Consumer;
use ottla_core::protocol::Text;
use ottla_core::random::Random;
use session::Heard;
use std::collections::BTreeMap;

/// Timeout of a request that the broker answers at once.
const PATIENCE_US: u64 = 1_000_000;

/// The place of the member in a partition.
#[derive(Clone, Copy, Debug)]
struct Position {
    key: Key,
    next: i64,
    committed: i64,
}

#[derive(Debug)]
enum Doing {
    Nothing,
    Metadata {
        version: i16,
    },
    FindCoordinator {
        version: i16,
    },
    /// A heartbeat of the consumer protocol, with the member's epoch.
    Heartbeat {
        version: i16,
        epoch: i32,
        sent_at: u64,
    },
    /// A request of the classic protocol.
    Group {
        asked: Asked,
        version: i16,
        sent_at: u64,
    },
    Commit {
        offsets: Vec<OffsetToCommit>,
        version: i16,
        is_late: bool,
        sent_at: u64,
    },
    FetchOffsets {
        keys: Vec<(Named, Key)>,
        version: i16,
    },
    Fetch {
        keys: Vec<(Key, i64)>,
        version: i16,
    },
    LogStart {
        key: Key,
        version: i16,
        epoch: i32,
        told: usize,
    },
}

/// One consumer.
#[derive(Debug)]
pub(crate) struct Member {
    who: usize,
    plan: GroupPlan,
    /// Whether it is the one that reads the rest after the faults end.
    is_last: bool,
    brokers: usize,
    random: Random,
    correlation: i32,
    leaders: Leaders,
    is_stale: bool,
    coordinator: Option<usize>,
    last_coordinator: Option<usize>,
    /// Its place in the group by the classic protocol, or by the consumer protocol. Without either, it assigns itself all
    /// partitions.
    classic: Option<Classic>,
    consumer: Option<Consumer>,
    heard: Option<Heard>,
    /// When it last got no answer, or one that it could not use.
    troubled_at: u64,
    /// The partitions that it consumes. `None`: it does not know its position yet.
    positions: BTreeMap<Named, Option<Position>>,
    doing: Doing,
    /// A commit that it sends too late, with its old place in the group.
    late: Option<(Committer, Vec<(Key, i64)>)>,
    /// It commits before it does anything else.
    commits_first: bool,
    /// It waits for so long before it does anything else.
    pause_us: Option<u64>,
    /// A partition whose log no longer has its position.
    to_restart: Option<Key>,
    /// Whether it has begun as the last member.
    is_final: bool,
    /// The last failed request, for the report of a liveness failure.
    last_trouble: String,
}

impl Member {
    /// Member `number` of a group.
    pub(crate) fn new(seed: u64, who: usize, whole: &Plan, plan: &GroupPlan, number: usize) -> Member {
        let random = Random::stream(seed, 1000 + u64::try_from(who).expect("few clients"));
        let instance: Option<Text> = (number < plan.statics).then(|| format!("{}-{number}", plan.id).into());
        let (classic, consumer) = match plan.sharing {
            Sharing::Alone => (None, None),
            Sharing::Eager | Sharing::Cooperative => (Some(Classic::new(plan, instance)), None),
            Sharing::Assigned => (None, Some(Consumer::new(instance))),
        };
        Member {
            who,
            plan: plan.clone(),
            is_last: number == 0,
            brokers: whole.shape.brokers,
            random,
            correlation: 0,
            leaders: Leaders::new(false),
            is_stale: true,
            coordinator: None,
            last_coordinator: None,
            classic,
            consumer,
            heard: None,
            troubled_at: 0,
            positions: BTreeMap::new(),
            doing: Doing::Nothing,
            late: None,
            commits_first: false,
            pause_us: None,
            to_restart: None,
            is_final: false,
            last_trouble: "none".into(),
        }
    }

    /// Why the member is not done, for the report of a failure.
    pub(crate) fn trouble(&self) -> String {
        format!(
            "member {} of group {} does not get to the end of its partitions {:?}; its place in the group is {:?} {:?}, its last problem was: {}",
            self.who, self.plan.id, self.positions, self.classic, self.consumer, self.last_trouble
        )
    }

    /// As [`crate::client::Client::next`].
    pub(crate) fn next(&mut self, shared: &mut Shared, outcome: Outcome) -> Result<Action, Breach> {
        let doing = std::mem::replace(&mut self.doing, Doing::Nothing);
        match outcome {
            Outcome::Ready => {}
            Outcome::Lost => {
                self.last_trouble = format!("no answer to {doing:?}");
                (self.is_stale, self.coordinator, self.troubled_at) = (true, None, shared.now);
                self.pause_us = Some(self.random.between(20_000, 200_000));
            }
            Outcome::Reply(frame) => self.replied(shared, doing, frame)?,
        }
        self.choose(shared)
    }

    // ---- what next ----

    fn choose(&mut self, shared: &mut Shared) -> Result<Action, Breach> {
        if shared.is_final && !self.is_final {
            if !self.is_last {
                return Ok(Action::Done);
            }
            self.is_final = true;
            self.restart(shared);
        }
        if let Some(us) = self.pause_us.take() {
            return Ok(Action::Sleep { us });
        }
        if self.is_stale {
            return Ok(self.ask_metadata());
        }
        if self.coordinator.is_none() {
            return Ok(self.find_coordinator());
        }
        if std::mem::take(&mut self.commits_first)
            && let Some(action) = self.commit(shared)
        {
            return Ok(action);
        }
        if let Some(action) = self.take_part(shared).or_else(|| self.send_heartbeat(shared)) {
            return Ok(action);
        }
        if self.classic.is_none() && self.consumer.is_none() {
            for partition in self.known_partitions(shared) {
                self.positions.entry(partition).or_default();
            }
        }
        if let Some(action) = self.fetch_offsets(shared).or_else(|| self.ask_log_start(shared)) {
            return Ok(action);
        }
        if self.is_final {
            return self.choose_final(shared);
        }
        if let Some(action) = self.have_accident(shared) {
            return Ok(action);
        }
        self.is_stale = self.random.chance(1, 64);
        let action = match self.random.below(100) {
            0..25 => self.fetch(shared),
            25..35 => self.commit(shared),
            _ => None,
        };
        Ok(action.unwrap_or_else(|| self.rest()))
    }

    /// Reads to the end of all partitions, commits, and is done.
    fn choose_final(&mut self, shared: &mut Shared) -> Result<Action, Breach> {
        let is_read = self.is_at_end(shared);
        if let Some(action) = if is_read { self.commit(shared) } else { self.fetch(shared) } {
            return Ok(action);
        }
        if !is_read || !shared.is_read {
            return Ok(Action::Sleep { us: 50_000 });
        }
        for position in self.positions.values().flatten() {
            if !shared.history.is_frail(position.key) {
                shared.groups.delivery.check(&self.plan.id, position.key, shared.history.known_end(position.key))?;
            }
        }
        shared.readers -= 1;
        Ok(Action::Done)
    }

    /// Pauses until the next heartbeat is nearly due.
    fn rest(&mut self) -> Action {
        let heartbeat_us = self.plan.session_ms * 1_000 / 3;
        Action::Sleep { us: self.random.between(heartbeat_us / 4, heartbeat_us) }
    }

    /// Now and then, the consumer crashes, pauses for too long, or leaves.
    fn have_accident(&mut self, shared: &mut Shared) -> Option<Action> {
        if let Some((who, offsets)) = self.late.take_if(|_| self.random.chance(1, 2)) {
            return Some(self.commit_as(shared, &who, &offsets, true));
        }
        if !self.random.chance(1, 40) {
            return None;
        }
        let session_us = self.plan.session_ms * 1_000;
        match self.random.below(3) {
            0 => {
                self.restart(shared);
                Some(Action::Sleep { us: self.random.between(1_000, 2 * session_us) })
            }
            1 => {
                self.remember_late();
                self.commits_first = true;
                Some(Action::Sleep { us: self.random.between(session_us, 3 * session_us) })
            }
            _ => self.leave(shared).or_else(|| self.leave_by_heartbeat(shared)),
        }
    }

    /// The process crashed. The next one knows nothing.
    fn restart(&mut self, shared: &mut Shared) {
        self.lose_partitions(shared);
        self.heard = None;
        if let Some(classic) = &mut self.classic {
            classic.forget();
        }
        self.forget_assigned(shared, true);
    }

    /// Others have the partitions.
    fn lose_partitions(&mut self, shared: &mut Shared) {
        self.remember_late();
        self.positions.clear();
        self.join_again();
        self.forget_assigned(shared, false);
    }

    /// The member has to join its classic group again.
    fn join_again(&mut self) {
        if let Some(classic) = &mut self.classic {
            classic.join_again();
        }
    }

    /// Keeps the present positions and place in the group for a commit that comes too late.
    fn remember_late(&mut self) {
        let offsets: Vec<(Key, i64)> = self.positions.values().flatten().map(|position| (position.key, position.next)).collect();
        if !offsets.is_empty() && self.plan.sharing != Sharing::Alone {
            self.late = Some((self.committer(), offsets));
        }
    }

    fn ask(&mut self, broker: usize, frame: Bytes, doing: Doing) -> Action {
        self.doing = doing;
        Action::Ask { broker, frame, note: Note::Other, wait_us: PATIENCE_US }
    }

    fn ask_coordinator(&mut self, frame: Bytes, doing: Doing) -> Action {
        self.ask(self.coordinator.unwrap_or(0), frame, doing)
    }

    fn ask_metadata(&mut self) -> Action {
        let (version, correlation) = (12, self.correlation());
        let broker = self.random.index(self.brokers);
        self.ask(broker, wire::metadata(version, correlation), Doing::Metadata { version })
    }

    fn find_coordinator(&mut self) -> Action {
        let (version, correlation) = (self.random.version(0, 6), self.correlation());
        let broker = self.random.index(self.brokers);
        let frame = groups::find_coordinator(&self.plan.id, 0, version, correlation);
        self.ask(broker, frame, Doing::FindCoordinator { version })
    }

    fn correlation(&mut self) -> i32 {
        self.correlation += 1;
        self.correlation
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
                self.look_at_partitions(shared);
                Ok(())
            }
            Doing::FindCoordinator { version } => {
                match groups::coordinator(frame, version)? {
                    Ok(broker) => {
                        self.coordinator = usize::try_from(broker).ok().filter(|broker| *broker < self.brokers);
                        let before = std::mem::replace(&mut self.last_coordinator, self.coordinator);
                        shared.counters.coordinators_moved += u64::from(before.is_some() && before != self.coordinator);
                    }
                    Err(code) => {
                        self.last_trouble = format!("FindCoordinator answered error {code}");
                        self.pause_us = Some(self.random.between(20_000, 200_000));
                    }
                }
                Ok(())
            }
            Doing::Group { asked, version, sent_at } => self.group_replied(shared, asked, version, sent_at, frame),
            Doing::Heartbeat { version, epoch, sent_at } => self.heartbeat_replied(shared, epoch, version, sent_at, frame),
            Doing::Commit { offsets, version, is_late, sent_at } => {
                let codes = groups::committed(frame, version)?;
                self.committed(shared, &offsets, &codes, is_late, sent_at)
            }
            Doing::FetchOffsets { keys, version } => {
                let answer = groups::offsets(frame, version)?;
                self.offsets_fetched(shared, &keys, answer)
            }
            Doing::Fetch { keys, version } => {
                let answer = wire::fetch_answers(frame, version)?;
                self.fetched(shared, &keys, answer)
            }
            Doing::LogStart { key, version, epoch, told } => {
                let answer = wire::list_offsets_answer(frame, version)?;
                self.restarted(shared, key, epoch, told, answer)
            }
        }
    }
}
