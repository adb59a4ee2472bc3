//! Tests `ottla adopt` with a second Ottla as its source. The lane `adopt` has a real Kafka.

use crate::backup::{
    committed_records, connect, create_compacted, delete_a_price, open_transaction, produce, start, wait_until, words,
};
use crate::broker::{Broker, Process};
use ottla_client::machines::fetch;
use ottla_client::producer::{Producer, Settings, Transactional};
use ottla_client::{Client, Committed, Committer, Draft, Target, TopicPartition};
use ottla_core::api::import::IMPORT_CLIENT_ID;
use ottla_core::protocol::ErrorCode;
use ottla_core::protocol::messages::offset_fetch;
use ottla_core::security::AclFilter;
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

pub const FINISH: &str = "adopt finish --quiet-ms 0";

/// Starts the command, and waits until so many partitions have caught up.
pub fn follow(source: &Broker, target: &Broker, partitions: usize) -> Process {
    let process = Process::start(target.command(&["adopt", "--from", &source.address]).stderr(Stdio::null()));
    let status = || String::from_utf8(target.tool(&words("adopt status")).stdout).unwrap();
    wait_until("the copy catches up", || status().matches("caught up").count() == partitions);
    process
}

#[test]
fn a_stalled_command_changes_no_offset_of_an_open_topic() {
    let (source, target) = (start("adopt-late"), start("adopt-late-target"));
    source.print(&words("topic create orders --partitions 1"));
    source.feed(&["produce", "orders"], "a\nb\nc\n");
    drop(follow(&source, &target, 1));
    let (mut stalled, at) = (connect(&target).named(IMPORT_CLIENT_ID), TopicPartition::new(&"orders".into(), 0));
    let offsets = |offset| [(at.clone(), Committed::at(offset))].into();
    stalled.commit("billing", Committer::OUTSIDE, &offsets(1)).unwrap();
    wait_until("the finish", || target.tool(&words(FINISH)).status.success());
    let mut consumer = connect(&target);
    consumer.commit("billing", Committer::OUTSIDE, &offsets(3)).unwrap();
    consumer.alter_share_offsets("workers", &[(at.clone(), 3)].into()).unwrap();

    let outcomes = [
        stalled.commit("billing", Committer::OUTSIDE, &offsets(1)),
        stalled.delete_offsets("billing", &[at.clone()].into()).map(drop),
        stalled.delete_group("billing"),
        stalled.alter_share_offsets("workers", &[(at.clone(), 1)].into()),
        stalled.delete_share_offsets("workers", &[at.topic.clone()].into()).map(drop),
    ];
    assert_eq!(outcomes.map(|outcome| outcome.is_err_and(|failure| failure.is(ErrorCode::PolicyViolation))), [true; 5]);
    assert_eq!(consumer.committed("billing", None).unwrap()[&at].offset, 3);
    assert_eq!(consumer.share_offsets("workers").unwrap()[&at].start, Some(3));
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

/// The offset of a group in the first partition of `orders`, with its metadata.
pub fn offset(broker: &Broker, group: &str) -> Option<(i64, String)> {
    let (mut client, groups) =
        (connect(broker), offset_fetch::request::Groups { group_id: group.into(), topics: None, ..Default::default() });
    client.committed(group, None).unwrap();
    let answer = client.ask(Target::Any, &offset_fetch::Request { groups: vec![groups], ..Default::default() }).unwrap();
    let one = answer.groups[0].topics.first()?.partitions.first()?;
    Some((one.committed_offset, one.metadata.as_deref().unwrap_or_default().to_owned()))
}

pub fn commit(broker: &Broker, group: &str, offset: i64) {
    let offsets = [(TopicPartition::new(&"orders".into(), 0), Committed::at(offset))].into();
    connect(broker).commit(group, Committer::OUTSIDE, &offsets).unwrap();
}

#[test]
fn a_copy_has_the_offsets_that_its_source_has_now() {
    let (source, target) = (start("adopt-offsets"), start("adopt-offsets-target"));
    produce(&source, "orders", "1\n2\n3\n");
    // A group that keeps up with a busy topic is always beyond the end of the copy.
    for (group, offset) in [("ahead", 9), ("rewound", 3), ("deleted", 2)] {
        commit(&source, group, offset);
    }
    let following = follow(&source, &target, 1);
    let has = |group, expected| offset(&target, group).map(|it| it.0) == expected;
    wait_until("the offsets", || has("ahead", Some(3)) && has("rewound", Some(3)) && has("deleted", Some(2)));
    commit(&target, "own", 1);
    commit(&source, "rewound", 1);
    connect(&source).delete_group("deleted").unwrap();
    wait_until("the changes", || has("rewound", Some(1)) && has("deleted", None));
    drop(following);
    target.print(&words("adopt finish --without-source --quiet-ms 0"));
    for (group, expected) in [("ahead", 3), ("rewound", 1), ("own", 1)] {
        assert_eq!(offset(&target, group), Some((expected, String::new())), "{group}");
    }
}

#[test]
fn a_finish_that_succeeds_has_left_nothing_behind() {
    let (source, target) = (start("adopt-whole"), start("adopt-whole-target"));
    source.print(&words("topic create orders --partitions 2"));
    source.feed(&words("produce orders --partition 0"), "1\n2\n");
    produce(&source, "bills", "1\n");
    let at = TopicPartition::new(&"orders".into(), 0);
    commit(&source, "kept", 1);
    commit(&source, "deleted", 2);
    connect(&source).alter_share_offsets("workers", &[(at, 1)].into()).unwrap();
    target.print(&words("topic create bills"));
    let following = follow(&source, &target, 2);
    wait_until("the offsets", || offset(&target, "deleted").is_some() && target.print(&words("group list")).contains("workers"));
    let refuse = |lines: &[&str], reason: &str| {
        for said in lines.iter().map(|line| target.sentence(&words(line), 1)) {
            assert!(said.contains(reason), "{said}");
        }
    };
    refuse(&["adopt status", "adopt verify", FINISH], "not being adopted: bills");
    drop(following);
    connect(&target).delete_topic("bills").unwrap();
    refuse(&["adopt verify", FINISH], "not being adopted: bills");
    drop(follow(&source, &target, 3));
    target.print(&words(&format!("{FINISH} --topic bills")));
    produce(&target, "bills", "moved\n");
    target.print(&words("adopt verify"));
    // After the first of these records, both clusters have the same end.
    for straggler in ["2\n", "3\n"] {
        produce(&source, "bills", straggler);
        refuse(&["adopt verify", FINISH], "further records in partition 0 of topic bills");
    }
    connect(&source).delete_topic("bills").unwrap();

    // The open transaction keeps the command from finishing if a slow machine makes its change too late.
    let (mut open, mut count) = (open_transaction(&source, "first", "late"), 2);
    for adds_topic in [true, false] {
        wait_until("a refusal", || {
            let mut finish = Process::start(&mut target.command(&words("adopt finish --quiet-ms 500")));
            let mut said = BufReader::new(finish.0.stderr.take().unwrap()).lines().map(Result::unwrap);
            assert!(said.any(|line| line.starts_with("Watching")));
            let mut client = connect(&source);
            if adds_topic {
                source.print(&words("topic create late"));
            } else {
                count += 1;
                client.create_partitions("orders", count, None).unwrap();
            }
            let is_noticed = said.any(|line| line.contains("changed while the command ran"));
            if adds_topic {
                client.delete_topic("late").unwrap();
            }
            is_noticed
        });
    }
    open.commit().unwrap();
    for group in ["deleted", "workers"] {
        connect(&source).delete_group(group).unwrap();
    }
    commit(&target, "own", 1);
    wait_until("the finish", || target.tool(&words(FINISH)).status.success());
    assert_eq!(
        ["kept", "own", "deleted"].map(|it| offset(&target, it)),
        [Some((1, String::new())), Some((1, String::new())), None]
    );
    assert!(!target.print(&words("group list")).contains("workers"));
    let id = |broker| connect(broker).metadata(Some(&["orders"])).unwrap().topics[0].topic_id;
    assert_eq!(id(&target), id(&source));
}

#[test]
fn a_topic_that_replaces_the_only_copy_does_not_end_the_adoption() {
    let (source, target) = (start("adopt-replaced"), start("adopt-replaced-target"));
    produce(&source, "orders", "1\n");
    let mut following = Process::start(&mut target.command(&["adopt", "--from", &source.address]));
    let mut said = BufReader::new(following.0.stderr.take().unwrap()).lines().map(Result::unwrap);
    assert!(said.any(|line| line.ends_with("lag 0")));
    // The command may be the first to create the topic again.
    wait_until("another topic", || {
        connect(&target).delete_topic("orders").unwrap();
        target.tool(&words("topic create orders")).status.success()
    });
    assert!(said.any(|line| line.contains("to adopt it, delete it in Ottla")));
    connect(&target).delete_topic("orders").unwrap();
    wait_until("the finish", || target.tool(&words(FINISH)).status.success());
    assert_eq!(committed_records(&target, "orders", 0), committed_records(&source, "orders", 0));
}

#[test]
fn a_right_that_the_source_has_revoked_does_not_move() {
    let (source, target) = (start("adopt-revoked"), start("adopt-revoked-target"));
    produce(&source, "orders", "a\n");
    source.print(&words("acl allow alice --operation read --topic orders"));
    source.print(&words("acl allow bob --operation read --topic orders"));
    target.print(&words("acl allow monitor --operation describe --cluster"));
    drop(follow(&source, &target, 1));
    let of = |user: &str| [AclFilter { principal: Some(format!("User:{user}")), ..AclFilter::default() }];
    connect(&source).delete_acls(&of("alice")).unwrap();
    let refused = target.tool(&words(FINISH));
    assert!(
        !refused.status.success() && String::from_utf8_lossy(&refused.stderr).contains("ACL: ALLOW User:alice"),
        "{refused:?}"
    );
    let blind = target.tool(&words(&format!("{FINISH} --without-source")));
    assert!(!blind.status.success() && String::from_utf8_lossy(&blind.stderr).contains("ACL: ALLOW User:alice"), "{blind:?}");
    connect(&target).delete_acls(&of("alice")).unwrap();
    target.print(&words(FINISH));

    // The adoption of a further topic leaves the ACLs of the first one to Ottla.
    connect(&target).delete_acls(&of("bob")).unwrap();
    source.print(&words("topic delete orders"));
    produce(&source, "later", "b\n");
    source.print(&words("acl deny eve --operation read --topic orders"));
    source.print(&words("acl allow dave --operation read --group billing"));
    drop(follow(&source, &target, 1));
    target.print(&words("acl allow carol --operation read --topic later"));
    assert!(!target.tool(&words(FINISH)).status.success());
    target.print(&words(&format!("{FINISH} --keep-own-acls")));
    let listed = target.print(&words("acl list"));
    assert_eq!(["alice", "bob", "carol", "dave", "eve"].map(|user| listed.contains(user)), [false, false, true, false, true]);

    produce(&source, "last", "c\n");
    drop(follow(&source, &target, 1));
    target.print(&words(&format!("{FINISH} --keep-own-acls --add-all-acls")));
    assert_eq!(["bob", "dave"].map(|user| target.print(&words("acl list")).contains(user)), [false, true]);
}

#[test]
fn a_topic_that_overrides_every_setting_moves() {
    let (source, target) = (start("adopt-settings"), start("adopt-settings-target"));
    produce(&source, "orders", "a\n");
    let orders = ottla_client::Resource::topic("orders");
    let settings = |broker| {
        let all = connect(broker).configs(&orders, &[]).unwrap().into_iter().filter(|it| !it.name.contains("throttled"));
        Vec::from_iter(all.map(|it| (it.name, it.value, it.config_source)))
    };
    let defaults = settings(&source);
    let edits = Vec::from_iter(defaults.iter().map(|(name, value, _)| (name.as_str(), value.as_deref())));
    connect(&source).alter_configs(&orders, &edits).unwrap();
    let odd = [("min.cleanable.dirty.ratio", Some(".0001")), ("cleanup.policy", Some("")), ("preallocate", Some("TRUE"))];
    connect(&source).alter_configs(&orders, &odd).unwrap();
    drop(follow(&source, &target, 1));
    target.print(&words(FINISH));
    assert_eq!(settings(&target), settings(&source));
}

#[test]
fn a_transaction_whose_abort_is_compacted_away_stays_hidden() {
    let (source, target) = (start("adopt-unmarked"), start("adopt-unmarked-target"));
    let settings = "--config cleanup.policy=compact --config max.compaction.lag.ms=1 --config delete.retention.ms=0";
    source.print(&words(&format!("topic create orders --partitions 1 {settings}")));
    let transactional = Some(Transactional { id: "writer".into(), timeout_ms: 600_000 });
    let mut producer = Producer::start(connect(&source), Settings { transactional, ..Settings::default() }, &["orders"]).unwrap();
    let write = |producer: &mut Producer<Client>, text: &str| {
        let record = Draft { key: Some(text.as_bytes()), value: Some(text.as_bytes()), ..Draft::default() };
        producer.add_now("orders", Some(0), &record).and_then(|()| producer.flush()).unwrap();
    };
    write(&mut producer, "aborted");
    drop(follow(&source, &target, 1));
    producer.abort().unwrap();
    write(&mut producer, "kept");
    producer.commit().unwrap();
    let (mut client, asked) = (connect(&source), [(TopicPartition::new(&"orders".into(), 0), 0)]);
    let request = fetch::request(&asked, fetch::Options { is_committed: false, wait_ms: 0, bytes: 1, partition_bytes: 1 });
    wait_until("the marker is gone", || {
        source.feed(&words("produce orders --key-separator :"), "other:other\n");
        let records = client.ask(Target::Any, &request).unwrap().responses.remove(0).partitions.remove(0).records;
        records.unwrap().into_bytes().starts_with(&2_i64.to_be_bytes())
    });
    target.print(&words(&format!("{FINISH} --skip-verify")));
    assert_eq!(committed_records(&target, "orders", 0)[0].2, "kept");
}

#[test]
fn a_share_group_gets_its_isolation_level_before_the_finish() {
    let (source, target) = (start("adopt-isolation"), start("adopt-isolation-target"));
    produce(&source, "orders", "a\n");
    let (group, name) =
        (ottla_client::Resource { kind: ottla_client::Resource::GROUP, name: "workers".into() }, "share.isolation.level");
    connect(&source).alter_configs(&group, &[(name, Some("read_committed"))]).unwrap();
    let _following = follow(&source, &target, 1);
    wait_until("the setting", || {
        connect(&target).configs(&group, &[name.into()]).unwrap()[0].value.as_deref() == Some("read_committed")
    });
}

#[test]
fn any_open_topic_may_have_moved_with_its_clients() {
    let (source, target) = (start("adopt-cleaned"), start("adopt-cleaned-target"));
    produce(&target, "_moved", "a\n");
    produce(&source, "later", "b\n");
    source.print(&words("acl allow alice --operation read --group billing"));
    drop(follow(&source, &target, 1));
    assert!(String::from_utf8_lossy(&target.tool(&words(FINISH)).stderr).contains("--add-all-acls"));
    assert!(!target.print(&words("acl list")).contains("alice"));
}

#[test]
fn a_share_group_follows_backwards_and_a_group_in_use_is_named() {
    let (source, target) = (start("adopt-rewind"), start("adopt-rewind-target"));
    produce(&source, "orders", "a\nb\nc\n");
    produce(&target, "own", "a\n");
    commit(&source, "billing", 2);
    let _member = Process::start(target.command(&words("consume own --group billing")).stdout(Stdio::null()));
    wait_until("the member", || target.print(&words("group list")).to_lowercase().contains("stable"));
    let (at, following) = (TopicPartition::new(&"orders".into(), 0), follow(&source, &target, 1));
    for start in [3, 1] {
        connect(&source).alter_share_offsets("workers", &[(at.clone(), start)].into()).unwrap();
        wait_until("the offset", || {
            connect(&target).share_offsets("workers").ok().and_then(|all| all.get(&at)?.start) == Some(start)
        });
    }
    drop(following);
    wait_until("the warning", || {
        String::from_utf8_lossy(&target.tool(&words("adopt status")).stderr).contains("group billing is in use")
    });
    target.print(&words(&format!("{FINISH} --ignore-active-groups")));
}
