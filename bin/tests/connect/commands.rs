//! The commands of `ottla connect`. `examples.rs` runs them against `ottla dev`.

use super::{Worker, eventually, sink, start, with, words};
use crate::broker::ottla;
use serde_json::{Value, json};

/// Checks the exit code and a part of what the command prints. Returns its standard output.
#[track_caller]
pub(super) fn run(worker: &Worker, command: &str, code: i32, part: &str) -> String {
    let server = &worker.api.0.address;
    let output = ottla().args(["connect", "--server", server]).args(words(command)).current_dir(&worker.files).output();
    let output = output.expect("it was built");
    let [printed, said] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).expect("text"));
    assert!(output.status.code() == Some(code) && format!("{printed}{said}").contains(part), "{printed}{said}");
    printed
}

#[test]
fn a_bad_record_stops_a_sink_then_becomes_a_dead_letter_and_is_replayed_once() {
    let (broker, worker) = start("connect-commands", &[]);
    let as_json =
        |command| serde_json::from_str::<Value>(&run(&worker, &format!("{command} --output json"), 0, "")).expect("JSON");
    broker.print(&words("topic create lines --partitions 1"));
    let strict = "value.converter=JsonConverter value.converter.schemas.enable=false";
    let tolerant = with(sink("lines", "out"), "name=out errors.tolerance=all errors.deadletterqueue.topic.name=dead");
    let properties = format!("\u{feff}name=out connector.class=FileStreamSink topics=lines file=out {strict}");
    worker.append("strict.properties", &properties.replace(' ', " \r\n"));
    worker.append("tolerant.json", &with(tolerant.clone(), strict).to_string());
    worker.append("repaired.json", &json!({ "name": "out", "config": tolerant }).to_string());
    worker.append("wrong.json", &with(tolerant, "fil=a").to_string());
    worker.append("broken.json", "{\n“name”: 1}");
    run(&worker, "validate strict.properties wrong.json", 1, "Did you mean file?");
    run(&worker, "create strict.properties broken.json", 1, "broken.json: this is not JSON");
    worker.append("typo.json", &with(sink("lnes", "out"), "name=out").to_string());
    run(&worker, "validate typo.json", 0, "lnes does not exist");
    worker.append("jdbc", "name=a\nconnector.class=io.confluent.connect.jdbc.JdbcSinkConnector");
    for command in ["validate jdbc", "create jdbc"] {
        run(&worker, command, 1, "Did you mean io.debezium.connector.jdbc.JdbcSinkConnector?");
    }
    for (file, text, cause) in [("a", "\n", "is empty"), ("b", "```json\n{}\n```", "code fence")] {
        worker.append(file, text);
        run(&worker, &format!("create {file}"), 1, cause);
    }
    run(&worker, "create strict.properties", 0, "Connector out runs.");

    broker.feed(&words("produce lines"), "1\nbad\n2\n");
    eventually("FAILED", || as_json("list")["connectors"][0]["state"].take());
    assert!(as_json("describe out")["notes"].to_string().contains("offset 1"));
    run(&worker, "update tolerant.json", 0, "runs");
    worker.await_commit(&broker, 3);
    assert_eq!(worker.read("out"), "1\n2\n");
    run(&worker, "replay out", 1, "0 of 1");
    run(&worker, "update repaired.json", 0, "runs");
    run(&worker, "replay out", 0, "1 of 1");
    run(&worker, "replay out", 0, "no new dead letters");
    run(&worker, "reset out", 1, "add --yes");
    assert_eq!(worker.read("out"), "1\n2\nbad\n");
    run(&worker, "reset out --yes", 0, "runs");
    worker.await_file("out", "1\n2\nbad\n1\nbad\n2\n");
    assert_eq!(as_json("plugins")["plugins"][0]["type"], "sink");
    run(&worker, "delete missing", 1, "not found");
}
