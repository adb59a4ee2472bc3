//! [`Cluster`]: three simulated brokers, the SQL servers of one query, and the test's own client.

use crate::BROKERS;
use crate::host::Host;
use crate::store::SimulatedStore;
use crate::workload::{self, ORDERS, PARTITIONS, PRICES, SINK};
use ottla_base::protocol::messages::create_topics::{CreateTopicsRequest, request};
use ottla_client_core::offsets::{Committed, EARLIEST};
use ottla_client_core::{Exchange, Flow, Found, OutOfRange, Reader, TopicPartition};
use ottla_sim::{RECOVERY_US, Shape, story::World};
use ottla_sql_engine::Plan;
use ottla_sql_formats::NoRegistry;
use ottla_sql_runtime::{BadRecords, CHANGELOG_CONFIGS, End, Mutant, Runner, Settings, changelog_topic};
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

pub const NAME: &str = "query";
pub const DEAD_LETTERS: &str = "dead-letters";
/// Servers reuse the world's clients after so many starts.
const PROCESSES: usize = 16;

pub struct Server {
    pub runner: Runner<SimulatedStore>,
    pub store: SimulatedStore,
    pub end: Option<End>,
    pub paused_until: u64,
    /// Until then it retries no request, as at the end of a long outage. So it doesn't learn the outcome.
    pub impatient_until: u64,
    /// Its first client in the world. The next one carries its Fetch requests.
    pub client: usize,
    host: Host,
    wake_us: u64,
}

pub struct Cluster {
    pub world: World,
    pub servers: Vec<Server>,
    pub settings: Settings,
    pub mutant: Option<Mutant>,
    /// Whether the servers follow the protocol of transactions before KIP-890.
    pub has_old_protocol: bool,
    pub clock_ahead_ms: i64,
    pub plan: Arc<Plan>,
    client: Host,
    starts: usize,
}

impl Cluster {
    pub fn new(host: ottla_sim::World, seed: u64, statement: &str) -> Cluster {
        let mut shape = Shape::calm(BROKERS, 2 * (PROCESSES + 1));
        shape.net.delay_us_max = 3_000;
        // These producers soon run out of epochs, and get new ids.
        shape.first_producer_epoch = if seed % 7 == 1 { i16::MAX - 10 } else { 0 };
        shape.settings =
            ["offsets.topic", "transaction.state.log"].map(|log| (format!("{log}.num.partitions"), "1".into())).into();
        shape.settings.push(("log.retention.ms".into(), "-1".into()));
        let mut cluster = Cluster {
            world: World::hosted_by(host, seed, shape),
            servers: Vec::new(),
            settings: Settings { bad_records: BadRecords::DeadLetter(DEAD_LETTERS.into()), ..Settings::new(NAME) },
            mutant: None,
            has_old_protocol: false,
            clock_ahead_ms: 0,
            plan: workload::plan(statement),
            client: Host::new(0, false),
            starts: 0,
        };
        cluster.world.settle();
        cluster.create(&[ORDERS, PRICES, SINK, DEAD_LETTERS, &changelog_topic(NAME)]);
        cluster
    }

    pub fn create(&mut self, names: &[&str]) {
        let topic = |name: &&str| {
            let (num_partitions, configs) =
                if name.ends_with(&changelog_topic("")) { (1, CHANGELOG_CONFIGS) } else { (PARTITIONS, &[][..]) };
            let configs = configs.iter().map(|&(name, value)| request::Configs { name: name.into(), value: Some(value.into()) });
            let configs = configs.collect();
            request::Topics { name: (*name).into(), num_partitions, replication_factor: 3, configs, assignments: Vec::new() }
        };
        let request = CreateTopicsRequest { topics: names.iter().map(topic).collect(), timeout_ms: 5_000, validate_only: false };
        let response = self.world.request(0, 0, 7, &request).unwrap();
        assert!(response.topics.iter().all(|topic| topic.error_code == 0), "{response:?}");
    }

