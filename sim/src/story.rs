//! A simulated cluster without random faults. The stories in `tests/scenarios` use it and inject each fault themselves.
//!
//! In this simulated cluster, a fault happens only when the test injects it. The simulator checks its invariants throughout the
//! test, as in a random simulation. The same method calls always give the same run, byte for byte.
//!
//! # Panics
//! Every method of the simulated cluster panics with a failure report as soon as a broker violates one of the simulator's
//! invariants.

mod damage;
mod frames;
mod tiers;

use crate::check::promises::Note;
use crate::cluster::{Cluster, Happening, contiguous};
use crate::disk::CrashKind;
use crate::member::assignor::assign;
use crate::network::End;
use crate::report::{Counters, Report};
use crate::shape::Shape;
use crate::wire::groups::{self, Subscription};
use bytes::Bytes;
use ottla_core::Broker;
use ottla_core::ids::{ConnectionId, LogId};
use ottla_core::protocol::messages::join_group::JoinGroupResponse;
use ottla_core::protocol::{DecodeError, Request, Text, decode_response, encode_request};
use ottla_core::sorted::{SortedMap, SortedSet};

/// The reason for a missing answer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum NoAnswer {
    /// The broker is down, or the connection ended before the answer came.
    Disconnected,
    /// No answer came in time.
    TimedOut,
    /// The client can't decode the answer.
    Malformed,
}

/// A request without an answer so far. [`World::answer`] takes the answer.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Ticket(u64);

#[derive(Debug)]
struct Waiting {
    connection: ConnectionId,
    version: i16,
    answer: Option<Result<Bytes, NoAnswer>>,
}

/// A cluster under the control of a test.
#[derive(Debug)]
pub struct World {
    cluster: Cluster,
    connections: SortedMap<(usize, usize), ConnectionId>,
    waiting: SortedMap<u64, Waiting>,
    next: u64,
    is_madsim: bool,
}

/// The leader of a partition, as its own replicas see it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LeaderSeen {
    /// The broker.
    pub broker: usize,
    /// Its leader epoch.
    pub epoch: i32,
    /// The high watermark.
    pub high_watermark: i64,
    /// Offset of the next record.
    pub log_end: i64,
}

impl World {
    /// `brokers` brokers (ids 0, 1, …) with empty disks, all started, and `clients` clients.
    #[must_use]
    pub fn new(brokers: usize, clients: usize) -> World {
        World::with_shape(1, Shape::calm(brokers, clients))
    }

    /// A cluster of another shape. Every random value comes from `seed`.
    #[must_use]
    pub fn with_shape(seed: u64, shape: Shape) -> World {
        World::hosted_by(crate::World::Heap, seed, shape)
    }

    /// The same, on the event heap or under madsim.
    #[must_use]
    pub fn hosted_by(host: crate::World, seed: u64, shape: Shape) -> World {
        World::with_shards(host, seed, shape, 1..=1)
    }

    /// The same with brokers that draw their number of shards at each start.
    #[must_use]
    pub fn with_shards(host: crate::World, seed: u64, shape: Shape, shards: core::ops::RangeInclusive<u64>) -> World {
        let brokers = shape.brokers;
        let mut world = World {
            cluster: Cluster::new(seed, shape, false),
            connections: SortedMap::new(),
            waiting: SortedMap::new(),
            next: 0,
            is_madsim: host == crate::World::Madsim,
        };
        world.cluster.shards.range = shards;
        if world.is_madsim {
            world.cluster.use_madsim(false);
        }
        for node in 0..brokers {
            world.cluster.start(node);
        }
        world.check();
        world
    }

    /// Simulated microseconds since the start.
    #[must_use]
    pub fn now_us(&self) -> u64 {
        self.cluster.now
    }

    /// How often each interesting event has happened.
    #[must_use]
    pub fn counters(&self) -> Counters {
        self.cluster.counters()
    }

    /// Lets `ms` milliseconds pass.
    pub fn advance(&mut self, ms: u64) {
        let until = self.cluster.now + ms * 1000;
        self.run_until(until, |_| false);
        self.cluster.now = self.cluster.now.max(until);
    }

    /// Lets time pass until every log has a serving leader, all running replicas are equal, and nothing has changed for a second.
    /// Returns false after `ms_max` milliseconds.
    pub fn settle_within(&mut self, ms_max: u64) -> bool {
        let until = self.cluster.now + ms_max * 1000;
        let mut calm_since = None;
        while self.cluster.now < until {
            self.advance(50);
            if self.is_calm() {
                let since = *calm_since.get_or_insert(self.cluster.now);
                if self.cluster.now >= since + 1_000_000 {
                    return true;
                }
            } else {
                calm_since = None;
            }
        }
        false
    }

