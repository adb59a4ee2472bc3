//! Checks the kind, the columns and the formats of a stream or a table.

use crate::fault::Fault;
use ottla_sql_engine::{Catalog, Source};
use ottla_sql_formats::{Encoding, Format, Part, parse_delimiter};
use ottla_sql_language::ast::{ColumnDefinition, Constraint, CreateSource, Property};
use ottla_sql_language::{Column, parse_columns, parse_duration};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::fmt::Display;

/// An entry of a case's `sources`.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SourceEntry {
    name: String,
    #[serde(rename = "type")]
    kind: Option<String>,
    schema: Option<String>,
    key_format: Option<KeyFormat>,
    value_format: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct KeyFormat {
    format: Option<String>,
    window_type: Option<String>,
    window_size: Option<i64>,
    #[serde(default)]
    properties: BTreeMap<String, String>,
}

impl SourceEntry {
    /// Checks all that the entry states. A key format without a window means that there is none.
    pub fn check(&self, catalog: &Catalog) -> Result<(), Fault> {
        let (name, source) = (&self.name, find(catalog, &self.name)?);
        let upper = |text: &Option<String>| text.as_deref().map(str::to_uppercase);
        same("kind", name, upper(&self.kind), source.kind.to_string())?;
        same("value format", name, upper(&self.value_format), source.value_format.format.to_string())?;
        if let Some(schema) = &self.schema {
            let columns =
                parse_columns(schema).map_err(|error| Fault::Unusable(format!("The schema of {name} is wrong: {error}")))?;
            check_columns(catalog, source, &columns)?;
        }
        let Some(key) = &self.key_format else { return Ok(()) };
        same("key format", name, upper(&key.format), source.key_format.format.to_string())?;
        same("window type", name, Some(or_none(upper(&key.window_type))), window_type(source))?;
        same("window size", name, Some(or_none(key.window_size)), window_size(source))?;
        key.properties.iter().try_for_each(|(property, value)| {
            let Encoding { format, delimiter, full_name, schema_id, .. } = &source.key_format;
            let actual = match property.as_str() {
                "unwrapPrimitives" => matches!(format, Format::Protobuf | Format::ProtobufNoSr).to_string(),
                "fullSchemaName" => or_none(full_name.as_ref()),
                "schemaId" => or_none(*schema_id),
                "delimiter" => or_none(*delimiter),
                _ => return Err(Fault::Unusable(format!("A test can't check the key format's property {property}."))),
            };
            same(property, name, Some(value), &actual)
        })
    }
}

/// Runs `ASSERT STREAM` or `ASSERT TABLE`.
pub fn check_declaration(catalog: &Catalog, declared: &CreateSource) -> Result<(), Fault> {
    let source = find(catalog, &declared.name)?;
    same("kind", &source.name, Some(declared.kind), source.kind)?;
    if !declared.columns.is_empty() {
        check_columns(catalog, source, &declared.columns)?;
    }
    declared.properties.iter().try_for_each(|property| check_property(source, property))
}

fn check_property(source: &Source, property: &Property) -> Result<(), Fault> {
    let (name, text) = (property.name.to_uppercase(), property.value.to_string());
    let (key, value, time) = (&source.key_format, &source.value_format, source.timestamp.as_ref());
    let encoding = if name.starts_with("KEY_") { key } else { value };
    let (expected, actual) = match name.as_str() {
        "KAFKA_TOPIC" => (text, source.topic.clone()),
        "PARTITIONS" => (text, source.partitions.to_string()),
        "FORMAT" if key.format != value.format => (text, format!("{} and {}", key.format, value.format)),
        "FORMAT" | "KEY_FORMAT" | "VALUE_FORMAT" => (text.to_uppercase(), encoding.format.to_string()),
        "KEY_DELIMITER" | "VALUE_DELIMITER" => {
            (or_none(parse_delimiter(&text).ok()), encoding.delimiter.unwrap_or(',').to_string())
        }
        "KEY_SCHEMA_ID" | "VALUE_SCHEMA_ID" => (text, or_none(encoding.schema_id)),
        "KEY_SCHEMA_FULL_NAME" | "VALUE_SCHEMA_FULL_NAME" | "VALUE_AVRO_SCHEMA_FULL_NAME" => {
            (text, or_none(encoding.full_name.as_ref()))
        }
        "WRAP_SINGLE_VALUE" => (text.to_lowercase(), (!value.is_bare(Part::Value, source.value.len())).to_string()),
        "TIMESTAMP" => (text.trim_matches('`').to_uppercase(), or_none(time.map(|time| time.column.to_uppercase()))),
        "TIMESTAMP_FORMAT" => (text, or_none(time.and_then(|time| time.format.as_ref()))),
        "WINDOW_TYPE" => (text.to_uppercase(), window_type(source)),
        "WINDOW_SIZE" => (parse_duration(&text)?.to_string(), window_size(source)),
        _ => return Err(property.name.error(format!("ASSERT can't check the property {name}.")).unsupported().into()),
    };
    same(&name, &source.name, Some(expected), actual)
}

fn check_columns(catalog: &Catalog, source: &Source, declared: &[ColumnDefinition]) -> Result<(), Fault> {
    let header = |column: &Column, key: Option<&String>| {
        key.map_or(format!("{column} HEADERS"), |key| format!("{column} HEADER('{key}')"))
    };
    let custom = |name: &str| catalog.types().find(|(known, _)| *known == name).map(|(_, of)| of.clone());
    let (mut keys, mut values, mut headers) = (Vec::new(), Vec::new(), Vec::new());
    for definition in declared {
        let column = Column::new(definition.name.as_str(), definition.type_name.resolve(&custom)?);
        match &definition.constraint {
            Some(Constraint::Key | Constraint::PrimaryKey) => keys.push(format!("{column} KEY")),
            Some(Constraint::Headers) => headers.push(header(&column, None)),
            Some(Constraint::Header(key)) => headers.push(header(&column, Some(key))),
            None => values.push(column.to_string()),
        }
    }
    let actual = (source.key.iter().map(|column| format!("{column} KEY")))
        .chain(source.value.iter().map(Column::to_string))
        .chain(source.headers.iter().map(|of| header(&of.column, of.key.as_ref())));
    same(
        "list of columns",
        &source.name,
        Some([keys, values, headers].concat().join(", ")),
        actual.collect::<Vec<_>>().join(", "),
    )
}

/// The stream or table with this name.
pub fn find<'a>(catalog: &'a Catalog, name: &str) -> Result<&'a Source, Fault> {
    catalog.source(name).map(|source| &**source).ok_or_else(|| Fault::Mismatch(format!("There is no stream or table {name}.")))
}

/// Compares one fact about `owner`, if the test states it.
pub fn same<T: PartialEq + Display>(fact: &str, owner: &str, expected: Option<T>, actual: T) -> Result<(), Fault> {
    match expected.filter(|expected| *expected != actual) {
        Some(expected) => {
            Err(Fault::Mismatch(format!("The {fact} of {owner} differs.\nexpected: {expected}\nactual:   {actual}")))
        }
        None => Ok(()),
    }
}

fn window_type(source: &Source) -> String {
    or_none(source.window.as_ref().map(|window| format!("{:?}", window.kind).to_uppercase()))
}

fn window_size(source: &Source) -> String {
    or_none(source.window.as_ref().and_then(|window| window.size_ms))
}

fn or_none(value: Option<impl Display>) -> String {
    value.map_or("none".to_owned(), |value| value.to_string())
}
