//! [`Sandbox`]: a catalog and its queries, over topics and schemas in memory.
//!
//! The records of all topics are in one log, so each query meets them in the order in which they were written.

use crate::fault::Fault;
use crate::limits::LOG_BYTES_MAX;
use crate::running::{Options, Running, Stored};
use ottla_sql_engine::properties;
use ottla_sql_engine::{Catalog, Change, Facts, Failure, PersistentQuery, Planned, Properties, Source, TopicFacts};
use ottla_sql_formats::{MemoryRegistry, Registry};
use ottla_sql_language::Error;
use ottla_sql_language::ast::{Assertion, CreateSource, Statement, StatementKind};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The partitions of a source's topic that the test does not describe, as in ksqlDB's runner.
const SOURCE_PARTITIONS: u32 = 4;

/// A topic, without its records.
#[derive(Default)]
pub struct Topic {
    /// `None` means 1, unless a statement says otherwise.
    pub partitions: Option<u32>,
    /// `None` means 1.
    pub replicas: Option<u16>,
    /// The stream or table whose formats its records have.
    pub source: Option<Arc<Source>>,
    /// The places of its records in the log.
    pub places: Vec<usize>,
    /// So many records have met an `ASSERT`.
    pub asserted: usize,
}

/// The stand-in for brokers and a registry.
#[derive(Default)]
pub struct Cluster {
    pub topics: BTreeMap<String, Topic>,
    pub registry: Arc<MemoryRegistry>,
    pub log: Vec<Stored>,
    log_bytes: usize,
}

impl Cluster {
    /// Gives the record its offset, and stores it.
    pub fn append(&mut self, mut record: Stored) -> Result<(), Fault> {
        self.log_bytes += record.bytes();
        if self.log_bytes > LOG_BYTES_MAX {
            return Err(Fault::Unusable(format!("The records of the test take more than {} MiB.", LOG_BYTES_MAX >> 20)));
        }
        let places = &mut self.topics.entry(record.topic.clone()).or_default().places;
        record.offset = places.len() as i64;
        places.push(self.log.len());
        self.log.push(record);
        Ok(())
    }

    /// The stream or table of a topic.
    pub fn source_of(&self, topic: &str) -> Result<&Arc<Source>, Fault> {
        self.topics.get(topic).and_then(|topic| topic.source.as_ref()).ok_or_else(|| {
            let known: Vec<&str> = self.topics.keys().map(String::as_str).collect();
            Fault::Unusable(format!("No stream or table has the topic '{topic}'. The test has the topics {known:?}."))
        })
    }

    /// The topic of a `CREATE STREAM` or `CREATE TABLE` exists without further words.
    fn provide_topic(&mut self, create: &CreateSource) {
        let property =
            |name: &str| create.properties.iter().find(|known| known.name.eq_ignore_ascii_case(name)).map(|found| &found.value);
        let Some(name) = property("KAFKA_TOPIC").and_then(|name| name.as_str()) else { return };
        let partitions = property("PARTITIONS").and_then(|count| count.to_string().parse().ok());
        if let Some(topic) = self.topics.get_mut(name) {
            topic.partitions = topic.partitions.or(partitions);
        } else if partitions.is_none() {
            let replicas = property("REPLICAS").and_then(|count| count.to_string().parse().ok());
            self.topics.insert(name.to_owned(), Topic { partitions: Some(SOURCE_PARTITIONS), replicas, ..Topic::default() });
        }
    }

    fn apply(&mut self, change: &Change) -> Result<(), Fault> {
        for new in &change.create_topics {
            self.topics
                .insert(new.name.clone(), Topic { partitions: Some(new.partitions), replicas: new.replicas, ..Topic::default() });
        }
        for new in &change.register_schemas {
            self.registry.register(&new.subject, &new.schema).map_err(|error| Fault::Unusable(error.to_string()))?;
        }
        for place in change.delete_topics.iter().filter_map(|name| self.topics.remove(name)).flat_map(|topic| topic.places) {
            self.log[place] = Stored::default();
        }
        change.delete_subjects.iter().for_each(|subject| self.registry.delete(subject));
        Ok(())
    }
}

