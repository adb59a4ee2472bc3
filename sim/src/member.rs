//! A simulated consumer in a group. It joins, reads its partitions, and commits the offsets of what it has read.
//!
//! A test can make the simulated consumer do what real consumers do by accident. It crashes, or pauses for longer than its
//! session and then commits as if nothing had happened. After the faults end, the first member of each group starts as a new
//! consumer. It reads from the committed offsets to the end of each partition, and commits.
//!
//! The simulated consumer does no I/O, like [`crate::client::Client`]. Source: Kafka's `ConsumerCoordinator` and
//! `AbstractCoordinator`.

pub(crate) mod assignor;
mod classic;
mod consumer;
mod migration;
mod offsets;
mod reading;
mod session;
mod streams;

use crate::action::{Action, Outcome};
use crate::agenda::{Agenda, LOOK_US, Purpose};
use crate::check::breach::{Breach, without_request};
use crate::check::history::Key;
use crate::check::promises::Note;
use crate::client::Shared;
use crate::leaders::Leaders;
use crate::wire::groups::{Committer, Named, OffsetToCommit};
use crate::wire::{self, groups};
use bytes::Bytes;
use classic::{Asked, Classic};
use consumer::Consumer;
use migration::Migration;
use ottla_core::protocol::Text;
use ottla_core::sorted::SortedMap;
use ottla_plan::{OperationKind, Sharing};
use session::Heard;
use streams::StreamThread;

/// Timeout of a request that the broker answers at once.
const PATIENCE_US: u64 = 1_000_000;
/// The member asks for Metadata again after so many microseconds, or sooner while it lacks one of its topics.
const METADATA_AGE_US: u64 = 5_000_000;

