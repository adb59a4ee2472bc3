//! Gives parsed JSON the types of a schema. A value that does not fit is an error, where the original would take zero.

use crate::error::misfit;
use crate::limits::Allowance;
use crate::logical::{DECIMAL, decimal_bytes, scale_of};
use crate::{DataError, Schema, Type, Value};
use base64::prelude::{BASE64_STANDARD, Engine};
use std::collections::BTreeMap;

pub fn typed(schema: &Schema, json: &Value, replaces_null: bool) -> Result<Value, DataError> {
    Typing { replaces_null, allowance: Allowance::default() }.value(schema, json)
}

#[derive(Default)]
pub struct Typing {
    replaces_null: bool,
    allowance: Allowance,
}

impl Typing {
    pub fn value(&mut self, schema: &Schema, json: &Value) -> Result<Value, DataError> {
        let value = match (schema.kind(), json) {
            (_, Value::Null) => return self.absent(schema, self.replaces_null),
            (Type::Boolean, Value::Boolean(_)) | (Type::String, Value::String(_)) => Some(json.clone()),
            (Type::Int8, _) => whole(json).and_then(|number| number.try_into().ok()).map(Value::Int8),
            (Type::Int16, _) => whole(json).and_then(|number| number.try_into().ok()).map(Value::Int16),
            (Type::Int32, _) => whole(json).and_then(|number| number.try_into().ok()).map(Value::Int32),
            (Type::Int64, _) => whole(json).map(Value::Int64),
            (Type::Float32, _) => {
                float(json).filter(|wide| (*wide as f32).is_finite() == wide.is_finite()).map(|wide| Value::Float32(wide as f32))
            }
            (Type::Float64, _) => float(json).map(Value::Float64),
            (Type::Bytes, Value::String(text)) => Some(Value::bytes(
                &BASE64_STANDARD.decode(text.as_str()).map_err(|_| DataError::new("the bytes are not in base64"))?,
            )),
            (Type::Bytes, Value::Int64(_) | Value::Float64(_) | Value::Number(_)) if schema.name() == Some(DECIMAL) => {
                let bytes = decimal_bytes(&json.to_string(), scale_of(schema)?)?;
                // An exponent makes many digits of a short text.
                self.allowance.take(bytes.len())?;
                Some(Value::bytes(&bytes))
            }
            (Type::Array(inner), Value::Array(items)) => {
                Some(Value::Array(items.iter().map(|item| self.value(inner, item)).collect::<Result<_, _>>()?))
            }
            (Type::Map(keys, values), Value::Map(_) | Value::Array(_)) => Some(self.map(keys, values, json)?),
            (Type::Struct(_), Value::Map(members)) => Some(self.structure(schema, members)?),
            _ => None,
        };
        value.ok_or_else(|| misfit(schema, json))
    }

    fn absent(&mut self, schema: &Schema, takes_default: bool) -> Result<Value, DataError> {
        match schema.or_default(&Value::Null, takes_default) {
            Value::Null if schema.is_optional() => Ok(Value::Null),
            Value::Null => Err(misfit(schema, &Value::Null)),
            // The default is shared here, but a sink writes each use of it.
            default => self.counted(schema, default.clone()),
        }
    }

    /// Counts a default by its expanded size.
    pub fn counted(&mut self, schema: &Schema, default: Value) -> Result<Value, DataError> {
        self.allowance.take(crate::size::bytes(Some(schema), &default) / size_of::<Value>()).map(|()| default)
    }

    fn map(&mut self, keys: &Schema, values: &Schema, json: &Value) -> Result<Value, DataError> {
        let mut entries = Vec::new();
        for (key, value) in json.entries() {
            entries.push((self.value(keys, key)?, self.value(values, value)?));
        }
        for pair in json.items() {
            let [key, value] = pair.items() else { return Err(DataError::new("an entry of the map is not an array of two")) };
            entries.push((self.value(keys, key)?, self.value(values, value)?));
        }
        Ok(Value::Map(entries.into()))
    }

    fn structure(&mut self, schema: &Schema, members: &[(Value, Value)]) -> Result<Value, DataError> {
        self.allowance.take(schema.fields().len())?;
        let mut values = Vec::with_capacity(schema.fields().len());
        // Members usually have the order of the fields.
        let mut by_name: Option<BTreeMap<_, _>> = None;
        let index = || members.iter().map(|member| (member.0.as_str(), member)).collect();
        for field in schema.fields() {
            let name = Some(field.name.as_str());
            let in_place = members.get(values.len()).filter(|member| member.0.as_str() == name);
            let value = match in_place.or_else(|| by_name.get_or_insert_with(index).get(&name).copied()) {
                Some((_, json)) => self.value(&field.schema, json),
                None => self.absent(&field.schema, true),
            };
            values.push(value.map_err(|error| error.in_field(&field.name))?);
        }
        Ok(Value::structure(schema, values))
    }
}

fn whole(json: &Value) -> Option<i64> {
    match *json {
        Value::Float64(number) if number.fract() == 0.0 && number.abs() < 9e15 => Some(number as i64),
        _ => json.as_i64(),
    }
}

fn float(json: &Value) -> Option<f64> {
    match json {
        Value::Float64(number) => Some(*number),
        Value::Int64(number) => Some(*number as f64),
        Value::Number(text) => text.parse().ok().filter(|number: &f64| number.is_finite()),
        Value::String(text) if matches!(text.as_str(), "NaN" | "Infinity" | "-Infinity") => text.parse().ok(),
        _ => None,
    }
}
