//! Reads the properties of a `WITH` clause.

use std::fmt::Display;
use std::ops::RangeInclusive;
use std::str::FromStr;

use ottla_sql_language::ast::{Name, Property};
use ottla_sql_language::time::DatePattern;
use ottla_sql_language::{Error, Position, SqlType, parse_duration};

use crate::source::{KeyWindow, Source, TimestampColumn, WindowKind, listed};

/// The properties of each `CREATE STREAM` and `CREATE TABLE`.
pub const CREATE_PROPERTIES: &[&str] = &[
    "KAFKA_TOPIC",
    "PARTITIONS",
    "REPLICAS",
    "RETENTION_MS",
    "CLEANUP_POLICY",
    "FORMAT",
    "KEY_FORMAT",
    "VALUE_FORMAT",
    "KEY_DELIMITER",
    "VALUE_DELIMITER",
    "KEY_SCHEMA_ID",
    "VALUE_SCHEMA_ID",
    "KEY_SCHEMA_FULL_NAME",
    "VALUE_SCHEMA_FULL_NAME",
    "VALUE_AVRO_SCHEMA_FULL_NAME",
    "KEY_PROTOBUF_NULLABLE_REPRESENTATION",
    "VALUE_PROTOBUF_NULLABLE_REPRESENTATION",
    "WRAP_SINGLE_VALUE",
    "TIMESTAMP",
    "TIMESTAMP_FORMAT",
];

/// A `WITH` clause whose names are known.
pub struct With<'a> {
    properties: &'a [Property],
    /// The place for errors about a missing property.
    position: Position,
}

impl<'a> With<'a> {
    pub fn new(properties: &'a [Property], known: &[&str], position: Position) -> Result<Self, Error> {
        if let Some(Property { name, .. }) = properties.iter().find(|property| !known.contains(&property.name.as_str())) {
            let error = name.error(format!("This statement has no property {name}."));
            if name.as_str() == "KEY" {
                return Err(error.with_hint("Remove it, and declare the key's column with KEY, or in a table with PRIMARY KEY."));
            }
            return Err(error.with_hint(format!("Use {}.", listed(known))).suggest(name, known));
        }
        Ok(Self { properties, position })
    }

    /// The value as text, with the property's place.
    pub fn text(&self, name: &str) -> Option<Name> {
        let property = self.properties.iter().find(|property| *property.name == name && !property.value.is_null())?;
        Some(Name::new(property.value.to_string(), property.name.position))
    }

    /// An error at a property, or at the statement's name if the property is missing.
    pub fn error(&self, name: &str, message: impl Into<String>) -> Error {
        Error::at(self.text(name).map_or(self.position, |text| text.position), message)
    }

    pub fn parsed<T, E>(&self, name: &str, expected: &str, parse: impl Fn(&str) -> Result<T, E>) -> Result<Option<T>, Error> {
        let Some(text) = self.text(name) else { return Ok(None) };
        parse(&text).map(Some).map_err(|_| text.error(format!("{name} can't be '{text}'.")).with_hint(format!("Use {expected}.")))
    }

    pub fn number<T: FromStr + PartialOrd + Display>(&self, name: &str, range: RangeInclusive<T>) -> Result<Option<T>, Error> {
        let expected = format!("a whole number from {} to {}", range.start(), range.end());
        self.parsed(name, &expected, |text| text.trim().parse().ok().filter(|number| range.contains(number)).ok_or(()))
    }

    /// The one of two properties with the same meaning that the clause has; else the first.
    pub fn either<'n>(&self, first: &'n str, second: &'n str) -> Result<&'n str, Error> {
        match (self.text(first), self.text(second)) {
            (Some(_), Some(text)) => {
                Err(text.error(format!("{first} and {second} exclude each other.")).with_hint("Remove one."))
            }
            (None, Some(_)) => Ok(second),
            (_, None) => Ok(first),
        }
    }

    pub fn window(&self) -> Result<Option<KeyWindow>, Error> {
        let kind = self.parsed("WINDOW_TYPE", "TUMBLING, HOPPING or SESSION", |text| match text.to_uppercase().as_str() {
            "TUMBLING" => Ok(WindowKind::Tumbling),
            "HOPPING" => Ok(WindowKind::Hopping),
            "SESSION" => Ok(WindowKind::Session),
            _ => Err(()),
        })?;
        let size = |text: &str| parse_duration(text).ok().filter(|size_ms| *size_ms > 0).ok_or(());
        let size_ms = self.parsed("WINDOW_SIZE", "a duration such as '30 SECONDS'", size)?;
        match (kind.is_some_and(|kind| kind != WindowKind::Session), size_ms) {
            (true, None) => {
                Err(self.error("WINDOW_TYPE", "This window needs a size.").with_hint("Add WINDOW_SIZE='30 SECONDS'."))
            }
            (false, Some(_)) => Err(self
                .error("WINDOW_SIZE", "Only tumbling and hopping windows have a size.")
                .with_hint("Remove WINDOW_SIZE, or set WINDOW_TYPE to one of them.")),
            _ => Ok(kind.map(|kind| KeyWindow { kind, size_ms })),
        }
    }

    pub fn timestamp(&self, source: &Source) -> Result<Option<TimestampColumn>, Error> {
        let format = self.text("TIMESTAMP_FORMAT");
        if let Some(format) = &format {
            let hint = "Use a pattern such as 'yyyy-MM-dd HH:mm:ss'.";
            DatePattern::new(format).map_err(|failure| format.error(failure.to_string()).with_hint(hint))?;
        }
        let Some(text) = self.text("TIMESTAMP") else { return Ok(None) };
        let unquoted = ['`', '"'].into_iter().find_map(|quote| text.strip_prefix(quote)?.strip_suffix(quote));
        let name = unquoted.map_or_else(|| text.to_uppercase(), str::to_owned);
        let Some(column) = source.columns().find(|column| column.name == name) else {
            let error = text.error(format!("The timestamp column {name} is not a column of {}.", source.name));
            let names = source.columns().map(|column| &column.name);
            return Err(error.with_hint("Name a key or value column. Backticks keep its case.").suggest(&name, names));
        };
        let hint = match (&column.sql_type, &format) {
            (SqlType::String, Some(_)) | (SqlType::Bigint | SqlType::Timestamp, None) => {
                return Ok(Some(TimestampColumn { column: name, format: format.map(|format| format.node) }));
            }
            (SqlType::String, None) => "Add a TIMESTAMP_FORMAT such as 'yyyy-MM-dd HH:mm:ss'.",
            (SqlType::Bigint | SqlType::Timestamp, Some(_)) => "Remove TIMESTAMP_FORMAT, which is for strings.",
            _ => "Use a column of the type BIGINT, TIMESTAMP or STRING.",
        };
        Err(text.error(format!("The timestamp column {name} has the type {}.", column.sql_type)).with_hint(hint))
    }
}
