//! Tests Ottla's commands for transactions. For example, an operator finds and aborts an open transaction that blocks consumers
//! with `read_committed`.

use crate::broker::{Broker, Process, ottla};
use crate::client::Client;
use crate::tls::logs;
use ottla_core::protocol::messages::produce::{ProduceRequest, request};
use ottla_core::record::BatchBuilder;
use serde_json::Value;
use std::io::Write;
use std::process::Stdio;
use std::time::{Duration, Instant};

/// Longer than anything here takes.
const PATIENCE: Duration = Duration::from_secs(30);

/// The columns of `billing`, as `ottla txn describe` prints them.
fn described(broker: &Broker) -> Option<Value> {
    let output = broker.tool(&["txn", "describe", "billing", "--output", "json"]);
    let printed: Value = serde_json::from_slice(&output.stdout).ok()?;
    printed["transactions"].get(0).cloned()
}

fn state(broker: &Broker) -> String {
    described(broker).and_then(|row| Some(row["state"].as_str()?.to_owned())).unwrap_or_default()
}

fn wait_for(broker: &Broker, expected: &str) {
    let start = Instant::now();
    while state(broker) != expected {
        assert!(start.elapsed() < PATIENCE, "the state is {:?}, and not {expected}", state(broker));
        std::thread::sleep(Duration::from_millis(50));
    }
}

fn kafka_transactions(broker: &Broker, words: &[&str]) -> String {
    let output = ottla().args(["kafka-transactions", "--bootstrap-server", &broker.address]).args(words).output();
    let output = output.expect("the program was built for this test");
    assert!(output.status.success(), "{words:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).expect("tools print UTF-8")
}

/// A broker, and a producer that has written one record in a transaction and waits for input.
fn open_transaction(name: &str) -> (Broker, Process) {
    let broker = Broker::start(name);
    broker.print(&["topic", "create", "orders", "--partitions", "1"]);
    let mut command = broker.command(&["produce", "orders", "--transactional-id", "billing", "--batch", "1"]);
    let mut producer = Process::start(command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()));
    let input = producer.0.stdin.as_mut().expect("it was piped");
    input.write_all(b"one\n").expect("the producer reads");
    wait_for(&broker, "Ongoing");
    // The coordinator knows the transaction before the partition has its record.
    broker.print(&["consume", "orders", "--isolation", "read_uncommitted", "--max-messages", "1", "--timeout-ms", "60000"]);
    (broker, producer)
}

#[test]
fn a_producer_that_is_stopped_aborts_its_transaction() {
    let (broker, mut producer) = open_transaction("transactions-stop");
    producer.stop();
    assert_eq!(producer.0.wait().expect("it ends").code(), Some(143));
    assert_ne!(state(&broker), "Ongoing");
}

#[test]
fn the_log_reports_a_transaction_that_an_operator_aborts() {
    let (broker, _producer) = open_transaction("transactions-force");
    kafka_transactions(&broker, &["forceTerminateTransaction", "--transactionalId", "billing"]);
    wait_for(&broker, "Empty");
    logs(&broker, "aborted the transaction of billing: ");
}

#[test]
fn an_operator_aborts_a_transaction_that_keeps_consumers_waiting() {
    let (broker, _producer) = open_transaction("transactions");
    let listed = kafka_transactions(&broker, &["list"]);
    assert!(listed.lines().any(|line| line.starts_with("billing") && line.contains("Ongoing")), "{listed}");
    let producers = kafka_transactions(&broker, &["describe-producers", "--topic", "orders", "--partition", "0"]);
    assert!(producers.lines().nth(1).is_some_and(|line| line.trim_end().ends_with('0')), "{producers}");
    let hanging = kafka_transactions(&broker, &["find-hanging", "--topic", "orders", "--max-transaction-timeout", "0"]);
    assert_eq!(hanging.lines().count(), 1, "the coordinator knows it: {hanging}");

    broker.print(&["txn", "abort", "billing"]);
    wait_for(&broker, "Empty");
    let consumed =
        broker.print(&["consume", "orders", "--from-beginning", "--isolation", "read_committed", "--timeout-ms", "1000"]);
    assert_eq!(consumed, "");
    let again = broker.tool(&["txn", "abort", "billing"]);
    assert_eq!(String::from_utf8_lossy(&again.stderr), "Transactional id billing has no open transaction.\n");
    let absent = broker.tool(&["txn", "describe", "absent"]);
    assert_eq!(String::from_utf8_lossy(&absent.stderr), "error: transactional id absent does not exist\n");
}

/// Without verification, an old client can open a transaction that no coordinator knows.
#[test]
fn an_operator_finds_and_aborts_a_hanging_transaction() {
    let broker = Broker::start_set("transactions-hanging", "transaction.partition.verification.enable=false\n");
    broker.print(&["topic", "create", "orders", "--partitions", "1"]);
    broker.feed(&["produce", "orders"], "before\n");
    let mut batch = BatchBuilder::new().in_transaction(7_000, 0, 0);
    batch.push(1_700_000_000_000, None, Some(b"hanging"));
    let partition_data = vec![request::PartitionData { index: 0, records: Some(batch.build().freeze().into()) }];
    let topic_data = vec![request::TopicData { name: "orders".into(), partition_data, ..Default::default() }];
    let produce = ProduceRequest { transactional_id: Some("billing".into()), acks: -1, timeout_ms: 30_000, topic_data };
    assert_eq!(Client::connect(&broker).ask(&produce, 9).responses[0].partition_responses[0].error_code, 0);

    let find = || kafka_transactions(&broker, &["find-hanging", "--topic", "orders"]);
    let found = find();
    let row: Vec<&str> = found.lines().skip(1).flat_map(str::split_whitespace).take(6).collect();
    assert_eq!(row, ["orders", "0", "7000", "0", "-1", "1"], "{found}");
    kafka_transactions(&broker, &["abort", "--topic", "orders", "--partition", "0", "--start-offset", "1"]);
    assert_eq!(find().lines().count(), 1, "only the heading is left");
}
