//! Values as text, in the two ways of the originals: Java's `toString`, and Connect's text for headers.

use crate::logical::{DATE, DECIMAL, TIME, TIMESTAMP, java_decimal_text};
use crate::{Data, Schema, Type, Value};
use base64::prelude::{BASE64_STANDARD, Engine};
use jiff::Timestamp;
use std::fmt::{self, Display, Formatter};

const DAY_MS: i64 = 86_400_000;

/// A double as Java writes it: with an exponent below 0.001 and from ten million.
pub fn float_text<T: Copy + Into<f64> + fmt::Debug + fmt::UpperExp>(number: T) -> String {
    let wide: f64 = number.into();
    if wide.is_infinite() {
        return if wide > 0.0 { "Infinity" } else { "-Infinity" }.to_owned();
    }
    if wide.is_nan() || wide == 0.0 || (1e-3..1e7).contains(&wide.abs()) {
        return format!("{number:?}");
    }
    let text = format!("{number:E}");
    if text.contains('.') { text } else { text.replace('E', ".0E") }
}

/// The text of `SimpleHeaderConverter`.
pub fn header_text(data: &Data) -> String {
    fmt::from_fn(|out| write(out, data.schema.as_ref(), &data.value, Place::Header)).to_string()
}

impl Display for Value {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        write(out, None, self, Place::String)
    }
}

impl Display for Data {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        write(out, self.schema.as_ref(), &self.value, Place::String)
    }
}

#[derive(Clone, Copy, PartialEq)]
enum Place {
    String,
    Header,
    InsideHeader,
}

fn write(out: &mut Formatter<'_>, schema: Option<&Schema>, value: &Value, place: Place) -> fmt::Result {
    if let Some(text) = schema.and_then(|schema| logical_text(schema, value, place)) {
        return out.write_str(&text);
    }
    let is_java = place == Place::String;
    let (inner, comma, colon) = if is_java { (place, ", ", "=") } else { (Place::InsideHeader, ",", ":") };
    let (key_schema, item_schema) = match schema.map(Schema::kind) {
        Some(Type::Array(items)) => (None, Some(items)),
        Some(Type::Map(keys, values)) => (Some(keys), Some(values)),
        _ => (None, None),
    };
    match value {
        Value::Null => out.write_str("null"),
        Value::Boolean(truth) => truth.fmt(out),
        Value::Int8(_) | Value::Int16(_) | Value::Int32(_) | Value::Int64(_) => value.as_i64().unwrap_or_default().fmt(out),
        Value::Float32(number) => out.write_str(&float_text(*number)),
        Value::Float64(number) => out.write_str(&float_text(*number)),
        Value::Number(digits) => out.write_str(digits),
        Value::String(text) => write_string(out, text, place),
        Value::Bytes(bytes) => write_string(out, &BASE64_STANDARD.encode(bytes), place),
        Value::Array(items) => {
            out.write_str("[")?;
            for (index, item) in items.iter().enumerate() {
                out.write_str(if index == 0 { "" } else { comma })?;
                write(out, item_schema, item, inner)?;
            }
            out.write_str("]")
        }
        Value::Map(entries) => {
            out.write_str("{")?;
            for (index, (key, item)) in entries.iter().enumerate() {
                out.write_str(if index == 0 { "" } else { comma })?;
                write(out, key_schema, key, inner)?;
                out.write_str(colon)?;
                write(out, item_schema, item, inner)?;
            }
            out.write_str("}")
        }
        Value::Struct(row) => {
            out.write_str(if is_java { "Struct{" } else { "{" })?;
            let fields = row.schema().fields().iter().zip(row.values()).filter(|(_, item)| !(is_java && item.is_null()));
            for (index, (field, item)) in fields.enumerate() {
                out.write_str(if index == 0 { "" } else { "," })?;
                write_string(out, &field.name, inner)?;
                out.write_str(colon)?;
                write(out, Some(&field.schema), item, inner)?;
            }
            out.write_str("}")
        }
    }
}

fn write_string(out: &mut Formatter<'_>, text: &str, place: Place) -> fmt::Result {
    if place == Place::InsideHeader {
        return write!(out, "\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""));
    }
    out.write_str(text)
}

fn logical_text(schema: &Schema, value: &Value, place: Place) -> Option<String> {
    let ms = match schema.name()? {
        DECIMAL => return java_decimal_text(schema, value.as_bytes()?).ok(),
        DATE => value.as_i64()?.checked_mul(DAY_MS)?,
        TIME | TIMESTAMP => value.as_i64()?,
        _ => return None,
    };
    let pattern = match ms {
        _ if place == Place::String => "%a %b %d %H:%M:%S UTC %Y",
        0..DAY_MS => "%H:%M:%S%.3fZ",
        _ if ms % DAY_MS == 0 => "%Y-%m-%d",
        _ => "%Y-%m-%dT%H:%M:%S%.3fZ",
    };
    jiff::fmt::strtime::format(pattern, Timestamp::from_millisecond(ms).ok()?).ok()
}
