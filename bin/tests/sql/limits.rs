//! The server at its limits.

use super::{TAPS, TOTALS, eventually, from_start, refused, start};
use ottla_sql_server::limits::*;
use serde_json::json;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::time::Duration;

/// Sends the beginning of a request. Returns the status line, and the connection.
fn begin(address: &str, text: &str) -> (String, TcpStream) {
    let (mut socket, mut line) = (TcpStream::connect(address).expect("it listens"), String::new());
    socket.set_read_timeout(Some(Duration::from_secs(60))).expect("a timeout");
    let _ = socket.write_all(text.as_bytes());
    let _ = BufReader::new(&socket).read_line(&mut line);
    (line.trim().to_owned(), socket)
}

#[test]
fn too_much_gets_a_refusal_that_names_the_limit() {
    let (_broker, server) = start("sql-limits", &["--set=ksql.query.persistent.active.limit=1", "--set=ksql.max.push.queries=1"]);
    let api = &server.api;
    api.run(&format!("{TAPS}{TOTALS}"));
    refused(&api.ksql("CREATE STREAM copy AS SELECT * FROM taps;"), 40001, "limit of 1 persistent queries");
    let open = api.push(&from_start("SELECT * FROM taps EMIT CHANGES;"));
    refused(&api.select("PRINT taps;"), 40003, "limit of 1 push queries");
    drop(open);
    eventually(Some(0), || api.metric("ottla_sql_push_queries"));

    api.run(&"SHOW TYPES;".repeat(SQL_STATEMENTS_MAX));
    refused(&api.ksql(&"SHOW TYPES;".repeat(SQL_STATEMENTS_MAX + 1)), 41300, "statements");
    let large =
        json!({ "ksql": "SHOW VARIABLES;".repeat(33), "sessionVariables": { "a": "x".repeat(SQL_ANSWER_BYTES_MAX / 32) } });
    refused(&api.0.post("/ksql", &large), 41300, "The answers have over");
    refused(&api.select(&format!("SELECT {}1 FROM taps;", "(".repeat(10_000))), 40001, "line 1:");
    refused(&api.ksql(&format!("ASSERT TOPIC a TIMEOUT {} SECONDS;", SQL_ASSERT_MAX.as_secs() + 1)), 40001, "at most");
    let row = format!("{{\"target\":\"taps\"}}\n{}", "x".repeat(SQL_BODY_BYTES_MAX + 1));
    assert_eq!(api.0.send("POST", "/inserts-stream", row.as_bytes()).ok()["error_code"], 41300);

    let send = |text: &str| begin(&api.0.address, text);
    assert!(send(&format!("POST /ksql HTTP/1.1\r\nContent-Length: {}\r\n\r\n", SQL_BODY_BYTES_MAX + 1)).0.contains(" 413 "));
    assert!(send(&format!("GET /info HTTP/1.1\r\nA: {}", "a".repeat(SQL_HEAD_BYTES_MAX as usize))).0.contains(" 431 "));
    let insert = "POST /inserts-stream HTTP/1.1\r\nContent-Length: 99\r\n\r\n{\"target\":\"taps\"}\n";
    for (request, limit, refusal) in [
        (insert, SQL_INSERT_STREAMS_MAX, "HTTP/1.1 429 Too Many Requests"),
        ("GET /info HTTP/1.1\r\n\r\n", SQL_CONNECTIONS_MAX, ""),
    ] {
        // The server may still count the connections of the step before.
        eventually(Some((limit, refusal.to_owned())), || {
            let open: Vec<_> = (0..=limit).map(|_| send(request)).collect();
            open.into_iter().map(|(line, _)| line).enumerate().find(|(_, line)| !line.contains(" 200 "))
        });
        eventually(true, || send(request).0.contains(" 200 "));
    }
}

#[test]
fn a_refusal_for_lack_of_memory_tells_what_has_taken_effect() {
    let (_broker, server) = start("sql-memory", &["--set=ottla.state.memory.bytes=100663296"]);
    let api = &server.api;
    let columns = Vec::from_iter((0..200).map(|number| format!("c{number} part"))).join(",");
    api.run(&format!(
        "CREATE TYPE part AS STRUCT<{} INT>; CREATE STREAM wide ({columns}) WITH (KAFKA_TOPIC='wide', VALUE_FORMAT='JSON', PARTITIONS=1);",
        "a".repeat(100_000)
    ));
    let answer = api.ksql(&format!("{TAPS} INSERT INTO taps VALUES ('a', 1); DESCRIBE wide; DROP STREAM taps;"));
    refused(
        &answer,
        41300,
        "raise ottla.state.memory.bytes on the server.\nThe first 2 statements of the request have taken effect.",
    );
    assert_eq!(answer.json()["entities"][0]["commandId"], "stream/`TAPS`/create");
    assert_eq!(api.rows("SELECT fare FROM taps;"), json!([[1]]));

    let rows = api.rows("SELECT RPAD(gate, 8000000, gate) AS a, RPAD(gate, 7999999, gate) AS b FROM taps;");
    let error = if rows.is_array() { &rows[0] } else { &rows };
    assert_eq!(error["error_code"], 41300, "a query must not seem to have no rows");
    assert_eq!(api.metric("ottla_sql_request_memory_refusals_total"), Some(2));
    assert_eq!(api.metric("ottla_sql_request_memory_limit_bytes"), Some(24 << 20));
    eventually(true, || api.metric("ottla_sql_request_memory_bytes ") < Some(SQL_SMALL_REQUEST_BYTES_MAX as u64));
}