    pub fn active(&mut self, store: SimulatedStore) -> Server {
        let runner = Runner::active(self.plan.clone(), self.settings.clone(), Arc::new(NoRegistry), store.clone());
        self.server(runner.with_mutant(self.mutant), store)
    }

    pub fn standby(&mut self, store: SimulatedStore) -> Server {
        self.server(Runner::standby(NAME, store.clone()), store)
    }

    fn server(&mut self, runner: Runner<SimulatedStore>, store: SimulatedStore) -> Server {
        self.starts += 1;
        let process = 1 + self.starts % PROCESSES;
        let host = Host::new(process, self.has_old_protocol);
        Server { runner, store, end: None, paused_until: 0, impatient_until: 0, client: 2 * process, host, wake_us: 0 }
    }

    /// Runs the servers and the client until the client is ready, but at most so long.
    pub fn run_for<T>(&mut self, us: u64, mut client: impl FnMut(&mut Exchange, &[Server]) -> Poll<T>) -> Option<T> {
        let until = self.world.now_us() + us;
        while self.world.now_us() < until {
            let running = self.servers.iter_mut().filter(|server| server.end.is_none());
            let wake_us = running.map(|server| server.step(&mut self.world, self.clock_ahead_ms)).fold(until, u64::min);
            let polled = self.client.step(&mut self.world, |exchange| {
                exchange.begin(exchange.now(), Duration::from_secs(600));
                exchange.has_reached(Duration::from_micros(until));
                client(exchange, &self.servers)
            });
            if let Poll::Ready(result) = polled {
                return Some(result);
            }
            let frames = self.world.next_frames(wake_us.min(self.client.wake_us()));
            self.client.receive(&frames);
            for server in &mut self.servers {
                if server.host.receive(&frames) {
                    server.wake_us = 0;
                }
            }
        }
        None
    }

    pub fn advance(&mut self, ms: u64) {
        self.run_for(ms * 1000, |_, _| Poll::<()>::Pending);
    }

    /// Each committed record of a topic as `key:value`, sorted. A key is its first byte, without a window.
    pub fn read(&mut self, topic: &str) -> Vec<String> {
        let mut lines = self.read_as(topic, |Found { record, .. }| {
            format!("{}:{}", char::from(record.key.unwrap()[0]), record.value.unwrap().escape_ascii())
        });
        lines.sort();
        lines
    }

    pub fn read_as<T>(&mut self, topic: &str, line: fn(&Found<'_>) -> T) -> Vec<T> {
        let (mut reader, mut lines) = (Reader::new(OutOfRange::Fail), Vec::new());
        (reader.fetch.is_committed, reader.fetch.wait_ms) = (true, 20);
        reader.assign(
            (0..PARTITIONS).map(|number| (TopicPartition::new(&topic.into(), number), Committed::at(EARLIEST))).collect(),
        );
        let mut take = |found: &Found<'_>| {
            lines.push(line(found));
            Flow::More
        };
        let read = self.run_for(RECOVERY_US, |exchange, _| {
            while !reader.is_at_end() {
                std::task::ready!(reader.poll(exchange, &mut take)).unwrap();
            }
            Poll::Ready(())
        });
        assert!(read.is_some(), "a transaction stays open in {topic}");
        lines
    }
}

impl Server {
    /// Polls the runner only after a response or at its timer, so a runner that forgets a timer stalls. Returns the next time.
    fn step(&mut self, world: &mut World, clock_ahead_ms: i64) -> u64 {
        let now = world.now_us();
        if now >= self.wake_us.max(self.paused_until) {
            let polled = self.host.step(world, |exchange| {
                if now < self.impatient_until {
                    exchange.begin(exchange.now(), Duration::ZERO);
                }
                self.runner.poll(exchange, (now / 1000).cast_signed() + clock_ahead_ms)
            });
            self.end = if let Poll::Ready(end) = polled { Some(end) } else { None };
            self.wake_us = self.host.wake_us();
        }
        self.wake_us.max(self.paused_until)
    }
}
