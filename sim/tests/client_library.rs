//! Runs the producer, reader and transactions of `ottla-client` against simulated brokers. They copy a topic exactly once under
//! faults from a seed. `SIM_CLIENT_SEEDS` sets the number of seeds.

mod copier;
mod host;

use copier::{Bug, Copier};
use host::Host;
use ottla_client_core::offsets::{Committed, EARLIEST, Positions};
use ottla_client_core::{Flow, OutOfRange, Producer, Reader, Settings, TopicPartition, Transactional};
use ottla_core::protocol::messages::create_topics::{CreateTopicsRequest, request};
use ottla_core::protocol::{ApiKey, ErrorCode};
use ottla_core::random::Random;
use ottla_core::record::Draft;
use ottla_sim::{RECOVERY_US, Shape, story::World};
use std::collections::BTreeMap;
use std::task::Poll;

const BROKERS: usize = 3;
const PARTITIONS: i32 = 3;
const SOURCE: &str = "source";
const TARGETS: [&str; 2] = ["first", "second"];
const FAULTS: usize = 40;
/// Processes reuse the world's clients after so many.
const PROCESSES: usize = 8;

/// The values of each partition.
type Values = BTreeMap<i32, Vec<u64>>;

/// What happened in a run.
#[derive(PartialEq, Eq, Debug)]
struct Outcome {
    end_us: u64,
    aborted_records: usize,
    fenced: usize,
}

struct Process {
    host: Host,
    copier: Copier,
    paused_until: u64,
}

struct Run {
    world: World,
    random: Random,
    is_old: bool,
    bug: Option<Bug>,
    /// The newest is the last. The others are its paused predecessors.
    processes: Vec<Process>,
    started: usize,
    fenced: usize,
}

fn transactional(id: &str) -> Producer {
    let transactional = Some(Transactional { id: id.into(), timeout_ms: 10_000 });
    Producer::new(Settings { batch_records: 3, transactional, ..Settings::default() })
}

fn from_start(topic: &str) -> Positions {
    (0..PARTITIONS).map(|partition| (TopicPartition::new(&topic.into(), partition), Committed::at(EARLIEST))).collect()
}

fn cluster(seed: u64) -> World {
    let mut shape = Shape::calm(BROKERS, 2 * PROCESSES);
    shape.net.delay_us_max = 3_000;
    // These producers soon run out of epochs, and get new ids.
    shape.first_producer_epoch = if seed % 4 == 1 { i16::MAX - 10 } else { 0 };
    shape.settings = ["offsets.topic", "transaction.state.log"].map(|log| (format!("{log}.num.partitions"), "1".into())).into();
    let mut world = World::with_shape(seed, shape);
    world.settle();
    let topic = |name: &str| request::Topics {
        name: name.into(),
        num_partitions: PARTITIONS,
        replication_factor: 3,
        ..Default::default()
    };
    let topics = [SOURCE, TARGETS[0], TARGETS[1]].map(topic).into();
    world.request(0, 0, 7, &CreateTopicsRequest { topics, timeout_ms: 5_000, validate_only: false }).unwrap();
    world.settle();
    world
}

/// Fills the source with committed and aborted transactions, and returns the committed values.
fn fill(world: &mut World, host: &mut Host) -> Values {
    let (mut producer, mut committed) = (transactional("writer"), Values::new());
    for transaction in 0..6 {
        let is_commit = transaction % 3 != 1;
        for (value, at) in (transaction * 100..).zip(from_start(SOURCE).keys().cycle()).take(60) {
            producer
                .add(at.clone(), &Draft { timestamp: -1, value: Some(&u64::to_be_bytes(value)), ..Draft::default() })
                .unwrap();
            committed.entry(at.partition).or_default().extend(is_commit.then_some(value));
        }
        host.run(world, |exchange| producer.poll_flush(exchange)).unwrap();
        host.run(world, |exchange| if is_commit { producer.poll_commit(exchange) } else { producer.poll_abort(exchange) })
            .unwrap();
    }
    committed
}

fn read(world: &mut World, host: &mut Host, topic: &str, is_committed: bool) -> Values {
    let (mut reader, mut values, deadline) = (Reader::new(OutOfRange::Fail), Values::new(), world.now_us() + RECOVERY_US);
    reader.fetch.is_committed = is_committed;
    reader.assign(from_start(topic));
    while !reader.is_at_end() {
        assert!(world.now_us() < deadline, "a transaction stays open in {topic}");
        let polled = host.run(world, |exchange| {
            reader.poll(exchange, &mut |found| {
                let value = u64::from_be_bytes(found.record.value.unwrap().try_into().unwrap());
                values.entry(found.at.partition).or_default().push(value);
                Flow::More
            })
        });
        polled.unwrap();
    }
    values
}

impl Run {
    fn start_process(&mut self) {
        self.started += 1;
        let host = Host::new(self.started % PROCESSES, self.is_old);
        self.processes.push(Process { host, copier: Copier::new(self.bug), paused_until: 0 });
    }

