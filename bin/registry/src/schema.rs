//! [`Schema`]: everything that an id stands for. That is the text, its format, its references, and the client's metadata and rules.
//!
//! Requests, answers and the records of `_schemas` write a schema with the same JSON fields. The registry stores `metadata` and
//! `ruleSet`, and gives them back. The clients carry out the rules.

use crate::error::excerpt;
use crate::limits::REFERENCES_MAX;
use crate::{Code, Error};
use ottla_formats::SchemaType;
use serde_json::{Map, Value, json};
use sha2::{Digest as _, Sha256};

/// A SHA-256 hash.
pub(crate) type Digest = [u8; 32];

/// A schema.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Schema {
    /// `schemaType`.
    pub schema_type: SchemaType,
    /// `schema`.
    pub text: String,
    /// `references`.
    pub references: Vec<Reference>,
    /// `metadata`: an object, or null.
    pub metadata: Value,
    /// `ruleSet`: an object, or null.
    pub rule_set: Value,
}

/// The name under which a schema uses a version of another subject.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Reference {
    /// A type's full name in Avro, an imported file in Protobuf, a `$ref` in JSON Schema.
    pub name: String,
    /// Without a prefix, it is in the context of the schema that has the reference.
    pub subject: String,
    /// In a request, -1 means the latest version.
    pub version: i32,
}

impl Schema {
    /// Reads the fields of a schema from a JSON object. Null counts as missing.
    ///
    /// # Errors
    /// A field is missing or has the wrong type.
    pub fn from_json(json: &Value) -> Result<Schema, Error> {
        let invalid = |message: String| Error::new(Code::InvalidSchema, message);
        let Some(text) = json["schema"].as_str() else {
            return Err(Error::new(Code::Malformed, r#"The body needs the schema as a string, as in {"schema":"\"int\""}."#));
        };
        let named = json["schemaType"].as_str().filter(|name| !name.is_empty());
        let schema_type = named.map_or(Ok(SchemaType::Avro), |name| {
            SchemaType::named(name)
                .ok_or_else(|| invalid(format!("The schemaType {:?} is not AVRO, JSON or PROTOBUF.", excerpt(name))))
        })?;
        let none = Vec::new();
        let listed = if json["references"].is_null() { Some(&none) } else { json["references"].as_array() };
        let references: Option<Vec<Reference>> = listed.and_then(|listed| listed.iter().map(Reference::from_json).collect());
        let references =
            references.ok_or_else(|| invalid("Each of the references needs a name, a subject and a version.".into()))?;
        if references.len() > REFERENCES_MAX {
            return Err(invalid(format!("A schema may have at most {REFERENCES_MAX} references.")));
        }
        let object = |name: &str| match &json[name] {
            given @ (Value::Null | Value::Object(_)) => Ok(given.clone()),
            Value::Bool(_) | Value::Number(_) | Value::String(_) | Value::Array(_) => {
                Err(invalid(format!("{name} must be an object.")))
            }
        };
        Ok(Schema { schema_type, text: text.to_owned(), references, metadata: object("metadata")?, rule_set: object("ruleSet")? })
    }

    /// The fields of the schema, without the empty ones.
    #[must_use]
    pub fn json(&self) -> Map<String, Value> {
        let references =
            self.references.iter().map(|it| json!({ "name": it.name, "subject": it.subject, "version": it.version }));
        let fields = [
            ("schemaType", self.schema_type.name().into()),
            ("schema", self.text.clone().into()),
            ("references", if self.references.is_empty() { Value::Null } else { references.collect() }),
            ("metadata", self.metadata.clone()),
            ("ruleSet", self.rule_set.clone()),
        ];
        fields.into_iter().filter(|(_, value)| !value.is_null()).map(|(name, value)| (name.to_owned(), value)).collect()
    }

    /// Equal schemas have equal digests.
    pub(crate) fn digest(&self) -> Digest {
        digest(&[Value::from(self.json()).to_string().as_bytes()])
    }
}

impl Reference {
    fn from_json(json: &Value) -> Option<Reference> {
        let text = |name: &str| json[name].as_str().filter(|text| !text.is_empty()).map(str::to_owned);
        Some(Reference { name: text("name")?, subject: text("subject")?, version: int(&json["version"])? })
    }
}

/// A JSON number that fits 32 bits.
pub(crate) fn int(json: &Value) -> Option<i32> {
    i32::try_from(json.as_i64()?).ok()
}

/// The hash of some texts.
pub(crate) fn digest(parts: &[&[u8]]) -> Digest {
    let mut hash = Sha256::new();
    for part in parts {
        hash.update((part.len() as u64).to_le_bytes());
        hash.update(part);
    }
    hash.finalize().into()
}
