//! Simulates brokers, their disks and clocks, the network and client connections. One priority queue (the *event heap*) orders
//! all their events by time.
//!
//! The simulated cluster runs events in the order of their time, and then of their creation. A broker handles all inputs of one
//! instant in one pass of its main loop (a *round*). The cluster then performs the broker's outputs in a shuffled order, because
//! the broker must work with any order. Only appends to the same file stay in order. A crash may end a round between two outputs.
//! The checks in the module `check` run after every round.
//!
//! The simulated cluster knows neither the schedule of faults nor the workloads. The code that runs a test calls
//! [`Cluster::step`] and the methods that inject faults. There is one thread, and no other clock or order, so the same calls give
//! the same run.

mod aim;
mod damage;
mod decay;
mod effects;
mod event;
mod folders;
mod groups;
mod journals;
mod life;
mod links;
mod looking;
mod pipes;
pub(crate) mod processor;
mod rebuild;
mod remote;
mod repairs;
mod room;
mod round;
pub(crate) mod shards;
mod shells;
mod shuffle;
mod steps;
mod streams;
mod swaps;

pub(crate) use aim::Aim;
pub(crate) use repairs::Repairs;

use crate::check::breach::Breach;
use crate::check::group_log::GroupLog;
use crate::check::watch::Watch;
use crate::clock::Clock;
use crate::disk::{CrashKind, SimDisk};
use crate::look::Recorder;
use crate::network::{End, Network};
use crate::report::{Counters, Failure, FailureKind};
use crate::shape::Shape;
use crate::store::SimStore;
use crate::trace::Trace;
use crate::views::Views;
use bytes::{BufMut, Bytes, BytesMut};
use event::{Agenda, Event};
use ottla_core::Broker;
use ottla_core::coordinator::tally;
use ottla_core::ids::{BrokerId, ConnectionId, LogId};
use ottla_core::input::Input;
use ottla_core::invariants::Checked;
use ottla_core::output::{Output, Outputs};
use ottla_core::record::Intakes;
use ottla_core::sorted::SortedMap;
use ottla_core::time::Instant;
use shuffle::Shuffler;
use streams::Link;

/// An event that the caller of [`Cluster::step`] must handle.
#[derive(Debug)]
pub(crate) enum Happening {
    /// A response frame reached a client, without its size.
    Reply {
        /// The client.
        client: usize,
        /// The connection.
        connection: ConnectionId,
        /// The frame.
        frame: Bytes,
    },
    /// A client noticed that its connection is closed.
    Closed {
        /// The client.
        client: usize,
        /// The connection.
        connection: ConnectionId,
    },
    /// A timer of the caller.
    Wake {
        /// As given to [`Cluster::wake_at`].
        token: u64,
    },
}

#[derive(Debug)]
struct Node {
    broker: Option<Broker>,
    checked: Checked,
    views: Views,
    disk: SimDisk,
    clock: Clock,
    life: u64,
    rounds: u64,
    /// The topics whose batches the connections recompress, as the broker announced them.
    intakes: Intakes,
    inbox: Vec<Input>,
    /// Requests of the tally's clients. The broker gets them after the inputs of the round.
    tally_inbox: Vec<(ConnectionId, tally::Ask)>,
    is_round_due: bool,
    /// Shard 1, 2 and so on, and their results for the next round.
    shards: Vec<shards::ShardThread>,
    from_shards: Vec<ottla_core::broker::FromShard>,
    paused_until: u64,
    /// The time of its work since it last stood still for that.
    owed_us: u64,
    /// The end of that pause.
    starved_until: u64,
    aimed: aim::Aimed,
    /// Its disk is nearly full until this time.
    full_until: u64,
    /// Microseconds until the process restarts, if it is stopping.
    stop_down_us: Option<u64>,
    timer_number: u64,
    timer_at: u64,
    /// The deadline on the broker's clock for which the timer is set.
    timer_for: Instant,
    /// The life of each peer to which this broker believes to be connected; 0 for none.
    sessions: Vec<u64>,
    /// Whether it runs the present release from its next start on, although the cluster began with the previous one.
    is_upgraded: bool,
    /// Whether it was unregistered, and has begun again as a new broker.
    is_replaced: bool,
    /// Whether the operator has started its scrubber.
    is_scrubbed: bool,
}

