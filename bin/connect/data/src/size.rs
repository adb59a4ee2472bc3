//! What a record takes in memory and as text. Through its schema, a few bytes in a topic can stand for very many.

use crate::logical::{BITS, DECIMAL, VARIABLE_DECIMAL, scale_of};
use crate::{Record, Schema, Type, Value};

impl Record {
    /// An estimate. Each use of a name or a default counts, and so do the zeros that a scale or a length adds.
    #[must_use]
    pub fn expanded_bytes(&self) -> usize {
        let parts = [&self.key, &self.value].into_iter().chain(self.headers.iter().map(|header| &header.data));
        parts.map(|data| bytes(data.schema.as_ref(), &data.value)).sum()
    }
}

pub fn bytes(schema: Option<&Schema>, value: &Value) -> usize {
    let (keys, inner) = match schema.map(Schema::kind) {
        Some(Type::Array(items)) => (None, Some(items)),
        Some(Type::Map(keys, values)) => (Some(keys), Some(values)),
        _ => (None, None),
    };
    let content = match value {
        Value::String(text) | Value::Number(text) => text.len(),
        Value::Bytes(bytes) => bytes.len(),
        Value::Array(items) => items.iter().map(|item| bytes(inner, item)).sum(),
        Value::Map(entries) => entries.iter().map(|(key, item)| bytes(keys, key) + bytes(inner, item)).sum(),
        Value::Struct(row) => {
            let fields = row.schema().fields().iter().zip(row.values());
            fields.map(|(field, item)| field.name.len() + bytes(Some(&field.schema), item)).sum()
        }
        _ => return size_of::<Value>(),
    };
    let zeros = schema.and_then(|schema| zeros(schema, value)).unwrap_or(0);
    size_of::<Value>() + content + zeros.unsigned_abs() as usize
}

fn zeros(schema: &Schema, value: &Value) -> Option<i32> {
    match schema.name()? {
        DECIMAL => scale_of(schema).ok(),
        VARIABLE_DECIMAL => value.get("scale")?.as_i64()?.try_into().ok(),
        // Bits without a limit have the highest length.
        BITS => schema.parameter("length")?.parse().ok().filter(|length| *length < i32::MAX),
        _ => None,
    }
}
