//! Hand-written tests with real brokers: their disks fill up with their own records, and an operator frees space.
//!
//! The test expects a broker with less than `ottla.disk.reserve.bytes` free to reject records with KAFKA_STORAGE_ERROR, and still
//! serve consumers. With no byte free, the broker must keep running, although it can't create partitions. After an operator
//! deletes a topic, the broker must accept records again, and still have every acknowledged record of the other topics.
//!
//! In a cluster with unequal volumes, one or two followers fill up. They must stop at their reserve, and a deletion must free them.

use crate::Result;
use crate::broker::{Broker, Ending};
use crate::cluster::{Cluster, PATIENCE, RESERVE_BYTES};
use crate::lab::Lab;
use crate::tool::{Doing, output, retry};
use std::collections::BTreeMap;
use std::fs::File;
use std::process::Command;
use std::time::Duration;

const RECORD_BYTES: usize = 10_000;
/// Records of one request.
const BATCH: usize = 50;
/// Room above the reserve at the start.
const ROOM_BYTES: u64 = 14 << 20;
/// The time after which a request that must fail counts as refused.
const REFUSAL: Duration = Duration::from_secs(2);

/// Tells the stories. An error is a broken promise; the brokers' logs are then in `full-disk/` of the run's folder.
pub fn check(lab: &Lab) -> Result<()> {
    tell(lab, 1, |story| story.tell())?;
    if lab.brokers_max >= 3 { tell(lab, 3, |story| story.tell_of_followers()) } else { Ok(()) }
}

fn tell(lab: &Lab, brokers: u32, story: impl FnOnce(&Story<'_>) -> Result<()>) -> Result<()> {
    let cluster = Cluster::new(lab, brokers, &BTreeMap::new())?;
    let outcome = story(&Story { cluster: &cluster, value: "x".repeat(RECORD_BYTES) });
    let folder = lab.folder.join("full-disk");
    if outcome.is_err() && std::fs::create_dir_all(&folder).is_ok() {
        cluster.move_logs(&folder);
    }
    outcome
}

struct Story<'a> {
    cluster: &'a Cluster<'a>,
    value: String,
}

