//! [`Record`]: what a source gives and a sink takes.

use crate::{Schema, Text, Type, Value};
use std::sync::{Arc, LazyLock};

/// A value with its schema, if it has one. The default is null without a schema, as in a tombstone.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Data {
    /// The schema.
    pub schema: Option<Schema>,
    /// The value.
    pub value: Value,
}

impl Data {
    /// A value with a schema.
    #[must_use]
    pub fn new(schema: &Schema, value: Value) -> Data {
        Data { schema: Some(schema.clone()), value }
    }

    /// A value without a schema.
    #[must_use]
    pub fn schemaless(value: Value) -> Data {
        Data { schema: None, value }
    }

    /// A struct, as [`Value::structure`] makes it.
    pub fn structure(schema: &Schema, values: impl Into<Arc<[Value]>>) -> Data {
        Data::new(schema, Value::structure(schema, values))
    }

    /// A required string.
    #[must_use]
    pub fn string(text: &str) -> Data {
        static STRING: LazyLock<Schema> = LazyLock::new(|| Schema::new(Type::String));
        Data::new(&STRING, Value::string(text))
    }

    /// A field of a struct, or an entry of a map.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<Data> {
        let value = self.value.get(name)?.clone();
        let schema = if let Value::Struct(row) = &self.value { row.schema().field(name) } else { self.entry_schema() };
        Some(Data { schema: schema.cloned(), value })
    }

    /// Name, schema and value of each field of a struct, or of each entry of a map whose keys are strings.
    #[must_use]
    pub fn members(&self) -> Option<Vec<(&str, Option<&Schema>, &Value)>> {
        match &self.value {
            Value::Struct(row) => {
                let fields = row.schema().fields().iter().zip(row.values());
                Some(fields.map(|(field, value)| (field.name.as_str(), Some(&field.schema), value)).collect())
            }
            Value::Map(entries) => entries.iter().map(|(key, value)| Some((key.as_str()?, self.entry_schema(), value))).collect(),
            _ => None,
        }
    }

    fn entry_schema(&self) -> Option<&Schema> {
        if let Type::Map(_, values) = self.schema.as_ref()?.kind() { Some(values) } else { None }
    }
}

/// A header. Several may have one name.
#[derive(Clone, Debug, PartialEq)]
pub struct Header {
    /// Its name.
    pub name: Text,
    /// Its content.
    pub data: Data,
}

impl Header {
    /// A header.
    #[must_use]
    pub fn new(name: &str, data: Data) -> Header {
        Header { name: name.into(), data }
    }
}

/// A record between a connector and the converters.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Record {
    /// Its topic. Transforms may change it, also to a text that is no valid name.
    pub topic: Text,
    /// Its partition. A source's record without one goes where its key says.
    pub partition: Option<i32>,
    /// Its offset. Only the records of sinks have one.
    pub offset: Option<i64>,
    /// Milliseconds since 1970.
    pub timestamp: Option<i64>,
    /// Its key.
    pub key: Data,
    /// Its value. It is null in a tombstone.
    pub value: Data,
    /// Its headers.
    pub headers: Vec<Header>,
}

impl Record {
    /// A record with nothing but topic, key and value.
    #[must_use]
    pub fn new(topic: Text, key: Data, value: Data) -> Record {
        Record { topic, key, value, ..Record::default() }
    }
}
