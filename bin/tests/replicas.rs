//! Tests the replicas of real brokers: the ISR across elections, internal topics in a growing cluster, and an unclean election.

use crate::broker::http::Http;
use crate::broker::{Broker, folder, free_port, ottla};
use crate::client::Client;
use crate::console_cluster::three;
use crate::tls::eventually;
use ottla_core::protocol::ErrorCode;
use ottla_core::protocol::messages::{alter_partition_reassignments as moves, metadata, produce};
use ottla_core::record::BatchBuilder;
use serde_json::json;
use std::process::{Command, Stdio};

/// During a test, no replica leaves the ISR for its lag or because its broker is fenced.
const PATIENT: &str = "replica.lag.time.max.ms=600000\nbroker.session.timeout.ms=600000";

/// Starts a broker of the cluster whose only controller is broker 1, at this port.
fn member(name: &str, id: i32, controller: u16, settings: &str) -> Broker {
    let (clients, peers) = (free_port(), if id == 1 { controller } else { free_port() });
    let text = format!(
        "node.id={id}\nlisteners=PLAINTEXT://127.0.0.1:{clients},CONTROLLER://127.0.0.1:{peers}\n\
         controller.quorum.voters=1@127.0.0.1:{controller}\nottla.metrics.listener=off\nottla.console.listener=off\n{settings}"
    );
    Broker::start_with(&format!("{name}-{id}"), clients, ("broker.properties", &text), &[])
}

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

/// The leader and the ascending ISR of a topic's first partition.
fn shown(broker: &Broker, topic: &str) -> Option<(i32, Vec<i32>)> {
    let topics = Client::connect(broker).ask(&metadata::Request { topics: None, ..Default::default() }, 12).topics;
    let mut partition = topics.into_iter().find(|one| one.name.as_deref() == Some(topic))?.partitions.remove(0);
    partition.isr_nodes.sort_unstable();
    Some((partition.leader_id, partition.isr_nodes))
}

fn await_in_sync(broker: &Broker, topic: &str, expected: &[i32]) {
    eventually(
        || format!("{topic}: {:?}", shown(broker, topic)),
        || shown(broker, topic).is_some_and(|(_, isr)| isr == expected),
    );
}

/// Creates the topic `orders` with one record.
fn create_orders(broker: &Broker, in_sync_min: u32) {
    broker.print(&words(&format!(
        "kafka-topics --create --topic orders --replica-assignment 1:2:3 --config min.insync.replicas={in_sync_min}"
    )));
    broker.feed(&["produce", "orders"], "first\n");
    broker.print(&words("cluster wait --brokers 3"));
}

fn elect(broker: &Broker, kind: &str, leader: i32) {
    let has_won = || {
        broker.tool(&words(&format!("kafka-leader-election --election-type {kind} --topic orders --partition 0")));
        shown(broker, "orders").is_some_and(|(present, _)| present == leader)
    };
    eventually(|| format!("broker {leader} does not lead: {:?}", shown(broker, "orders")), has_won);
}

/// Makes broker 2 the leader, after broker 1.
fn elect_second(second: &Broker) {
    let partitions = vec![moves::request::Partitions { partition_index: 0, replicas: Some(vec![2, 1, 3]) }];
    let request =
        moves::Request { topics: vec![moves::request::Topics { name: "orders".into(), partitions }], ..Default::default() };
    elect(second, "preferred", 1);
    assert_eq!(Client::connect(second).ask(&request, 0).responses[0].partitions[0].error_code, 0);
    elect(second, "preferred", 2);
}

#[test]
fn a_lagging_voter_keeps_cluster_wait_waiting_and_leaves_the_isr_after_an_election() {
    let controller = free_port();
    let [first, second, mut third] = [1, 2, 3].map(|id| member("isr-lagging", id, controller, PATIENT));
    third.restart_after(|start| _ = start.args(["--stop-with-parent", "--faults-from-parent"]).stdin(Stdio::piped()));
    create_orders(&first, 2);
    elect(&first, "preferred", 1);
    third.fault("hung-disk", 600_000);
    let wait = words("cluster wait --brokers 3 --patience-ms 2000");
    let is_noticed = || {
        first.feed(&["produce", "orders"], "further\n");
        let said = String::from_utf8(first.tool(&wait).stderr).expect("tools print UTF-8");
        // On a busy machine, an election may come first.
        said.contains("Broker 3 has ") || said.contains("an in-sync replica")
    };
    eventually(|| "`cluster wait` overlooks the lag".into(), is_noticed);
    elect_second(&second);
    first.sentence(&wait, 1);
    [&first, &second].into_iter().for_each(|broker| await_in_sync(broker, "orders", &[1, 2]));
    third.fault("healed", 0);
    first.print(&words("cluster wait --brokers 3"));
}

