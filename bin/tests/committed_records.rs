//! Tests that the command line tools write in transactions, and that consumers see all records of a transaction or none.

use crate::broker::Broker;
use crate::tls::eventually;
use std::io::Write;
use std::process::Stdio;

/// A consumer with this isolation level gets these records and no others.
#[track_caller]
fn expect(broker: &Broker, isolation: &str, expected: &str) {
    assert_eq!(consumed(broker, isolation, expected.lines().count()), expected);
}

/// All records that such a consumer gets, once it gets so many. The broker confirms a commit before it has written the markers.
fn consumed(broker: &Broker, isolation: &str, count: usize) -> String {
    let mut read = String::new();
    let has_enough = || {
        read = broker.print(&["consume", "orders", "--isolation", isolation, "--timeout-ms", "1000"]);
        read.lines().count() >= count
    };
    eventually(|| format!("a consumer gets fewer than {count} records"), has_enough);
    read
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
    expect(&broker, "read_uncommitted", "a\nb\n");
    expect(&broker, "read_committed", "");
    broker.feed(&[&import[..], &["--transaction-records", "2"]].concat(), "c\nd\ne\n");
    expect(&broker, "read_committed", "c\nd\ne\n");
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
    assert_eq!(consumed(&broker, "read_committed", 500).lines().count(), 500);
}
