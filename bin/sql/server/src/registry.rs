//! [`SchemaRegistry`]: the formats' view of a schema registry with Confluent's REST API.
//!
//! A schema that a user chooses is read with that user's rights ([`SchemaRegistry::for_user`]). The user's password goes only where
//! the server's SASL password goes. Any other registry gets the server's login, and the user needs Read on the subject's topic.

use crate::settings::{REGISTRY_URL, Settings};
use crate::threads::lock;
use crate::user::User;
use ottla_client::{RegistryClient, RegistryFailure, Security};
use ottla_core::security::Operation;
use ottla_service::registry::{connect, topic_of};
use ottla_sql_formats::{Error, Reference, Registry, Schema, SchemaType};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

/// A client for one request or one query. It remembers answers, so it must not outlive a deleted subject for long.
pub struct SchemaRegistry {
    settings: Arc<Settings>,
    /// `None` for the server's own rights.
    user: Option<Arc<User>>,
    /// The last schema that this client has registered under each subject.
    registered: Mutex<BTreeMap<String, (Value, i32)>>,
    /// The schemas that it has read last, or that the user may not read. `PRINT` asks for them with each record.
    recent: Mutex<Vec<(i32, Result<Schema, Error>)>>,
}

/// Schemas that a client remembers by their ids.
const RECENT_MAX: usize = 8;

impl SchemaRegistry {
    pub fn new(settings: &Arc<Settings>) -> Arc<SchemaRegistry> {
        SchemaRegistry::of(settings, None)
    }

    /// A client that reads only the schemas that this user may read.
    pub fn for_user(self: &Arc<Self>, user: &Arc<User>) -> Arc<SchemaRegistry> {
        if user.name.is_none() { self.clone() } else { SchemaRegistry::of(&self.settings, Some(user.clone())) }
    }

    fn of(settings: &Arc<Settings>, user: Option<Arc<User>>) -> Arc<SchemaRegistry> {
        Arc::new(SchemaRegistry { settings: settings.clone(), user, registered: Mutex::default(), recent: Mutex::default() })
    }

    /// `None` if the settings name no registry. The server's SASL password goes only to the hosts of its brokers.
    pub fn connect(settings: &Settings) -> Result<Option<RegistryClient>, String> {
        SchemaRegistry::connect_as(settings, &settings.client.security)
    }

    fn connect_as(settings: &Settings, security: &Security) -> Result<Option<RegistryClient>, String> {
        connect(settings, &settings.client, security, REGISTRY_URL)
    }

    /// Whether the server logs in at the registry with its SASL password. The registry then knows the cluster's users.
    fn takes_sasl_users(&self) -> bool {
        let has_login = |security| {
            SchemaRegistry::connect_as(&self.settings, security)
                .is_ok_and(|client| client.is_some_and(|client| client.has_login()))
        };
        let nobody = Security::default();
        has_login(&self.settings.client.security) && !has_login(&nobody)
    }

    /// The user, if the registry does not check that user's rights itself.
    fn unchecked_user(&self) -> Option<&Arc<User>> {
        self.user.as_ref().filter(|_| !self.takes_sasl_users())
    }

    /// Fails unless the user may read the topic of one of these subjects.
    fn require_one(user: &User, subjects: &[String], what: &str) -> Result<(), Error> {
        let topics = subjects.iter().map(|name| topic_of(name));
        let allowed = user.allowed(Operation::Read, &Vec::from_iter(topics));
        if allowed.map_err(|failure| Error::Unavailable(failure.to_string()))?.is_empty() {
            let name = user.name.as_deref().unwrap_or_default();
            return Err(Error::Invalid(format!(
                "To read {what}, user {name} needs an ACL for Read on the topic of its subject."
            )));
        }
        Ok(())
    }

    fn read(&self, id: i32) -> Result<Option<Schema>, Error> {
        let Some(answer) = self.send("GET", &["schemas", "ids", &id.to_string()], Value::Null)? else { return Ok(None) };
        if let Some(user) = self.unchecked_user()
            && self.subjects_of(id)?.is_empty()
        {
            SchemaRegistry::require_one(user, &[], &format!("the schema {id}"))?;
        }
        of_json(&answer).ok_or_else(unreadable).map(Some)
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
        let Some(answer) = answer else { return Ok(Vec::new()) };
        let subjects: Vec<String> = serde_json::from_value(answer).unwrap_or_default();
        if let Some(user) = self.unchecked_user() {
            SchemaRegistry::require_one(user, &subjects, &format!("the schema {id}"))?;
        }
        Ok(subjects)
    }

    /// `None` if the registry lacks the subject or the schema.
    fn send(&self, method: &str, path: &[&str], body: Value) -> Result<Option<Value>, Error> {
        // A wrong setting must not make a running query skip good records, so it counts as an outage.
        let missing = || Error::Unavailable(not_configured());
        let user = self.user.as_ref().filter(|_| self.takes_sasl_users());
        let security = user.map_or(&self.settings.client.security, |user| user.security());
        let client = SchemaRegistry::connect_as(&self.settings, security).map_err(Error::Unavailable)?.ok_or_else(missing)?;
        match client.send(method, path, &[], body) {
            Ok(answer) => Ok(Some(answer)),
            Err(RegistryFailure { code: 40401..=40499, .. }) => Ok(None),
            Err(RegistryFailure { status: Some(409 | 422), message, .. }) => Err(Error::Invalid(message)),
            Err(RegistryFailure { status: Some(403), message, .. }) if user.is_some() => Err(Error::Invalid(message)),
            Err(failure) => Err(Error::Unavailable(failure.message)),
        }
    }
}

impl Registry for SchemaRegistry {
    fn by_id(&self, id: i32) -> Result<Option<Schema>, Error> {
        if let Some((_, schema)) = lock(&self.recent).iter().find(|(known, _)| *known == id) {
            return schema.clone().map(Some);
        }
        let schema = match self.read(id) {
            Ok(Some(schema)) => Ok(schema),
            Err(refusal @ Error::Invalid(_)) if self.user.is_some() => Err(refusal),
            other => return other,
        };
        let mut recent = lock(&self.recent);
        recent.insert(0, (id, schema.clone()));
        recent.truncate(RECENT_MAX);
        schema.map(Some)
    }

    fn by_subject(&self, subject: &str, version: Option<i32>) -> Result<Option<(i32, Schema)>, Error> {
        // A version belongs to a reference in a schema that the user may read.
        if let Some(user) = self.unchecked_user().filter(|_| version.is_none()) {
            SchemaRegistry::require_one(user, &[subject.to_owned()], &format!("the schema of {subject}"))?;
        }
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
