//! Tests the replay after a crash, by a start and by `ottla log replay`.

use super::{Spread, log_tool};
use crate::broker::Broker;
use crate::client::{Client, framed};
use crate::damage::has;
use std::process::Command;

#[test]
fn a_start_restores_the_acknowledged_records_whatever_the_new_size_of_the_journal() {
    let mut spread = Spread::on(Broker::start("journal-sizes"), 30);
    for (starts, bytes) in (1..).zip(["4194304", "0"]) {
        spread.crash();
        spread.broker.restart_after(|start| _ = start.env("KAFKA_OTTLA_JOURNAL_BYTES", bytes));
        spread.expect_records();
        assert_eq!(spread.broker.log().matches("has replayed the journal").count(), starts);
    }
    spread.produce(10);
    assert!(!spread.has_journal());
}

#[test]
fn a_kill_under_load_loses_no_acknowledged_record() {
    let mut spread = Spread::on(Broker::start_set("journal-load", "ottla.journal.bytes=1048576"), 200);
    spread.produce_until_journalled();
    // They fill each file twice.
    spread.produce(100);
    let mut client = Client::connect(&spread.broker);
    client.write(&framed(&spread.request(), 9, 7));
    spread.broker.restart();
    spread.expect_records();
    has(&spread.broker.log(), "has replayed the journal");
}

#[test]
fn the_tools_name_a_journal_until_the_operator_replays_it() {
    let mut spread = Spread::in_second_folder("journal-tools");
    let (first, second) = (spread.broker.folder.join("data"), spread.data.clone());
    spread.crash();
    let (advice, last) = (format!("ottla log replay {}", second.display()), super::value(spread.records - 1, 7));
    for (words, code) in [("verify", 0), ("dump --records", 0), ("replay", 0), ("repair", 1)] {
        let text = log_tool(words, &first, code);
        assert!(text.contains(&advice) && !text.contains(&last), "{words}: {text}");
    }
    has(&log_tool("replay", &spread.broker.folder, 1), "is no data folder");
    has(&log_tool("replay", &second, 0), "checked 8 segment(s)");
    has(&log_tool("replay", &second, 0), "nothing to replay");
    let text = log_tool("dump --records", &first, 0);
    assert!(!text.contains(&advice) && text.contains(&last), "{text}");
}

#[test]
fn a_replay_changes_neither_a_running_broker_nor_the_original_of_a_copy() {
    let mut spread = Spread::in_second_folder("journal-copy");
    spread.produce_until_journalled();
    has(&log_tool("replay", &spread.data, 1), "is in use by another process");
    spread.crash();
    let copy = spread.broker.folder.join("copy");
    std::fs::create_dir(&copy).unwrap();
    assert!(
        Command::new("cp").args(["-a", "data", "second", "copy"]).current_dir(&spread.broker.folder).status().unwrap().success()
    );
    log_tool("replay", &copy.join("data"), 0);
    has(&log_tool("replay", &copy.join("second"), 0), "checked 8 segment(s)");
    assert!(spread.has_journal());
    spread.broker.restart();
    spread.expect_records();
}
