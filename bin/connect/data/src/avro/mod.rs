//! Confluent's `AvroConverter`. A record is a zero, the id of its schema in four bytes, and Avro's binary encoding.
//!
//! The crate `apache-avro` is not used: it keeps maps in a random order, refuses the namespaces with hyphens that connectors make,
//! and would build a second tree for each record.

mod decode;
mod encode;
mod export;
mod import;
mod registry;

pub use registry::{REGISTRY_URL, RegistryError, RegistryRequest};

use crate::cache::Cache;
use crate::limits::{AVRO_REFERENCES_MAX, AVRO_SCHEMA_BYTES_MAX};
use crate::{ConvertError, Data, DataError, Part, Schema, Settings, Value, json};
use import::Node;
use registry::{Purpose, Registry, escaped};

/// The namespace of the types that Confluent's converter makes up.
const NAMESPACE: &str = "io.confluent.connect.avro";

const STRATEGIES: [&str; 3] = [
    "io.confluent.kafka.serializers.subject.TopicNameStrategy",
    "io.confluent.kafka.serializers.subject.RecordNameStrategy",
    "io.confluent.kafka.serializers.subject.TopicRecordNameStrategy",
];

#[derive(Clone, Copy, PartialEq)]
enum Strategy {
    Topic,
    Record,
    TopicAndRecord,
}

#[derive(Clone)]
pub struct AvroConverter {
    registry: Registry,
    part: Part,
    strategy: Strategy,
    registers: bool,
    normalizes: bool,
    has_meta_data: bool,
    replaces_null: bool,
    /// By Connect's schema and topic.
    ids: Cache<u32>,
    /// By id.
    schemas: Cache<Result<Node, DataError>>,
    download: Option<Download>,
}

/// A schema whose references are being fetched, one after the other.
#[derive(Clone)]
struct Download {
    id: u32,
    /// The path of the schema, and then those of its references.
    paths: Vec<String>,
    /// The answers for the first paths.
    texts: Vec<String>,
}

impl AvroConverter {
    pub fn read(settings: &mut Settings, part: Part) -> AvroConverter {
        settings.java_only(&["schemas.cache.config", "max.schemas.per.subject"]);
        for name in ["use.latest.version", "enhanced.avro.schema.support", "scrub.invalid.names"] {
            settings.only(name, "false");
        }
        let strategy = settings.class(&format!("{}.subject.name.strategy", part.name()), &STRATEGIES);
        AvroConverter {
            registry: Registry::read(settings),
            part,
            strategy: [Strategy::Topic, Strategy::Record, Strategy::TopicAndRecord][strategy.unwrap_or(0)],
            registers: settings.boolean("auto.register.schemas", true),
            normalizes: settings.boolean("normalize.schemas", false),
            has_meta_data: settings.boolean("connect.meta.data", true),
            replaces_null: !settings.boolean("ignore.default.for.nullables", true),
            ids: Cache::default(),
            schemas: Cache::default(),
            download: None,
        }
    }

    pub fn encode(&self, topic: &str, data: &Data) -> Result<Vec<u8>, ConvertError> {
        let schema =
            data.schema.as_ref().ok_or_else(|| DataError::new("it has no schema, which Avro needs; use the JsonConverter"))?;
        let key = [schema.json(), topic.as_bytes()].concat();
        let Some(id) = self.ids.get(&key) else {
            let subject = self.subject(topic, schema)?;
            let action = if self.registers { "/versions" } else { "" };
            let path = format!("/subjects/{}{action}?normalize={}", escaped(&subject), self.normalizes);
            let body = object(vec![("schema", export::export(schema, self.has_meta_data)?.into())]);
            return Err(self.registry.request(&path, json::text(&body), Purpose::Id { key, subject }));
        };
        let mut out = Vec::with_capacity(256);
        out.push(0);
        out.extend(id.to_be_bytes());
        encode::encode(&mut out, schema, &data.value, self.replaces_null)?;
        Ok(out)
    }