    /// Runs the processes for so long. Returns true as soon as the last one has copied all records.
    fn work(&mut self, us: u64) -> bool {
        let until = self.world.now_us() + us;
        while self.world.now_us() < until {
            if self.processes.is_empty() {
                self.start_process();
            }
            let (mut wake, mut is_done) = (until, false);
            self.processes.retain_mut(|Process { host, copier, paused_until }| {
                if self.world.now_us() < *paused_until {
                    wake = wake.min(*paused_until);
                    return true;
                }
                let Poll::Ready(result) = host.step(&mut self.world, |exchange| copier.poll(exchange)) else {
                    wake = wake.min(host.wake_us());
                    return true;
                };
                (wake, is_done) = (self.world.now_us(), result.is_ok());
                if let Err(failure) = result {
                    assert!(!failure.is(ErrorCode::OutOfOrderSequenceNumber), "{failure}");
                    self.fenced +=
                        usize::from(failure.is(ErrorCode::ProducerFenced) || failure.is(ErrorCode::InvalidProducerEpoch));
                }
                false
            });
            if is_done && self.processes.is_empty() {
                return true;
            }
            let frames = self.world.next_frames(wake);
            for process in &mut self.processes {
                process.host.receive(&frames);
            }
        }
        false
    }

    fn heal(&mut self) {
        self.world.heal();
        for broker in 0..BROKERS {
            if !self.world.is_up(broker) {
                self.world.restart(broker);
            }
        }
    }

    /// Injects a fault, and returns the time until the next one.
    fn fault(&mut self) -> u64 {
        let broker = usize::try_from(self.random.bits() >> 32).unwrap() % BROKERS;
        let kind = self.random.below(10);
        match (kind, self.processes.last_mut()) {
            (0, _) => drop(self.processes.pop()),
            (1, Some(process)) => process.copier.abort(),
            (2, Some(process)) => {
                process.paused_until = self.world.now_us() + self.random.below(300_000);
                self.start_process();
            }
            (7, _) => self.world.crash(broker),
            (8, _) => self.world.isolate(broker),
            (9, _) => self.world.pause(broker, self.random.below(2_000)),
            _ => self.world.drop_next_reply(2 * (self.started % PROCESSES) + usize::from(kind == 3)),
        }
        self.random.between(1_000, if kind >= 7 { 1_500_000 } else { 200_000 })
    }
}

/// Fails unless each target has exactly the committed records of the source, in their order.
fn copy(seed: u64, bug: Option<Bug>) -> Result<Outcome, String> {
    let is_old = seed % 4 == 3;
    let (mut world, mut host) = (cluster(seed), Host::new(0, is_old));
    let expected = fill(&mut world, &mut host);
    let mut run = Run { world, random: Random::stream(seed, 0), is_old, bug, processes: Vec::new(), started: 0, fenced: 0 };
    for _ in 0..FAULTS {
        let us = run.fault();
        run.work(us);
        run.heal();
    }
    assert!(run.work(RECOVERY_US), "seed {seed}: the copier does not finish after the faults");
    run.world.settle();
    for target in TARGETS {
        let found = read(&mut run.world, &mut host, target, true);
        if found != expected {
            return Err(format!("seed {seed}: topic {target} has {found:?} instead of {expected:?}"));
        }
    }
    let all = read(&mut run.world, &mut host, TARGETS[0], false);
    let aborted_records = all.values().flatten().count() - expected.values().flatten().count();
    Ok(Outcome { end_us: run.world.now_us(), aborted_records, fenced: run.fenced })
}

#[test]
fn a_copier_copies_each_record_once_under_faults() {
    let seeds = std::env::var("SIM_CLIENT_SEEDS").map_or(16, |seeds| seeds.parse().expect("a number"));
    let outcomes: Vec<_> = (0..seeds).map(|seed| copy(seed, None).unwrap()).collect();
    assert!(outcomes.iter().any(|outcome| outcome.aborted_records > 0 && outcome.fenced > 0), "no fault has hit: {outcomes:?}");
    assert_eq!(copy(0, None).unwrap(), outcomes[0], "a seed gives the same run");
}

#[test]
fn the_check_finds_the_bugs_of_a_copier() {
    for bug in [Bug::LateOffsets, Bug::ReadsUncommitted, Bug::NoRewind] {
        assert!((0..20).any(|seed| copy(seed, Some(bug)).is_err()), "{bug:?} survives");
    }
}

#[test]
fn all_leaders_have_requests_in_flight_at_once() {
    let (mut world, mut host) = (cluster(0), Host::new(0, false));
    let expected = fill(&mut world, &mut host);
    assert_eq!(read(&mut world, &mut host, SOURCE, true), expected);
    assert_eq!((host.widths[&ApiKey::Produce], host.widths[&ApiKey::Fetch]), (BROKERS, BROKERS));
}
