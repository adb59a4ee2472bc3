//! Compares the records of topics with the expected ones: as many, and in the same order.

use crate::fault::Fault;
use crate::node::{Fractions, Node};
use crate::record::{Headers, Record, Side, Window, split_key};
use crate::running::Stored;
use crate::sandbox::Sandbox;
use ottla_sql_engine::Source;
use ottla_sql_formats::{Error, Part, Registry};
use serde_json::value::RawValue;
use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

/// The rules that differ between cases.
#[derive(Clone, Copy)]
pub struct Rules {
    /// The meaning of fractions in the format `JSON`.
    pub fractions: Fractions,
    /// An expected timestamp of 0 matches any. `INSERT` takes the clock's time.
    pub zero_is_any_time: bool,
    /// The final rows that ksqlDB loses do not count.
    pub sets_aside_lost_windows: bool,
}

/// Checks each topic that `outputs` names.
pub fn check(sandbox: &Sandbox, outputs: &[Record], rules: Rules) -> Result<(), Fault> {
    let (cluster, registry): (_, Arc<dyn Registry>) = (&sandbox.cluster, sandbox.cluster.registry.clone());
    for topic in outputs.iter().map(|record| &record.topic).collect::<BTreeSet<_>>() {
        let (source, places) = (cluster.source_of(topic)?, &cluster.topics[topic].places);
        let counts = |at: &usize| !(rules.sets_aside_lost_windows && cluster.log[*at].is_lost_by_ksqldb);
        let places: Vec<usize> = places.iter().copied().filter(counts).collect();
        let records: Vec<&Record> = outputs.iter().filter(|record| record.topic == *topic).collect();
        for index in 0..records.len().max(places.len()) {
            let place = format!("Record {} of the topic '{topic}'", index + 1);
            let unusable = |error| Fault::Unusable(format!("{place} can't be read. {error}"));
            let expected = records.get(index).map(|record| Decoded::expected(record, rules)).transpose().map_err(unusable)?;
            let actual = places.get(index).map(|at| Decoded::actual(&cluster.log[*at], source, &registry, rules));
            let counts = format!("the topic has {}, and the test expects {}", places.len(), records.len());
            return Err(sandbox.mismatch(match (expected, actual.transpose().map_err(unusable)?) {
                (Some(expected), Some(actual)) if !expected.matches(&actual) => {
                    format!("{place} differs.\nexpected: {expected}\nactual:   {actual}")
                }
                (Some(expected), None) => format!("{place} is missing: {counts}.\nexpected: {expected}"),
                (None, Some(actual)) => format!("{place} is not expected: {counts}.\nactual:   {actual}"),
                _ => continue,
            }));
        }
    }
    Ok(())
}

struct Decoded {
    key: Node,
    value: Node,
    window: Option<Window>,
    timestamp: Option<i64>,
    headers: Headers,
}

impl Decoded {
    fn expected(record: &Record, rules: Rules) -> Result<Decoded, Error> {
        let parse = |json: Option<&RawValue>| Node::parse(json.map_or("null", RawValue::get), Fractions::Decimals);
        let (key, value) = (parse(record.key.as_deref())?, parse(record.value.as_deref())?);
        let timestamp = record.timestamp.filter(|time| *time != 0 || !rules.zero_is_any_time);
        Ok(Decoded { key, value, window: record.window, timestamp, headers: record.header_bytes()? })
    }

    fn actual(stored: &Stored, source: &Source, registry: &Arc<dyn Registry>, rules: Rules) -> Result<Decoded, Error> {
        let (key, window) = split_key(source, stored)?;
        let decode = |part, bytes| Side::of(source, part, registry).decode(bytes, rules.fractions);
        let (key, value) = (decode(Part::Key, key)?, decode(Part::Value, stored.value.as_deref())?);
        Ok(Decoded { key, value, window, timestamp: Some(stored.timestamp), headers: stored.headers.clone() })
    }

    fn matches(&self, actual: &Decoded) -> bool {
        self.key.matches(&actual.key)
            && self.value.matches(&actual.value)
            && self.headers == actual.headers
            && (self.window.is_none() || self.window == actual.window)
            && (self.timestamp.is_none() || self.timestamp == actual.timestamp)
    }
}

impl fmt::Display for Decoded {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "key {}, value {}", self.key, self.value)?;
        if let Some(Window { start, end, kind }) = self.window {
            write!(out, ", window {kind:?} {start} to {end}")?;
        }
        if let Some(timestamp) = self.timestamp {
            write!(out, ", timestamp {timestamp}")?;
        }
        self.headers.iter().try_for_each(|(name, value)| match value {
            Some(value) => write!(out, ", header {}=\"{}\"", name.escape_ascii(), value.escape_ascii()),
            None => write!(out, ", header {}=null", name.escape_ascii()),
        })
    }
}
