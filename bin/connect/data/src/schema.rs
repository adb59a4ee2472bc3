//! [`Schema`]: the type of a value, with Connect's names, defaults and parameters.

use crate::error::quoted;
use crate::{DataError, Text, Value};
use std::collections::BTreeSet;
use std::fmt;
use std::sync::{Arc, OnceLock};

/// Connect's types. Decimals, dates and times are bytes and integers whose schema has a name: see [`crate::logical`].
#[derive(Clone, Debug, PartialEq)]
#[expect(missing_docs, reason = "the names of the scalar types say it all")]
pub enum Type {
    Boolean,
    Int8,
    Int16,
    Int32,
    Int64,
    Float32,
    Float64,
    String,
    Bytes,
    /// With the schema of the items.
    Array(Schema),
    /// With the schemas of the keys and the values.
    Map(Schema, Schema),
    /// With its fields in order.
    Struct(Vec<Field>),
}

impl Type {
    /// Its name in the JSON converter's schemas.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            Type::Boolean => "boolean",
            Type::Int8 => "int8",
            Type::Int16 => "int16",
            Type::Int32 => "int32",
            Type::Int64 => "int64",
            Type::Float32 => "float",
            Type::Float64 => "double",
            Type::String => "string",
            Type::Bytes => "bytes",
            Type::Array(_) => "array",
            Type::Map(..) => "map",
            Type::Struct(_) => "struct",
        }
    }
}

/// A field of a struct.
#[derive(Clone, Debug, PartialEq)]
pub struct Field {
    /// Its name.
    pub name: Text,
    /// Its schema.
    pub schema: Schema,
}

impl Field {
    /// A field.
    #[must_use]
    pub fn new(name: &str, schema: Schema) -> Field {
        Field { name: name.into(), schema }
    }
}

/// A schema: `Schema::new(Type::Int32).optional().named("io.debezium.time.Date").with_version(1)`.
///
/// A clone shares everything. Build a schema once and clone it for each record: converters and transforms then reuse their work.
#[derive(Clone)]
pub struct Schema(Arc<Shared>);

#[derive(Clone)]
struct Shared {
    parts: Parts,
    json: OnceLock<Box<[u8]>>,
    json_labels: OnceLock<Vec<Vec<u8>>>,
}

#[derive(Clone, Debug, PartialEq)]
struct Parts {
    is_optional: bool,
    name: Option<Text>,
    version: Option<i32>,
    doc: Option<Text>,
    parameters: Vec<(Text, Text)>,
    kind: Type,
    default: Option<Value>,
}

impl Schema {
    /// A required value of this type.
    #[must_use]
    pub fn new(kind: Type) -> Schema {
        Schema::of(Parts {
            kind,
            is_optional: false,
            name: None,
            version: None,
            doc: None,
            parameters: Vec::new(),
            default: None,
        })
    }

    /// A required struct.
    #[must_use]
    pub fn of_fields(fields: Vec<Field>) -> Schema {
        Schema::new(Type::Struct(fields))
    }

    fn of(parts: Parts) -> Schema {
        Schema(Arc::new(Shared { parts, json: OnceLock::new(), json_labels: OnceLock::new() }))
    }

    fn into_parts(self) -> Parts {
        Arc::unwrap_or_clone(self.0).parts
    }

    /// The same, but it allows null.
    #[must_use]
    pub fn optional(self) -> Schema {
        self.with_optional(true)
    }

    /// The same, but it allows null or not.
    #[must_use]
    pub fn with_optional(self, is_optional: bool) -> Schema {
        if is_optional == self.is_optional() { self } else { Schema::of(Parts { is_optional, ..self.into_parts() }) }
    }

    /// The same with a name.
    #[must_use]
    pub fn named(self, name: &str) -> Schema {
        Schema::of(Parts { name: Some(name.into()), ..self.into_parts() })
    }

    /// The same with a version.
    #[must_use]
    pub fn with_version(self, version: i32) -> Schema {
        Schema::of(Parts { version: Some(version), ..self.into_parts() })
    }

    /// The same with a description.
    #[must_use]
    pub fn with_doc(self, doc: &str) -> Schema {
        Schema::of(Parts { doc: Some(doc.into()), ..self.into_parts() })
    }

