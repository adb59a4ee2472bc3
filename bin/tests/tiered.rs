//! Tests tiered storage on real brokers, with a folder as the store. The lane `tiered` uses an S3 server.

mod lost;
mod stores;

use crate::broker::{Broker, folder, free_port};
use crate::client::Client;
use crate::tls::eventually;
use ottla_core::protocol::messages::{alter_partition_reassignments as moves, list_partition_reassignments};
use std::fs;
use std::path::Path;

const MIB: u64 = 1 << 20;

fn run(broker: &Broker, words: &str) -> String {
    broker.print(&words.split(' ').collect::<Vec<_>>())
}

/// Size of the records of the topic `orders` below a folder.
fn bytes_below(path: &Path) -> u64 {
    let name = path.to_string_lossy();
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().map(|entry| bytes_below(&entry.path())).sum(),
        Err(_) if name.contains("/orders-0.") && name.ends_with(".log") => path.metadata().map_or(0, |found| found.len()),
        Err(_) => 0,
    }
}

#[test]
fn a_new_replica_copies_only_the_local_part_and_serves_the_whole_topic() {
    let (store, ports) = (folder("tiered-1").join("store"), [1, 2].map(|id| (id, free_port(), free_port())));
    let [first, mut second] = ports.map(|(id, clients, peers)| {
        let settings = format!(
            "node.id={id}\nlisteners=PLAINTEXT://127.0.0.1:{clients},CONTROLLER://127.0.0.1:{peers}\n\
             controller.quorum.voters=1@127.0.0.1:{}\nottla.cluster.secret=only for the tests of tiered storage\n\
             remote.log.storage.system.enable=true\nottla.remote.storage={}\nremote.log.manager.task.interval.ms=100\n\
             log.segment.bytes={MIB}\nlog.local.retention.bytes=1",
            ports[0].2,
            store.display()
        );
        Broker::start_with(&format!("tiered-{id}"), clients, ("broker.properties", &settings), &[])
    });
    run(&first, "cluster wait --brokers 2");
    run(&first, "kafka-topics --create --topic orders --replica-assignment 1 --config remote.storage.enable=true");
    let lines = (0..1_000).map(|number| format!("{number:010000}\n")).collect::<Vec<_>>().concat();
    first.feed(&["produce", "orders", "--batch", "10"], &lines);

    // The broker does not create the folder, whose volume may be missing.
    eventually(|| first.log(), || first.log().contains("the remote store fails"));
    assert!(bytes_below(&first.folder.join("data")) > 9 * MIB);
    fs::create_dir_all(store.join("backups")).unwrap();
    fs::write(store.join("backups/kept"), "").unwrap();
    eventually(|| first.log(), || bytes_below(&store) > 8 * MIB && bytes_below(&first.folder.join("data")) < 3 * MIB);

    let mut client = Client::connect(&first);
    let partitions = vec![moves::request::Partitions { partition_index: 0, replicas: Some(vec![2]) }];
    let topics = vec![moves::request::Topics { name: "orders".into(), partitions }];
    assert_eq!(client.ask(&moves::Request { topics, ..Default::default() }, 0).responses[0].partitions[0].error_code, 0);
    eventually(|| second.log(), || client.ask(&list_partition_reassignments::Request::default(), 0).topics.is_empty());
    assert!((1..3 * MIB).contains(&bytes_below(&second.folder.join("data"))));
    second.restart();
    assert!(run(&second, "consume orders --max-messages 1000 --timeout-ms 60000") == lines, "{}", second.log());

    run(&first, "topic delete orders");
    eventually(|| first.log(), || bytes_below(&store) == 0);
    assert!(store.join("backups/kept").exists());
}
