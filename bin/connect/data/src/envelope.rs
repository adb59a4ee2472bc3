//! Debezium's change events, as sinks read them.

use crate::limits::PLACEHOLDER_BYTES_MAX;
use crate::{Data, DataError, Header, Record, Schema, Value};
use base64::prelude::{BASE64_STANDARD, Engine};
use bigdecimal::num_bigint::BigInt;
use std::sync::LazyLock;

/// What Debezium writes by default for a large value that an update did not change.
pub const PLACEHOLDER: &str = "__debezium_unavailable_value";

/// The name of a header begins so, and ends with its record's placeholder. Unlike a value, a name needs no converter.
const LABEL: &str = "__ottla.placeholder:";

/// A record says with this whether it has placeholders.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Omissions {
    /// Each value is data.
    None,
    /// Its source has named the placeholder.
    Named(String),
    /// It may have the placeholder of the sink's settings.
    Possible,
    /// It is an insert, which has none, or a change of a key that has lost its headers.
    Doubtful,
}

impl Omissions {
    /// Reads a record before any transform, and removes the header of [`Placeholder::label`].
    pub fn take(record: &mut Record) -> Omissions {
        if let Some(index) = record.headers.iter().position(|header| header.name.starts_with(LABEL)) {
            let setting = record.headers.remove(index).name[LABEL.len()..].to_owned();
            if setting.len() <= PLACEHOLDER_BYTES_MAX {
                return if setting.is_empty() { Omissions::None } else { Omissions::Named(setting) };
            }
        }
        match record.value.value.get_str("op").filter(|_| matches!(Change::of(&record.value), Ok(Change::Upsert(_)))) {
            Some("r") => Omissions::None,
            Some("c") if record.headers.iter().all(|header| header.name != "__debezium.oldkey") => Omissions::Doubtful,
            Some(_) | None => Omissions::Possible,
        }
    }
}

/// What the value of a record asks of a sink.
#[derive(Clone, Debug, PartialEq)]
pub enum Change {
    /// The value has no envelope.
    Row(Data),
    /// A row was copied, inserted or updated. This is the new row.
    Upsert(Data),
    /// A row was deleted. This is what is known of the old row, or null.
    Delete(Data),
    /// The value is null.
    Tombstone,
    /// All rows of the table were removed.
    Truncate,
    /// A heartbeat, the border of a transaction, or a message in the database's log.
    Message,
}

impl Change {
    /// Reads the value of a record. Without a schema's name, it knows an envelope by its fields.
    pub fn of(data: &Data) -> Result<Change, DataError> {
        const MESSAGES: [&str; 3] = [
            "io.debezium.connector.common.Heartbeat",
            "io.debezium.connector.common.TransactionMetadataValue",
            "io.debezium.connector.postgresql.MessageValue",
        ];
        let value = &data.value;
        if value.is_null() {
            return Ok(Change::Tombstone);
        }
        if data.schema.as_ref().and_then(Schema::name).is_some_and(|name| MESSAGES.contains(&name)) {
            return Ok(Change::Message);
        }
        let source = value.get("source").filter(|source| matches!(source, Value::Struct(_) | Value::Map(_)));
        let is_envelope = has_envelope_schema(data)
            || source.is_some_and(|source| source.get("connector").is_some())
            || source.and(value.get("before")).and(value.get("after")).is_some();
        match value.get_str("op").filter(|_| is_envelope) {
            None => Ok(Change::Row(data.clone())),
            Some("r" | "c" | "u") => match data.get("after") {
                Some(row @ Data { value: Value::Struct(_) | Value::Map(_), .. }) => Ok(Change::Upsert(row)),
                _ => Err(DataError::new("the change event has no row in its field \"after\"")),
            },
            Some("d") => Ok(Change::Delete(data.get("before").unwrap_or_default())),
            Some("t") => Ok(Change::Truncate),
            Some("m") => Ok(Change::Message),
            Some(_) => Err(DataError::new("the field \"op\" of the change event is none of r, c, u, d, t and m")),
        }
    }
}

pub(crate) fn has_envelope_schema(data: &Data) -> bool {
    data.schema.as_ref().and_then(Schema::name).is_some_and(|name| name.ends_with(".Envelope"))
}

/// The forms that the placeholder takes in columns of different types.
#[derive(Clone, Debug)]
pub struct Placeholder {
    setting: String,
    bytes: Vec<u8>,
    /// As a string, as bytes in JSON without a schema, and as an `hstore` in JSON.
    texts: [String; 3],
    uuid: String,
    /// As a decimal that JSON has as a number.
    digits: String,
}

