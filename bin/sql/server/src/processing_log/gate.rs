//! [`Gated`]: lets a query see only those entries of the processing log whose topics its user may read. An entry is whole only
//! if that user may also see its query.

use super::entry::{NEEDS, OWNER, TOPICS, left_out};
use super::short::{self, SHORT};
use crate::queries::Deployed;
use crate::registry::SchemaRegistry;
use crate::service::Service;
use crate::statements::Session;
use crate::threads::lock;
use ottla_core::api::rights::Right;
use ottla_core::security::Operation;
use ottla_sql_formats::{Error, Gate, Registry, Schema};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

/// An answer about a right counts for so long.
const ANSWER_AGE: Duration = Duration::from_secs(2);

/// Tells on which of these topics the reader has a right now.
type Rights = Box<dyn Fn(Operation, &[&str]) -> Result<BTreeSet<String>, String> + Send + Sync>;

/// The surroundings of a query's formats: the schema registry, and the gate of the log's topic.
pub struct Gated {
    registry: Arc<dyn Registry>,
    gate: Arc<LogGate>,
}

struct LogGate {
    service: Arc<Service>,
    reader: Option<String>,
    rights: Rights,
    /// The recent answers, and the time of the first of them.
    answers: Mutex<(BTreeMap<Right, bool>, Instant)>,
}

impl Gated {
    /// For a push query or `PRINT`.
    pub fn for_user(session: &Session) -> Arc<Gated> {
        let user = session.user.clone();
        let rights = move |operation, topics: &[&str]| user.allowed(operation, topics).map_err(|failure| failure.to_string());
        Gated::new(&session.service, session.registry.clone(), session.user.name.clone(), Box::new(rights))
    }

    /// For a persistent query.
    pub fn for_author(service: &Arc<Service>, deployed: &Deployed) -> Arc<Gated> {
        let (own, author, deployed) = (service.clone(), deployed.deployment.author.clone(), deployed.clone());
        let claim = crate::queries::Rights::claim(&own, &deployed);
        let rights = move |operation, topics: &[&str]| own.queries.rights.allowed(claim.as_ref(), operation, topics);
        Gated::new(service, SchemaRegistry::new(&service.settings), author, Box::new(rights))
    }

    fn new(service: &Arc<Service>, registry: Arc<dyn Registry>, reader: Option<String>, rights: Rights) -> Arc<Gated> {
        let answers = Mutex::new((BTreeMap::new(), Instant::now()));
        Arc::new(Gated { registry, gate: Arc::new(LogGate { service: service.clone(), reader, rights, answers }) })
    }
}

impl Registry for Gated {
    fn by_id(&self, id: i32) -> Result<Option<Schema>, Error> {
        self.registry.by_id(id)
    }

    fn by_subject(&self, subject: &str, version: Option<i32>) -> Result<Option<(i32, Schema)>, Error> {
        self.registry.by_subject(subject, version)
    }

    fn register(&self, subject: &str, schema: &Schema) -> Result<i32, Error> {
        self.registry.register(subject, schema)
    }

    fn gate(&self, topic: &str) -> Option<Arc<dyn Gate>> {
        (topic == self.gate.service.processing_log.topic).then(|| self.gate.clone() as Arc<dyn Gate>)
    }
}

impl Gate for LogGate {
    fn open(&self, value: &[u8]) -> Result<Option<Vec<u8>>, Error> {
        let Some(json) = self.service.processing_log.seal.open(value) else {
            return Ok(Some(left_out("processing", 1, "A server with another secret wrote it.", &[]).to_string().into_bytes()));
        };
        let mut entry: Value = serde_json::from_slice(&json).unwrap_or_default();
        if !self.may(Operation::Read, &entry[NEEDS])? {
            return Ok(None);
        }
        let is_owner = entry.get(OWNER).is_some_and(|owner| owner.as_str() == self.reader.as_deref());
        if !is_owner && !self.may(Operation::Describe, &entry[TOPICS])? {
            return Ok(short::form(&entry).map(|short| short.to_string().into_bytes()));
        }
        if let Some(members) = entry.as_object_mut() {
            members.retain(|name, _| ![NEEDS, OWNER, TOPICS, SHORT].contains(&name.as_str()));
        }
        Ok(Some(entry.to_string().into_bytes()))
    }
}

impl LogGate {
    /// Whether `topics` is a list of topics, on all of which the reader has this right.
    fn may(&self, operation: Operation, topics: &Value) -> Result<bool, Error> {
        let topics = topics.as_array().and_then(|topics| topics.iter().map(Value::as_str).collect::<Option<Vec<_>>>());
        let Some(topics) = topics else { return Ok(false) };
        let right = |topic: &&str| (operation, (*topic).to_owned());
        let (answers, since) = &mut *lock(&self.answers);
        if since.elapsed() > ANSWER_AGE {
            (*answers, *since) = (BTreeMap::new(), Instant::now());
        }
        if topics.iter().any(|topic| !answers.contains_key(&right(topic))) {
            let allowed = (self.rights)(operation, &topics).map_err(Error::Unavailable)?;
            answers.extend(topics.iter().map(|topic| (right(topic), allowed.contains(*topic))));
        }
        Ok(topics.iter().all(|topic| answers[&right(topic)]))
    }
}
