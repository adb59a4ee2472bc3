//! Shows a key or a value for which no statement has declared columns.

use crate::layout::{self, Layout, Message};
use crate::{Error, Format, Registry, SchemaType, frame, rest, window};
use ottla_sql_language::{SqlType, Value, double_to_text};
use serde::de::IgnoredAny;

/// The milliseconds of the years 1990 to 2099. Text and small numbers do not end in such bytes.
const USUAL_TIMES: std::ops::Range<i64> = 631_152_000_000..4_102_444_800_000;

/// Decodes a record that begins with a schema id, to the type that its schema implies.
pub fn decode_registered(bytes: &[u8], registry: &dyn Registry) -> Result<(Format, SqlType, Value), Error> {
    let (id, mut payload) = frame::split(bytes)?;
    let schema = layout::fetch(registry, id)?;
    let (format, indexes) = match schema.schema_type {
        SchemaType::Avro => (Format::Avro, Vec::new()),
        SchemaType::Json => (Format::JsonSr, Vec::new()),
        SchemaType::Protobuf => (Format::Protobuf, frame::take_indexes(&mut payload)?),
    };
    let layout = Layout::load(registry, &schema, Message::Indexed(&indexes))?;
    let value = layout.decode(payload)?;
    Ok((format, layout.sql_type, value))
}

/// As [`describe`], but also finds a window at the end, and shows it as ksqlDB does: `[key@start/end]`.
pub fn describe_key(bytes: &[u8], registry: &dyn Registry) -> (&'static str, String) {
    let time = |bytes| window::split_time(bytes).ok().filter(|(key, time)| !key.is_empty() && USUAL_TIMES.contains(time));
    let Some((rest, start)) = time(bytes) else { return describe(bytes, registry) };
    match time(rest).filter(|(_, end)| *end >= start) {
        Some((key, end)) => ("SESSION", format!("[{}@{start}/{end}]", describe(key, registry).1)),
        None => ("HOPPING or TUMBLING", format!("[{}@{start}/-]", describe(rest, registry).1)),
    }
}

/// Guesses the format for `PRINT`, and gives its name and the content as text.
pub fn describe(bytes: &[u8], registry: &dyn Registry) -> (&'static str, String) {
    // A small BIGINT begins with five zero bytes, and no schema has the id 0.
    if let Ok((1.., payload)) = frame::split(bytes)
        && let Ok((format, of, value)) = decode_registered(bytes, registry)
    {
        let mut text = Vec::new();
        rest::write_value(&value, &of, &mut text);
        return (format.name(), String::from_utf8_lossy(if format == Format::JsonSr { payload } else { &text }).into_owned());
    }
    if let Some(text) = str::from_utf8(bytes).ok().filter(|text| text.chars().all(|c| !c.is_control() || c.is_ascii_whitespace()))
    {
        let is_json = text.trim_start().starts_with(['{', '[', '"']) && serde_json::from_str::<IgnoredAny>(text).is_ok();
        return (if is_json { "JSON" } else { "KAFKA_STRING" }, text.to_owned());
    }
    match (bytes.try_into(), bytes.try_into()) {
        (Ok(short), _) => ("KAFKA_INT", i32::from_be_bytes(short).to_string()),
        (_, Ok(long)) if (1e-9..1e15).contains(&f64::from_be_bytes(long).abs()) => {
            ("KAFKA_DOUBLE", double_to_text(f64::from_be_bytes(long)))
        }
        (_, Ok(long)) => ("KAFKA_BIGINT", i64::from_be_bytes(long).to_string()),
        _ => ("BYTES", bytes.escape_ascii().to_string()),
    }
}