#[test]
fn a_dead_voter_does_not_count_for_acks_all_after_an_election() {
    let controller = free_port();
    let [first, second, third] = [1, 2, 3].map(|id| member("isr-dead", id, controller, PATIENT));
    create_orders(&first, 3);
    drop(third);
    elect_second(&second);
    let mut batch = BatchBuilder::new();
    batch.push(0, None, Some(b"refused"));
    let partition_data = vec![produce::request::PartitionData { index: 0, records: Some(batch.build().freeze().into()) }];
    let topic_data = vec![produce::request::TopicData { name: "orders".into(), partition_data, ..Default::default() }];
    let answer =
        Client::connect(&second).ask(&produce::Request { acks: -1, timeout_ms: 5_000, topic_data, transactional_id: None }, 9);
    assert_eq!(answer.responses[0].partition_responses[0].error_code, ErrorCode::NotEnoughReplicas.code());
}

#[test]
fn internal_topics_grow_as_brokers_join_unless_their_factor_is_set() {
    let (controller, registry) = (free_port(), format!("127.0.0.1:{}", free_port()));
    let settings = "offsets.topic.num.partitions=2\ntransaction.state.log.num.partitions=2\ngroup.initial.rebalance.delay.ms=0\n\
                    share.coordinator.state.topic.num.partitions=1\nshare.coordinator.state.topic.replication.factor=1";
    let first = member("growth", 1, controller, &format!("{settings}\nottla.registry.listener={registry}"));
    first.print(&words("topic create orders"));
    first.feed(&words("produce orders --transactional-id till"), "a\nb\n");
    let consume = words("consume orders --group billing --from-beginning --max-messages 1");
    assert_eq!(first.print(&consume), "a\n");
    Http::at(&registry).post("/subjects/orders-value/versions", &json!({ "schema": "\"string\"" })).ok();
    let topics = Some(vec![metadata::request::Topics { name: Some("__share_group_state".into()), ..Default::default() }]);
    Client::connect(&first).ask(&metadata::Request { topics, allow_auto_topic_creation: true, ..Default::default() }, 12);

    let _others = [2, 3].map(|id| member("growth", id, controller, settings));
    for topic in ["__consumer_offsets", "__transaction_state", "_schemas"] {
        await_in_sync(&first, topic, &[1, 2, 3]);
    }
    first.print(&words("cluster wait --brokers 3"));
    assert_eq!(["orders", "__share_group_state"].map(|topic| shown(&first, topic)), [Some((1, vec![1])), Some((1, vec![1]))]);
    assert_eq!(first.print(&consume), "b\n");
}

/// The archive has the data folders of three controllers without topics, from a build whose `Profile::level_max` was 0.
#[test]
fn folders_that_were_given_up_before_the_upgrade_was_finalized_do_not_block_an_unclean_election() {
    let archive = concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/golden/folders/three-at-level-0.tar.gz");
    for id in ["1", "2", "3"] {
        let mut tar = Command::new("tar");
        tar.args(["xzf", archive, "--strip-components=1", "-C"]).arg(folder(&format!("given-up-{id}"))).arg(id);
        assert!(tar.status().is_ok_and(|status| status.success()));
    }
    let ([mut first, mut second, third], _) = three("given-up", "cluster.id=b3R0bGEtdGVzdC1sYW5lLQ");
    let folders = |broker: &Broker| ["data", "further"].map(|name| broker.folder.join(name).display().to_string());
    for broker in [&mut first, &mut second] {
        let both = folders(broker);
        broker.restart_after(|start| _ = start.env("KAFKA_LOG_DIRS", both.join(",")).env("KAFKA_CORDONED_LOG_DIRS", &both[0]));
    }
    create_orders(&third, 2);
    elect(&third, "preferred", 1);
    // Each of the two empty replicas waits for the other.
    [&first, &second].into_iter().for_each(|broker| broker.signal("KILL"));
    for broker in [&mut first, &mut second] {
        let both = folders(broker);
        broker.exit_within(crate::client::PATIENCE);
        std::fs::remove_dir_all(&both[1]).expect("writable");
        let given_up = ottla().args(["log", "give-up"]).args(both).output().expect("it was built");
        assert!(String::from_utf8_lossy(&given_up.stdout).contains("with 1 replica(s)"), "{given_up:?}");
        broker.start_again();
    }
    for broker in [&first, &second] {
        eventually(|| broker.log(), || broker.log().contains("orders-0 has lost its data folder"));
    }
    eventually(|| third.log(), || third.tool(&["cluster", "finalize"]).status.success());
    elect(&third, "unclean", 3);
    await_in_sync(&third, "orders", &[1, 2, 3]);
    assert_eq!(third.print(&words("consume orders --from-beginning --max-messages 1")), "first\n");
}
