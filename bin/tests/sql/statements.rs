//! The effects of statements on the cluster.

use super::{COMMAND_TOPIC, Server, TAPS, TOTALS, eventually, refused, start};
use serde_json::json;

#[test]
fn a_request_with_a_wrong_statement_creates_nothing() {
    let (broker, server) = start("sql-wrong", &[]);
    let api = &server.api;
    let wrong = api.ksql(&format!("{TAPS}\nCREATE STREAM copy AS SELECT gate, fair FROM taps;"));
    refused(&wrong, 40001, "\nHint: ");
    assert_eq!(
        ["@type", "line", "column", "entities"].map(|name| wrong.json()[name].take()),
        [json!("statement_error"), json!(2), json!(36), json!([])]
    );
    for (statement, code, part) in [
        ("CREATE STREAM copy WITH (REPLICAS=7) AS SELECT * FROM taps;", 40001, "topic COPY"),
        ("CREATE STREAM copy WITH (VALUE_FORMAT='AVRO') AS SELECT * FROM taps;", 40001, "ksql.schema.registry.url"),
        ("CREATE STREAM copy WITH (KAFKA_TOPIC='_ottla-sql-x-commands') AS SELECT * FROM taps;", 40001, "Only the SQL server"),
        ("SET 'ottla.engine'='flink'; CREATE STREAM copy AS SELECT * FROM taps;", 40001, "ottla.flink.gateway.url"),
        ("SET 'bootstrap.servers'='x';", 40001, "A request can't set"),
        ("INSERT INTO taps VALUES ('a', ARRAY[1]);", 40001, "line 1:"),
        ("DESCRIBE tapz;", 40001, "TAPS"),
        ("RUN SCRIPT 'a.sql';", 40001, "reads no files"),
        ("SELECT * FROM taps EMIT CHANGES;", 40002, "/query"),
    ] {
        refused(&api.ksql(&format!("{TAPS} {statement}")), code, part);
    }
    refused(&api.select(TAPS), 40001, "only SELECT and PRINT");
    assert_eq!(api.run("SHOW STREAMS;")["streams"], json!([]));
    let left = broker.print(&["topic", "list"]) + &broker.print(&["group", "list"]);
    assert!(!left.contains("taps") && !left.contains("ottla-sql"), "{left}");
}

#[test]
fn a_paused_query_keeps_its_start_and_its_state_over_restarts_until_it_is_dropped() {
    let (broker, server) = start("sql-restart", &[]);
    server.api.run(TAPS);
    server.api.tap("north", 100);
    let id = server.api.create(TOTALS);
    server.api.run(&format!("PAUSE {id};"));
    server.api.tap("north", 1);
    server.stop();

    let server = Server::start(&broker, "first", &[]);
    eventually(1, || server.api.explain(&id)["metrics"]["lag"].take());
    assert_eq!((server.api.explain(&id)["state"].take(), server.api.rows("SELECT * FROM totals;")), (json!("PAUSED"), json!([])));
    server.api.run(&format!("RESUME {id};"));
    server.api.await_rows("SELECT * FROM totals;", json!([["north", 1]]));
    server.stop();

    broker.feed(&["produce", COMMAND_TOPIC], "a stray record\n");
    let server = Server::start(&broker, "without-state", &[]);
    let api = &server.api;
    api.tap("north", 2);
    api.await_rows("SELECT * FROM totals;", json!([["north", 3]]));
    let traces = || ["topic", "group"].map(|kind| broker.print(&[kind, "list"]).matches("TOTALS").count());
    assert_eq!(traces(), [2, 1]);
    api.run("DROP TABLE totals DELETE TOPIC;");
    assert_eq!(traces(), [0, 0]);
    api.run(TOTALS);
    api.tap("north", 5);
    api.await_rows("SELECT * FROM totals;", json!([["north", 5]]));
}

#[test]
fn a_service_whose_command_topic_is_deleted_begins_without_its_old_state() {
    let (broker, server) = start("sql-anew", &[]);
    let api = &server.api;
    let count_only = |fare| {
        api.run(&format!("{TAPS}{TOTALS}"));
        api.tap("north", fare);
        api.await_rows("SELECT * FROM totals;", json!([["north", fare]]));
    };
    count_only(1);
    broker.print(&["topic", "delete", COMMAND_TOPIC, "--force"]);
    eventually(json!([]), || api.ksql("SHOW STREAMS;").json()[0]["streams"].clone());
    count_only(2);
}

#[test]
fn a_query_has_the_rules_of_the_previous_release_until_the_upgrade_is_finalized() {
    let broker = crate::golden_folders::start("sql-unfinalized", 5);
    let server = Server::start(&broker, "first", &[]);
    let (api, errors) = (&server.api, "CREATE STREAM errors AS SELECT cause FROM ksql_processing_log;");
    let years = |name| api.run(&format!("CREATE STREAM {name} AS SELECT gate, PARSE_DATE('99', 'yy') AS d FROM taps;"));
    api.run(TAPS);
    refused(&api.ksql(errors), 40001, "ottla cluster finalize");
    assert!(years("early")["warnings"].to_string().contains("ottla cluster finalize"));
    broker.print(&["cluster", "finalize"]);
    eventually(200, || api.ksql(errors).status);
    assert_eq!(years("late")["warnings"], json!([]));
    for statement in ["EXPLAIN CSAS_EARLY_1;", "DESCRIBE early EXTENDED;"] {
        let warning = api.run(statement)["warnings"][0]["message"].to_string();
        assert!(warning.contains("rules of release 0.2") && warning.contains("CREATE OR REPLACE"), "{statement} {warning}");
    }
    assert_eq!(api.run("DESCRIBE late EXTENDED;")["warnings"], json!([]));
    api.tap("a", 1);
    api.await_rows("SELECT d FROM early;", json!([["2099-01-01"]]));
    api.await_rows("SELECT d FROM late;", json!([["1999-01-01"]]));
}
