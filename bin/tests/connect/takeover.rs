//! A standby, a restore, and the stored form of the command topic.

use super::{
    COMMAND_TOPIC, FEW_PARTITIONS, TRUSTING, Worker, await_entry, broker, eventually, expect_lines, refused, sink, source, start,
    with, words,
};
use crate::broker::{Broker, Process};
use ottla_connect_server::limits::WORKER_NAMES_MAX;
use rustix::process::Signal;
use serde_json::json;

const QUICK: [&str; 2] = ["--set", "session.timeout.ms=2000"];

/// The active worker and its standby. On a busy machine, either may have missed its short session.
#[track_caller]
fn by_role(mut workers: [Worker; 2]) -> [Worker; 2] {
    eventually(["active", "standby"], || {
        workers.reverse();
        workers.each_ref().map(|worker| worker.api.role())
    });
    workers
}

pub(super) fn delete_topic(broker: &Broker, name: &str) {
    broker.print(&["topic", "delete", name, "--force"]);
    eventually(false, || broker.print(&words("topic list")).contains(name));
}

#[test]
fn each_line_arrives_once_although_the_active_worker_freezes_and_dies() {
    let (broker, first) = start("connect-takeover", &QUICK);
    first.append("in", "1\n");
    first.api.create("in", &source("in", "lines"));
    expect_lines(&broker, "1\n");
    let [first, second] = by_role([first, Worker::start(&broker, &QUICK)]);
    let paused = json!({ "name": "out", "config": sink("lines", "out"), "initial_state": "PAUSED" });
    // A takeover may swallow the first answer.
    assert!([201, 409].contains(&second.api.post("/connectors", &paused).status));
    eventually("PAUSED", || second.api.get("/connectors?expand=status").json()["out"]["status"]["connector"]["state"].clone());

    first.signal(Signal::STOP);
    eventually("active", || second.api.role());
    first.append("in", "2\n");
    expect_lines(&broker, "1\n2\n");
    // The old task wakes up, and finds a line that it has not read.
    first.signal(Signal::CONT);
    let [second, first] = by_role([first, second]);
    first.append("in", "3\n");
    expect_lines(&broker, "1\n2\n3\n");
    drop(second);
    first.append("in", "4\n");
    expect_lines(&broker, "1\n2\n3\n4\n");
    first.api.await_task("out", "state", "PAUSED");
    assert_eq!(first.read("out"), "");
}

