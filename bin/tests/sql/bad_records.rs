//! The three strategies for a record that a query can't decode.

use super::{eventually, refused, start};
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
    refused(&api.0.post("/dead-letters/replay", &json!({ "queryId": strict })), 40000, "no dead-letter topic");

    api.run("SET 'ottla.bad.records'='skip'; CREATE OR REPLACE STREAM strict AS SELECT * FROM numbers;");
    api.await_rows("SELECT * FROM strict;", json!([[1], [3]]));
    assert_eq!(api.explain(&strict)["state"], "RUNNING");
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
    assert_eq!([replay(&id), replay(&id)], ["Sent 1 dead letter again.\n", "Sent 0 dead letters again.\n"]);
    api.run("INSERT INTO words VALUES ('end');");
    assert_eq!(api.rows("SELECT * FROM result EMIT CHANGES LIMIT 4;"), json!([["1"], ["3"], ["two"], ["end"]]));
    assert_eq!(api.rows("SELECT * FROM other EMIT CHANGES LIMIT 4;"), json!([["1"], ["two"], ["3"], ["end"]]));
}
