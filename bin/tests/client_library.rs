//! Tests `ottla-client` as a library, over real sockets. `tests/lanes/copy_topic.py` runs the first test against Apache Kafka.

#[path = "../client/examples/copy_topic.rs"]
#[expect(dead_code, reason = "the test calls `copy` in place of `main`")]
mod copy_topic;

use crate::broker::{Broker, Process};
use crate::client::sized;
use crate::console_cluster::three;
use ottla_client::producer::{Producer, Settings, Transactional};
use ottla_client::protocol::messages::create_topics::request::{Assignments, Topics};
use ottla_client::{
    Client, Codec, Committed, Draft, EARLIEST, Failure, Flow, Found, LATEST, OutOfRange, Reader, Security, TopicPartition, Tunnel,
};
use std::io::{self, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

const PATIENCE: Duration = Duration::from_secs(120);
/// Names a cluster with the brokers 1 to 3, in place of the test's own.
const SERVERS: &str = "COPY_TOPIC_SERVERS";
/// Makes the test's process the copier, for these servers.
const COPIER: &str = "COPY_TOPIC_COPIER";

fn connect(servers: &str) -> Client {
    Client::new(servers.split(',').map(str::to_owned).collect(), Security::default(), PATIENCE)
}

/// Creates a topic with one partition on each of the brokers 1 to 3.
fn create(client: &mut Client, name: &str) {
    let assignments =
        (0..3).map(|partition_index| Assignments { partition_index, broker_ids: vec![partition_index + 1] }).collect();
    client
        .create_topic(Topics { name: name.into(), num_partitions: -1, replication_factor: -1, assignments, configs: Vec::new() })
        .unwrap();
}

fn reader(topic: &str, partitions: i32) -> Reader {
    let mut reader = Reader::new(OutOfRange::Fail);
    reader.assign(
        (0..partitions).map(|partition| (TopicPartition::new(&topic.into(), partition), Committed::at(EARLIEST))).collect(),
    );
    reader
}

/// Polls once, and adds a line with all parts of each record to its partition.
fn poll(reader: &mut Reader, client: &mut Client, lines: &mut [Vec<String>; 3]) -> Result<Flow, Failure> {
    reader.poll(client, &mut |found| {
        let parts = (found.timestamp, found.record.key, found.record.value, Vec::from_iter(found.record.headers.clone()));
        lines[usize::try_from(found.at.partition).unwrap()].push(format!("{parts:?}"));
        Flow::More
    })
}

fn read(mut reader: Reader, client: &mut Client) -> [Vec<String>; 3] {
    let (mut lines, start) = (Default::default(), Instant::now());
    while !reader.is_at_end() {
        assert!(start.elapsed() < PATIENCE, "the reader stays at {:?}", reader.positions());
        poll(&mut reader, client, &mut lines).unwrap();
    }
    lines
}

/// Runs the example in a process, and kills it as soon as it has written more than so many records, committed or not.
fn kill_a_copier(servers: &str, records: usize) {
    let (mut client, mut watcher, mut seen, start) = (connect(servers), reader("target", 3), 0, Instant::now());
    for (at, end) in client.log_offsets(&watcher.positions().keys().cloned().collect(), LATEST).unwrap() {
        watcher.seek(&at, end.unwrap());
    }
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args(["the_example_copies_a_topic_exactly_once", "--nocapture"]).env(COPIER, servers).stdout(Stdio::null());
    let _copier = Process::start(&mut command);
    while seen <= records {
        assert!(start.elapsed() < PATIENCE, "the copier has written only {seen} records");
        let mut count = |_: &Found<'_>| {
            seen += 1;
            Flow::More
        };
        watcher.poll(&mut client, &mut count).unwrap();
    }
}

#[test]
fn the_example_copies_a_topic_exactly_once() {
    if let Ok(servers) = std::env::var(COPIER) {
        return copy_topic::copy(&servers, "source", "target").unwrap();
    }
    let mut own = None;
    let start_own = |_| own.insert(three("library-copy", "transaction.state.log.num.partitions=3")).0[0].address.clone();
    let servers = std::env::var(SERVERS).unwrap_or_else(start_own);
    let client = &mut connect(&servers);
    ["source", "target"].into_iter().for_each(|topic| create(client, topic));
    let transactional = Some(Transactional { id: "writer".into(), timeout_ms: 120_000 });
    let settings = Settings { codec: Codec::Lz4, transactional, ..Settings::default() };
    let mut writer = Producer::start(connect(&servers), settings, &["source"]).unwrap();
    let (mut numbers, mut committed) = (0.., 0);
    for _ in 0..10 {
        for records in [0, 150, 0, 290] {
            for (count, is_commit) in [(10, false), (300, true)] {
                for number in numbers.by_ref().take(count) {
                    let text = u32::to_string(&number);
                    let key = Some(text.as_bytes());
                    let record = Draft { key, value: key.filter(|_| number % 7 > 0), headers: &[(b"n", key)], timestamp: 0 };
                    writer.add_now("source", None, &record).unwrap();
                }
                writer.flush().and_then(|()| if is_commit { writer.commit() } else { writer.abort() }).unwrap();
                committed += if is_commit { count } else { 0 };
            }
            kill_a_copier(&servers, records);
        }
        copy_topic::copy(&servers, "source", "target").unwrap();
        let copied = read(reader("target", 3).committed_only(), client);
        assert_eq!(copied.concat().len(), committed);
        assert!(copied == read(reader("source", 3).committed_only(), client), "the copy differs from its source");
        if read(reader("target", 3), client).concat().len() > committed {
            return;
        }
    }
    panic!("no kill has hit an open transaction");
}

