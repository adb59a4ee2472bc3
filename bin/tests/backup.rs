//! Tests `ottla backup` with a folder. The lane `backup` has a bucket, three brokers, logins and kills.

mod interleaved;
mod leaderless;
mod letters;
mod nightly;
mod places;
mod relay;
mod stalled;

use crate::broker::{Broker, Process, ottla};
use ottla_client::producer::{Producer, Settings, Transactional};
use ottla_client::{Client, Committed, Committer, Draft, EARLIEST, Flow, OutOfRange, Reader, Security, TopicPartition};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

const PATIENCE: Duration = Duration::from_secs(120);
/// The time of ListOffsets that stands for the first record on the leader's disk.
const EARLIEST_LOCAL: i64 = -4;
const SETTINGS: &str = "offsets.topic.num.partitions=2\ntransaction.state.log.num.partitions=2\nlog.cleaner.backoff.ms=100\n\
    authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\nsuper.users=User:ANONYMOUS\n";

pub fn start(name: &str) -> Broker {
    Broker::start_set(name, SETTINGS)
}

pub fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

pub fn connect(broker: &Broker) -> Client {
    Client::new(vec![broker.address.clone()], Security::default(), PATIENCE)
}

/// Writes the lines to each of these topics, and creates those that are missing.
pub fn produce(broker: &Broker, topics: &str, lines: &str) {
    for topic in words(topics) {
        // The broker answers before it has created the topic, and a producer soon gives up on an unknown one.
        let mut client = connect(broker);
        wait_until("the topic", || {
            client.create_if_missing(topic).unwrap();
            client.partitions(topic).is_ok()
        });
        broker.feed(&["produce", topic], lines);
    }
}

pub fn wait_until(what: &str, mut is_true: impl FnMut() -> bool) {
    let start = Instant::now();
    while !is_true() {
        assert!(start.elapsed() < PATIENCE, "{what}");
        std::thread::sleep(Duration::from_millis(50));
    }
}

/// Offset, timestamp and value of each committed record.
pub fn committed_records(broker: &Broker, topic: &str, partition: i32) -> Vec<(i64, i64, String)> {
    let (mut client, mut reader, mut all) = (connect(broker), Reader::new(OutOfRange::Fail).committed_only(), Vec::new());
    reader.assign([(TopicPartition::new(&topic.into(), partition), Committed::at(EARLIEST))].into());
    while !reader.is_at_end() {
        reader
            .poll(&mut client, &mut |found| {
                all.push((
                    found.offset,
                    found.timestamp,
                    String::from_utf8_lossy(found.record.value.unwrap_or_default()).into_owned(),
                ));
                Flow::More
            })
            .unwrap();
    }
    all
}

/// A producer whose open transaction has this value in both partitions of `orders`.
pub fn open_transaction(broker: &Broker, id: &str, value: &str) -> Producer<Client> {
    let transactional = Some(Transactional { id: id.into(), timeout_ms: 600_000 });
    let mut producer = Producer::start(connect(broker), Settings { transactional, ..Settings::default() }, &["orders"]).unwrap();
    write(&mut producer, value);
    producer
}

fn write(producer: &mut Producer<Client>, value: &str) {
    let record = Draft { value: Some(value.as_bytes()), ..Draft::default() };
    (0..2).for_each(|partition| producer.add_now("orders", Some(partition), &record).unwrap());
    producer.flush().unwrap();
}

/// Creates the topic `prices`, and waits until it has a gap.
pub fn create_compacted(broker: &Broker) {
    broker.print(&words("topic create prices --config cleanup.policy=compact --config max.compaction.lag.ms=1"));
    for lines in ["a:1\n", "b:2\nc:3\n", "a:4\nb:5\n"] {
        broker.feed(&words("produce prices --key-separator :"), lines);
    }
    wait_until("a compaction", || committed_records(broker, "prices", 0).len() == 3);
}

