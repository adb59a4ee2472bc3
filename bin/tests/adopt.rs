//! Tests `ottla adopt` with a second Ottla as its source. The lane `adopt` has a real Kafka.

use crate::backup::{
    committed_records, connect, create_compacted, delete_a_price, open_transaction, produce, start, wait_until, words,
};
use crate::broker::{Broker, Process};
use ottla_client::{Committed, Committer, TopicPartition};
use std::process::{Command, Stdio};

const FINISH: &str = "adopt finish --quiet-ms 0";

/// Starts the command, and waits until so many partitions have caught up.
fn follow(source: &Broker, target: &Broker, partitions: usize) -> Process {
    let process = Process::start(target.command(&["adopt", "--from", &source.address]).stderr(Stdio::null()));
    let status = || String::from_utf8(target.tool(&words("adopt status")).stdout).unwrap();
    wait_until("the copy catches up", || status().matches("caught up").count() == partitions);
    process
}

#[test]
fn an_adoption_finishes_only_when_its_source_is_at_rest() {
    let (source, target) = (start("adopt"), start("adopt-target"));
    source.print(&words("topic create orders --partitions 2"));
    create_compacted(&source);
    connect(&source).set_password("alice", "secret").unwrap();
    assert!(target.print(&["adopt", "--from", &source.address, "--dry-run"]).contains("user alice"));
    assert!(target.sentence(&words("adopt status"), 1).contains("has not begun"));

    let mut open = open_transaction(&source, "first", "open");
    drop(follow(&source, &target, 3));
    assert!(target.sentence(&words(FINISH), 1).contains("open transaction"));
    // While the command is away, the source deletes the marker of that transaction in one partition.
    open.commit().unwrap();
    open_transaction(&source, "first", "aborted").abort().unwrap();
    open_transaction(&source, "first", "kept").commit().unwrap();
    let (mut client, at) = (connect(&source), TopicPartition::new(&"orders".into(), 0));
    client.delete_records("orders", 1, 3).unwrap();
    client.create_partitions("orders", 3, None).unwrap();
    client.commit("billing", Committer::OUTSIDE, &[(at.clone(), Committed { offset: 2, leader_epoch: 9 })].into()).unwrap();
    source.feed(&words("produce prices --key-separator :"), "c:6\n");
    wait_until("a compaction", || committed_records(&source, "prices", 0).len() == 3);
    let mut following = follow(&source, &target, 4);
    let json: serde_json::Value = serde_json::from_str(&target.print(&words("adopt status --output json"))).unwrap();
    assert_eq!(json["partitions"][0]["lag"], 0);
    assert!(target.print(&words("adopt verify")).starts_with("7 records in 4 partitions are equal"));

    // The open transaction keeps the command from finishing if a slow machine writes nothing in its quiet time.
    let mut producer = open_transaction(&source, "first", "late");
    wait_until("a refusal", || {
        let mut finish = Process::start(&mut target.command(&words("adopt finish --quiet-ms 300")));
        while finish.0.try_wait().unwrap().is_none() {
            source.feed(&words("produce orders --partition 2"), "more\n");
        }
        std::io::read_to_string(finish.0.stderr.take().unwrap()).unwrap().contains("still grows in partition 2")
    });
    producer.commit().unwrap();
    wait_until("the finish", || target.tool(&words(FINISH)).status.success());
    for partition in 0..3 {
        assert_eq!(committed_records(&target, "orders", partition), committed_records(&source, "orders", partition));
    }
    assert_eq!(connect(&target).committed("billing", None).unwrap()[&at], Committed::at(2));
    open_transaction(&target, "first", "new").commit().unwrap();
    wait_until("the command ends", || following.0.try_wait().unwrap().is_some_and(|status| status.success()));
}

#[test]
fn a_truncated_or_recreated_source_stops_only_its_own_copy() {
    let (mut source, target) = (start("adopt-stops"), start("adopt-stops-target"));
    produce(&source, "shorter rewritten recreated healthy", "1\n");
    let (data, earlier) = (source.folder.join("data"), source.folder.join("earlier"));
    source.restart_after(|_| assert!(Command::new("cp").arg("-a").args([&data, &earlier]).status().unwrap().success()));
    produce(&source, "shorter rewritten", "lost\n");
    drop(follow(&source, &target, 4));
    source.restart_after(|_| std::fs::remove_dir_all(&data).and_then(|()| std::fs::rename(&earlier, &data)).unwrap());
    connect(&source).delete_topic("recreated").unwrap();
    produce(&source, "rewritten rewritten recreated recreated healthy", "other\n");

    drop(follow(&source, &target, 1));
    let error = target.sentence(&words("adopt status"), 1);
    for reason in ["recreated the topic", "ends at offset 1, but the copy at 2", "another record than the copy at offset 1"] {
        assert!(error.contains(reason), "{error}");
    }
    for topic in ["shorter", "rewritten", "recreated"] {
        assert!(target.sentence(&words(&format!("{FINISH} --topic {topic}")), 1).contains("has stopped"));
        assert!(committed_records(&target, topic, 0).iter().all(|record| record.2 != "other"));
    }
    target.sentence(&words("adopt verify"), 1);
    target.print(&words("adopt finish --without-source --quiet-ms 0"));
    produce(&target, "shorter", "new\n");
}

#[test]
fn a_copy_that_has_missed_a_topic_or_a_tombstone_does_not_finish() {
    let (source, target) = (start("adopt-misses"), start("adopt-misses-target"));
    create_compacted(&source);
    drop(follow(&source, &target, 1));
    delete_a_price(&source);
    source.print(&words("topic create late"));
    assert!(target.sentence(&words(FINISH), 1).contains("not being adopted: late"));
    assert!(target.sentence(&words(&format!("{FINISH} --topic prices")), 1).contains("offset 3: the copy has missed a deletion"));
}