#[test]
fn a_push_query_counts_its_state_and_not_the_records_that_have_passed() {
    const MIB: u64 = 1 << 20;
    let (broker, server) = start("sql-meter", &[]);
    let api = &server.api;
    api.run("CREATE STREAM notes (v STRING) WITH (KAFKA_TOPIC='notes', VALUE_FORMAT='KAFKA', PARTITIONS=1);");
    broker.feed(&["produce", "notes"], &String::from_iter((0..100).map(|number| format!("{number}{}\n", "x".repeat(60_000)))));
    for (query, expected) in [
        ("SELECT LEN(v) FROM notes", 0..2 * MIB),
        ("SELECT LEN(LATEST_BY_OFFSET(v)) FROM notes GROUP BY SUBSTRING(v, 1, 2)", 5 * MIB..12 * MIB),
    ] {
        let (_, mut rows) = api.push(&from_start(&format!("{query} EMIT CHANGES;")));
        assert!(rows.nth(99).is_some());
        eventually(true, || api.metric("ottla_sql_request_memory_bytes ").is_some_and(|bytes| expected.contains(&bytes)));
    }
}

#[test]
fn a_reader_that_stalls_delays_no_other() {
    const ROWS: usize = 1000;
    let (_broker, server) = start("sql-stall", &[]);
    let api = &server.api;
    api.run(&format!("{TAPS}{TOTALS}"));
    // 100 MB are more than all buffers of a connection hold.
    let (id, mut stalled) = api.push(&from_start(&format!("SELECT '{}' FROM taps EMIT CHANGES;", "x".repeat(100_000))));
    let rows = "{\"target\":\"taps\"}\n".to_owned() + &"{\"gate\":\"a\",\"fare\":1}\n".repeat(ROWS);
    assert_eq!(api.0.send("POST", "/inserts-stream", rows.as_bytes()).text().matches("\"ok\"").count(), ROWS);
    assert!(stalled.next().is_some());
    api.await_rows("SELECT fares FROM totals;", json!([[ROWS]]));
    assert_eq!(api.push(&from_start(&format!("SELECT * FROM taps EMIT CHANGES LIMIT {ROWS};"))).1.count(), ROWS);
    api.run("DROP TABLE totals;");
    assert_eq!(api.0.post("/close-query", &json!({ "queryId": id })).status, 200);
    eventually(Some(0), || api.metric("ottla_sql_push_queries"));
    assert!(stalled.count() < ROWS / 2);
}

#[test]
fn a_large_body_waits_for_room_while_small_ones_pass() {
    let (_broker, server) = start("sql-bodies", &[]);
    let head = format!("POST /ksql HTTP/1.1\r\nExpect: 100-continue\r\nContent-Length: {SQL_BODY_BYTES_MAX}\r\n\r\n");
    // A body that does not come loses its room after some seconds, so a slow machine may need another attempt.
    eventually((true, true), || {
        let open = Vec::from_iter((0..SQL_BODIES_BYTES_MAX / SQL_BODY_BYTES_MAX).map(|_| begin(&server.api.0.address, &head)));
        let mut last = TcpStream::connect(&server.api.0.address).expect("it listens");
        last.write_all(head.as_bytes()).and_then(|()| last.set_nonblocking(true)).expect("open");
        server.api.run("SHOW TYPES;");
        let found = (open.iter().all(|(line, _)| line.contains(" 100 ")), last.peek(&mut [0]).is_err());
        drop(open);
        eventually(true, || last.peek(&mut [0]).is_ok());
        found
    });
}

#[test]
fn a_request_beyond_the_handlers_waits_for_its_turn() {
    let (broker, server) = start("sql-handlers", &[]);
    let api = &server.api;
    api.run(TAPS);
    let (_, mut rows) = api.push(&from_start("SELECT fare FROM taps EMIT CHANGES;"));
    std::thread::scope(|scope| {
        for _ in 0..=SQL_HANDLERS_MAX {
            scope.spawn(|| api.run("INSERT INTO taps VALUES ('a', 1); ASSERT TOPIC 'go' TIMEOUT 60 SECONDS;"));
        }
        assert_eq!(rows.nth(SQL_HANDLERS_MAX - 1), Some(json!([1])));
        broker.feed(&["produce", "taps", "--key-separator", "="], "a={\"fare\":2}\n");
        broker.print(&["topic", "create", "go"]);
        assert_eq!([rows.next(), rows.next()], [Some(json!([2])), Some(json!([1]))]);
    });
}

#[test]
fn a_service_has_a_limited_number_of_definitions() {
    let (broker, server) = start("sql-definitions", &[]);
    let api = &server.api;
    api.run(TAPS);
    // As statements, these would need a transaction each.
    let entries = (2..SQL_DEFINITIONS_MAX).map(|number| {
        let statement = format!("CREATE TYPE t{number} AS INT;");
        let command = json!({ "version": 1, "statement": statement, "properties": {}, "topics": {}, "schemas": {} });
        format!("ottla-sql/1={}\n", json!({ "statement": { "command": command } }))
    });
    broker.feed(&["produce", super::COMMAND_TOPIC, "--key-separator", "="], &String::from_iter(entries));
    api.run("CREATE TYPE one_more AS INT;");
    refused(&api.ksql(TOTALS), 40001, &format!("limit of {SQL_DEFINITIONS_MAX} streams"));
    api.run(&format!("DROP TYPE one_more; {TOTALS}"));
}