/// A replayed frame may reach a later life of its receiver.
const ANY_LIFE: u64 = u64::MAX;

/// Maximum duration of a graceful stop in microseconds: the core's limit for hand-overs, plus time for the disk.
const STOP_US_MAX: u64 = 1_000 * ottla_core::limits::STOP_MS_MAX + 2_000_000;

/// A simulated cluster.
#[derive(Debug)]
pub(crate) struct Cluster {
    pub(crate) seed: u64,
    pub(crate) shape: Shape,
    pub(crate) now: u64,
    agenda: Agenda,
    nodes: Vec<Node>,
    net: Network,
    pub(crate) store: SimStore,
    /// Only under madsim.
    shells: Option<Box<shells::Shells>>,
    links: SortedMap<ConnectionId, Link>,
    next_connection: u64,
    outputs: Outputs,
    /// Memory for the shuffled outputs of a round.
    shuffled: Vec<Output>,
    shuffler: Shuffler,
    pub(crate) watch: Watch,
    pub(crate) trace: Trace,
    pub(crate) counters: Counters,
    /// Whether the next reply to each client is lost with its connection.
    drop_reply: Vec<bool>,
    /// For each client, the draw for a bit flip in its next batch with acks=all.
    flip_next: Vec<Option<u64>>,
    is_buggy: bool,
    pub(crate) shards: shards::ShardCounts,
    pub(crate) processors: processor::Processors,
    pub(crate) aims: aim::Aims,
    pub(crate) repairs: repairs::Repairs,
    /// Answers of the tally that its clients have not taken yet.
    pub(crate) tally_replies: Vec<(ConnectionId, Bytes)>,
    /// The logs of `__consumer_offsets`, by partition.
    group_logs: Vec<GroupLog>,
    failure: Option<Failure>,
}

impl Cluster {
    /// A cluster with all brokers down. Start them with [`Cluster::start`].
    pub(crate) fn new(seed: u64, shape: Shape, is_printing: bool) -> Cluster {
        let nodes = (0..shape.brokers)
            .map(|n| Node {
                broker: None,
                disk: SimDisk::new(seed, n64(n), shape.disk).with_mutant(shape.mutant),
                clock: Clock::new(seed, n64(n), shape.has_exact_clocks),
                life: 0,
                rounds: 0,
                intakes: Intakes::default(),
                inbox: Vec::new(),
                tally_inbox: Vec::new(),
                is_round_due: false,
                shards: Vec::new(),
                from_shards: Vec::new(),
                paused_until: 0,
                owed_us: 0,
                starved_until: 0,
                aimed: aim::Aimed::default(),
                full_until: 0,
                stop_down_us: None,
                timer_number: 0,
                timer_at: u64::MAX,
                timer_for: Instant(0),
                checked: Checked::default(),
                views: Views::default(),
                is_upgraded: false,
                is_replaced: false,
                is_scrubbed: false,
                sessions: vec![0; shape.brokers],
            })
            .collect();
        let mut cluster = Cluster {
            seed,
            now: 0,
            agenda: Agenda::default(),
            nodes,
            net: Network::new(seed, shape.net),
            store: SimStore::default(),
            shells: None,
            links: SortedMap::new(),
            next_connection: 0,
            outputs: Outputs::default(),
            shuffled: Vec::new(),
            shuffler: Shuffler::default(),
            watch: Watch::new(shape.brokers),
            trace: Trace::new(is_printing),
            counters: Counters::default(),
            drop_reply: vec![false; shape.clients + 1],
            flip_next: vec![None; shape.clients],
            is_buggy: true,
            shards: shards::ShardCounts { range: 1..=1, has_trouble: false },
            processors: Default::default(),
            aims: aim::Aims::default(),
            repairs: repairs::Repairs::default(),
            tally_replies: Vec::new(),
            group_logs: Vec::new(),
            failure: None,
            shape,
        };
        if is_printing {
            cluster.record(Recorder::printing());
        }
        cluster
    }

    /// The first broken promise, if any.
    pub(crate) fn failure(&self) -> Option<&Failure> {
        self.failure.as_ref()
    }

