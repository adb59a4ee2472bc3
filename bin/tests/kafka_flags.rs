//! Tests that Ottla's own commands also accept the flags of Kafka's command line tools, such as `--topic`.

use crate::broker::{Broker, ottla};
use std::process::{Output, Stdio};

/// Runs the program with exactly these words.
fn run(words: &[&str]) -> Output {
    ottla().args(words).stdin(Stdio::null()).output().expect("the program was built for this test")
}

fn print(words: &[&str]) -> String {
    let output = run(words);
    assert!(output.status.success(), "{words:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).expect("tools print UTF-8")
}

#[test]
fn topics_are_created_written_and_read_as_with_kafkas_tools() {
    let broker = Broker::start("kafka-flags");
    let at = broker.address.as_str();
    print(&["topic", "create", "--bootstrap-server", at, "--topic", "t", "--partitions", "3", "--replication-factor", "1"]);
    // The broker's helper adds `--bootstrap`, our own spelling of the same option.
    broker.feed(&["produce", "--topic", "t", "--partition", "0"], "a\nb\nc\nd\n");
    let read = ["consume", "--bootstrap-server", at, "--topic", "t", "--from-beginning", "--max-messages", "3"];
    assert_eq!(print(&read), "a\nb\nc\n");
    let from_offset =
        ["consume", "--bootstrap-server", at, "--topic", "t", "--partition", "0", "--offset", "3", "--max-messages", "1"];
    assert_eq!(print(&from_offset), "d\n");
    assert!(print(&["topic", "describe", "--bootstrap-server", at, "--topic", "t"]).contains("\nt      2          1 "));
    print(&["topic", "--create", "--topic", "u", "--bootstrap-server", at]);
    print(&["topic", "--alter", "--topic", "u", "--partitions", "4", "--bootstrap-server", at]);
    assert!(print(&["topic", "--describe", "--topic", "u", "--bootstrap-server", at]).contains("\nu      3 "));
    print(&["config", "set", "--bootstrap-server", at, "--topic", "u", "retention.ms=1000000"]);
    print(&["topic", "--create", "--if-not-exists", "--topic", "u", "--bootstrap-server", at]);
    assert_eq!(run(&["topic", "--create", "--topic", "u", "--bootstrap-server", at]).status.code(), Some(1));
    print(&["topic", "--delete", "--topic", "u", "--bootstrap-server", at]);
    print(&["topic", "--delete", "--if-exists", "--topic", "u", "--bootstrap-server", at]);
    assert_eq!(run(&["topic", "--delete", "--topic", "u", "--bootstrap-server", at]).status.code(), Some(1));
    assert_eq!(print(&["topic", "--list", "--bootstrap-server", at]).lines().count(), 2);
    print(&["cluster", "status", "--bootstrap-server", at]);
    print(&["doctor", "connect", "--bootstrap-server", at]);
}

#[test]
fn flags_that_only_kafkas_tools_know_are_answered_with_advice() {
    let cases: [(&[&str], &str); 5] = [
        (&["consume", "t", "--consumer-group", "g"], "--consumer-group is unknown: use --group"),
        (&["groups", "list"], "groups is unknown: use `ottla group`"),
        (&["consume", "t", "--property", "print.key=true"], "--property is unknown: use --key-separator TEXT"),
        (&["produce", "t", "--broker-list", "h:1"], "--broker-list is unknown: use --bootstrap-server"),
        (&["config", "--describe", "--entity-type", "topics"], "--describe is unknown: `ottla config get --topic NAME`"),
    ];
    for (words, sentence) in cases {
        let output = run(words);
        let error = String::from_utf8(output.stderr).expect("tools print UTF-8");
        assert_eq!(output.status.code(), Some(2), "{words:?}");
        assert!(error.starts_with(&format!("error: {sentence}")) && error.lines().count() == 1, "{words:?}: {error}");
    }
}

#[test]
fn an_address_without_a_port_is_refused_at_once() {
    let output = run(&["topic", "list", "--bootstrap-server", "127.0.0.1"]);
    assert_eq!(output.status.code(), Some(2));
    assert!(String::from_utf8_lossy(&output.stderr).contains("is not of the form host:port"));
}

#[test]
fn contradictions_are_one_sentence_and_exit_code_2() {
    let cases: [(&[&str], &str); 4] = [
        (&["topic", "create", "a", "--topic", "b"], "the argument '[TOPIC]' cannot be used with '--topic <TOPIC>'"),
        (&["consume", "a", "--topic", "b"], "the argument '[TOPIC]' cannot be used with '--topic <TOPIC>'"),
        (
            &["consume", "a", "--from-beginning", "--offset", "5"],
            "the argument '--from-beginning' cannot be used with '--from <FROM>'",
        ),
        (&["produce", "--topic", "a", "--topic", "b"], "the argument '--topic <TOPIC>' cannot be used multiple times"),
    ];
    for (words, sentence) in cases {
        let output = run(words);
        let error = String::from_utf8(output.stderr).expect("tools print UTF-8");
        assert_eq!(
            (output.status.code(), error.lines().next()),
            (Some(2), Some(format!("error: {sentence}").as_str())),
            "{words:?}"
        );
    }
}
