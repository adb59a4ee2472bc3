//! Tests `ottla tiered` and the scrub of remote records, with objects that are lost, damaged, or left by a lost cluster.

use crate::backup::{committed_records, connect, open_transaction, wait_until, words};
use crate::broker::{Broker, Process, folder, ottla};
use ottla_client::TopicPartition;
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// The times of ListOffsets for the first local record and the last remote one.
pub(super) const EARLIEST_LOCAL: i64 = -4;
pub(super) const LATEST_TIERED: i64 = -5;

/// A folder as the remote store of several clusters.
struct Place(PathBuf);

impl Place {
    fn new(name: &str) -> Place {
        Place(folder(name))
    }

    fn cluster(&self, name: &str) -> Broker {
        let settings = format!(
            "remote.log.storage.system.enable=true\nottla.remote.storage={}\nremote.log.manager.task.interval.ms=100\n\
             remote.fetch.max.wait.ms=100\noffsets.topic.num.partitions=1\ntransaction.state.log.num.partitions=1\n",
            self.0.display()
        );
        Broker::start_set(name, &settings)
    }

    /// Runs `ottla tiered`, checks its exit code, and returns all that it prints, with single spaces.
    fn run(&self, broker: Option<&Broker>, line: &str, code: i32) -> String {
        let mut command = ottla();
        command.arg("tiered").args(words(line)).arg("--from").arg(&self.0);
        command.args(broker.iter().flat_map(|broker| ["--bootstrap", &broker.address]));
        printed(&command.output().unwrap(), code)
    }

    /// All objects, without the signs of life.
    fn objects(&self) -> BTreeMap<PathBuf, Vec<u8>> {
        contents(&self.0).into_iter().filter(|(path, _)| !path.to_string_lossy().contains("/alive/")).collect()
    }

    /// Makes the signs of life of a stopped cluster old and frequent, so that `orphans` does not wait for them.
    fn age_signs(&self, cluster: &str) {
        let folder = self.0.join("tiered").join(cluster).join("alive/1");
        fs::create_dir_all(&folder).unwrap();
        fs::write(folder.join("sign"), "0 0").unwrap();
        // A kill during a write leaves such a file.
        fs::write(folder.join("sign#1"), "").unwrap();
    }

    /// The birth numbers.
    fn clusters(&self) -> Vec<String> {
        children(&self.0.join("tiered")).iter().map(|path| name_of(path)).collect()
    }

