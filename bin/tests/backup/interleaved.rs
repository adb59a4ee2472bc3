//! Acts between two requests of `ottla backup create`.

use super::relay::{self, Held, is};
use super::{committed_records, connect, offline, open_transaction, place, produce, restore, words};
use crate::broker::Broker;
use ottla_client::{Committed, Committer, Target, TopicPartition};
use ottla_core::api::backup::BackupOrder;
use ottla_core::protocol::ApiKey;
use std::sync::mpsc::Receiver;
use std::thread;
use std::time::Duration;

fn start(name: &str) -> (Broker, Receiver<Held>) {
    relay::start(name, "ottla-backup")
}

/// Makes a backup, and calls `before` with each request to a leader or coordinator. Returns the command's messages.
fn create(broker: &Broker, requests: &Receiver<Held>, before: impl FnMut(&[u8])) -> String {
    let (is_done, said) = try_create(broker, requests, before);
    assert!(is_done, "{said}");
    said
}

fn try_create(broker: &Broker, requests: &Receiver<Held>, mut before: impl FnMut(&[u8])) -> (bool, String) {
    let mut command = broker.command(&["backup", "create", "--to", &place(broker)]);
    let run = thread::spawn(move || command.output().unwrap());
    while !run.is_finished() {
        if let Ok((request, _hold)) = requests.recv_timeout(Duration::from_millis(20)) {
            before(&request);
        }
    }
    let output = run.join().unwrap();
    (output.status.success(), String::from_utf8(output.stderr).unwrap())
}

#[test]
fn a_commit_between_the_groups_and_the_ends_makes_the_backup_take_a_later_moment() {
    let (broker, requests) = start("backup-commit");
    broker.print(&words("topic create orders --partitions 2"));
    let at = |topic: &str| TopicPartition::new(&topic.into(), 0);
    let mut producer = open_transaction(&broker, "counts", "counted");
    producer.add_offsets("counter", Committer::OUTSIDE, &[(at("orders"), Committed::at(1))].into()).unwrap();
    let (mut open, mut has_groups) = (Some(producer), false);
    let said = create(&broker, &requests, |request| {
        has_groups |= is(ApiKey::ListGroups, request);
        if let Some(mut producer) = open.take_if(|_| has_groups && is(ApiKey::ListOffsets, request)) {
            // A second backup would end the pause in this way.
            connect(&broker).ask(Target::Any, &BackupOrder::PauseCommits(0).request()).unwrap();
            producer.commit().unwrap();
        }
    });
    assert!(said.contains("looks for a later moment: a transaction was committed"), "{said}");
    broker.print(&restore(&place(&broker), "--topic orders --as again"));
    assert_eq!([0, 1].map(|partition| committed_records(&broker, "again", partition).len()), [1, 1]);
    assert_eq!(connect(&broker).committed("counter", None).unwrap()[&at("again")].offset, 1);
}

#[test]
fn a_topic_that_is_recreated_during_the_cut_has_only_its_new_records() {
    let (broker, requests) = start("backup-recreated");
    produce(&broker, "orders", "old\n");
    let mut is_old = true;
    create(&broker, &requests, |request| {
        if is(ApiKey::ListGroups, request) && std::mem::take(&mut is_old) {
            broker.print(&words("topic delete orders"));
            produce(&broker, "orders", "new\nnewer\n");
        }
    });
    broker.print(&restore(&place(&broker), "--topic orders --as again"));
    assert_eq!(committed_records(&broker, "again", 0).into_iter().map(|it| it.2).collect::<Vec<_>>(), ["new", "newer"]);
}

#[test]
fn a_partition_above_the_limit_of_a_fetch_comes_in_several() {
    const FETCH_BYTES_MAX: [u8; 4] = (4_i32 << 20).to_be_bytes();
    let (broker, requests) = start("backup-fetches");
    broker.print(&words("topic create orders"));
    broker.feed(&words("produce orders --batch 10"), &("x".repeat(10_000) + "\n").repeat(450));
    let mut fetches = 0;
    create(&broker, &requests, |request| {
        fetches += usize::from(is(ApiKey::Fetch, request) && request.windows(4).any(|field| field == FETCH_BYTES_MAX));
    });
    assert!(fetches >= 2, "{fetches}");
    assert!(offline(&place(&broker), "verify").1.contains("is whole: 2 objects"));
    broker.print(&restore(&place(&broker), "--topic orders --as again"));
    assert!(committed_records(&broker, "again", 0) == committed_records(&broker, "orders", 0));
}

#[test]
fn a_running_backup_locks_its_place_and_fails_if_it_loses_the_lock() {
    let (broker, requests) = start("backup-lock");
    produce(&broker, "orders", "1\n");
    create(&broker, &requests, |_| {});
    let (place, folder) = (place(&broker), broker.folder.join("place/backups"));
    let manifests = super::files(folder.join("manifests"));
    let delete = format!("delete --backup {}", manifests[0].file_name().unwrap().display());
    let mut refusal = None;
    let (is_done, said) = try_create(&broker, &requests, |request| {
        if is(ApiKey::ListGroups, request) && refusal.is_none() {
            refusal = Some(offline(&place, &delete));
            // A command that has seen no renewal for a whole lease removes the claim.
            let claims = super::files(folder.join("locks")).into_iter().filter(|file| file.extension().is_none());
            claims.for_each(|claim| drop(std::fs::remove_file(claim)));
        }
    });
    assert!(matches!(&refusal, Some((false, said)) if said.contains("is locked by `ottla backup create`")), "{refusal:?}");
    assert!(!is_done && said.contains("has lost the lock"), "{said}");
    assert_eq!(super::files(folder.join("manifests")), manifests);
    assert!(offline(&place, "verify").0 && offline(&place, &delete).0);
}
