//! Tests batches of another partition, whose offset, length and CRC are valid.

use super::repair::lead_from_disk;
use super::*;

/// A batch of one topic, and one of the topic `other` that fits into its place.
struct Swap {
    topic: &'static str,
    offset: usize,
    own: Vec<u8>,
    foreign: Vec<u8>,
}

impl Cluster {
    fn with_other(name: &str, count: usize) -> Cluster {
        let cluster = Cluster::start(name, count, NO_SCRUBBER);
        cluster.print("topic create other --partitions 1 --replication-factor 1");
        cluster.fill("orders");
        let records = lines(0..RECORDS).replace('0', "x");
        cluster.brokers[0].feed(&["produce", "other", "--batch", "10", "--key-separator", ":"], &records);
        cluster
    }

    fn bytes_at(&self, place: usize, topic: &str, offset: usize) -> Vec<u8> {
        let (file, bytes, _) = self.batch(place, topic, offset);
        fs::read(file).unwrap()[bytes].to_vec()
    }

    /// A batch of a segment that begins no row of the index, which would have its CRC.
    fn swap_in(&self, topic: &'static str, segment: usize) -> Swap {
        let holder = (0..self.brokers.len()).find(|place| !self.files(*place, "other").is_empty()).unwrap();
        let fitting = |(_, header): (Range<usize>, BatchHeader)| {
            let offset = offsets(&header).start;
            let (own, mut foreign) = (self.bytes_at(0, topic, offset), self.bytes_at(holder, "other", offset));
            foreign[12..16].copy_from_slice(&own[12..16]);
            (own[..12] == foreign[..12]).then_some(Swap { topic, offset, own, foreign })
        };
        let all = batches(&self.files(0, topic)[segment]).into_iter().filter(|(_, header)| !header.is_private());
        all.skip(1).step_by(2).find_map(fitting).unwrap()
    }

    fn put(&self, place: usize, swap: &Swap) {
        let ((file, bytes, _), mut foreign) = (self.batch(place, swap.topic, swap.offset), swap.foreign.iter());
        change(&file, bytes, |_| *foreign.next().unwrap());
    }

    /// The next start reads the foreign batch, and has no index that contradicts it.
    fn start_with(&mut self, place: usize, swaps: &[&Swap]) {
        self.end("TERM");
        for swap in swaps {
            self.put(place, swap);
            let folder = fs::read_dir(self.files(place, swap.topic)[0].parent().unwrap()).unwrap();
            let indexes =
                folder.flatten().map(|file| file.path()).filter(|path| path.extension().is_some_and(|end| end == "idx"));
            indexes.for_each(|path| fs::remove_file(path).unwrap());
        }
        self.start_again();
        self.wait_in_sync();
    }

    fn has_own(&self, swap: &Swap) -> bool {
        (0..self.brokers.len()).all(|place| self.bytes_at(place, swap.topic, swap.offset) == swap.own)
    }

    fn wait_for_record(&self) {
        self.until("backups are warned", || self.print("config get --all-brokers").contains("backup.read.again.orders-0"));
    }

    fn scrub(&self) {
        self.print(&format!("damage scrub --patience-ms {}", PATIENCE.as_millis()));
    }
}

#[test]
fn a_scrub_replaces_foreign_batches_of_running_brokers_in_place() {
    let mut cluster = Cluster::with_other("swap", 3);
    let swaps = [2, 0, 1].map(|segment| cluster.swap_in("orders", segment));
    cluster.restart();
    swaps.iter().enumerate().for_each(|(place, swap)| cluster.put(place, swap));
    cluster.scrub();
    assert!(swaps.iter().all(|swap| cluster.has_own(swap)));
    assert_eq!(cluster.sum("ottla_repair_written_bytes_total"), swaps.iter().map(|swap| swap.own.len() as u64).sum::<u64>());
    let (file, bytes, _) = cluster.batch(0, "orders", swaps[0].offset);
    cluster.logs(0, &format!("partition orders-0 is damaged at byte {} of {}", bytes.start, file.display()));
    cluster.expect("orders", 0..RECORDS);
    cluster.finish();
}

