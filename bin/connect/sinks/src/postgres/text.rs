//! A value as the text from which PostgreSQL reads a column. It travels as a parameter.

use super::time::{self, Temporal};
use super::types::{self, BITS, ISO_DATE, ISO_TIMESTAMP, JSON, POINT, ZONED_TIMESTAMP};
use crate::document::Encoding;
use ottla_connect_data::{Data, DataError, Schema, Type, Value, json, logical};

/// The text of a value that is not null, for a column of this type.
pub(super) fn of(schema: &Schema, value: &Value, column: &str) -> Result<String, DataError> {
    if let Some(digits) = logical::decimal_text(schema, value)? {
        return Ok(digits);
    }
    let misfit =
        || DataError(format!("{} does not fit a column of type {column}. Change it to {}", value.kind(), types::of(schema)));
    let is_temporal = ["date", "time", "timestamp", "interval"].contains(&family(column));
    let text = match (schema.name().unwrap_or_default(), value, column) {
        (JSON, Value::String(text), "hstore") => hstore(&Data::schemaless(json::parse(text.as_bytes())?))?.ok_or_else(misfit)?,
        (_, Value::Map(_), "hstore") => hstore(&Data::new(schema, value.clone()))?.ok_or_else(misfit)?,
        (ZONED_TIMESTAMP | ISO_TIMESTAMP | ISO_DATE, Value::String(text), _) if is_temporal => {
            time::from_iso(text).unwrap_or_else(|| text.to_string())
        }
        (POINT, Value::Struct(_), "point") => {
            let (x, y) = value.get("x").zip(value.get("y")).ok_or_else(misfit)?;
            format!("({x},{y})")
        }
        (_, Value::Bytes(bytes), "bytea") => hex(bytes),
        (_, Value::String(text), "numeric") => text.replace("POSITIVE_", "").replace("NEGATIVE_", "-"),
        (BITS, Value::Bytes(bytes), "bit varying") => bits(bytes, None),
        (BITS, Value::Bytes(bytes), _) => bits(bytes, types::bit_count(schema)),
        // PostgreSQL would take these, and store something else.
        (_, Value::Bytes(_), _) | (_, _, "bytea") => return Err(misfit()),
        (_, Value::Boolean(is_set), _) if family(column) == "bit" => u8::from(*is_set).to_string(),
        (_, Value::Array(items), _) if column.ends_with("[]") => {
            let Type::Array(schema) = schema.kind() else { return Err(misfit()) };
            array(schema, items, column)?
        }
        _ => match (Temporal::of(schema), value.as_i64()) {
            (Some(temporal), Some(number)) if !["bigint", "integer"].contains(&column) => temporal
                .text(number)
                .ok_or_else(|| DataError::new("a time of day is negative. Give it a column of type bigint"))?,
            (None, Some(_)) if is_temporal => return Err(misfit()),
            _ => plain(Some(schema), value)?,
        },
    };
    if text.contains('\0') { Err(DataError::new("PostgreSQL can't store a NUL in a text. Send it as bytes")) } else { Ok(text) }
}

/// The first word of a type.
fn family(column: &str) -> &str {
    column.split([' ', '(']).next().unwrap_or_default()
}

fn plain(schema: Option<&Schema>, value: &Value) -> Result<String, DataError> {
    Ok(String::from_utf8_lossy(&Encoding::Text.encode(schema, value)?).into_owned())
}

fn hex(bytes: &[u8]) -> String {
    let digits = bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]).filter_map(|digit| char::from_digit(digit.into(), 16));
    "\\x".chars().chain(digits).collect()
}

/// The first byte has the lowest bits.
fn bits(bytes: &[u8], count: Option<usize>) -> String {
    let all = Vec::from_iter(bytes.iter().rev().map(|byte| format!("{byte:08b}"))).concat();
    let digits = all.trim_start_matches('0');
    "0".repeat(count.unwrap_or(0).saturating_sub(digits.len())) + digits
}

fn array(schema: &Schema, items: &[Value], column: &str) -> Result<String, DataError> {
    let item_type = column.strip_suffix("[]").unwrap_or(column);
    let item = |value: &Value| match (value, schema.kind()) {
        (Value::Null, _) => Ok("NULL".to_owned()),
        // A further dimension has no quotes, but an item of a domain has.
        (_, Type::Array(_)) if !item_type.ends_with("[]") => of(schema, value, column),
        (_, _) => of(schema, value, item_type).map(|text| in_quotes(&text)),
    };
    Ok(format!("{{{}}}", items.iter().map(item).collect::<Result<Vec<_>, _>>()?.join(",")))
}

fn hstore(map: &Data) -> Result<Option<String>, DataError> {
    let Some(members) = map.members() else { return Ok(None) };
    let mut entries = Vec::new();
    for (name, schema, value) in members {
        let value = if value.is_null() { "NULL".to_owned() } else { in_quotes(&plain(schema, value)?) };
        entries.push(format!("{}=>{value}", in_quotes(name)));
    }
    Ok(Some(entries.join(",")))
}

fn in_quotes(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""))
}
