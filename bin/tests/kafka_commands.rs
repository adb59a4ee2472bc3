//! Tests that Ottla's versions of Kafka's tools, such as `ottla kafka-topics`, print the same output as the originals for the
//! same sequence of commands.

use crate::broker::{Broker, free_port, ottla};
use crate::kafka_commands_golden::{Masks, Recorded, lines, recorded};

/// Kafka's classes and the names of their scripts.
const TOOLS: [(&str, &str); 12] = [
    ("TopicCommand", "kafka-topics"),
    ("ConfigCommand", "kafka-configs"),
    ("GetOffsetShell", "kafka-get-offsets"),
    ("DeleteRecordsCommand", "kafka-delete-records"),
    ("LeaderElectionCommand", "kafka-leader-election"),
    ("LogDirsCommand", "kafka-log-dirs"),
    ("BrokerApiVersionsCommand", "kafka-broker-api-versions"),
    ("ClusterTool", "kafka-cluster"),
    ("ConsoleProducer", "kafka-console-producer"),
    ("ConsoleConsumer", "kafka-console-consumer"),
    ("ProducerPerformance", "kafka-producer-perf-test"),
    ("TransactionsCommand", "kafka-transactions"),
];

/// Commands that print something else than Kafka's tool, with the reason.
const DIFFERENT: &[(&str, &str)] = &[
    ("no-broker", "the error names the address and says why there is no connection"),
    ("consume-partition-absent", "the error says that the partition does not exist, instead of waiting for it"),
    ("delete-records-unknown", "the error says that the topic does not exist, and not only that time is up"),
    ("config-topics-describe", "topics are sorted; Kafka's tool prints them in the order of a hash table"),
    ("log-dirs", "partitions are sorted; Kafka's tool prints them in the order of a hash table"),
    ("log-dirs-empty", "the segment of an empty partition has one entry of raft in it"),
];

/// Commands that wait until their time is over. Others name `quick.properties` too, but need an answer, or even an fsync.
const TIMING_OUT: [&str; 3] = ["no-broker", "producers-unknown", "delete-records-unknown"];

