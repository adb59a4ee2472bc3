//! Tests consumer groups with `ottla consume` and `ottla group`: sharing partitions, resuming at committed offsets, lag, and
//! offset resets.

use crate::broker::{Broker, Process, free_port, ottla};
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::PathBuf;
use std::process::Stdio;
use std::time::{Duration, Instant};

/// Longer than a rebalance, and shorter than the 45 s after which a coordinator removes a silent member.
const PATIENCE: Duration = Duration::from_secs(30);

fn start(name: &str) -> Broker {
    let broker = Broker::start_set(name, "group.initial.rebalance.delay.ms=0");
    broker.print(&["topic", "create", "orders", "--partitions", "4"]);
    broker
}

/// Writes lines with these numbers, in batches that give some to all partitions.
fn produce(broker: &Broker, numbers: std::ops::Range<u32>) {
    let batch = (numbers.len() / 20).max(1).to_string();
    let lines: String = numbers.map(|number| format!("{number}\n")).collect();
    broker.feed(&["produce", "orders", "--batch", &batch], &lines);
}

/// A consumer in the group `billing` that writes to a file.
struct Consumer {
    process: Process,
    output: PathBuf,
}

impl Consumer {
    fn join(broker: &Broker, name: &str) -> Consumer {
        let output = broker.folder.join(name);
        let mut command = broker.command(&["consume", "orders", "--group", "billing"]);
        command.stdin(Stdio::null()).stdout(File::create(&output).expect("the temporary folder is writable"));
        Consumer { process: Process::start(&mut command), output }
    }

    fn lines(&self) -> Vec<u32> {
        let text = std::fs::read_to_string(&self.output).expect("a text");
        text.lines().map(|line| line.parse().expect("a number")).collect()
    }

    /// Ends it with SIGTERM; its exit code.
    fn leave(mut self) -> Option<i32> {
        self.process.stop();
        self.process.0.wait().expect("it ends").code()
    }
}

fn wait_until(what: &str, is_so: impl Fn() -> bool) {
    let start = Instant::now();
    while !is_so() {
        assert!(start.elapsed() < PATIENCE, "{what}: still not true");
        std::thread::sleep(Duration::from_millis(50));
    }
}

fn describe(broker: &Broker) -> Value {
    serde_json::from_str(&broker.print(&["group", "describe", "billing", "--output", "json"])).expect("JSON")
}

/// Numbers of one column, by partition.
fn column(described: &Value, section: &str, name: &str) -> Vec<i64> {
    let rows = described[section].as_array().expect("rows");
    rows.iter().map(|row| row[name].as_i64().unwrap_or(-1)).collect()
}

#[test]
fn consumers_of_a_group_share_the_partitions_and_take_over_when_one_leaves() {
    let broker = start("groups-share");
    produce(&broker, 0..100);
    let first = Consumer::join(&broker, "first");
    wait_until("the first member reads all", || first.lines().len() == 100);
    let second = Consumer::join(&broker, "second");
    let shares = || {
        let members = describe(&broker)["members"].as_array().expect("members").clone();
        let partitions = members.iter().map(|member| member["partitions"].as_str().unwrap_or("").to_owned());
        partitions.collect::<BTreeSet<String>>()
    };
    let halves = ["orders:0,1", "orders:2,3"].map(str::to_owned);
    wait_until("both members have partitions", || shares() == BTreeSet::from(halves.clone()));
    produce(&broker, 100..200);
    wait_until("both members read", || first.lines().len() + second.lines().len() == 200);
    assert!(!second.lines().is_empty(), "the second member read nothing");

    let by_second = second.lines();
    assert_eq!(second.leave(), Some(128 + 15));
    wait_until("the first member has all partitions again", || shares() == BTreeSet::from(["orders:0,1,2,3".to_owned()]));
    produce(&broker, 200..300);
    wait_until("the first member reads the rest", || first.lines().len() + by_second.len() == 300);
    let read: BTreeSet<u32> = first.lines().into_iter().chain(by_second).collect();
    assert_eq!(read, (0..300).collect(), "each record was read once: there are as many lines as records");
    assert_eq!(first.leave(), Some(128 + 15));
    assert_eq!(column(&describe(&broker), "partitions", "lag"), [0, 0, 0, 0]);
}

#[test]
fn a_killed_consumer_has_committed_only_what_it_printed() {
    let broker = start("groups-kill");
    produce(&broker, 0..200_000);
    let mut consumer = Consumer::join(&broker, "killed");
    let committed = || column(&describe(&broker), "partitions", "committed").iter().filter(|offset| **offset > 0).sum::<i64>();
    wait_until("it commits", || broker.tool(&["group", "describe", "billing"]).status.success() && committed() > 0);
    consumer.process.0.kill().expect("it runs");
    consumer.process.0.wait().expect("it ends");
    let printed = std::fs::read(&consumer.output).expect("it was made").iter().filter(|byte| **byte == b'\n').count();
    let committed = usize::try_from(committed()).expect("offsets begin at 0");
    assert!(committed <= printed, "{committed} records are committed, {printed} were printed");
}

