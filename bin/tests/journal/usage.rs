//! Tests when a broker has a journal, and counts the fsyncs that it saves.

use super::{JOURNAL, Spread, log_tool};
use crate::broker::http::Http;
use crate::broker::{Broker, free_port};
use crate::damage::has;
use crate::tls::eventually;

/// Also returns a function that reads a metric of the broker.
fn with_metrics(name: &str, partitions: i32, journal_bytes: usize) -> (Spread, impl Fn(&str) -> i32 + use<>) {
    let metrics = Http::at(&format!("127.0.0.1:{}", free_port()));
    let settings = format!("ottla.journal.bytes={journal_bytes}\nottla.metrics.listener={}", metrics.address);
    let metric = move |name: &str| -> i32 {
        metrics.get("/metrics").text().lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok()).unwrap()
    };
    (Spread::on(Broker::start_set(name, &settings), partitions), metric)
}

/// The fewest fsyncs that a request to all partitions has cost. Others include the broker's periodic ones.
fn fsyncs_of_a_request(partitions: i32, journal_bytes: usize) -> i32 {
    let (mut spread, metric) = with_metrics("journal-fsyncs", partitions, journal_bytes);
    if journal_bytes > 0 {
        spread.produce_until_journalled();
    }
    let count = || metric("ottla_log_flush_seconds_count");
    let cost = |_| {
        let before = count();
        spread.produce(1);
        count() - before
    };
    (0..10).map(cost).min().unwrap()
}

#[test]
fn a_request_costs_one_fsync_for_any_number_of_partitions() {
    // From 128 files on, a broker without a journal may need only one `syncfs`.
    assert_eq!([4, 120].map(|partitions| fsyncs_of_a_request(partitions, 1 << 28)), [1, 1]);
    assert_eq!(fsyncs_of_a_request(12, 0), 12);
}

/// Earlier releases read this file before any log, and refuse a version above 3.
fn identity(spread: &Spread) -> String {
    std::fs::read_to_string(spread.broker.folder.join("data/identity.properties")).unwrap()
}

#[test]
fn a_journal_in_a_further_folder_keeps_earlier_releases_out_of_the_first_one() {
    let mut spread = Spread::in_second_folder("journal-format");
    spread.produce_until_journalled();
    has(&identity(&spread), "format.version=4\n");
}

#[test]
fn an_upgraded_broker_has_no_journal_before_finalize() {
    let mut spread = Spread::on(crate::golden_folders::start("journal-upgrade", 3), 8);
    spread.produce(100);
    assert!(!spread.has_journal());
    has(&identity(&spread), "format.version=2\n");
    spread.broker.print(&["cluster", "finalize"]);
    spread.crash();
    has(&identity(&spread), "format.version=4\n");
    spread.broker.restart();
    spread.expect_records();
}

#[test]
fn the_journal_keeps_to_its_size_and_a_graceful_stop_leaves_all_records_in_the_segments() {
    let (mut spread, metric) = with_metrics("journal-stop", 8, 65_536);
    spread.produce_until_journalled();
    let counts = || ["appends", "overflows"].map(|name| metric(&format!("ottla_journal_{name}_total")));
    let before = counts();
    spread.produce(60);
    // This request is larger than both files.
    spread.padding = 20_000;
    spread.produce(1);
    let [appends, overflows] = [0, 1].map(|place| counts()[place] - before[place]);
    assert!(appends > 0 && overflows > 0 && appends + overflows == 61 * 8, "{appends} and {overflows}");
    eventually(|| "no checkpoint is counted".into(), || metric("ottla_journal_checkpoints_total") > 0);
    assert_eq!(["0", "1"].map(|file| spread.data.join(JOURNAL).join(file).metadata().unwrap().len()), [32_768; 2]);
    spread.end("TERM");
    assert!(!spread.has_journal());
    has(&log_tool("dump --records", &spread.data, 0), &super::value(spread.records - 1, 7));
}