impl Story<'_> {
    fn tell(&self) -> Result<()> {
        let broker = &self.cluster.brokers[0];
        let volume = broker.volume.as_ref().ok_or("the broker has no volume")?;
        self.cluster.heal().and_then(|()| self.cluster.wait_whole())?;
        volume.fill(RESERVE_BYTES + ROOM_BYTES)?;
        for topic in ["first", "second"] {
            self.run(&["topic", "create", topic, "--partitions", "1"], PATIENCE)?;
        }
        let first = 24 * BATCH;
        self.produce("first", first, PATIENCE)?;
        let second = self.produce_until_refused("second")?;
        let free = volume.free_bytes()?;
        expect((1..=RESERVE_BYTES).contains(&free), &format!("the broker refuses records with {free} bytes free"))?;
        self.expect_records("first", first).and_then(|()| self.expect_records("second", second))?;

        // Another program takes the reserve. The partitions of a new topic can't write their first entry.
        volume.fill(0)?;
        let _ = self.run(&["topic", "create", "third", "--partitions", "50"], REFUSAL);
        let serves = |patience| self.run(&["consume", "third", "--partition", "49", "--timeout-ms", "200"], patience);
        expect(serves(REFUSAL).is_err(), "with no byte free, the broker serves a new partition")?;
        expect(broker.reap().is_none(), "the broker ends when no byte is free")?;
        self.expect_records("second", second)?;
        volume.give_back(RESERVE_BYTES - (2 << 20))?;
        retry(PATIENCE, || {
            self.run(&["topic", "create", "third", "--partitions", "50", "--if-not-exists"], PATIENCE)
                .and_then(|_| serves(PATIENCE))
        })?;
        expect(self.produce_until_refused("second")? == 0, "the broker accepts records below its reserve")?;

        self.run(&["topic", "delete", "first"], PATIENCE)?;
        self.produce("second", 2 * BATCH, PATIENCE).doing("produce after a topic is deleted")?;
        self.expect_records("second", second + 2 * BATCH)?;
        broker.crash(Ending::Kill)?.ok_or("the broker is down")?.start()?;
        self.expect_records("second", second + 2 * BATCH)?;
        broker.take_findings().into_iter().next().map_or(Ok(()), Err)
    }

    /// Broker 1 leads and has a large volume. Broker 3 fills up first, and then broker 2.
    fn tell_of_followers(&self) -> Result<()> {
        let volume = |place: usize| self.cluster.brokers[place].volume.as_ref().ok_or("a broker has no volume");
        self.cluster.heal().and_then(|()| self.cluster.wait_whole())?;
        for topic in ["large", "other"] {
            let replicas = ["--replica-assignment", "1:2:3", "--config", "min.insync.replicas=2"];
            output(self.kafka_tool(&["kafka-topics", "--create", "--topic", topic]).args(replicas))?;
        }
        volume(1)?.fill(RESERVE_BYTES + ROOM_BYTES)?;
        volume(2)?.fill(RESERVE_BYTES + ROOM_BYTES / 2)?;
        let offsets = self.cluster.lab.folder.join("cluster/offsets.json");
        std::fs::write(&offsets, r#"{"version": 1, "partitions": [{"topic": "large", "partition": 0, "offset": -1}]}"#)
            .doing("write offsets to a file")?;
        let mut delete_records = self.kafka_tool(&["kafka-delete-records", "--offset-json-file"]);
        delete_records.arg(offsets);
        for mut deletion in [delete_records, self.kafka_tool(&["kafka-topics", "--delete", "--topic", "large"])] {
            self.produce_until_refused("large")?;
            let free = volume(1)?.free_bytes()?.min(volume(2)?.free_bytes()?);
            expect(free > RESERVE_BYTES / 2, &format!("a follower has used its reserve up to {free} bytes"))?;
            output(&mut deletion)?;
            self.produce("other", BATCH, PATIENCE).doing("produce after a deletion")?;
            self.cluster.wait_whole()?;
        }
        self.expect_records("other", 2 * BATCH)?;
        self.cluster.brokers.iter().flat_map(Broker::take_findings).next().map_or(Ok(()), Err)
    }

    fn kafka_tool(&self, words: &[&str]) -> Command {
        let mut tool = Command::new(&self.cluster.lab.binary);
        tool.arg(words[0]).args(["--bootstrap-server", &self.cluster.bootstrap()]).args(&words[1..]);
        tool
    }

    fn run(&self, words: &[&str], patience: Duration) -> Result<String> {
        output(&mut self.cluster.tool(words, &self.cluster.bootstrap(), patience))
    }

    fn produce(&self, topic: &str, count: usize, patience: Duration) -> Result<()> {
        let path = self.cluster.lab.folder.join("cluster/records");
        std::fs::write(&path, format!("{}\n", self.value).repeat(count)).doing("write records to a file")?;
        let mut tool = self.cluster.tool(&["produce", topic, "--batch", &BATCH.to_string()], &self.cluster.bootstrap(), patience);
        let done = tool.stdin(File::open(&path).doing("open the records")?).output().doing("run ottla")?;
        expect(done.status.success(), String::from_utf8_lossy(&done.stderr).trim())
    }

    /// Returns the number of records that the topic has gained.
    fn produce_until_refused(&self, topic: &str) -> Result<usize> {
        let before = self.count(topic)?;
        for _ in 0..(ROOM_BYTES + RESERVE_BYTES) as usize / (BATCH * RECORD_BYTES) {
            if self.produce(topic, BATCH, REFUSAL).is_err_and(|reason| reason.contains("KAFKA_STORAGE_ERROR")) {
                return Ok(self.count(topic)? - before);
            }
            // The broker measures its volume once a second. A faster producer would use up the whole reserve meanwhile.
            std::thread::sleep(Duration::from_millis(100));
        }
        Err("the broker never answers KAFKA_STORAGE_ERROR".to_string())
    }

    fn count(&self, topic: &str) -> Result<usize> {
        let mut tool = self.kafka_tool(&["kafka-get-offsets", "--topic", topic]);
        retry(PATIENCE, || output(&mut tool)?.trim().rsplit(':').next().unwrap_or_default().parse().doing("read the end offset"))
    }

    fn expect_records(&self, topic: &str, count: usize) -> Result<()> {
        let (wanted, timeout) = (count.to_string(), PATIENCE.as_millis().to_string());
        let read = self.run(&["consume", topic, "--max-messages", &wanted, "--timeout-ms", &timeout], PATIENCE)?;
        let (found, end) = (read.lines().filter(|line| *line == self.value).count(), self.count(topic)?);
        expect(
            (found, end) == (count, count),
            &format!("{topic} must have {count} records, but ends at {end}, and a consumer reads {found}"),
        )
    }
}

fn expect(holds: bool, otherwise: &str) -> Result<()> {
    if holds { Ok(()) } else { Err(otherwise.to_string()) }
}