#[test]
fn a_group_continues_at_its_committed_offsets_and_a_reset_moves_them() {
    let broker = start("groups-reset");
    produce(&broker, 0..20);
    let read = |more: &[&str]| {
        let words = [&["consume", "orders", "--group", "billing"], more].concat();
        let text = broker.print(&words);
        text.lines().map(|line| line.parse().expect("a number")).collect::<BTreeSet<u32>>()
    };
    let first = read(&["--max-messages", "7"]);
    let lag: i64 = column(&describe(&broker), "partitions", "lag").iter().sum();
    assert_eq!((first.len(), lag), (7, 13));
    let rest = read(&["--max-messages", "13", "--timeout-ms", "60000"]);
    assert_eq!((rest.len(), first.is_disjoint(&rest)), (13, true));
    assert_eq!(read(&["--timeout-ms", "300"]).len(), 0);

    let reset = ["group", "reset", "billing", "--topic", "orders", "--to-earliest", "--output", "json"];
    let planned: Value = serde_json::from_str(&broker.print(&reset)).expect("JSON");
    assert_eq!(column(&planned, "offsets", "read_again").iter().sum::<i64>(), 20);
    assert_eq!(read(&["--timeout-ms", "300"]).len(), 0, "without --execute, nothing changes");
    broker.print(&[&reset[..], &["--execute"]].concat());
    assert_eq!(column(&describe(&broker), "partitions", "committed"), [0, 0, 0, 0]);
    assert_eq!(read(&["--max-messages", "20"]), (0..20).collect());
    broker.print(&["group", "reset", "billing", "--topic", "orders:0", "--shift-by", "-2", "--execute"]);
    assert_eq!(column(&describe(&broker), "partitions", "lag"), [2, 0, 0, 0]);
    assert_eq!(read(&["--max-messages", "2", "--timeout-ms", "60000"]).len(), 2);
    assert_eq!(read(&["--timeout-ms", "300"]).len(), 0);
}

#[test]
fn a_group_with_members_is_not_changed() {
    let broker = start("groups-refuse");
    produce(&broker, 0..20);
    assert_eq!(broker.sentence(&["group", "describe", "billing"], 1), "error: group billing does not exist\n");
    let member = Consumer::join(&broker, "member");
    wait_until("it reads", || member.lines().len() == 20);
    let reset = ["group", "reset", "billing", "--all-topics", "--to-latest", "--execute"];
    assert_eq!(
        broker.sentence(&reset, 1),
        "error: group billing has members (1): stop its consumers first, then reset its offsets\n"
    );
    assert!(broker.sentence(&reset[..5], 0).starts_with("warning: group billing has members"), "a preview is possible");
    assert_eq!(
        broker.sentence(&["group", "delete", "billing"], 1),
        "error: group billing has members: stop its consumers first\n"
    );
    let delete_offsets = ["group", "delete-offsets", "billing", "--topic", "orders:0"];
    assert!(broker.sentence(&delete_offsets, 1).ends_with("a member of group billing reads the topic, stop it first\n"));
    assert_eq!(member.leave(), Some(128 + 15));
    assert_eq!(broker.sentence(&delete_offsets, 0), "Deleted the committed offsets of group billing in orders:0.\n");
    broker.print(&["group", "delete", "billing"]);
    assert_eq!(broker.sentence(&["group", "delete", "billing"], 1), "error: group billing does not exist\n");
}

#[test]
fn a_reader_that_closes_the_pipe_ends_the_membership() {
    let broker = start("groups-pipe");
    produce(&broker, 0..1000);
    let mut consumer =
        broker.command(&["consume", "orders", "--group", "billing"]).stdin(Stdio::null()).spawn().expect("it was built");
    drop(consumer.stdout.take());
    assert_eq!(consumer.wait().expect("it ends").code(), Some(0));
    assert_eq!(describe(&broker)["members"].as_array().map(Vec::len), Some(0));
}

#[test]
fn a_signal_ends_a_consumer_that_reaches_no_broker() {
    let nowhere = format!("127.0.0.1:{}", free_port());
    for tool in [["consume", "--topic"], ["kafka-console-consumer", "--topic"], ["kafka-console-consumer", "--include"]] {
        let mut command = ottla();
        command.args(tool).args(["orders", "--group", "billing", "--bootstrap-server", &nowhere]).stderr(Stdio::piped());
        let mut consumer = Process::start(&mut command);
        let mut errors = BufReader::new(consumer.0.stderr.take().expect("piped")).lines();
        assert!(errors.any(|line| line.expect("a text").contains("retrying")), "{tool:?}");
        let start = Instant::now();
        consumer.stop();
        consumer.0.wait().expect("it ends");
        // A tool that ignores the signal is ended after 5 s.
        assert!(start.elapsed() < Duration::from_secs(5), "{tool:?}");
    }
}

#[test]
fn a_reset_warns_of_a_group_that_does_not_exist() {
    let broker = start("groups-misspelt");
    let all = ["group", "reset", "biling", "--all-topics", "--to-earliest", "--execute"];
    assert_eq!(broker.sentence(&all, 1), "error: group biling does not exist\n");
    let reset = ["group", "reset", "biling", "--topic", "orders", "--to-earliest", "--execute"];
    assert!(broker.sentence(&reset, 0).contains("warning: group biling does not exist"));
    assert!(!broker.sentence(&reset, 0).contains("warning"), "the first reset created the group");
}

#[test]
fn commands_warn_of_offsets_that_the_log_does_not_have() {
    let broker = start("groups-outside");
    broker.feed(&["produce", "orders", "--partition", "0"], "a\nb\nc\n");
    let reset = |offset| ["group", "reset", "billing", "--topic", "orders:0", "--to-offset", offset, "--execute"];
    assert!(broker.sentence(&reset("9"), 0).contains("partition 0 of topic orders has no offset 9; the nearest is 3"));
    broker.print(&reset("1"));
    let file = broker.folder.join("delete.json");
    std::fs::write(&file, r#"{"version":1,"partitions":[{"topic":"orders","partition":0,"offset":3}]}"#).expect("writable");
    broker.print(&["kafka-delete-records", "--offset-json-file", file.to_str().expect("UTF-8")]);
    assert!(
        broker.sentence(&["group", "describe", "billing"], 0).starts_with("warning: 2 records of partition 0 of topic orders")
    );
}
