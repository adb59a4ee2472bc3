//! Kafka's `MaskField`, which replaces the values of fields.

use super::{Nulls, Row, check_reach, required_fields};
use crate::logical::{DATE, DECIMAL, TIME, TIMESTAMP, decimal_bytes, scale_of};
use crate::{Data, DataError, Schema, Settings, Value};

#[derive(Clone)]
pub struct MaskField {
    fields: Vec<String>,
    replacement: Option<String>,
    nulls: Nulls,
}

impl MaskField {
    pub fn read(settings: &mut Settings) -> MaskField {
        MaskField {
            fields: required_fields(settings),
            replacement: settings.optional("replacement"),
            nulls: Nulls::read(settings),
        }
    }

    pub fn apply(&self, data: &Data) -> Result<Data, DataError> {
        check_reach(data, &self.fields)?;
        let value = match Row::of(data)? {
            Row::Struct(row) => {
                let fields = row.schema().fields().iter().zip(self.nulls.values(row));
                let values = fields.map(|(field, value)| self.field(&field.name, Some(&field.schema), value));
                Value::structure(row.schema(), values.collect::<Result<Vec<_>, _>>()?)
            }
            Row::Map(old) => {
                let mut entries = Vec::new();
                for (name, value) in old {
                    entries.push((name.clone(), self.field(name.as_str().unwrap_or_default(), None, value.clone())?));
                }
                let missing = self.fields.iter().filter(|name| data.value.get(name).is_none());
                entries.extend(missing.map(|name| (Value::string(name), Value::Null)));
                Value::Map(entries.into())
            }
        };
        Ok(Data { schema: data.schema.clone(), value })
    }

    fn field(&self, name: &str, schema: Option<&Schema>, value: Value) -> Result<Value, DataError> {
        if value.is_null() || !self.fields.iter().any(|masked| masked == name) {
            return Ok(value);
        }
        self.masked(schema, &value).ok_or_else(|| {
            let how = if self.replacement.is_some() { " with this replacement" } else { "" };
            DataError(format!("{} can't be masked{how}; ReplaceField can drop the field", value.kind())).in_field(name)
        })
    }

    fn masked(&self, schema: Option<&Schema>, value: &Value) -> Option<Value> {
        let (replacement, logical) = (self.replacement.as_deref(), schema.and_then(Schema::name));
        let number = replacement.unwrap_or("0");
        Some(match value {
            _ if replacement.is_some() && matches!(logical, Some(DATE | TIME | TIMESTAMP)) => return None,
            Value::String(_) => replacement.unwrap_or_default().into(),
            Value::Int8(_) => Value::Int8(number.parse().ok()?),
            Value::Int16(_) => Value::Int16(number.parse().ok()?),
            Value::Int32(_) => Value::Int32(number.parse().ok()?),
            Value::Int64(_) => Value::Int64(number.parse().ok()?),
            Value::Float32(_) => Value::Float32(number.parse().ok()?),
            Value::Float64(_) | Value::Number(_) => Value::Float64(number.parse().ok()?),
            Value::Bytes(_) if logical == Some(DECIMAL) => Value::bytes(&decimal_bytes(number, scale_of(schema?).ok()?).ok()?),
            _ if replacement.is_some() => return None,
            Value::Boolean(_) => Value::Boolean(false),
            Value::Array(_) => Value::Array([].into()),
            Value::Map(_) => Value::Map([].into()),
            _ => return None,
        })
    }
}
