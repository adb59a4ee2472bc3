//! [`Value`]: the content of a key, a value or a header.

use crate::{Schema, Text};
use std::sync::Arc;

/// A value. A clone copies no content. `Display` prints it as Java's `toString` does, but bytes in base64.
#[derive(Clone, Debug, Default, PartialEq)]
#[expect(missing_docs, reason = "the names of the scalar types say it all")]
pub enum Value {
    #[default]
    Null,
    Boolean(bool),
    Int8(i8),
    Int16(i16),
    Int32(i32),
    Int64(i64),
    Float32(f32),
    Float64(f64),
    /// The text of a JSON number without a schema, if 64 bits would round it.
    Number(Text),
    String(Text),
    Bytes(Arc<[u8]>),
    Array(Arc<[Value]>),
    /// Entries in order. A JSON object without a schema is a map whose keys are strings.
    Map(Arc<[(Value, Value)]>),
    Struct(Struct),
}

/// One value for each field of a schema.
#[derive(Clone, Debug)]
pub struct Struct {
    schema: Schema,
    values: Arc<[Value]>,
}

impl Struct {
    /// Its schema.
    #[must_use]
    pub fn schema(&self) -> &Schema {
        &self.schema
    }

    /// The values, in the order of the fields.
    #[must_use]
    pub fn values(&self) -> &[Value] {
        &self.values
    }
}

impl PartialEq for Struct {
    fn eq(&self, other: &Struct) -> bool {
        self.values == other.values && (self.schema.is_same(&other.schema) || self.schema.fields() == other.schema.fields())
    }
}

impl Value {
    /// A string.
    #[must_use]
    pub fn string(text: &str) -> Value {
        Value::String(Text::new(text))
    }

    /// Bytes.
    #[must_use]
    pub fn bytes(bytes: &[u8]) -> Value {
        Value::Bytes(bytes.into())
    }

    /// A struct, from an array or a `Vec`.
    ///
    /// # Panics
    /// Unless there is one value for each field.
    pub fn structure(schema: &Schema, values: impl Into<Arc<[Value]>>) -> Value {
        let values = values.into();
        assert_eq!(values.len(), schema.fields().len(), "a struct has one value for each field");
        Value::Struct(Struct { schema: schema.clone(), values })
    }

    /// Whether it is null.
    #[must_use]
    pub fn is_null(&self) -> bool {
        matches!(self, Value::Null)
    }

    /// The text of a string.
    #[must_use]
    pub fn as_str(&self) -> Option<&str> {
        if let Value::String(text) = self { Some(text) } else { None }
    }

    /// The content of bytes.
    #[must_use]
    pub fn as_bytes(&self) -> Option<&[u8]> {
        if let Value::Bytes(bytes) = self { Some(bytes) } else { None }
    }

    /// The items of an array. Other values have none.
    #[must_use]
    pub fn items(&self) -> &[Value] {
        if let Value::Array(items) = self { items } else { &[] }
    }

    /// The entries of a map. Other values have none.
    #[must_use]
    pub fn entries(&self) -> &[(Value, Value)] {
        if let Value::Map(entries) = self { entries } else { &[] }
    }

    /// An integer of any width.
    #[must_use]
    pub fn as_i64(&self) -> Option<i64> {
        match *self {
            Value::Int8(number) => Some(number.into()),
            Value::Int16(number) => Some(number.into()),
            Value::Int32(number) => Some(number.into()),
            Value::Int64(number) => Some(number),
            _ => None,
        }
    }

    /// A field of a struct, or an entry of a map. A null stays null, whatever the field's default.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&Value> {
        match self {
            Value::Struct(row) => row.schema.position(name).map(|index| &row.values[index]),
            Value::Map(entries) => entries.iter().find(|(key, _)| key.as_str() == Some(name)).map(|(_, value)| value),
            _ => None,
        }
    }

    /// The same, if it is a string.
    #[must_use]
    pub fn get_str(&self, name: &str) -> Option<&str> {
        self.get(name)?.as_str()
    }

    /// Its kind with an article, for errors.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        match self {
            Value::Null => "null",
            Value::Boolean(_) => "a boolean",
            Value::Int8(_) => "an int8",
            Value::Int16(_) => "an int16",
            Value::Int32(_) => "an int32",
            Value::Int64(_) => "an int64",
            Value::Float32(_) => "a float",
            Value::Float64(_) => "a double",
            Value::Number(_) => "a number",
            Value::String(_) => "a string",
            Value::Bytes(_) => "bytes",
            Value::Array(_) => "an array",
            Value::Map(_) => "a map",
            Value::Struct(_) => "a struct",
        }
    }
}

impl From<&str> for Value {
    fn from(text: &str) -> Value {
        Value::string(text)
    }
}

impl From<String> for Value {
    fn from(text: String) -> Value {
        Value::string(&text)
    }
}
