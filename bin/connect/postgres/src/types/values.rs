//! Reads the text of one value.

use super::kind::Kind;
use super::modes::Binary;
use super::{ColumnType, lists, numbers, times};
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE, Engine};
use ottla_connect_data::envelope::from_hex;
use ottla_connect_data::{Schema, Value};

/// A value, or the reason against it with the remedy.
pub(super) type Parsed = Result<Value, &'static str>;

pub(super) const MALFORMED: &str = "its text does not fit its type. Leave the column out with column.exclude.list";

pub(super) fn parse(column: &ColumnType, text: &str) -> Parsed {
    let schema = &column.schema;
    let value = match column.kind {
        Kind::Text | Kind::Uuid => Some(Value::string(text)),
        Kind::Int16 => text.parse().ok().map(Value::Int16),
        Kind::Int32 => text.parse().ok().map(Value::Int32),
        Kind::Int64 => text.parse().ok().map(Value::Int64),
        Kind::Float32 => text.parse().ok().map(Value::Float32),
        Kind::Float64 => text.parse().ok().map(Value::Float64),
        Kind::Boolean => boolean(text).map(Value::Boolean),
        Kind::Bytea(mode) => text.strip_prefix("\\x").and_then(from_hex).map(|bytes| binary(&bytes, mode)),
        Kind::Unknown(mode) => Some(binary(text.as_bytes(), mode)),
        Kind::Bits => bits(text),
        Kind::Days => times::days(text),
        Kind::DateText => times::date_text(text),
        Kind::Time(unit) => times::time(text, unit),
        Kind::ZonedTime => times::zoned_time(text),
        Kind::ZonedTimestamp(digits) => times::zoned_timestamp(text, digits),
        Kind::IntervalText => times::interval_text(text),
        Kind::Point => point(text, schema),
        Kind::Hstore => lists::hstore(text, schema),
        Kind::Timestamp(unit) => return times::timestamp(text, unit),
        Kind::Duration => return times::duration(text),
        Kind::Numeric(mode, scale) => return numbers::numeric(text, mode, scale, schema),
        Kind::Money(mode, scale) => return numbers::numeric(&numbers::money(text, scale), mode, Some(scale), schema),
        Kind::Array(ref items, delimiter) => return lists::array(text, delimiter, &|item| parse(items, item)),
    };
    value.ok_or(MALFORMED)
}

fn boolean(text: &str) -> Option<bool> {
    match text {
        "t" | "true" | "1" => Some(true),
        "f" | "false" | "0" => Some(false),
        _ => None,
    }
}

fn binary(bytes: &[u8], mode: Binary) -> Value {
    match mode {
        Binary::Bytes => Value::bytes(bytes),
        Binary::Base64 => BASE64_STANDARD.encode(bytes).into(),
        Binary::Base64ForUrls => BASE64_URL_SAFE.encode(bytes).into(),
        Binary::Hex => {
            let halves = bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]);
            String::from_iter(halves.filter_map(|half| char::from_digit(half.into(), 16))).into()
        }
    }
}

/// The bits as a number, with the lowest byte first.
fn bits(text: &str) -> Option<Value> {
    let byte = |digits| u8::from_str_radix(str::from_utf8(digits).ok()?, 2).ok();
    text.trim_start_matches('0').as_bytes().rchunks(8).map(byte).collect::<Option<_>>().map(Value::Bytes)
}

fn point(text: &str, schema: &Schema) -> Option<Value> {
    /// In the format "well-known binary": little-endian, and a point.
    const START: [u8; 5] = [1, 1, 0, 0, 0];
    let (x, y) = text.strip_prefix('(')?.strip_suffix(')')?.split_once(',')?;
    let (x, y): (f64, f64) = (x.parse().ok()?, y.parse().ok()?);
    let binary = [&START[..], &x.to_le_bytes(), &y.to_le_bytes()].concat();
    Some(Value::structure(schema, [Value::Float64(x), Value::Float64(y), Value::bytes(&binary), Value::Null]))
}
