//! [`Sites`]: simulated clusters that share one time. [`Route`]: a client's way to one of them.
//!
//! A cluster without requests falls behind, and catches up before its next use.

use crate::agenda::{Agenda, MS, Request, micros};
use crate::traps::Traps;
use bytes::Bytes;
use futures_channel::oneshot::channel;
use ottla_base::protocol::ApiKey;
use ottla_base::random::Random;
use ottla_client::Failure;
use ottla_client::carrier::{Carrier, Wait};
use ottla_core::config::IMPORT_SETTING;
use ottla_sim::story::{Ticket, World};
use ottla_sim::{Shape, store::SimStore};
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::sync::{Arc, Mutex};
use std::time::Duration;

pub const SOURCE: usize = 0;
pub const TARGET: usize = 1;
/// The last checks restore into it.
pub const SCRATCH: usize = 2;
const NAMES: [&str; 3] = ["source", "target", "scratch"];
/// The connections to one broker. Each has one request at a time.
const CONNECTIONS: usize = 64;
/// A new cluster has so much time for its elections.
const BOOT_MS: u64 = 1_200;

/// One life of the cluster at an address.
pub struct Site {
    pub world: World,
    pub brokers: usize,
    /// No two lives share this number.
    pub life: usize,
    /// Replies out of a hundred that are lost with their connection.
    pub loss_percent: u64,
    born_us: u64,
    idle: Vec<Vec<usize>>,
    in_flight: BTreeMap<Ticket, (usize, Request)>,
}

pub struct Sites {
    host: ottla_sim::World,
    agenda: Agenda,
    random: Random,
    sites: BTreeMap<usize, Site>,
    lives: usize,
    last_request_us: u64,
    /// The hash of the traces of all former lives.
    trace: u64,
    pub lost_replies: u64,
}

impl Site {
    /// Runs until a request has its result, at most until this time. Returns the time.
    fn step(&mut self, until_us: u64) -> u64 {
        for (ticket, frame) in self.world.next_frames(until_us - self.born_us + BOOT_MS * MS) {
            let (client, request) = self.in_flight.remove(&ticket).unwrap();
            self.idle[request.broker].push(client);
            drop(frame.map(|frame| request.answer.send(frame)));
        }
        self.now_us()
    }

    fn now_us(&self) -> u64 {
        self.world.now_us() + self.born_us - BOOT_MS * MS
    }

    fn catch_up(&mut self, now_us: u64) {
        while self.now_us() < now_us {
            self.step(now_us);
        }
        for (ticket, (client, request)) in self.in_flight.extract_if(.., |_, (_, request)| request.deadline_us <= now_us) {
            self.world.disconnect(client, request.broker);
            self.world.forget(ticket);
            self.idle[request.broker].push(client);
        }
    }
}

impl Sites {
    pub fn new(host: ottla_sim::World, seed: u64, agenda: Agenda) -> Sites {
        let (random, sites) = (Random::stream(seed, 1), BTreeMap::new());
        Sites { host, agenda, random, sites, lives: 0, last_request_us: 0, trace: 0, lost_replies: 0 }
    }

    /// Starts an empty cluster. It has the cluster id of the one that it replaces.
    pub fn start(&mut self, site: usize, brokers: usize, has_tiers: bool) {
        let mut shape = Shape::calm(brokers, brokers * CONNECTIONS);
        shape.raft.segment_bytes_cap = 1_024;
        // A single broker needs no heartbeats, and they would take most of an idle run.
        if brokers == 1 {
            (shape.raft.tick_ms, shape.raft.tick_phases) = (500, 1);
        }
        let settings = [
            ("offsets.topic.num.partitions", "1"),
            ("transaction.state.log.num.partitions", "1"),
            ("log.retention.ms", "-1"),
            ("log.cleaner.backoff.ms", "700"),
            ("log.cleaner.min.compaction.lag.ms", "86400000"),
            ("log.cleaner.dedupe.buffer.size", "10000"),
            ("remote.log.storage.system.enable", if has_tiers { "true" } else { "false" }),
            ("remote.log.manager.task.interval.ms", "300"),
        ];
        shape.settings = settings.map(|(name, value)| (name.into(), value.into())).into();
        (shape.security.has_authorizer, shape.security.super_users) = (true, vec!["User:ANONYMOUS".into()]);
        let seed = self.random.bits();
        let mut world = World::hosted_by(self.host, seed, shape);
        *world.store() = SimStore::new(seed);
        world.allow_imports();
        world.advance(BOOT_MS);
        world.step_wall_clocks(self.agenda.unix_ms() - world.wall_ms());
        let idle = (0..brokers).map(|broker| (0..CONNECTIONS).map(|number| number * brokers + broker).collect()).collect();
        self.lives += 1;
        let (life, born_us) = (self.lives, self.agenda.now_us());
        let new = Site { world, brokers, life, loss_percent: 0, born_us, idle, in_flight: BTreeMap::new() };
        self.trace ^= self.sites.insert(site, new).map_or(0, |old| old.world.trace_hash());
    }

    pub fn get(&mut self, site: usize) -> &mut Site {
        let site = self.sites.get_mut(&site).unwrap();
        site.catch_up(self.agenda.now_us());
        site
    }

    /// The value of `--bootstrap-server`. The last digit of a host is the id of its broker, as in Metadata.
    pub fn addresses(&self, site: usize) -> Vec<String> {
        (0..self.sites[&site].brokers).map(|broker| format!("{}-{broker}:9092", NAMES[site])).collect()
    }

    pub fn trace(&self) -> u64 {
        self.sites.values().fold(self.trace, |hash, site| hash ^ site.world.trace_hash())
    }

