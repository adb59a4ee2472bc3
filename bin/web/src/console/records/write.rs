//! Produces the records in the body of an HTTP request to the console. The body is one JSON object, or one on each line, as in an
//! exported file.
//!
//! The console validates all records of an HTTP request before it produces the first one. It produces them idempotently with
//! acks=all, but without a transaction. So after a failure, the topic may have only some of them.

use super::limits::ANSWER_MAX;
use super::plan::no_partition;
use crate::client::producer::{Producer, Settings, partition_of};
use crate::datetime::now_ms;
use crate::decode::json::repeated_name;
use crate::http::{Call, Refusal, Reply};
use crate::text_file;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ottla_core::record::Draft;
use serde_json::{Value, json};

/// The fields that a record may have. The last three come from an export, and have no effect.
const FIELDS: [&str; 7] = ["key", "value", "headers", "partition", "offset", "timestamp", "decoded"];

/// Bytes, or null.
type Nullable = Option<Vec<u8>>;

struct Given {
    partition: Option<i32>,
    key: Nullable,
    value: Nullable,
    headers: Vec<(Vec<u8>, Nullable)>,
}

/// `POST /api/topics/{topic}/records`.
pub fn write(call: &mut Call) -> Result<Reply, Refusal> {
    let text = text_file::decode(call.body()).map_err(|why| Refusal::invalid(format!("The body can't be read: {why}.")))?;
    let records = records(&text_file::with_line_feeds(&text)).map_err(Refusal::invalid)?;
    if records.is_empty() {
        return Err(Refusal::invalid("The body has no record."));
    }
    let topic = call.part("topic").to_owned();
    call.client().set_patience(3 * ANSWER_MAX);
    let count = i32::try_from(call.client().partitions(&topic)?.len()).unwrap_or(i32::MAX).max(1);
    if let Some(partition) = records.iter().filter_map(|record| record.partition).find(|partition| *partition >= count) {
        return Err(no_partition(&topic, partition, count));
    }
    let mut producer = Producer::start(call.client(), Settings::default(), &[&topic])?;
    // The records without a key stay together and in order.
    let keyless = i32::try_from(now_ms().rem_euclid(count.into())).unwrap_or(0);
    let sent = records.iter().try_for_each(|record| {
        let partition = record.partition.or_else(|| record.key.as_deref().map(|key| partition_of(key, count))).unwrap_or(keyless);
        let headers: Vec<_> = record.headers.iter().map(|(key, value)| (&key[..], value.as_deref())).collect();
        let draft = Draft { key: record.key.as_deref(), value: record.value.as_deref(), headers: &headers, timestamp: 0 };
        producer.add_now(&topic, Some(partition), &draft)
    });
    let outcome = sent.and_then(|()| producer.flush());
    let written: i64 = producer.written().values().map(|written| written.records).sum();
    if let Err(failure) = outcome {
        let mut refusal = Refusal::from(failure);
        if written > 0 {
            refusal.message += &format!(". The brokers have acknowledged {written} of {} records.", records.len());
        }
        return Err(refusal);
    }
    let text = |offset: Option<i64>| offset.map(|offset| offset.to_string());
    let partitions = producer.written().iter().map(|(at, written)| {
        json!({"partition": at.partition, "records": written.records,
            "offset_first": text(written.offset_first), "offset_last": text(written.offset_last)})
    });
    Ok(Reply::Json(json!({"records": written, "partitions": partitions.collect::<Value>()})))
}

fn records(text: &str) -> Result<Vec<Given>, String> {
    let (mut records, mut values) = (Vec::new(), serde_json::Deserializer::from_str(text).into_iter::<Value>());
    loop {
        let start = text.len() - text[values.byte_offset()..].trim_ascii_start().len();
        let Some(json) = values.next() else { return Ok(records) };
        let wrong = |why: String| format!("Record {} in line {}: {why}.", records.len() + 1, text_file::line_at(text, start));
        let json = json.map_err(|error| wrong(format!("this is not JSON: {error}")))?;
        // In an export, `decoded` has the JSON as its producer wrote it.
        if let Some(name) = repeated_name(&text.as_bytes()[start..values.byte_offset()], &[br#""decoded""#]) {
            return Err(wrong(format!("{} comes twice", String::from_utf8_lossy(name))));
        }
        let record = given(&json).map_err(wrong)?;
        records.push(record);
    }
}

fn given(json: &Value) -> Result<Given, String> {
    let fields = json.as_object().ok_or(r#"a record is an object such as {"key": "a", "value": "b"}"#)?;
    if let Some(unknown) = fields.keys().find(|name| !FIELDS.contains(&name.as_str())) {
        return Err(format!("there is no field {unknown}; there are {}", FIELDS[..4].join(", ")));
    }
    let value = fields.get("value").ok_or("the value is missing; write null for a tombstone")?;
    let partition = match &json["partition"] {
        Value::Null => None,
        number @ (Value::Bool(_) | Value::Number(_) | Value::String(_) | Value::Array(_) | Value::Object(_)) => {
            Some(number.as_u64().and_then(|number| i32::try_from(number).ok()).ok_or("the partition must be a number from 0")?)
        }
    };
    let header = |header: &Value| {
        if let Some(unknown) = header.as_object().and_then(|fields| fields.keys().find(|name| *name != "key" && *name != "value"))
        {
            return Err(format!("a header has no field {unknown}; it has key and value"));
        }
        Ok((bytes(&header["key"])?.ok_or("a header needs a key")?, bytes(&header["value"])?))
    };
    let headers: Result<_, String> = match &json["headers"] {
        Value::Null => Ok(Vec::new()),
        Value::Array(list) => list.iter().map(header).collect(),
        Value::Object(map) => map.iter().map(|(key, value)| Ok((key.as_bytes().to_vec(), bytes(value)?))).collect(),
        Value::Bool(_) | Value::Number(_) | Value::String(_) => Err("the headers must be a list or an object".to_owned()),
    };
    Ok(Given { partition, key: bytes(&json["key"])?, value: bytes(value)?, headers: headers? })
}

fn bytes(json: &Value) -> Result<Nullable, String> {
    if let Some(text) = json["base64"].as_str().filter(|_| json.as_object().is_some_and(|fields| fields.len() == 1)) {
        return STANDARD.decode(text).map(Some).map_err(|error| format!("the base64 is invalid: {error}"));
    }
    match json.as_str() {
        None if !json.is_null() => {
            Err(r#"a key or value is a string, {"base64": "…"} or null; put JSON into a string"#.to_owned())
        }
        text => Ok(text.map(|text| text.as_bytes().to_vec())),
    }
}
