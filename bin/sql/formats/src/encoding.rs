//! [`Encoding`]: a format with its options, and the columns that it can hold. This file does not ask the registry.

use crate::layout::{Layout, Message};
use crate::{Column, Error, Format, NoRegistry, Nullable, Part, Schema, SchemaType, avro, json, protobuf};
use ottla_sql_language::{SqlType, quote_name};
use serde::{Deserialize, Serialize};

/// The `WITH` properties of a key or a value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Encoding {
    /// The format.
    pub format: Format,
    /// Whether a single column is a field with a name. By default, a key's is not and a value's is.
    pub wrap_single: Option<bool>,
    /// The delimiter, if it is not a comma.
    pub delimiter: Option<char>,
    /// The name of the Avro record or the Protobuf message.
    pub full_name: Option<String>,
    /// The schema that gives the columns, and with which records are written.
    pub schema_id: Option<i32>,
    /// How Protobuf writes null.
    pub nullable: Nullable,
}

impl Encoding {
    /// A format without options.
    #[must_use]
    pub fn new(format: Format) -> Encoding {
        Encoding { format, wrap_single: None, delimiter: None, full_name: None, schema_id: None, nullable: Nullable::Plain }
    }

    /// Whether so many columns are written as one value without a name.
    #[must_use]
    pub fn is_bare(&self, part: Part, columns: usize) -> bool {
        columns == 1 && self.format.can_unwrap() && !self.wrap_single.unwrap_or(part == Part::Value && self.format.can_wrap())
    }

    /// Checks that the format takes these options and these columns.
    pub fn check(&self, part: Part, columns: &[Column]) -> Result<(), Error> {
        self.check_options(part)?;
        self.check_count(part, columns.len())?;
        columns.iter().try_for_each(|column| self.check_type(part, column))?;
        if self.schema_id.is_none()
            && let Some(schema) = self.generate(part, columns)?
        {
            Layout::load(&NoRegistry, &schema, Message::First)?;
        }
        Ok(())
    }

    pub(crate) fn check_options(&self, part: Part) -> Result<(), Error> {
        let format = self.format;
        let is_protobuf = matches!(format, Format::Protobuf | Format::ProtobufNoSr);
        let misplaced = [
            ("DELIMITER", self.delimiter.is_some() && format != Format::Delimited),
            ("SCHEMA_FULL_NAME", self.full_name.is_some() && !format.uses_registry()),
            ("SCHEMA_ID", self.schema_id.is_some() && !format.uses_registry()),
            ("PROTOBUF_NULLABLE_REPRESENTATION", self.nullable != Nullable::Plain && !is_protobuf),
        ];
        if let Some((ending, _)) = misplaced.iter().find(|(_, is_misplaced)| *is_misplaced) {
            return Err(Error::Invalid(format!("The format {format} does not take {}. Remove it.", part.property(ending))));
        }
        if self.full_name.as_ref().is_some_and(|name| name.trim().is_empty()) {
            return Err(Error::Invalid(format!("{} is empty. Give a name, or remove it.", part.property("SCHEMA_FULL_NAME"))));
        }
        match self.wrap_single {
            Some(wraps) if (wraps && !format.can_wrap()) || (!wraps && !format.can_unwrap()) => {
                Err(Error::Invalid(format!("The format {format} does not take WRAP_SINGLE_VALUE={wraps}. Remove it.")))
            }
            _ => Ok(()),
        }
    }

    fn check_count(&self, part: Part, count: usize) -> Result<(), Error> {
        let rule = match self.format {
            Format::None if part == Part::Value => return Err(Error::invalid("The format NONE is for keys only")),
            Format::None if count > 0 => "no column",
            Format::Kafka if count > 1 => "one column",
            _ if self.wrap_single.is_some() && count != 1 => {
                return Err(Error::Invalid(format!("WRAP_SINGLE_VALUE needs exactly one {part} column, but there are {count}.")));
            }
            _ => return Ok(()),
        };
        let (format, property) = (self.format, part.property("FORMAT"));
        Err(Error::Invalid(format!("The format {format} holds {rule}, but the {part} has {count}. Set {property}='JSON'.")))
    }

    fn check_type(&self, part: Part, column: &Column) -> Result<(), Error> {
        use SqlType::{Bigint, Bytes, Double, Integer, Map, String};
        let (format, of) = (self.format, &column.sql_type);
        let fits = match format {
            Format::Kafka => matches!(of, Integer | Bigint | Double | String | Bytes),
            Format::Delimited => !of.is_compound(),
            _ => true,
        };
        let reason = if part == Part::Key && of.contains(&|inner| matches!(inner, Map(..))) {
            "A key can't hold a map, because equal maps can have different bytes.".to_owned()
        } else if !fits {
            format!("The format {format} can't hold it. Set {}='JSON'.", part.property("FORMAT"))
        } else if of.contains(&|inner| matches!(inner, Map(key, _) if **key != String)) {
            format!("The format {format} holds only maps with STRING keys.")
        } else {
            return Ok(());
        };
        Err(Error::Invalid(format!("The {part} column {} has the type {of}. {reason}", quote_name(&column.name))))
    }

    /// The type of a whole key or value: that of its bare column, or a struct of its columns.
    #[must_use]
    pub fn whole_type(&self, part: Part, columns: &[Column]) -> SqlType {
        if self.is_bare(part, columns.len()) { columns[0].sql_type.clone() } else { SqlType::structure(columns.iter().cloned()) }
    }

    /// The schema that ksqlDB generates for these columns, if the format has schemas.
    pub(crate) fn generate(&self, part: Part, columns: &[Column]) -> Result<Option<Schema>, Error> {
        let (whole, name) = (self.whole_type(part, columns), self.full_name.as_deref());
        let (schema_type, text) = match self.format {
            _ if columns.is_empty() && part == Part::Key => return Ok(None),
            Format::Avro => (SchemaType::Avro, avro::generate(&whole, name)),
            Format::JsonSr if self.is_bare(part, columns.len()) => (SchemaType::Json, json::generate_bare(&whole)),
            Format::JsonSr => (SchemaType::Json, json::generate(&whole, name)),
            Format::Protobuf | Format::ProtobufNoSr => (SchemaType::Protobuf, protobuf::generate(columns, name, self.nullable)?),
            Format::None | Format::Kafka | Format::Delimited | Format::Json => return Ok(None),
        };
        Ok(Some(Schema { schema_type, text, references: Vec::new() }))
    }
}

/// The name that ksqlDB gives the Avro record of a source's key: `PAGE_VIEWS` has a `PageViewsKey`.
#[must_use]
pub fn default_key_name(source: &str) -> String {
    let mut name = String::from(if source.starts_with(|first: char| first.is_ascii_alphabetic()) { "" } else { "_" });
    for word in source.split(|letter: char| !letter.is_ascii_alphanumeric()).filter(|word| !word.is_empty()) {
        name.extend([word[..1].to_uppercase(), word[1..].to_lowercase()]);
    }
    format!("{}.{name}Key", avro::NAMESPACE)
}
