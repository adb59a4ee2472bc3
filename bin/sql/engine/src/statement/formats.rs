//! Chooses the formats of a new stream or table, and finds the schemas that they need.

use ottla_sql_formats::{Encoding, Format, Nullable, Part, default_key_name, parse_delimiter, schema_to_register};
use ottla_sql_language::Error;

use super::with::With;
use super::{NewSchema, Planner};
use crate::command::flag;
use crate::source::Source;

const FORMATS: &str = "JSON, JSON_SR, AVRO, PROTOBUF, PROTOBUF_NOSR, DELIMITED, KAFKA or NONE";

/// The origin of the records in a topic.
#[derive(Clone, Copy, PartialEq)]
pub enum Origin {
    /// Other programs write them, and their schemas stay.
    Producers,
    /// The statement's query writes them.
    Query,
}

/// The name of a property for the key or the value.
pub fn property(part: Part, suffix: &str) -> String {
    match part {
        Part::Key => format!("KEY_{suffix}"),
        Part::Value => format!("VALUE_{suffix}"),
    }
}

impl Planner<'_, '_> {
    /// The clause wins over the `inherited` encoding of a query's source, which wins over the settings.
    pub(super) fn encoding(&self, with: &With<'_>, part: Part, inherited: Option<&Encoding>) -> Result<Encoding, Error> {
        let named = with.parsed(with.either(&property(part, "FORMAT"), "FORMAT")?, FORMATS, Format::parse)?;
        let format = named.or(inherited.map(|encoding| encoding.format)).map_or_else(|| self.default_format(with, part), Ok)?;
        let inherited = inherited.filter(|encoding| encoding.format == format);
        let delimiter = with.parsed(&property(part, "DELIMITER"), "one character, 'TAB' or 'SPACE'", parse_delimiter)?;
        let nullable =
            with.parsed(&property(part, "PROTOBUF_NULLABLE_REPRESENTATION"), "OPTIONAL or WRAPPER", Nullable::parse)?;
        let mut encoding = Encoding::new(format);
        encoding.delimiter = delimiter.or(inherited.and_then(|encoding| encoding.delimiter));
        encoding.nullable = nullable.or(inherited.map(|encoding| encoding.nullable)).unwrap_or_default();
        let id_property = property(part, "SCHEMA_ID");
        encoding.schema_id = with.number(&id_property, 0..=i32::MAX)?;
        if encoding.schema_id.is_some() && !format.uses_registry() {
            let error = with.error(&id_property, format!("The format {format} has no schema ids."));
            return Err(error.with_hint("Use AVRO, PROTOBUF or JSON_SR."));
        }
        let name_property = match part {
            Part::Key => "KEY_SCHEMA_FULL_NAME",
            Part::Value => {
                encoding.wrap_single = with.parsed("WRAP_SINGLE_VALUE", "true or false", |text| text.to_lowercase().parse())?;
                with.either("VALUE_SCHEMA_FULL_NAME", "VALUE_AVRO_SCHEMA_FULL_NAME")?
            }
        };
        encoding.full_name = with.text(name_property).map(|name| name.node);
        Ok(encoding)
    }

    fn default_format(&self, with: &With<'_>, part: Part) -> Result<Format, Error> {
        let (setting, default) = match part {
            Part::Key => ("ksql.persistence.default.format.key", Some(Format::Kafka)),
            Part::Value => ("ksql.persistence.default.format.value", None),
        };
        match self.properties().get(setting).filter(|name| !name.is_empty()) {
            Some(name) => Format::parse(name)
                .map_err(|_| Error::new(format!("The setting {setting} is '{name}'.")).with_hint(format!("Use {FORMATS}."))),
            None => default.ok_or_else(|| {
                with.error("VALUE_FORMAT", "The statement names no value format.").with_hint("Add VALUE_FORMAT='JSON' to WITH.")
            }),
        }
    }

    /// Fills in the defaults that depend on the name and the columns.
    pub(super) fn complete_formats(&self, source: &mut Source) -> Result<(), Error> {
        let (key, value) = (&mut source.key_format, &mut source.value_format);
        if key.format == Format::Avro && key.full_name.is_none() && key.schema_id.is_none() {
            key.full_name = Some(default_key_name(&source.name));
        }
        if source.value.len() == 1 && value.wrap_single.is_none() && value.format.can_wrap() && value.format.can_unwrap() {
            value.wrap_single = flag(self.properties(), "ksql.persistence.wrap.single.values")?.filter(|wraps| !wraps);
        }
        Ok(())
    }

    /// Checks that the formats can hold the columns. A replay registers nothing, and checks nothing again.
    pub(super) fn schemas(&self, source: &Source, with: &With<'_>, origin: Origin) -> Result<Vec<NewSchema>, Error> {
        let Some(registry) = self.resolver.registry() else { return Ok(Vec::new()) };
        self.check_fields(source.columns())?;
        let mut schemas = Vec::new();
        for part in [Part::Key, Part::Value] {
            let (encoding, columns) = source.part(part);
            let name = property(part, "FORMAT");
            let located = |error: ottla_sql_formats::Error| with.error(&name, error.to_string());
            let hint = format!("Change the columns, or choose another {name} in WITH.");
            encoding.check(part, columns).map_err(|error| located(error).with_hint(hint))?;
            let hint = format!("Check the subject {} in the schema registry.", part.subject(&source.topic));
            let schema = schema_to_register(registry, &source.topic, part, encoding, columns, origin == Origin::Query);
            let schema = schema.map_err(|error| located(error).with_hint(hint))?;
            schemas.extend(schema.map(|(subject, schema)| NewSchema { subject, schema }));
        }
        Ok(schemas)
    }
}