#[test]
fn a_scrub_finds_foreign_batches_that_a_start_and_a_compaction_have_taken() {
    let mut cluster = Cluster::with_other("swap-start", 3);
    cluster.fill("keys");
    let (live, archived) = (cluster.swap_in("orders", 2), cluster.swap_in("keys", 1));
    cluster.start_with(0, &[&live, &archived]);
    cluster.compact("keys");
    assert!(cluster.bytes_at(0, "keys", archived.offset) != cluster.bytes_at(1, "keys", archived.offset));
    cluster.scrub();
    assert!(cluster.has_own(&live) && cluster.has_own(&archived));
    assert_eq!([1, 2].map(|place| cluster.metric(place, "ottla_repair_written_bytes_total")), [0, 0]);
    cluster.expect("orders", 0..RECORDS);
    cluster.expect("keys", compacted());
    cluster.finish();
}

#[test]
fn a_repair_takes_no_foreign_batch_while_the_third_replica_is_whole() {
    let mut cluster = Cluster::with_other("swap-donor", 3);
    let swap = cluster.swap_in("orders", 0);
    cluster.print("topic delete other");
    lead_from_disk(&mut cluster);
    cluster.put(1, &swap);
    let (file, bytes, _) = cluster.batch(0, "orders", swap.offset);
    flip(&file, &bytes);
    cluster.brokers[2].signal("STOP");
    cluster.until("broker 2 has answered", || {
        cluster.brokers[0].tool(&["damage", "scrub", "--broker", "1", "--disks-only", "--patience-ms", "1000"]);
        cluster.metric(0, "ottla_repair_fetched_bytes_total") > 0
    });
    cluster.brokers[2].signal("CONT");
    // Broker 2 hears that its batch is in doubt.
    cluster.until("all have the right batch", || cluster.has_own(&swap));
    assert_eq!(cluster.metric(0, "ottla_repair_written_bytes_total"), bytes.len() as u64);
    cluster.expect("orders", 0..RECORDS);
    cluster.finish();
}

#[test]
fn two_replicas_that_differ_are_reported_and_stay_until_the_operator_decides() {
    let mut cluster = Cluster::with_other("swap-two", 2);
    let swap = cluster.swap_in("orders", 2);
    cluster.start_with(1, &[&swap]);
    let listed = cluster.fail("damage scrub");
    [1, 2].iter().for_each(|id| has(&listed, &format!("{id} orders 0 differs no {} {}", swap.offset, swap.offset + 9)));
    has(&listed, "no majority");
    has(&cluster.fail("cluster status"), "orders 0 differs");
    has(&cluster.fail("damage give-up orders --partition 0 --yes"), "no majority");
    assert!([0, 1].map(|place| cluster.bytes_at(place, "orders", swap.offset)) == [swap.own.clone(), swap.foreign.clone()]);

    cluster.wait_for_record();
    let backup = format!("backup create --to {}", cluster.brokers[0].folder.join("place").display());
    has(&cluster.fail(&backup), "its replicas differed");
    cluster.print("config delete --all-brokers backup.read.again.orders-0");
    cluster.wait_for_record();
    let trust = "config delete --all-brokers backup.replicas.differ.orders-0";
    cluster.print(trust);
    has(&cluster.fail(&backup), trust);
    cluster.until("the tie is recorded", || cluster.print("config get --all-brokers").contains("backup.replicas.differ"));
    cluster.restart();
    has(&cluster.fail(&backup), trust);
    cluster.fail("damage scrub");
    let (file, ..) = cluster.batch(1, "orders", swap.offset);
    cluster.brokers[1].restart_after(|_| fs::remove_file(file).unwrap());
    cluster.until("the report ends", || cluster.brokers[0].tool(&["damage", "list"]).status.success());
    assert!(cluster.has_own(&swap));
    cluster.scrub();
    let restore = backup.replace("create --to", "restore --from");
    cluster.print(&format!("{restore} --topic other --as undoubted"));
    cluster.print("config delete --all-brokers backup.read.again.orders-0");
    cluster.print(trust);
    cluster.until("a backup is whole", || cluster.brokers[0].tool(&Vec::from_iter(backup.split(' '))).status.success());
    cluster.print(&format!("{restore} --topic orders --as again"));
    cluster.expect("again", 0..RECORDS);
    cluster.finish();
}

