//! The life of a connector, wrong requests and settings, and the limits.

use super::{COMMAND_TOPIC, Worker, broker, eventually, refused, sink, source, start, with, words};
use ottla_connect_server::limits::*;
use serde_json::{Value, json};

#[test]
fn a_connector_pauses_moves_and_keeps_its_offsets_after_a_deletion() {
    let (_broker, worker) = start("connect-life", &[]);
    let (api, odd) = (&worker.api, "Z%C3%BCrich%20a%2Fb");
    worker.append("in", "one\ntwo\n");
    api.create(odd, &source("in", "lines"));
    refused(&api.post("/connectors", &json!({ "name": "Zürich a/b", "config": source("in", "x") })), 409, "already exists");
    eventually(json!({ "Zürich a/b": { "topics": ["lines"] } }), || api.ask("GET", &format!("{odd}/topics")).ok());
    api.create("out", &sink("lines", "out"));
    worker.await_file("out", "one\ntwo\n");

    assert_eq!(api.ask("PUT", "out/pause").status, 202);
    assert_eq!(api.ask("DELETE", odd).status, 204);
    refused(&api.ask("GET", odd), 404, "not found");
    worker.append("in", "three\n");
    api.create(odd, &source("in", "lines"));
    eventually(Some(1), || api.metric("records_out_total", "Zürich a/b"));
    let offsets = |next| json!({ "offsets": [{ "partition": { "kafka_topic": "lines", "kafka_partition": 0 }, "offset": { "kafka_offset": next } }] });
    refused(&api.patch("/connectors/out/offsets", &offsets(1)), 400, "ottla connect stop out");
    assert_eq!(api.ask("PUT", "out/stop").status, 204);
    eventually(true, || api.metric("lag", "out") > Some(0));
    assert_eq!(worker.read("out"), "one\ntwo\n");

    api.patch("/connectors/out/offsets", &offsets(1)).ok();
    assert_eq!(api.ask("GET", "out/offsets").ok(), offsets(1));
    api.patch("/connectors/out/config", &json!({ "file": "other" })).ok();
    assert_eq!(api.ask("GET", "out/status").ok()["connector"]["state"], "STOPPED");
    assert_eq!(api.ask("PUT", "out/resume").status, 202);
    worker.await_file("other", "two\nthree\n");
    refused(&api.put("out", &source("in", "lines")), 400, "connector.class can't change");
}

#[test]
fn a_wrong_request_names_the_remedy_and_creates_nothing() {
    let (broker, worker) = start("connect-wrong", &[]);
    let api = &worker.api;
    for (settings, remedy) in [
        ("connector.class=io.example.Mongo", "run Apache's workers"),
        ("topik=a", "Did you mean topic?"),
        ("topic=a/b", "topic"),
        ("tasks.max=none", "whole number"),
        ("name=other", "differs from"),
        ("producer.override.bootstrap.servers=127.0.0.1:1", "producer.override.bootstrap.servers"),
        ("topic=_schemas", "is internal"),
    ] {
        refused(&api.put("a", &with(source("in", "lines"), settings)), 400, remedy);
    }
    refused(&api.put("a", &sink(COMMAND_TOPIC, "out")), 400, "is internal");
    refused(&api.put("a", &json!({ "config": source("in", "lines") })), 400, "only the settings");
    refused(&api.post("/connectors", &source("in", "lines")), 400, "must have the form");
    refused(&api.send("POST", "/connectors", b"{\"name\""), 400, "not JSON");
    for name in ["a%0Ab", &"a".repeat(WORKER_NAME_BYTES_MAX + 1)] {
        refused(&api.put(name, &source("in", "lines")), 400, "without control characters");
    }
    refused(&api.put("a", &Value::from_iter((0..WORKER_SETTINGS_MAX).map(|key| (key.to_string(), "")))), 413, "at most");
    refused(&api.put("a", &json!({ "file": "a".repeat(WORKER_BODY_BYTES_MAX) })), 413, "");
    refused(&api.ask("GET", "a/pause"), 405, "PUT");
    refused(&api.0.with("Origin", "http://page.test").get("/connectors"), 403, "web page");

    let valid = with(sink("lines", "out"), "name=a errors.tolerance=all errors.deadletterqueue.topic.name=dead");
    let answer = api.send("PUT", "/connector-plugins/FileStreamSink/config/validate", format!("\u{feff}{valid}").as_bytes());
    assert_eq!(answer.ok()["error_count"], 0);
    let topics = broker.print(&words("topic list"));
    assert!(["connect", "lines", "dead"].iter().all(|name| !topics.contains(name)), "{topics}");
    assert_eq!((api.get("/connectors").ok(), worker.files.read_dir().expect("a folder").count()), (json!([]), 0));
}

