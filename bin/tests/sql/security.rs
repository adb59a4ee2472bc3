//! Logins, ACLs, TLS, and the guard against web pages.

use super::{Api, COMMAND_TOPIC, Server, TAPS, TOTALS, eventually, from_start, refused, start};
use crate::secured::Secured;
use base64::Engine;
use ottla_client::ClientFile;
use ottla_client::sql::SqlClient;
use serde_json::json;
use std::time::Duration;

/// A server that reaches its broker with TLS and SCRAM, and asks for logins.
pub fn start_secured(secured: &Secured, name: &str, lines: &str, options: &[&str]) -> Server {
    let file = secured.client("SASL_SSL", &format!("authentication.method=BASIC\n{lines}")).display().to_string();
    Server::start(&secured.broker, name, &[&[&file, "-b", &secured.address("SASL_SSL")], options].concat())
}

pub fn log_in(server: &Server, user: &str, password: &str) -> Api {
    let encoded = base64::engine::general_purpose::STANDARD.encode(format!("{user}:{password}"));
    Api(server.api.0.with("Authorization", &format!("Basic {encoded}")))
}

#[test]
fn each_statement_needs_its_users_rights_on_all_its_topics() {
    const PASSWORD: &str = "a-long-password-of-bob";
    let secured = Secured::start("sql-acls", "");
    let (broker, server) = (&secured.broker, start_secured(&secured, "first", "ottla.bad.records=dead-letter", &[]));
    broker.feed(&["user", "create", "bob", "--password-file", "-"], PASSWORD);
    let allow = |operation, topic| broker.print(&["acl", "allow", "bob", "--operation", operation, "--topic", topic]);
    let (admin, bob) = (log_in(&server, "admin", &secured.password()), log_in(&server, "bob", PASSWORD));
    let id = admin.create(&format!("{TAPS}{TOTALS}"));
    admin.tap("a", 1);
    for stranger in [&server.api, &log_in(&server, "admin", PASSWORD), &log_in(&server, "", "")] {
        [stranger.ksql("SHOW STREAMS;"), stranger.0.get("/metrics")].iter().for_each(|answer| refused(answer, 40100, "password"));
    }

    let (push, _rows) = admin.push(&from_start("PRINT taps;"));
    refused(&bob.0.post("/close-query", &json!({ "queryId": push })), 40000, "No query");
    let seen = bob.ksql("SHOW STREAMS; SHOW TABLES EXTENDED; SHOW QUERIES; SHOW ALL TOPICS;").ok().to_string();
    let seen = (seen + &bob.0.get("/metrics").text() + &bob.0.get("/status").text()).to_uppercase();
    assert!(!seen.contains("TAPS") && !seen.contains("TOTALS"), "{seen}");
    for query in ["SELECT * FROM totals;", "SELECT * FROM taps;", "SELECT * FROM taps EMIT CHANGES;", "PRINT taps;"] {
        refused(&bob.select(query), 40301, "ACL");
    }
    let denied = |statement: &str, part| refused(&bob.ksql(statement), 40301, part);
    for statement in
        ["DESCRIBE taps", &format!("EXPLAIN {id}"), "ALTER STREAM taps ADD COLUMN x INT", &TAPS.replacen("taps", "own", 1)]
    {
        denied(statement, "taps");
    }

    allow("describe", "taps");
    refused(&bob.select("SELECT * FROM taps EMIT CHANGES;"), 40301, "Read on topic taps");
    allow("read", "taps");
    allow("read", "TOTALS");
    bob.await_rows("SELECT * FROM totals;", json!([["a", 1]]));
    for statement in
        [&format!("TERMINATE {id}"), "TERMINATE ALL", "PAUSE ALL", "DROP TABLE totals", "INSERT INTO taps VALUES ('a', 1)"]
    {
        denied(statement, "Write on topic");
    }
    refused(&bob.0.send("POST", "/inserts-stream", b"{\"target\":\"taps\"}\n"), 40301, "Write on topic taps");
    let replay = || bob.0.post("/dead-letters/replay", &json!({ "queryId": id }));
    refused(&replay(), 40301, "Read on topic TOTALS-dead-letters");
    allow("read", "TOTALS-dead-letters");
    refused(&replay(), 40301, "Write on topic TOTALS");

    let copy = "CREATE STREAM copy AS SELECT * FROM taps;";
    for (operation, topic) in
        [("write", "COPY"), ("write", "COPY-dead-letters"), ("create", "COPY"), ("create", "COPY-dead-letters")]
    {
        denied(copy, topic);
        assert!(!broker.print(&["topic", "list"]).contains("COPY"));
        allow(operation, topic);
    }
    bob.run(copy);
    allow("read", "COPY");
    denied("DROP STREAM copy DELETE TOPIC;", "Delete on topic COPY");

    let commands = broker.print(&["consume", COMMAND_TOPIC, "--from-beginning", "--max-messages", "4"]);
    let all = commands
        + &std::fs::read_to_string(&server.log).expect("a log")
        + &admin.ksql("SHOW PROPERTIES; SHOW QUERIES EXTENDED;").text();
    assert!(all.contains("\"user\":\"bob\"") && !all.contains(PASSWORD) && !all.contains(&secured.password()), "{all}");
}