/// The files that the commands name.
const FILES: [(&str, &str); 6] = [
    ("records.json", r#"{"partitions":[{"topic":"kv","partition":0,"offset":1}]}"#),
    ("records-all.json", r#"{"partitions":[{"topic":"kv","partition":1,"offset":-1}]}"#),
    ("records-beyond.json", r#"{"partitions":[{"topic":"kv","partition":0,"offset":1000}]}"#),
    ("records-below.json", r#"{"partitions":[{"topic":"kv","partition":0,"offset":0}]}"#),
    ("records-unknown.json", r#"{"partitions":[{"topic":"absent","partition":0,"offset":1}]}"#),
    ("records-compacted.json", r#"{"partitions":[{"topic":"conf","partition":0,"offset":0}]}"#),
];

/// The API versions of Kafka, without the APIs that Ottla does not serve: the book lists the others.
fn served(kafka: &str, ours: &str) -> String {
    let absent: Vec<&str> = ours.lines().filter_map(|line| line.trim_end_matches(',').strip_suffix(" UNSUPPORTED")).collect();
    let lines = kafka.lines().map(|line| match absent.iter().find(|api| line.starts_with(**api)) {
        Some(api) => format!("{api} UNSUPPORTED{}\n", if line.ends_with(',') { "," } else { "" }),
        None => format!("{line}\n"),
    });
    lines.collect()
}

#[test]
fn kafkas_commands_print_what_kafkas_tools_print() {
    let broker = Broker::start("kafka-commands");
    let masks = Masks::read();
    for (name, text) in FILES {
        std::fs::write(broker.folder.join(name), text).expect("the temporary folder is writable");
    }
    let (mut different, mut count) = (Vec::new(), 0);
    let run = |recorded: &Recorded| {
        let (_, tool) = TOOLS.iter().find(|(class, _)| *class == recorded.class)?;
        let address = if recorded.name == "no-broker" { format!("127.0.0.1:{}", free_port()) } else { broker.address.clone() };
        if recorded.words.iter().any(|word| word == "quick.properties") {
            let text = if TIMING_OUT.contains(&recorded.name.as_str()) { "default.api.timeout.ms=300" } else { "" };
            std::fs::write(broker.folder.join("quick.properties"), text).expect("the temporary folder is writable");
        }
        Some((tool, recorded.run(tool, &address, &broker.folder, &masks)))
    };
    let all = recorded("single.txt");
    let mut results = Vec::new();
    // Consumers change nothing and wait for their timeouts, so neighbours run side by side.
    for together in all.chunk_by(|one, next| one.class == "ConsoleConsumer" && next.class == one.class) {
        std::thread::scope(|scope| {
            let runs: Vec<_> = together.iter().map(|recorded| scope.spawn(|| run(recorded))).collect();
            results.extend(runs.into_iter().map(|run| run.join().expect("the tool ran")));
        });
    }
    for (recorded, result) in all.into_iter().zip(results) {
        let Some((tool, (exit, stdout, stderr))) = result else { continue };
        count += 1;
        let expected =
            if *tool == "kafka-broker-api-versions" { served(&recorded.stdout, &stdout) } else { recorded.stdout.clone() };
        if exit != Some(recorded.exit) || lines(&stdout) != lines(&expected) {
            println!(
                "{} {}\nKafka's tool prints:\n{expected}\nOttla's tool ends with {exit:?} and prints:\n{stdout}{stderr}",
                tool,
                recorded.words.join(" ")
            );
            different.push(recorded.name);
        }
    }
    assert!(count > 115, "only {count} commands were found");
    let accepted: Vec<&str> = DIFFERENT.iter().map(|(name, _)| *name).collect();
    assert_eq!(different, accepted, "commands that print something else than Kafka's tools");
}

#[test]
fn validate_regex_says_what_the_broker_would_say() {
    for (pattern, verdict) in [(r"\Qa.b\E.*", "is valid"), (r"\p{Greek}", "is invalid: ")] {
        let arguments = ["kafka-consumer-groups", "--validate-regex", pattern];
        let output = ottla().args(arguments).output().expect("the program was built for this test");
        let said = String::from_utf8(output.stdout).expect("tools print UTF-8");
        assert!(said.contains(verdict), "{said}");
    }
}

#[test]
fn a_command_that_ottla_lacks_is_answered_with_the_list_of_those_it_has() {
    let output = ottla().args(["kafka-features.sh", "--list"]).output().expect("the program was built for this test");
    let error = String::from_utf8(output.stderr).expect("tools print UTF-8");
    assert!(error.starts_with("error: Ottla has no kafka-features. It has kafka-") && error.contains("kafka-topics"), "{error}");
    assert_eq!(output.status.code(), Some(2));
}

#[test]
fn options_are_read_as_by_kafkas_parser() {
    let broker = Broker::start("kafka-options");
    let run = |words: &[&str]| ottla().arg("kafka-topics").args(words).output().expect("the program was built for this test");
    let address = format!("-bootstrap-server={}", broker.address);
    let created = run(&["-create", "--topic=a", "--if-not", "-partitions", "2", &address]);
    assert_eq!(String::from_utf8_lossy(&created.stdout), "Created topic a.\n");
    let cases: [(&[&str], &str); 4] = [
        (
            &["--list", "--zookeeper", "localhost:2181"],
            "error: --zookeeper is unknown: the cluster has no ZooKeeper; use --bootstrap-server",
        ),
        (
            &["--list", "--broker-list", "localhost:9092"],
            "error: --broker-list is unknown: Kafka 4 removed it; use --bootstrap-server",
        ),
        (&["--describe", "--list", &address], "error: the argument '--describe' cannot be used with '--list'"),
        (&["--list", "--command-config", "secure.properties", &address], "security.protocol=SASL is none of PLAINTEXT, SSL"),
    ];
    std::fs::write(broker.folder.join("secure.properties"), "security.protocol=SASL").expect("the temporary folder is writable");
    for (words, sentence) in cases {
        let output = ottla().arg("kafka-topics").args(words).current_dir(&broker.folder).output();
        let output = output.expect("the program was built for this test");
        let error = String::from_utf8(output.stderr).expect("tools print UTF-8");
        assert!(error.starts_with(sentence), "{words:?}: {error}");
        assert_eq!(output.status.code(), Some(1), "{words:?}");
    }
}