    /// Records a broken promise. Only the first one counts.
    pub(crate) fn fail(&mut self, kind: FailureKind, check: &str, what: String) {
        if self.failure.is_none() {
            let failure = Failure { kind, check: check.to_string(), what, at: self.now, faults: self.trace.recent_faults() };
            self.tell(|recorder| recorder.broken(check, &failure.what));
            self.failure = Some(failure);
        }
    }

    fn judge(&mut self, verdict: Result<(), Breach>) {
        if let Err(breach) = verdict {
            self.fail(FailureKind::Safety, breach.check, breach.what);
        }
    }

    /// All counters, including those of disks, network and checks.
    pub(crate) fn counters(&self) -> Counters {
        let mut all = self.counters;
        all.add(&self.watch.counters);
        all.recalled += self.nodes.iter().flat_map(|node| &node.broker).map(|b| b.status().recalling.recalled).sum::<u64>();
        all.lost += self.net.lost;
        all.duplicated += self.net.duplicated;
        all.replayed += self.net.replayed;
        all.lost_on_link += self.net.lost_on_link;
        all.slowed += self.net.queues.slowed;
        all.overflowed += self.net.queues.overflowed;
        all.misread += self.nodes.iter().map(|node| node.disk.misread).sum::<u64>();
        all.damage_met += self.nodes.iter().map(|node| node.disk.damage_met).sum::<u64>();
        all.disk_full += self.nodes.iter().map(|node| node.disk.disk_full).sum::<u64>();
        all.events += self.trace.events;
        all
    }

    // ---- time ----

    fn schedule(&mut self, at: u64, event: Event) {
        let event = self.with_cause(event);
        self.agenda.push(at.max(self.now), event);
    }

    /// Sends a request to the tally of a broker, if the broker runs.
    pub(crate) fn ask_tally(&mut self, node: usize, connection: ConnectionId, ask: tally::Ask) {
        if self.nodes[node].broker.is_some() {
            self.trace_input(node, 49, &connection.0.to_le_bytes());
            self.tell(|recorder| recorder.tally_asked(node));
            self.nodes[node].tally_inbox.push((connection, ask));
            self.round_soon(node);
        }
    }

    /// Schedules a [`Happening::Wake`].
    pub(crate) fn wake_at(&mut self, at: u64, token: u64) {
        self.schedule(at, Event::Wake { token });
    }

    /// The time when the last message on its way arrives. A late message delays those behind it, even after the faults end.
    pub(crate) fn network_empty_at(&self) -> u64 {
        self.net.empty_at()
    }

    /// The time of the next event.
    pub(crate) fn next_at(&self) -> Option<u64> {
        self.agenda.next_at()
    }

    /// Performs the next event. `None` if the caller has nothing to handle.
    pub(crate) fn step(&mut self) -> Option<Happening> {
        if self.shells.is_some() {
            self.await_event();
        }
        let (at, event) = self.agenda.pop()?;
        self.now = at;
        if self.trace.recorder.is_some() { self.happen_recorded(event) } else { self.happen(event) }
    }