#[test]
fn a_revoked_right_stops_a_running_script_and_a_push_query() {
    const PASSWORD: &str = "a-long-password-of-bob";
    let secured = Secured::start("sql-revoked", "");
    let (broker, server) = (&secured.broker, start_secured(&secured, "first", "", &[]));
    broker.feed(&["user", "create", "bob", "--password-file", "-"], PASSWORD);
    broker.print(&["acl", "allow", "bob", "--operation", "all", "--topic", "*"]);
    let (admin, bob) = (log_in(&server, "admin", &secured.password()), log_in(&server, "bob", PASSWORD));
    let id = bob.create(&format!("{TAPS}{TOTALS}"));
    let (_, mut rows) = bob.push(&from_start("SELECT fare FROM taps EMIT CHANGES;"));
    std::thread::scope(|scope| {
        let insert = "INSERT INTO taps VALUES ('a', 1);";
        let script = format!("{insert} ASSERT TOPIC 'go' TIMEOUT 60 SECONDS; {insert}");
        let answer = scope.spawn(move || bob.ksql(&script));
        assert_eq!(rows.next(), Some(json!([1])));
        broker.print(&["acl", "deny", "bob", "--operation", "read,write", "--topic", "taps"]);
        broker.print(&["topic", "create", "go"]);
        // The brokers' own refusal has another text, and comes after the server has registered a schema.
        refused(&answer.join().expect("an answer"), 40301, "Write on topic taps");
    });
    assert!(rows.next().expect("an error")["message"].to_string().contains("no ACL allows"));
    eventually("PAUSED", || admin.explain(&id)["state"].take());
    assert_eq!(admin.explain(&id)["author"], "bob");
}

#[test]
fn a_standby_forwards_a_login_over_tls() {
    let secured = Secured::start("sql-tls", "");
    let of_broker = std::fs::read_to_string(secured.keys.join("broker-1/server.properties")).expect("it was written");
    let keys = Vec::from_iter(of_broker.lines().filter(|line| line.starts_with("ssl.key"))).join("\n");
    let file = ClientFile::read(&secured.client("SASL_SSL", "")).expect("valid");
    let (patience, mut running) = (Duration::from_secs(90), Vec::new());
    for (role, statement) in [("active", TAPS), ("standby", TOTALS)] {
        let server = start_secured(&secured, role, &keys, &["--listen", "https://127.0.0.1:0"]);
        let client = SqlClient::new(&server.url, &|name| file.get(name).map(str::to_owned)).expect("valid");
        let body = json!({ "ksql": statement });
        assert_eq!(client.post("/ksql", &body, patience).expect_err("no login").status, Some(401));
        let client = client.with_login("admin", &secured.password());
        assert_eq!(client.post("/ksql", &body, patience).expect("it runs")[0]["commandStatus"]["status"], "SUCCESS");
        eventually(role, || client.get("/info", patience).expect("public")["KsqlServerInfo"]["role"].take());
        running.push(server);
    }
}

#[test]
fn a_server_without_logins_is_closed_to_web_pages_and_other_machines() {
    let (broker, server) = start("sql-guard", &["--set", "ottla.allowed.hosts=sql.test"]);
    let api = &server.api;
    for (header, value) in
        [("Origin", "http://page.test"), ("Origin", "null"), ("Sec-Fetch-Site", "same-site"), ("Host", "page.test")]
    {
        refused(&Api(api.0.with(header, value)).ksql(TAPS), 40300, "SQL server");
    }
    assert_eq!(Api(api.0.with("Host", "sql.test:80")).run("SHOW STREAMS;")["streams"], json!([]));
    let open = Server::command(&broker, "open", &["--listen", "0.0.0.0:0", "--stop-with-parent"]).output().expect("it was built");
    assert!(!open.status.success() && String::from_utf8_lossy(&open.stderr).contains("authentication.method=BASIC"));
}
