//! Tests that `ottla dev --plan` injects the faults of a plan (a text file that lists faults and their times) into its brokers.
//! The web console must then turn the cluster's events back into a plan.

use crate::broker::http::Http;
use crate::broker::{Process, folder, is_free, ottla};
use crate::console_api::until;
use std::io::{BufRead, BufReader, Lines};
use std::path::PathBuf;
use std::process::{ChildStdout, Output, Stdio};
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::{SystemTime, UNIX_EPOCH};

/// `ottla dev` with a plan.
struct Dev {
    process: Process,
    lines: Lines<BufReader<ChildStdout>>,
    folder: PathBuf,
    port: u16,
}

impl Dev {
    /// Returns when the plan has begun.
    fn start(name: &str, plan: &str) -> Dev {
        // These ports are below those of `free_port`, because `ottla dev` takes three more for each broker.
        static GIVEN: AtomicU16 = AtomicU16::new(0);
        let are_free = |port: &u16| (0..4).all(|a| (0..3).all(|b| is_free(port + 100 * a + b)));
        let first = 6_000 + 10 * GIVEN.fetch_add(1, Ordering::Relaxed);
        let port = (first..8_000).step_by(400).find(are_free).expect("loopback has free ports");
        let folder = folder(name);
        std::fs::write(folder.join("my.plan"), format!("ottla-plan 1\n{plan}\n")).expect("the folder is writable");
        let mut command = ottla();
        command.args(["dev", "--plan", "my.plan", "--port", &port.to_string()]).current_dir(&folder).stdout(Stdio::piped());
        let mut process = Process::start(&mut command);
        let lines = BufReader::new(process.0.stdout.take().expect("piped")).lines();
        let mut dev = Dev { process, lines, folder, port };
        dev.says("The plan begins");
        dev
    }

    /// Reads the output up to a line with this text, and returns it.
    fn says(&mut self, text: &str) -> String {
        let mut said = String::new();
        while !said.contains(text) {
            said += &self.lines.next().and_then(Result::ok).unwrap_or_else(|| panic!("no `{text}` in {said}"));
            said.push('\n');
            assert!(said.contains(text) || !said.contains("The plan is over"), "no `{text}` in {said}");
        }
        said
    }

    fn tool(&self, line: &str) -> Output {
        let tool = format!("\"$0\" {line} --bootstrap-server 127.0.0.1:{}", self.port);
        let mut shell = std::process::Command::new("sh");
        shell.args(["-c", &format!("echo record | {tool}"), crate::broker::OTTLA]).output().expect("there is a shell")
    }

    fn console(&self) -> Http {
        Http::at(&format!("127.0.0.1:{}", self.port + 300))
    }
}

impl Drop for Dev {
    fn drop(&mut self) {
        self.process.stop();
        let _ = self.process.0.wait();
        let _ = std::fs::remove_dir_all(&self.folder);
    }
}

#[test]
fn the_console_finds_the_faults_of_a_plan_in_the_timeline() {
    let mut dev = Dev::start(
        "plan-timeline",
        "topic orders partitions=3 replicas=3
         at 0s fill-disk broker=1 for=3s
         at 0s rot-live broker=1
         at 500ms cut-one-way from=1 to=2 for=8s
         at 1s crash broker=3 how=kill for=1s
         at 11s pause broker=2 for=3s
         heal 14s",
    );
    let said = dev.says("The plan is over");
    assert!(
        said.contains("SKIPPED, because ottla dev does not damage files") && said.contains("broker 3 starts again"),
        "{said}"
    );
    let faults = ["fill-disk broker=1", "cut-one-way from=1 to=2", "crash broker=3", "pause broker=2"];
    let has_all = |plan: &str| faults.iter().all(|fault| plan.contains(fault));
    until(&dev.console(), "/api/plan", |answer| answer["plan"].as_str().is_some_and(has_all));
    let file = dev.console().get("/api/plan?format=text").text();
    assert_eq!(ottla_plan::Plan::parse(&file).map(|plan| plan.brokers()), Ok(3), "{file}");
    assert!(dev.tool("produce orders").status.success());
}

#[test]
fn a_plan_shifts_the_clock_and_fails_an_fsync() {
    let mut dev = Dev::start(
        "plan-clock",
        "set brokers 1
         config log.message.timestamp.type LogAppendTime
         topic orders partitions=1 replicas=1
         at 0s step-clock broker=1 by=86400s
         at 0s fail-fsync broker=1
         heal 600s",
    );
    dev.says("the next fsync of broker 1 fails");
    // The producer retries until the broker is back.
    (0..2).for_each(|_| drop(dev.tool("produce orders")));
    assert!(dev.says("broker 1 starts again").contains("broker 1 ended with exit code 1"));
    assert!(dev.tool("produce orders").status.success());
    let record = dev.tool("consume orders --from-beginning --max-messages 1 --output json").stdout;
    let record: serde_json::Value = serde_json::from_slice(&record).expect("one record");
    let now_ms = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_millis();
    assert!(record["timestamp"].as_u64().is_some_and(|ms| u128::from(ms) > now_ms + 80_000_000), "{record}");
}

#[test]
fn a_plan_cuts_clients_off_and_keeps_a_lost_disk() {
    for requests in ["yes", "no"] {
        let mut dev = Dev::start(
            "plan-clients",
            &format!(
                "set brokers 1
                 client 0 plain
                 at 0s cut-client-one-way client=0 broker=1 requests={requests} for=600s
                 at 1ms lose-disk broker=1 for=1ms
                 heal 600s"
            ),
        );
        dev.says("broker 1 starts again");
        assert!(dev.folder.join("ottla-plan-data/broker-1.lost").is_dir());
        let log = dev.folder.join("ottla-plan-data/broker-1.log");
        let is_ready = || std::fs::read_to_string(&log).is_ok_and(|log| log.matches("ready: the broker accepts").count() == 2);
        assert!((0..3_000).any(|_| is_ready() || {
            std::thread::sleep(std::time::Duration::from_millis(10));
            false
        }));
        assert!(!dev.tool("topic list --patience-ms 1000").status.success(), "the new process is cut off, too");
    }
}

#[test]
fn a_wrong_plan_starts_no_broker() {
    let folder = folder("plan-wrong");
    for (plan, error) in [
        ("at 1s crash broker=7 how=kill for=1s", "my.plan: line 2: "),
        ("set brokers 12", "at most 9"),
        ("config log.dirs /", "a plan can't set log.dirs"),
    ] {
        std::fs::write(folder.join("my.plan"), format!("ottla-plan 1\n{plan}\n")).expect("the folder is writable");
        let output = ottla().args(["dev", "--plan", "my.plan"]).current_dir(&folder).output().expect("it was built");
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.code() == Some(1) && said.contains(error), "{said}");
        assert!(!folder.join("ottla-plan-data").exists());
    }
    let _ = std::fs::remove_dir_all(&folder);
}
