//! Two servers with one service id.

use super::{COMMAND_TOPIC, Server, TAPS, TOTALS, eventually, start};
use rustix::process::Signal;
use serde_json::json;

#[test]
fn a_standby_forwards_requests_and_takes_over_from_a_frozen_or_killed_server() {
    const SESSION: &[&str] = &["--set", "ottla.session.timeout.ms=3000"];
    let (broker, first) = start("sql-standby", SESSION);
    first.api.run(TAPS);
    let second = Server::start(&broker, "second", SESSION);
    second.api.run(TOTALS);
    let (_, mut rows) = second.api.push(&json!({ "sql": "SELECT fares FROM totals EMIT CHANGES;" }));
    assert_eq!(
        second.api.0.send("POST", "/inserts-stream", b"{\"target\":\"taps\"}\n{\"gate\":\"a\",\"fare\":1}").ok()["status"],
        "ok"
    );
    assert_eq!(rows.next(), Some(json!([1])));
    eventually(true, || broker.print(&["group", "describe", COMMAND_TOPIC]).contains("Stable"));
    assert_eq!([first.api.role(), second.api.role()], ["active", "standby"]);

    first.api.tap("a", 10);
    first.signal(Signal::STOP);
    eventually("active", || second.api.role());
    second.api.tap("a", 100);
    first.signal(Signal::CONT);
    eventually("standby", || first.api.role());
    first.api.tap("a", 1000);
    first.api.await_rows("SELECT fares FROM totals;", json!([[1111]]));

    drop(second);
    first.api.tap("a", 10_000);
    assert_eq!(first.api.rows("SELECT fares FROM totals EMIT CHANGES LIMIT 5;"), json!([[1], [11], [111], [1111], [11_111]]));
}

#[test]
fn a_frozen_server_does_not_mix_two_command_topics_and_a_takeover_turns_off_retention() {
    const SESSION: &[&str] = &["--set", "ottla.session.timeout.ms=3000"];
    let (broker, first) = start("sql-recreated", SESSION);
    first.api.run("CREATE TYPE old AS INT;");
    first.signal(Signal::STOP);
    let second = Server::start(&broker, "second", SESSION);
    eventually("active", || second.api.role());
    second.stop();
    broker.print(&["topic", "delete", COMMAND_TOPIC, "--force"]);
    broker.print(&["topic", "create", COMMAND_TOPIC, "--config", "retention.ms=7654321"]);
    let has_retention = || broker.print(&["topic", "describe", COMMAND_TOPIC]).contains("7654321");
    assert!(has_retention());
    let second = Server::start(&broker, "second", SESSION);
    let types = second.api.run("CREATE TYPE a AS INT; CREATE TYPE b AS INT; CREATE TYPE c AS INT; SHOW TYPES;");
    eventually(false, has_retention);
    first.signal(Signal::CONT);
    eventually("standby", || first.api.role());
    second.stop();
    assert_eq!(first.api.run("SHOW TYPES;"), types);
}

#[test]
fn a_truncated_command_topic_is_named_with_its_cause_and_a_remedy_that_works() {
    let (broker, server) = start("sql-truncated", &[]);
    server.api.run(TAPS);
    server.stop();
    broker.print(&["topic", "delete-records", COMMAND_TOPIC, "--partition", "0", "--all", "--force"]);
    let server = Server::start(&broker, "first", &[]);
    let remedy = format!("`ottla topic delete {COMMAND_TOPIC} --force`");
    eventually(true, || std::fs::read_to_string(&server.log).is_ok_and(|log| log.contains(&remedy)));
    let error = server.api.ksql("SHOW STREAMS;").text();
    assert!(error.contains("retention.ms") && error.contains(&remedy), "{error}");
    broker.print(&["topic", "delete", COMMAND_TOPIC, "--force"]);
    eventually(200, || server.api.ksql(TAPS).status);
}