    fn happen(&mut self, event: Event) -> Option<Happening> {
        match event {
            Event::Caused { event, .. } => self.happen(*event),
            Event::Round { node, life } => {
                if self.nodes[node].life == life && self.nodes[node].broker.is_some() {
                    self.round(node);
                }
                None
            }
            Event::ShardRound { node, life, shard } => {
                if self.nodes[node].life == life {
                    self.shard_round(node, shard);
                }
                None
            }
            Event::FromShard { node, life, results } => {
                if self.nodes[node].life == life {
                    self.arrive_from_shard(node, *results);
                }
                None
            }
            Event::Timer { node, life, number } => {
                let this = &mut self.nodes[node];
                if this.life == life && this.timer_number == number && this.broker.is_some() {
                    this.timer_at = u64::MAX;
                    self.input(node, Input::Tick, 1, &[]);
                }
                None
            }
            Event::Disk { node, life, id, is_written } => {
                if self.nodes[node].life == life && self.nodes[node].broker.is_some() {
                    self.disk_event(node, id, is_written);
                    self.attend_disk(node);
                }
                None
            }
            Event::Searched { node, life, token, search } => {
                if self.nodes[node].life == life && self.nodes[node].broker.is_some() {
                    self.searched(node, token, search);
                }
                None
            }
            Event::Computed { node, life, compaction } => {
                if self.nodes[node].life == life && self.nodes[node].broker.is_some() {
                    self.computed(node, compaction);
                }
                None
            }
            Event::Peer { from, to, life, frame } => {
                let is_cut = self.net.is_cut(End::Broker(from), End::Broker(to), self.now)
                    && self.now > self.nodes[from].aimed.spared_until;
                if !is_cut && (self.nodes[to].life == life || life == ANY_LIFE) && self.nodes[to].broker.is_some() {
                    self.trace_input(to, 2 + n64(from), &frame);
                    self.take_in(to, Input::Peer { from: broker_id(from), frame });
                }
                None
            }
            Event::StoreEffect { node, life, work } => {
                self.store_effect(node, life, *work);
                None
            }
            Event::StoreAnswer { node, life, done } => {
                self.store_answer(node, life, done);
                None
            }
            Event::Retransmit { pipe } => {
                self.pump(pipe);
                None
            }
            Event::ShellEnded { node, life, last } => {
                if self.nodes[node].life == life {
                    self.perform_one(node, *last);
                }
                None
            }
            Event::Desync { from, to } => {
                self.drop_session(from, to);
                None
            }
            Event::Session { node, peer } => {
                self.session_check(node, peer);
                None
            }
            Event::ToBroker { connection, bytes } => {
                self.bytes_to_broker(connection, &bytes);
                None
            }
            Event::ToClient { connection, bytes } => self.bytes_to_client(connection, &bytes),
            Event::CloseBroker { connection } => {
                if let Some(shells) = &mut self.shells {
                    shells.clients.remove(&connection);
                }
                if let Some(link) = self.links.get_mut(&connection) {
                    let was_open = std::mem::replace(&mut link.is_open_at_broker, false);
                    let (node, life, gone) = (link.node, link.life, !link.is_open_at_client);
                    if gone {
                        self.links.remove(&connection);
                    }
                    if was_open && self.shells.is_none() && self.nodes[node].life == life && self.nodes[node].broker.is_some() {
                        self.input(node, Input::Closed { connection }, 40, &[]);
                    }
                }
                None
            }
            Event::CloseClient { connection } => {
                let link = self.links.get_mut(&connection)?;
                let was_open = std::mem::replace(&mut link.is_open_at_client, false);
                let client = link.client;
                if !link.is_open_at_broker {
                    self.links.remove(&connection);
                }
                was_open.then_some(Happening::Closed { client, connection })
            }
            Event::Restart { node, life } => {
                if self.nodes[node].life == life && self.nodes[node].broker.is_none() {
                    self.start(node);
                }
                None
            }
            Event::PowerCut { node, down_us } => {
                self.crash(node, CrashKind::PowerCut, Some(down_us));
                None
            }
            Event::DamageCheck => {
                self.look_at_damage();
                None
            }
            Event::Decay { ppm, pick } => {
                self.decay_when_down(ppm, pick);
                None
            }
            Event::FolderBack { node } => {
                self.folder_back(node);
                None
            }
            Event::Room { node } => {
                self.tell_room(node);
                None
            }
            Event::StopCheck { node, life, asked_at } => {
                self.check_stop(node, life, asked_at);
                None
            }
            Event::Wake { token } => Some(Happening::Wake { token }),
        }
    }

    /// The log with this folder name on any broker.
    pub(crate) fn log_of(&self, label: &str) -> Option<LogId> {
        self.nodes.iter().flat_map(|node| node.disk.logs_called(label)).max()
    }
}

pub(crate) fn contiguous(slices: Vec<Bytes>) -> Bytes {
    let mut slices = slices;
    if slices.len() == 1 {
        return slices.remove(0);
    }
    let mut all = BytesMut::with_capacity(slices.iter().map(Bytes::len).sum());
    for slice in slices {
        all.put_slice(&slice);
    }
    all.freeze()
}

pub(crate) fn broker_id(node: usize) -> BrokerId {
    BrokerId(i32::try_from(node).expect("few brokers"))
}

fn n64(n: usize) -> u64 {
    u64::try_from(n).expect("small")
}
