//! The properties that a request, or `SET`, may give to a query. The server and the tester share them.
//!
//! This file has those that Ottla honours. None of them holds an address, a path or a secret. So a request can't send the server to
//! another host, and the command topic can store them all. The module `foreign` has ksqlDB's other properties.

mod foreign;
#[cfg(test)]
mod tests;

use crate::Properties;
use foreign::Treatment;

/// Where a query begins to read a stream.
pub const OFFSET_RESET: &str = "auto.offset.reset";
/// Milliseconds between two transactions.
pub const COMMIT_INTERVAL: &str = "commit.interval.ms";
/// Above 0, a table gets only the last update of a key in each transaction.
pub const CACHE_BYTES: &str = "cache.max.bytes.buffering";
/// The engine that runs a persistent query.
pub const ENGINE: &str = "ottla.engine";
/// A query's action for a record that it can't decode.
pub const BAD_RECORDS: &str = "ottla.bad.records";
/// The topic for such records.
pub const DEAD_LETTER_TOPIC: &str = "ottla.dead.letter.topic";
/// Milliseconds for which `ASSERT TOPIC` waits if it has no `TIMEOUT`.
pub const ASSERT_TOPIC_TIMEOUT: &str = "ksql.assert.topic.default.timeout.ms";
/// Milliseconds for which `ASSERT SCHEMA` waits if it has no `TIMEOUT`.
pub const ASSERT_SCHEMA_TIMEOUT: &str = "ksql.assert.schema.default.timeout.ms";
/// ksqlDB's way to choose between two of the three values of [`BAD_RECORDS`].
const FAIL_ON_BAD_RECORD: &str = "ksql.fail.on.deserialization.error";
/// Kafka Streams' way to choose between the same two: by a Java class.
const HANDLER: &str = "deserialization.exception.handler";
const HANDLERS: [(&str, &str); 2] = [("LogAndContinueExceptionHandler", "skip"), ("LogAndFailExceptionHandler", "stop")];

enum Kind {
    Choice(&'static [&'static str]),
    /// The least and the most.
    Number(i64, i64),
    /// The name of a topic or a format, or a part of one.
    Name,
}

const BOOLEAN: Kind = Kind::Choice(&["true", "false"]);
/// -1 means no limit.
const LIMIT: Kind = Kind::Number(-1, i32::MAX as i64);

/// Name, kind and default.
const HONOURED: &[(&str, Kind, &str)] = &[
    (OFFSET_RESET, Kind::Choice(&["earliest", "latest"]), "latest"),
    (CACHE_BYTES, Kind::Number(0, i64::MAX), "0"),
    (COMMIT_INTERVAL, Kind::Number(0, 30_000), "100"),
    (ASSERT_SCHEMA_TIMEOUT, Kind::Number(0, 60_000), "1000"),
    (ASSERT_TOPIC_TIMEOUT, Kind::Number(0, 60_000), "1000"),
    ("ksql.functions.collect_list.limit", LIMIT, ""),
    ("ksql.functions.collect_set.limit", LIMIT, ""),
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

/// The properties that have an effect.
pub fn names() -> impl Iterator<Item = &'static str> {
    HONOURED.iter().map(|(name, ..)| *name)
}

/// The name without the prefixes of Kafka Streams and its clients.
pub fn short_name(name: &str) -> &str {
    let prefixes = ["ksql.streams.", "main.consumer.", "consumer.", "producer."];
    let name = prefixes.iter().fold(name, |name, prefix| name.strip_prefix(prefix).unwrap_or(name));
    match name {
        "statestore.cache.max.bytes" => CACHE_BYTES,
        "default.deserialization.exception.handler" => HANDLER,
        _ => name,
    }
}

/// Whether the property has an effect.
pub fn is_honoured(name: &str) -> bool {
    names().chain([FAIL_ON_BAD_RECORD, HANDLER]).any(|known| known == short_name(name))
}

/// Whether Ottla or ksqlDB has this property.
pub fn is_known(name: &str) -> bool {
    is_honoured(name) || foreign::treatment(short_name(name)).is_some()
}

/// Whether the property is about the server or its connections, and so about no result.
pub fn is_of_server(name: &str) -> bool {
    !is_honoured(name) && foreign::treatment(short_name(name)) == Some(Treatment::OfServer)
}

/// Checks a property, and sets it under its short name if it has an effect. The error is a sentence without a full stop.
pub fn set(properties: &mut Properties, name: &str, value: &str) -> Result<(), String> {
    let (name, value) = (short_name(name), value.trim());
    if name == FAIL_ON_BAD_RECORD {
        return set(properties, BAD_RECORDS, if choice(name, value, &["true", "false"])? == "true" { "stop" } else { "skip" });
    }
    if name == HANDLER {
        let class = value.strip_prefix("org.apache.kafka.streams.errors.");
        let Some((_, choice)) = HANDLERS.iter().find(|(known, _)| class == Some(known)) else {
            return Err(format!("Ottla does not support {name}={value:?}: use {BAD_RECORDS} and {DEAD_LETTER_TOPIC}"));
        };
        return set(properties, BAD_RECORDS, choice);
    }
    let Some((_, kind, _)) = HONOURED.iter().find(|(known, ..)| *known == name) else { return check_foreign(name, value) };
    let value = match *kind {
        Kind::Choice(words) => choice(name, value, words)?.to_owned(),
        Kind::Number(least, most) => {
            let number = value.parse::<i64>().ok().filter(|number| (least..=most).contains(number));
            number.ok_or_else(|| format!("{name}={value:?} is not a whole number from {least} to {most}"))?.to_string()
        }
        Kind::Name if value.chars().all(|letter| letter.is_ascii_alphanumeric() || "._-".contains(letter)) => value.to_owned(),
        Kind::Name => return Err(format!("{name} may have only letters, digits, dots, dashes and underscores")),
    };
    properties.insert(name.to_owned(), value);
    Ok(())
}

/// Brings a property back to its default.
pub fn unset(properties: &mut Properties, name: &str) {
    properties.remove(if [FAIL_ON_BAD_RECORD, HANDLER].contains(&short_name(name)) { BAD_RECORDS } else { short_name(name) });
}

/// The value of a property, or its default.
pub fn get<'a>(properties: &'a Properties, name: &str) -> &'a str {
    let default = || HONOURED.iter().find(|(known, ..)| *known == name).map_or("", |(.., default)| *default);
    properties.get(name).map_or_else(default, String::as_str)
}

fn check_foreign(name: &str, value: &str) -> Result<(), String> {
    match foreign::treatment(name).ok_or_else(|| format!("There is no property {name:?}"))? {
        Treatment::Accepted => Ok(()),
        Treatment::Only(only, _) if only.eq_ignore_ascii_case(value) => Ok(()),
        Treatment::Only(only, why) => Err(format!("Ottla supports only {name}={only}: {why}")),
        Treatment::Refused(why) => Err(format!("Ottla does not support {name}: {why}")),
        Treatment::OfServer => Err(format!("A request can't set {name}: it is about the whole server, not about one query")),
    }
}

fn choice(name: &str, text: &str, words: &[&'static str]) -> Result<&'static str, String> {
    let word = words.iter().copied().find(|word| word.eq_ignore_ascii_case(text));
    word.ok_or_else(|| format!("{name}={text:?} is not one of {}", words.join(", ")))
}
