//! Runs one simulation from its plan (the list of its settings, faults and client operations) up to the verdict.
//!
//! A simulation has up to five phases:
//! 1. Faults and clients run until the test's `heal` time, at which all faults end.
//! 2. All replicas must become equal while no client writes (`run/quiet.rs`).
//! 3. Within [`RECOVERY_US`] of simulated time, every partition must accept a record with acks=all, and consumers must read every
//!    partition to its end. All replicas must be byte-equal, and every acknowledged record must be there (`run/verdict.rs`).
//!    Damage that no read has met lasts until then. The scrubbers must find it, and all disks must become clean.
//! 4. A waiting consumer must get one more record in time ([`Hearing`]).
//! 5. If the plan asks for it, sleeping partitions must replace a dead leader (`run/failover.rs`), and a broker that stops must
//!    be fenced (`run/departure.rs`).
//! 6. If the plan asks for it, the scrubbers must find a batch of another partition (`run/comparison.rs`).

mod archives;
mod burst;
mod comparison;
mod departure;
mod failover;
mod faults;
mod leaders;
mod operator;
mod quiet;
mod racks;
pub(crate) mod recorded;
mod small_disks;
mod starvation;
mod verdict;

use self::operator::Operator;
use self::quiet::Quiet;
use crate::action::{Action, Outcome};
use crate::actor::Actor;
use crate::agenda::Agenda;
use crate::cast::INSPECTOR;
use crate::check::breach::Breach;
use crate::check::promises::Note;
use crate::check::witness::Witness;
use crate::client::Shared;
use crate::cluster::{Cluster, Happening};
use crate::dice::{Stream, draw};
use crate::hearing::{Hearing, Place};
use crate::network::HEALED_DELAY_US_MAX;
use crate::plan::{Fault, Prepared, draw_plan};
use crate::report::{FailureKind, Report};
use crate::tally::Tallies;
use crate::timeline::Timeline;
use crate::wire;
use crate::world::World;
use bytes::Bytes;
use ottla_core::ids::{ConnectionId, LogId};
use ottla_core::mutant::Mutant;
use ottla_core::sorted::SortedMap;
use ottla_plan::Error;

/// A healed cluster must recover within so many simulated microseconds.
pub const RECOVERY_US: u64 = 30_000_000;
/// A run has at most so many events for each [`EVENTS_US`] of its plan. A run with more of them is in an endless loop.
const EVENTS_MAX: u64 = 3_000_000;
const EVENTS_US: u64 = 15_000_000;

/// How to run a plan.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Options {
    /// The deliberate bug in the brokers.
    pub mutant: Mutant,
    /// Whether to print every event.
    pub is_traced: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Waiting {
    Nothing,
    Sleep { token: u64 },
    Reply { broker: usize, connection: ConnectionId, token: u64 },
    Done,
}

/// The place of one client number.
struct Host {
    actor: Option<Actor>,
    waiting: Waiting,
    connections: SortedMap<usize, ConnectionId>,
    /// For each broker, the connections that broke since its last reply.
    broken: SortedMap<usize, u32>,
}

struct Run {
    cluster: Cluster,
    shared: Shared,
    hosts: Vec<Host>,
    faults: Vec<Fault>,
    heal_at: u64,
    tokens: u64,
    owners: SortedMap<u64, usize>,
    /// Requests of idempotent producers, for replays: client, broker and frame.
    volleys: Vec<(usize, usize, Bytes)>,
    asks_fresh_leaders: bool,
    awaits_leaders: bool,
    fails_over: bool,
    swaps: bool,
    bursts: bool,
    starves: bool,
    /// The broker whose disk still has to lose entries after the healing, and the microseconds until it restarts.
    forgetting: Option<(usize, u64)>,
    /// The run ends at this time, even if its checks are not complete.
    until_us: u64,
    hearing: Option<Hearing>,
    /// Set while no client may write.
    quiet: Option<Quiet>,
    tallies: Option<Tallies>,
    operator: Operator,
    racks: racks::Racks,
}

/// Maximum number of requests to keep for replays.
const VOLLEYS_MAX: usize = 500;