/// Deletes a key of `prices`, and waits until its tombstone is gone too.
pub fn delete_a_price(broker: &Broker) {
    connect(broker).alter_configs(&ottla_client::Resource::topic("prices"), &[("delete.retention.ms", Some("0"))]).unwrap();
    broker.feed(&words("produce prices --key-separator : --null-marker NULL"), "a:NULL\n");
    wait_until("a compaction", || committed_records(broker, "prices", 0).len() == 2);
}

fn place(broker: &Broker) -> String {
    broker.folder.join("place").display().to_string()
}

fn create(broker: &Broker) -> String {
    broker.print(&["backup", "create", "--to", &place(broker)]).trim().to_owned()
}

fn restore<'a>(place: &'a str, more: &'a str) -> Vec<&'a str> {
    ["backup", "restore", "--from", place].into_iter().chain(more.split_whitespace()).collect()
}

/// Whether a command without a cluster succeeds, and all that it prints.
fn offline(place: &str, line: &str) -> (bool, String) {
    let output = ottla().arg("backup").args(words(line)).args(["--from", place]).output().unwrap();
    (output.status.success(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

fn files(path: PathBuf) -> Vec<PathBuf> {
    let Ok(entries) = path.read_dir() else { return vec![path] };
    let mut all: Vec<_> = entries.flat_map(|entry| files(entry.unwrap().path())).collect();
    all.sort();
    all
}

#[test]
fn a_backup_under_load_has_whole_transactions_with_their_offsets() {
    let (source, target) = (start("backup-load"), start("backup-load-target"));
    source.print(&words("topic create orders --partitions 2"));
    open_transaction(&source, "aborts", "aborted").abort().unwrap();
    let mut open = open_transaction(&source, "open", "open");
    let (is_over, commits, at) = (AtomicBool::new(false), AtomicUsize::new(0), TopicPartition::new(&"orders".into(), 0));
    let ids: Vec<String> = std::thread::scope(|scope| {
        let mut producer = open_transaction(&source, "counts", "counted");
        let (is_over, commits, at) = (&is_over, &commits, &at);
        scope.spawn(move || {
            for count in (1..5_000).take_while(|_| !is_over.load(Ordering::Relaxed)) {
                producer.add_offsets("counter", Committer::OUTSIDE, &[(at.clone(), Committed::at(count))].into()).unwrap();
                producer.commit().unwrap();
                commits.fetch_add(1, Ordering::Relaxed);
                write(&mut producer, "counted");
            }
            producer.abort().unwrap();
        });
        wait_until("a commit", || commits.load(Ordering::Relaxed) > 0);
        let ids = (0..6).map(|_| create(&source)).collect();
        is_over.store(true, Ordering::Relaxed);
        ids
    });
    open.abort().unwrap();
    wait_until("all markers", || {
        (0..2).all(|it| committed_records(&source, "orders", it).len() == commits.load(Ordering::Relaxed))
    });
    for id in &ids {
        target.print(&restore(&place(&source), &format!("--backup {id} --topic orders --as {id}")));
        let offsets = connect(&target).committed("counter", None).unwrap();
        let count = usize::try_from(offsets[&TopicPartition::new(&id.into(), 0)].offset).unwrap();
        for partition in 0..2 {
            assert_eq!(
                committed_records(&target, id, partition),
                committed_records(&source, "orders", partition)[..count],
                "{id}"
            );
        }
    }
}

#[test]
fn a_restored_cluster_has_all_that_the_old_one_had() {
    let (source, target) =
        (Broker::start_set("backup-all", &format!("{SETTINGS}log.retention.ms=-1\n")), start("backup-all-target"));
    produce(&source, "orders", "1\n2\n3\n");
    produce(&source, "emptied", "1\n2\n");
    create_compacted(&source);
    // The second backup must keep nothing of the first that the cluster has deleted since.
    create(&source);
    delete_a_price(&source);
    let mut client = connect(&source);
    client.delete_records("orders", 0, 1).unwrap();
    client.delete_records("emptied", 0, 2).unwrap();
    client.set_password("alice", "secret").unwrap();
    source.print(&words("kafka-acls --add --allow-principal User:alice --operation Read --topic orders"));
    source.print(&words("kafka-configs --alter --entity-type users --entity-default --add-config producer_byte_rate=9000000"));
    let group = ottla_client::Resource { kind: ottla_client::Resource::GROUP, name: "billing".into() };
    client.alter_configs(&group, &[("consumer.session.timeout.ms", Some("50000"))]).unwrap();
    create(&source);
    target.print(&restore(&place(&source), ""));
    let ends = "kafka-get-offsets --exclude-internal-topics";
    for line in ["user list", "acl list", "quota list", &format!("{ends} --time earliest"), ends] {
        assert_eq!(target.print(&words(line)), source.print(&words(line)), "{line}");
    }
    assert_eq!(connect(&target).configs(&group, &[]).unwrap(), client.configs(&group, &[]).unwrap());
    let retention = connect(&target).configs(&ottla_client::Resource::topic("orders"), &["retention.ms".into()]).unwrap();
    assert_eq!(retention[0].value.as_deref(), Some("-1"));
    for topic in ["orders", "prices"] {
        let id = |broker| connect(broker).metadata(Some(&[topic])).unwrap().topics[0].topic_id;
        assert_eq!(id(&target), id(&source));
        assert_eq!(committed_records(&target, topic, 0), committed_records(&source, topic, 0));
    }
    // This producer has the same id and sequences as the first one of the old cluster.
    target.feed(&words("produce orders"), "4\n5\n6\n");
    assert!(target.sentence(&restore(&place(&source), ""), 1).contains("never overwrites a topic"));
    assert_eq!(committed_records(&target, "orders", 0).iter().map(|it| it.0).collect::<Vec<_>>(), [1, 2, 3, 4, 5]);
}

#[test]
fn backups_share_objects_and_a_bad_one_is_named() {
    let broker = start("backup-objects");
    let (place, objects) = (place(&broker), || files(broker.folder.join("place/backups/topics")));
    let ids = ["1\n", "2\n"].map(|line| {
        produce(&broker, "orders", line);
        create(&broker)
    });
    assert!(broker.sentence(&["backup", "create", "--to", &place], 0).contains("This run wrote 0 bytes"));
    let [_, second] = &objects()[..] else { panic!("{:?}", objects()) };
    let (name, whole) = (second.file_name().unwrap().to_str().unwrap(), std::fs::read(second).unwrap());
    let again = restore(&place, "--topic orders --as again");
    std::fs::remove_file(second).unwrap();
    assert!(offline(&place, "verify").1.contains(&format!("{name} is missing")) && broker.sentence(&again, 1).contains(name));
    // No CRC of a batch covers its offset.
    std::fs::write(second, [&whole[..7], &[9], &whole[8..]].concat()).unwrap();
    assert!(matches!(offline(&place, "verify"), (false, text) if text.contains(&format!("{name} is damaged"))));
    assert!(offline(&place, &format!("verify --backup {}", ids[0])).0);
    assert!(broker.sentence(&again, 1).contains(&format!("{name} is damaged")));
    std::fs::write(second, whole).unwrap();
    broker.print(&again);
    assert_eq!(committed_records(&broker, "again", 0), committed_records(&broker, "orders", 0));

    let listed = offline(&place, "list").1;
    let json: serde_json::Value = serde_json::from_str(&offline(&place, "list --output json").1).unwrap();
    assert_eq!(json["backups"][0]["id"], ids[0]);
    for (id, left) in listed.lines().skip(2).map(|line| words(line)[0]).zip([2, 1]) {
        assert!(offline(&place, &format!("delete --backup {id}")).0);
        assert_eq!(objects().len(), left);
    }
    assert!(offline(&place, "verify").1.starts_with(&format!("Backup {} is whole", ids[0])));
    assert!(broker.sentence(&restore(&place, "--topic order"), 1).contains("has no topic order"));
}

#[test]
fn a_backup_needs_a_super_user() {
    let broker = Broker::start_set(
        "backup-rights",
        &SETTINGS.replace("super.users=User:ANONYMOUS", "allow.everyone.if.no.acl.found=true"),
    );
    assert!(broker.sentence(&["backup", "create", "--to", &place(&broker)], 1).contains("needs a super user"));
}

#[test]
fn a_restore_waits_for_a_group_that_is_in_use() {
    let broker = Broker::start_set("backup-group", &format!("{SETTINGS}group.initial.rebalance.delay.ms=0\n"));
    produce(&broker, "orders", "1\n2\n");
    broker.print(&words("consume orders --group billing --max-messages 1"));
    create(&broker);
    let (place, mut member) = (place(&broker), Process::start(&mut broker.command(&words("consume orders --group billing"))));
    wait_until("the member", || connect(&broker).group("billing").unwrap().state == "Stable");
    assert!(broker.sentence(&restore(&place, "--topic orders --as again"), 1).contains("in use in this cluster: billing"));
    member.stop();
    member.0.wait().unwrap();
    broker.print(&restore(&place, "--topic orders --as again"));
    assert_eq!(broker.print(&words("consume again --group billing --max-messages 1")), "2\n");
}

#[test]
fn a_backup_saves_the_exact_start_offset_of_a_share_group() {
    let (source, target) = (start("backup-share-start"), start("backup-share-start-target"));
    let at = TopicPartition::new(&"jobs".into(), 0);
    source.print(&words("topic create jobs --partitions 1"));
    produce(&source, "jobs", "a\nb\n");
    connect(&source).alter_share_offsets("workers", &[(at.clone(), 0)].into()).unwrap();
    source.print(&words("kafka-console-share-consumer --topic jobs --group workers --max-messages 1"));
    assert_eq!(connect(&source).late_share_offsets("workers").unwrap()[&at].start, Some(1));
    create(&source);
    target.print(&restore(&place(&source), ""));
    assert_eq!(connect(&target).share_offsets("workers").unwrap()[&at].start, Some(1));
}

#[test]
fn a_tiered_topic_and_its_share_group_come_back_with_or_without_a_remote_store() {
    let (store, shares) =
        (crate::broker::folder("backup-tiered").join("store"), "share.coordinator.state.topic.num.partitions=1");
    std::fs::create_dir_all(&store).unwrap();
    let tiers = "remote.log.storage.system.enable=true\nremote.log.manager.task.interval.ms=100\nlog.segment.bytes=1048576";
    let source =
        Broker::start_set("backup-tiered", &format!("{SETTINGS}{shares}\n{tiers}\nottla.remote.storage={}", store.display()));
    let plain = Broker::start_set("backup-tiered-target", &format!("{SETTINGS}{shares}"));
    let is_remote = |topic: &str| {
        let at = TopicPartition::new(&topic.into(), 0);
        *connect(&source).log_offsets(&[at.clone()].into(), EARLIEST_LOCAL).unwrap()[&at].as_ref().unwrap() > 0
    };
    source.print(&words("topic create orders --config remote.storage.enable=true --config local.retention.bytes=1"));
    source.feed(&words("produce orders --batch 10"), &("x".repeat(10_000) + "\n").repeat(250));
    connect(&source).alter_share_offsets("workers", &[(TopicPartition::new(&"orders".into(), 0), 249)].into()).unwrap();
    wait_until("an upload", || is_remote("orders"));
    let (place, _) = (place(&source), create(&source));
    assert!(plain.sentence(&restore(&place, ""), 0).contains("keeps all its records on the brokers' disks"));
    assert_eq!(
        connect(&plain).share_offsets("workers").unwrap().into_values().map(|it| it.waiting()).collect::<Vec<_>>(),
        [Some(1)]
    );

    // A damaged last object makes this import end after an upload. Its end must keep the list of remote segments.
    produce(&source, "orders", "last\n");
    create(&source);
    let (last, again) =
        (files(source.folder.join("place/backups/topics")).pop().unwrap(), restore(&place, "--topic orders --as again"));
    let whole = std::fs::read(&last).unwrap();
    std::fs::write(&last, vec![0; whole.len()]).unwrap();
    source.sentence(&again, 1);
    wait_until("an upload", || is_remote("again"));
    std::fs::write(&last, whole).unwrap();
    source.print(&again);
    let original = committed_records(&source, "orders", 0);
    assert!(committed_records(&source, "again", 0) == original && committed_records(&plain, "orders", 0) == original[..250]);
}

/// Makes two backups of `orders`, and so an object for each of its two records. Returns the id of the second backup.
fn create_two(broker: &Broker) -> String {
    produce(broker, "orders", "1\n");
    create(broker);
    produce(broker, "orders", "2\n");
    create(broker)
}

#[test]
fn a_backup_has_the_deleted_records_that_a_restore_has_brought_back() {
    let (source, target) = (start("backup-undo"), start("backup-undo-target"));
    let (place, id) = (place(&source), create_two(&source));
    let original = committed_records(&source, "orders", 0);
    connect(&source).delete_records("orders", 0, 1).unwrap();
    create(&source);
    target.print(&restore(&place, &format!("--backup {id}")));
    let id = target.print(&["backup", "create", "--to", &place, "--take-over"]);
    target.print(&restore(&place, &format!("--backup {id} --topic orders --as again")));
    assert_eq!(committed_records(&target, "again", 0), original);
}

#[test]
fn a_backup_that_excludes_a_topic_is_not_taken_for_a_whole_one() {
    let broker = start("backup-excluded");
    let (place, _) = (place(&broker), create_two(&broker));
    broker.print(&["backup", "create", "--to", &place, "--exclude-topic", "orders"]);
    assert!(broker.sentence(&restore(&place, ""), 1).contains("also has orders; choose one with --backup"));
    assert!(broker.sentence(&restore(&place, "--exclude-topic orders"), 1).contains("has no topic to restore"));
    assert!(broker.sentence(&["backup", "create", "--to", &place], 0).contains("This run wrote 0 bytes"));
}

#[test]
fn a_backup_warns_of_one_from_the_future() {
    let broker = start("backup-clock");
    produce(&broker, "orders", "1\n");
    let manifests = broker.folder.join("place/backups/manifests");
    std::fs::rename(manifests.join(create(&broker)), manifests.join("29990101-000000-000")).unwrap();
    let said = broker.sentence(&["backup", "create", "--to", &place(&broker)], 0);
    assert!(said.contains("backup 29990101-000000-000 has a later time"), "{said}");
}

#[test]
fn a_full_backup_trusts_no_object_and_later_ones_build_on_it() {
    let broker = start("backup-full");
    // The full backup has the same object for `bills`, but one in the place of two for `orders`.
    produce(&broker, "bills", "1\n");
    let (place, _) = (place(&broker), create_two(&broker));
    for object in files(broker.folder.join("place/backups/topics")) {
        std::fs::write(&object, vec![0; std::fs::read(&object).unwrap().len()]).unwrap();
    }
    create(&broker);
    assert!(matches!(offline(&place, "verify"), (false, text) if text.contains("has 3 missing or damaged")));
    broker.print(&["backup", "create", "--to", &place, "--full"]);
    assert!(broker.sentence(&["backup", "create", "--to", &place], 0).contains("This run wrote 0 bytes"));
    assert!(offline(&place, "verify").1.contains("is whole: 2 objects"));
}

#[test]
fn the_number_of_threads_has_a_limit() {
    let folder = crate::broker::folder("backup-threads");
    for (count, part) in [(0, "1..=64"), (64, "has no backup"), (65, "1..=64")] {
        let (is_done, said) = offline(folder.to_str().unwrap(), &format!("verify --parallel {count}"));
        assert!(!is_done && said.contains(part), "{said}");
    }
    std::fs::remove_dir(folder).unwrap();
}