    /// Sends the waiting requests, and runs until a result or the next timer. Returns the time.
    pub fn step(&mut self) -> u64 {
        let now_us = self.agenda.now_us();
        self.agenda.take_requests().into_iter().for_each(|request| self.send(request));
        let mut busy: Vec<&mut Site> = self.sites.values_mut().filter(|site| !site.in_flight.is_empty()).collect();
        let deadlines = busy.iter().flat_map(|site| site.in_flight.values().map(|(_, request)| request.deadline_us));
        let mut until_us = deadlines.chain(self.agenda.next_us()).min().expect("a task waits for something").max(now_us);
        if let [only] = &mut busy[..] {
            until_us = only.step(until_us);
        } else if !busy.is_empty() {
            // No cluster may run far beyond an answer of the other. The longer both are silent, the longer the steps get.
            until_us = until_us.min(now_us + ((now_us - self.last_request_us) / 2).clamp(MS, 20 * MS));
        }
        busy.into_iter().for_each(|site| site.catch_up(until_us));
        until_us
    }

    fn send(&mut self, request: Request) {
        self.last_request_us = self.agenda.now_us();
        let is_lost = self.random.below(100) < self.get(request.site).loss_percent;
        self.lost_replies += u64::from(is_lost);
        let site = self.get(request.site);
        let client = site.idle[request.broker].pop().expect("a free connection");
        if is_lost {
            site.world.drop_next_reply(client);
        }
        let encode = |id: i32, _: &str| vec![[&request.frame[..4], &id.to_be_bytes(), &request.frame[8..]].concat().into()];
        site.in_flight.insert(site.world.send_frame(client, request.broker, 0, &encode), (client, request));
    }
}

/// The site that a bootstrap address names.
pub fn site_at(address: &str) -> usize {
    NAMES.iter().position(|name| address.starts_with(name)).unwrap()
}

/// The deeds of one process, as the network and the store see them.
#[derive(Clone, Default, Debug)]
pub struct Deeds {
    /// The number of its requests and operations.
    pub steps: u64,
    /// The time of its first request that opens topics.
    pub opened_us: Option<u64>,
    /// The id of the backup whose manifest it has sent.
    pub published: Option<String>,
    pub has_created_topics: bool,
    pub has_read_damage: bool,
    /// One of its next changes will wait.
    pub hold: Option<Hold>,
}

/// One thread of a command stalls right before it sends a change of topics, settings or ACLs.
#[derive(Clone, Copy, Debug)]
pub struct Hold {
    /// So many changes pass first.
    pub changes: u64,
    pub us: u64,
}

const CHANGES: [ApiKey; 7] = [
    ApiKey::CreateTopics,
    ApiKey::DeleteTopics,
    ApiKey::CreatePartitions,
    ApiKey::IncrementalAlterConfigs,
    ApiKey::DeleteRecords,
    ApiKey::CreateAcls,
    ApiKey::DeleteAcls,
];

#[derive(Clone, Debug)]
pub struct Route {
    pub agenda: Agenda,
    pub site: usize,
    /// The time that a request needs to the cluster.
    pub latency_us: u64,
    pub deeds: Arc<Mutex<Deeds>>,
    pub traps: Traps,
}

impl Carrier for Route {
    fn now(&self) -> Duration {
        self.agenda.now()
    }

    fn sleep(&self, time: Duration) -> Wait<'static, ()> {
        self.agenda.sleep(micros(time))
    }

    fn carry(&self, address: &str, frame: Vec<Bytes>, patience: Duration) -> Wait<'static, Result<Bytes, Failure>> {
        let (frame, now_us, mut deeds) = (frame.concat(), self.agenda.now_us(), self.deeds.lock().unwrap());
        if let Some(may_go_on) = self.traps.catch(self.site, &frame) {
            let (route, address) = (Route { traps: Traps::default(), ..self.clone() }, address.to_owned());
            return Box::pin(async move {
                if !may_go_on.await {
                    return Err(Failure::Unreachable { address, why: ErrorKind::ConnectionRefused.into() });
                }
                route.carry(&address, vec![frame.into()], patience).await
            });
        }
        deeds.steps += 1;
        let is = |key: ApiKey| frame[..2] == (key as i16).to_be_bytes();
        if CHANGES.into_iter().any(is) {
            if let Some(hold) = deeds.hold.take_if(|hold| hold.changes == 0) {
                let (route, address) = (self.clone(), address.to_owned());
                return Box::pin(async move {
                    route.agenda.sleep(hold.us).await;
                    route.carry(&address, vec![frame.into()], patience).await
                });
            }
            deeds.hold.iter_mut().for_each(|hold| hold.changes -= 1);
        }
        deeds.has_created_topics |= is(ApiKey::CreateTopics);
        // The operation follows the name of its setting, and 1 deletes.
        if is(ApiKey::IncrementalAlterConfigs) && String::from_utf8_lossy(&frame).contains(&format!("{IMPORT_SETTING}\x01")) {
            deeds.opened_us.get_or_insert(now_us);
        }
        let broker = address.split(['-', ':']).nth(1).unwrap().parse().unwrap();
        let ((answer, answered), agenda, address) = (channel(), self.agenda.clone(), address.to_owned());
        let request = Request { site: self.site, broker, frame, deadline_us: now_us + micros(patience), answer };
        if self.latency_us == 0 {
            agenda.post(request);
        } else {
            self.agenda.after(self.latency_us, move || agenda.post(request));
        }
        Box::pin(async { answered.await.map_err(|_| Failure::Unreachable { address, why: ErrorKind::TimedOut.into() }) })
    }
}
