//! The console's routes for SQL with a server that is unfit. The lane `console` uses them with a good one.

use super::Server;
use crate::broker::{Broker, free_port};
use serde_json::json;
use std::net::TcpListener;

#[test]
fn a_cluster_with_acls_refuses_a_server_that_would_lend_its_rights() {
    let url = format!("http://127.0.0.1:{}", free_port());
    let settings = format!(
        "ottla.console.sql.url={url}\nottla.console.anonymous=write\n\
         authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\nallow.everyone.if.no.acl.found=true"
    );
    let (broker, console) = Broker::with_console("sql-console-acls", &settings);
    assert_eq!(console.get("/api/sql").refusal(), (503, "SQL_SERVER_NOT_AVAILABLE".to_owned()));
    let server = Server::start(&broker, "first", &["--listen", &url]);
    server.api.run("SHOW STREAMS;");
    for path in ["/api/sql/statements", "/api/sql/rows"] {
        assert_eq!(console.post(path, &json!({ "sql": "SHOW TOPICS;" })).refusal(), (409, "SQL_SERVER_WITHOUT_LOGIN".to_owned()));
    }
}

#[test]
fn a_server_that_hangs_leaves_threads_for_the_other_pages() {
    let silent = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let setting = format!("ottla.console.sql.url=http://{}", silent.local_addr().expect("bound"));
    let (_broker, console) = Broker::with_console("sql-console-hang", &setting);
    std::thread::scope(|scope| {
        let wait = |_| {
            scope.spawn(|| console.post("/api/sql/statements", &json!({ "sql": "SHOW TOPICS;" })));
            silent.accept().expect("the console connects")
        };
        let _waiting = Vec::from_iter((0..8).map(wait));
        assert_eq!(console.get("/api/sql").refusal(), (503, "BUSY".to_owned()));
        console.get("/api/topics").ok();
    });
}

#[test]
fn large_answers_pass_and_an_error_behind_them_tells_what_has_run() {
    let url = format!("http://127.0.0.1:{}", free_port());
    let (broker, console) = Broker::with_console("sql-console-large", &format!("ottla.console.sql.url={url}"));
    let server = Server::start(&broker, "first", &["--listen", &url]);
    let name = "A".repeat(100_000);
    server.api.run(&format!(
        "CREATE TYPE t AS STRUCT<{name} INT>;
         CREATE STREAM s (a t, b t, c t, v STRING) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1);"
    ));
    assert_eq!(console.get("/api/sql").ok()["streams"][0]["name"], "S");
    assert_eq!(console.get("/api/sql/sources/S").ok()["fields"][2]["schema"]["fields"][0]["name"], name);
    let run = |count| {
        let sql = format!("INSERT INTO s (v) VALUES ('x'); {}", "SHOW VARIABLES;".repeat(count));
        console.post("/api/sql/statements", &json!({ "sql": sql, "variables": { "a": "x".repeat(1_000_000) } }))
    };
    assert_eq!(run(17).ok()["results"].as_array().map(Vec::len), Some(17));
    let error = run(18).json();
    assert!(
        error["message"].as_str().is_some_and(|why| why.ends_with("18 statements of the request have taken effect.")),
        "{error}"
    );
    let rows = console.post("/api/sql/rows", &json!({ "sql": "SELECT RPAD(v, 300000, v) FROM s;" })).events();
    assert_eq!(Vec::from_iter(rows.iter().map(|(name, _)| name)), ["columns", "row", "row", "end"]);
}
