//! The shapes of ksqlDB's REST API.

use super::{TAPS, TOTALS, eventually, from_start, refused, start};
use serde_json::json;

#[test]
fn statements_have_ksqldbs_answers() {
    let (_broker, server) = start("sql-entities", &[]);
    let api = &server.api;
    let created = api.run(TAPS);
    assert_eq!(
        [&created["@type"], &created["commandId"], &created["statementText"]],
        ["currentStatus", "stream/`TAPS`/create", TAPS]
    );
    assert_eq!(api.0.get("/status/stream/%60TAPS%60/create").ok(), created["commandStatus"]);
    assert_eq!(api.0.get("/status").ok(), json!({ "commandStatuses": { "stream/`TAPS`/create": "SUCCESS" } }));
    let id = api.create(TOTALS);
    let stream = json!({ "type": "STREAM", "name": "TAPS", "topic": "taps", "keyFormat": "KAFKA", "valueFormat": "JSON", "isWindowed": false });
    let key = json!({ "name": "GATE", "type": "KEY", "schema": { "type": "STRING", "fields": null, "memberSchema": null } });
    for (statement, pointer, expected) in [
        ("LIST STREAMS", "/streams", json!([stream])),
        ("SHOW TABLES EXTENDED", "/sourceDescriptions/0/writeQueries/0/id", json!(id)),
        ("SHOW TOPICS", "/topics/1", json!({ "name": "taps", "replicaInfo": [1, 1] })),
        ("SHOW TOPICS EXTENDED", "/topics/1/consumerCount", json!(0)),
        ("SHOW QUERIES", "/queries/0/statusCount", json!({ "RUNNING": 1 })),
        ("SHOW QUERIES EXTENDED", "/queryDescriptions/0/sinks", json!(["TOTALS"])),
        ("SHOW FUNCTIONS", "/functions/0/name", json!("ABS")),
        ("CREATE TYPE fares AS ARRAY<DECIMAL(4, 2)>; SHOW TYPES", "/types/FARES/memberSchema/parameters/scale", json!(2)),
        ("SET 'auto.offset.reset'='earliest'; SHOW PROPERTIES", "/overwrittenProperties", json!(["auto.offset.reset"])),
        ("DEFINE s = 'taps'; SHOW VARIABLES", "/variables/0/value", json!("taps")),
        ("DEFINE s = 'taps'; DESCRIBE ${s}", "/sourceDescription/fields/0", key),
        ("DESCRIBE totals EXTENDED", "/sourceDescription/queryOffsetSummaries/0/topicSummaries/0/offsets/1/partition", json!(1)),
        ("DESCRIBE FUNCTION sum", "/type", json!("AGGREGATE")),
        ("EXPLAIN SELECT fare FROM taps EMIT CHANGES", "/queryDescription/graph/nodes/1/inputs", json!([0])),
        ("DROP STREAM IF EXISTS absent", "/commandStatus/status", json!("SUCCESS")),
        ("ASSERT TOPIC 'taps' WITH (PARTITIONS=2)", "/exists", json!(true)),
        ("TERMINATE ALL; SHOW QUERIES", "/queries", json!([])),
    ] {
        let entity = api.run(statement);
        assert_eq!(entity.pointer(pointer), Some(&expected), "{entity}");
    }
    refused(&api.ksql("ASSERT TOPIC 'taps' WITH (PARTITIONS=3) TIMEOUT 1 MILLISECONDS;"), 41700, "other properties");
    refused(&api.0.send("POST", "/ksql", b"[]"), 40000, "not a JSON object");
    refused(&api.0.get("/ksql"), 40500, "POST");
    refused(&api.0.get("/nothing"), 40400, "no such path");
    assert_eq!(api.0.get("/healthcheck").ok()["isHealthy"], true);
}

#[test]
fn rows_stream_in_and_out_in_ksqldbs_forms() {
    let (_broker, server) = start("sql-rows", &[]);
    let api = &server.api;
    api.run(&format!("{TAPS}{TOTALS}"));
    let (id, mut rows) = api.push(&json!({ "sql": "SELECT * FROM taps EMIT CHANGES;" }));
    let body = b"{\"target\":\"taps\"}\r\n\r\n{\"gate\":\"a\",\"fare\":2}\n{\"fare\":[]}\n{\"gate\":\"a\",\"fare\":3}";
    let acks = api.0.with("Accept", "application/json").send("POST", "/inserts-stream", body).ok();
    assert_eq!(
        json!([acks[0], acks[1]["status"], acks[1]["seq"], acks[2]]),
        json!([{ "status": "ok", "seq": 0 }, "error", 1, null])
    );
    assert_eq!(rows.next(), Some(json!(["a", 2])));
    assert_eq!(api.0.post("/close-query", &json!({ "queryId": id })).status, 200);
    assert_eq!(rows.next(), None);
    let (id, mut rows) = api.push(&json!({ "sql": "PRINT taps;" }));
    api.run(&format!("TERMINATE {};", id.as_str().expect("text")));
    assert_eq!(rows.next(), None);

    let old = |text: &str| api.0.post("/query", &from_start(text));
    let header = json!({ "header": { "queryId": "query", "schema": "`GATE` STRING KEY, `FARES` INTEGER" } });
    eventually(json!([header, { "row": { "columns": ["a", 2] } }]), || old("SELECT * FROM totals WHERE gate = 'a';").ok());
    let pushed = old("SELECT fare FROM taps EMIT CHANGES LIMIT 1;").ok();
    assert_eq!(json!([pushed[1], pushed[2]]), json!([{ "row": { "columns": [2] } }, { "finalMessage": "Limit Reached" }]));
    let printed = old("PRINT taps FROM BEGINNING LIMIT 1;").text();
    assert!(
        printed.contains("Value format: JSON") && printed.contains(r#" Z, key: a, value: {"FARE":2}, partition: "#),
        "{printed}"
    );
    refused(&old("PRINT 'tapz';"), 40001, "taps");
}
