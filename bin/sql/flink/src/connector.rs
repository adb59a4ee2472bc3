//! The options of Flink's Kafka connector for a job's inputs and for its result. The key is the column `k`.

use crate::{Request, Settings};
use ottla_sql_engine::SourceKind;
use std::collections::BTreeMap;

type Options = BTreeMap<String, String>;

/// The offset by which the connector means the start of a partition.
const EARLIEST: i64 = -2;
/// The default of the brokers' `transaction.max.timeout.ms`. They refuse Flink's default of one hour.
const TRANSACTION_TIMEOUT_MS: &str = "900000";

pub fn source(request: &Request<'_>, input: usize, settings: &Settings) -> Options {
    let mut options = of_topic(&request.plan.inputs[input].topic, settings);
    set(&mut options, "properties.group.id", request.name);
    set(&mut options, "properties.isolation.level", "read_committed");
    // Watermarks that move by the clock would let late rows into windows. But a join with a table drops no row: it holds a row
    // at the watermark's time until the next watermark, so that one should follow a whole burst.
    let has_table = request.plan.sources().any(|source| source.kind == SourceKind::Table);
    set(&mut options, "scan.watermark.emit.strategy", if has_table { "on-periodic" } else { "on-event" });
    set(&mut options, "scan.startup.mode", "earliest-offset");
    if let Some(offsets) = request.offsets.get(input).filter(|offsets| offsets.iter().any(|offset| *offset > 0)) {
        let offsets = offsets.iter().map(|offset| if *offset < 0 { EARLIEST } else { *offset });
        let entries: Vec<_> =
            offsets.enumerate().map(|(partition, offset)| format!("partition:{partition},offset:{offset}")).collect();
        set(&mut options, "scan.startup.mode", "specific-offsets");
        set(&mut options, "scan.startup.specific-offsets", &entries.join(";"));
    }
    options
}

pub fn sink(job: &str, topic: &str, settings: &Settings) -> Options {
    let mut options = of_topic(topic, settings);
    options.entry("properties.transaction.timeout.ms".to_owned()).or_insert_with(|| TRANSACTION_TIMEOUT_MS.to_owned());
    set(&mut options, "sink.delivery-guarantee", "exactly-once");
    // Flink aborts transactions by their prefix, and the name of query 1 is a prefix of the name of query 10.
    set(&mut options, "sink.transactional-id-prefix", &format!("{job}-flink"));
    // By default, each checkpoint takes a new transactional id, which the brokers keep for a week.
    set(&mut options, "sink.transaction-naming-strategy", "POOLING");
    options
}

fn of_topic(topic: &str, settings: &Settings) -> Options {
    let mut options = settings.kafka.iter().map(|(name, value)| (format!("properties.{name}"), value.clone())).collect();
    set(&mut options, "connector", "kafka");
    set(&mut options, "topic", topic);
    set(&mut options, "key.format", "raw");
    set(&mut options, "key.fields", "k");
    set(&mut options, "value.format", "raw");
    set(&mut options, "value.fields-include", "EXCEPT_KEY");
    options
}

fn set(options: &mut Options, name: &str, value: &str) {
    options.insert(name.to_owned(), value.to_owned());
}
