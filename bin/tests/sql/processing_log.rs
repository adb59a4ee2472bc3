//! The processing log: its entries, its bounds, its rights, and the counts beside it.

use super::security::{log_in, start_secured};
use super::{Api, Server, eventually, from_start, refused, start};
use crate::broker::ottla;
use crate::secured::Secured;
use serde_json::{Value, json};

const LOG_TOPIC: &str = "_ottla-sql-default_-processing-log";
const PLACES: &str = "SELECT kind, source_topic, source_partition, source_offset, column_name FROM ksql_processing_log";

fn pairs(name: &str) -> String {
    format!("CREATE STREAM {name} (a INT, b INT) WITH (KAFKA_TOPIC='{name}', VALUE_FORMAT='JSON', PARTITIONS=1);")
}

fn streams(api: &Api) -> Vec<Value> {
    api.run("SHOW STREAMS;")["streams"].as_array().expect("a list").iter().map(|stream| stream["name"].clone()).collect()
}

#[test]
fn each_skipped_or_failed_row_is_counted_and_found() {
    let (broker, server) = start("sql-log", &["--set=ksql.logging.processing.rows.include=true"]);
    let api = &server.api;
    let id = api.create(&(pairs("pairs") + "CREATE STREAM shares AS SELECT a / b AS share FROM pairs;"));
    let table = api.create("CREATE TABLE counts AS SELECT b, COUNT(*) AS n FROM pairs GROUP BY b;");
    assert_eq!(streams(api), ["PAIRS", "SHARES"]);
    broker.feed(&["produce", "pairs"], "{\"a\":4,\"b\":2}\n{\"a\":1,\"b\":0}\n{\"a\":1,\"b\":\"x\"}\n");
    let expected = json!([["FAILED_EXPRESSION", "pairs", 0, 1, "SHARE"], ["BAD_RECORD", "pairs", 0, 2, "B"]]);
    api.await_rows(&format!("{PLACES} WHERE query_id = '{id}';"), expected.clone());
    assert_eq!(streams(api), ["KSQL_PROCESSING_LOG", "PAIRS", "SHARES"]);
    let of_ksqldb = format!(
        "SELECT level, message->deserializationError->`topic`, ENCODE(message->deserializationError->recordB64, 'base64', 'utf8')
        FROM ksql_processing_log WHERE message->type = 0 AND logger LIKE 'processing.{id}.%';"
    );
    assert_eq!(api.rows(&of_ksqldb), json!([["ERROR", "pairs", "{\"a\":1,\"b\":\"x\"}"]]));
    eventually(json!([1, 1]), || json!(["badRecords", "failedExpressions"].map(|name| api.explain(&id)["metrics"][name].take())));
    let described = api.run("DESCRIBE shares EXTENDED;");
    assert_eq!(described["sourceDescription"]["errorStats"], "consumer-failed-messages: 0 failed-messages: 2");

    let text = "SELECT a / b AS share FROM pairs;";
    assert_eq!(api.rows(text), json!([[2], [null]]), "a client of ksqlDB gets only rows");
    let last = api.0.post("/query", &json!({ "ksql": text })).ok()[3].take();
    assert_eq!((&last["finalMessage"], &last["warning"]["badRecords"]), (&json!("Query Completed"), &json!(1)));
    api.await_rows(&format!("{PLACES} WHERE query_id = '{}';", last["warning"]["queryId"].as_str().expect("an id")), expected);
    api.await_rows("SELECT n FROM counts;", json!([[1], [1]]));
    for (text, part) in [(text, "1 bad record, 1 failed expression"), ("SELECT n / b AS r FROM counts;", "column R")] {
        let shell = ottla().args(["sql", "--server", &server.url, "-e", text]).output().expect("it was built");
        assert!(shell.status.success() && String::from_utf8_lossy(&shell.stderr).contains(part), "{shell:?}");
    }
    api.await_rows(&format!("{PLACES} WHERE column_name = 'R';"), json!([["FAILED_EXPRESSION", "COUNTS", null, null, "R"]]));
    let (push, mut items) =
        api.push(&json!({ "sql": "SELECT b, COUNT(*) FROM pairs GROUP BY b EMIT CHANGES;", "warnings": true }));
    broker.feed(&["produce", "pairs"], "{\"a\":1}\n");
    assert_eq!(items.next().expect("a warning")["warning"]["nullKeys"], 1);
    assert_eq!(api.explain(push.as_str().expect("an id"))["metrics"]["nullKeys"], 1);
    api.await_rows(
        &format!("{PLACES} WHERE query_id = '{table}' AND kind = 'NULL_KEY';"),
        json!([["NULL_KEY", "pairs", 0, 3, "B"]]),
    );

    assert!(api.rows("SELECT 1 / 0 AS again FROM ksql_processing_log;").as_array().is_some_and(|rows| rows.len() > 2));
    assert_eq!(api.rows(&format!("{PLACES} WHERE column_name = 'AGAIN';")), json!([]));
    refused(&api.ksql("INSERT INTO ksql_processing_log (cause) VALUES ('forged');"), 40001, "KSQL_PROCESSING_LOG");
}

