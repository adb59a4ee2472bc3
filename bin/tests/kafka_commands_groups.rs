//! Tests that `ottla kafka-consumer-groups` prints the same output as Kafka's tool, both for groups with members and for empty
//! groups.

use crate::broker::{Broker, Process, ottla};
use crate::kafka_commands_golden::{Masks, Recorded, lines, recorded};
use std::process::Stdio;
use std::time::{Duration, Instant};

/// Kafka's classes and the names of their scripts.
const TOOLS: [(&str, &str); 4] = [
    ("TopicCommand", "kafka-topics"),
    ("ConsoleProducer", "kafka-console-producer"),
    ("ConsoleConsumer", "kafka-console-consumer"),
    ("ConsumerGroupCommand", "kafka-consumer-groups"),
];

/// The groups that have a member during the commands whose names begin with this, and their protocol.
const MEMBERS: [(&str, &str, &str); 2] =
    [("group-live", "user-service", "classic"), ("group848-live", "user-service-848", "consumer")];

/// Starts a console consumer in a group.
fn join(broker: &Broker, group: &str, protocol: &str) -> Process {
    let mut command = ottla();
    command.args(["kafka-console-consumer", "--topic", "user-events", "--from-beginning", "--group", group]);
    command.args(["--command-property", &format!("group.protocol={protocol}")]);
    command.args(["--bootstrap-server", &broker.address]).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    Process::start(&mut command)
}

/// The lines without their order: Kafka's tool prints partitions in the order of a hash table.
fn sorted(text: &str) -> Vec<&str> {
    let mut lines = lines(text);
    lines.sort_unstable();
    lines
}

#[test]
fn kafkas_group_commands_print_what_kafkas_tools_print() {
    let broker = Broker::start_set("kafka-groups", "group.initial.rebalance.delay.ms=0");
    let masks = Masks::read();
    std::fs::write(broker.folder.join("plan.csv"), "user-events,0,0\nuser-events,1,1\n")
        .expect("the temporary folder is writable");
    let run = |recorded: &Recorded| {
        let (_, tool) = TOOLS.iter().find(|(class, _)| *class == recorded.class).expect("a tool of this test");
        let (exit, stdout, stderr) = recorded.run(tool, &broker.address, &broker.folder, &masks);
        let is_same = exit == Some(recorded.exit) && sorted(&stdout) == sorted(&recorded.stdout);
        (is_same, format!("Ottla's tool ends with {exit:?} and prints:\n{stdout}{stderr}"))
    };
    let commands = recorded("groups.txt");
    let (mut member, mut different, mut count) = (None, Vec::new(), 0);
    for recorded in &commands {
        let joined = MEMBERS.iter().find(|(prefix, ..)| recorded.name.starts_with(prefix));
        let (mut is_same, mut printed) = run(recorded);
        match (&member, joined) {
            (None, Some((_, group, protocol))) => {
                member = Some(join(&broker, group, protocol));
                // The member joins, reads and commits.
                let start = Instant::now();
                while !is_same && start.elapsed() < Duration::from_secs(120) {
                    std::thread::sleep(Duration::from_millis(100));
                    (is_same, printed) = run(recorded);
                }
            }
            (Some(process), None) => {
                process.stop();
                let _ = member.take().map(|mut process: Process| process.0.wait());
                (is_same, printed) = run(recorded);
            }
            (None, None) | (Some(_), Some(_)) => {}
        }
        count += 1;
        if !is_same {
            println!("{}: {}\nKafka's tool prints:\n{}\n{printed}", recorded.name, recorded.words.join(" "), recorded.stdout);
            different.push(recorded.name.as_str());
        }
    }
    assert!(count > 60, "only {count} commands were found");
    assert!(different.is_empty(), "these commands print something else than Kafka's tools: {different:?}");
}

#[test]
fn the_console_consumer_uses_its_session_timeout_and_warns_of_settings_without_effect() {
    let broker = Broker::start_set("kafka-session", "group.initial.rebalance.delay.ms=0");
    let mut command = ottla();
    command.args(["kafka-console-consumer", "--topic", "t", "--group", "g", "--timeout-ms", "1000"]);
    command.args(["--command-property", "session.timeout.ms=1", "--command-property", "fetch.min.bytes=1"]);
    let output = command.args(["--bootstrap-server", &broker.address]).output().expect("the program was built for this test");
    let error = String::from_utf8(output.stderr).expect("tools print UTF-8");
    assert!(error.starts_with("WARN These settings have no effect in this tool: fetch.min.bytes\n"), "{error}");
    assert!(error.contains("INVALID_SESSION_TIMEOUT"), "the broker accepts 6 seconds and more: {error}");
}

#[test]
fn a_bootstrap_server_may_begin_with_the_name_of_a_listener() {
    let broker = Broker::start("kafka-listener-name");
    broker.print(&["topic", "create", "orders"]);
    let server = format!("PLAINTEXT://{}", broker.address);
    let output = ottla().args(["kafka-topics", "--list", "--bootstrap-server", &server]).output().expect("it was built");
    assert_eq!(String::from_utf8_lossy(&output.stdout), "orders\n");
}

#[test]
fn the_console_consumer_names_wrong_settings() {
    let broker = Broker::start("kafka-wrong-settings");
    let mut command = ottla();
    command.args(["kafka-console-consumer", "--topic", "orders", "--timeout-ms", "500", "--bootstrap-server", &broker.address]);
    command.args(["--formatter-property", "print.ky=true", "--command-property", "session.timeout.ms=1000"]);
    let errors = String::from_utf8(command.output().expect("it was built").stderr).expect("tools print UTF-8");
    assert!(errors.contains("has no effect in this tool: print.ky"), "{errors}");
    assert!(errors.contains("group.min.session.timeout.ms"), "{errors}");
}