#[test]
fn a_worker_with_a_wrong_or_unsafe_setting_does_not_start() {
    let broker = broker("connect-settings");
    for (setting, remedy) in [
        ("listeners=http://0.0.0.0:0", "CONNECT_OTTLA_ALLOW_ANONYMOUS"),
        ("rest.extension.classes=BasicAuth", "authentication.method=BASIC"),
        ("key.converter=ProtobufConverter", "not built in"),
        ("ottla.allowed.paths=missing", "no folder"),
        ("ottla.password.secret=short", "at least 32"),
        ("ottla.password.secret.file=missing", "both set"),
        ("rest.advertised.host.name=http://a", "without a scheme"),
        (&format!("group.id={}", "a".repeat(WORKER_GROUP_CHARS_MAX + 1)), "must have 1 to"),
    ] {
        let output = Worker::command(&broker, &["--stop-with-parent", "--set", setting]).output().expect("it was built");
        assert!(!output.status.success() && String::from_utf8_lossy(&output.stderr).contains(remedy), "{output:?}");
    }
}

/// The connectors come through the command topic, because a request would need their database.
#[test]
fn other_connectors_keep_their_slots_and_their_number_has_a_limit() {
    let broker = broker("connect-others");
    let database =
        format!("database.hostname=127.0.0.1 database.port={} database.user=a database.dbname=a", crate::broker::free_port());
    let shop = with(json!({ "connector.class": "PostgresConnector", "plugin.name": "pgoutput", "topic.prefix": "a" }), &database);
    let entries = (0..WORKER_CONNECTORS_MAX).map(|number| {
        let config = if number == 0 { shop.clone() } else { json!({}) };
        let definition = json!({ "name": number.to_string(), "config": config, "reads": [], "writes": [] });
        format!("ottla-connect/1|{}\n", json!({ "connector": { "state": "PAUSED", "definition": definition } }))
    });
    broker.print(&["topic", "create", COMMAND_TOPIC, "--partitions", "1"]);
    broker.feed(&["produce", COMMAND_TOPIC, "--key-separator", "|"], &String::from_iter(entries));
    let worker = Worker::start(&broker, &[super::TRUSTING]);
    refused(&worker.api.put("twin", &with(shop.clone(), "slot.name=debezium")), 400, "Another connector has this slot");
    refused(&worker.api.put("0", &shop), 400, "can't be reached");
    refused(&worker.api.put("in", &source("in", "a")), 400, "another group.id");
    assert_eq!(worker.api.ask("DELETE", "0").status, 204);
    worker.api.create("in", &source("in", "a"));
}

#[test]
fn wrong_settings_for_new_topics_create_nothing() {
    let (broker, worker) = start("connect-shapes", &[]);
    let shaped = |setting: &str| with(source("in", "a"), &format!("topic.creation.default.{setting}"));
    for (setting, part) in [("retenton.ms=1", "retenton.ms"), ("replication.factor=3", "refuse"), ("ottla.import=a", "Remove")] {
        refused(&worker.api.put("a", &shaped(setting)), 400, part);
    }
    let letters = "errors.tolerance=all errors.deadletterqueue.topic.name=b errors.deadletterqueue.topic.replication.factor=3";
    refused(&worker.api.put("a", &with(sink("a", "out"), letters)), 400, "topic.replication.factor");
    assert!(!broker.print(&["topic", "list"]).contains("_ottla-connect"));
    worker.api.create("a", &shaped("retention.ms=60000"));
}
