//! The Avro schema for one of Connect. Attributes that start with `connect.` keep what Avro has no place for.

use super::{NAMESPACE, object};
use crate::error::quoted;
use crate::logical::{DATE, DECIMAL, TIME, TIMESTAMP, scale_of};
use crate::{DataError, Field, Schema, Type, Value, json};

type Members = Vec<(&'static str, Value)>;

pub fn export(schema: &Schema, has_meta_data: bool) -> Result<String, DataError> {
    Ok(json::text(&Export { has_meta_data, namespace: String::new(), records: Vec::new() }.nullable(schema)?))
}

/// Whether Avro's map can have such keys. If not, the map is an array of records, which has the same bytes.
fn is_text(keys: &Schema) -> bool {
    *keys.kind() == Type::String && !keys.is_optional()
}

struct Export {
    has_meta_data: bool,
    /// That of the record around the present type. Names leave it out.
    namespace: String,
    /// The full name and the fields of each record so far. Avro defines a name only once.
    records: Vec<(String, Vec<Field>)>,
}

impl Export {
    /// A default must have the type of a union's first branch.
    fn nullable(&mut self, schema: &Schema) -> Result<Value, DataError> {
        let plain = self.plain(schema)?;
        Ok(match schema.default() {
            _ if !schema.is_optional() => plain,
            Some(_) => Value::Array([plain, "null".into()].into()),
            None => Value::Array(["null".into(), plain].into()),
        })
    }

    fn plain(&mut self, schema: &Schema) -> Result<Value, DataError> {
        let attributes = self.attributes(schema)?;
        let mut members: Members = match schema.kind() {
            Type::Int8 | Type::Int16 | Type::Int32 => vec![("type", "int".into())],
            Type::Int64 => vec![("type", "long".into())],
            Type::Array(items) => vec![("type", "array".into()), ("items", self.nullable(items)?)],
            Type::Map(keys, values) if is_text(keys) => vec![("type", "map".into()), ("values", self.nullable(values)?)],
            Type::Map(keys, values) => {
                let fields = [Field::new("key", keys.clone()), Field::new("value", values.clone())];
                vec![("type", "array".into()), ("items", self.record(&format!("{NAMESPACE}.MapEntry"), &fields, Vec::new())?)]
            }
            Type::Struct(fields) => {
                return self.record(schema.name().unwrap_or(&format!("{NAMESPACE}.ConnectDefault")), fields, attributes);
            }
            kind => vec![("type", kind.name().into())],
        };
        members.extend(attributes);
        Ok(if members.len() == 1 { members.swap_remove(0).1 } else { object(members) })
    }

    fn record(&mut self, wanted: &str, fields: &[Field], attributes: Members) -> Result<Value, DataError> {
        let (mut name, mut number) = (wanted.to_owned(), 1);
        while let Some((_, known)) = self.records.iter().find(|(known, _)| *known == name) {
            if known == fields {
                let relative = name.rsplit_once('.').filter(|(namespace, _)| *namespace == self.namespace);
                return Ok(relative.map_or(name.as_str(), |(_, simple)| simple).into());
            }
            number += 1;
            name = format!("{wanted}{number}");
        }
        self.records.push((name.clone(), fields.to_vec()));
        let (namespace, simple) = name.rsplit_once('.').unwrap_or(("", &name));
        check_name(simple, "set the source's schema.name.adjustment.mode=avro")?;
        let outer = std::mem::replace(&mut self.namespace, namespace.to_owned());
        let fields = Value::Array(fields.iter().map(|field| self.field(field)).collect::<Result<_, _>>()?);
        let mut members = vec![("type", "record".into()), ("name", simple.into())];
        members.extend((namespace != outer).then(|| ("namespace", namespace.into())));
        members.push(("fields", fields));
        self.namespace = outer;
        Ok(object([members, attributes].concat()))
    }

    fn field(&mut self, Field { name, schema }: &Field) -> Result<Value, DataError> {
        check_name(name, "set the source's field.name.adjustment.mode=avro, or rename it with ReplaceField")?;
        let mut members = vec![("name", Value::string(name)), ("type", self.nullable(schema)?)];
        let default = schema.default().or(schema.is_optional().then_some(&Value::Null));
        members.extend(default.map(|default| ("default", default_json(schema, default))));
        Ok(object(members))
    }

    fn attributes(&self, schema: &Schema) -> Result<Members, DataError> {
        let mut members = Members::new();
        let logical = match schema.name() {
            Some(DECIMAL) => {
                let precision =
                    schema.parameter("connect.decimal.precision").and_then(|digits| digits.parse().ok()).unwrap_or(64);
                members.extend([("scale", Value::Int32(scale_of(schema)?)), ("precision", Value::Int32(precision))]);
                Some("decimal")
            }
            Some(DATE) => Some("date"),
            Some(TIME) => Some("time-millis"),
            Some(TIMESTAMP) => Some("timestamp-millis"),
            _ => None,
        };
        let meta_data = [
            ("connect.doc", schema.doc().map(Value::string)),
            ("connect.version", schema.version().map(Value::Int32)),
            ("connect.parameters", schema.parameter_map()),
            ("connect.default", schema.default().map(|default| default_json(schema, default))),
            ("connect.name", schema.name().map(Value::string)),
            ("connect.type", matches!(schema.kind(), Type::Int8 | Type::Int16).then(|| schema.kind().name().into())),
        ];
        members.extend(meta_data.into_iter().filter(|_| self.has_meta_data).filter_map(|(name, value)| Some((name, value?))));
        members.extend(logical.map(|name| ("logicalType", name.into())));
        Ok(members)
    }
}

fn check_name(name: &str, remedy: &str) -> Result<(), DataError> {
    let is_letter = |letter: char| letter.is_alphabetic() || letter == '_';
    if name.starts_with(is_letter) && name.chars().all(|letter| is_letter(letter) || letter.is_ascii_digit()) {
        return Ok(());
    }
    Err(DataError(format!("Avro does not allow the name {}; {remedy}", quoted(name))))
}

/// In Avro's defaults, bytes are a string with one character for each.
fn default_json(schema: &Schema, value: &Value) -> Value {
    match (schema.kind(), value) {
        (_, Value::Bytes(bytes)) => bytes.iter().copied().map(char::from).collect::<String>().into(),
        (Type::Array(inner), Value::Array(items)) => Value::Array(items.iter().map(|item| default_json(inner, item)).collect()),
        (Type::Map(keys, values), Value::Map(entries)) => {
            let entries = entries.iter().map(|(key, value)| (default_json(keys, key), default_json(values, value)));
            if is_text(keys) {
                return Value::Map(entries.collect());
            }
            Value::Array(entries.map(|(key, value)| object(vec![("key", key), ("value", value)])).collect())
        }
        (_, Value::Struct(row)) => {
            let fields = row.schema().fields().iter().zip(row.values());
            object(fields.map(|(field, value)| (field.name.as_str(), default_json(&field.schema, value))).collect())
        }
        _ => value.clone(),
    }
}
