//! Tests real brokers on small volumes: a full disk harms only writes to it, and a deletion frees it without a restart.
//!
//! Each test runs itself again in a mount namespace of its own, where it can mount a tmpfs without root. It is skipped on a machine
//! that allows no such namespace.

use crate::broker::{Broker, folder, free_port, ottla};
use crate::tls::eventually;
use crate::topologies::{NO_HTTP, Node};
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

const INSIDE: &str = "OTTLA_TEST_HAS_OWN_MOUNTS";
pub const MIB: u64 = 1 << 20;
const RESERVE: u64 = 4 * MIB;

pub fn with_own_mounts(test: impl FnOnce()) {
    if std::env::var_os(INSIDE).is_some() {
        return test();
    }
    let name = std::thread::current().name().expect("a test's thread has its name").to_owned();
    let scratch = folder(&name.replace(':', ""));
    let unshare = || {
        let mut command = Command::new("unshare");
        command.args(["--map-root-user", "--mount"]).env(INSIDE, "1").env("TMPDIR", &scratch);
        command
    };
    if unshare().args(["mount", "-t", "tmpfs", "probe"]).arg(&scratch).output().is_ok_and(|done| done.status.success()) {
        let done = unshare().arg(std::env::current_exe().unwrap()).args(["--exact", &name]).output().unwrap();
        assert!(text(&done).contains("ok. 1 passed"), "{}", text(&done));
    } else {
        // The test harness would capture `println!`.
        std::io::Write::write_all(&mut std::io::stdout(), b"\nSKIPPED: this machine allows no mount namespace\n").unwrap();
    }
    fs::remove_dir_all(scratch).unwrap();
}

fn text(done: &Output) -> String {
    String::from_utf8_lossy(&[&done.stdout[..], &done.stderr].concat()).into_owned()
}

pub fn mount(path: PathBuf, mib: u64) -> PathBuf {
    fs::create_dir_all(&path).unwrap();
    assert!(
        Command::new("mount")
            .args(["-t", "tmpfs", "-o", &format!("size={mib}m"), "small"])
            .arg(&path)
            .status()
            .unwrap()
            .success()
    );
    path
}

pub fn free_bytes(path: &Path) -> u64 {
    ottla_shell::disk::volume_of(path).unwrap().usable_bytes
}

/// The tools, for the broker at this address.
struct Tools(String);

impl Tools {
    fn command(&self, words: &str) -> Command {
        let mut command = ottla();
        command.args(words.split(' ')).args(["--bootstrap-server", &self.0]).current_dir(folder("tools"));
        command
    }

    fn run(&self, words: &str) -> String {
        let done = self.command(words).output().unwrap();
        assert!(done.status.success(), "{words}: {}", text(&done));
        text(&done)
    }

    /// Writes so many records of 100 kB.
    fn produce(&self, topic: &str, count: usize, patience_ms: u32) -> Result<(), String> {
        let path = folder("tools").join("records");
        fs::write(&path, format!("{}\n", "x".repeat(100_000)).repeat(count)).unwrap();
        let mut tool = self.command(&format!("produce {topic} --batch 5 --patience-ms {patience_ms}"));
        let done = tool.stdin(File::open(path).unwrap()).output().unwrap();
        if done.status.success() { Ok(()) } else { Err(text(&done)) }
    }

    fn produce_until_refused(&self, topic: &str) {
        assert!((0..20).any(|_| self.produce(topic, 40, 1_000).is_err_and(|why| why.contains("KAFKA_STORAGE_ERROR"))));
    }
}

/// Three controllers with volumes of these sizes in MiB, and the tools for the first one.
fn three_brokers(sizes: [u64; 3]) -> ([Node; 3], [PathBuf; 3], Tools) {
    let ports = [1, 2, 3].map(|id| (id, free_port(), free_port()));
    let voters = ports.map(|(id, _, peers)| format!("{id}@127.0.0.1:{peers}")).join(",");
    let volumes = [1, 2, 3].map(|id| mount(folder(&format!("broker-{id}")).join("data"), sizes[id - 1]));
    let nodes = ports.map(|(id, clients, peers)| {
        let settings = format!(
            "node.id={id}\nlisteners=PLAINTEXT://127.0.0.1:{clients},CONTROLLER://127.0.0.1:{peers}\n{NO_HTTP}\
             controller.quorum.voters={voters}\nmin.insync.replicas=2\nottla.disk.reserve.bytes={RESERVE}\n\
             log.retention.check.interval.ms=200\noffsets.topic.num.partitions=3\ntransaction.state.log.num.partitions=3\n\
             ottla.cluster.secret=only for the tests of full disks"
        );
        Node::start(&format!("broker-{id}"), &settings)
    });
    (nodes, volumes, Tools(format!("127.0.0.1:{}", ports[0].1)))
}

