//! Tests all commands of `ottla`. Each must have an example in its help text, and must refuse an unknown option with the usual
//! exit code. Each command that prints data must also offer JSON.

use crate::access_commands::AUTHORIZER;
use crate::broker::{self, Broker, OTTLA, folder};
use crate::command_tree::{self, Command as Described};
use serde_json::Value;
use std::collections::BTreeSet;
use std::io::{BufRead, BufReader};
use std::process::{Command, Output, Stdio};

/// Arguments for each command that prints data. `BROKER` stands for an address, `FILE` for a configuration, `DATA` for the broker's folder.
const ASKED: &[(&str, &str)] = &[
    ("topic create", "walk-new --partitions 1 --bootstrap BROKER"),
    ("topic list", "--bootstrap BROKER"),
    ("topic describe", "walk --bootstrap BROKER"),
    ("topic create-partitions", "walk-new --partitions 2 --bootstrap BROKER"),
    ("topic delete-records", "walk --partition 0 --all --bootstrap BROKER"),
    ("topic delete", "walk-new --bootstrap BROKER"),
    ("produce", "walk --transactional-id walk-import --bootstrap BROKER"),
    ("cluster balance", "--dry-run --bootstrap BROKER"),
    ("txn list", "--bootstrap BROKER"),
    ("txn describe", "walk-import --bootstrap BROKER"),
    ("consume", "walk --group walkers --max-messages 1 --bootstrap BROKER"),
    ("group list", "--bootstrap BROKER"),
    ("group describe", "walkers --bootstrap BROKER"),
    ("group reset", "walkers --topic walk --to-earliest --bootstrap BROKER"),
    ("group delete-offsets", "walkers --topic walk --bootstrap BROKER"),
    ("group delete", "walkers --bootstrap BROKER"),
    ("config get", "--broker 1 --all --bootstrap BROKER"),
    ("config set", "--topic walk retention.ms=1000000 --bootstrap BROKER"),
    ("config delete", "--topic walk retention.ms --bootstrap BROKER"),
    ("config explain", "retention.ms log.dirs"),
    ("config check", "FILE"),
    ("config print", "FILE --all --origin"),
    ("user create", "walker --bootstrap BROKER"),
    ("user password", "walker --bootstrap BROKER"),
    ("user list", "--bootstrap BROKER"),
    ("acl allow", "walker --operation read --topic walk --bootstrap BROKER"),
    ("acl deny", "walker --operation write --topic walk --bootstrap BROKER"),
    ("acl list", "--bootstrap BROKER"),
    ("acl why", "walker read topic:walk --bootstrap BROKER"),
    ("role grant", "walkers walker --bootstrap BROKER"),
    ("role list", "--bootstrap BROKER"),
    ("role revoke", "walkers walker --bootstrap BROKER"),
    ("user delete", "walker --bootstrap BROKER"),
    ("acl remove", "walker --all --bootstrap BROKER"),
    ("quota set", "--user walker --request-percentage 0.5 --bootstrap BROKER"),
    ("quota list", "--bootstrap BROKER"),
    ("quota remove", "--user walker --bootstrap BROKER"),
    ("cluster status", "--bootstrap BROKER"),
    ("damage scrub", "--bootstrap BROKER"),
    ("damage list", "--bootstrap BROKER"),
    ("damage give-up", "walk --partition 0 --bootstrap BROKER"),
    ("doctor connect", "BROKER"),
    // With a rate, because `log dump` prints all records.
    ("bench produce", "--rate 20 --sleep --seconds 1 --warm-up 0 --bootstrap BROKER"),
    ("bench consume", "--seconds 1 --warm-up 0 --topic bench --bootstrap BROKER"),
    ("bench end-to-end", "--seconds 1 --warm-up 0 --bootstrap BROKER"),
    ("bench outage", "--seconds 1 --bootstrap BROKER"),
    ("bench transactions", "--seconds 1 --warm-up 0 --bootstrap BROKER"),
    ("log dump", "DATA --records"),
    ("log verify", "DATA"),
];