    /// [`World::settle_within`] 30 seconds.
    ///
    /// # Panics
    /// If it does not settle.
    pub fn settle(&mut self) {
        assert!(self.settle_within(30_000), "the cluster did not settle within 30 s");
    }

    fn is_calm(&self) -> bool {
        let up: Vec<usize> = (0..self.cluster.shape.brokers).filter(|n| self.cluster.is_up(*n)).collect();
        let mut logs: SortedMap<LogId, Vec<crate::views::LogSeen>> = SortedMap::new();
        for node in up {
            let seen = self.cluster.broker(node).map(crate::views::Views::of).unwrap_or_default().logs;
            for view in seen {
                logs.entry(view.log_id).or_default().push(view);
            }
        }
        let is_asking = |node: usize| self.cluster.broker(node).is_some_and(|broker| broker.status().recalling.asking > 0);
        !logs.is_empty()
            && !(0..self.cluster.shape.brokers).any(is_asking)
            && logs.values().all(|views| {
                let first = views[0];
                views.iter().any(|v| v.is_leader)
                    && views.iter().all(|v| v.log_end == first.log_end && v.commit == first.commit && v.term == first.term)
            })
    }

    /// Sends a request of `client` to a broker on their common connection (opened when there is none).
    pub fn send<R: Request>(&mut self, client: usize, broker: usize, version: i16, request: &R) -> Ticket {
        self.send_frame(client, broker, version, &|correlation, id| encode_request(request, version, correlation, id))
    }

    /// The same, for a request that `encode` makes from a correlation id and a client id.
    pub fn send_frame(&mut self, client: usize, broker: usize, version: i16, encode: &dyn Fn(i32, &str) -> Vec<Bytes>) -> Ticket {
        self.next += 1;
        let ticket = self.next;
        let connection = match self.connections.get(&(client, broker)) {
            Some(connection) => *connection,
            None => {
                let connection = self.cluster.connect(client, broker);
                self.connections.insert((client, broker), connection);
                connection
            }
        };
        let correlation = i32::try_from(ticket).expect("stories are short");
        let frame = contiguous(encode(correlation, &format!("client-{client}")));
        self.cluster.send(connection, &frame, Note::Other);
        self.waiting.insert(ticket, Waiting { connection, version, answer: None });
        Ticket(ticket)
    }

    /// Lets time pass until the answer is there, at most `ms_max` milliseconds, and takes it.
    ///
    /// # Errors
    /// No answer came. A later call may find it, unless the connection ended.
    pub fn answer<R: Request>(&mut self, ticket: Ticket, ms_max: u64) -> Result<R::Response, NoAnswer> {
        let until = self.cluster.now + ms_max * 1000;
        self.run_until(until, |world| world.waiting.get(&ticket.0).is_none_or(|w| w.answer.is_some()));
        let waiting = self.waiting.get_mut(&ticket.0).ok_or(NoAnswer::Malformed)?;
        let Some(answer) = waiting.answer.clone() else {
            self.cluster.now = self.cluster.now.max(until);
            return Err(NoAnswer::TimedOut);
        };
        let frame = answer?;
        let version = waiting.version;
        self.waiting.remove(&ticket.0);
        decode_response::<R::Response>(frame, version).map(|(_, response)| response).map_err(|_| NoAnswer::Malformed)
    }

    /// Sends a request and waits up to 10 s for its answer.
    ///
    /// # Errors
    /// No answer came.
    pub fn request<R: Request>(
        &mut self,
        client: usize,
        broker: usize,
        version: i16,
        request: &R,
    ) -> Result<R::Response, NoAnswer> {
        let ticket = self.send(client, broker, version, request);
        self.answer::<R>(ticket, 10_000)
    }

    /// Closes a client's connection to a broker.
    pub fn disconnect(&mut self, client: usize, broker: usize) {
        if let Some(connection) = self.connections.remove(&(client, broker)) {
            self.cluster.close(connection);
        }
    }

    /// Loses the next reply to `client`, from any broker, with its connection.
    pub fn drop_next_reply(&mut self, client: usize) {
        self.cluster.drop_next_reply(client);
    }

    /// Cuts the power of a broker. It stays down until [`World::restart`].
    pub fn crash(&mut self, broker: usize) {
        self.cluster.crash(broker, CrashKind::PowerCut, None);
    }

