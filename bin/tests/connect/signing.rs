//! The signatures of the command topic's entries.

use super::{COMMAND_TOPIC, TRUSTING, Worker, await_entry, eventually, expect_lines, source, start, words};
use crate::broker::{Broker, Process, free_port};
use serde_json::json;
use std::io::{BufRead, BufReader};

/// The committed records as `KEY|VALUE`, before the first one that deletes a connector.
fn history(broker: &Broker, topic: &str) -> Vec<String> {
    let command = format!("consume {topic} --isolation read_committed --timeout-ms 90000 --output json");
    let mut consumer = Process::start(&mut broker.command(&words(&command)));
    let lines = BufReader::new(consumer.0.stdout.take().expect("piped")).lines().map_while(Result::ok);
    let records = lines.map(|line| {
        let record: serde_json::Value = serde_json::from_str(&line).expect("JSON");
        ["key", "value"].map(|part| record[part].as_str().expect("text")).join("|")
    });
    records.take_while(|record| !record.contains(r#"|{"deleted""#)).collect()
}

fn produce(broker: &Broker, topic: &str, records: &[String]) {
    broker.feed(&["produce", topic, "--key-separator", "|"], &(records.join("\n") + "\n"));
}

#[test]
fn forged_changed_and_repeated_entries_have_no_effect() {
    let (broker, mut first) = start("connect-forged", &[]);
    first.api.create("gone", &source("in", "lines"));
    first.api.ask("DELETE", "gone");
    let mut records = history(&broker, COMMAND_TOPIC);
    let (last, url) = (records.last().expect("the connector").clone(), format!("http://127.0.0.1:{}", free_port()));
    let (key, takeover) = (last.split('|').next().expect("a key"), json!({ "takeover": { "term": "t", "url": url } }));
    records.extend([last.clone(), last.replace("gone", "changed"), last.replace(key, "ottla-connect/1")]);
    records.extend([key, "ottla-connect/1", "ottla-connect/1 a b", "ottla-connect/2"].map(|key| format!("{key}|{takeover}")));
    produce(&broker, COMMAND_TOPIC, &records);

    // Both workers have read all those records when this change has taken effect.
    let mut second = Worker::start(&broker, &[]);
    second.api.create("kept", &source("in", "lines"));
    assert_eq!(first.api.get("/connectors").ok(), json!(["kept"]));
    first.stop();
    assert_eq!(second.api.get("/connectors").ok(), json!(["kept"]));
    let log = second.stop();
    assert!(log.matches("no valid signature").count() >= 2 * records.len() && !log.contains(&url), "{log}");
}

#[test]
fn entries_count_only_in_their_group() {
    let (broker, first) = start("connect-copied", &[]);
    first.api.create("a", &source("in", "lines"));
    first.api.ask("DELETE", "a");
    let (records, other) = (history(&broker, COMMAND_TOPIC), "_ottla-connect-other-commands");
    broker.print(&["topic", "create", other, "--partitions", "1"]);
    produce(&broker, other, &records);
    assert_eq!(Worker::start(&broker, &["--group-id=other"]).api.get("/connectors").ok(), json!([]));
}

#[test]
fn unsigned_entries_count_only_on_request_and_before_the_first_signature() {
    let (broker, mut first) = start("connect-unsigned", &["--set=ottla.password.secret="]);
    first.api.create("old", &source("in", "lines"));
    first.stop();
    Worker::start(&broker, &[]).await_log("add the word `none`");
    let worker = Worker::start(&broker, &[TRUSTING]);
    eventually("active", || worker.api.role());
    let entry = await_entry(&broker, r#"{"connector":"#).to_string().replace(r#""old""#, r#""forged""#);
    produce(&broker, COMMAND_TOPIC, &[format!("ottla-connect/1|{entry}")]);
    worker.api.create("new", &source("other", "lines"));
    assert_eq!(worker.api.get("/connectors").ok(), json!(["new", "old"]));
}

#[test]
fn logins_need_a_secret() {
    let login = ottla_client::scram_login("worker", "password", "SCRAM-SHA-512");
    let broker = super::broker("connect-secretless");
    let file = broker.folder.join("worker.properties");
    std::fs::write(&file, format!("{login}security.protocol=SASL_PLAINTEXT\nauthentication.method=BASIC\n")).expect("writable");
    let output =
        Worker::command(&broker, &["--stop-with-parent", "--set=ottla.password.secret="]).arg(file).output().expect("it starts");
    assert!(!output.status.success() && String::from_utf8_lossy(&output.stderr).contains("logins needs a secret"), "{output:?}");
}

#[test]
fn a_connector_keeps_its_position_although_the_secret_is_lost() {
    let (broker, mut first) = start("connect-lost-secret", &[]);
    first.append("in", "1\n");
    first.api.create("a", &source("in", "lines"));
    expect_lines(&broker, "1\n");
    first.stop();
    super::takeover::delete_topic(&broker, COMMAND_TOPIC);
    let second = Worker::start(&broker, &[&format!("--set=ottla.password.secret={}", "n".repeat(32))]);
    second.append("in", "2\n");
    second.api.create("a", &source("in", "lines"));
    expect_lines(&broker, "1\n2\n");
}