#[test]
fn a_backup_or_a_move_after_the_repair_inherits_no_foreign_batch() {
    let mut cluster = Cluster::with_other("swap-backup", 3);
    let swap = cluster.swap_in("orders", 2);
    cluster.print("topic delete other");
    cluster.start_with(0, &[&swap]);
    lead_from_disk(&mut cluster);
    let place = cluster.brokers[0].folder.join("place").display().to_string();
    let first = cluster.brokers[0].print(&["backup", "create", "--to", &place]);
    let restore_first = format!("backup restore --from {place} --backup {} --topic orders --as doubted", first.trim());
    let target = Broker::start_set("swap-adopter", "");
    drop(crate::adopt::follow(&cluster.brokers[0], &target, 1));

    // While the cluster has no room for the record, the batch has to stay.
    let set_others = |cluster: &Cluster, value| {
        let names = Vec::from_iter((0..ottla_core::limits::CONFIG_KEYS_MAX).map(|number| format!("other.{number}")));
        let all = ottla_client::Resource { kind: ottla_client::Resource::BROKER, name: String::new() };
        let edits = Vec::from_iter(names.iter().map(|name| (name.as_str(), value)));
        crate::backup::connect(&cluster.brokers[0]).alter_configs(&all, &edits).unwrap();
    };
    set_others(&cluster, Some("1"));
    cluster.fail("damage scrub --patience-ms 2000");
    let said = || String::from_utf8(cluster.brokers[0].tool(&["damage", "list"]).stderr).unwrap();
    cluster.until("the repair says why it waits", || said().contains("backup.read.again"));
    assert!(!cluster.has_own(&swap));
    cluster.restart();
    has(&cluster.fail(&format!("backup create --to {place}")), "no room for findings");
    set_others(&cluster, None);
    cluster.scrub();
    cluster.wait_for_record();
    has(&cluster.fail(&restore_first), "config delete --all-brokers backup.read.again.orders-0");
    cluster.restart();
    let second = cluster.brokers[0].print(&["backup", "create", "--to", &place]);
    let backup = |words: &[&str]| crate::broker::ottla().arg("backup").args(words).args(["--from", &place]).output().unwrap();
    // The doubt needs no later backup.
    assert!(backup(&["delete", "--backup", second.trim()]).status.success());
    let (verified, listed) = (backup(&["verify", "--backup", first.trim()]), backup(&["list"]));
    assert!(!verified.status.success() && String::from_utf8_lossy(&verified.stderr).contains("was warned"), "{verified:?}");
    has(&String::from_utf8_lossy(&listed.stderr), &format!("backup {} has gaps", first.trim()));
    has(&target.sentence(&Vec::from_iter(restore_first.split(' ')), 1), "was warned");
    cluster.print(&format!("backup create --to {place} --keep 1"));
    assert!(fs::read_dir(format!("{place}/backups/doubts/{}", first.trim())).into_iter().flatten().next().is_none());
    cluster.print("config delete --all-brokers backup.read.again.orders-0");
    let refused = target.tool(&Vec::from_iter(crate::adopt::FINISH.split(' ')));
    assert!(!refused.status.success() && String::from_utf8_lossy(&refused.stderr).contains("differ"), "{refused:?}");
    cluster.print(&format!("backup restore --from {place} --topic orders --as again"));
    cluster.expect("again", 0..RECORDS);
    cluster.finish();
}

#[test]
fn a_repair_without_a_majority_warns_backups_too() {
    let mut cluster = Cluster::with_other("swap-copy", 2);
    let swap = cluster.swap_in("orders", 2);
    cluster.restart();
    cluster.put(0, &swap);
    cluster.brokers[0].tool(&["damage", "scrub"]);
    cluster.wait_for_record();
    cluster.until("the repair ends", || cluster.brokers[0].tool(&["damage", "list"]).status.success());
    assert!(cluster.has_own(&swap));
    cluster.finish();
}

#[test]
fn a_scrub_that_no_other_replica_answers_fails_and_is_made_up_later() {
    let mut cluster = Cluster::with_other("swap-silent", 2);
    let swap = cluster.swap_in("orders", 2);
    cluster.start_with(0, &[&swap]);
    // A replica compares only what it knows to be committed.
    cluster.until("the partition has a leader", || cluster.kafka("kafka-get-offsets"));
    cluster.brokers[1].signal("KILL");
    cluster.brokers[1].exit_within(PATIENCE);
    let scrub = "damage scrub --broker 1 --disks-only --patience-ms 2000";
    cluster.until("the scrub names the cause", || cluster.fail(scrub).contains("were not compared"));
    cluster.brokers[1].start_again();
    cluster.wait_for_record();
}