impl Facts for Cluster {
    fn topic(&mut self, name: &str) -> Result<Option<TopicFacts>, String> {
        let topic = self.topics.get(name);
        Ok(topic.map(|topic| TopicFacts { partitions: topic.partitions.unwrap_or(1), replicas: topic.replicas.unwrap_or(1) }))
    }

    fn registry(&self) -> &dyn Registry {
        &*self.registry
    }
}

/// All that one test changes.
pub struct Sandbox {
    pub catalog: Catalog,
    pub cluster: Cluster,
    pub properties: Properties,
    /// The first skipped record or failed expression, which often explains a wrong result.
    warning: Option<String>,
    queries: Vec<Running>,
    options: Options,
}

impl Sandbox {
    /// A sandbox without topics.
    pub fn new(options: Options) -> Sandbox {
        let (catalog, cluster, properties) = Default::default();
        Sandbox { catalog, cluster, properties, warning: None, queries: Vec::new(), options }
    }

    /// Executes a statement. Queries read nothing before [`Sandbox::run_queries`].
    pub fn execute(&mut self, statement: &Statement) -> Result<(), Fault> {
        if let StatementKind::Set { name, value } = &statement.kind {
            // A test has no server, and so nothing to refuse there.
            if !properties::is_of_server(name) {
                properties::set(&mut self.properties, name, value).map_err(|why| name.error(why + "."))?;
            }
        } else if let StatementKind::Unset(name) = &statement.kind {
            properties::unset(&mut self.properties, name);
        } else if !matches!(statement.kind, StatementKind::Define { .. } | StatementKind::Undefine(_)) {
            return self.plan_and_apply(statement);
        }
        Ok(())
    }

    fn plan_and_apply(&mut self, statement: &Statement) -> Result<(), Fault> {
        if let StatementKind::CreateSource(create) = &statement.kind {
            self.cluster.provide_topic(create);
        }
        if let Some(reason) = misplaced(&statement.kind) {
            return Err(Error::at(statement.position, reason).into());
        }
        match self
            .catalog
            .plan(statement, &self.properties, &mut self.cluster)
            .map_err(|error| error.or_at(statement.position))?
        {
            Planned::Change(change) => self.apply(&change),
            Planned::Insert(insert) => {
                let registry: Arc<dyn Registry> = self.cluster.registry.clone();
                let record =
                    insert.record(self.options.now_ms, &registry).map_err(|reason| Error::at(statement.position, reason))?;
                let (topic, timestamp) = (insert.source.topic.clone(), record.timestamp);
                self.cluster.append(Stored { topic, timestamp, key: record.key, value: record.value, ..Stored::default() })
            }
            Planned::Nothing(_) | Planned::Explain(_) => Ok(()),
            Planned::Other if matches!(statement.kind, StatementKind::Connector(_)) => {
                let error = Error::at(statement.position, "A test has no connectors.");
                Err(error.with_hint("Remove the statement, and give the test the connector's records.").unsupported().into())
            }
            Planned::Push(_) | Planned::Pull(_) | Planned::Other => {
                let error = Error::at(statement.position, "A test can't run this statement.");
                Err(error
                    .with_hint("Use CREATE, INSERT, ALTER, DROP, PAUSE, RESUME, TERMINATE, SET or DEFINE.")
                    .unsupported()
                    .into())
            }
        }
    }

    fn apply(&mut self, change: &Change) -> Result<(), Fault> {
        self.cluster.apply(change)?;
        let applied = self.catalog.apply(&change.command)?;
        for source in self.catalog.sources() {
            let known = &mut self.cluster.topics.entry(source.topic.clone()).or_default().source;
            if known.as_ref().is_none_or(|known| known.name == source.name || self.catalog.source(&known.name).is_none()) {
                *known = Some(source.clone());
            }
        }
        self.queries.retain(|running| self.catalog.query(&running.definition.id).is_some());
        applied.started.map_or(Ok(()), |definition| self.start(&definition).map_err(|failure| stopped(&definition, failure)))
    }