/// Timer tokens below this are special ones or numbers of faults.
const FAULT_TOKENS: u64 = 1 << 32;
const HEAL_TOKEN: u64 = FAULT_TOKENS - 1;
const END_TOKEN: u64 = FAULT_TOKENS - 2;
const EQUAL_TOKEN: u64 = FAULT_TOKENS - 3;
const HEARING_TOKEN: u64 = FAULT_TOKENS - 5;
const QUIET_TOKEN: u64 = FAULT_TOKENS - 4;
const TALLY_TOKEN: u64 = FAULT_TOKENS - 6;
const OPERATOR_TOKEN: u64 = FAULT_TOKENS - 7;
const RACK_TOKEN: u64 = FAULT_TOKENS - 8;

/// Runs the plan of a seed on the event heap.
///
/// # Panics
/// The simulator refuses the plan that it has drawn, which is a bug of the simulator.
#[must_use]
pub fn run_heap(seed: u64, options: &Options) -> Report {
    run_plan(&draw_plan(seed), options).unwrap_or_else(|error| panic!("the plan of seed {seed} can't run: {error}"))
}

/// Runs a plan on the event heap. The options choose the deliberate bug, not the plan's `bug` line.
///
/// # Errors
/// The simulator can't run the plan, or brokers don't promise to survive it.
pub fn run_plan(plan: &ottla_plan::Plan, options: &Options) -> Result<Report, Error> {
    World::Heap.run_plan(plan, options)
}

/// The same, but the run ends without its final checks before the first event at `until_us` or later.
///
/// # Errors
/// As for [`run_plan`].
pub fn run_plan_until(plan: &ottla_plan::Plan, options: &Options, until_us: u64) -> Result<Report, Error> {
    World::Heap.run_plan_until(plan, options, until_us)
}

/// Runs a plan, and returns the text of its timeline, which the console opens.
///
/// # Errors
/// As for [`run_plan`].
pub fn run_with_timeline(plan: &ottla_plan::Plan, options: &Options) -> Result<(Report, String), Error> {
    World::Heap.run_with_timeline(plan, options)
}

/// Runs a plan, and returns the history of its clients in the form of Jepsen's Kafka workload.
///
/// # Errors
/// As for [`run_plan`].
pub fn run_with_history(plan: &ottla_plan::Plan, options: &Options) -> Result<(Report, ottla_history::History), Error> {
    World::Heap.run_with_history(plan, options)
}

impl World {
    /// [`run_plan()`] in this world.
    ///
    /// # Errors
    /// The simulator can't run the plan.
    pub fn run_plan(self, plan: &ottla_plan::Plan, options: &Options) -> Result<Report, Error> {
        self.run_plan_until(plan, options, u64::MAX)
    }

    /// [`run_plan_until()`] in this world.
    ///
    /// # Errors
    /// The simulator can't run the plan.
    pub fn run_plan_until(self, plan: &ottla_plan::Plan, options: &Options, until_us: u64) -> Result<Report, Error> {
        let mut run = Run::new(self, plan, options)?;
        run.until_us = until_us;
        run.go();
        Ok(run.report())
    }

    /// [`run_with_timeline()`] in this world.
    ///
    /// # Errors
    /// The simulator can't run the plan.
    pub fn run_with_timeline(self, plan: &ottla_plan::Plan, options: &Options) -> Result<(Report, String), Error> {
        let mut run = Run::new(self, plan, options)?;
        run.cluster.trace.timeline = Some(Box::new(Timeline::new(run.cluster.shape.brokers)));
        run.go();
        let report = run.report();
        let text = run.cluster.trace.timeline.take().expect("it was set above").into_text(&report);
        Ok((report, text))
    }

    /// [`run_with_history()`] in this world.
    ///
    /// # Errors
    /// The simulator can't run the plan.
    pub fn run_with_history(self, plan: &ottla_plan::Plan, options: &Options) -> Result<(Report, ottla_history::History), Error> {
        let mut run = Run::new(self, plan, options)?;
        run.go();
        Ok((run.report(), Witness::history(&run.shared)))
    }
}

