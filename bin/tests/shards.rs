//! Tests that a broker with several shards behaves like a broker with one, and shows how busy they are.

use crate::broker::{Broker, free_port};
use crate::client::PATIENCE;
use crate::console_api::until;
use crate::metrics::{get, value};
use crate::tls::eventually;

/// Records that each start of the broker adds.
const RECORDS: u32 = 240;

#[test]
fn records_and_metrics_are_whole_with_any_number_of_shards() {
    let at = format!("127.0.0.1:{}", free_port());
    let mut broker = Broker::start_set("shards", &format!("ottla.shards=4\nottla.metrics.listener={at}\n"));
    broker.print(&["topic", "create", "t", "--partitions", "12"]);
    let (mut written, mut bytes_stored) = (Vec::<String>::new(), 0.0);
    for shards in [4_u8, 1, 2] {
        if !written.is_empty() {
            broker.restart_after(|command| _ = command.env("KAFKA_OTTLA_SHARDS", shards.to_string()));
        }
        broker.wait_for_leaders();
        let lines: Vec<String> = (0..RECORDS).map(|key| format!("{key}:with {shards} shards")).collect();
        broker.feed(&["produce", "t", "--key-separator", ":"], &(lines.join("\n") + "\n"));
        written.extend(lines);
        let consume = format!("consume t --key-separator : --timeout-ms 60000 --max-messages {}", written.len());
        let printed = broker.print(&consume.split(' ').collect::<Vec<_>>());
        let mut read: Vec<String> = printed.lines().map(str::to_owned).collect();
        // The sort is stable, so the order of each key's records counts.
        for records in [&mut read, &mut written] {
            records.sort_by_key(|line| line.split_once(':').map(|(key, _)| key.to_owned()));
        }
        assert_eq!(read, written, "with {shards} shards");

        let scrape = || get(&at, "/metrics").1;
        let traffic = |page: &str, name: &str| value(page, &format!("kafka_server_brokertopicmetrics_{name}_total"));
        eventually(scrape, || {
            let page = scrape();
            traffic(&page, "messagesin") >= f64::from(RECORDS)
                && traffic(&page, "bytesout") >= bytes_stored + traffic(&page, "bytesin")
        });
        let page = scrape();
        bytes_stored += traffic(&page, "bytesin");
        assert_eq!(traffic(&page, "messagesin"), f64::from(RECORDS));
        assert!(traffic(&page, "bytesin") > f64::from(RECORDS), "{page}");
        assert_eq!(value(&page, "kafka_server_replicamanager_partitioncount"), 12.0);
        assert_eq!(value(&page, "ottla_shards"), f64::from(shards));
        assert_eq!(page.matches("\nottla_shard_busy_seconds_total{").count(), usize::from(shards), "{page}");
        for shard in 0..shards {
            assert!(value(&page, &format!("ottla_shard_busy_seconds_total{{shard=\"{shard}\"}}")) > 0.0, "{page}");
        }
    }
}

#[test]
fn a_wrong_number_of_shards_is_refused_with_the_range() {
    for wrong in ["0", "17", "many"] {
        let port = free_port();
        let properties = format!("node.id=1\nlisteners=PLAINTEXT://127.0.0.1:{port}\nottla.shards={wrong}\n");
        let mut broker = Broker::launch(&format!("shards-{wrong}"), port, ("broker.properties", &properties), &[]);
        let (code, log) = (broker.exit_within(PATIENCE), broker.log());
        assert!(code == Some(1) && log.contains("ottla.shards") && log.contains("from 1 to 16"), "{wrong}: {code:?} {log}");
    }
}

#[test]
fn the_console_shows_how_busy_each_shard_is() {
    let (_broker, http) = Broker::with_console("shards-console", "ottla.shards=3\n");
    for (path, field) in [("/api/cluster", "/brokers/0/shards_busy_percent"), ("/api/brokers/1", "/shards_busy_percent")] {
        let answer = until(&http, path, |answer| answer.pointer(field).is_some_and(serde_json::Value::is_array));
        let shards = answer.pointer(field).and_then(serde_json::Value::as_array).expect("a list");
        assert!(shards.len() == 3 && shards.iter().all(|busy| matches!(busy.as_u64(), Some(0..=100))), "{answer}");
    }
}
