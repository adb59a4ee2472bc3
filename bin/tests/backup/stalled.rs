//! A restore or an adoption stalls right before a change, and goes on when its topics are open or replaced.

use super::relay::{self, Held, is};
use super::{PATIENCE, committed_records, connect, create, place, produce, start, wait_until, words};
use crate::adopt::{FINISH, commit, follow, offset};
use crate::broker::{Broker, Process, ottla};
use ottla_core::api::import::IMPORT_CLIENT_ID;
use ottla_core::api::import_fence::client_id_during;
use ottla_core::protocol::ApiKey;
use std::process::Stdio;
use std::sync::mpsc::Receiver;

const ALLOW: &str = "acl allow alice --operation read --topic orders";

/// Runs `meanwhile` before the command's first request of this kind. Returns whether the command succeeds, and its messages.
fn stall(target: &Broker, requests: Receiver<Held>, line: &str, key: ApiKey, meanwhile: impl FnOnce()) -> (bool, String) {
    let relay = format!("127.0.0.1:{}", connect(target).metadata(None).unwrap().brokers[0].port);
    let reach = ["--bootstrap-server", &relay, "--parallel", "1", "--patience-ms", "10000"];
    let mut process = Process::start(ottla().args(words(line)).args(reach).stderr(Stdio::piped()));
    let held = std::iter::repeat_with(|| requests.recv_timeout(PATIENCE).unwrap()).find(|(request, _)| is(key, request));
    // Otherwise the command would repeat its request on a slow machine.
    let signal = |name: &str| {
        assert!(std::process::Command::new("kill").args([name, &process.0.id().to_string()]).status().unwrap().success())
    };
    signal("-STOP");
    drop(requests);
    meanwhile();
    drop(held);
    signal("-CONT");
    wait_until("the command ends", || process.0.try_wait().unwrap().is_some());
    (process.0.wait().unwrap().success(), std::io::read_to_string(process.0.stderr.take().unwrap()).unwrap())
}

fn adoption_stalls_before(key: ApiKey) {
    let (source, (target, requests)) =
        (start(&format!("late-{key:?}")), relay::start(&format!("late-copy-{key:?}"), IMPORT_CLIENT_ID));
    source.print(&words("topic create orders --partitions 1 --config retention.ms=777777"));
    produce(&source, if key == ApiKey::CreateTopics { "gone orders" } else { "orders" }, "a\n");
    source.print(&words(ALLOW));
    let (is_done, said) = stall(&target, requests, &format!("adopt --from {}", source.address), key, || {
        source.tool(&words("topic delete gone"));
        drop(follow(&source, &target, 1));
        target.print(&words(FINISH));
        let (mut owner, orders) = (connect(&target), ottla_client::Resource::topic("orders"));
        owner.alter_configs(&orders, &[("retention.ms", Some("888888"))]).unwrap();
        assert_eq!(owner.delete_acls(&[Default::default()]).unwrap().len(), 1);
    });
    assert!(is_done, "{said}");
    assert!(target.print(&words("topic describe orders")).contains("888888"));
    assert!(!target.print(&words("topic list")).contains("gone"));
    assert!(!target.print(&words("acl list")).contains("alice"));
}

#[test]
fn a_late_adoption_leaves_no_copy_of_a_deleted_topic() {
    adoption_stalls_before(ApiKey::CreateTopics);
}

#[test]
fn a_late_adoption_changes_no_setting() {
    adoption_stalls_before(ApiKey::IncrementalAlterConfigs);
}

#[test]
fn a_late_adoption_gives_no_revoked_right_back() {
    adoption_stalls_before(ApiKey::CreateAcls);
}

#[test]
fn a_late_finish_moves_no_group_back() {
    let (source, (target, requests)) = (start("late-finish"), relay::start("late-finish-copy", "ottla-adopt-finish"));
    produce(&source, "orders", "a\nb\nc\n");
    commit(&source, "billing", 1);
    drop(follow(&source, &target, 1));
    let (is_done, said) = stall(&target, requests, FINISH, ApiKey::OffsetCommit, || commit(&target, "billing", 3));
    assert!(is_done, "{said}");
    assert_eq!(offset(&target, "billing"), Some((3, String::new())));
}

#[test]
fn a_late_finish_brings_no_deleted_group_back() {
    let (source, (target, requests)) = (start("late-group"), relay::start("late-group-copy", "ottla-adopt-finish"));
    produce(&source, "orders", "a\n");
    commit(&source, "billing", 1);
    drop(follow(&source, &target, 1));
    stall(&target, requests, FINISH, ApiKey::OffsetCommit, || connect(&target).delete_group("billing").unwrap());
    assert_eq!(offset(&target, "billing"), None);
}

#[test]
fn a_late_finish_writes_no_offset_of_a_share_group() {
    let (source, (target, requests)) = (start("late-share"), relay::start("late-share-copy", "ottla-adopt-finish"));
    produce(&source, "orders", "a\nb\nc\n");
    let at = ottla_client::TopicPartition { topic: "orders".into(), partition: 0 };
    let reset = |broker, start| connect(broker).alter_share_offsets("workers", &[(at.clone(), start)].into()).unwrap();
    reset(&source, 2);
    drop(follow(&source, &target, 1));
    let (is_done, said) = stall(&target, requests, FINISH, ApiKey::ListGroups, || reset(&target, 1));
    assert!(!is_done && said.contains("lowered these offsets: 2 of workers"), "{said}");
    assert_eq!(connect(&target).share_offsets("workers").unwrap()[&at].start, Some(1));
}

