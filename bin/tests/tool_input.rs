//! Tests the tools with files as people save them, with Java's patterns, and with names that have control characters.

use crate::broker::{Broker, free_port, ottla};
use std::fs::File;

const RESETS: [&str; 2] = ["group reset billing", "kafka-consumer-groups --reset-offsets --group billing"];

/// A broker whose topic `orders` has two partitions with nine records each.
fn with_orders(name: &str) -> Broker {
    let broker = Broker::start(name);
    broker.print(&["topic", "create", "orders", "--partitions", "2"]);
    for partition in ["0", "1"] {
        broker.feed(&["produce", "orders", "--partition", partition], &"x\n".repeat(9));
    }
    broker
}

/// Runs words with spaces between them. The file `input` has these bytes, and is standard input too.
fn run(broker: &Broker, words: &str, input: impl AsRef<[u8]>) -> Result<String, String> {
    let path = broker.folder.join("input");
    std::fs::write(&path, input).expect("writable");
    let mut command = ottla();
    command.args(words.split(' ')).current_dir(&broker.folder).stdin(File::open(path).expect("written"));
    if !words.starts_with("schema") {
        command.args(["--bootstrap-server", &broker.address]);
    }
    let output = command.output().expect("built");
    let text = String::from_utf8([output.stdout, output.stderr].concat()).expect("UTF-8");
    if output.status.success() { Ok(text) } else { Err(text) }
}

/// The text with CR, with a byte order mark and CR LF, and in UTF-16.
fn saved(text: &str) -> [Vec<u8>; 3] {
    let windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    [text.replace('\n', "\r").into(), windows.clone().into(), windows.encode_utf16().flat_map(u16::to_le_bytes).collect()]
}

fn export(broker: &Broker) -> String {
    run(broker, "kafka-consumer-groups --reset-offsets --all-groups --all-topics --to-current --dry-run --export", "")
        .expect("an export")
}

#[test]
fn a_reset_applies_every_row_or_none() {
    let broker = with_orders("input-reset");
    for command in RESETS.map(|words| format!("{words} --execute --from-file input")) {
        for form in 0..3 {
            run(&broker, &command, &saved(&format!("orders,0,1\norders,1,{form},\n"))[form]).expect("a reset");
            assert_eq!(export(&broker), format!("orders,0,1\norders,1,{form}\n\n"));
        }
        for text in [
            "orders,0,5\norders,1,\"1,200\"",
            "orders,0,5\nOrders,1,5",
            "orders,0,5\norders,2,5",
            "\norders,1,1,200",
            "billing,orders,0,5\nBilling,orders,1,5",
        ] {
            let error = run(&broker, &command, text).expect_err(text);
            assert!(error.contains("input: line 2"), "{error}");
        }
        assert_eq!(export(&broker), "orders,0,1\norders,1,2\n\n");
    }
}

#[test]
fn an_export_of_several_groups_resets_them() {
    let broker = with_orders("input-export");
    let both = "kafka-consumer-groups --reset-offsets --group a,b --group billing --execute --from-file input";
    let file = "\"a,b\",orders,0,1\nbilling,orders,1,2\n\n";
    run(&broker, both, file).expect("a reset");
    run(&broker, both, "\"a,b\",orders,0,5\nbilling,orders,7,5").expect_err("no such partition");
    assert_eq!(export(&broker), file);
    let one = run(&broker, "group reset billing --from-file input", file).expect("a plan");
    assert!(one.contains("warning: input: line 1 is for the group \"a,b\""), "{one}");
}

#[test]
fn a_file_of_partitions_is_read_or_its_line_is_named() {
    let (broker, command) = (with_orders("input-json"), "kafka-delete-records --offset-json-file input");
    let file =
        |offset, more| format!("{{\"partitions\":[\n{{\"topic\":\"orders\",\"partition\":0,\"offset\":{offset}}}\n{more}]}}");
    for more in [
        r#",{"topic":"orders","partition":1,"ofset":1}"#,
        r#",{"topic":"orders","partition":1,"offset":1,"offset":9}"#,
        r#",{"topic":"orders","partition":0,"offset":1}"#,
        r#"],"partitions":["#,
    ] {
        let error = run(&broker, command, &saved(&file(5, more))[0]).expect_err(more);
        assert!(error.contains("input: line 3"), "{error}");
    }
    for bytes in saved(&file(1, "")) {
        assert!(run(&broker, command, bytes).expect("a deletion").contains("low_watermark: 1"));
    }
}

