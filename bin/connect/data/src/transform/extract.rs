//! Kafka's `ExtractField` and `ValueToKey`, which take fields out of a row.

use super::{Nulls, Row, no_field, required_fields};
use crate::cache::Cache;
use crate::{Data, DataError, Field, Schema, Settings, Value};

#[derive(Clone)]
pub struct ExtractField {
    path: Vec<String>,
    nulls: Nulls,
}

impl ExtractField {
    pub fn read(settings: &mut Settings) -> ExtractField {
        let field = settings.required("field", "the name of a field");
        let is_nested = settings.choice("field.syntax.version", &[("V1", false), ("V2", true)]);
        let path = if is_nested { path(&field) } else { Some(vec![field]) };
        if path.is_none() {
            settings.problem("field", "Close the backtick, before a dot or at the end.");
        }
        ExtractField { path: path.unwrap_or_default(), nulls: Nulls::read(settings) }
    }

    pub fn apply(&self, data: &Data) -> Result<Data, DataError> {
        self.path.iter().try_fold(data.clone(), |row, name| {
            if !row.value.is_null() {
                Row::of(&row)?;
            }
            self.nulls.field(&row, name)
        })
    }
}

/// The names between dots (KIP-821). Backticks enclose a name with dots, where a backslash protects a backtick beside a dot.
fn path(mut text: &str) -> Option<Vec<String>> {
    let mut names = Vec::new();
    while !text.is_empty() {
        if let Some(rest) = text.strip_prefix('`') {
            let closes = |at: &usize| at + 1 == rest.len() || rest[at + 1..].starts_with('.') && !rest[..*at].ends_with('\\');
            let end = rest.match_indices('`').map(|(at, _)| at).find(closes)?;
            names.push(rest[..end].replace("\\`.", "`.").replace(".\\`", ".`"));
            text = rest.get(end + 2..).unwrap_or_default();
        } else {
            let (name, rest) = text.split_once('.').unwrap_or((text, ""));
            names.push(name.to_owned());
            text = rest;
        }
    }
    Some(names)
}

#[derive(Clone)]
pub struct ValueToKey {
    fields: Vec<String>,
    nulls: Nulls,
    schemas: Cache<Schema>,
}

impl ValueToKey {
    pub fn read(settings: &mut Settings) -> ValueToKey {
        ValueToKey { fields: required_fields(settings), nulls: Nulls::read(settings), schemas: Cache::default() }
    }

    pub fn apply(&mut self, data: &Data) -> Result<Data, DataError> {
        let row = Row::of(data)?;
        let values =
            self.fields.iter().map(|name| Ok(self.nulls.field(data, name)?.value)).collect::<Result<Vec<_>, DataError>>()?;
        let Row::Struct(row) = row else {
            return Ok(Data::schemaless(Value::Map(self.fields.iter().map(|name| Value::string(name)).zip(values).collect())));
        };
        let field = |name: &String| Ok(Field::new(name, row.schema().field(name).ok_or_else(|| no_field(name))?.clone()));
        let derive = || self.fields.iter().map(field).collect::<Result<_, _>>().map(Schema::of_fields);
        Ok(Data::structure(&self.schemas.derived(row.schema(), &derive)?, values))
    }
}
