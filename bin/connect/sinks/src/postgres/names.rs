//! [`Naming`]: the names of tables and columns. Statements always quote them, so that each stays a name.

use crate::limits::NAME_BYTES_MAX;
use crate::quoted;
use ottla_connect_data::{DataError, Settings, Value};
use ottla_connect_postgres::{OFFSETS_TABLE, quote_identifier};
use std::collections::BTreeMap;
use std::fmt;

pub(super) const FORMAT: &str = "collection.name.format";

/// `Display` gives its SQL.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct TableName {
    pub schema: Option<String>,
    pub name: String,
}

impl fmt::Display for TableName {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(schema) = &self.schema {
            write!(out, "{}.", quote_identifier(schema))?;
        }
        out.write_str(&quote_identifier(&self.name))
    }
}

enum Piece {
    Letter(char),
    Topic,
    /// A field of a change event's `source`.
    Source(String),
}

pub(super) struct Naming {
    schema: Option<Vec<Piece>>,
    table: Vec<Piece>,
    keeps_case: bool,
}

impl Naming {
    pub fn read(settings: &mut Settings) -> Naming {
        settings.only("collection.naming.strategy", "io.debezium.sink.naming.DefaultCollectionNamingStrategy");
        settings.only("column.naming.strategy", "io.debezium.connector.jdbc.naming.DefaultColumnNamingStrategy");
        let former = settings.text("table.name.format", "${topic}");
        let mut parts = parse(&settings.text(FORMAT, &former)).unwrap_or_else(|| {
            settings
                .problem(FORMAT, "Set it to TABLE or SCHEMA.TABLE, without quotes. Both may have ${topic} and ${source.FIELD}.");
            Vec::new()
        });
        let table = parts.pop().unwrap_or_default();
        Naming { schema: parts.pop(), table, keeps_case: settings.boolean("quote.identifiers", false) }
    }

    /// Whether only a change event has a table.
    pub fn needs_source(&self) -> bool {
        self.schema.iter().flatten().chain(&self.table).any(|piece| matches!(piece, Piece::Source(_)))
    }

    pub fn table(&self, topic: &str, value: &Value) -> Result<TableName, DataError> {
        let name = self.fill(&self.table, topic, value)?;
        if name == OFFSETS_TABLE {
            return Err(DataError(format!("the table {OFFSETS_TABLE} is reserved for the offsets of sinks. Change {FORMAT}")));
        }
        Ok(TableName { schema: self.schema.as_ref().map(|schema| self.fill(schema, topic, value)).transpose()?, name })
    }

    /// The table of a record without a value. `origin` ends with `SCHEMA.TABLE`, as the topic of a change event does.
    pub fn table_by_origin(&self, topic: &str, origin: &str) -> Result<TableName, DataError> {
        let fields = source_fields(origin);
        let source = Value::Map(fields.map(|(field, name)| (Value::string(field), Value::string(name))).collect());
        self.table(topic, &Value::Map([(Value::string("source"), source)].into()))
    }

    /// Fails if the format tells two topics apart, but their tables get one name. Each comes after and before its routing.
    pub fn check_distinct<'a>(&self, topics: impl Iterator<Item = (String, &'a str)>) -> Result<(), String> {
        let mut seen = BTreeMap::new();
        for (topic, origin) in topics {
            let Ok(table) = self.table_by_origin(&topic, origin) else { continue };
            let parts = Vec::from_iter(self.schema.iter().flatten().chain(&self.table).filter_map(|piece| match piece {
                Piece::Letter(_) => None,
                Piece::Topic => Some(topic.clone()),
                Piece::Source(wanted) => {
                    source_fields(origin).find(|(field, _)| field == wanted).map(|(_, name)| name.to_owned())
                }
            }));
            let (other, other_parts) = seen.entry(table.clone()).or_insert_with(|| (origin, parts.clone()));
            if *other_parts != parts {
                let remedy = "Set quote.identifiers=true if they differ in case, or rename one with the transform RegexRouter";
                return Err(format!("The topics {other} and {origin} would share the table {table}. {remedy}."));
            }
        }
        Ok(())
    }

    fn fill(&self, pieces: &[Piece], topic: &str, value: &Value) -> Result<String, DataError> {
        let mut name = String::new();
        for piece in pieces {
            match piece {
                Piece::Letter(letter) => name.push(*letter),
                Piece::Topic => name.push_str(&topic.replace('.', "_")),
                Piece::Source(field) => {
                    let missing = || DataError(format!("the record has no source.{field}. Use ${{topic}} in {FORMAT}"));
                    name.push_str(value.get("source").and_then(|source| source.get(field)?.as_str()).ok_or_else(missing)?);
                }
            }
        }
        self.name(&name)
    }

    /// The name as PostgreSQL stores it.
    pub fn name(&self, name: &str) -> Result<String, DataError> {
        if name.is_empty() || name.len() > NAME_BYTES_MAX || name.contains('\0') {
            let remedy = "Rename it with the transform RegexRouter or ReplaceField";
            return Err(DataError(format!(
                "the name {} must have 1 to {NAME_BYTES_MAX} bytes, and no NUL. {remedy}",
                quoted(name)
            )));
        }
        Ok(if self.keeps_case { name.to_owned() } else { name.to_ascii_lowercase() })
    }
}

fn source_fields(origin: &str) -> impl Iterator<Item = (&'static str, &str)> {
    ["table", "schema", "name"].into_iter().zip(origin.rsplitn(3, '.'))
}

/// The one or two parts of a format. Only its own dot divides them, never one from a record.
fn parse(mut format: &str) -> Option<Vec<Vec<Piece>>> {
    let mut parts = vec![Vec::new()];
    while let Some(letter) = format.chars().next() {
        if let Some(rest) = format.strip_prefix("${") {
            let (name, rest) = rest.split_once('}')?;
            parts.last_mut()?.push(if name == "topic" {
                Piece::Topic
            } else {
                Piece::Source(name.strip_prefix("source.")?.into())
            });
            format = rest;
            continue;
        }
        match letter {
            '"' => return None,
            '.' => parts.push(Vec::new()),
            _ => parts.last_mut()?.push(Piece::Letter(letter)),
        }
        format = &format[letter.len_utf8()..];
    }
    (parts.len() <= 2 && parts.iter().all(|part| !part.is_empty())).then_some(parts)
}
