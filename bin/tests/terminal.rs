//! Tests what commands send to a terminal. The program `script` of util-linux gives them one.

use crate::broker::Broker;
use std::process::{Command, Stdio};

#[test]
fn a_terminal_gets_escapes_for_control_characters_and_a_pipe_gets_the_bytes() {
    let broker = Broker::start_set("terminal", "group.initial.rebalance.delay.ms=0");
    let records = "a\x1b[2J\x07\u{9b}ü\n{\"b\":\"\u{9b}\"}\n";
    broker.print(&["topic", "create", "t"]);
    broker.feed(&["produce", "t"], records);
    assert_eq!(broker.print(&["consume", "t", "--max-messages", "2"]), records);
    for command in ["consume t", "consume t --decode", "kafka-console-consumer --topic t --from-beginning"] {
        let line = format!("\"$PROGRAM\" {command} --max-messages 2 --bootstrap-server {}", broker.address);
        let mut script = Command::new("script");
        crate::broker::without_settings(&mut script);
        script.args(["-qec", &line, "/dev/null"]).env("PROGRAM", env!("CARGO_BIN_EXE_ottla")).env("SHELL", "/bin/sh");
        let output = script.stdin(Stdio::null()).output().expect("the program `script` is installed");
        let shown = String::from_utf8_lossy(&output.stdout).replace("\r\n", "\n");
        assert!(output.status.success() && shown.contains("{\"b\":\"\\u009b\"}\n"), "{command}: {shown:?}");
        assert!(!shown.contains(|letter: char| letter.is_control() && letter != '\n'), "{command}: {shown:?}");
        assert!(command.contains("decode") || shown.starts_with("a\\u001b[2J\\u0007\\u009bü\n"), "{command}: {shown:?}");
    }
}