impl Placeholder {
    /// From the value of `unavailable.value.placeholder`. After `hex:`, that has bytes.
    #[must_use]
    pub fn new(setting: &str) -> Placeholder {
        let bytes = setting.strip_prefix("hex:").and_then(from_hex).unwrap_or_else(|| setting.into());
        let text = String::from_utf8_lossy(&bytes).into_owned();
        let hstore = crate::json::text(&Value::Map([(Value::string(&text), Value::string(&text))].into()));
        let digits = BigInt::from_signed_bytes_be(&bytes).to_string();
        let texts = [text, BASE64_STANDARD.encode(&bytes), hstore];
        Placeholder { setting: setting.to_owned(), digits, texts, uuid: uuid_of_name(&bytes), bytes }
    }

    /// Its form in a column of bytes. An array of numbers has one for each byte.
    #[must_use]
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Its form in a column of text.
    #[must_use]
    pub fn text(&self) -> &str {
        &self.texts[0]
    }

    /// The only item of an array of UUIDs.
    #[must_use]
    pub fn uuid(&self) -> &str {
        &self.uuid
    }

    /// Tells sinks in a header that a change event `has_placeholder`, or that its data only looks so.
    pub fn label(&self, event: &mut Record, has_placeholder: bool) {
        static DEFAULT: LazyLock<Placeholder> = LazyLock::new(|| Placeholder::new(PLACEHOLDER));
        let mut rows = ["after", "before"].into_iter().filter_map(|name| event.value.value.get(name));
        if rows.any(|row| self.is_within(row) || (self.setting != PLACEHOLDER && DEFAULT.is_within(row))) {
            let setting = if has_placeholder { &self.setting } else { "" };
            event.headers.push(Header::new(&[LABEL, setting].concat(), Data::default()));
        }
    }

    /// Whether a value or any part of it is the placeholder.
    #[must_use]
    pub fn is_within(&self, value: &Value) -> bool {
        self.matches(value)
            || matches!(value, Value::Struct(row) if row.values().iter().any(|value| self.is_within(value)))
            || value.entries().iter().any(|(_, value)| self.is_within(value))
            || value.items().iter().any(|value| self.is_within(value))
    }

    /// Whether the value of a column is the placeholder.
    #[must_use]
    pub fn matches(&self, value: &Value) -> bool {
        match value {
            _ if self.bytes.is_empty() => false,
            Value::String(text) => self.texts.iter().any(|form| form == text),
            Value::Bytes(bytes) => **bytes == self.bytes,
            Value::Number(number) => {
                number.split('E').next().unwrap_or_default().replace('.', "").trim_start_matches('0') == self.digits
            }
            Value::Array(items) => match &items[..] {
                [only] if only.as_str() == Some(&self.uuid) || self.matches(only) => true,
                _ => items.iter().map(as_float).eq(self.bytes.iter().map(|byte| Some(byte.cast_signed().into()))),
            },
            Value::Map(entries) if entries.len() == 1 => self.matches(&entries[0].0),
            _ => value.get("scale").and(value.get("value")).is_some_and(|digits| self.matches(digits)),
        }
    }
}

fn as_float(value: &Value) -> Option<f64> {
    match *value {
        Value::Float32(number) => Some(number.into()),
        Value::Float64(number) => Some(number),
        _ => value.as_i64().map(|number| number as f64),
    }
}

/// The bytes of pairs of hexadecimal digits.
#[must_use]
pub fn from_hex(text: &str) -> Option<Vec<u8>> {
    let digit = |byte: &u8| char::from(*byte).to_digit(16);
    text.as_bytes().chunks(2).map(|pair| Some((digit(&pair[0])? << 4 | digit(pair.get(1)?)?) as u8)).collect()
}

/// A UUID of version 3, without a namespace.
fn uuid_of_name(name: &[u8]) -> String {
    let mut bytes: [u8; 16] = <md5::Md5 as md5::Digest>::digest(name).into();
    (bytes[6], bytes[8]) = (bytes[6] & 0x0f | 0x30, bytes[8] & 0x3f | 0x80);
    let digits = format!("{:032x}", u128::from_be_bytes(bytes));
    [0..8, 8..12, 12..16, 16..20, 20..32].map(|part| &digits[part]).join("-")
}
