//! Tests that the controller's metadata log grows with the cluster's current state, not with the number of past changes. A long
//! history of changes must not slow down a broker's start.
//!
//! The variable `CONTROLLER_CHANGES` sets the number of metadata changes; the CI job `start` uses 10000. If it is set, the test
//! also compares the broker's memory with that of a fresh cluster, and prints both startup times.

use crate::broker::Broker;
use crate::client::Client;
use ottla_core::protocol::Text;
use ottla_core::protocol::messages::create_topics::{self, CreateTopicsRequest};
use ottla_core::protocol::messages::delete_topics::{self, DeleteTopicsRequest};
use ottla_core::protocol::messages::incremental_alter_configs::{self as alter, IncrementalAlterConfigsRequest};
use std::path::Path;
use std::time::{Duration, Instant};

const MIB: u64 = 1 << 20;
/// Topics of one request.
const TOPICS: usize = 50;
/// Starts of a fresh cluster, of which the median counts.
const STARTS: usize = 5;
const BROKER: i8 = 4;

fn set(client: &mut Client, value: &str) {
    let config = alter::request::Configs { name: Text::from("no.such.key"), config_operation: 0, value: Some(Text::from(value)) };
    let resource = alter::request::Resources { resource_type: BROKER, resource_name: Text::from("1"), configs: vec![config] };
    let request = IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
    assert_eq!(client.ask(&request, 1).responses[0].error_code, 0);
}

fn create(client: &mut Client, names: &[String]) {
    let topic = |name: &String| create_topics::request::Topics {
        name: Text::from(name.as_str()),
        num_partitions: 1,
        replication_factor: 1,
        ..Default::default()
    };
    let request = CreateTopicsRequest { topics: names.iter().map(topic).collect(), timeout_ms: 30_000, ..Default::default() };
    assert!(client.ask(&request, 5).topics.iter().all(|topic| topic.error_code == 0));
}

fn delete(client: &mut Client, names: &[String]) {
    let topic = |name: &String| delete_topics::request::Topics { name: Some(Text::from(name.as_str())), ..Default::default() };
    let request = DeleteTopicsRequest { topics: names.iter().map(topic).collect(), timeout_ms: 30_000, ..Default::default() };
    assert!(client.ask(&request, 6).responses.iter().all(|topic| topic.error_code == 0));
}

/// Bytes of the files below a folder whose names end so.
fn bytes(folder: &Path, end: &str) -> u64 {
    let entries = std::fs::read_dir(folder).expect("it is there").map(|entry| entry.expect("readable"));
    let files = entries.filter(|entry| entry.file_name().to_string_lossy().ends_with(end));
    files.filter_map(|file| file.metadata().ok()).map(|metadata| metadata.len()).sum()
}

/// How long a start takes, and the most memory after it.
fn start(broker: &mut Broker) -> (Duration, usize) {
    (broker.restart_timed(), broker.memory_most())
}

#[test]
fn the_controllers_log_is_as_short_as_its_state() {
    let wanted = std::env::var("CONTROLLER_CHANGES").ok().and_then(|changes| changes.parse().ok());
    let changes: usize = wanted.unwrap_or(200);
    let mut broker = Broker::start("controller-log");
    let mut client = Client::connect(&broker);
    client.greet();
    let begin = Instant::now();
    // 4 MB of changes at least.
    let filling = "x".repeat((4_000_000 / changes).clamp(200, 20_000));
    for n in 0..changes {
        set(&mut client, &format!("{n}{filling}"));
    }
    let settings = begin.elapsed();
    for first in (0..changes).step_by(TOPICS) {
        let names: Vec<String> = (first..changes.min(first + TOPICS)).map(|n| format!("topic-{n}")).collect();
        create(&mut client, &names);
        delete(&mut client, &names);
    }
    let topics = begin.elapsed() - settings;
    // Folders of deleted topics go one after the other, and a start has to look at those that are left.
    while std::fs::read_dir(broker.folder.join("data")).expect("it is there").count() > 10 {
        assert!(begin.elapsed() - settings - topics < Duration::from_secs(120), "the folders of deleted topics stay");
        std::thread::sleep(Duration::from_millis(10));
    }
    let folders = begin.elapsed() - settings - topics;
    let folder = broker.folder.join("data/__cluster_metadata-0.0");
    let (log, state) = (bytes(&folder, ".log"), bytes(&folder, ".state"));
    println!(
        "{changes} settings in {settings:?}, {changes} topics in {topics:?}, their folders in {folders:?}: a log of {log} bytes and a \
         state of {state}"
    );
    assert!(state > 0 && log < MIB + 2 * state, "a log of {log} bytes and a state of {state}");
    if wanted.is_none() {
        return;
    }
    let mut fresh = Broker::start("controller-log-fresh");
    let mut starts: Vec<(Duration, usize)> = (0..STARTS).map(|_| start(&mut fresh)).collect();
    starts.sort_unstable();
    // The first start after the changes is the longest: it reads what the later ones find cleaned up.
    let ((fresh_time, fresh_memory), (time, memory)) = (starts[STARTS / 2], start(&mut broker));
    println!("a start takes {time:?} and {memory} bytes, of a fresh cluster {fresh_time:?} and {fresh_memory}");
    assert!(memory <= fresh_memory + 10 * 1_000_000);
}