#[test]
fn connectors_are_held_after_a_restore_or_an_adoption_and_then_go_on() {
    let (old, mut first) = start("connect-backup", &[]);
    old.print(&words("topic create lines --partitions 1"));
    first.append("in", "1\n2\n");
    first.api.create("in", &super::sealing::with_login("ann:password"));
    first.api.create("out", &sink("lines", "out"));
    first.await_commit(&old, 2);
    // A worker that stops while it stores these leaves an open transaction, for which a move would wait.
    for name in ["in", "out"] {
        await_entry(&old, &format!(r#"{{"used":{{"name":"{name}""#));
    }
    first.stop();
    let (place, new) = (old.folder.join("place").display().to_string(), broker("connect-restored"));
    old.print(&["backup", "create", "--to", &place]);
    new.print(&["backup", "restore", "--from", &place]);
    std::fs::rename(&first.files, new.folder.join("files")).expect("one volume");
    let mut second = Worker::start(&new, &[]);
    second.append("in", "3\n");
    release(&second, "1\n2\n");
    second.await_commit(&new, 3);
    second.stop();
    second = Worker::start(&new, &[]);
    ["in", "out"].iter().for_each(|name| second.api.await_task(name, "connected", "true"));
    second.stop();

    let last = broker("connect-adopted");
    let _following = Process::start(last.command(&["adopt", "--from", &new.address]).stderr(std::process::Stdio::null()));
    eventually(true, || last.tool(&words("adopt finish --quiet-ms 0 --ignore-active-groups")).status.success());
    std::fs::rename(&second.files, last.folder.join("files")).expect("one volume");
    let third = Worker::start(&last, &[]);
    third.append("in", "4\n");
    release(&third, "1\n2\n3\n");
    third.await_file("out", "1\n2\n3\n4\n");
}

#[test]
fn connectors_are_held_if_the_command_topic_alone_is_restored() {
    let (broker, mut first) = start("connect-alone", &[]);
    first.append("in", "");
    first.api.create("in", &source("in", "lines"));
    first.api.create("out", &sink("lines", "out"));
    ["in", "out"].iter().for_each(|name| first.api.await_task(name, "connected", "true"));
    first.stop();
    let place = broker.folder.join("backups").display().to_string();
    broker.print(&["backup", "create", "--to", &place]);
    delete_topic(&broker, COMMAND_TOPIC);
    broker.print(&["backup", "restore", "--from", &place, "--topic", COMMAND_TOPIC]);
    let second = Worker::start(&broker, &[]);
    second.append("in", "1\n");
    release(&second, "");
    second.await_file("out", "1\n");
}

fn release(worker: &Worker, written: &str) {
    for name in ["out", "in"] {
        worker.api.await_task(name, "activity", "another cluster");
        assert_eq!(worker.api.metric("waiting", name), Some(1));
        super::commands::run(worker, "list", 0, &format!("ottla connect resume {name}"));
        assert_eq!((worker.api.task(name)["state"].take(), worker.read("out")), (json!("PAUSED"), written.to_owned()));
        assert_eq!(worker.api.ask("PUT", &format!("{name}/resume")).status, 202);
    }
}

#[test]
fn a_source_misses_its_position_also_after_a_reset_of_its_topics() {
    let (broker, worker) = start("connect-forgotten", &[]);
    worker.append("in", "1\n");
    worker.api.create("a.b", &source("in", "lines"));
    worker.api.await_task("a.b", "counters", r#""records_out":1"#);
    assert_eq!(["a.b/stop", "a.b/topics/reset"].map(|path| worker.api.ask("PUT", path).status), [204, 202]);
    delete_topic(&broker, "_ottla-connect-connect-cluster-connector-a-b-7cf147169b83fcdd3080");
    worker.api.ask("PUT", "a.b/resume");
    worker.api.await_task("a.b", "problem", "no longer exists");
}

#[test]
fn deleted_names_have_a_limit() {
    let broker = broker("connect-names");
    let entries = (0..WORKER_NAMES_MAX).map(|number| format!("n{number}")).flat_map(|name| {
        let definition = json!({ "name": name, "config": {}, "reads": [], "writes": [] });
        [json!({ "connector": { "state": "STOPPED", "definition": definition } }), json!({ "deleted": { "name": name } })]
    });
    broker.print(&["topic", "create", COMMAND_TOPIC, "--partitions", "1"]);
    let lines = String::from_iter(entries.map(|entry| format!("ottla-connect/1|{entry}\n")));
    broker.feed(&["produce", COMMAND_TOPIC, "--key-separator", "|"], &lines);
    let worker = Worker::start(&broker, &[TRUSTING]);
    worker.append("in", "");
    eventually("active", || worker.api.role());
    refused(&worker.api.put("new", &source("in", "lines")), 400, "those of a deleted connector");
    worker.api.create("n7", &source("in", "lines"));
}

/// All later builds must read these records, and find the same topic of offsets.
#[test]
fn the_records_of_version_1_keep_their_meaning() {
    let broker = broker("connect-stored");
    let config = with(source("in", "[hidden]"), "name=a.b");
    let sealed = "BwcHBwcHBwcHBwcH3QEfiropYNHgsn747v+YHRnheKysEP1QiuHy15q1h5sWn3o=";
    let connector = |name| {
        json!({ "connector": { "state": "STOPPED", "definition": {
        "name": name, "config": config, "sealed": sealed, "author": "ann", "basis": null, "reads": [], "writes": ["lines"],
    } } })
    };
    let entries = [
        connector("a.b"),
        connector("gone"),
        json!({ "used": { "name": "a.b", "topics": ["first"] } }),
        json!({ "unused": { "name": "a.b" } }),
        json!({ "used": { "name": "a.b", "topics": ["second"] } }),
        json!({ "state": { "name": "a.b", "state": "RUNNING" } }),
        json!({ "deleted": { "name": "gone" } }),
    ];
    broker.print(&["topic", "create", COMMAND_TOPIC, "--partitions", "1"]);
    let produce = |text: &str| broker.feed(&["produce", COMMAND_TOPIC, "--key-separator", "|"], text);
    produce(&entries.map(|entry| format!("ottla-connect/1|{entry}\n")).concat());
    let mut worker = Worker::start(&broker, &[TRUSTING]);
    worker.append("in", "1\n");
    // The source has written before, so it must not begin again by itself.
    worker.api.await_task("a.b", "problem", "_ottla-connect-connect-cluster-connector-a-b-7cf147169b83fcdd3080, which had");
    for (method, path, status) in [("PUT", "a.b/stop", 204), ("DELETE", "a.b/offsets", 200), ("PUT", "a.b/resume", 202)] {
        assert_eq!(worker.api.ask(method, path).status, status);
    }
    eventually(json!(["lines", "second"]), || worker.api.ask("GET", "a.b/topics").ok()["a.b"]["topics"].take());
    assert_eq!(worker.api.get("/connectors").ok(), json!(["a.b"]));
    worker.stop();
}

/// Python's `hmac` has made these signatures. The second record replaces the secret, which then signs the third in vain.
#[test]
fn signatures_keep_their_form_and_a_later_version_stops_the_worker() {
    let broker = broker("connect-signed");
    broker.print(&["topic", "create", COMMAND_TOPIC, "--partitions", "1"]);
    let records = [
        r#"ottla-connect/1 +mFcpG/zpZvi65tu D/yFuPnkOxn52oHXkxEFVfGB1rCNtVCk/ZZEABvN5BM=|{"takeover":{"term":"a","url":""}}"#,
        r#"ottla-connect/1 MmU8uDbHDuIc613S 4mLhLCSPtwaWWJoNbw453NXSFHUh7QUy5hdxN7DX8dQ=|{"takeover":{"term":"b","url":""}}"#,
        "ottla-connect/2 +mFcpG/zpZvi65tu +Tv09gLoHf3EPr5xKD7SvxqKR6xIcRz0B/an1gKOFno=|{}",
        "ottla-connect/2 MmU8uDbHDuIc613S tsb5CmHk5YzOP0In/zZkNW35Zv/9QjG2/PuNQKhHVNE=|{}",
    ];
    broker.feed(&["produce", COMMAND_TOPIC, "--key-separator", "|"], &(records.join("\n") + "\n"));
    let mut worker = Worker::start(&broker, &[&format!("--set=ottla.password.secret={} {}", "n".repeat(32), "o".repeat(32))]);
    worker.await_log("the record at offset 3");
    eventually(500, || worker.api.0.get("/health").status);
    worker.await_log("upgrade this server");
    worker.stop();
}

#[test]
fn a_worker_of_a_restored_cluster_changes_nothing_in_the_old_one() {
    let (old, first) = start("connect-original", &[]);
    old.print(&words("topic create lines --partitions 1"));
    first.api.create("out", &sink("lines", "out"));
    first.api.await_task("out", "connected", "true");
    let place = old.folder.join("place").display().to_string();
    let new = Broker::start_set("connect-drill", &format!("{FEW_PARTITIONS}group.initial.rebalance.delay.ms=300000\n"));
    old.print(&["backup", "create", "--to", &place]);
    new.print(&["backup", "restore", "--from", &place]);
    let second = Worker::start(&new, &[]);
    eventually(true, || {
        let answer = second.api.0.delete("/connectors/out");
        refused(&answer, 503, "");
        answer.text().contains("another cluster")
    });
    assert_eq!(first.api.get("/connectors").ok(), json!(["out"]));
}
