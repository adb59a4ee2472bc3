//! Kafka's `InsertField` and `ReplaceField`, which add, drop and rename fields.

use super::{Nulls, Row, check_reach};
use crate::cache::Cache;
use crate::error::quoted;
use crate::logical::TIMESTAMP;
use crate::{Data, DataError, Field, Record, Schema, Settings, Type, Value};
use std::collections::BTreeMap;

#[derive(Clone)]
pub struct InsertField {
    added: Vec<(Field, Origin)>,
    nulls: Nulls,
    schemas: Cache<Schema>,
}

#[derive(Clone)]
enum Origin {
    Topic,
    Partition,
    Offset,
    Timestamp,
    Static(Value),
}

impl InsertField {
    pub fn read(settings: &mut Settings) -> InsertField {
        let text = settings.raw("static.value");
        if text.is_none() && settings.has("static.field") {
            settings.required("static.value", "the text of the new field");
        }
        let origins = [
            ("topic.field", Schema::new(Type::String), Origin::Topic),
            ("partition.field", Schema::new(Type::Int32), Origin::Partition),
            ("offset.field", Schema::new(Type::Int64), Origin::Offset),
            ("timestamp.field", Schema::new(Type::Int64).named(TIMESTAMP).with_version(1), Origin::Timestamp),
            ("static.field", Schema::new(Type::String), Origin::Static(text.unwrap_or_default().trim().into())),
        ];
        let mut added = Vec::new();
        for (setting, schema, origin) in origins {
            if let Some(name) = settings.optional(setting) {
                let schema = schema.with_optional(!name.ends_with('!'));
                added.push((Field::new(name.strip_suffix(['!', '?']).unwrap_or(&name), schema), origin));
            }
        }
        if added.is_empty() {
            settings.problem("static.field", "Set this, or topic.field, partition.field, offset.field or timestamp.field.");
        }
        InsertField { added, nulls: Nulls::read(settings), schemas: Cache::default() }
    }

    pub fn apply(&mut self, data: &Data, record: &Record) -> Result<Data, DataError> {
        let values = self.added.iter().map(|(_, origin)| origin.value(record)).collect::<Result<Vec<_>, _>>()?;
        let fields = || self.added.iter().map(|(field, _)| field);
        match Row::of(data)? {
            Row::Struct(row) => {
                let old = row.schema();
                let derive = || Ok(old.clone().with_fields(old.fields().iter().chain(fields()).cloned().collect()));
                Ok(Data::structure(
                    &self.schemas.derived(old, &derive)?,
                    self.nulls.values(row).chain(values).collect::<Vec<_>>(),
                ))
            }
            Row::Map(entries) => {
                let mut entries = entries.to_vec();
                for (field, value) in fields().zip(values).filter(|(_, value)| !value.is_null()) {
                    entries.retain(|(name, _)| name.as_str() != Some(&field.name));
                    entries.push((Value::String(field.name.clone()), value));
                }
                Ok(Data::schemaless(Value::Map(entries.into())))
            }
        }
    }
}

impl Origin {
    fn value(&self, record: &Record) -> Result<Value, DataError> {
        let no_offset = || DataError::new("only the records of a sink have an offset; remove offset.field");
        Ok(match self {
            Origin::Topic => Value::String(record.topic.clone()),
            Origin::Partition => record.partition.map_or(Value::Null, Value::Int32),
            Origin::Offset => Value::Int64(record.offset.ok_or_else(no_offset)?),
            Origin::Timestamp => record.timestamp.map_or(Value::Null, Value::Int64),
            Origin::Static(value) => value.clone(),
        })
    }
}

#[derive(Clone)]
pub struct ReplaceField {
    names: Names,
    nulls: Nulls,
    schemas: Cache<Schema>,
}

#[derive(Clone)]
struct Names {
    included: Vec<String>,
    excluded: Vec<String>,
    renamed: BTreeMap<String, String>,
}

impl Names {
    /// The new name of a field that stays.
    fn of<'a>(&'a self, name: &'a str) -> Option<&'a str> {
        let has = |names: &[String]| names.iter().any(|listed| listed == name);
        let stays = !has(&self.excluded) && (self.included.is_empty() || has(&self.included));
        stays.then(|| self.renamed.get(name).map_or(name, String::as_str))
    }
}

impl ReplaceField {
    pub fn read(settings: &mut Settings) -> ReplaceField {
        settings.unsupported(&["blacklist", "whitelist"], "Use exclude or include.");
        let mut names =
            Names { included: settings.list("include"), excluded: settings.list("exclude"), renamed: BTreeMap::new() };
        for pair in settings.list("renames") {
            match pair.split(':').collect::<Vec<_>>()[..] {
                [old, new] if !new.is_empty() => names.renamed.extend([(old.to_owned(), new.to_owned())]),
                _ => settings.problem("renames", "Write each pair as OLD:NEW, with commas between the pairs."),
            }
        }
        ReplaceField { names, nulls: Nulls::read(settings), schemas: Cache::default() }
    }

    pub fn apply(&mut self, data: &Data) -> Result<Data, DataError> {
        check_reach(data, &self.names.excluded)?;
        let row = match Row::of(data)? {
            Row::Struct(row) => row,
            Row::Map(entries) => return self.apply_to_map(entries),
        };
        let (old, names) = (row.schema(), &self.names);
        let field = |field: &Field| Some(Field::new(names.of(&field.name)?, field.schema.clone()));
        let schema =
            self.schemas.derived(old, &|| Ok(old.clone().with_fields(old.fields().iter().filter_map(field).collect())))?;
        let values =
            old.fields().iter().zip(self.nulls.values(row)).filter_map(|(field, value)| names.of(&field.name).and(Some(value)));
        Ok(Data::structure(&schema, values.collect::<Vec<_>>()))
    }

    fn apply_to_map(&self, entries: &[(Value, Value)]) -> Result<Data, DataError> {
        let entry = |(name, value): &(Value, Value)| Some((Value::string(self.names.of(name.as_str()?)?), value.clone()));
        let entries: Vec<_> = entries.iter().filter_map(entry).collect();
        match self.names.renamed.values().find(|new| entries.iter().filter(|(name, _)| name.as_str() == Some(new)).count() > 1) {
            Some(name) => Err(DataError(format!("two fields have the name {}; exclude one of them", quoted(name)))),
            None => Ok(Data::schemaless(Value::Map(entries.into()))),
        }
    }
}
