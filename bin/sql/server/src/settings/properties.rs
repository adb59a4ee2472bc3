//! The properties that a request, or `SET`, may give to a query.
//!
//! Only the names in this file pass. None of them holds an address, a path or a secret. So a request can't send the server to
//! another host, and the command topic can store them all.

use super::{choice, is_of_server, number, sources::usual_name};
use crate::limits::SQL_PROPERTY_BYTES_MAX;
use ottla_core::config::nearest_setting;
use ottla_sql_engine::Properties;

pub const OFFSET_RESET: &str = "auto.offset.reset";
pub const COMMIT_INTERVAL: &str = "commit.interval.ms";
pub const CACHE_BYTES: &str = "cache.max.bytes.buffering";
pub const ENGINE: &str = "ottla.engine";
pub const BAD_RECORDS: &str = "ottla.bad.records";
pub const DEAD_LETTER_TOPIC: &str = "ottla.dead.letter.topic";
/// ksqlDB's way to choose between two of the three values of [`BAD_RECORDS`].
const FAIL_ON_BAD_RECORD: &str = "ksql.fail.on.deserialization.error";

enum Kind {
    Choice(&'static [&'static str]),
    Number(u64),
    /// The name of a topic or a format, or a part of one.
    Name,
}

const BOOLEAN: Kind = Kind::Choice(&["true", "false"]);
const COUNT: Kind = Kind::Number(i32::MAX as u64);

/// Name, kind and default.
const KNOWN: &[(&str, Kind, &str)] = &[
    (OFFSET_RESET, Kind::Choice(&["earliest", "latest"]), "latest"),
    (CACHE_BYTES, Kind::Number(i64::MAX as u64), "0"),
    (COMMIT_INTERVAL, Kind::Number(ottla_sql_runtime::limits::COMMIT_INTERVAL_MS_MAX), "100"),
    ("ksql.functions.collect_list.limit", COUNT, ""),
    ("ksql.functions.collect_set.limit", COUNT, ""),
    ("ksql.output.topic.name.prefix", Kind::Name, ""),
    ("ksql.persistence.default.format.key", Kind::Name, "KAFKA"),
    ("ksql.persistence.default.format.value", Kind::Name, ""),
    ("ksql.persistence.wrap.single.values", BOOLEAN, ""),
    ("ksql.query.pull.table.scan.enabled", BOOLEAN, "true"),
    ("ksql.timestamp.throw.on.invalid", BOOLEAN, "false"),
    (BAD_RECORDS, Kind::Choice(&["skip", "stop", "dead-letter"]), "skip"),
    (DEAD_LETTER_TOPIC, Kind::Name, ""),
    (ENGINE, Kind::Choice(&["embedded", "flink"]), "embedded"),
];

/// Scripts for ksqlDB often set these. They tune Kafka Streams, or turn on features that are always on here.
const WITHOUT_EFFECT: &[&str] = &[
    "acks",
    "batch.size",
    "compression.type",
    "delivery.timeout.ms",
    "fetch.max.bytes",
    "ksql.lambdas.enabled",
    "ksql.query.pull.interpreter.enabled",
    "ksql.query.pull.limit.clause.enabled",
    "ksql.query.pull.max.allowed.offset.lag",
    "ksql.query.pull.stream.enabled",
    "ksql.query.push.v2.enabled",
    "ksql.query.push.v2.registry.installed",
    "ksql.suppress.buffer.size.bytes",
    "ksql.suppress.enabled",
    "linger.ms",
    "max.partition.fetch.bytes",
    "max.poll.interval.ms",
    "max.poll.records",
    "max.request.size",
    "max.task.idle.ms",
    "num.standby.replicas",
    "num.stream.threads",
    "processing.guarantee",
    "replication.factor",
    "session.timeout.ms",
    "task.timeout.ms",
    "topology.optimization",
];

/// Each of these always has this value. Another one is an error, because the user would rely on its effect.
const FIXED: [(&str, &str); 5] = [
    ("isolation.level", "read_committed"),
    ("ksql.fail.on.production.error", "true"),
    ("ksql.insert.into.values.enabled", "true"),
    ("ksql.query.push.v2.continuation.tokens.enabled", "false"),
    ("ksql.variable.substitution.enable", "true"),
];

pub fn names() -> impl Iterator<Item = &'static str> {
    KNOWN.iter().map(|(name, ..)| *name)
}

pub(super) fn short_name(name: &str) -> &str {
    let name =
        ["ksql.streams.", "consumer.", "producer."].iter().fold(name, |name, prefix| name.strip_prefix(prefix).unwrap_or(name));
    if name == "statestore.cache.max.bytes" { CACHE_BYTES } else { name }
}

pub(super) fn is_known(name: &str) -> bool {
    let name = short_name(name);
    name == FAIL_ON_BAD_RECORD
        || WITHOUT_EFFECT.contains(&name)
        || names().chain(FIXED.map(|(name, _)| name)).any(|known| known == name)
}

/// Checks a property, and sets it under its short name. The error is a sentence without a full stop.
pub fn set(properties: &mut Properties, name: &str, value: &str) -> Result<(), String> {
    check_name(name)?;
    if value.len() > SQL_PROPERTY_BYTES_MAX {
        return Err(format!("The value of {name} has more than {SQL_PROPERTY_BYTES_MAX} bytes"));
    }
    let (name, value) = (short_name(name), value.trim());
    if name == FAIL_ON_BAD_RECORD {
        return set(properties, BAD_RECORDS, if choice(name, value, &["true", "false"])? == "true" { "stop" } else { "skip" });
    }
    if let Some((_, only)) = FIXED.iter().find(|(known, only)| *known == name && !only.eq_ignore_ascii_case(value)) {
        return Err(format!("Ottla supports only {name}={only}"));
    }
    let Some((_, kind, _)) = KNOWN.iter().find(|(known, ..)| *known == name) else { return Ok(()) };
    let value = match kind {
        Kind::Choice(words) => choice(name, value, words)?.to_owned(),
        Kind::Number(most) => number(name, value, &(0..=*most))?.to_string(),
        Kind::Name if value.chars().all(|letter| letter.is_ascii_alphanumeric() || "._-".contains(letter)) => value.to_owned(),
        Kind::Name => return Err(format!("{name} may have only letters, digits, dots, dashes and underscores")),
    };
    properties.insert(name.to_owned(), value);
    Ok(())
}

pub fn unset(properties: &mut Properties, name: &str) -> Result<(), String> {
    check_name(name)?;
    properties.remove(if short_name(name) == FAIL_ON_BAD_RECORD { BAD_RECORDS } else { short_name(name) });
    Ok(())
}

/// The value of a property, or its default.
pub fn get<'a>(properties: &'a Properties, name: &str) -> &'a str {
    let default = || KNOWN.iter().find(|(known, ..)| *known == name).map_or("", |(.., default)| *default);
    properties.get(name).map_or_else(default, String::as_str)
}

fn check_name(name: &str) -> Result<(), String> {
    if is_known(name) {
        Ok(())
    } else if name.len() > SQL_PROPERTY_BYTES_MAX {
        Err(format!("The name of a property has more than {SQL_PROPERTY_BYTES_MAX} bytes"))
    } else if is_of_server(usual_name(name)) {
        Err(format!("A request can't set {name}. Set it in the server's properties file"))
    } else {
        let hint = nearest_setting(short_name(name), names()).map(|near| format!("A similar one is '{near}'"));
        Err(format!("There is no property {name:?}. {}", hint.as_deref().unwrap_or("SHOW PROPERTIES lists all")))
    }
}
