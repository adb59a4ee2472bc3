//! Tests that the command line tools write in transactions, and that consumers see all records of a transaction or none.

use crate::broker::Broker;
use std::io::Write;
use std::process::Stdio;

/// All records that a consumer with this isolation level gets.
fn consumed(broker: &Broker, isolation: &str) -> String {
    broker.print(&["consume", "orders", "--isolation", isolation, "--timeout-ms", "1000"])
}

/// Waits for so many committed records. The broker confirms a commit before it has written the markers.
fn await_committed(broker: &Broker, count: &str) {
    broker.print(&["consume", "orders", "--isolation", "read_committed", "--max-messages", count, "--timeout-ms", "60000"]);
}

#[test]
fn consumers_see_all_lines_of_an_import_or_none() {
    let broker = Broker::start("transactions-import");
    broker.print(&["topic", "create", "orders", "--partitions", "1"]);
    let import = ["produce", "orders", "--transactional-id", "import", "--batch", "1"];
    let mut child = broker.command(&import).stdin(Stdio::piped()).spawn().expect("the program was built for this test");
    let too_large = "x".repeat(2 << 20);
    write!(child.stdin.take().expect("piped"), "a\nb\n{too_large}\n").expect("the tool reads its input");
    assert!(!child.wait_with_output().expect("the tool ends").status.success());
    assert_eq!(consumed(&broker, "read_uncommitted"), "a\nb\n");
    assert_eq!(consumed(&broker, "read_committed"), "");
    broker.feed(&[&import[..], &["--transaction-records", "2"]].concat(), "c\nd\ne\n");
    await_committed(&broker, "3");
    assert_eq!(consumed(&broker, "read_committed"), "c\nd\ne\n");
}

#[test]
fn the_performance_test_writes_in_transactions() {
    let broker = Broker::start("transactions-perf");
    let at = broker.address.as_str();
    let mut words = vec!["kafka-producer-perf-test", "--bootstrap-server", at, "--topic", "orders", "--num-records", "500"];
    words.extend(["--record-size", "1000", "--throughput", "-1", "--transaction-duration-ms", "1"]);
    let output = crate::broker::ottla().args(words).output().expect("the program was built for this test");
    let printed = String::from_utf8(output.stdout).expect("tools print UTF-8");
    // A slow machine also prints the rates so far.
    let total = printed.lines().last().unwrap_or_default();
    assert!(total.starts_with("500 records sent, "), "{printed}{}", String::from_utf8_lossy(&output.stderr));
    await_committed(&broker, "500");
    let read = broker.print(&["consume", "orders", "--isolation", "read_committed", "--timeout-ms", "1000"]);
    assert_eq!(read.lines().count(), 500);
}
