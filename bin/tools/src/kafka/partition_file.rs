//! Reads the JSON files in which Kafka's tools expect lists of partitions: `{"partitions":[{"topic":"a","partition":0}]}`.

use crate::cli::Failed;
use crate::client::TopicPartition;
use crate::decode::json::{Parts, repeated_name};
use crate::text_file;
use ottla_core::protocol::Text;
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::Path;

/// The partitions of a file in its order, each with what `more` takes from its JSON object. Refuses a partition that comes twice.
pub fn read<T>(path: &Path, more: fn(&Value) -> Result<T, &'static str>) -> Result<Vec<(TopicPartition, T)>, Failed> {
    let text = text_file::read(path).map_err(|error| format!("the file can't be read: {error}"));
    text.and_then(|text| parse(&text_file::with_line_feeds(&text), more))
        .map_err(|why| Failed(format!("{}: {why}", path.display())))
}

fn parse<T>(text: &str, more: fn(&Value) -> Result<T, &'static str>) -> Result<Vec<(TopicPartition, T)>, String> {
    let json: Value = serde_json::from_str(text).map_err(|error| format!("this is no JSON: {error}"))?;
    let whole = text.trim().as_bytes();
    let wrong =
        |part: &[u8], why: &str| format!("line {}: {why}", text_file::line_at(text, part.as_ptr().addr() - text.as_ptr().addr()));
    if let Some(name) = repeated_name(whole, &[]) {
        return Err(wrong(name, &format!("{} comes twice", String::from_utf8_lossy(name))));
    }
    let list = json["partitions"].as_array().ok_or_else(|| wrong(whole, "the list \"partitions\" is missing"))?;
    let member = |wanted: &[u8]| Parts::of(whole).flatten().find(|(name, _)| *name == wanted).map_or(whole, |(_, value)| value);
    if json.get("version").is_some_and(|version| *version != 1) {
        return Err(wrong(member(b"\"version\""), "the only \"version\" is 1"));
    }
    let mut places = Parts::of(member(b"\"partitions\"")).flatten();
    let (mut found, mut seen) = (Vec::new(), BTreeSet::new());
    for entry in list {
        let place = places.next().map_or(whole, |(_, place)| place);
        let needs = |what: &str| wrong(place, &format!("{entry} needs {what}"));
        let partition = entry["partition"].as_u64().and_then(|number| i32::try_from(number).ok());
        let (topic, partition) =
            entry["topic"].as_str().zip(partition).ok_or_else(|| needs("a \"topic\" and a number \"partition\""))?;
        let at = TopicPartition::new(&Text::from(topic), partition);
        if !seen.insert(at.clone()) {
            return Err(wrong(place, &format!("{at} comes twice")));
        }
        found.push((at, more(entry).map_err(needs)?));
    }
    Ok(found)
}
