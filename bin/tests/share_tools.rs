//! Tests the tools, the client library and the console's API with share groups.

use crate::broker::{Broker, Process};
use crate::kafka_commands_golden::{Masks, Recorded, lines, recorded};
use ottla_client::{Acknowledgement, Client, Security, ShareConsumer};
use ottla_core::protocol::messages::streams_group_heartbeat::{StreamsGroupHeartbeatRequest, request};
use serde_json::{Value, json};
use std::process::Stdio;
use std::time::{Duration, Instant};

const PATIENCE: Duration = Duration::from_secs(60);
const SETTINGS: &str =
    "offsets.topic.num.partitions=1\ngroup.share.assignment.interval.ms=0\ngroup.streams.initial.rebalance.delay.ms=0";
const WORKER: &str = "kafka-console-share-consumer --topic jobs --group workers";

/// Kafka's classes and the names of their scripts.
const TOOLS: [(&str, &str); 7] = [
    ("TopicCommand", "kafka-topics"),
    ("ConfigCommand", "kafka-configs"),
    ("ConsoleProducer", "kafka-console-producer"),
    ("ConsoleShareConsumer", "kafka-console-share-consumer"),
    ("ConsumerGroupCommand", "kafka-consumer-groups"),
    ("GroupsCommand", "kafka-groups"),
    ("ShareGroupCommand", "kafka-share-groups"),
];

/// Where the brokers differ: the beginning of the commands' names, Kafka's text and Ottla's. `differences.md` has the reasons.
const DIFFERENT: [(&str, &str, &str); 6] = [
    ("share-live", "0             0\n", "3             0\n"),
    ("share-empty", "3             0\n", "4             0\n"),
    ("share-describe-all", "3             0\n", "4             0\n"),
    ("share-live-members-verbose", "3             jobs", "2             jobs"),
    ("share-live-state-verbose", "3            3", "2            2"),
    ("share-empty-state-verbose", "4            3", "3            2"),
];

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

fn wait_until(mut is_so: impl FnMut() -> bool) {
    let start = Instant::now();
    while !is_so() {
        assert!(start.elapsed() < PATIENCE, "the condition is still false");
        std::thread::sleep(Duration::from_millis(50));
    }
}

/// Fills the topic `jobs` for the group `workers`.
fn fill(broker: &Broker, jobs: &str) -> Client {
    broker.print(&words("topic create jobs --partitions 1"));
    broker.print(&words(
        "kafka-configs --alter --entity-type groups --entity-name workers --add-config share.auto.offset.reset=earliest",
    ));
    broker.feed(&["produce", "jobs"], jobs);
    Client::new(vec![broker.address.clone()], Security::default(), PATIENCE)
}

fn counts(of: &Value) -> Value {
    json!([of["waiting"], of["locked"], of["dead"]])
}

#[test]
fn kafkas_share_commands_print_what_kafkas_tools_print() {
    let (broker, masks) = (Broker::start_set("kafka-share", SETTINGS), Masks::read());
    let difference = |command: &Recorded| {
        let (_, tool) = TOOLS.iter().find(|(class, _)| *class == command.class).expect("a tool of this test");
        let (exit, stdout, stderr) = command.run(tool, &broker.address, &broker.folder, &masks);
        let changes = DIFFERENT.iter().filter(|(name, ..)| command.name.starts_with(name));
        let expected = changes.fold(command.stdout.clone(), |text, (_, kafka, ours)| text.replace(kafka, ours));
        let is_same = exit == Some(command.exit) && lines(&stdout) == lines(&expected);
        (!is_same).then(|| format!("{} must print\n{expected}but ends with {exit:?} and prints\n{stdout}{stderr}", command.name))
    };
    let (commands, mut member, mut different) = (recorded("share.txt"), None, Vec::new());
    for command in &commands {
        if command.name == "share-live" {
            member = Some(Process::start(broker.command(&words(WORKER)).args(["--max-messages", "4"]).stdout(Stdio::null())));
            wait_until(|| difference(command).is_none());
        } else if let Some(mut member) = member.take_if(|_| !command.name.starts_with("share-live")) {
            wait_until(|| member.0.try_wait().expect("it is our child").is_some());
        }
        different.extend(difference(command));
    }
    assert!(commands.len() > 50, "only {} commands were found", commands.len());
    assert!(different.is_empty(), "{}", different.join("\n"));
}

#[test]
fn the_console_share_consumer_accepts_only_printed_records() {
    let broker = Broker::start_set("share-printed", SETTINGS);
    fill(&broker, "a\nb\nc\n");
    let worker = |options: &str| broker.command(&words(&format!("{WORKER} {options}")));
    let status = |options: &str| worker(options).output().expect("it was built").status.code();
    let numbers = "--max-messages 1 --value-deserializer org.apache.kafka.common.serialization.LongDeserializer";
    assert_eq!(status(numbers), Some(1));
    assert_eq!(status(&format!("{numbers} --reject-message-on-error")), Some(0));
    assert_eq!(status("--max-messages 1 --release"), Some(0));
    let rest = worker("--max-messages 2 --formatter-property print.delivery=true").output().expect("it was built");
    assert_eq!(String::from_utf8_lossy(&rest.stdout), "Delivery:2\tb\nDelivery:1\tc\n");
}

