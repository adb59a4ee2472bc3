//! The three strategies for a record that a query can't decode, and the answers of a query that has failed.

use super::{Api, Server, eventually, refused, start};
use crate::broker::ottla;
use serde_json::json;

const NUMBERS: &str = "CREATE STREAM numbers (n INT) WITH (KAFKA_TOPIC='input', VALUE_FORMAT='JSON', PARTITIONS=1);";
const RECORDS: &str = "{\"n\":1}\n{\"n\":\"two\"}\n{\"n\":3}\n";

#[test]
fn a_query_skips_and_counts_a_bad_record_or_stops_before_it() {
    let (broker, server) = start("sql-bad", &[]);
    let api = &server.api;
    let lenient = api.create(&format!("{NUMBERS} CREATE STREAM lenient AS SELECT * FROM numbers;"));
    let strict = api.create("SET 'ksql.fail.on.deserialization.error'='true'; CREATE STREAM strict AS SELECT * FROM numbers;");
    broker.feed(&["produce", "input"], RECORDS);
    api.await_rows("SELECT * FROM lenient;", json!([[1], [3]]));
    eventually(Some(1), || api.metric(&format!("ottla_sql_query_bad_records_total{{query=\"{lenient}\"}}")));
    eventually(Some(1), || api.metric(&format!("ottla_sql_query_state{{query=\"{strict}\",state=\"ERROR\"}}")));
    assert!(api.explain(&strict)["queryErrors"][0]["errorMessage"].to_string().contains("offset 1"));
    api.await_rows("SELECT * FROM strict;", json!([[1]]));
    eventually(2, || api.explain(&strict)["metrics"]["lag"].take());
    refused(&api.0.post("/dead-letters/replay", &json!({ "queryId": strict })), 40000, "no dead-letter topic");

    api.run("SET 'ottla.bad.records'='skip'; CREATE OR REPLACE STREAM strict AS SELECT * FROM numbers;");
    api.await_rows("SELECT * FROM strict;", json!([[1], [3]]));
    assert_eq!(api.explain(&strict)["state"], "RUNNING");
}

#[test]
fn a_pull_query_answers_with_the_failure_of_its_query_or_of_one_upstream() {
    let (_broker, server) = start("sql-failed-pull", &[]);
    let api = &server.api;
    api.run("CREATE STREAM pay (k STRING KEY, m DECIMAL(4, 2)) WITH (KAFKA_TOPIC='pay', VALUE_FORMAT='JSON', PARTITIONS=1);");
    let id = api.create("CREATE TABLE sums AS SELECT k, SUM(m) AS total FROM pay GROUP BY k;");
    api.run("CREATE TABLE middle AS SELECT * FROM sums; CREATE TABLE copy AS SELECT * FROM middle;");
    api.run("CREATE TABLE counts AS SELECT k, COUNT(*) FROM pay GROUP BY k; INSERT INTO pay VALUES ('a', 60.00);");
    api.await_rows("SELECT k FROM copy;", json!([["a"]]));
    api.run("INSERT INTO pay VALUES ('a', 60.00); INSERT INTO pay VALUES ('b', 1.00);");
    eventually("ERROR", || api.explain(&id)["state"].take());
    let cause = api.explain(&id)["queryErrors"][0]["errorMessage"].take();
    let failure = format!("The query {id} is in the state ERROR: {}", cause.as_str().expect("a cause"));
    for query in ["SELECT * FROM sums;", "SELECT * FROM sums WHERE k = 'b';", "SELECT * FROM copy;"] {
        refused(&api.select(query), 50300, &failure);
    }
    let shell = ottla().args(["sql", "--server", &server.url, "-e", "SELECT * FROM sums;"]).output().expect("it was built");
    assert!(shell.status.code() == Some(1) && String::from_utf8_lossy(&shell.stderr).contains(&id), "{shell:?}");
    api.await_rows("SELECT * FROM counts;", json!([["a", 2], ["b", 1]]));
    api.run(&format!("PAUSE {id};"));
    api.await_rows("SELECT k FROM sums;", json!([["a"]]));
}

#[test]
fn a_failed_query_gives_no_old_rows_after_a_restart_or_a_resume() {
    let (broker, server) = start("sql-failed-restart", &[]);
    server
        .api
        .run("CREATE STREAM pay (k STRING KEY, m DECIMAL(4, 2)) WITH (KAFKA_TOPIC='pay', VALUE_FORMAT='JSON', PARTITIONS=1);");
    let id = server.api.create("CREATE TABLE sums AS SELECT k, SUM(m) AS total FROM pay GROUP BY k;");
    server.api.run("CREATE TABLE copy AS SELECT * FROM sums; INSERT INTO pay VALUES ('a', 60.00);");
    server.api.await_rows("SELECT k FROM copy;", json!([["a"]]));
    server.api.run("INSERT INTO pay VALUES ('a', 60.00);");
    eventually("ERROR", || server.api.explain(&id)["state"].take());
    server.stop();
    let server = Server::start(&broker, "first", &[]);
    for table in ["sums", "copy"] {
        refused(&server.api.select(&format!("SELECT k FROM {table};")), 50300, &id);
        server.api.run(&format!("PAUSE {id};"));
        server.api.await_rows("SELECT k FROM copy;", json!([["a"]]));
        server.api.run(&format!("RESUME {id};"));
    }
}