#[test]
fn lines_become_the_same_records_however_they_were_saved() {
    let (broker, http) = Broker::with_console("input-lines", "");
    broker.print(&["topic", "create", "lines", "--partitions", "1"]);
    for command in ["kafka-console-producer --topic lines", "produce lines"] {
        assert_eq!(saved("a\nb\n").map(|bytes| run(&broker, command, bytes).is_ok()), [true, true, false]);
    }
    let post = |bytes: &[u8]| http.send("POST", "/api/topics/lines/records", bytes);
    for wrong in [r#"{"value":"x","value":"y"}"#, r#"{"value":"x","headers":[{"key":"k","Value":"v"}]}"#, "value"] {
        let answer = post(format!("{{\"value\":\"x\"}}\r\r{wrong}").as_bytes()).text();
        assert!(answer.contains("Record 2 in line 3"), "{answer}");
    }
    for bytes in saved("{\"value\":\"a\"}\n\n{\"value\":\"b\"}\n") {
        post(&bytes).ok();
    }
    for bytes in saved("c\nc\n") {
        run(&broker, "kafka-producer-perf-test --topic lines --num-records 1 --throughput -1 --payload-file input", bytes)
            .expect("a record");
    }
    assert_eq!(broker.print(&["consume", "lines", "--max-messages", "17"]), "a\nb\n".repeat(7) + &"c\n".repeat(3));
}

#[test]
fn a_schema_is_the_same_however_it_was_saved() {
    let address = format!("127.0.0.1:{}", free_port());
    let broker = Broker::start_set("input-schemas", &format!("ottla.registry.listener={address}"));
    for (name, text) in
        [("A.Proto", "syntax = \"proto3\";\nmessage A {}\n// More.\nmessage B {}\n"), ("COUNT.AVSC", "// A count.\n\"int\"\n")]
    {
        let register = |bytes: &[u8]| {
            std::fs::write(broker.folder.join(name), bytes).expect("writable");
            run(&broker, &format!("schema register {name} {name} --registry http://{address}"), "").expect(name);
            run(&broker, &format!("schema show {name} --registry http://{address}"), "").expect(name)
        };
        let clean = register(text.as_bytes());
        saved(text).iter().for_each(|bytes| assert_eq!(register(bytes), clean));
    }
}

#[test]
fn a_pattern_deletes_only_what_it_matches_in_java() {
    let broker = Broker::start("input-patterns");
    for topic in ["ta", "tb"] {
        broker.print(&["topic", "create", topic]);
    }
    run(&broker, "kafka-topics --delete --topic t[a-z&&[^b]]*", "").expect("a deletion");
    assert_eq!(run(&broker, r"kafka-topics --list --topic (?!__)[\w-.]+", "").as_deref(), Ok("tb\n"));
}

#[test]
fn a_name_forges_no_row() {
    let (broker, name) = (with_orders("input-names"), "a\nb\x1b[31m");
    broker.print(&["group", "reset", name, "--topic", "orders", "--to-earliest", "--execute"]);
    broker.feed(&["produce", "orders", "--transactional-id", name], "x\n");
    for words in [
        "group list",
        "txn list",
        "kafka-consumer-groups --list",
        "kafka-consumer-groups --describe --all-groups",
        "kafka-configs --describe --entity-type groups",
        "kafka-consumer-groups --delete --all-groups",
    ] {
        let text = run(&broker, words, "").expect(words);
        assert!(text.contains(r"a\nb\u{1b}[31m") && !text.contains('\x1b'), "{words}: {text:?}");
    }
}
