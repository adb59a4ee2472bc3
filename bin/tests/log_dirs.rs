//! Data folders on the real broker.

use crate::broker::{Broker, ottla};
use crate::client::Client;
use crate::tls::eventually;
use ottla_core::protocol::messages::alter_replica_log_dirs::{AlterReplicaLogDirsRequest, request};
use ottla_core::protocol::messages::describe_log_dirs::{DescribeLogDirsRequest, response::Topics};
use std::path::Path;
use std::time::Duration;

#[test]
fn describe_log_dirs_reports_the_volume() {
    let broker = Broker::start("volume");
    let answer = Client::connect(&broker).ask(&DescribeLogDirsRequest { topics: None }, 4);
    let told = &answer.results[0];
    assert_eq!(told.log_dir.as_str(), broker.folder.join("data").display().to_string());
    assert!((1..=told.total_bytes).contains(&told.usable_bytes), "{told:?}");
}

/// The error and the topics of each folder.
fn folders(broker: &Broker) -> Vec<(i16, String)> {
    let answer = Client::connect(broker).ask(&DescribeLogDirsRequest { topics: None }, 4);
    let names = |topics: &[_]| topics.iter().map(|topic: &Topics| topic.name.as_str()).collect::<Vec<_>>().join(",");
    answer.results.iter().map(|folder| (folder.error_code, names(&folder.topics))).collect()
}

fn wait_for(broker: &Broker, expected: [(i16, &str); 2]) {
    let expected = expected.map(|(error, topics)| (error, topics.to_owned()));
    eventually(|| format!("{:?}\n{}", folders(broker), broker.log()), || folders(broker) == expected);
}

fn move_to(broker: &Broker, topic: &str, path: &Path) -> i16 {
    let topics = vec![request::Topics { name: topic.into(), partitions: vec![0] }];
    let dirs = vec![request::Dirs { path: path.display().to_string().as_str().into(), topics }];
    Client::connect(broker).ask(&AlterReplicaLogDirsRequest { dirs }, 2).results[0].partitions[0].error_code
}

#[test]
fn a_replica_moves_to_a_second_folder_which_fails_returns_and_is_given_up() {
    const OFFLINE: (i16, &str) = (56, "");
    let mut broker = Broker::start("two-folders");
    let [first, second, away] = ["data", "second", "away"].map(|name| broker.folder.join(name));
    let read =
        |broker: &Broker, topic, count| broker.print(&["consume", "--topic", topic, "--from-beginning", "--max-messages", count]);
    for topic in ["kept", "moved"] {
        broker.print(&["topic", "create", topic, "--config", "segment.ms=1"]);
        broker.feed(&["produce", "--topic", topic], "one\n");
    }
    broker.restart_after(|start| _ = start.env("KAFKA_LOG_DIRS", format!("{},{}", first.display(), second.display())));
    assert_eq!(move_to(&broker, "moved", &second), 0);
    wait_for(&broker, [(0, "kept"), (0, "moved")]);
    broker.feed(&["produce", "--topic", "moved"], "two\n");

    std::fs::rename(&second, &away).expect("writable");
    // The record begins a new segment, which the broker can't create. On a busy machine, the tool may give up before it sends it.
    let has_failed = || {
        let written = broker.tool(&["bench", "outage", "--topic", "moved", "--seconds", "1", "--patience-ms", "300"]);
        assert_eq!(written.status.code(), Some(1), "{written:?}");
        folders(&broker)[1].0 == OFFLINE.0
    };
    eventually(|| broker.log(), has_failed);
    wait_for(&broker, [(0, "kept"), OFFLINE]);
    broker.feed(&["produce", "--topic", "kept"], "two\n");
    assert_eq!(move_to(&broker, "kept", &second), OFFLINE.0);
    broker.restart_after(|_| std::fs::rename(&away, &second).expect("writable"));
    assert_eq!(read(&broker, "moved", "2"), "one\ntwo\n");

    broker.restart_after(|_| {
        std::fs::remove_dir_all(&second).expect("writable");
        let given_up = ottla().args(["log", "give-up"]).args([&first, &second]).output().expect("it was built");
        assert!(String::from_utf8_lossy(&given_up.stdout).contains("with 1 replica(s)"), "{given_up:?}");
    });
    broker.feed(&["produce", "--topic", "moved"], "anew\n");
    broker.restart();
    assert_eq!((read(&broker, "moved", "1"), read(&broker, "kept", "2")), ("anew\n".to_owned(), "one\ntwo\n".to_owned()));
}

#[test]
fn a_cordon_holds_at_once_and_only_for_the_folders_that_it_names() {
    let mut broker = Broker::start("cordons");
    let [first, second] = ["data", "second"].map(|name| broker.folder.join(name).display().to_string());
    broker.restart_after(|start| _ = start.env("KAFKA_LOG_DIRS", format!("{first},{second}")));
    let cordon = |list: String| {
        let words =
            ["kafka-configs", "--alter", "--entity-type", "brokers", "--entity-name", "1", "--bootstrap-server", &broker.address];
        let done =
            ottla().args(words).arg("--add-config").arg(format!("cordoned.log.dirs=[{list}]")).output().expect("it was built");
        assert!(done.status.success(), "{done:?}");
    };
    cordon(second.clone());
    broker.print(&["topic", "create", "orders", "--partitions", "4"]);
    wait_for(&broker, [(0, "orders"), (0, "")]);
    assert_eq!(move_to(&broker, "orders", Path::new(&second)), 39, "INVALID_REPLICA_ASSIGNMENT");
    cordon(format!("{first},{second}"));
    let is_refused = |number: u32| {
        std::thread::sleep(Duration::from_millis(200));
        String::from_utf8_lossy(&broker.tool(&["topic", "create", &format!("more-{number}")]).stderr).contains("cordoned")
    };
    assert!((0..50).any(is_refused), "the controller still places replicas on this broker");
}
