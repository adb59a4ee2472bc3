//! [`Layout`]: a schema, ready to decode and encode values of the type that it implies. It knows nothing of declared columns.

use crate::error::excerpt;
use crate::limits::{OUTLINE_STEPS_MAX, PARSE_STEPS_MAX, REFERENCES_MAX};
use crate::{Error, Format, Reference, Registry, Schema, SchemaType, avro, implied, json, protobuf};
use ottla_formats::outline::Outline;
use ottla_formats::{Budget, Parsed, Source};
use ottla_sql_language::{SqlType, Value};
use std::collections::BTreeSet;

/// Chooses a message of a Protobuf schema. The other formats have no choice.
#[derive(Clone, Copy)]
pub enum Message<'a> {
    First,
    Named(&'a str),
    Indexed(&'a [usize]),
}

impl<'a> Message<'a> {
    /// The message that a statement names, or the first.
    pub fn of(full_name: Option<&'a str>) -> Message<'a> {
        full_name.map_or(Message::First, Message::Named)
    }
}

/// A parsed schema.
pub struct Layout {
    /// The structure of the records.
    pub outline: Outline,
    /// The type of the decoded records.
    pub sql_type: SqlType,
    codec: Codec,
}

enum Codec {
    Avro(Box<avro::Codec>),
    Json,
    /// With the indexes of the message.
    Protobuf(Vec<usize>),
}

impl Layout {
    /// Parses `schema`, and fetches the schemas that it refers to.
    pub fn load(registry: &dyn Registry, schema: &Schema, message: Message<'_>) -> Result<Layout, Error> {
        let mut texts = Vec::new();
        fetch_references(registry, &schema.references, &mut BTreeSet::new(), &mut texts)?;
        let sources: Vec<Source<'_>> = texts.iter().map(|(name, text)| Source { name, text }).collect();
        let parsed = Parsed::parse(schema.schema_type, &schema.text, &sources, &mut Budget::of(PARSE_STEPS_MAX))?;
        let indexes = match message {
            Message::Named(name) if schema.schema_type == SchemaType::Protobuf => parsed
                .message_indexes(name)
                .ok_or_else(|| Error::Invalid(format!("The schema has no message {}.", excerpt(name))))?,
            Message::Indexed(indexes) => indexes.to_vec(),
            Message::First | Message::Named(_) => Vec::new(),
        };
        let outline = parsed.outline(&sources, &indexes, &mut Budget::of(OUTLINE_STEPS_MAX))?;
        let sql_type = implied::sql_type(&outline)?;
        let codec = match schema.schema_type {
            SchemaType::Avro => Codec::Avro(Box::new(avro::Codec::new(&outline)?)),
            SchemaType::Json => Codec::Json,
            SchemaType::Protobuf => Codec::Protobuf(indexes),
        };
        Ok(Layout { outline, sql_type, codec })
    }

    /// As [`Layout::load`], for a schema that must belong to `format`.
    pub fn load_as(registry: &dyn Registry, schema: &Schema, format: Format, message: Message<'_>) -> Result<Layout, Error> {
        if format.schema_type() != Some(schema.schema_type) {
            let found = schema.schema_type.name();
            return Err(Error::Invalid(format!("The registered schema has the type {found}, but the format is {format}.")));
        }
        Layout::load(registry, schema, message)
    }

    /// The indexes of a Protobuf message.
    pub fn indexes(&self) -> Option<&[usize]> {
        if let Codec::Protobuf(indexes) = &self.codec { Some(indexes) } else { None }
    }

    /// Decodes the bytes after the frame.
    pub fn decode(&self, payload: &[u8]) -> Result<Value, Error> {
        match &self.codec {
            Codec::Avro(codec) => codec.decode(&self.outline, payload),
            Codec::Json => json::Shape::of(&self.sql_type).read_record(&json::text_of(payload)?),
            Codec::Protobuf(_) => protobuf::decode(&self.outline, payload),
        }
    }

    /// Appends the bytes after the frame.
    pub fn encode(&self, value: &Value, out: &mut Vec<u8>) -> Result<(), Error> {
        match &self.codec {
            Codec::Avro(codec) => codec.encode(&self.outline, value, out),
            Codec::Json => json::encode(&self.outline, value, out),
            Codec::Protobuf(_) => protobuf::encode(&self.outline, value, out),
        }
    }
}

/// The schema with this id, which must exist.
pub fn fetch(registry: &dyn Registry, id: i32) -> Result<Schema, Error> {
    registry.by_id(id)?.ok_or_else(|| Error::Invalid(format!("The schema registry has no schema with the id {id}.")))
}

/// Appends the name and the text of each schema, after those that it needs.
fn fetch_references(
    registry: &dyn Registry,
    references: &[Reference],
    seen: &mut BTreeSet<String>,
    texts: &mut Vec<(String, String)>,
) -> Result<(), Error> {
    for Reference { name, subject, version } in references {
        if !seen.insert(name.clone()) {
            continue;
        }
        if seen.len() > REFERENCES_MAX {
            return Err(Error::Invalid(format!("The schema refers to more than {REFERENCES_MAX} other schemas.")));
        }
        let missing = || Error::Invalid(format!("The schema needs version {version} of {}, which is missing.", excerpt(subject)));
        let (_, schema) = registry.by_subject(subject, Some(*version))?.ok_or_else(missing)?;
        fetch_references(registry, &schema.references, seen, texts)?;
        texts.push((name.clone(), schema.text));
    }
    Ok(())
}
