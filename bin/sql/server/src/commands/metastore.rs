//! [`Metastore`]: the result of applying the entries of the command topic in order. It does no I/O.

use super::{Deployment, Entry};
use crate::queries::Deployed;
use crate::settings::Endpoint;
use ottla_service::commands;
use ottla_sql_engine::{Catalog, Command};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

/// `/status` knows so many of the last statements.
const OUTCOMES_MAX: usize = 1000;

#[derive(Clone, Default)]
pub struct Metastore {
    /// The id of the command topic. It tells this service from an earlier one with the same name.
    pub topic_id: String,
    /// The offset after the last entry.
    pub offset_end: i64,
    /// The term of the last takeover.
    pub term: String,
    pub active: Option<Endpoint>,
    pub catalog: Catalog,
    /// By query id.
    deployments: BTreeMap<String, Arc<Deployment>>,
    /// The users who created or last replaced the queries, by query id.
    pub authors: BTreeMap<String, Option<String>>,
    /// The users who created the streams, tables and types, by the start of the command id, such as ``stream/`ORDERS` ``.
    pub makers: BTreeMap<String, Option<String>>,
    /// The names of the deployments that Flink has accepted.
    pub submitted: BTreeSet<String>,
    /// The runners of terminated queries. A crash may have left their changelogs.
    pub retired: Vec<Arc<str>>,
    pub replayed: BTreeMap<String, i64>,
    pub outcomes: VecDeque<Arc<Outcome>>,
}

/// The result of a statement.
pub struct Outcome {
    pub command_id: String,
    pub user: Option<String>,
    pub message: String,
    pub query_id: Option<String>,
}

impl commands::Metastore for Metastore {
    type Entry = Entry;
    const KEY: &str = "ottla-sql/1";

    fn takeover(term: String, url: String) -> Entry {
        Entry::Takeover { term, url }
    }

    fn apply(&mut self, offset: i64, entry: Entry) -> Result<(), String> {
        match entry {
            Entry::Takeover { term, url } => (self.term, self.active) = (term, Endpoint::parse(&url).ok()),
            Entry::Statement { command, user, deployment } => self.apply_statement(&command, user, deployment)?,
            Entry::Submitted { name } => self.submitted.extend([name]),
            Entry::Replayed { offsets } => self.replayed.extend(offsets),
        }
        self.offset_end = offset.saturating_add(1);
        Ok(())
    }

    fn offset_end(&self) -> i64 {
        self.offset_end
    }

    fn term(&self) -> &str {
        &self.term
    }

    fn active(&self) -> Option<&Endpoint> {
        self.active.as_ref()
    }
}

impl Metastore {
    pub fn new(topic_id: String) -> Metastore {
        Metastore { topic_id, ..Metastore::default() }
    }

    pub fn query(&self, id: &str) -> Option<Deployed> {
        Some(Deployed { query: self.catalog.query(id)?.clone(), deployment: self.deployments.get(id)?.clone() })
    }

    pub fn queries(&self) -> impl Iterator<Item = Deployed> {
        self.deployments.keys().filter_map(|id| self.query(id))
    }

    /// The name of a runner's state in the local store.
    pub fn store_name(&self, runner: &str) -> String {
        format!("{}/{runner}", self.topic_id)
    }

    fn apply_statement(&mut self, command: &Command, user: Option<String>, deployment: Option<Deployment>) -> Result<(), String> {
        let applied = self.catalog.apply(command).map_err(|error| error.to_string())?;
        for query in applied.terminated {
            let Some(deployment) = self.deployments.remove(&query.id) else { continue };
            self.authors.remove(&query.id);
            self.submitted.remove(&deployment.name);
            self.retired.extend(Deployed { query, deployment }.runner().map(Arc::from));
        }
        let query_id = applied.started.map(|query| query.id.clone());
        match applied.entity.rsplit_once('/') {
            Some((definition, "create")) => _ = self.makers.entry(definition.to_owned()).or_insert_with(|| user.clone()),
            Some((definition, "drop")) => _ = self.makers.remove(definition),
            _ => {}
        }
        let deployment = deployment.map(|deployment| Deployment { author: user.clone(), ..deployment });
        self.deployments.extend(query_id.clone().zip(deployment.map(Arc::new)));
        self.authors.extend(query_id.clone().map(|id| (id, user.clone())));
        self.outcomes.push_front(Arc::new(Outcome { command_id: applied.entity, user, message: applied.message, query_id }));
        self.outcomes.truncate(OUTCOMES_MAX);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use commands::Metastore as _;

    /// All later builds must read these records.
    const VERSION_1: [&str; 5] = [
        r#"{"takeover":{"term":"0a","url":"https://[::1]:8088"}}"#,
        concat!(
            r#"{"statement":{"command":{"version":1,"statement":"CREATE STREAM a (n INT) WITH (KAFKA_TOPIC='a', FORMAT='JSON');","#,
            r#""properties":{},"topics":{"a":{"partitions":2,"replicas":1}},"schemas":{}},"user":null,"deployment":null}}"#,
        ),
        concat!(
            r#"{"statement":{"command":{"version":1,"statement":"CREATE STREAM b AS SELECT * FROM a;","properties":{},"#,
            r#""topics":{"B":null,"a":{"partitions":2,"replicas":1}},"schemas":{}},"user":"ann","#,
            r#""deployment":{"name":"q","start_offsets":{"a":[7,0]},"dead_letter_topic":"d"}}}"#,
        ),
        r#"{"submitted":{"name":"q"}}"#,
        r#"{"replayed":{"offsets":{"q/id/0":3}}}"#,
    ];

    #[test]
    fn the_records_of_version_1_keep_their_bytes_and_their_meaning() {
        let mut metastore = Metastore::default();
        for (offset, text) in (0..).zip(VERSION_1) {
            let entry = Metastore::read(b"ottla-sql/1", text.as_bytes()).expect("readable").expect("an entry");
            assert_eq!(serde_json::to_string(&entry).expect("writable"), text);
            metastore.apply(offset, entry).expect(text);
        }
        assert_eq!(Vec::from_iter(metastore.query("CSAS_B_1").expect("it runs").start_offsets().into_values()), [7, 0]);
        assert_eq!(metastore.query("CSAS_B_1").expect("it runs").deployment.author.as_deref(), Some("ann"));
        assert_eq!(Vec::from_iter(metastore.makers.values().map(Option::as_deref)), [None, Some("ann")]);
        assert_eq!((metastore.replayed["q/id/0"], metastore.submitted.contains("q")), (3, true));
        assert_eq!(metastore.active.expect("a takeover").address.host, "::1");
        assert!(Metastore::read(b"ottla-sql/2", b"{}").is_err_and(|why| why.contains("upgrade")));
    }
}
