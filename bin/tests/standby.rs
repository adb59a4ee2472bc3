//! Tests the commands of a standby with two single brokers. The lane `standby` has whole clusters, and the simulator has the faults.

use crate::backup::{committed_records, connect, open_transaction, start, wait_until, words};
use crate::broker::{Broker, Process};
use ottla_client::{LATEST, TopicPartition};
use std::process::Stdio;

fn values(broker: &Broker) -> [Vec<String>; 2] {
    [0, 1].map(|partition| committed_records(broker, "orders", partition).into_iter().map(|(.., value)| value).collect())
}

fn follow_until(target: &Broker, from: &Broker, sentence: &str) {
    let log = target.folder.join("service.log");
    let _service = Process::start(
        target.command(&["adopt", "--standby", "--from", &from.address]).stderr(std::fs::File::create(&log).unwrap()),
    );
    wait_until(sentence, || std::fs::read_to_string(&log).unwrap().contains(sentence));
}

fn end(broker: &Broker, partition: i32) -> i64 {
    let (at, client) = (TopicPartition::new(&"orders".into(), partition), &mut connect(broker));
    let leader = client.leader("orders", partition).unwrap();
    client.places_at(leader, std::slice::from_ref(&at), LATEST).unwrap().remove(&at).unwrap().unwrap().offset
}

#[test]
fn a_standby_keeps_its_checkpoint_beside_another_source() {
    let (source, other, target) = (start("standby-first"), start("standby-other"), start("standby-kept"));
    source.print(&words("topic create orders --partitions 2"));
    source.print(&words("topic create spare --partitions 1"));
    other.print(&words("topic create new --partitions 1"));
    connect(&source).set_password("alice", "secret").unwrap();
    follow_until(&target, &source, "is ready");
    follow_until(&target, &other, "another cluster");
    assert!(connect(&target).users().unwrap().contains_key("alice"));
    target.feed(&words("produce _ottla-standby"), "by mistake\n");
    target.print(&words("topic delete spare"));
    assert!(target.sentence(&words("adopt promote --force"), 1).contains("spare (deleted or opened)"));
    assert_eq!(target.tool(&words("adopt promote --force --skip-damage")).status.code(), Some(1));
    assert_eq!(target.tool(&words("adopt promote")).status.code(), Some(1));
    target.feed(&words("produce orders"), "open\n");
}

#[test]
fn a_promoted_standby_has_whole_transactions_and_the_old_site_saves_the_rest() {
    let (source, target) = (start("standby-source"), start("standby"));
    source.print(&words("topic create orders --partitions 2"));
    connect(&source).set_password("alice", "secret").unwrap();
    assert!(target.sentence(&words("adopt promote"), 1).contains("is no standby"));
    let follow = ["adopt", "--standby", "--from", &source.address];
    let service = Process::start(target.command(&follow).stderr(Stdio::null()));
    wait_until("a checkpoint", || String::from_utf8_lossy(&target.tool(&words("adopt status")).stderr).contains("checkpoint is"));
    assert!(connect(&target).users().unwrap().contains_key("alice"));
    connect(&source).delete_user("alice").unwrap();
    let (mut whole, mut torn) = (open_transaction(&source, "one", "whole"), open_transaction(&source, "two", "torn"));
    whole.commit().unwrap();
    wait_until("the commit and the deletion", || {
        [0, 1].map(|partition| end(&target, partition)) == [3; 2] && connect(&target).users().unwrap().is_empty()
    });
    drop(service);
    torn.commit().unwrap();
    assert!(target.sentence(&["adopt", "--from", &source.address], 1).contains("add --standby"));
    assert!(target.sentence(&words("adopt promote"), 1).contains("still answers"));

    assert!(target.sentence(&words("adopt finish --without-source"), 1).contains("ottla adopt promote"));
    let report = target.print(&words("adopt promote --force"));
    assert_eq!(target.print(&words("adopt promote")), report);
    assert!(target.tool(&follow).status.success(), "the service ends");
    target.feed(&words("produce orders --partition 0"), "new\n");
    assert_eq!(values(&target), [&["whole", "new"][..], &["whole"]]);
    assert!(source.sentence(&["adopt", "--standby", "--from", &target.address], 1).contains("ottla adopt save"));
    let place = source.folder.join("lost");
    source.print(&["adopt", "save", "--from", &target.address, "--quiet-ms", "0", "--to", place.to_str().unwrap()]);
    for folder in ["orders-0", "orders-1"] {
        let files = std::fs::read_dir(place.join(folder)).unwrap();
        let text: String = files.map(|file| std::fs::read_to_string(file.unwrap().path()).unwrap()).collect();
        assert!(text.lines().count() == 1 && text.contains(r#""value":"torn""#), "{text}");
    }
}

#[test]
fn a_source_from_an_older_backup_gets_no_checkpoint_and_is_saved_whole() {
    let (source, restored, target) = (start("standby-newer"), start("standby-older"), start("standby-ahead"));
    let place = source.folder.join("place").display().to_string();
    source.print(&words("topic create orders --partitions 1"));
    source.feed(&words("produce orders"), "both\n");
    source.print(&["backup", "create", "--to", &place]);
    restored.print(&["backup", "restore", "--from", &place]);
    source.feed(&words("produce orders"), "one\n");
    restored.feed(&words("produce orders"), "other\n");
    connect(&source).set_password("alice", "secret").unwrap();
    follow_until(&target, &source, "is ready");
    follow_until(&target, &restored, "was truncated");
    assert!(connect(&target).users().unwrap().contains_key("alice"));
    target.print(&words("adopt promote --force"));
    let saved =
        restored.print(&["adopt", "save", "--from", &target.address, "--quiet-ms", "0", "--to", &place, "--output", "json"]);
    assert_eq!(serde_json::from_str::<serde_json::Value>(&saved).unwrap()["saved"][0]["records"], 2, "{saved}");
}
