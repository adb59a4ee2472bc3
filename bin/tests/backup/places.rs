//! Tests that no command hides or destroys a good backup, and that damage costs only the damaged records.

use super::{
    SETTINGS, committed_records, connect, create, files, offline, open_transaction, place, produce, restore, start, words,
};
use crate::broker::Broker;
use ottla_client::{Committed, Committer, TopicPartition};
use std::path::{Path, PathBuf};

fn values(broker: &Broker, topic: &str) -> Vec<String> {
    committed_records(broker, topic, 0).into_iter().map(|record| record.2).collect()
}

fn objects(broker: &Broker, topic: &str) -> Vec<PathBuf> {
    files(broker.folder.join("place/backups/topics").join(topic))
}

/// Flips a bit. A second call undoes that.
fn flip(file: &Path) {
    let mut bytes = std::fs::read(file).unwrap();
    *bytes.last_mut().unwrap() ^= 1;
    std::fs::write(file, bytes).unwrap();
}

#[track_caller]
fn refuses(broker: &Broker, line: &[&str], reason: &str) {
    let said = broker.sentence(line, 1);
    assert!(said.contains(reason), "{said}");
}

#[test]
fn a_nightly_job_does_not_hide_the_good_backup() {
    let mut broker = start("backup-nightly");
    produce(&broker, "orders", "1\n2\n");
    let (place, good, data) = (place(&broker), create(&broker), broker.folder.join("data"));
    let (nightly, take_over) = (["backup", "create", "--to", &place], ["backup", "create", "--to", &place, "--take-over"]);
    broker.restart_after(|_| std::fs::remove_dir_all(&data).unwrap());
    refuses(&broker, &nightly, "backups of another cluster");
    let empty = broker.print(&take_over);
    refuses(&broker, &restore(&place, ""), "backups of several clusters");
    assert!(offline(&place, "verify").1.contains("backups of several clusters"));

    // A restore is interrupted, and goes on with its own backup.
    flip(&objects(&broker, "orders")[0]);
    refuses(&broker, &restore(&place, &format!("--backup {good}")), "is damaged");
    refuses(&broker, &take_over, "the restore of orders is not finished");
    let adopter = Broker::start_set("adopts-half", "");
    drop(crate::adopt::follow(&broker, &adopter, 1));
    let refused = adopter.tool(&Vec::from_iter(crate::adopt::FINISH.split(' ')));
    assert!(!refused.status.success() && String::from_utf8_lossy(&refused.stderr).contains("finish that first"), "{refused:?}");
    flip(&objects(&broker, "orders")[0]);
    broker.print(&restore(&place, ""));
    assert_eq!(values(&broker, "orders"), ["1", "2"]);

    // The restored copy has the cluster id and the topic ids of the original.
    assert!(offline(&place, &format!("delete --backup {}", empty.trim())).0);
    produce(&broker, "orders", "test\n");
    refuses(&broker, &nightly, "backups of another cluster");
    broker.print(&take_over);
    refuses(&broker, &restore(&place, "--topic orders --as again"), "backups of several clusters");

    assert!(offline(&place, &format!("delete --backup {good}")).0);
    broker.print(&words("topic delete orders"));
    broker.print(&nightly);
    refuses(&broker, &restore(&place, ""), "no topic in its newest backup");
}

#[test]
fn a_restore_goes_on_after_damage_only_on_request_and_names_it() {
    let broker = start("backup-skip");
    broker.print(&words("topic create orders --partitions 2"));
    let at = TopicPartition::new(&"orders".into(), 0);
    connect(&broker).commit("billing", Committer::OUTSIDE, &[(at.clone(), Committed::at(0))].into()).unwrap();
    // The second of three objects has the marker that aborts a record of the first.
    let mut producer = open_transaction(&broker, "first", "aborted");
    create(&broker);
    producer.abort().unwrap();
    broker.feed(&words("produce orders --partition 0"), "lost\n");
    super::wait_until("the marker", || values(&broker, "orders") == ["lost"]);
    create(&broker);
    super::write(&mut producer, "kept");
    producer.commit().unwrap();
    super::wait_until("the marker", || values(&broker, "orders").len() == 2);
    create(&broker);
    let (place, damaged) = (place(&broker), &objects(&broker, "orders")[1]);
    flip(damaged);
    let (plain, skipping) =
        (restore(&place, "--topic orders --as again"), restore(&place, "--topic orders --as again --skip-damage"));
    refuses(&broker, &plain, "--skip-damage");
    assert_eq!(committed_records(&broker, "again", 1).len(), 1, "the other partition is whole");
    refuses(&broker, &restore(&place, "--topic orders --as most --skip-damage"), "offsets 1 to 2 of partition 0 of topic most");
    assert_eq!(values(&broker, "most"), ["kept"]);
    produce(&broker, "most", "open\n");

    // A group of another type ends the next run after its import. No later run may forget the gap.
    connect(&broker).delete_group("billing").unwrap();
    connect(&broker).alter_share_offsets("billing", &[(at, 0)].into()).unwrap();
    refuses(&broker, &skipping, "in use in this cluster: billing");
    flip(damaged);
    connect(&broker).delete_group("billing").unwrap();
    refuses(&broker, &plain, "an earlier run has skipped them");
    refuses(&broker, &skipping, "the topics are open, but have 1 gap");
}