    fn subject(&self, topic: &str, schema: &Schema) -> Result<String, DataError> {
        match (self.strategy, schema.name().filter(|_| !schema.fields().is_empty())) {
            (Strategy::Topic, _) => Ok(format!("{topic}-{}", self.part.name())),
            (Strategy::Record, Some(name)) => Ok(name.to_owned()),
            (Strategy::TopicAndRecord, Some(name)) => Ok(format!("{topic}-{name}")),
            (_, None) => Err(DataError::new("it is no struct with a name, so its subject needs the TopicNameStrategy")),
        }
    }

    pub fn decode(&self, bytes: &[u8]) -> Result<Data, ConvertError> {
        let Some(([0, id @ ..], payload)) = bytes.split_first_chunk::<5>() else {
            return Err(
                DataError::new("it does not start with the id of an Avro schema; use the converter for its format").into()
            );
        };
        match self.schemas.get(id) {
            Some(Ok(node)) => Ok(Data::new(&node.schema, decode::decode(node, payload)?)),
            Some(Err(error)) => Err(error.clone().into()),
            None if id[0] >= 0x80 => Err(DataError::new("the id of its schema is negative").into()),
            None => {
                let id = u32::from_be_bytes(*id);
                let download = self.download.clone().filter(|download| download.id == id);
                let download = download.unwrap_or(Download { id, paths: vec![format!("/schemas/ids/{id}")], texts: Vec::new() });
                let path = download.paths[download.texts.len()].clone();
                Err(self.registry.request(&path, String::new(), Purpose::Schema(download)))
            }
        }
    }

    pub fn answer(&mut self, request: &RegistryRequest, status: u16, body: &[u8]) -> Result<(), RegistryError> {
        let answer = request.answer(status, body)?;
        match &request.purpose {
            Purpose::Id { key, .. } => {
                let id = answer.get("id").and_then(Value::as_i64).and_then(|id| id.try_into().ok());
                self.ids.insert(key, id.ok_or_else(registry::no_registry)?, key.len());
            }
            Purpose::Schema(download) => {
                let download = download.clone().with(&answer).ok_or_else(registry::no_registry)?;
                self.download = None;
                match download.result(&answer).transpose() {
                    None => self.download = Some(download),
                    Some(node) => {
                        let bytes = node.as_ref().map_or(0, |(_, bytes)| *bytes);
                        let node = node.map_err(|error| DataError(format!("schema {} can't be used: {error}", download.id)));
                        self.schemas.insert(&download.id.to_be_bytes(), node.map(|(node, _)| node), bytes);
                    }
                }
            }
        }
        Ok(())
    }
}

impl Download {
    fn with(mut self, answer: &Value) -> Option<Download> {
        self.texts.push(answer.get_str("schema")?.to_owned());
        for reference in answer.get("references").map_or(&[][..], Value::items) {
            let (subject, version) = (reference.get_str("subject")?, reference.get("version")?.as_i64()?);
            let path = format!("/subjects/{}/versions/{version}?deleted=true", escaped(subject));
            if self.paths.len() <= AVRO_REFERENCES_MAX + 1 && !self.paths.contains(&path) {
                self.paths.push(path);
            }
        }
        Some(self)
    }

    /// The schema and its size, once all texts are there.
    fn result(&self, answer: &Value) -> Result<Option<(Node, usize)>, DataError> {
        if answer.get_str("schemaType").is_some_and(|format| format != "AVRO") {
            return Err(DataError::new("it is not an Avro schema"));
        }
        if self.paths.len() > AVRO_REFERENCES_MAX + 1 {
            return Err(DataError(format!("it refers to more than {AVRO_REFERENCES_MAX} schemas")));
        }
        if self.texts.iter().map(String::len).sum::<usize>() > AVRO_SCHEMA_BYTES_MAX {
            return Err(import::too_large());
        }
        (self.texts.len() == self.paths.len()).then(|| import::import(&self.texts)).transpose()
    }
}

fn object(members: Vec<(&str, Value)>) -> Value {
    Value::Map(members.into_iter().map(|(name, value)| (name.into(), value)).collect())
}
