//! Tests that the commands of Kafka's quick start work: format a data folder, start a broker in the background, use it and stop
//! it. The test calls `ottla` through links that have the names of Kafka's scripts.

use crate::broker::{OTTLA, folder, free_port, without_settings};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::time::{Duration, Instant};

/// A program of its own: `kafka-server-stop` stops all brokers that run from the same file, also those of other tests.
struct Home(PathBuf);

impl Home {
    fn new() -> Home {
        let home = Home(folder("kafka-server"));
        let program = home.0.join("ottla");
        // Another process writes the copy: a child of another test would inherit the open file, and the program could not start.
        let copy = || Command::new("cp").arg(OTTLA).arg(&program).status().is_ok_and(|status| status.success());
        assert!(std::fs::hard_link(OTTLA, &program).is_ok() || copy(), "the temporary folder is writable");
        home
    }

    fn run(&self, program: &str, words: &[&str]) -> Output {
        let mut command = Command::new(self.0.join(program));
        without_settings(&mut command);
        command.args(words).current_dir(&self.0).env_remove("LOG_DIR").output().expect("the program starts")
    }

    fn print(&self, program: &str, words: &[&str]) -> String {
        let output = self.run(program, words);
        assert!(output.status.success(), "{program} {words:?}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).expect("tools print UTF-8")
    }
}

impl Drop for Home {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.run("ottla", &["kafka-server-stop"]);
        } else {
            let _ = std::fs::remove_dir_all(&self.0);
        }
    }
}

#[test]
fn kafkas_quick_start_works_by_links() {
    let home = Home::new();
    let (clients, peers) = (free_port(), free_port());
    let data = home.0.join("data");
    let config = format!(
        "process.roles=broker,controller\nnode.id=1\ncontroller.quorum.bootstrap.servers=127.0.0.1:{peers}\n\
         listeners=PLAINTEXT://127.0.0.1:{clients},CONTROLLER://127.0.0.1:{peers}\nlog.dirs={}\nottla.metrics.listener=off\n",
        data.display()
    );
    std::fs::write(home.0.join("server.properties"), config).expect("the temporary folder is writable");
    assert!(home.print("ottla", &["install-links", "bin"]).contains("kafka-server-start"));
    assert!(Path::new(&home.0).join("bin/kafka-topics").exists());

    let id = home.print("bin/kafka-storage.sh", &["random-uuid"]);
    assert_eq!(home.run("bin/kafka-storage.sh", &["info", "-c", "server.properties"]).status.code(), Some(1), "not formatted");
    home.print("bin/kafka-storage.sh", &["format", "--standalone", "-t", id.trim(), "-c", "server.properties"]);
    assert!(
        home.print("bin/kafka-storage.sh", &["info", "-c", "server.properties"])
            .contains(&format!("{{cluster.id={}, ", id.trim()))
    );
    let again = home.run("bin/kafka-storage.sh", &["format", "-t", id.trim(), "-c", "server.properties"]);
    assert!(String::from_utf8_lossy(&again.stderr).contains("is already formatted. Use --ignore-formatted"));

    home.print("bin/kafka-server-start.sh", &["-daemon", "server.properties", "--override", "num.partitions=5"]);
    let second = home.run("bin/kafka-server-start.sh", &["-daemon", "server.properties"]);
    assert!(
        String::from_utf8_lossy(&second.stderr).contains("is in use by another process"),
        "the reason is in the log of the broker"
    );
    let address = format!("127.0.0.1:{clients}");
    let cluster = home.print("bin/kafka-cluster.sh", &["cluster-id", "--bootstrap-server", &address]);
    assert_eq!(cluster, format!("Cluster ID: {id}"));
    home.print("bin/kafka-topics.sh", &["--create", "--topic", "quickstart-events", "--bootstrap-server", &address]);
    let described =
        home.print("bin/kafka-topics.sh", &["--describe", "--topic", "quickstart-events", "--bootstrap-server", &address]);
    assert!(described.contains("PartitionCount: 5"), "{described}");

    assert!(home.print("bin/kafka-server-stop.sh", &[]).starts_with("Stopping process "));
    let start = Instant::now();
    while home.run("bin/kafka-server-stop.sh", &[]).status.code() != Some(1) {
        assert!(start.elapsed() < Duration::from_secs(60), "the broker did not stop");
        std::thread::sleep(Duration::from_millis(100));
    }
}