#[test]
fn the_row_that_stops_a_query_has_one_entry_and_a_flood_is_counted() {
    const FLOOD: usize = 10_500;
    let (broker, server) = start("sql-log-bounds", &[]);
    let api = &server.api;
    broker.print(&["topic", "create", "WIDE", "--config", "max.message.bytes=1000"]);
    let wide = api.create(&(pairs("pairs") + "CREATE STREAM wide AS SELECT LPAD('', a, 'x') FROM pairs;"));
    let strict = api.create("SET 'ottla.bad.records'='stop'; CREATE STREAM strict AS SELECT * FROM pairs;");
    broker.feed(&["produce", "pairs"], "{\"a\":1}\n{\"a\":5000}\n{\"a\":1}\nbad\n");
    let failures = |id: &str| {
        std::fs::read_to_string(&server.log)
            .expect("a log")
            .lines()
            .filter(|line| line.contains("has stopped") && line.contains(id))
            .count()
    };
    eventually(true, || failures(&wide) > 1 && failures(&strict) > 1);
    api.await_rows(&format!("{PLACES} WHERE query_id = '{wide}';"), json!([["BAD_RESULT", "pairs", 0, 1, null]]));
    api.await_rows(&format!("{PLACES} WHERE query_id = '{strict}';"), json!([["BAD_RECORD", "pairs", 0, 3, null]]));

    api.run(&("TERMINATE ALL;".to_owned() + &pairs("flood")));
    broker.feed(&["produce", "flood"], &"bad\n".repeat(FLOOD));
    assert_eq!(api.rows("SELECT * FROM flood;"), json!([]));
    let counts = "SELECT IFNULL(left_out, CAST(1 AS BIGINT)) FROM ksql_processing_log WHERE query_id LIKE 'transient%';";
    eventually(FLOOD as u64, || api.rows(counts).as_array().expect("rows").iter().filter_map(|row| row[0].as_u64()).sum::<u64>());
}

#[test]
fn a_running_query_writes_no_entries_once_the_log_feeds_it() {
    let (broker, server) = start("sql-log-circle", &[]);
    let api = &server.api;
    let id = api.create(&(pairs("pairs") + "CREATE STREAM shares AS SELECT a / b AS share FROM pairs;"));
    broker.feed(&["produce", "pairs"], "{\"a\":1,\"b\":0}\n");
    let first = json!([["FAILED_EXPRESSION", "pairs", 0, 0, "SHARE"]]);
    api.await_rows(&format!("{PLACES};"), first.clone());
    api.run("SET 'auto.offset.reset'='earliest'; INSERT INTO pairs SELECT 1 AS a, 0 AS b FROM ksql_processing_log;");
    eventually(true, || api.explain(&id)["metrics"]["failedExpressions"].as_u64() > Some(1));
    broker.feed(&["produce", "pairs"], "{\"a\":7,\"b\":1}\n");
    api.await_rows("SELECT share FROM shares WHERE share = 7;", json!([[7]]));
    assert_eq!(api.rows(&format!("{PLACES};")), first);
}