    /// Cuts the power of a broker. Its disk loses the newest entry of each log, although it had reported it as synced. The broker
    /// stays down until [`World::restart`].
    pub fn crash_forgetting(&mut self, broker: usize) {
        self.cluster.crash_forgetting(broker, 1, None);
    }

    /// Cuts the power of a broker and empties its disk. It stays down until [`World::restart`].
    ///
    /// # Panics
    /// Another broker has not recovered from the loss of its disk yet. Records on both disks would be lost for good.
    pub fn wipe(&mut self, broker: usize) {
        let forgetful = self.cluster.watch.forgetful();
        assert!(self.cluster.wipe(broker, None), "one lost disk at a time: {forgetful:?}");
    }

    /// The further data folder with this log fails. Each start finds it failed until [`World::mend_folder`].
    pub fn fail_folder(&mut self, broker: usize, log_id: LogId) {
        self.cluster.fail_folder(broker, 1 << (log_id.0 % 64), None);
    }

    /// The next start of a broker finds its failed folder working.
    pub fn mend_folder(&mut self, broker: usize) {
        self.cluster.mend_folder(broker);
    }

    /// Kills a broker, and gives up the further data folder with this log. The broker stays down until [`World::restart`].
    ///
    /// # Panics
    /// As [`World::wipe`].
    pub fn lose_folder(&mut self, broker: usize, log_id: LogId) {
        assert!(self.cluster.lose_folder(broker, 1 << (log_id.0 % 64), None), "one loss at a time");
    }

    /// From now on, the disk of a broker has space for its present files, `room_bytes` more, and its reserve.
    pub fn shrink_disk(&mut self, broker: usize, room_bytes: u64, reserve_bytes: u64) {
        self.cluster.shrink_disk(broker, room_bytes, reserve_bytes, 0);
    }

    /// The free bytes on the disk of a broker, with its reserve.
    #[must_use]
    pub fn free_bytes(&self, broker: usize) -> u64 {
        self.cluster.disk(broker).space_of(LogId::CONTROLLER).0.usable_bytes
    }

    /// Whether the disk of a broker has the folder of a log.
    #[must_use]
    pub fn has_log(&self, broker: usize, log_id: LogId) -> bool {
        self.cluster.disk(broker).label(log_id).is_some()
    }

    /// Kills the process of a broker. Its machine keeps the page cache. The broker stays down until [`World::restart`].
    pub fn kill(&mut self, broker: usize) {
        self.cluster.crash(broker, CrashKind::Kill, None);
    }

    /// Stops a broker gracefully, as SIGTERM does. It starts again a millisecond after its end.
    pub fn bounce(&mut self, broker: usize) {
        self.cluster.stop(broker, 1_000);
    }

    /// Restarts an outdated broker with the present release.
    pub fn upgrade(&mut self, broker: usize) {
        self.cluster.upgrade(broker);
    }

    /// Sends SIGTERM to these brokers, and waits until they have ended. Returns how many milliseconds that took.
    pub fn stop(&mut self, brokers: &[usize]) -> u64 {
        const FOR_EVER_US: u64 = u64::MAX / 4;
        let since = self.cluster.now;
        brokers.iter().for_each(|broker| self.cluster.stop(*broker, FOR_EVER_US));
        while brokers.iter().any(|broker| self.is_up(*broker)) {
            self.advance(1);
        }
        (self.cluster.now - since) / 1_000
    }

    /// Makes the next fsync of a broker fail. The broker then stops and restarts by itself.
    pub fn fail_fsync(&mut self, broker: usize) {
        self.cluster.fail_next_sync(broker);
    }

    /// Starts a broker that is down.
    pub fn restart(&mut self, broker: usize) {
        self.cluster.start(broker);
        self.check();
    }

    /// Pauses a broker for `ms` milliseconds.
    pub fn pause(&mut self, broker: usize, ms: u64) {
        self.cluster.pause(broker, ms * 1000);
    }

    /// Cuts all links between two sides, in both directions. Clients still reach all brokers.
    pub fn partition(&mut self, one: &[usize], other: &[usize]) {
        for a in one {
            for b in other {
                self.cut(*a, *b);
                self.cut(*b, *a);
            }
        }
    }

    /// Cuts all links between a broker and the others.
    pub fn isolate(&mut self, broker: usize) {
        let others: Vec<usize> = (0..self.cluster.shape.brokers).filter(|n| *n != broker).collect();
        self.partition(&[broker], &others);
    }