#[test]
fn an_unreadable_batch_costs_a_backup_only_its_records() {
    let mut broker = Broker::start_set("backup-gap", &format!("{SETTINGS}ottla.scrub.bytes.per.second=0\n"));
    for (topics, lines) in [("orders bills", "first\n"), ("orders", "second\nalso second\n"), ("orders", "third\n")] {
        produce(&broker, topics, lines);
    }
    let is_log = |file: &PathBuf| file.to_string_lossy().contains("/orders-0.") && file.extension().is_some_and(|it| it == "log");
    let log = files(broker.folder.join("data")).into_iter().find(is_log).unwrap();
    let spoil = |broker: &mut Broker| {
        broker.signal("TERM");
        assert_eq!(broker.exit_within(super::PATIENCE), Some(0));
        let mut bytes = std::fs::read(&log).unwrap();
        let seconds: Vec<usize> =
            (0..bytes.len()).filter(|at| bytes[*at..].get(1..).is_some_and(|it| it.starts_with(b"econd"))).collect();
        seconds.into_iter().for_each(|at| bytes[at] ^= 32);
        std::fs::write(&log, bytes).unwrap();
        broker.start_again();
        broker.wait_for_leaders();
    };
    spoil(&mut broker);
    let (place, gap) = (place(&broker), "offsets 1 to 2 of partition 0 of topic orders");
    let nightly = ["backup", "create", "--to", &place, "--patience-ms", "3000"];
    // A busy machine may need more than that patience for another request.
    super::wait_until("a backup with a gap", || broker.sentence(&nightly, 1).contains(gap));
    assert!(matches!(offline(&place, "verify"), (false, said) if said.contains(gap)));
    let manifest = files(broker.folder.join("place/backups/manifests")).pop().unwrap();
    assert!(std::fs::read(manifest).unwrap().starts_with(b"ottla-backup 2 "), "an earlier release must refuse it");
    broker.print(&restore(&place, "--topic bills --as bills-again"));
    refuses(&broker, &restore(&place, "--topic orders --as again"), gap);
    refuses(&broker, &restore(&place, "--topic orders --as again --skip-damage"), gap);
    assert_eq!(values(&broker, "again"), ["first", "third"]);

    spoil(&mut broker);
    broker.print(&words("damage scrub"));
    create(&broker);
    broker.print(&restore(&place, "--topic orders --as whole"));
    assert_eq!(values(&broker, "whole").len(), 4);
}

#[test]
fn a_cluster_with_one_restored_topic_does_not_hide_the_backup_of_an_earlier_release() {
    let mut broker = start("backup-ownerless");
    produce(&broker, "orders bills", "1\n");
    let (place, id, data) = (place(&broker), create(&broker), broker.folder.join("data"));
    // An earlier release wrote the same manifest without its owner.
    let path = broker.folder.join("place/backups/manifests").join(id);
    let mut manifest: serde_json::Value =
        serde_json::from_str(std::fs::read_to_string(&path).unwrap().split_once('\n').unwrap().1).unwrap();
    manifest.as_object_mut().unwrap().remove("owner").unwrap();
    let body = manifest.to_string();
    let bit = |crc: u64, _| (crc >> 1) ^ ((crc & 1) * 0x9A6C_9329_AC4B_C9B5);
    let crc = !body.bytes().fold(u64::MAX, |crc, byte| (0..8).fold(crc ^ u64::from(byte), bit));
    std::fs::write(path, format!("ottla-backup 1 {crc:016x}\n{body}")).unwrap();
    broker.restart_after(|_| std::fs::remove_dir_all(&data).unwrap());
    broker.print(&restore(&place, "--topic orders"));
    refuses(&broker, &["backup", "create", "--to", &place], "backups of another cluster");
    refuses(&broker, &restore(&place, "--exclude-topic orders,bills"), "has no topic to restore");
    broker.print(&restore(&place, "--exclude-topic orders"));
    create(&broker);
}