    /// The folders of the segments of a partition, ascending.
    fn segments(&self, cluster: &str, label: &str) -> Vec<PathBuf> {
        let partitions = children(&self.0.join("tiered").join(cluster));
        children(partitions.iter().find(|path| name_of(path).starts_with(&format!("{label}."))).unwrap())
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

pub(super) fn printed(output: &std::process::Output, code: i32) -> String {
    let text = String::from_utf8([&output.stdout[..], &output.stderr].concat()).unwrap();
    assert_eq!(output.status.code(), Some(code), "{text}");
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[track_caller]
pub(super) fn has(text: &str, parts: &[&str]) {
    parts.iter().for_each(|part| assert!(text.contains(part), "{part:?} is not in {text:?}"));
}

fn name_of(path: &Path) -> String {
    path.file_name().unwrap().to_str().unwrap().to_owned()
}

fn children(path: &Path) -> Vec<PathBuf> {
    let mut all: Vec<_> = path.read_dir().into_iter().flatten().map(|entry| entry.unwrap().path()).collect();
    all.sort();
    all
}

pub(super) fn contents(path: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    match fs::read(path) {
        Ok(bytes) => [(path.to_owned(), bytes)].into(),
        Err(_) => children(path).iter().flat_map(|child| contents(child)).collect(),
    }
}

pub(super) fn copy(from: &Path, to: &Path) {
    for (path, bytes) in contents(from) {
        let path = to.join(path.strip_prefix(from).unwrap());
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, bytes).unwrap();
    }
}

/// The first object of a segment.
fn object(segment: &Path) -> PathBuf {
    children(segment).remove(0)
}

fn flip(file: &Path, at: usize) {
    let mut bytes = fs::read(file).unwrap();
    bytes[at] ^= 1;
    fs::write(file, bytes).unwrap();
}

/// The folder for another leader's upload of this segment.
fn in_term(segment: &Path, term: u64) -> PathBuf {
    segment.with_file_name(format!("{}-{term}-{:016x}", &name_of(segment)[..20], 7))
}

pub(super) fn offset(broker: &Broker, topic: &str, partition: i32, time: i64) -> i64 {
    let at = TopicPartition::new(&topic.into(), partition);
    connect(broker).log_offsets(&[at.clone()].into(), time).unwrap().remove(&at).unwrap().unwrap()
}

/// Creates a topic whose records leave the disk at once, and gives each value a segment of its own.
fn create_tiered(broker: &Broker, topic: &str, values: &str) {
    broker.print(&words(&format!("topic create {topic} --config remote.storage.enable=true --config local.retention.ms=1")));
    for (end, value) in (1..).zip(words(values)) {
        broker.feed(&["produce", topic], &format!("{value}\n"));
        wait_until("an upload", || offset(broker, topic, 0, EARLIEST_LOCAL) == end);
    }
}

/// "0:a 2:c".
pub(super) fn records(broker: &Broker, topic: &str) -> String {
    let all = committed_records(broker, topic, 0).into_iter().map(|(offset, _, value)| format!("{offset}:{value}"));
    all.collect::<Vec<_>>().join(" ")
}

#[test]
fn a_recovered_topic_has_its_offsets_and_only_whole_committed_transactions() {
    let place = Place::new("lost-place");
    let old = place.cluster("lost-old");
    old.print(&words("topic create orders --partitions 2 --config remote.storage.enable=true --config segment.bytes=1048576"));
    // Three such records fill a segment.
    let write = |name: &str| open_transaction(&old, name, &format!("{name:.<330}").repeat(1_000));
    ["deleted", "first"].into_iter().for_each(|name| write(name).commit().unwrap());
    write("aborted").abort().unwrap();
    let (mut cut, mut late) = (write("cut"), write("aborted-late"));
    write("second").commit().unwrap();
    wait_until("four markers", || (0..2).all(|partition| offset(&old, "orders", partition, ottla_client::LATEST) == 10));
    write("local").commit().unwrap();
    cut.commit().unwrap();
    late.abort().unwrap();
    let all = |broker: &Broker| [0, 1].map(|partition| committed_records(broker, "orders", partition));
    wait_until("the markers", || all(&old).iter().all(|records| records.len() == 5));
    let mut expected = all(&old);
    for (partition, records) in (0..).zip(&mut expected) {
        records.retain(|(_, _, value)| !value.starts_with("cut") && !value.starts_with("local"));
        wait_until("the uploads", || offset(&old, "orders", partition, LATEST_TIERED) >= records[2].0);
    }
    drop(old);
    place.age_signs(&place.clusters()[0]);
    let (birth, before) = (place.clusters().remove(0), contents(&place.0));
    let listed: Value = serde_json::from_str(&place.run(None, "list --output json", 0)).unwrap();
    let row = &listed["partitions"][1];
    assert_eq!((&row["cluster"], &row["topic"], &row["partition"]), (&birth.as_str().into(), &"orders".into(), &1.into()));
    place.run(None, "verify", 0);

    let new = place.cluster("lost-new");
    has(&place.run(Some(&new), "recover --topic orders --partitions 1", 1), &["at least 2"]);
    has(&place.run(Some(&new), "recover --topic order", 1), &["no objects of topic order."]);
    let line = "recover --topic orders --partitions 3 --config local.retention.ms=1";
    has(
        &place.run(Some(&new), line, 0),
        &["1 transaction(s) from offset", "begin again at offset 0: 2", "nor the topic's settings"],
    );
    assert!(all(&new) == expected);
    has(&new.print(&words("config get --topic orders")).replace(' ', ""), &["retention.ms-1"]);
    open_transaction(&new, "new", "new").commit().unwrap();
    wait_until("a new transaction", || all(&new).iter().all(|records| records.len() == 4));
    wait_until("the new cluster's upload", || offset(&new, "orders", 0, EARLIEST_LOCAL) > expected[0][2].0);
    has(&place.run(Some(&new), line, 0), &["only compares"]);
    assert!(all(&new)[0][..3] == expected[0]);
    assert!(contents(&place.0.join("tiered").join(&birth)) == before);

    has(&place.run(Some(&new), "recover --topic orders --as again", 1), &["several clusters"]);
    has(&place.run(Some(&new), &format!("orphans --lost-cluster {birth} --delete"), 0), &["recovered yes"]);
    assert!(!place.clusters().contains(&birth), "{:?}", contents(&place.0).keys());
    assert!(all(&new)[0][..3] == expected[0]);
}

#[test]
fn a_gap_hides_aborted_records_and_a_second_run_goes_on() {
    let place = Place::new("gaps-place");
    let broker = place.cluster("gaps-broker");
    broker.print(&words("topic create orders --partitions 2 --config remote.storage.enable=true --config segment.bytes=1048576"));
    // One producer aborts and then commits. Each large record begins a segment, so the marker of the abort is in the second one.
    let large = "x".repeat(700_000);
    let mut producer = open_transaction(&broker, "one", &format!("aborted{large}"));
    let fill = || drop(broker.feed(&words("produce orders --partition 0"), &format!("plain{large}\n")));
    fill();
    producer.abort().unwrap();
    wait_until("the marker", || offset(&broker, "orders", 0, ottla_client::LATEST) == 3);
    fill();
    producer.add_now("orders", Some(0), &ottla_client::Draft { value: Some(b"committed"), ..Default::default() }).unwrap();
    producer.commit().unwrap();
    wait_until("the marker", || committed_records(&broker, "orders", 0).len() == 3);
    fill();
    wait_until("the uploads", || offset(&broker, "orders", 0, LATEST_TIERED) == 5);
    drop((producer, broker));
    let (segments, new) = (place.segments(&place.clusters()[0], "orders-0"), place.cluster("gaps-new"));
    let short = |topic| records(&new, topic).replace(&large, "");

    flip(&object(&segments[1]), 100);
    has(&place.run(None, "verify", 1), &["orders 0 damaged 1 2 tiered/"]);
    has(
        &place.run(Some(&new), "recover --topic orders --as skips --skip-damage", 1),
        &["topic skips lacks the offsets 1 to 2", "is open"],
    );
    assert_eq!(short("skips"), "3:plain 4:committed");
    has(&place.run(Some(&new), "recover --topic orders", 1), &["is damaged", "offsets 1 to 2", "refuses producers"]);
    has(&place.run(Some(&new), "orphans", 0), &["in use no"]);
    has(&new.sentence(&["backup", "create", "--to", place.0.to_str().unwrap()], 1), &["orders is not finished"]);
    flip(&object(&segments[1]), 100);
    place.run(Some(&new), "recover --topic orders", 0);
    assert_eq!(short("orders"), "1:plain 3:plain 4:committed");
}

#[test]
fn overlapping_unfinished_and_replaced_uploads_give_each_offset_once() {
    let place = Place::new("uploads-place");
    let old = place.cluster("uploads-old");
    create_tiered(&old, "t", "a b c d e");
    create_tiered(&old, "other", "v w");
    connect(&old).delete_records("t", 0, 1).unwrap();
    let birth = place.clusters().remove(0);
    wait_until("a sweep", || place.segments(&birth, "t-0").len() == 4);
    drop(old);
    let (t, other, new) = (place.segments(&birth, "t-0"), place.segments(&birth, "other-0"), place.cluster("uploads-new"));
    let (partition, saved) = (t[0].parent().unwrap(), place.0.join("saved"));
    copy(partition, &saved);
    let recover = |name: &str, more: &str, code| {
        let text = place.run(Some(&new), format!("recover --topic t --cluster {birth} --as {name} {more}").trim(), code);
        fs::remove_dir_all(partition).unwrap();
        copy(&saved, partition);
        text
    };

    // An earlier leader's copy stands in for a damaged object. A damaged index costs nothing, and neither does a missing one.
    copy(&t[0], &in_term(&t[0], 1));
    flip(&object(&t[0]), 67);
    flip(&t[1].join("index"), 34);
    fs::remove_file(t[2].join("index")).unwrap();
    fs::write(t[3].join("notes.txt"), "").unwrap();
    has(&place.run(None, "verify --topic t", 1), &["t 0 damaged 1 1", "t 0 damaged 2 2", "t 0 missing 3 3", "in 3 place(s)"]);
    has(&recover("whole", "", 0), &["whole 0 1 4 0 0"]);
    assert_eq!(records(&new, "whole"), "1:b 2:c 3:d 4:e");
    assert_eq!(offset(&new, "whole", 0, ottla_client::EARLIEST), 1);
    has(&recover("whole", "--generation 999", 1), &["no generation 999"]);

    // The last upload has written only its first and its third object.
    fs::remove_file(t[1].join("index")).unwrap();
    fs::rename(object(&t[3]), t[1].join(name_of(&object(&t[3])))).unwrap();
    t[2..].iter().for_each(|segment| fs::remove_dir_all(segment).unwrap());
    has(&recover("unfinished", "", 0), &["offsets 4 to 4 are left out"]);
    assert_eq!(records(&new, "unfinished"), "1:b 2:c");

    // After an unclean election, a later leader has written offset 1 again.
    copy(&other[1], &in_term(&t[0], 99));
    has(&recover("unclean", "", 0), &["offsets 1 to 4 are left out"]);
    assert_eq!(records(&new, "unclean"), "1:w");

    fs::remove_dir_all(&t[1]).unwrap();
    fs::remove_file(object(&t[3])).unwrap();
    has(&place.run(None, "verify --topic t", 1), &["t 0 missing 2 2 -", "t 0 missing 4 4 tiered/", "in 2 place(s)"]);
    has(&place.run(Some(&new), &format!("recover --topic t --cluster {birth}"), 1), &["offsets 2 to 2", "offsets 4 to 4"]);
    assert!(connect(&new).partitions("t").is_err());
    has(&recover("gaps", "--skip-damage", 1), &["2 gap(s)"]);
    assert_eq!((records(&new, "gaps").as_str(), offset(&new, "gaps", 0, ottla_client::LATEST)), ("1:b 3:d", 5));

    // The topic was deleted and created again, and the brokers had not swept the first one yet.
    copy(other[0].parent().unwrap(), &partition.with_file_name("t-0.500"));
    has(&recover("later", "", 1), &["--generation"]);
    let first = name_of(partition).replace("t-0.", "");
    has(&recover("later", &format!("--generation {first},500"), 1), &["different topics"]);
    recover("later", "--generation 500", 0);
    assert_eq!(records(&new, "later"), "0:v 1:w");
    has(&recover("gaps", "--generation 500", 1), &["never overwrites"]);
}

#[test]
fn only_recovered_and_abandoned_objects_of_the_named_cluster_are_deleted() {
    let place = Place::new("orphans-place");
    let old = place.cluster("orphans-old");
    ["back", "part", "waits", "again"].into_iter().for_each(|topic| create_tiered(&old, topic, "a b"));
    let lost = place.clusters().remove(0);
    let delete = |broker: &Broker, cluster: &str, more: &str, code| {
        place.run(Some(broker), format!("orphans --lost-cluster {cluster} --delete {more}").trim(), code)
    };
    // A copy in the same cluster does not free the objects of its original.
    place.run(Some(&old), "recover --topic back --as twin", 0);
    let before = place.objects();
    has(&delete(&old, &lost, "--abandon back,waits", 1), &["4 topic(s) may be needed"]);
    drop(old);
    place.age_signs(&lost);

    let new = place.cluster("orphans-new");
    create_tiered(&new, "again", "c");
    let own = place.clusters().into_iter().find(|birth| *birth != lost).unwrap();
    place.run(Some(&new), "recover --topic back", 0);
    place.run(Some(&new), &format!("recover --topic again --cluster {lost} --as again-old"), 0);
    let damaged = object(&place.segments(&lost, "part-0")[1]);
    flip(&damaged, 67);
    place.run(Some(&new), "recover --topic part --skip-damage", 1);
    flip(&damaged, 67);
    has(&place.run(Some(&new), "recover --topic part", 1), &["lacks records that the objects have"]);
    let strangers = [place.0.join("backups/kept"), place.segments(&lost, "back-0")[0].join("notes.txt")];
    fs::create_dir(place.0.join("backups")).unwrap();
    strangers.iter().for_each(|file| fs::write(file, "").unwrap());

    place.run(Some(&new), "orphans --delete", 2);
    has(&place.run(Some(&new), "orphans", 0), &["in use no", "partly recovered no", "not recovered no"]);
    delete(&new, &own, "--abandon again", 1);
    // Records before the start of a copy may never have been recovered.
    new.print(&words("topic delete-records again-old --partition 0 --before 1"));
    has(&delete(&new, &lost, "--topic again", 1), &["1 topic(s) may be needed"]);
    assert!(before.iter().all(|(path, bytes)| fs::read(path).unwrap() == *bytes));
    delete(&new, &lost, "--topic again --abandon again", 0);
    let left = || {
        let listed: Value = serde_json::from_str(&place.run(None, &format!("list --cluster {lost} --output json"), 0)).unwrap();
        let topics = listed["partitions"].as_array().unwrap().iter().map(|row| row["topic"].as_str().unwrap());
        topics.collect::<Vec<_>>().join(" ")
    };
    has(&delete(&new, &lost, "", 1), &["2 topic(s) may be needed"]);
    assert_eq!(left(), "part waits");
    delete(&new, &lost, "--topic waits --abandon waits", 0);
    assert_eq!(left(), "part");
    assert!(strangers.iter().all(|file| file.exists()));
    assert_eq!(["again", "again-old", "back"].map(|topic| records(&new, topic)), ["0:c", "1:b", "0:a 1:b"]);
    place.run(None, &format!("verify --cluster {own}"), 0);
}

#[test]
fn a_scrub_names_the_remote_records_that_no_consumer_can_read() {
    let place = Place::new("remote-scrub-place");
    let mut broker = place.cluster("remote-scrub");
    create_tiered(&broker, "t", "a b c d e");
    let scrub = |broker: &Broker, more: &str, code| printed(&broker.tool(&words(&format!("damage scrub {more}"))), code);
    has(&scrub(&broker, "--broker 1", 0), &["no damaged remote records"]);
    let segments = place.segments(&place.clusters()[0], "t-0");
    flip(&object(&segments[0]), 67);
    fs::remove_dir_all(&segments[4]).unwrap();
    // On a busy machine, a slow object looks like a missing one.
    wait_until("exactly these ranges", || {
        let said = scrub(&broker, "--patience-ms 2000", 1);
        assert!(!said.contains("no damaged places"), "{said}");
        said.contains("LAST OFFSET t 0 damaged 0 0 t 0 unavailable 4 4")
    });
    scrub(&broker, "--disks-only", 0);
    for command in ["damage list", "cluster status"] {
        let rows =
            ["1 t 0 lost no 0 0", "1 t 0 lost no 4 4", &format!("{}/index", name_of(&segments[4])), "ottla damage give-up"];
        has(&printed(&broker.tool(&words(command)), 1), &rows);
    }
    has(&printed(&broker.tool(&words("damage give-up t --partition 0 --yes")), 0), &["t-0 loses offsets 4 to 4"]);
    broker.restart();
    broker.wait_for_leaders();
    assert_eq!(broker.print(&words("consume t --max-messages 3 --timeout-ms 60000")), "b\nc\nd\n");
    broker.feed(&["produce", "t"], "f\n");
    wait_until("an upload", || offset(&broker, "t", 0, EARLIEST_LOCAL) == 6);
    assert_eq!(records(&broker, "t"), "1:b 2:c 3:d 5:f");
    scrub(&broker, "--broker 1", 0);
    broker.print(&words("cluster status"));
}

#[test]
fn no_copy_commits_a_transaction_whose_abort_is_given_up() {
    let place = Place::new("marker-place");
    let (old, adopting, restoring) =
        (place.cluster("marker-old"), Broker::start("marker-adopting"), Broker::start("marker-restoring"));
    old.print(&words(
        "topic create orders --partitions 2 --config remote.storage.enable=true --config local.retention.ms=1 --config segment.bytes=1048576",
    ));
    // Each such record begins a segment.
    let large = |name: &str| format!("{name:.<700}").repeat(1_000);
    let produce = || old.feed(&words("produce orders --partition 0"), &format!("{}\n", large("plain")));
    let backups = old.folder.join("backups").display().to_string();
    let create = || old.print(&["backup", "create", "--to", &backups]);
    let mut aborted = open_transaction(&old, "writer", &large("aborted"));
    produce();
    create();
    let following = Process::start(adopting.command(&["adopt", "--from", &old.address]).stderr(Stdio::null()));
    let status = || String::from_utf8(adopting.tool(&words("adopt status")).stdout).unwrap();
    wait_until("the copy", || status().matches("caught up").count() == 2);
    drop(following);

    produce();
    aborted.abort().unwrap();
    wait_until("the upload of the abort", || offset(&old, "orders", 0, EARLIEST_LOCAL) == 4);
    open_transaction(&old, "writer", &large("kept")).commit().unwrap();
    wait_until("the uploads", || offset(&old, "orders", 0, EARLIEST_LOCAL) == 6);
    let segments = place.segments(&place.clusters()[0], "orders-0");
    let give_up = |segment: &PathBuf| {
        fs::remove_dir_all(segment).unwrap();
        wait_until("the damage", || {
            old.tool(&words("damage scrub --patience-ms 1000"));
            !old.tool(&words("damage list")).status.success()
        });
        printed(&old.tool(&words("damage give-up orders --partition 0 --yes")), 0);
    };
    give_up(segments.iter().rfind(|path| name_of(path)[..20].parse::<i64>().unwrap() <= 3).unwrap());
    create();

    has(&printed(&adopting.tool(&words("adopt finish --quiet-ms 0")), 1), &["outcome of the open transactions is unknown"]);
    let restore = |more: &[&str]| printed(&restoring.tool(&[&["backup", "restore", "--from", &backups], more].concat()), 1);
    has(&restore(&[]), &["outcome of the open transactions is unknown", "--skip-damage"]);
    has(&restore(&["--skip-damage"]), &["the topics are open"]);
    let values = committed_records(&restoring, "orders", 0).into_iter().map(|(.., value)| value[..4].to_owned());
    assert_eq!(Vec::from_iter(values.filter(|value| value != "plai")), ["kept"]);

    // A partition whose last records are given up holds up no backup.
    give_up(segments.last().unwrap());
    create();
}

#[test]
fn the_objects_of_a_cluster_that_runs_elsewhere_are_never_deleted() {
    let place = Place::new("running-place");
    let (running, drill) = (place.cluster("running-old"), place.cluster("running-drill"));
    create_tiered(&running, "t", "a b");
    let birth = place.clusters().remove(0);
    place.run(Some(&drill), "recover --topic t", 0);
    let (delete, signs) = (format!("orphans --lost-cluster {birth} --delete"), place.0.join("tiered").join(&birth).join("alive"));
    wait_until("a sign of life", || signs.join("1/sign").exists());
    has(&place.run(Some(&drill), &delete, 1), &["still runs"]);
    assert_eq!(records(&running, "t"), "0:a 1:b");

    drop(running);
    has(&place.run(Some(&drill), &format!("{delete} --task-interval-ms 1"), 0), &["Watching for", "recovered yes"]);
    assert!(!place.clusters().contains(&birth));
}

#[test]
fn objects_stay_if_their_recovered_topic_is_deleted_during_the_watch() {
    let place = Place::new("watch-place");
    let (old, new) = (place.cluster("watch-old"), place.cluster("watch-new"));
    create_tiered(&old, "t", "a b");
    drop(old);
    let birth = place.clusters().remove(0);
    place.run(Some(&new), "recover --topic t --config remote.storage.enable=false", 0);
    place.age_signs(&birth);
    let (own, before) = (place.0.join("tiered").join(&birth), place.objects());
    // The command watches for three periods.
    fs::write(own.join("alive/1/sign"), "4000 0").unwrap();
    let mut command = new.command(&["tiered", "orphans", "--lost-cluster", &birth, "--delete"]);
    let watching = command.arg("--from").arg(&place.0).spawn().unwrap();
    let signal = |name: &str| assert!(Command::new("kill").args([name, &watching.id().to_string()]).status().unwrap().success());
    wait_until("the bait", || own.join("bait.0/bait").exists());
    signal("-STOP");
    let deleted = new.tool(&words("topic delete t"));
    signal("-CONT");
    has(&printed(&watching.wait_with_output().unwrap(), 1), &["has just changed"]);
    assert!(deleted.status.success() && place.objects() == before);
}

#[test]
fn a_cluster_of_an_earlier_level_shows_by_its_sweeps_that_it_runs() {
    let running = crate::golden_folders::start_set("sweeps-old", 5, "remote.log.manager.task.interval.ms=100");
    let (place, drill) = (Place(running.folder.join("store")), Broker::start("sweeps-drill"));
    let (birth, before) = (place.clusters().remove(0), place.objects());
    let delete = format!("orphans --lost-cluster {birth} --abandon history --delete");
    has(&place.run(Some(&drill), &delete, 1), &["has no signs of life", "still runs"]);
    assert!(before.keys().all(|path| path.exists()));
}

#[test]
fn a_topic_with_the_longest_name_is_recovered() {
    let (place, topic) = (Place::new("long-place"), "n".repeat(249));
    let old = place.cluster("long-old");
    old.print(&words(&format!(
        "topic create {topic} --partitions 11 --config remote.storage.enable=true --config local.retention.ms=1"
    )));
    for (partition, value) in [(0, "a\n"), (10, "b\n")] {
        old.feed(&words(&format!("produce {topic} --partition {partition}")), value);
        wait_until("an upload", || offset(&old, &topic, partition, EARLIEST_LOCAL) == 1);
    }
    drop(old);
    let new = place.cluster("long-new");
    let birth = place.clusters().remove(0);
    has(&place.run(Some(&new), &format!("recover --topic {topic}"), 0), &["only the beginning"]);
    place.age_signs(&birth);
    place.run(Some(&new), &format!("orphans --lost-cluster {birth} --delete"), 0);
    assert!(!place.clusters().contains(&birth));
    assert_eq!([0, 10].map(|partition| committed_records(&new, &topic, partition).remove(0).2), ["a", "b"]);
}