#[test]
fn an_entry_reaches_only_those_who_may_read_its_topic() {
    const PASSWORD: &str = "a-long-password-of-bob";
    let secured = Secured::start("sql-log-rights", "");
    let (broker, server) = (&secured.broker, start_secured(&secured, "first", "", &[]));
    broker.feed(&["user", "create", "bob", "--password-file", "-"], PASSWORD);
    for topic in ["open", "ERRORS"] {
        broker.print(&["acl", "allow", "bob", "--operation", "all", "--topic", topic]);
    }
    let (admin, bob) = (log_in(&server, "admin", &secured.password()), log_in(&server, "bob", PASSWORD));
    admin.run(&(pairs("secret") + &pairs("open")));
    let hiding = "CREATE STREAM ksql_processing_log (a INT) WITH (KAFKA_TOPIC='open', VALUE_FORMAT='JSON');";
    refused(&bob.ksql(hiding), 40301, "Alter on the cluster");
    let copy = bob.create("CREATE STREAM errors AS SELECT source_topic FROM ksql_processing_log;");
    let (_, mut live) = bob.push(&from_start("SELECT source_topic FROM ksql_processing_log EMIT CHANGES;"));
    for topic in ["secret", "open"] {
        broker.feed(&["produce", topic], "{\"a\":\"card-4111\"}\n");
        assert_eq!(admin.rows(&format!("SELECT * FROM {topic};")), json!([]));
    }
    let topics = "SELECT source_topic FROM ksql_processing_log WHERE cause LIKE '%card-4111%';";
    admin.await_rows(topics, json!([["secret"], ["open"]]));
    assert_eq!(bob.rows(topics), json!([["open"]]));
    assert_eq!(live.next(), Some(json!(["open"])));
    bob.await_rows("SELECT * FROM errors;", json!([["open"]]));
    assert_eq!(bob.explain(&copy)["state"], "RUNNING");
    // After the takeover and two streams. Brokers that answer for a user need no basis, which would outlast their upgrade.
    let commands = broker.tool(&["consume", super::COMMAND_TOPIC, "--from-beginning", "--max-messages", "4"]).stdout;
    let commands = String::from_utf8_lossy(&commands);
    assert!(commands.contains(r#""version":2,"statement":"CREATE STREAM errors"#) && !commands.contains("basis"), "{commands}");
    let printed = bob.rows(&format!("PRINT '{LOG_TOPIC}' FROM BEGINNING LIMIT 1;")).to_string();
    assert!(printed.contains("OPEN") && !printed.contains("secret"), "{printed}");
    let table =
        format!("CREATE SOURCE TABLE kept (k STRING PRIMARY KEY, cause STRING) WITH (KAFKA_TOPIC='{LOG_TOPIC}', FORMAT='JSON');");
    refused(&admin.ksql(&table), 40001, "source table");
    let raw = broker.tool(&["consume", LOG_TOPIC, "--from-beginning", "--max-messages", "2"]).stdout;
    let raw = String::from_utf8_lossy(&raw);
    assert!(raw.len() > 200 && !raw.contains("card") && !raw.contains("secret"), "{raw}");

    drop(live);
    server.stop();
    let server = start_secured(&secured, "second", "", &[]);
    let bob = log_in(&server, "bob", PASSWORD);
    bob.await_rows(topics, json!([["open"]]));
    broker.print(&["acl", "deny", "bob", "--operation", "read", "--topic", "open"]);
    bob.await_rows(topics, json!([]));
}

#[test]
fn queries_run_without_the_topic_of_the_log_and_beside_a_stream_of_its_name() {
    let (broker, server) = start("sql-log-absent", &["--set=ksql.logging.processing.topic.auto.create=false"]);
    server.api.run(&(pairs("pairs") + "CREATE STREAM copy AS SELECT a FROM pairs;"));
    broker.feed(&["produce", "pairs"], "bad\n{\"a\":1}\n");
    server.api.await_rows("SELECT * FROM copy;", json!([[1]]));
    refused(&server.api.select("SELECT * FROM ksql_processing_log;"), 40001, "topic.auto.create");
    server.api.run("CREATE STREAM ksql_processing_log (a INT) WITH (KAFKA_TOPIC='COPY', VALUE_FORMAT='JSON');");
    server.stop();
    assert_eq!(Server::start(&broker, "first", &[]).api.rows("SELECT * FROM ksql_processing_log;"), json!([[1]]));
}
