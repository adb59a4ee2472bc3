//! [`Record`]: a record as a test writes it, in JSON whatever its format. [`Side`] converts its key or its value to bytes and back.

use crate::node::{Fractions, Node};
use crate::running::Stored;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ottla_sql_engine::{Source, WindowKind};
use ottla_sql_formats::{Encoding, Error, Format, Part, Reader, Registry, Writer, decode_registered, infer_columns, window};
use ottla_sql_language::{Column, SqlType, Value};
use serde::Deserialize;
use serde_json::value::RawValue;
use std::sync::Arc;

/// An input record, or an expected one.
#[derive(Deserialize)]
#[serde(expecting = "a record with a topic, a key and a value")]
pub struct Record {
    pub topic: String,
    pub key: Option<Box<RawValue>>,
    pub value: Option<Box<RawValue>>,
    pub timestamp: Option<i64>,
    pub window: Option<Window>,
    pub headers: Option<Vec<Header>>,
}

/// The window in a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub struct Window {
    pub start: i64,
    pub end: i64,
    #[serde(rename = "type")]
    pub kind: WindowType,
}

/// The two encodings of windows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub enum WindowType {
    #[serde(alias = "time", alias = "TIME")]
    Time,
    #[serde(alias = "session", alias = "SESSION")]
    Session,
}

/// A header with its value in base64.
#[derive(Deserialize)]
pub struct Header {
    #[serde(alias = "KEY")]
    key: String,
    #[serde(alias = "VALUE")]
    value: Option<String>,
}

/// Names and values.
pub type Headers = Vec<(Vec<u8>, Option<Vec<u8>>)>;

impl Record {
    /// The record in the formats of `source`.
    pub fn encode(&self, source: &Source, registry: &Arc<dyn Registry>) -> Result<Stored, Error> {
        let encode =
            |part, json: Option<&RawValue>| json.map_or(Ok(None), |json| Side::of(source, part, registry).encode(json.get()));
        let (mut key, value) = (encode(Part::Key, self.key.as_deref())?, encode(Part::Value, self.value.as_deref())?);
        if let (Some(key), Some(Window { start, end, kind })) = (&mut key, self.window) {
            if kind == WindowType::Session { window::append_session(key, start, end) } else { window::append_time(key, start) }
        }
        Ok(Stored {
            topic: self.topic.clone(),
            offset: 0,
            timestamp: self.timestamp.unwrap_or(0),
            key,
            value,
            headers: self.header_bytes()?,
            is_lost_by_ksqldb: false,
        })
    }

    /// The decoded headers.
    pub fn header_bytes(&self) -> Result<Headers, Error> {
        let decode = |Header { key, value }: &Header| match value.as_ref().map(|value| STANDARD.decode(value)).transpose() {
            Ok(value) => Ok((key.clone().into_bytes(), value)),
            Err(_) => Err(Error::Invalid(format!("The value of the header '{key}' is not base64."))),
        };
        self.headers.iter().flatten().map(decode).collect()
    }
}

/// The key of a record without its window, and the window.
pub fn split_key<'a>(source: &Source, stored: &'a Stored) -> Result<(Option<&'a [u8]>, Option<Window>), Error> {
    let (Some(key), Some(of)) = (&stored.key, &source.window) else { return Ok((stored.key.as_deref(), None)) };
    if of.kind == WindowKind::Session {
        let (key, start, end) = window::split_session(key)?;
        return Ok((Some(key), Some(Window { start, end, kind: WindowType::Session })));
    }
    let (key, start) = window::split_time(key)?;
    Ok((Some(key), Some(Window { start, end: start.saturating_add(of.size_ms.unwrap_or(0)), kind: WindowType::Time })))
}

/// The keys or the values of a source.
pub struct Side<'a> {
    topic: &'a str,
    part: Part,
    encoding: &'a Encoding,
    columns: &'a [Column],
    registry: &'a Arc<dyn Registry>,
}