#[test]
fn a_dead_letter_reaches_the_repaired_query_once_and_no_other_query() {
    let (broker, server) = start("sql-dead-letters", &["--set", "ottla.bad.records=dead-letter"]);
    let (api, url) = (&server.api, &server.url);
    let replay = |id: &str| {
        let output = ottla().args(["sql", "replay", id, "--server", url]).output().expect("it was built");
        String::from_utf8([output.stdout, output.stderr].concat()).expect("text")
    };
    let id = api.create(&format!("{NUMBERS} CREATE STREAM result AS SELECT * FROM numbers;"));
    api.run("CREATE STREAM words (n STRING) WITH (KAFKA_TOPIC='input', VALUE_FORMAT='JSON'); CREATE STREAM other AS SELECT * FROM words;");
    broker.feed(&["produce", "input"], RECORDS);
    let letters = format!("ottla_sql_query_dead_letters_total{{query=\"{id}\"}}");
    eventually(Some(1), || api.metric(&letters));
    assert_eq!(replay(&id), "Sent 1 dead letter again.\n");
    eventually(Some(2), || api.metric(&letters));

    let id = api.create("DROP STREAM result; CREATE STREAM result AS SELECT * FROM words;");
    api.run(&format!("PAUSE {id};"));
    assert!(replay(&id).contains("has taken only 0"));
    let id = api.create("DROP STREAM result; CREATE STREAM result AS SELECT * FROM words;");
    assert_eq!([replay(&id), replay(&id)], ["Sent 1 dead letter again.\n", "Sent 0 dead letters again.\n"]);
    let id = api.create("DROP STREAM result; CREATE STREAM result AS SELECT * FROM words;");
    assert_eq!(replay(&id), "Sent 0 dead letters again.\n");
    api.run("INSERT INTO words VALUES ('end');");
    assert_eq!(api.rows("SELECT * FROM result EMIT CHANGES LIMIT 4;"), json!([["1"], ["3"], ["two"], ["end"]]));
    assert_eq!(api.rows("SELECT * FROM other EMIT CHANGES LIMIT 4;"), json!([["1"], ["two"], ["3"], ["end"]]));
    assert_eq!(api.rows("SELECT * FROM words;"), json!([["1"], ["two"], ["3"], ["end"]]));
}

/// The numbers of replayed and of skipped letters.
fn replay(api: &Api, id: &str) -> [u64; 2] {
    let answer = api.0.post("/dead-letters/replay", &json!({ "queryId": id })).ok();
    ["replayed", "skipped"].map(|name| answer[name].as_u64().expect("a count"))
}

#[test]
fn each_successor_of_a_join_gets_the_letters_of_its_own_input() {
    const OPTIONS: [&str; 2] = ["--set=ottla.bad.records=dead-letter", "--set=ottla.dead.letter.topic=letters"];
    let (broker, server) = start("sql-join-letters", &OPTIONS);
    let stream =
        |name, topic, kind| format!("CREATE STREAM {name} (n {kind}) WITH (KAFKA_TOPIC='{topic}', FORMAT='JSON', PARTITIONS=1);");
    let (api, sources) = (&server.api, stream("a", "a", "INT") + &stream("b", "b", "INT"));
    let join = api.create(&format!("{sources} CREATE STREAM pairs AS SELECT * FROM a JOIN b WITHIN 1 HOUR ON a.n = b.n;"));
    for (count, topic) in (1..).zip(["a", "b"]) {
        broker.feed(&["produce", topic], RECORDS);
        eventually(Some(count), || api.metric(&format!("ottla_sql_query_dead_letters_total{{query=\"{join}\"}}")));
    }
    let copy_b = stream("text_b", "b", "STRING") + "CREATE STREAM of_b AS SELECT * FROM text_b;";
    let of_b = api.create(&copy_b);
    let other = super::Server::start(&broker, "other", &[OPTIONS[0], OPTIONS[1], "--service-id=other"]);
    assert_eq!([replay(api, &of_b), replay(&other.api, &other.api.create(&copy_b))], [[0, 0]; 2], "the join still runs");

    api.run("DROP STREAM pairs;");
    let copy_a =
        stream("text_a", "a", "STRING") + "SET 'auto.offset.reset'='earliest'; CREATE STREAM of_a AS SELECT * FROM text_a;";
    assert_eq!([replay(api, &of_b), replay(api, &api.create(&copy_a))], [[1, 0], [0, 1]]);
    api.await_rows("SELECT * FROM of_b;", json!([["two"]]));
    api.await_rows("SELECT * FROM of_a;", json!([["1"], ["two"], ["3"]]));
}

#[test]
fn a_refused_result_of_a_letter_loses_no_letter_and_keeps_the_server_active() {
    const LETTERS: u64 = 300;
    let (broker, server) = start("sql-refused-letter", &["--set=ottla.bad.records=dead-letter"]);
    let api = &server.api;
    broker.print(&["topic", "create", "RESULT", "--config", "max.message.bytes=1000"]);
    let id = api.create(&format!("{NUMBERS} CREATE STREAM result AS SELECT * FROM numbers;"));
    broker.feed(
        &["produce", "input"],
        &String::from_iter((0..LETTERS).map(|_| json!({ "n": "x".repeat(5_000) }).to_string() + "\n")),
    );
    eventually(Some(LETTERS), || api.metric(&format!("ottla_sql_query_dead_letters_total{{query=\"{id}\"}}")));
    api.run("DROP STREAM result; CREATE STREAM words (n STRING) WITH (KAFKA_TOPIC='input', VALUE_FORMAT='JSON');");
    let id = api.create("CREATE STREAM result AS SELECT * FROM words;");
    refused(&api.0.post("/dead-letters/replay", &json!({ "queryId": id })), 50300, "has taken only 0");
    let id = api.create("DROP STREAM result DELETE TOPIC; CREATE STREAM result AS SELECT LEN(n) FROM words;");
    assert_eq!(replay(api, &id), [LETTERS, 0]);
    api.await_rows("SELECT * FROM result;", (0..LETTERS).map(|_| json!([5_000])).collect());
    assert_eq!(std::fs::read_to_string(&server.log).expect("a log").matches("this server is active").count(), 1);
}
