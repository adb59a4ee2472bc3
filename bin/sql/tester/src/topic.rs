//! [`TopicEntry`]: a topic and its schemas, which a case sets up beforehand or expects afterwards.

use crate::fault::Fault;
use crate::sandbox::{Cluster, Topic};
use crate::source::same;
use ottla_formats::{Budget, Parsed};
use ottla_sql_formats::{Error, Format, MemoryRegistry, Part, Reference, Registry, Schema, SchemaType};
use serde::Deserialize;
use serde_json::value::RawValue;

/// Steps for parsing a schema, as in the registry.
const PARSE_STEPS_MAX: u64 = 5_000_000;

/// An entry of `topics` or `topicsAfter`.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct TopicEntry {
    pub name: String,
    partitions: Option<std::num::NonZeroU32>,
    replicas: Option<u16>,
    key_format: Option<String>,
    key_schema: Option<Box<RawValue>>,
    key_schema_id: Option<i32>,
    #[serde(default)]
    key_schema_references: Vec<ReferenceEntry>,
    value_format: Option<String>,
    value_schema: Option<Box<RawValue>>,
    value_schema_id: Option<i32>,
    #[serde(default)]
    value_schema_references: Vec<ReferenceEntry>,
}

#[derive(Deserialize)]
struct ReferenceEntry {
    name: String,
    schema: Box<RawValue>,
}

impl TopicEntry {
    /// Creates the topic, without its schemas.
    pub fn create(&self, cluster: &mut Cluster) {
        let topic = Topic { partitions: self.partitions.map(u32::from), replicas: self.replicas, ..Topic::default() };
        cluster.topics.insert(self.name.clone(), topic);
    }

    /// Whether the entry gives the id of a schema.
    pub fn has_ids(&self) -> bool {
        self.key_schema_id.or(self.value_schema_id).is_some()
    }

    /// Registers the key's schema, then the value's.
    pub fn register(&self, registry: &MemoryRegistry) -> Result<(), Error> {
        let key = (Part::Key, &self.key_format, &self.key_schema, self.key_schema_id, &self.key_schema_references);
        let value = (Part::Value, &self.value_format, &self.value_schema, self.value_schema_id, &self.value_schema_references);
        for (part, format, json, id, others) in [key, value] {
            let (Some(json), subject) = (json, part.subject(&self.name)) else { continue };
            let named = format.as_deref().map(Format::parse).transpose()?.and_then(Format::schema_type);
            let parses = |kind: &SchemaType| normalized(*kind, &text_of(*kind, json)).is_ok();
            let is_json = format.as_ref().is_some_and(|format| format.eq_ignore_ascii_case("JSON"));
            let guessed = || [SchemaType::Avro, SchemaType::Protobuf].into_iter().find(parses).filter(|_| !is_json);
            let schema_type = named.or_else(guessed).unwrap_or(SchemaType::Json);
            let mut references = Vec::new();
            for ReferenceEntry { name, schema } in others {
                let subject = format!("{subject}/{name}");
                // These ids count downwards, so that a statement can count those of the topics' own schemas.
                let unused = (1..=i32::MAX).rev().find(|id| registry.by_id(*id) == Ok(None)).unwrap_or_default();
                registry.import(
                    &subject,
                    unused,
                    &Schema { schema_type, text: text_of(schema_type, schema), references: Vec::new() },
                );
                references.push(Reference { name: name.clone(), subject, version: 1 });
            }
            let schema = Schema { schema_type, text: text_of(schema_type, json), references };
            registry.import(&subject, id.map_or_else(|| registry.register(&subject, &schema), Ok)?, &schema);
        }
        Ok(())
    }

    /// Checks the partitions, the replicas and the latest schemas.
    pub fn check(&self, cluster: &Cluster) -> Result<(), Fault> {
        let name = &self.name;
        let topic = cluster.topics.get(name).ok_or_else(|| Fault::Mismatch(format!("The topic '{name}' does not exist.")))?;
        same("count of partitions", name, self.partitions.map(u32::from), topic.partitions.unwrap_or(1))?;
        same("count of replicas", name, self.replicas, topic.replicas.unwrap_or(1))?;
        for (part, json) in [(Part::Key, &self.key_schema), (Part::Value, &self.value_schema)] {
            let (Some(json), subject) = (json, part.subject(name)) else { continue };
            let Ok(Some((_, Schema { schema_type, text, .. }))) = cluster.registry.by_subject(&subject, None) else {
                return Err(Fault::Mismatch(format!("The subject '{subject}' has no schema.")));
            };
            // A schema with references does not parse alone, so its text must be equal.
            let comparable = |text: String| normalized(schema_type, &text).unwrap_or(text);
            same("schema", &subject, Some(comparable(text_of(schema_type, json))), comparable(text))?;
        }
        Ok(())
    }
}

/// A Protobuf schema is a string. The other schemas are JSON, which may be in a string too.
fn text_of(schema_type: SchemaType, json: &RawValue) -> String {
    let is_text = |text: &String| schema_type == SchemaType::Protobuf || text.trim_start().starts_with(['{', '[', '"']);
    serde_json::from_str(json.get()).ok().filter(is_text).unwrap_or_else(|| json.get().to_owned())
}

fn normalized(schema_type: SchemaType, text: &str) -> Result<String, Error> {
    Ok(Parsed::parse(schema_type, text, &[], &mut Budget::of(PARSE_STEPS_MAX))?.normalized())
}