#[test]
fn the_console_and_ottla_group_count_waiting_locked_and_dead_records() {
    let (broker, http) = Broker::with_console("share-console", SETTINGS);
    let mut client = fill(&broker, "a\nb\nc\nd\ne\nf\n");
    broker.print(&words(&format!("{WORKER} --reject --max-messages 1")));
    let (mut consumer, mut held) = (ShareConsumer::new("workers", &["jobs"]).expect("random numbers"), Vec::new());
    wait_until(|| {
        let polled = consumer.poll(&mut client, 2, &mut |found, count| {
            held.push((found.offset, count));
            Acknowledgement::Accept
        });
        polled.expect("the broker answers");
        !held.is_empty()
    });
    assert_eq!(held, [(1, 1), (2, 1)]);

    let (group, list, topic) =
        (http.get("/api/groups/workers").ok(), http.get("/api/groups").ok(), http.get("/api/topics/jobs").ok());
    let tool: Value = serde_json::from_str(&broker.print(&words("group describe workers --output json"))).expect("JSON");
    for shown in [&group, &group["partitions"][0], &list["items"][0], &topic["groups"][0], &tool["partitions"][0]] {
        assert_eq!((counts(shown), &shown["lag"]), (json!([3, 2, 1]), &json!(5)), "{shown}");
    }
    assert_eq!(group["protocol"], "share");
    assert_eq!(group["members"][0]["assignment"], json!([{"topic": "jobs", "partitions": [0]}]));

    consumer.close(&mut client).expect("the broker answers");
    let group = http.get("/api/groups/workers").ok();
    assert_eq!((counts(&group), &group["state"]), (json!([3, 0, 1]), &json!("Empty")));
    let reset = http.post("/api/groups/workers/reset", &json!({"to": "earliest", "confirm": "workers"}));
    assert!(reset.text().contains("kafka-share-groups"), "{}", reset.text());
    assert!(broker.sentence(&words("group delete-offsets workers --topic jobs"), 1).contains("kafka-share-groups"));
}

#[test]
fn ottla_group_resets_a_share_group_without_members() {
    let broker = Broker::start_set("share-reset", SETTINGS);
    let mut client = fill(&broker, "a\nb\nc\nd\n");
    let work =
        |count: u8| broker.print(&words(&format!("{WORKER} --max-messages {count} --formatter-property print.delivery=true")));
    let reset = |options: &str| {
        let printed = broker.print(&words(&format!("group reset workers {options} --output json")));
        let report: Value = serde_json::from_str(&printed).expect("JSON");
        json!([report["offsets"][0]["now"], report["offsets"][0]["then"]])
    };
    work(3);
    assert_eq!(reset("--topic jobs --to-earliest"), json!([3, 0]));
    assert_eq!(reset("--all-topics --shift-by -2 --execute"), json!([3, 1]));
    assert_eq!(work(1), "Delivery:1\tb\n");
    assert_eq!(reset("--topic jobs:0 --to-offset 99 --execute"), json!([2, 4]));

    let mut consumer = ShareConsumer::new("workers", &["jobs"]).expect("random numbers");
    consumer.poll(&mut client, 1, &mut |_, _| Acknowledgement::Release).expect("the broker answers");
    let refusal = broker.sentence(&words("group reset workers --topic jobs --to-earliest --execute"), 1);
    assert!(refusal.contains("group workers has members (1)"), "{refusal}");
    assert_eq!(reset("--topic jobs --to-current"), json!([4, 4]));

    consumer.close(&mut client).expect("the broker answers");
    assert_eq!(reset("--topic jobs --to-earliest --execute"), json!([4, 0]));
    assert_eq!(work(1), "Delivery:1\ta\n");
}

#[test]
fn the_console_and_ottla_group_show_the_input_partitions_of_a_streams_group() {
    let (broker, http) = Broker::with_console("streams-console", SETTINGS);
    let mut client = fill(&broker, "a\n");
    let part = request::Subtopologies { subtopology_id: "0".into(), source_topics: vec!["jobs".into()], ..Default::default() };
    let join = StreamsGroupHeartbeatRequest {
        group_id: "app".into(),
        member_id: "one".into(),
        rebalance_timeout_ms: 60_000,
        topology: Some(request::Topology { epoch: 0, subtopologies: vec![part] }),
        active_tasks: Some(Vec::new()),
        standby_tasks: Some(Vec::new()),
        warmup_tasks: Some(Vec::new()),
        process_id: Some("process".into()),
        ..Default::default()
    };
    wait_until(|| {
        client.ask_coordinator("app", &join, Ok).expect("the broker answers").active_tasks.is_some_and(|tasks| !tasks.is_empty())
    });
    let (group, list) = (http.get("/api/groups/app").ok(), http.get("/api/groups").ok());
    for shown in [&group, &list["items"][0]] {
        assert_eq!(json!([shown["protocol"], shown["topics"], shown["is_partial"]]), json!(["streams", ["jobs"], false]));
    }
    assert_eq!(group["partitions"][0]["member"], "one");
    assert!(broker.print(&words("group describe app")).contains("jobs:0"));
    assert!(broker.print(&words("kafka-groups --list --streams")).contains("\napp "));
}