    /// The same with one more parameter, or another value for it. Parameters keep their order.
    #[must_use]
    pub fn with_parameter(self, name: &str, value: &str) -> Schema {
        let mut parts = self.into_parts();
        match parts.parameters.iter_mut().find(|(known, _)| known == name) {
            Some(parameter) => parameter.1 = value.into(),
            None => parts.parameters.push((name.into(), value.into())),
        }
        Schema::of(parts)
    }

    pub(crate) fn with_parameters(self, parameters: Vec<(Text, Text)>) -> Schema {
        Schema::of(Parts { parameters, ..self.into_parts() })
    }

    /// The same with a default. Null removes the default.
    #[must_use]
    pub fn with_default(self, default: Value) -> Schema {
        Schema::of(Parts { default: (!default.is_null()).then_some(default), ..self.into_parts() })
    }

    /// A required struct with other fields. It keeps name, version, description and parameters.
    #[must_use]
    pub fn with_fields(self, fields: Vec<Field>) -> Schema {
        Schema::of(Parts { kind: Type::Struct(fields), is_optional: false, default: None, ..self.into_parts() })
    }

    /// Its type.
    #[must_use]
    pub fn kind(&self) -> &Type {
        &self.0.parts.kind
    }

    /// Whether it allows null.
    #[must_use]
    pub fn is_optional(&self) -> bool {
        self.0.parts.is_optional
    }

    /// Its name.
    #[must_use]
    pub fn name(&self) -> Option<&str> {
        self.0.parts.name.as_deref()
    }

    /// Its version.
    #[must_use]
    pub fn version(&self) -> Option<i32> {
        self.0.parts.version
    }

    /// Its description.
    #[must_use]
    pub fn doc(&self) -> Option<&str> {
        self.0.parts.doc.as_deref()
    }

    /// Its parameters.
    #[must_use]
    pub fn parameters(&self) -> &[(Text, Text)] {
        &self.0.parts.parameters
    }

    /// Its parameters as a value, if it has any.
    pub(crate) fn parameter_map(&self) -> Option<Value> {
        let entries = self.parameters().iter().map(|(name, value)| (Value::string(name), Value::string(value)));
        (entries.len() > 0).then(|| Value::Map(entries.collect()))
    }

    /// One parameter.
    #[must_use]
    pub fn parameter(&self, name: &str) -> Option<&str> {
        self.parameters().iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
    }

    /// Its default, which is never null.
    #[must_use]
    pub fn default(&self) -> Option<&Value> {
        self.0.parts.default.as_ref()
    }

    /// The fields of a struct. Other types have none.
    #[must_use]
    pub fn fields(&self) -> &[Field] {
        if let Type::Struct(fields) = self.kind() { fields } else { &[] }
    }

    /// The place of a field. The search is linear.
    #[must_use]
    pub fn position(&self, name: &str) -> Option<usize> {
        self.fields().iter().position(|field| field.name == name)
    }

    /// The schema of a field.
    #[must_use]
    pub fn field(&self, name: &str) -> Option<&Schema> {
        self.position(name).map(|index| &self.fields()[index].schema)
    }

    /// Whether both are clones of one schema.
    #[must_use]
    pub fn is_same(&self, other: &Schema) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    /// What is written in place of `value`. A null gives way to the default if the schema or the user demands it.
    pub(crate) fn or_default<'a>(&'a self, value: &'a Value, replaces_null: bool) -> &'a Value {
        if value.is_null() && (replaces_null || !self.is_optional()) { self.default().unwrap_or(value) } else { value }
    }

    /// Refuses two fields with one name.
    pub(crate) fn check_names(&self) -> Result<(), DataError> {
        let mut names = BTreeSet::new();
        let twin = self.fields().iter().find(|field| !names.insert(&field.name));
        twin.map_or(Ok(()), |field| Err(DataError(format!("two fields have the name {}", quoted(&field.name)))))
    }

    /// The schema as the JSON converter writes it.
    pub(crate) fn json(&self) -> &[u8] {
        self.0.json.get_or_init(|| crate::json::schema_text(self, crate::json::Style::default()).into())
    }

    /// What JSON has before the value of each field.
    pub(crate) fn json_labels(&self) -> &[Vec<u8>] {
        self.0.json_labels.get_or_init(|| crate::json::labels(self.fields()))
    }
}

impl PartialEq for Schema {
    fn eq(&self, other: &Schema) -> bool {
        self.is_same(other) || self.0.parts == other.0.parts
    }
}

impl fmt::Debug for Schema {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&String::from_utf8_lossy(self.json()))
    }
}