impl Run {
    fn new(world: World, plan: &ottla_plan::Plan, &Options { mutant, is_traced }: &Options) -> Result<Run, Error> {
        let repairs = crate::cluster::Repairs::of(plan);
        let store = crate::store::SimStore::of(plan);
        let processors = crate::cluster::processor::Processors::of(plan);
        let shards = crate::cluster::shards::ShardCounts {
            range: 1..=plan.get(ottla_plan::Setting::ShardsMax),
            has_trouble: plan.get(ottla_plan::Setting::ShardsPause) > 0,
        };
        let racks = racks::Racks::of(plan);
        let plan = Prepared::new(plan, mutant)?;
        let seed = plan.seed;
        let vacant = |_| Host { actor: None, waiting: Waiting::Done, connections: SortedMap::new(), broken: SortedMap::new() };
        let mut hosts: Vec<Host> = (0..plan.shape.clients).map(vacant).collect();
        for (id, actor) in Actor::all(seed, &plan) {
            hosts[id].actor = Some(actor);
        }
        let shared = Shared::new(&plan);
        let mut cluster = Cluster::new(seed, plan.shape, is_traced);
        if world == World::Madsim {
            cluster.use_madsim(plan.cast.replaces_brokers());
        }
        cluster.repairs = repairs;
        cluster.store = store;
        cluster.shards = shards;
        cluster.processors = processors;
        cluster.watch.tiers.topics =
            plan.topics.iter().filter(|topic| topic.is_tiered() && !topic.is_frail).map(|topic| topic.name.clone()).collect();
        cluster.watch.fronts.guard(&plan.topics);
        cluster.watch.compactions.is_calm = plan.faults.is_empty();
        Ok(Run {
            shared,
            cluster,
            hosts,
            racks,
            faults: plan.faults,
            heal_at: plan.heal_at,
            tokens: FAULT_TOKENS,
            owners: SortedMap::new(),
            volleys: Vec::new(),
            quiet: None,
            tallies: Tallies::of(plan.cast.tallies(seed), Agenda::new(seed, INSPECTOR + 1, Vec::new())),
            operator: Operator::new(plan.cast.operator(seed)),
            asks_fresh_leaders: plan.asks_fresh_leaders,
            awaits_leaders: plan.awaits_leaders,
            fails_over: plan.fails_over,
            swaps: plan.swaps,
            bursts: plan.bursts,
            starves: plan.starves,
            forgetting: plan.forgetting,
            until_us: u64::MAX,
            hearing: None,
        })
    }

    fn go(&mut self) {
        self.separate_racks();
        for node in 0..self.cluster.shape.brokers {
            self.cluster.start(node);
        }
        for (n, fault) in self.faults.iter().enumerate() {
            self.cluster.wake_at(fault.at, u64::try_from(n).expect("few"));
        }
        self.cluster.wake_at(self.heal_at, HEAL_TOKEN);
        self.cluster.wake_at(0, OPERATOR_TOKEN);
        if self.tallies.is_some() {
            self.cluster.wake_at(0, TALLY_TOKEN);
        }
        for id in 0..self.hosts.len() {
            self.drive(id, Outcome::Ready);
        }
        let events_max = EVENTS_MAX * (1 + self.heal_at / EVENTS_US);
        while !self.cluster.is_over() && self.cluster.next_at().is_none_or(|at| at < self.until_us) {
            let happening = self.cluster.step();
            if !self.cluster.watch.fresh.is_empty() {
                self.note_elections();
                self.ask_fresh_leaders();
            }
            let Some(happening) = happening else {
                if self.cluster.next_at().is_none() {
                    self.cluster.fail(
                        FailureKind::Harness,
                        "harness",
                        "The event heap is empty before the end of the run.".into(),
                    );
                }
                if self.cluster.trace.events > events_max {
                    let what = format!("A cluster at rest is quiet, but this run took {events_max} events.");
                    self.cluster.fail(FailureKind::Liveness, "quiet", what);
                }
                continue;
            };
            match happening {
                Happening::Reply { client, connection, frame } if client == self.hosts.len() => {
                    if let Some(hearing) = &mut self.hearing {
                        hearing.replied(&mut self.cluster, connection, frame);
                        self.cluster.wake_at(hearing.due_at, HEARING_TOKEN);
                    }
                }
                Happening::Closed { client, .. } if client == self.hosts.len() => {}
                Happening::Reply { client, connection, frame } => {
                    if let Waiting::Reply { connection: awaited, broker, .. } = self.hosts[client].waiting
                        && awaited == connection
                    {
                        self.hosts[client].broken.remove(&broker);
                        self.drive(client, Outcome::Reply(frame));
                    }
                }
                Happening::Closed { client, connection } => self.closed(client, connection),
                Happening::Wake { token: END_TOKEN } if self.hearing.is_some() => {}
                Happening::Wake { token: HEARING_TOKEN } => {
                    if self.hear() {
                        self.finish();
                        self.starve();
                        self.fail_over();
                        self.depart();
                        if self.bursts {
                            self.burst()
                        } else {
                            self.swap_batch()
                        }
                        return;
                    }
                }
                Happening::Wake { token: END_TOKEN } => {
                    self.too_late();
                    return;
                }
                Happening::Wake { token: HEAL_TOKEN } => self.heal(),
                Happening::Wake { token: OPERATOR_TOKEN } => self.operate(),
                Happening::Wake { token: RACK_TOKEN } => self.check_forecast(),
                Happening::Wake { token: TALLY_TOKEN } => self.look_at_tallies(),
                Happening::Wake { token: QUIET_TOKEN } => self.look_at_quiet(),
                Happening::Wake { token: EQUAL_TOKEN } => {
                    // Late messages from before the healing would delay the last check.
                    let is_late = self.cluster.network_empty_at() > self.cluster.now + 2 * HEALED_DELAY_US_MAX;
                    let is_patient = self.cluster.now < self.heal_at + RECOVERY_US / 2;
                    let is_told = self.tallies.as_ref().is_none_or(|tallies| tallies.is_done) && self.shared.readers == 0;
                    if self.cluster.scrub_until_clean()
                        && is_told
                        && !self.cluster.is_stopping()
                        && self.is_whole()
                        && self.cluster.store_work_left().is_none()
                        && !(is_late && is_patient)
                    {
                        self.begin_hearing();
                    } else {
                        self.cluster.wake_at(self.cluster.now + 50_000, EQUAL_TOKEN);
                    }
                }
                Happening::Wake { token } if token < EQUAL_TOKEN => self.fault(usize::try_from(token).expect("few")),
                Happening::Wake { token } => self.woken(token),
            }
        }
    }