    fn start(&mut self, definition: &Arc<PersistentQuery>) -> Result<(), Failure> {
        if let Some(replaced) = self.queries.iter_mut().find(|running| running.definition.id == definition.id) {
            replaced.definition = definition.clone();
            return replaced.restart();
        }
        let start = if is_set(&self.properties, "auto.offset.reset", "earliest") { 0 } else { self.cluster.log.len() };
        self.queries.push(Running::start(definition.clone(), start, self.cluster.registry.clone(), self.options)?);
        Ok(())
    }

    /// Lets each query, oldest first, read all records that are there at its turn. Says whether one of them wrote a record.
    pub fn run_queries(&mut self) -> Result<bool, Fault> {
        let before = self.cluster.log.len();
        for running in &mut self.queries {
            let Some(query) = self.catalog.query(&running.definition.id).filter(|query| !query.is_paused) else { continue };
            let stops = is_set(&query.properties, "ottla.bad.records", "stop")
                || is_set(&query.properties, "ksql.fail.on.deserialization.error", "true");
            let sink = query.plan.sink.as_ref().map_or("", |sink| &sink.topic);
            for place in running.next..self.cluster.log.len() {
                let warning = match running.process(&self.cluster.log[place]) {
                    Ok(results) => {
                        results
                            .records
                            .into_iter()
                            .try_for_each(|record| self.cluster.append(Stored { topic: sink.to_owned(), ..record }))?;
                        results.warnings.into_iter().next()
                    }
                    Err(Failure::BadRecord(reason)) if !stops => Some(format!("The record was skipped. {reason}")),
                    Err(failure) => return Err(stopped(query, failure)),
                };
                if let (None, Some(warning)) = (&self.warning, warning) {
                    let Stored { topic, offset, .. } = &self.cluster.log[place];
                    self.warning = Some(format!("Warning of {} at record {} of '{topic}': {warning}", query.id, offset + 1));
                }
            }
        }
        Ok(self.cluster.log.len() > before)
    }

    /// A wrong result, with the first warning.
    pub fn mismatch(&self, reason: String) -> Fault {
        Fault::Mismatch(self.warning.iter().fold(reason, |reason, warning| reason + "\n" + warning))
    }
}

/// A server refuses these statements too, so they are mistakes and no missing features.
fn misplaced(kind: &StatementKind) -> Option<&'static str> {
    if matches!(kind, StatementKind::Assert(Assertion::Values(_) | Assertion::Tombstone(_) | Assertion::Source(_))) {
        return Some("This ASSERT belongs in a file with --@test: lines.");
    }
    matches!(kind, StatementKind::RunScript(_)).then_some("RUN SCRIPT is a command of the shell. Put the statements here.")
}

fn is_set(properties: &Properties, name: &str, wanted: &str) -> bool {
    properties
        .iter()
        .any(|(known, value)| known.trim_start_matches("ksql.streams.") == name && value.eq_ignore_ascii_case(wanted))
}

fn stopped(query: &PersistentQuery, failure: Failure) -> Fault {
    match failure {
        Failure::BadRecord(reason) | Failure::Fatal(reason) => {
            Fault::Stopped(format!("The query {} stopped. {reason}", query.id))
        }
        Failure::Unavailable(reason) => Fault::Unusable(reason),
        Failure::State(error) => Fault::Unusable(error.0),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_script_sets_properties_as_on_a_server() {
        let mut sandbox = Sandbox::new(Options { now_ms: 0, rebuilds_state: false });
        let mut set = |name: &str, value: &str| {
            let statement = ottla_sql_language::parse_statement(&format!("SET '{name}'='{value}';")).unwrap();
            sandbox.execute(&statement).is_ok()
        };
        assert!(set("ksql.create.or.replace.enabled", "true") && set("ksql.service.id", "a"));
        assert!(!set("ksql.cast.strings.preserve.nulls", "false") && !set("auto.ofset.reset", "latest"));
        assert!(set("ksql.streams.consumer.auto.offset.reset", "Latest"));
        assert_eq!(sandbox.properties, [("auto.offset.reset".to_owned(), "latest".to_owned())].into());
    }
}