/// `fill` writes to the topic `large`, which broker 1 leads.
fn each_deletion_frees(sizes: [u64; 3], fill: impl Fn(&Tools)) {
    let (mut nodes, volumes, tools) = three_brokers(sizes);
    let wait = || tools.run("cluster wait --brokers 3 --patience-ms 120000");
    let least_free = || volumes.iter().map(|volume| free_bytes(volume)).min().unwrap();
    let offsets = r#"{"version": 1, "partitions": [{"topic": "large", "partition": 0, "offset": -1}]}"#;
    fs::write(folder("tools").join("offsets.json"), offsets).unwrap();
    wait();
    tools.run("kafka-topics --create --topic other --replica-assignment 1:2:3");
    for (deletion, restarts) in [
        ("kafka-topics --delete --topic large", false),
        ("kafka-delete-records --offset-json-file offsets.json", false),
        ("kafka-configs --alter --topic large --add-config retention.ms=1", true),
    ] {
        tools.run("kafka-topics --create --if-not-exists --topic large --replica-assignment 1:2:3");
        wait();
        // A busy machine may have elected another leader.
        tools.run("kafka-leader-election --election-type preferred --all-topic-partitions");
        fill(&tools);
        eventually(|| "no volume is full".into(), || least_free() < RESERVE + RESERVE / 4);
        if restarts {
            nodes.iter_mut().for_each(Node::restart);
        }
        assert!(tools.run("consume large --max-messages 1 --timeout-ms 120000 --patience-ms 120000").contains("xxx"));
        assert!(least_free() > RESERVE / 3, "a follower has only {} bytes left", least_free());
        tools.run(deletion);
        eventually(|| format!("{deletion} leaves {} bytes", least_free()), || least_free() > RESERVE + 2 * MIB);
        tools.produce("other", 1, 120_000).unwrap();
        wait();
    }
    assert_eq!(tools.run("kafka-get-offsets --topic other").trim(), "other:0:3");
}

#[test]
fn each_deletion_frees_a_full_follower() {
    with_own_mounts(|| each_deletion_frees([64, 64, 8], |tools| tools.produce("large", 100, 120_000).unwrap()));
}

#[test]
fn each_deletion_frees_two_full_followers_that_are_controllers() {
    with_own_mounts(|| each_deletion_frees([64, 10, 8], |tools| tools.produce_until_refused("large")));
}

#[test]
fn a_full_leader_hands_over_so_that_producers_and_groups_go_on() {
    with_own_mounts(|| {
        let (_nodes, volumes, tools) = three_brokers([16, 64, 64]);
        let wait = || tools.run("cluster wait --brokers 3 --patience-ms 120000");
        let elect = || tools.command("kafka-leader-election --election-type preferred --all-topic-partitions").output().unwrap();
        let led_by_first = || tools.run("kafka-topics --describe").matches("Leader: 1\t").count();
        // These groups have their offsets in all three partitions.
        let commit = |offset: u32| {
            for group in ["a", "b", "c"] {
                tools.run(&format!(
                    "kafka-consumer-groups --group {group} --topic orders --reset-offsets --to-offset {offset} --execute"
                ));
            }
        };
        wait();
        tools.run("kafka-topics --create --topic orders --replica-assignment 1:2:3");
        tools.produce("orders", 2, 120_000).unwrap();
        commit(1);
        let leads_again = || elect().status.success() && led_by_first() == 2;
        eventually(|| "broker 1 does not lead `orders` and a partition of the offsets".into(), leads_again);

        let ballast = volumes[0].join("ballast");
        fs::write(&ballast, vec![1; usize::try_from(free_bytes(&volumes[0]) - RESERVE + MIB / 4).unwrap()]).unwrap();
        eventually(|| "broker 1 still leads".into(), || led_by_first() == 0);
        tools.produce("orders", 2, 120_000).unwrap();
        commit(3);
        let status = tools.command("cluster status").output().unwrap();
        assert!(status.status.code() == Some(1) && text(&status).contains(&*volumes[0].to_string_lossy()), "{}", text(&status));
        assert!(!elect().status.success() && led_by_first() == 0);

        fs::remove_file(ballast).unwrap();
        eventually(|| "broker 1 does not lead again".into(), leads_again);
        tools.run("cluster status");
    });
}

#[test]
fn a_further_folder_without_a_reserve_stays_online_and_a_deletion_frees_it() {
    with_own_mounts(|| {
        let (first, small) = (folder("volumes").join("first"), mount(folder("volumes").join("small"), 3));
        let (port, folders) = (free_port(), format!("{},{}", first.display(), small.display()));
        let settings = format!(
            "node.id=1\nlisteners=PLAINTEXT://127.0.0.1:{port}\n{NO_HTTP}ottla.disk.reserve.bytes=0\ncordoned.log.dirs={}",
            first.display()
        );
        let broker = Broker::start_with("folders", port, ("broker.properties", &settings), &[("KAFKA_LOG_DIRS", &folders)]);
        let tools = Tools(broker.address.clone());
        for topic in ["large", "other"] {
            tools.run(&format!("topic create {topic} --partitions 1"));
        }
        tools.produce_until_refused("large");
        tools.run("topic delete large");
        tools.produce("other", 20, 120_000).unwrap();
        assert!(free_bytes(&small) < 2 * MIB && !broker.log().contains("has failed"), "{}", broker.log());
    });
}