#[test]
fn a_backup_fails_if_a_broker_finds_a_foreign_batch_meanwhile() {
    let (broker, requests) = relay::start("late-finding", "ottla-backup");
    produce(&broker, "orders", "a\n");
    let find = || _ = broker.print(&words("config set --all-brokers backup.read.again.orders-0=true"));
    let (is_done, said) = stall(&broker, requests, &format!("backup create --to {}", place(&broker)), ApiKey::Fetch, find);
    assert!(!is_done && said.contains("a batch of another partition"), "{said}");
}

#[test]
fn finish_fails_if_the_source_finds_a_foreign_batch_meanwhile() {
    let (source, (target, requests)) = (start("late-doubt"), relay::start("late-doubt-copy", IMPORT_CLIENT_ID));
    produce(&source, "orders", "a\n");
    follow_through(&source, &target, &requests);
    let find = || _ = source.print(&words("config set --all-brokers backup.read.again.orders-0=true"));
    let (is_done, said) = stall(&target, requests, FINISH, ApiKey::Produce, find);
    assert!(!is_done && said.contains("findings of damage have changed"), "{said}");
}

/// Adopts, and lets the relay pass all requests meanwhile.
fn follow_through(source: &Broker, target: &Broker, requests: &Receiver<Held>) {
    std::thread::scope(|scope| {
        let copying = scope.spawn(|| drop(follow(source, target, 1)));
        while !copying.is_finished() {
            drop(requests.recv_timeout(std::time::Duration::from_millis(20)));
        }
    });
}

#[test]
fn the_fence_holds_as_soon_as_one_of_its_topics_is_open() {
    let target = start("fence");
    target.print(&words("topic create closed --config ottla.import=test"));
    target.print(&words("topic create open"));
    let [closed, open] =
        ["closed", "open"].map(|name| connect(&target).metadata(Some(&[name])).unwrap().topics[0].topic_id.to_string());
    let passes = |ids: &[&str]| connect(&target).named(&client_id_during(ids)).delete_acls(&[Default::default()]).is_ok();
    assert_eq!([passes(&[closed.as_str(); 1_400]), passes(&[&closed, &open]), passes(&["nonsense"])], [true, false, false]);
}

#[test]
fn copied_offsets_keep_their_mark_until_the_topics_are_open() {
    let (source, (target, requests)) = (start("marked"), relay::start("marked-copy", IMPORT_CLIENT_ID));
    produce(&source, "orders", "a\n");
    commit(&source, "billing", 1);
    follow_through(&source, &target, &requests);
    let look = || assert_eq!(offset(&target, "billing"), Some((1, "ottla-adopt:".to_owned())));
    assert!(stall(&target, requests, FINISH, ApiKey::IncrementalAlterConfigs, look).0);
}

#[test]
fn a_late_manifest_does_not_bring_a_deleted_backup_back() {
    let broker = start("late-manifest");
    produce(&broker, "orders", "a\n");
    let (kept, deleted) = (create(&broker), create(&broker));
    std::fs::write(format!("{}/backups/manifests/{deleted}.deleted-1", place(&broker)), "").unwrap();
    let listed = super::offline(&place(&broker), "list").1;
    assert!(listed.contains(&kept) && !listed.contains(&deleted), "{listed}");

    // A restore of it had begun.
    broker.print(&words("topic delete orders"));
    broker.print(&["topic", "create", "begun", "--config", &format!("ottla.import=backup {deleted} id=A")]);
    assert!(broker.sentence(&super::restore(&place(&broker), ""), 1).contains("which the place lacks"));
}

/// The user deletes the copy, and then runs `replace`. Returns the cluster.
fn restore_stalls_before(key: ApiKey, replace: impl FnOnce(&Broker)) -> Broker {
    let (source, (target, requests)) =
        (start(&format!("saved-{key:?}")), relay::start(&format!("replaced-{key:?}"), IMPORT_CLIENT_ID));
    produce(&source, "orders", "a\nb\nc\n");
    commit(&source, "billing", 2);
    connect(&source).delete_records("orders", 0, 2).unwrap();
    create(&source);
    let (is_done, said) = stall(&target, requests, &format!("backup restore --from {}", place(&source)), key, || {
        target.print(&words("topic delete orders"));
        replace(&target);
    });
    assert!(!is_done && (said.contains("deleted") || said.contains("replaced")), "{said}");
    target
}

fn begin_another_import(target: &Broker) {
    target.print(&words("topic create orders --partitions 1 --config ottla.import=another"));
}

#[test]
fn a_late_restore_writes_no_record_into_another_import() {
    assert_eq!(committed_records(&restore_stalls_before(ApiKey::Produce, begin_another_import), "orders", 0), []);
}

#[test]
fn a_late_restore_writes_no_offset_into_another_import() {
    assert_eq!(offset(&restore_stalls_before(ApiKey::OffsetCommit, begin_another_import), "billing"), None);
}

#[test]
fn a_late_restore_opens_no_other_import() {
    let target = restore_stalls_before(ApiKey::IncrementalAlterConfigs, begin_another_import);
    assert!(target.print(&words("topic describe orders")).contains("another"));
}

#[test]
fn a_late_restore_deletes_no_record_of_another_topic() {
    let target = restore_stalls_before(ApiKey::DeleteRecords, |target| produce(target, "orders", "x\ny\nz\n"));
    assert_eq!(committed_records(&target, "orders", 0).len(), 3);
}
