//! Checks that the book's page of metrics agrees with `/metrics` of a running broker. That broker has a topic, a consumer group,
//! a share group, a backup and a TLS certificate, so that their metrics appear, too.

use super::{expect, section, with_generated};
use crate::broker::{Broker, free_port};
use crate::metrics::get;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// The headings, and the beginnings of their metrics.
const PARTS: [(&str, &str); 4] = [
    ("Lag of consumer groups", "kafka_consumergroup_"),
    ("Kafka's metrics", "kafka_"),
    ("Ottla's own metrics", "ottla_"),
    ("The process", ""),
];

#[test]
fn the_book_lists_the_metrics() {
    let page = scraped("reference");
    let mut rows: Vec<(&str, Vec<String>)> = page.split("# HELP ").skip(1).map(row).collect();
    rows.sort();
    let part_of = |name: &str| PARTS.iter().find(|(_, start)| name.starts_with(start)).map(|(title, _)| *title);
    let table = |(title, _): (&str, &str)| {
        let own = rows.iter().filter(|(name, _)| part_of(name) == Some(title));
        section(title, &["metric", "type", "meaning"], own.map(|(_, row)| row.clone()))
    };
    expect("metrics.md", &with_generated("metrics.md", &PARTS.map(table).concat()));
}

/// The page when every family has samples, which show its labels.
pub(super) fn scraped(test: &str) -> String {
    let (clients, encrypted, at) = (free_port(), free_port(), format!("127.0.0.1:{}", free_port()));
    let properties = format!(
        "node.id=1\nlisteners=PLAINTEXT://127.0.0.1:{clients},SSL://127.0.0.1:{encrypted}\nottla.metrics.listener={at}\n\
         ssl.keystore.location={}/tests/fixtures/tls/broker.pem\ngroup.initial.rebalance.delay.ms=0\n",
        env!("CARGO_MANIFEST_DIR")
    );
    let broker = Broker::start_with(test, clients, ("broker.properties", &properties), &[]);
    broker.print(&["topic", "create", "orders"]);
    broker.feed(&["produce", "orders"], "one\ntwo\n");
    broker.print(&["consume", "orders", "--group", "billing", "--max-messages", "1"]);
    for command in [
        "kafka-configs --alter --entity-type groups --entity-name workers --add-config share.auto.offset.reset=earliest",
        "kafka-console-share-consumer --topic orders --group workers --max-messages 1 --timeout-ms 60000",
    ] {
        broker.print(&command.split(' ').collect::<Vec<_>>());
    }
    broker.print(&["backup", "create", "--job", "nightly", "--to", &broker.folder.join("place").display().to_string()]);
    let start = Instant::now();
    loop {
        let (_, page) = get(&at, "/metrics");
        if page.contains("\nkafka_consumergroup_lag_seconds{") && page.contains("\nottla_share_group_lag_seconds{") {
            return page;
        }
        assert!(start.elapsed() < Duration::from_secs(60), "the broker reports no lag:\n{page}");
        std::thread::sleep(Duration::from_millis(200));
    }
}

/// The name and the row of a family, from its lines after `# HELP `.
fn row(family: &str) -> (&str, Vec<String>) {
    let mut lines = family.lines();
    let (name, help) = lines.next().and_then(|line| line.split_once(' ')).expect("a name and a help text");
    let kind = lines.next().and_then(|line| line.rsplit(' ').next()).expect("a type");
    let pairs = lines.filter_map(|sample| sample.split_once('{')).flat_map(|(_, labels)| labels.split("\","));
    let labels: BTreeSet<&str> = pairs.filter_map(|pair| Some(pair.split_once('=')?.0)).filter(|label| *label != "le").collect();
    let labels = if labels.is_empty() { String::new() } else { format!(" Labels: {}.", Vec::from_iter(labels).join(", ")) };
    (name, vec![format!("`{name}`"), kind.to_owned(), format!("{help}{labels}")])
}
