//! [`Parsed`]: a schema of any format. [`SchemaType`] names the format.

use crate::avro::Avro;
use crate::json_schema::JsonSchema;
use crate::outline::Outline;
#[cfg(feature = "protobuf")]
use crate::protobuf::Protobuf;
use crate::{Budget, Comparison, Fault, Format, Invalid, Source};

/// A format, as the field `schemaType` names it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub enum SchemaType {
    /// Apache Avro. A client that names no type means this one.
    #[default]
    Avro,
    /// JSON Schema.
    Json,
    /// Protocol Buffers.
    Protobuf,
}

/// A parsed schema, with the schemas that it refers to.
pub struct Parsed(Any);

enum Any {
    Avro(Box<Avro>),
    Json(Box<JsonSchema>),
    #[cfg(feature = "protobuf")]
    Protobuf(Box<Protobuf>),
}

/// Evaluates `$body` with the schema of whichever format.
macro_rules! with_format {
    ($parsed:expr, $schema:ident => $body:expr) => {
        match &$parsed.0 {
            Any::Avro($schema) => $body,
            Any::Json($schema) => $body,
            #[cfg(feature = "protobuf")]
            Any::Protobuf($schema) => $body,
        }
    };
}

impl SchemaType {
    /// All types, in the order in which Confluent lists them.
    pub const ALL: [SchemaType; 3] = [SchemaType::Json, SchemaType::Avro, SchemaType::Protobuf];

    /// The type with this name, such as `AVRO`.
    #[must_use]
    pub fn named(name: &str) -> Option<SchemaType> {
        SchemaType::ALL.into_iter().find(|known| known.name() == name)
    }

    /// Its name in the API and in `_schemas`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            SchemaType::Avro => "AVRO",
            SchemaType::Json => "JSON",
            SchemaType::Protobuf => "PROTOBUF",
        }
    }
}

impl Parsed {
    /// As [`Format::parse`].
    ///
    /// # Errors
    /// When the schema is not valid, or the budget is used up.
    pub fn parse(schema_type: SchemaType, text: &str, sources: &[Source<'_>], budget: &mut Budget) -> Result<Parsed, Invalid> {
        Ok(Parsed(match schema_type {
            SchemaType::Avro => Any::Avro(Box::new(Format::parse(text, sources, budget)?)),
            SchemaType::Json => Any::Json(Box::new(Format::parse(text, sources, budget)?)),
            #[cfg(feature = "protobuf")]
            SchemaType::Protobuf => Any::Protobuf(Box::new(Format::parse(text, sources, budget)?)),
            #[cfg(not(feature = "protobuf"))]
            SchemaType::Protobuf => return Err(Invalid::new("this program was built without Protobuf")),
        }))
    }

    /// The checks that only a new schema must pass. Other registries have stored Avro schemas with wrong defaults.
    ///
    /// # Errors
    /// When the default of an Avro field does not fit its type.
    pub fn check_new(&self, budget: &mut Budget) -> Result<(), Invalid> {
        if let Any::Avro(schema) = &self.0 { schema.check_defaults(budget) } else { Ok(()) }
    }

    /// As [`Format::canonical`].
    #[must_use]
    pub fn canonical(&self) -> String {
        with_format!(self, schema => schema.canonical())
    }

    /// As [`Format::normalized`].
    #[must_use]
    pub fn normalized(&self) -> String {
        with_format!(self, schema => schema.normalized())
    }

    /// The descriptor of a Protobuf schema in base64; `None` for other formats.
    #[must_use]
    pub fn serialized(&self) -> Option<String> {
        #[cfg(feature = "protobuf")]
        if let Any::Protobuf(schema) = &self.0 {
            return Some(schema.serialized());
        }
        None
    }

    /// The order of the messages of a Protobuf schema, if normalizing changes their indexes; `None` for other formats.
    #[must_use]
    pub fn message_order(&self) -> Option<String> {
        #[cfg(feature = "protobuf")]
        if let Any::Protobuf(schema) = &self.0 {
            return schema.message_order();
        }
        None
    }

    /// As [`Format::faults`]. Schemas of different formats are never compatible.
    ///
    /// # Errors
    /// When the budget is used up.
    pub fn faults(&self, writer: &Parsed, comparison: Comparison, budget: &mut Budget) -> Result<Vec<Fault>, Invalid> {
        match (&self.0, &writer.0) {
            (Any::Avro(reader), Any::Avro(writer)) => reader.faults(writer, comparison, budget),
            (Any::Json(reader), Any::Json(writer)) => reader.faults(writer, comparison, budget),
            #[cfg(feature = "protobuf")]
            (Any::Protobuf(reader), Any::Protobuf(writer)) => reader.faults(writer, comparison, budget),
            _ => {
                let (ours, theirs) = (self.schema_type().name(), writer.schema_type().name());
                let Comparison { reader, writer, .. } = comparison;
                let description =
                    format!("The {reader} schema has the type {ours}, and the {writer} schema has the type {theirs}.");
                Ok(vec![Fault { kind: "SCHEMA_TYPE_CHANGED", path: "/".to_owned(), description }])
            }
        }
    }

    /// As [`Format::decode`], with a budget that grows with the payload.
    ///
    /// # Errors
    /// When the bytes do not fit the schema.
    pub fn decode(&self, payload: &[u8]) -> Result<String, Invalid> {
        let mut budget = Budget::of(1_000_000 + 16 * payload.len() as u64);
        with_format!(self, schema => schema.decode(payload, &mut budget))
    }

    /// The indexes by which a record names the Protobuf message `name`; `None` if there is no such message.
    #[cfg(feature = "protobuf")]
    #[must_use]
    pub fn message_indexes(&self, name: &str) -> Option<Vec<usize>> {
        if let Any::Protobuf(schema) = &self.0 { schema.message_indexes(name) } else { None }
    }

    /// The structure of its records. `sources` are those of [`Parsed::parse`], and `indexes` choose a Protobuf message.
    ///
    /// # Errors
    /// When there is no such message, an Avro type contains itself, or the budget is used up.
    #[cfg_attr(not(feature = "protobuf"), expect(unused_variables, reason = "only Protobuf has indexes"))]
    pub fn outline(&self, sources: &[Source<'_>], indexes: &[usize], budget: &mut Budget) -> Result<Outline, Invalid> {
        match &self.0 {
            Any::Avro(schema) => schema.outline(budget),
            Any::Json(schema) => schema.outline(sources, budget),
            #[cfg(feature = "protobuf")]
            Any::Protobuf(schema) => schema.outline(indexes, budget),
        }
    }

    /// Its format.
    #[must_use]
    pub fn schema_type(&self) -> SchemaType {
        match self.0 {
            Any::Avro(_) => SchemaType::Avro,
            Any::Json(_) => SchemaType::Json,
            #[cfg(feature = "protobuf")]
            Any::Protobuf(_) => SchemaType::Protobuf,
        }
    }
}
