//! Ottla's own topics, groups and transactional ids in lists, advice and commands.

use crate::broker::Broker;
use crate::sql::{QUICK_GROUPS, Server};
use serde_json::{Value, json};
use std::fmt::Debug;

const COMMAND_TOPIC: &str = "_ottla-sql-default_-commands";
const STATEMENTS: &str =
    "CREATE STREAM taps (gate STRING KEY, fare INT) WITH (KAFKA_TOPIC='taps', VALUE_FORMAT='JSON', PARTITIONS=1);
    CREATE TABLE totals AS SELECT gate, SUM(fare) AS fares FROM taps GROUP BY gate;
    INSERT INTO taps VALUES ('north', 1);";

fn eventually<T: PartialEq + Debug>(expected: T, look: impl Fn() -> T) {
    crate::tls::eventually(|| format!("expected {expected:?}, found {:?}", look()), || look() == expected);
}

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

/// The names in a list that are internal, and the others.
fn sorted(rows: &Value, name: &str, flag: &str) -> (Vec<String>, Vec<String>) {
    let rows = rows.as_array().expect("a list");
    let names = |is_internal: bool| {
        rows.iter().filter(|row| row[flag] == is_internal).map(|row| row[name].as_str().expect("a name").to_owned()).collect()
    };
    (names(true), names(false))
}

#[test]
fn all_that_ottla_makes_for_itself_is_marked_and_guarded_and_gets_no_advice() {
    let (broker, console) = Broker::with_console("sql-internal", QUICK_GROUPS);
    let server = Server::start(&broker, "first", &[]);
    server.api.run(STATEMENTS);
    broker.print(&words("topic create _schemas --config cleanup.policy=compact"));
    broker.print(&words("config set --topic taps retention.ms=-1"));
    broker.print(&words("group reset mine --topic taps --to-earliest --execute"));
    let list = |noun, title: &str, name| {
        let listed: Value = serde_json::from_str(&broker.print(&[noun, "list", "--output", "json"])).expect("JSON");
        sorted(&listed[title], name, "internal")
    };
    eventually(2, || list("group", "groups", "group").0.len());

    // The user has chosen only these names.
    let (topics, groups) = (list("topic", "topics", "topic"), list("group", "groups", "group"));
    assert_eq!(json!([topics.1, groups.1]), json!([["TOTALS", "taps"], ["mine"]]));
    assert!(topics.0.len() >= 5, "{topics:?}");
    let ids = list("txn", "transactions", "transactional_id");
    assert!(ids.0.len() >= 2 && ids.1.is_empty(), "{ids:?}");
    assert!(broker.print(&words("topic list")).contains("  INTERNAL\n"));
    assert_eq!(broker.print(&words("kafka-topics --list --exclude-internal")), "TOTALS\ntaps\n");
    assert_eq!(server.api.run("SHOW TOPICS;")["topics"].as_array().map(Vec::len), Some(2));
    for (path, all) in [("/api/topics", &topics), ("/api/groups", &groups)] {
        eventually(all.clone(), || sorted(&console.get(path).ok()["items"], "name", "is_internal"));
        assert_eq!(console.get(&format!("{path}?internal=false")).ok()["total"], all.1.len());
    }
    let advised =
        || Value::from_iter(console.get("/api/cluster").ok()["advice"].as_array().unwrap().iter().map(|it| it["names"].clone()));
    eventually(json!([["TOTALS", "taps"], ["taps"], ["mine"]]), advised);

    let is_refused = |line: String| {
        let output = broker.tool(&words(&line));
        let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        assert!(said.contains("is internal: it has") && said.contains("--force"), "{line}: {said}");
    };
    let is_refused_by_console = |method, path: String, body: Value| {
        let answer = console.send(method, &path, body.to_string().as_bytes());
        assert!(answer.status == 400 && answer.text().contains("is internal"), "{path}: {}", answer.text());
    };
    let file = broker.folder.join("offsets.json");
    for name in topics.0.iter().filter(|name| !name.contains("processing-log")) {
        std::fs::write(&file, json!({ "partitions": [{ "topic": name, "partition": 0, "offset": -1 }] }).to_string()).unwrap();
        for line in [
            "topic delete NAME",
            "topic delete-records NAME --partition 0 --all",
            "topic create-partitions NAME --partitions 60",
            "config set --topic NAME retention.ms=1",
            "config delete --topic NAME cleanup.policy",
            "kafka-topics --delete --topic NAME",
            "kafka-configs --alter --topic NAME --add-config retention.bytes=1",
            &format!("kafka-delete-records --offset-json-file {}", file.display()),
        ] {
            is_refused(line.replace("NAME", name));
        }
        is_refused_by_console("DELETE", format!("/api/topics/{name}"), json!({ "confirm": name }));
        is_refused_by_console("POST", format!("/api/topics/{name}/partitions"), json!({ "partitions": 60 }));
        is_refused_by_console("PATCH", format!("/api/topics/{name}/settings"), json!({ "settings": { "retention.ms": 1 } }));
    }
    for name in &groups.0 {
        for line in [
            "group delete NAME",
            "group delete-offsets NAME --topic taps",
            "group reset NAME --topic taps --to-earliest --execute",
            "kafka-consumer-groups --delete --group NAME",
            "kafka-consumer-groups --delete-offsets --group NAME --topic taps",
            "kafka-consumer-groups --reset-offsets --group NAME --topic taps --to-earliest --execute",
        ] {
            is_refused(line.replace("NAME", name));
        }
        is_refused_by_console("DELETE", format!("/api/groups/{name}"), json!({ "confirm": name }));
        is_refused_by_console("POST", format!("/api/groups/{name}/reset"), json!({ "confirm": name, "to": "earliest" }));
    }
    let export = || {
        broker.print(&words("kafka-consumer-groups --reset-offsets --all-groups --all-topics --to-current --dry-run --export"))
    };
    eventually(true, || export().contains("CTAS_TOTALS") && !export().contains("is internal"));

    broker.print(&["config", "set", "--topic", COMMAND_TOPIC, "retention.ms=-1", "min.insync.replicas=1"]);
    drop(server);
    broker.print(&words("kafka-topics --delete --topic .*"));
    eventually((topics.0, Vec::new()), || list("topic", "topics", "topic"));
    console.send("DELETE", "/api/topics/_schemas", br#"{"confirm": "_schemas", "force": true}"#).ok();
}