    // ---- clients ----

    fn drive(&mut self, id: usize, outcome: Outcome) {
        let Some(outcome) = self.hold(id, outcome) else { return };
        let Host { actor: Some(actor), waiting, .. } = &mut self.hosts[id] else { return };
        *waiting = Waiting::Nothing;
        (self.shared.now, self.shared.elections) = (self.cluster.now, self.cluster.watch.counters.elections);
        self.shared.history.witness.now = self.cluster.now;
        let action = match actor.next(&mut self.shared, outcome) {
            Ok(action) => action,
            Err(Breach { check, what }) => {
                self.cluster.fail(FailureKind::Safety, check, self.shared.with_names(what));
                return;
            }
        };
        match action {
            Action::Ask { broker, frame, note, wait_us } => {
                let connection = self.connection(id, broker);
                self.cluster.send(connection, &frame, note);
                let token = self.timer(id, wait_us);
                self.hosts[id].waiting = Waiting::Reply { broker, connection, token };
            }
            Action::Volley { broker, frames, wait_us } => {
                let connection = self.connection(id, broker);
                for (frame, note) in frames {
                    if self.volleys.len() < VOLLEYS_MAX {
                        self.volleys.push((id, broker, frame.clone()));
                    }
                    self.cluster.send(connection, &frame, note);
                }
                let token = self.timer(id, wait_us);
                self.hosts[id].waiting = Waiting::Reply { broker, connection, token };
            }
            Action::Listen { broker, wait_us } => match self.hosts[id].connections.get(&broker).copied() {
                Some(connection) => {
                    let token = self.timer(id, wait_us);
                    self.hosts[id].waiting = Waiting::Reply { broker, connection, token };
                }
                None => self.drive_later(id, broker),
            },
            Action::Tell { broker, frame } => {
                let connection = self.connection(id, broker);
                self.cluster.send(connection, &frame, Note::Other);
                let token = self.timer(id, 1_000);
                self.hosts[id].waiting = Waiting::Sleep { token };
            }
            Action::Sleep { us } => {
                let token = self.timer(id, us);
                self.hosts[id].waiting = Waiting::Sleep { token };
            }
            Action::Done => {
                self.hosts[id].waiting = Waiting::Done;
                if id == INSPECTOR {
                    self.cluster.wake_at(self.cluster.now, EQUAL_TOKEN);
                }
            }
        }
    }

    fn look_at_tallies(&mut self) {
        let Some(tallies) = &mut self.tallies else { return };
        match tallies.look(&mut self.cluster) {
            Ok(at) if !tallies.is_done => self.cluster.wake_at(at, TALLY_TOKEN),
            Ok(_) => {}
            Err(Breach { check, what }) => self.cluster.fail(FailureKind::Safety, check, self.shared.with_names(what)),
        }
    }

    fn timer(&mut self, id: usize, us: u64) -> u64 {
        self.tokens += 1;
        self.owners.insert(self.tokens, id);
        self.cluster.wake_at(self.cluster.now + us, self.tokens);
        self.tokens
    }