impl<'a> Side<'a> {
    /// One part of the records of `source`.
    pub fn of(source: &'a Source, part: Part, registry: &'a Arc<dyn Registry>) -> Side<'a> {
        let (encoding, columns) =
            if part == Part::Key { (&source.key_format, &source.key) } else { (&source.value_format, &source.value) };
        Side { topic: &source.topic, part, encoding, columns, registry }
    }

    /// Encodes as a producer would: JSON and lines as they are, and the other formats by the topic's schema.
    fn encode(&self, json: &str) -> Result<Option<Vec<u8>>, Error> {
        let (node, format) = (Node::parse(json, Fractions::Decimals)?, self.encoding.format);
        if self.columns.is_empty() || format == Format::Delimited {
            return Ok(Some(if let Node::Text(line) = node { line.into() } else { json.into() }));
        }
        let latest = self.registry.by_subject(&self.part.subject(self.topic), None)?;
        match (format, self.encoding.schema_id.or(latest.map(|(id, _)| id))) {
            (Format::Json, _) => Ok(Some(json.into())),
            (Format::JsonSr, id) => Ok(Some([&[0][..], &id.unwrap_or(0).to_be_bytes(), json.as_bytes()].concat())),
            (Format::Avro | Format::Protobuf, schema_id @ Some(_)) => {
                let encoding = Encoding { schema_id, wrap_single: format.can_unwrap().then_some(false), ..self.encoding.clone() };
                let columns = infer_columns(&**self.registry, self.topic, self.part, &encoding)?;
                Side { encoding: &encoding, columns: &columns, ..*self }.write(&node)
            }
            _ => self.write(&node),
        }
    }

    fn write(&self, node: &Node) -> Result<Option<Vec<u8>>, Error> {
        let whole = node.to_value(&self.encoding.whole_type(self.part, self.columns))?;
        let row = if self.is_bare() { std::slice::from_ref(&whole) } else { whole.as_struct().unwrap_or_default() };
        let (mut writer, mut bytes) =
            (Writer::new(self.topic, self.part, self.encoding, self.columns, self.registry.clone())?, Vec::new());
        Ok(writer.write(row, &mut bytes)?.then_some(bytes))
    }

    /// The columns of a key or a value, unless it is null.
    pub fn read(&self, bytes: Option<&[u8]>) -> Result<Option<Vec<Value>>, Error> {
        let (Some(bytes), mut row) = (bytes, Vec::new()) else { return Ok(None) };
        Ok(Reader::new(self.part, self.encoding, self.columns, self.registry.clone())?.read(bytes, &mut row)?.then_some(row))
    }

    /// Decodes as a consumer would: without the declared columns, where the format allows that.
    pub fn decode(&self, bytes: Option<&[u8]>, fractions: Fractions) -> Result<Node, Error> {
        let Some(bytes) = bytes else { return Ok(Node::Null) };
        let (of, mut value) = match self.encoding.format {
            Format::Json => return Node::parse(&String::from_utf8_lossy(bytes), fractions),
            Format::JsonSr | Format::Avro | Format::Protobuf => {
                decode_registered(bytes, &**self.registry).map(|(_, of, value)| (of, value))?
            }
            Format::Kafka | Format::ProtobufNoSr if !self.columns.is_empty() => {
                let whole = |mut row: Vec<Value>| if self.is_bare() { row.remove(0) } else { Value::structure(row) };
                (self.encoding.whole_type(self.part, self.columns), self.read(Some(bytes))?.map_or(Value::Null, whole))
            }
            Format::None | Format::Delimited | Format::Kafka | Format::ProtobufNoSr => {
                (SqlType::String, String::from_utf8_lossy(bytes).as_ref().into())
            }
        };
        // ksqlDB's runner takes empty bytes in a column of Avro or Protobuf for null.
        if let Some(columns) = value.as_struct().filter(|_| self.encoding.format != Format::JsonSr) {
            value = Value::structure(
                columns.iter().map(|value| if value.as_bytes() == Some(&[]) { Value::Null } else { value.clone() }),
            );
        }
        Ok(Node::of(&value, &of))
    }

    fn is_bare(&self) -> bool {
        self.encoding.is_bare(self.part, self.columns.len())
    }
}
