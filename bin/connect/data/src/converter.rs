//! [`Converter`]: between values and the bytes in a topic.

use crate::avro::{AvroConverter, REGISTRY_URL};
use crate::json::JsonConverter;
use crate::settings::is_secret;
use crate::{Config, Data, DataError, RegistryError, RegistryRequest, Schema, Settings, Type, Value, text};
use std::fmt;

const JSON: &str = "org.apache.kafka.connect.json.JsonConverter";
const STRING: &str = "org.apache.kafka.connect.storage.StringConverter";
const BYTES: &str = "org.apache.kafka.connect.converters.ByteArrayConverter";
const AVRO: &str = "io.confluent.connect.avro.AvroConverter";
const HEADER: &str = "org.apache.kafka.connect.storage.SimpleHeaderConverter";

/// The converters of keys and values. The first is the default.
pub const CONVERTER_CLASSES: &[&str] = &[JSON, STRING, BYTES, AVRO];
const HEADER_CLASSES: &[&str] = &[HEADER, JSON, STRING, BYTES];

/// The part of a record that a converter is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// The key.
    Key,
    /// The value.
    Value,
    /// The value of each header.
    Header,
}

impl Part {
    /// `key`, `value` or `header`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Part::Key => "key",
            Part::Value => "value",
            Part::Header => "header",
        }
    }
}

/// Why a record was not converted.
#[derive(Debug)]
pub enum ConvertError {
    /// The record is bad.
    Bad(DataError),
    /// Make this call, give its answer to [`Converter::answer`], and convert the record again.
    Needs(Box<RegistryRequest>),
}

impl From<DataError> for ConvertError {
    fn from(error: DataError) -> ConvertError {
        ConvertError::Bad(error)
    }
}

/// A converter with its settings, and the schemas that it has seen.
#[derive(Clone)]
pub struct Converter {
    class: &'static str,
    format: Format,
}

#[derive(Clone)]
enum Format {
    Json(JsonConverter),
    String(Schema),
    Bytes(Schema),
    Avro(Box<AvroConverter>),
    Header,
}

impl Converter {
    /// Reads a setting such as `key.converter`, and those below it.
    pub fn read(settings: &mut Settings, part: Part) -> Converter {
        let (name, prefix) = names(part);
        let classes = if part == Part::Header { HEADER_CLASSES } else { CONVERTER_CLASSES };
        let found = settings.class(&name, classes);
        if found.is_none() && settings.has(&name) {
            settings.with_prefix(&prefix);
        }
        let class = classes[found.unwrap_or(0)];
        Converter { class, format: settings.within(&prefix, |settings| Format::read(settings, class, part)) }
    }

    /// Gives a connector the worker's converters where it names none, and the worker's registry where it names none.
    ///
    /// A connector that names a registry does not get the worker's secrets, which it could send anywhere.
    pub fn inherit(connector: &mut Config, worker: &Config) {
        for (name, prefix) in [Part::Key, Part::Value, Part::Header].map(names) {
            let url = format!("{prefix}{REGISTRY_URL}");
            connector.retain(|setting, value| !([&name, &url].contains(&setting) && value.trim().is_empty()));
            let (has_class, has_url) = (connector.contains_key(&name), connector.contains_key(&url));
            for (setting, value) in worker.iter().filter(|(setting, _)| **setting == name || setting.starts_with(&prefix)) {
                if !(has_class || has_url && is_secret(setting, value)) {
                    connector.entry(setting.clone()).or_insert_with(|| value.clone());
                }
            }
            let is_avro = connector.get(&name).is_some_and(|class| class.trim().ends_with("AvroConverter"));
            if let Some(default) = worker.get(REGISTRY_URL).filter(|_| is_avro) {
                connector.entry(url).or_insert_with(|| default.clone());
            }
        }
    }

    /// The class of its original.
    #[must_use]
    pub fn class(&self) -> &'static str {
        self.class
    }

    /// The bytes for a topic. `None` is a null key, value or header.
    pub fn encode(&mut self, topic: &str, data: &Data) -> Result<Option<Vec<u8>>, ConvertError> {
        Ok(match (&mut self.format, &data.value) {
            (Format::Json(json), _) => json.encode(data)?,
            (_, Value::Null) => None,
            (Format::Avro(avro), _) => Some(avro.encode(topic, data)?),
            (Format::String(_) | Format::Header, Value::String(text)) => Some(text.as_bytes().to_vec()),
            (Format::String(_), _) => Some(data.to_string().into_bytes()),
            (Format::Header, _) => Some(text::header_text(data).into_bytes()),
            (Format::Bytes(_), Value::Bytes(bytes)) => Some(bytes.to_vec()),
            (Format::Bytes(_), other) => {
                return Err(
                    DataError(format!("the ByteArrayConverter can't write {}; use another converter", other.kind())).into()
                );
            }
        })
    }

    /// The value of bytes from a topic.
    pub fn decode(&mut self, _topic: &str, bytes: Option<&[u8]>) -> Result<Data, ConvertError> {
        let not_text = |_| DataError::new("it is not UTF-8; the ByteArrayConverter reads any bytes");
        Ok(match (&mut self.format, bytes) {
            (Format::String(schema) | Format::Bytes(schema), None) => Data::new(schema, Value::Null),
            (_, None) => Data::default(),
            (Format::Json(json), Some(bytes)) => json.decode(bytes)?,
            (Format::Avro(avro), Some(bytes)) => avro.decode(bytes)?,
            (Format::String(schema), Some(bytes)) => Data::new(schema, str::from_utf8(bytes).map_err(not_text)?.into()),
            (Format::Bytes(schema), Some(bytes)) => Data::new(schema, Value::bytes(bytes)),
            (Format::Header, Some(bytes)) => {
                str::from_utf8(bytes).map_or_else(|_| Data::schemaless(Value::bytes(bytes)), Data::string)
            }
        })
    }

    /// Takes the registry's answer to a request of this converter.
    pub fn answer(&mut self, request: &RegistryRequest, status: u16, body: &[u8]) -> Result<(), RegistryError> {
        let Format::Avro(avro) = &mut self.format else { unreachable!("only the Avro converter makes requests") };
        avro.answer(request, status, body)
    }
}

fn names(part: Part) -> (String, String) {
    (format!("{}.converter", part.name()), format!("{}.converter.", part.name()))
}

impl Format {
    fn read(settings: &mut Settings, class: &str, part: Part) -> Format {
        // Many published examples set these two for every converter.
        for (name, owner) in [("schemas.enable", JSON), (REGISTRY_URL, AVRO)] {
            if class != owner && settings.has(name) {
                settings.raw(name);
                settings.warn(name, format!("This setting has no effect. Only {owner} reads it."));
            }
        }
        match class {
            JSON => Format::Json(JsonConverter::read(settings)),
            STRING => {
                settings.choice("converter.encoding", &[("UTF-8", ()), ("UTF8", ())]);
                Format::String(Schema::new(Type::String).optional())
            }
            BYTES => Format::Bytes(Schema::new(Type::Bytes).optional()),
            AVRO => Format::Avro(Box::new(AvroConverter::read(settings, part))),
            _ => Format::Header,
        }
    }
}

impl fmt::Debug for Converter {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.class)
    }
}