    fn connection(&mut self, id: usize, broker: usize) -> ConnectionId {
        if let Some(connection) = self.hosts[id].connections.get(&broker) {
            return *connection;
        }
        let connection = self.cluster.connect(id, broker);
        self.hosts[id].connections.insert(broker, connection);
        connection
    }

    fn closed(&mut self, id: usize, connection: ConnectionId) {
        self.hosts[id].connections.retain(|_, c| *c != connection);
        if let Waiting::Reply { connection: awaited, broker, .. } = self.hosts[id].waiting
            && awaited == connection
        {
            self.drive_later(id, broker);
        }
    }

    /// The client reconnects after a pause that doubles from 5 to 160 ms, as with `reconnect.backoff.ms`.
    fn drive_later(&mut self, id: usize, broker: usize) {
        let broken = self.hosts[id].broken.entry(broker).or_default();
        let us = 5_000 << *broken;
        *broken = (*broken + 1).min(5);
        let token = self.timer(id, us);
        self.hosts[id].waiting = Waiting::Reply { broker: usize::MAX, connection: ConnectionId(0), token };
    }

    fn woken(&mut self, token: u64) {
        let Some(id) = self.owners.remove(&token) else { return };
        match self.hosts[id].waiting {
            Waiting::Sleep { token: awaited } if awaited == token => self.drive(id, Outcome::Ready),
            Waiting::Reply { broker, connection, token: awaited } if awaited == token => {
                if self.hosts[id].connections.get(&broker) == Some(&connection) {
                    self.hosts[id].connections.remove(&broker);
                    self.cluster.close(connection);
                }
                self.drive(id, Outcome::Lost);
            }
            Waiting::Nothing | Waiting::Sleep { .. } | Waiting::Reply { .. } | Waiting::Done => {}
        }
    }

    /// Tells the checks of share groups about new leaders.
    fn note_elections(&mut self) {
        let watch = &self.cluster.watch;
        for (_, log_id) in watch.fresh.iter().filter(|(_, log_id)| *log_id != LogId::CONTROLLER) {
            self.shared.last_elections.note(watch.labels.get(log_id).map(String::as_str), watch.counters.elections);
        }
    }

    /// In some seeds, asks new leaders at once for their latest offsets. A leader must not answer before it knows them.
    fn ask_fresh_leaders(&mut self) {
        let fresh = std::mem::take(&mut self.cluster.watch.fresh);
        if !self.asks_fresh_leaders {
            return;
        }
        for (node, log_id) in fresh {
            let label = self.cluster.disk(node).label(log_id).unwrap_or_default().to_string();
            let place = label.rsplit_once('-').and_then(|(topic, partition)| Some((topic, partition.parse().ok()?)));
            let Some((topic, partition)) = place else { continue };
            if !self.shared.topics.iter().any(|plan| plan.name == topic && !plan.is_mortal) {
                continue;
            }
            let mut dice = draw(self.cluster.seed, Stream::Checks, &[u64::try_from(node).expect("few"), log_id.0, 6]);
            let version = 4;
            let frame = wire::list_offsets(topic, partition, -1, -1, version, 1);
            let delay_us = dice.log_between(1, 20_000);
            self.cluster.probe(node, &frame, Note::Latest { version, label: label.clone() }, delay_us);
        }
    }

    fn begin_hearing(&mut self) {
        let shared = &self.shared;
        let lives = (0..shared.topics.len()).filter_map(|topic| shared.lives.current(topic));
        let places = lives.map(|life| {
            let life = shared.lives.get(life);
            Place { topic: shared.topics[life.topic].name.clone(), id: life.id, partition: 0 }
        });
        let hearing = Hearing::new(places.collect(), &mut self.cluster);
        self.cluster.wake_at(hearing.due_at, HEARING_TOKEN);
        self.hearing = Some(hearing);
    }

    /// Continues the last check if it is due. Returns whether the check is complete.
    fn hear(&mut self) -> bool {
        let Some(hearing) = self.hearing.as_mut().filter(|hearing| hearing.due_at <= self.cluster.now) else { return false };
        if hearing.is_over() {
            return true;
        }
        if let Err(what) = hearing.look(&mut self.cluster) {
            self.cluster.fail(FailureKind::Liveness, "late-news", what);
        }
        self.cluster.wake_at(hearing.due_at, HEARING_TOKEN);
        false
    }
}
