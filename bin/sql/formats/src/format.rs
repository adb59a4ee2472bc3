//! [`Format`] and the values of the other `WITH` properties that concern bytes. Source: "Serialization" in ksqlDB's reference.

use crate::error::excerpt;
use crate::{Error, SchemaType};
use serde::{Deserialize, Serialize};
use std::fmt;

/// The format of a key or a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Format {
    /// The key is ignored.
    None,
    /// One value, as Kafka's own serializers write it.
    Kafka,
    /// A line of CSV.
    Delimited,
    /// JSON.
    Json,
    /// JSON with a registered schema.
    JsonSr,
    /// Avro with a registered schema.
    Avro,
    /// Protobuf with a registered schema.
    Protobuf,
    /// Protobuf whose fields have the numbers of the columns.
    ProtobufNoSr,
}

impl Format {
    /// The format with this name, in any case.
    pub fn parse(name: &str) -> Result<Format, Error> {
        use Format::{Avro, Delimited, Json, JsonSr, Kafka, None, Protobuf, ProtobufNoSr};
        let all = [Json, JsonSr, Avro, Protobuf, ProtobufNoSr, Delimited, Kafka, None];
        all.into_iter().find(|format| format.name().eq_ignore_ascii_case(name)).ok_or_else(|| {
            Error::Invalid(format!("The format {} is unknown. Use one of {}.", excerpt(name), all.map(Format::name).join(", ")))
        })
    }

    /// Its name in statements.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Format::None => "NONE",
            Format::Kafka => "KAFKA",
            Format::Delimited => "DELIMITED",
            Format::Json => "JSON",
            Format::JsonSr => "JSON_SR",
            Format::Avro => "AVRO",
            Format::Protobuf => "PROTOBUF",
            Format::ProtobufNoSr => "PROTOBUF_NOSR",
        }
    }

    /// The type of its schemas in the registry.
    #[must_use]
    pub fn schema_type(self) -> Option<SchemaType> {
        match self {
            Format::JsonSr => Some(SchemaType::Json),
            Format::Avro => Some(SchemaType::Avro),
            Format::Protobuf => Some(SchemaType::Protobuf),
            Format::None | Format::Kafka | Format::Delimited | Format::Json | Format::ProtobufNoSr => None,
        }
    }

    /// Whether the registry has its schemas, so that a statement can leave out the columns.
    #[must_use]
    pub fn uses_registry(self) -> bool {
        self.schema_type().is_some()
    }

    /// Whether it can write a single column as a field with a name.
    #[must_use]
    pub fn can_wrap(self) -> bool {
        !matches!(self, Format::None | Format::Kafka | Format::Delimited)
    }

    /// Whether it can write a single column as a bare value.
    #[must_use]
    pub fn can_unwrap(self) -> bool {
        !matches!(self, Format::None | Format::Protobuf | Format::ProtobufNoSr)
    }
}

impl fmt::Display for Format {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.name())
    }
}

/// A part of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// The key.
    Key,
    /// The value.
    Value,
}

impl Part {
    /// The subject that has the schemas of this part of a topic's records.
    #[must_use]
    pub fn subject(self, topic: &str) -> String {
        format!("{topic}-{self}")
    }

    /// The name of a `WITH` property of this part, such as `KEY_FORMAT`.
    pub(crate) fn property(self, ending: &str) -> String {
        format!("{self}_{ending}").to_uppercase()
    }
}

impl fmt::Display for Part {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(if *self == Part::Key { "key" } else { "value" })
    }
}

/// How a generated Protobuf schema writes null.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Nullable {
    /// As zero or an empty value.
    #[default]
    Plain,
    /// Fields are `optional`.
    Optional,
    /// Fields have types such as `google.protobuf.Int32Value`.
    Wrapper,
}

impl Nullable {
    /// Reads the value of `KEY_` or `VALUE_PROTOBUF_NULLABLE_REPRESENTATION`.
    pub fn parse(text: &str) -> Result<Nullable, Error> {
        match text.to_ascii_uppercase().as_str() {
            "OPTIONAL" => Ok(Nullable::Optional),
            "WRAPPER" => Ok(Nullable::Wrapper),
            _ => Err(Error::Invalid(format!("The representation {} is unknown. Use OPTIONAL or WRAPPER.", excerpt(text)))),
        }
    }
}

/// Reads the value of `KEY_DELIMITER` or `VALUE_DELIMITER`.
pub fn parse_delimiter(text: &str) -> Result<char, Error> {
    match (text, text.parse::<char>()) {
        ("TAB", _) => Ok('\t'),
        ("SPACE", _) => Ok(' '),
        (_, Ok(delimiter)) if !delimiter.is_ascii_whitespace() && delimiter != '"' => Ok(delimiter),
        _ => Err(Error::Invalid(format!(
            "The delimiter {} is not valid. Use TAB, SPACE, or one character that is neither white space nor a double quote.",
            excerpt(text)
        ))),
    }
}
