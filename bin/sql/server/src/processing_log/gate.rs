//! [`Gated`]: lets a query see only those entries of the processing log whose topics its user may read.

use super::entry::{NEEDS, left_out};
use crate::queries::Deployed;
use crate::registry::SchemaRegistry;
use crate::service::Service;
use crate::statements::Session;
use crate::threads::lock;
use ottla_core::security::Operation;
use ottla_sql_formats::{Error, Gate, Registry, Schema};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

/// An answer about a right counts for so long.
const ANSWER_AGE: Duration = Duration::from_secs(2);

/// Tells which of these topics the reader may read now.
type Rights = Box<dyn Fn(&[&str]) -> Result<BTreeSet<String>, String> + Send + Sync>;

/// The surroundings of a query's formats: the schema registry, and the gate of the log's topic.
pub struct Gated {
    registry: Arc<dyn Registry>,
    gate: Arc<LogGate>,
}

struct LogGate {
    service: Arc<Service>,
    rights: Rights,
    /// The recent answers by topic, and the time of the first of them.
    answers: Mutex<(BTreeMap<String, bool>, Instant)>,
}

impl Gated {
    /// For a push query or `PRINT`.
    pub fn for_user(session: &Session) -> Arc<Gated> {
        let user = session.user.clone();
        let rights = move |topics: &[&str]| user.allowed(Operation::Read, topics).map_err(|failure| failure.to_string());
        Gated::new(&session.service, session.registry.clone(), Box::new(rights))
    }

    /// For a persistent query.
    pub fn for_author(service: &Arc<Service>, deployed: &Deployed) -> Arc<Gated> {
        let (own, deployed) = (service.clone(), deployed.clone());
        let rights = move |topics: &[&str]| own.queries.rights.readable(&own, &deployed, topics);
        Gated::new(service, SchemaRegistry::new(&service.settings), Box::new(rights))
    }

    fn new(service: &Arc<Service>, registry: Arc<dyn Registry>, rights: Rights) -> Arc<Gated> {
        let answers = Mutex::new((BTreeMap::new(), Instant::now()));
        Arc::new(Gated { registry, gate: Arc::new(LogGate { service: service.clone(), rights, answers }) })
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
        let entry: Value = serde_json::from_slice(&json).unwrap_or_default();
        let needs = entry[NEEDS].as_array().and_then(|topics| topics.iter().map(Value::as_str).collect::<Option<Vec<_>>>());
        let Some(needs) = needs else { return Ok(None) };
        Ok(self.may_read(&needs).map_err(Error::Unavailable)?.then_some(json))
    }
}

impl LogGate {
    fn may_read(&self, topics: &[&str]) -> Result<bool, String> {
        let (answers, since) = &mut *lock(&self.answers);
        if since.elapsed() > ANSWER_AGE {
            (*answers, *since) = (BTreeMap::new(), Instant::now());
        }
        if topics.iter().any(|topic| !answers.contains_key(*topic)) {
            let allowed = (self.rights)(topics)?;
            answers.extend(topics.iter().map(|topic| ((*topic).to_owned(), allowed.contains(*topic))));
        }
        Ok(topics.iter().all(|topic| answers[*topic]))
    }
}