    /// Cuts the link from one broker to another, until [`World::heal`].
    pub fn cut(&mut self, from: usize, to: usize) {
        self.cluster.cut(End::Broker(from), End::Broker(to), u64::MAX / 2);
    }

    /// Repairs all links. Does not start any broker.
    pub fn heal(&mut self) {
        self.cluster.mend_all();
    }

    /// Whether a broker runs.
    #[must_use]
    pub fn is_up(&self, broker: usize) -> bool {
        self.cluster.is_up(broker)
    }

    /// A running broker, to inspect.
    #[must_use]
    pub fn broker(&self, broker: usize) -> Option<&Broker> {
        self.cluster.broker(broker)
    }

    /// The log of a partition, by its folder's name on any disk.
    #[must_use]
    pub fn log_id(&self, topic: &str, partition: i32) -> Option<LogId> {
        self.cluster.log_of(&format!("{topic}-{partition}"))
    }

    /// The leader of a partition: the running replica that leads in the highest term.
    #[must_use]
    pub fn leader(&self, topic: &str, partition: i32) -> Option<LeaderSeen> {
        let log_id = self.log_id(topic, partition)?;
        let mut best = None;
        for node in 0..self.cluster.shape.brokers {
            let seen = self.cluster.broker(node).map(crate::views::Views::of).unwrap_or_default().logs;
            for view in seen.into_iter().filter(|v| v.log_id == log_id && v.is_leader) {
                let found = (
                    view.term,
                    LeaderSeen {
                        broker: node,
                        epoch: view.term.leader_epoch().0,
                        high_watermark: view.high_watermark.0,
                        log_end: view.log_end.0,
                    },
                );
                if best.as_ref().is_none_or(|(term, _)| *term < view.term) {
                    best = Some(found);
                }
            }
        }
        best.map(|(_, seen)| seen)
    }

    fn run_until(&mut self, until: u64, is_enough: impl Fn(&World) -> bool) {
        // The shells' tasks run only while the cluster waits for an event.
        if self.is_madsim {
            self.cluster.wake_at(until.max(self.cluster.now), 0);
        }
        while !is_enough(self) && self.cluster.next_at().is_some_and(|at| at <= until) {
            match self.cluster.step() {
                Some(Happening::Reply { connection, frame, .. }) => self.replied(connection, frame),
                Some(Happening::Closed { connection, .. }) => {
                    self.connections.retain(|_, open| *open != connection);
                    for waiting in self.waiting.values_mut().filter(|w| w.connection == connection) {
                        waiting.answer.get_or_insert(Err(NoAnswer::Disconnected));
                    }
                }
                Some(Happening::Wake { .. }) | None => {}
            }
            self.check();
        }
    }

    fn replied(&mut self, connection: ConnectionId, frame: Bytes) {
        let correlation = frame.get(..4).map(|b| u64::from(u32::from_be_bytes(b.try_into().expect("four bytes"))));
        if let Some(waiting) = correlation.and_then(|c| self.waiting.get_mut(&c))
            && waiting.connection == connection
        {
            waiting.answer = Some(Ok(frame));
        }
    }

    fn check(&self) {
        if let Some(failure) = self.cluster.failure() {
            let report = Report {
                seed: self.cluster.seed,
                hash: self.cluster.trace.hash(),
                simulated_us: self.cluster.now,
                counters: self.cluster.counters(),
                moments: Default::default(),
                failure: Some(failure.clone()),
            };
            panic!("{report}");
        }
    }
}

/// The metadata of a consumer in JoinGroup: the topics that it reads, and the partitions that it keeps since this generation.
#[must_use]
pub fn subscription(topics: &[String], owned: SortedSet<(String, i32)>, generation: i32) -> Bytes {
    Subscription { topics: topics.to_vec(), owned, generation }.encode()
}

/// The leader of a classic group shares `partitions` among the members in the answer to its JoinGroup. Returns the assignment of
/// each member for SyncGroup.
///
/// # Errors
/// The metadata of a member is no subscription.
pub fn share(response: &JoinGroupResponse, partitions: &SortedSet<(String, i32)>) -> Result<Vec<(Text, Bytes)>, DecodeError> {
    let shares = assign(&groups::subscriptions(response)?, partitions).into_iter();
    Ok(shares.map(|(member, share)| (member, groups::assignment(&share))).collect())
}

/// The partitions of an assignment of a classic group.
///
/// # Errors
/// The bytes are no assignment.
pub fn assigned(assignment: &Bytes) -> Result<SortedSet<(String, i32)>, DecodeError> {
    groups::assigned(assignment)
}