/// The output of commands that change something.
const DONE: &[(&str, &str)] = &[
    ("topic create-partitions", r#"{"grown":[{"topic":"walk-new","partitions":2}]}"#),
    ("topic delete", r#"{"deleted":[{"topic":"walk-new"}]}"#),
    ("group delete-offsets", r#"{"deleted":[{"topic":"walk","partition":0}]}"#),
    ("group delete", r#"{"deleted":[{"group":"walkers"}]}"#),
    ("user delete", r#"{"deleted":[{"user":"walker","acls_left":2,"tokens_left":null}]}"#),
    ("quota set", r#"{"set":[{"user":"walker","client_id":null,"ip":null,"quota":"request_percentage","value":0.5}]}"#),
    ("config set", r#"{"set":[{"set_for":"topic walk","setting":"retention.ms","value":"1000000"}]}"#),
    ("config delete", r#"{"deleted":[{"set_for":"topic walk","setting":"retention.ms","value":null}]}"#),
];

/// Commands that print data and have tests of their own: they never end by themselves, or need an open transaction, more
/// brokers, a backup, a schema registry or a Connect worker.
const ELSEWHERE: &[&str] = &[
    "backup list",
    "adopt status",
    "adopt promote",
    "adopt save",
    "tiered list",
    "tiered verify",
    "tiered recover",
    "tiered orphans",
    "bench null",
    "connect plugins",
    "connect list",
    "connect describe",
    "txn abort",
    "cluster drain",
    "cluster what-if",
    "schema list",
    "schema show",
    "schema register",
    "schema check",
    "schema delete",
    "schema level",
    "schema mode",
    "schema import",
];

/// Commands that print nothing a program would read: they run or repair something, or write a script or a file to edit.
const FOR_PEOPLE: &[&str] = &[
    "backup create",
    "backup verify",
    "backup restore",
    "backup delete",
    "adopt verify",
    "adopt finish",
    "serve",
    "dev",
    "sql serve",
    "sql replay",
    "sql test",
    "connect serve",
    "connect validate",
    "connect create",
    "connect update",
    "connect pause",
    "connect stop",
    "connect resume",
    "connect restart",
    "connect offsets",
    "connect reset",
    "connect replay",
    "connect delete",
    "install-links",
    "security init",
    "completions",
    "log give-up",
    "log repair",
    "log replay",
    "cluster add-controller",
    "cluster remove-controller",
    "cluster unregister",
    "cluster finalize",
    "cluster wait",
    "docs",
];

fn run(words: &[&str]) -> Output {
    Command::new(OTTLA).args(words).stdin(Stdio::null()).output().expect("the program was built for this test")
}

#[test]
fn every_command_has_an_example_and_refuses_wrong_options() {
    let all = command_tree::all();
    assert!(all.len() >= 30, "{}", all.len());
    for command in all {
        let Described { path, help, .. } = command;
        let has_example = help.split_once("\nExample").is_some_and(|(_, examples)| examples.contains(&format!("ottla {path}")));
        assert!(has_example, "{path} has no example:\n{help}");
        let words: Vec<&str> = path.split_whitespace().chain(["--no-such-option"]).collect();
        assert_eq!(run(&words).status.code(), Some(if command.is_kafkas() { 1 } else { 2 }), "{path}");
    }
}

#[test]
fn every_command_that_prints_data_is_asked_for_json_below() {
    let asked: BTreeSet<&str> = ASKED.iter().map(|(path, _)| *path).collect();
    for Described { path, help, .. } in command_tree::all().iter().filter(|command| !command.is_group && !command.is_kafkas()) {
        let has_output = help.contains("--output <OUTPUT>");
        let is_asked = asked.contains(path.as_str()) || ELSEWHERE.contains(&path.as_str());
        assert_eq!(has_output, is_asked, "{path}: --output and the list in this file disagree");
        assert_ne!(has_output, FOR_PEOPLE.contains(&path.as_str()), "{path}: prints data without --output");
    }
}

#[test]
fn json_can_be_read_by_programs() {
    let broker = Broker::start_set("commands", &format!("group.initial.rebalance.delay.ms=0\n{AUTHORIZER}"));
    broker.print(&["topic", "create", "walk", "--partitions", "1"]);
    let home = folder("commands-files");
    let file = home.join("walk.properties");
    std::fs::write(&file, "node.id=1\nlog.dirs=x\n").expect("the temporary folder is writable");
    for (path, arguments) in ASKED {
        if *path == "consume" {
            broker.feed(&["produce", "walk"], "a \"quoted\" line\n");
        }
        let data = broker.folder.join("data").display().to_string();
        let arguments =
            arguments.replace("BROKER", &broker.address).replace("FILE", &file.display().to_string()).replace("DATA", &data);
        let words: Vec<&str> = path.split_whitespace().chain(arguments.split_whitespace()).chain(["--output", "json"]).collect();
        let output = run(&words);
        let text = String::from_utf8(output.stdout).expect("text");
        assert_eq!(output.status.code(), Some(0), "{path}: {text}{}", String::from_utf8_lossy(&output.stderr));
        assert!(!text.is_empty(), "{path} printed nothing");
        if let Some((_, done)) = DONE.iter().find(|(command, _)| command == path) {
            assert_eq!(text, format!("{done}\n"), "{path}");
        }
        // One object, or one per line where records come one after the other.
        for line in text.lines() {
            let json: Value = serde_json::from_str(line).unwrap_or_else(|error| panic!("{path}: {error}: {line}"));
            assert!(json.is_object(), "{path}: {line}");
        }
    }
    let _ = std::fs::remove_dir_all(&home);
}

#[test]
fn the_null_server_prints_address_and_mode_and_a_measurement_names_its_fsync() {
    let home = folder("commands-null");
    let file = home.join("null.dat").display().to_string();
    for (mode, fsync) in [("discard", "none"), ("page-cache", "none"), ("durable", "before the answer")] {
        let words = ["bench", "null", "--mode", mode, "--file", &file, "--output", "json"];
        let mut server =
            Command::new(OTTLA).args(words).stdout(Stdio::piped()).spawn().expect("the program was built for this test");
        let mut line = String::new();
        BufReader::new(server.stdout.take().expect("piped")).read_line(&mut line).expect("it says that it is ready");
        let ready: Value = serde_json::from_str(&line).expect("one object");
        let row = &ready["ready"][0];
        assert_eq!((row["mode"].as_str(), row["fsync"].as_str()), (Some(mode), Some(fsync)), "{line}");
        let address = row["address"].as_str().expect("where it is").to_string();
        // A whole second at full speed would make the fsyncs of other tests wait.
        let bench = ["bench", "produce", "--requests", "20", "--warm-up", "0", "--bootstrap", &address, "--output", "json"];
        let output = run(&bench);
        let _ = (server.kill(), server.wait());
        let figures: Value = serde_json::from_slice(&output.stdout).expect("figures");
        assert_eq!(figures["figures"][0]["fsync"].as_str(), Some(fsync), "{mode}");
    }
    let _ = std::fs::remove_dir_all(&home);
}

#[test]
fn one_connection_of_a_benchmark_writes_to_all_partitions() {
    let broker = Broker::start("bench-spread");
    let load = "bench produce --partitions 12 --all-partitions --batches 4 --record-bytes 0 --batch-bytes 1 --requests 3";
    broker.print(&load.split(' ').chain(["--warm-up", "0", "--seconds", "60"]).collect::<Vec<_>>());
    let ends = broker.print(&["kafka-get-offsets", "--topic", "bench"]);
    assert_eq!(ends.lines().filter(|line| line.ends_with(":1")).count(), 12, "{ends}");
}

#[test]
fn tools_without_a_reachable_broker_fail_with_code_1() {
    let nobody = format!("127.0.0.1:{}", broker::free_port());
    for (path, arguments) in ASKED.iter().filter(|(_, arguments)| arguments.contains("--bootstrap")) {
        // It retries until its time is over.
        if *path == "bench outage" {
            continue;
        }
        let arguments = arguments.replace("BROKER", &nobody);
        let words: Vec<&str> =
            path.split_whitespace().chain(arguments.split_whitespace()).chain(["--patience-ms", "200"]).collect();
        let output = run(&words);
        assert_eq!(output.status.code(), Some(1), "{path}: {}", String::from_utf8_lossy(&output.stderr));
        assert!(!output.stderr.is_empty() && output.stdout.is_empty(), "{path}");
    }
}

#[test]
fn completions_are_scripts_that_know_all_commands() {
    for shell in ["bash", "zsh", "fish", "elvish", "powershell"] {
        let output = run(&["completions", shell]);
        let script = String::from_utf8(output.stdout).expect("text");
        assert_eq!(output.status.code(), Some(0), "{shell}");
        for name in ["serve", "doctor", "create-partitions", "end-to-end", "completions", "kafka-broker-api-versions"] {
            assert!(script.contains(name), "{shell} does not know {name}");
        }
    }
    // Bash says whether it is a script at all.
    let home = folder("commands-completions");
    let file = home.join("ottla.bash");
    std::fs::write(&file, run(&["completions", "bash"]).stdout).expect("the temporary folder is writable");
    let checked = Command::new("bash").arg("-n").arg(&file).output();
    assert!(checked.is_ok_and(|checked| checked.status.success() && checked.stderr.is_empty()));
    let _ = std::fs::remove_dir_all(&home);
    assert_eq!(run(&["completions", "csh"]).status.code(), Some(2));
}