/// The options of its `client` line.
#[derive(Clone, Debug)]
pub(crate) struct Options {
    pub(crate) group: String,
    pub(crate) sharing: Sharing,
    pub(crate) is_static: bool,
    pub(crate) session_us: u64,
    pub(crate) rebalance_us: u64,
    /// The topics that it consumes, by their places in the plan's list of topics.
    pub(crate) topics: Vec<usize>,
    /// Whether it is the one that reads the rest after the faults end.
    pub(crate) is_last: bool,
    /// As in [`crate::cast::Cast`].
    pub(crate) migrates: bool,
    pub(crate) uses_regex: bool,
    pub(crate) runs_streams: bool,
    pub(crate) consumer_session_us: u64,
}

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
    plan: Options,
    /// Whether its process runs: from `join` until `leave` or `crash`.
    is_running: bool,
    /// The partitions that the present `poll` has not fetched yet.
    to_poll: Vec<Key>,
    brokers: usize,
    agenda: Agenda,
    correlation: i32,
    leaders: Leaders,
    is_stale: bool,
    /// When it last got Metadata.
    refreshed_at: u64,
    coordinator: Option<usize>,
    last_coordinator: Option<usize>,
    /// Its place in the group by the classic protocol, or by the consumer protocol. Without either, it assigns itself all
    /// partitions.
    classic: Option<Classic>,
    consumer: Option<Consumer>,
    migration: Option<Migration>,
    thread: Option<StreamThread>,
    heard: Option<Heard>,
    /// When it last got no answer, or one that it could not use.
    troubled_at: u64,
    /// When a broker last answered that it is not the coordinator, or not ready.
    turned_away_at: u64,
    /// When it sent the last request whose answer showed that its classic group was not rebalancing.
    stable_at: u64,
    /// The partitions that it consumes. `None`: it does not know its position yet.
    positions: SortedMap<Named, Option<Position>>,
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
    /// A member that has not joined yet.
    pub(crate) fn new(who: usize, brokers: usize, plan: Options, agenda: Agenda) -> Member {
        let instance: Option<Text> = (plan.is_static && !plan.runs_streams).then(|| format!("{}-{who}", plan.group).into());
        let migration = Migration::away_from(plan.sharing, instance.clone()).filter(|_| plan.migrates && !plan.runs_streams);
        let (classic, consumer) = match plan.sharing {
            Sharing::Alone => (None, None),
            Sharing::Eager | Sharing::Cooperative => (Some(Classic::new(plan.sharing, instance)), None),
            Sharing::Assigned => (None, Some(Consumer::new(instance))),
        };
        Member {
            who,
            thread: plan.runs_streams.then(StreamThread::default),
            plan,
            is_running: false,
            to_poll: Vec::new(),
            brokers,
            agenda,
            correlation: 0,
            leaders: Leaders::new(false),
            is_stale: true,
            refreshed_at: 0,
            coordinator: None,
            last_coordinator: None,
            classic,
            consumer,
            migration,
            heard: None,
            troubled_at: 0,
            turned_away_at: 0,
            stable_at: 0,
            positions: SortedMap::new(),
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
            self.who, self.plan.group, self.positions, self.classic, self.consumer, self.last_trouble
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
                self.back_off(20_000, 200_000);
            }
            Outcome::Reply(frame) => self.replied(shared, doing, frame)?,
        }
        let action = self.choose(shared);
        self.report_partitions(shared);
        action
    }

    // ---- what next ----

    fn choose(&mut self, shared: &mut Shared) -> Result<Action, Breach> {
        if !self.is_running {
            // Whatever the answer to its last request was, the process has ended.
            self.restart(shared);
        }
        if shared.is_final && !self.is_final {
            if !self.plan.is_last {
                return Ok(Action::Done);
            }
            (self.is_final, self.is_running) = (true, true);
            self.restart(shared);
        }
        self.start_or_stop(shared);
        if let Some(us) = self.pause_us.take() {
            return Ok(Action::Sleep { us });
        }
        if !self.is_running {
            return Ok(self.agenda.sleep(shared, u64::MAX));
        }
        let lacks_topic = self.lacks_topic(shared);
        self.is_stale |= shared.now >= self.refreshed_at + if lacks_topic { 3 * LOOK_US } else { METADATA_AGE_US };
        if self.is_stale {
            return Ok(self.ask_metadata());
        }
        if self.coordinator.is_none() {
            return Ok(self.find_coordinator());
        }
        if std::mem::take(&mut self.commits_first)
            && let Some(action) = self.commit(shared, Some(Purpose::Offsets))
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
        Ok(self.work(shared))
    }

    /// Performs the operations that need no place in the group, and drops those that have waited for one for too long.
    fn start_or_stop(&mut self, shared: &mut Shared) {
        while self.pause_us.is_none() && !self.is_final {
            let is_overdue = self.agenda.is_overdue(shared.now);
            let was_running = self.is_running;
            match self.agenda.due(shared.now) {
                None => return,
                Some(OperationKind::Join {}) => self.is_running = true,
                Some(_) if !self.is_running => {}
                Some(&OperationKind::Pause { us }) => {
                    self.remember_late();
                    self.commits_first = true;
                    self.pause_us = Some(us.min(shared.heal_at.saturating_sub(shared.now)));
                }
                Some(OperationKind::Leave {}) if !is_overdue => return,
                Some(OperationKind::Crash {} | OperationKind::Leave {}) => {
                    self.is_running = false;
                    self.restart(shared);
                }
                Some(_) if !is_overdue => return,
                Some(_) => {}
            }
            self.agenda.begin();
            if self.is_running && !was_running {
                self.choose_protocol();
            }
        }
    }

    /// The member has its place in the group and its positions. It performs the next operation, or rests.
    fn work(&mut self, shared: &mut Shared) -> Action {
        if let Some(action) = self.poll(shared) {
            return action;
        }
        let action = match self.agenda.due(shared.now) {
            None => {
                let classic = self.classic.as_ref().map(|classic| classic.heartbeat_at);
                let heartbeat_at = classic.or(self.consumer.as_ref().map(|consumer| consumer.heartbeat_at));
                Some(self.agenda.sleep(shared, heartbeat_at.unwrap_or(u64::MAX)))
            }
            Some(OperationKind::Poll {}) if self.positions.is_empty() && self.lacks_topic(shared) => {
                Some(Action::Sleep { us: LOOK_US })
            }
            Some(OperationKind::Poll {}) => {
                self.agenda.begin();
                self.to_poll = self.positions.values().flatten().map(|position| position.key).collect();
                self.poll(shared)
            }
            Some(OperationKind::Commit {}) => {
                self.agenda.begin();
                self.commit(shared, None)
            }
            Some(OperationKind::CommitStale {}) => {
                self.agenda.begin();
                self.late.take().map(|(who, offsets)| self.commit_as(shared, &who, &offsets, true, None))
            }
            Some(OperationKind::Leave {}) => {
                self.agenda.begin();
                self.is_running = false;
                self.leave(shared).or_else(|| self.leave_by_heartbeat(shared))
            }
            // `start_or_stop` performs the others.
            Some(OperationKind::Join {} | OperationKind::Pause { .. } | OperationKind::Crash {}) => None,
            Some(other) => unreachable!("a member performs each of its operations, but not {other:?}"),
        };
        action.unwrap_or(Action::Sleep { us: 1 })
    }

    /// Reads to the end of all partitions, commits, and is done.
    fn choose_final(&mut self, shared: &mut Shared) -> Result<Action, Breach> {
        self.agenda.begin_unplanned(Purpose::Checks);
        let is_read = self.is_at_end(shared);
        if let Some(action) = if is_read { self.commit(shared, None) } else { self.fetch_rest(shared) } {
            return Ok(action);
        }
        if !is_read || !shared.is_read {
            return Ok(Action::Sleep { us: 50_000 });
        }
        for position in self.positions.values().flatten() {
            if !shared.history.is_frail(position.key) {
                shared.groups.delivery.check(&self.plan.group, position.key, shared.history.known_end(position.key))?;
            }
        }
        shared.readers -= 1;
        Ok(Action::Done)
    }

    /// The member pauses before its next request.
    fn back_off(&mut self, low_us: u64, high_us: u64) {
        self.pause_us = Some(self.agenda.background(Purpose::Backoff).between(low_us, high_us));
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
        self.to_poll.clear();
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
        let broker = self.agenda.background(Purpose::Metadata).index(self.brokers);
        self.ask(broker, wire::metadata(version, correlation), Doing::Metadata { version })
    }

    fn find_coordinator(&mut self) -> Action {
        let mut dice = self.agenda.background(Purpose::FindCoordinator);
        let (version, correlation) = (dice.version(0, 6), self.correlation());
        let broker = dice.index(self.brokers);
        let frame = groups::find_coordinator(&self.plan.group, 0, version, correlation);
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
                (self.is_stale, self.refreshed_at) = (false, shared.now);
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
                        self.back_off(20_000, 200_000);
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