#[test]
fn a_frozen_leader_delays_no_other_partition() {
    // The controller fences no broker during this test.
    let ([first, _second, third], _) = three("library-frozen", "broker.session.timeout.ms=600000");
    let mut client = connect(&first.address);
    create(&mut client, "one");
    let mut producer = Producer::start(connect(&first.address), Settings::default(), &["one"]).unwrap();
    third.signal("STOP");
    let (mut reader, mut lines, start) = (reader("one", 3), <[Vec<String>; 3]>::default(), Instant::now());
    std::thread::scope(|scope| {
        scope.spawn(|| {
            (0..3).for_each(|partition| producer.add_now("one", Some(partition), &Draft::default()).unwrap());
            producer.flush().unwrap();
        });
        for expected in [[1, 1, 0], [1, 1, 1]] {
            while lines.each_ref().map(Vec::len) != expected {
                poll(&mut reader, &mut client, &mut lines).unwrap();
                assert!(start.elapsed() < PATIENCE, "{lines:?}");
            }
            third.signal("CONT");
        }
    });
}

#[test]
fn a_write_to_a_frozen_leader_goes_to_its_successor_after_the_request_timeout() {
    let (brokers, _) = three("library-timeout", "");
    let mut client = connect(&brokers[0].address);
    let assignments = vec![Assignments { partition_index: 0, broker_ids: vec![3, 2, 1] }];
    let topic = Topics { name: "one".into(), num_partitions: -1, replication_factor: -1, assignments, configs: Vec::new() };
    client.create_topic(topic).unwrap();
    let hasty = connect(&brokers[0].address).with_request_timeout(Duration::from_secs(2));
    let mut producer = Producer::start(hasty, Settings::default(), &["one"]).unwrap();
    let mut write = || producer.add_now("one", Some(0), &Draft::default()).and_then(|()| producer.flush());
    write().unwrap();
    let leader = &brokers[usize::try_from(client.persist(|client| client.leader("one", 0)).unwrap() - 1).unwrap()];
    leader.signal("STOP");
    let written = write();
    leader.signal("CONT");
    written.unwrap();
}

/// Relays a broker's responses, but turns the word `second` into `Second`.
#[derive(Debug)]
struct FaultyNetwork(String);

impl Tunnel for FaultyNetwork {
    fn home(&self) -> i32 {
        1
    }

    fn open(&self, _: i32, _: Duration) -> io::Result<TcpStream> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let near = TcpStream::connect(listener.local_addr()?)?;
        let (mut far, mut broker) = (listener.accept()?.0, crate::client::Client::to(&self.0));
        std::thread::spawn(move || -> io::Result<()> {
            loop {
                let mut size = [0; 4];
                far.read_exact(&mut size)?;
                let mut request = vec![0; u32::from_be_bytes(size) as usize];
                far.read_exact(&mut request)?;
                broker.write(&sized(&request));
                let mut response = broker.read().to_vec();
                if let Some(place) = response.windows(6).position(|word| word == b"second") {
                    response[place] = b'S';
                }
                far.write_all(&sized(&response))?;
            }
        });
        Ok(near)
    }
}

#[test]
fn a_damaged_batch_is_an_error_that_names_its_offset() {
    let broker = Broker::start("library-damage");
    broker.print(&["topic", "create", "orders"]);
    broker.feed(&["produce", "orders", "--batch", "1"], "first\nsecond\nthird\n");
    let mut client = Client::through(Arc::new(FaultyNetwork(broker.address.clone())), PATIENCE);
    let (mut reader, mut lines) = (reader("orders", 1), Default::default());
    let failure = (0..10).find_map(|_| poll(&mut reader, &mut client, &mut lines).err()).expect("a failure");
    assert_eq!(failure.to_string(), "partition 0 of topic orders: the batch at offset 1 is damaged: its CRC does not match");
    assert_eq!(lines[0].len(), 1);
}
