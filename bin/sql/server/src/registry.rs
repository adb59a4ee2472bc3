//! [`SchemaRegistry`]: the formats' view of a schema registry with Confluent's REST API.

use crate::settings::{REGISTRY_URL, Settings};
use crate::threads::lock;
use crate::user::PATIENCE;
use ottla_client::{RegistryClient, RegistryFailure};
use ottla_sql_formats::{Error, Reference, Registry, Schema, SchemaType};
use ottla_system::configuration::Address;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

/// A client for one request or one query. It remembers answers, so it must not outlive a deleted subject for long.
pub struct SchemaRegistry {
    settings: Arc<Settings>,
    /// The last schema that this client has registered under each subject.
    registered: Mutex<BTreeMap<String, (Value, i32)>>,
    /// The schemas that it has read last. `PRINT` asks for them with each record.
    recent: Mutex<Vec<(i32, Schema)>>,
}

/// Schemas that a client remembers by their ids.
const RECENT_MAX: usize = 8;

impl SchemaRegistry {
    pub fn new(settings: &Arc<Settings>) -> Arc<SchemaRegistry> {
        Arc::new(SchemaRegistry { settings: settings.clone(), registered: Mutex::default(), recent: Mutex::default() })
    }

    /// `None` if the settings name no registry. The server's SASL password goes only to the hosts of its brokers.
    pub fn connect(settings: &Settings) -> Result<Option<RegistryClient>, String> {
        let Some(urls) = settings.client.get(ottla_client::REGISTRY_URL).filter(|urls| !urls.is_empty()) else { return Ok(None) };
        let brokers: Vec<Address> = settings.bootstrap.iter().filter_map(|address| Address::parse(address).ok()).collect();
        let client = RegistryClient::new(urls, REGISTRY_URL, &settings.client, PATIENCE)?;
        Ok(Some(client.with_sasl_user(&settings.client, |url| brokers.iter().any(|broker| url.has_host(&broker.host)))))
    }

    /// Fails if the subject would refuse the schema.
    pub fn check(&self, subject: &str, schema: &Schema) -> Result<(), Error> {
        if matches!(SchemaRegistry::connect(&self.settings), Ok(None)) {
            return Err(Error::Invalid(not_configured()));
        }
        let answer = self.send("POST", &["compatibility", "subjects", subject, "versions"], to_json(schema))?;
        if answer.is_some_and(|answer| answer["is_compatible"] == false) {
            return Err(Error::Invalid(format!(
                "The columns are not compatible with the schema of subject {subject}.\nHint: Choose another KAFKA_TOPIC, or delete the subject."
            )));
        }
        Ok(())
    }

    /// Deletes a subject softly, so that records in other topics with its schemas stay readable.
    pub fn delete(&self, subject: &str) -> Result<(), Error> {
        lock(&self.registered).remove(subject);
        self.send("DELETE", &["subjects", subject], Value::Null).map(drop)
    }

    /// The subjects that have the schema with this id.
    pub fn subjects_of(&self, id: i32) -> Result<Vec<String>, Error> {
        let answer = self.send("GET", &["schemas", "ids", &id.to_string(), "subjects"], Value::Null)?;
        Ok(answer.and_then(|answer| serde_json::from_value(answer).ok()).unwrap_or_default())
    }

    /// `None` if the registry lacks the subject or the schema.
    fn send(&self, method: &str, path: &[&str], body: Value) -> Result<Option<Value>, Error> {
        // A wrong setting must not make a running query skip good records, so it counts as an outage.
        let missing = || Error::Unavailable(not_configured());
        let client = SchemaRegistry::connect(&self.settings).map_err(Error::Unavailable)?.ok_or_else(missing)?;
        match client.send(method, path, &[], body) {
            Ok(answer) => Ok(Some(answer)),
            Err(RegistryFailure { code: 40401..=40499, .. }) => Ok(None),
            Err(RegistryFailure { status: Some(409 | 422), message, .. }) => Err(Error::Invalid(message)),
            Err(failure) => Err(Error::Unavailable(failure.message)),
        }
    }
}

impl Registry for SchemaRegistry {
    fn by_id(&self, id: i32) -> Result<Option<Schema>, Error> {
        if let Some((_, schema)) = lock(&self.recent).iter().find(|(known, _)| *known == id) {
            return Ok(Some(schema.clone()));
        }
        let Some(answer) = self.send("GET", &["schemas", "ids", &id.to_string()], Value::Null)? else { return Ok(None) };
        let schema = of_json(&answer).ok_or_else(unreadable)?;
        let mut recent = lock(&self.recent);
        recent.insert(0, (id, schema.clone()));
        recent.truncate(RECENT_MAX);
        Ok(Some(schema))
    }

    fn by_subject(&self, subject: &str, version: Option<i32>) -> Result<Option<(i32, Schema)>, Error> {
        let version = version.map_or_else(|| "latest".to_owned(), |version| version.to_string());
        let answer = self.send("GET", &["subjects", subject, "versions", &version], Value::Null)?;
        answer.map(|answer| integer(&answer["id"]).zip(of_json(&answer)).ok_or_else(unreadable)).transpose()
    }

    fn register(&self, subject: &str, schema: &Schema) -> Result<i32, Error> {
        let body = to_json(schema);
        if let Some((_, id)) = lock(&self.registered).get(subject).filter(|(known, _)| *known == body) {
            return Ok(*id);
        }
        let answer = self.send("POST", &["subjects", subject, "versions"], body.clone())?;
        let id = answer.and_then(|answer| integer(&answer["id"])).ok_or_else(unreadable)?;
        lock(&self.registered).insert(subject.to_owned(), (body, id));
        Ok(id)
    }
}

fn to_json(schema: &Schema) -> Value {
    let references = schema.references.iter().map(|to| json!({ "name": to.name, "subject": to.subject, "version": to.version }));
    json!({ "schemaType": schema.schema_type.name(), "schema": schema.text, "references": Value::from_iter(references) })
}

fn of_json(answer: &Value) -> Option<Schema> {
    let text = |value: &Value| value.as_str().map(str::to_owned);
    let reference = |to: &Value| {
        Some(Reference { name: text(&to["name"])?, subject: text(&to["subject"])?, version: integer(&to["version"])? })
    };
    Some(Schema {
        schema_type: SchemaType::named(answer["schemaType"].as_str().unwrap_or("AVRO"))?,
        text: text(&answer["schema"])?,
        references: answer["references"].as_array().into_iter().flatten().map(reference).collect::<Option<_>>()?,
    })
}

fn integer(value: &Value) -> Option<i32> {
    value.as_i64()?.try_into().ok()
}

fn not_configured() -> String {
    format!("This format needs a schema registry. Set {REGISTRY_URL} on the server.")
}

fn unreadable() -> Error {
    Error::Unavailable(format!("The answer of the schema registry can't be read. Check {REGISTRY_URL}."))
}
