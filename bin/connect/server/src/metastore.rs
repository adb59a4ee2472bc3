//! [`Metastore`]: the connectors of a group of workers, from the entries of its command topic.
//!
//! The key of a record is `ottla-connect/` and the version of the form, which is 1. The module `signing` adds to it.
//! The value is a JSON object with one member:
//!
//! ```text
//! {"takeover":  {"term": RANDOM, "url": URL}}
//! {"connector": {"state": STATE, "cluster": ID, "topic_id": ID,
//!                "definition": {"name": NAME, "config": {SETTING: TEXT}, "sealed": SEAL | null,
//!                "author": USER | null, "basis": as for SQL | null, "reads": [TOPIC], "writes": [TOPIC],
//!                "file": PATH | null}}}
//! {"state":     {"name": NAME, "state": "RUNNING" | "PAUSED" | "STOPPED", "cluster": ID, "topic_id": ID}}
//! {"used":      {"name": NAME, "topics": [TOPIC]}}
//! {"unused":    {"name": NAME}}
//! {"deleted":   {"name": NAME}}
//! ```
//!
//! `config` has `[hidden]` for each password. The module `sealing` describes the seal, which has their values.

use crate::loaded::{CLASS, class_of};
use crate::signing::Signatures;
use ottla_connect_data::Config;
use ottla_service::commands;
use ottla_service::rights::Basis;
use ottla_service::settings::Endpoint;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Entry {
    Takeover {
        term: String,
        url: String,
    },
    /// Creates a connector, or replaces its definition.
    Connector {
        state: Target,
        definition: Definition,
        cluster: Option<String>,
        topic_id: Option<String>,
    },
    State {
        name: String,
        state: Target,
        cluster: Option<String>,
        topic_id: Option<String>,
    },
    /// The connector has used these topics, too.
    Used {
        name: String,
        topics: BTreeSet<String>,
    },
    /// Forgets the used topics.
    Unused {
        name: String,
    },
    Deleted {
        name: String,
    },
}

/// The state that a user has asked for.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum Target {
    Running,
    Paused,
    Stopped,
}

/// A connector as a user has sent it.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Definition {
    pub name: String,
    /// With its placeholders, and without its passwords.
    pub config: Config,
    /// The encrypted passwords, if it has any.
    pub sealed: Option<String>,
    /// The user who has set it last, and with whose rights it runs.
    pub author: Option<String>,
    pub basis: Option<Basis>,
    /// The topics that the validation has found.
    pub reads: BTreeSet<String>,
    pub writes: BTreeSet<String>,
    /// The real path of the file that it reads or writes.
    pub file: Option<String>,
}

#[derive(Clone)]
pub struct Stored {
    pub definition: Arc<Definition>,
    pub target: Target,
    pub used: Arc<BTreeSet<String>>,
    /// Whether it has ever used a topic, and so has a position.
    pub has_worked: bool,
    /// It comes from a backup or another cluster, whose workers may still use its database, and nobody has resumed it here.
    pub is_held: bool,
}

#[derive(Clone, Default)]
pub struct Metastore {
    /// The id of the worker's cluster.
    cluster: Option<String>,
    /// The id of the command topic. It changes if the topic is restored alone.
    pub topic_id: String,
    signatures: Signatures,
    offset_end: i64,
    term: String,
    active: Option<Endpoint>,
    pub connectors: BTreeMap<String, Stored>,
    /// The last connector of each free name, with no setting but its class. Its offsets outlive it.
    pub deleted: BTreeMap<String, Stored>,
    /// The author of the last connector of each file. A file outlives its connectors, too.
    pub file_authors: BTreeMap<String, Option<String>>,
}

impl Metastore {
    pub fn new(cluster: Option<String>, topic_id: &str, signatures: Signatures) -> Metastore {
        Metastore { cluster, topic_id: topic_id.to_owned(), signatures, ..Metastore::default() }
    }

    /// An order to run counts only in the cluster and the topic in which it was given.
    fn set_target(&mut self, name: &str, target: Target, cluster: Option<&String>, topic_id: Option<&String>) {
        let Some(stored) = self.connectors.get_mut(name) else { return };
        let is_foreign =
            (cluster.is_some() && cluster != self.cluster.as_ref()) || topic_id.is_some_and(|id| *id != self.topic_id);
        stored.is_held = is_foreign || (stored.is_held && target != Target::Running);
        stored.target = if is_foreign && target == Target::Running { Target::Paused } else { target };
    }
}

impl Definition {
    /// The field `type` of the REST API.
    pub fn kind(&self) -> &'static str {
        class_of(&self.config).map_or("unknown", |class| class.kind())
    }

    pub fn is_sink(&self) -> bool {
        self.kind() == "sink"
    }
}

impl commands::Metastore for Metastore {
    type Entry = Entry;
    const KEY: &str = "ottla-connect/1";

    fn takeover(term: String, url: String) -> Entry {
        Entry::Takeover { term, url }
    }

    fn can_sign(&self) -> bool {
        !self.topic_id.is_empty()
    }

    fn sign(&self, term: &str, number: u64, value: &[u8]) -> String {
        self.signatures.sign(Self::KEY, if number == 0 { &self.term } else { term }, number, value)
    }

    fn verify<'a>(&mut self, offset: i64, key: &'a [u8], value: &[u8]) -> Result<Option<&'a [u8]>, String> {
        // A takeover that has missed the one before it is not valid. Its writer waits for this offset, and then tries again.
        self.offset_end = offset.saturating_add(1);
        let Some(key) = str::from_utf8(key).ok().filter(|key| key.starts_with("ottla-connect/")) else { return Ok(None) };
        Ok(self.signatures.check(&self.term, key, value)?.map(str::as_bytes))
    }

    fn apply(&mut self, offset: i64, entry: Entry) -> Result<(), String> {
        match entry {
            Entry::Takeover { term, url } => (self.term, self.active) = (term, Endpoint::parse(&url).ok()),
            Entry::Connector { state, definition, cluster, topic_id } => {
                self.deleted.remove(&definition.name);
                self.file_authors.extend(definition.file.clone().map(|file| (file, definition.author.clone())));
                let (name, definition) = (definition.name.clone(), Arc::new(definition));
                let old = self.connectors.remove(&name).map(|old| (old.used, old.has_worked, old.is_held));
                let (used, has_worked, is_held) = old.unwrap_or_default();
                self.connectors.insert(name.clone(), Stored { definition, target: state, used, has_worked, is_held });
                self.set_target(&name, state, cluster.as_ref(), topic_id.as_ref());
            }
            Entry::State { name, state, cluster, topic_id } => self.set_target(&name, state, cluster.as_ref(), topic_id.as_ref()),
            Entry::Used { name, topics } => {
                if let Some(stored) = self.connectors.get_mut(&name) {
                    Arc::make_mut(&mut stored.used).extend(topics);
                    stored.has_worked = true;
                }
            }
            Entry::Unused { name } => _ = self.connectors.entry(name).and_modify(|stored| stored.used = Arc::default()),
            Entry::Deleted { name } => {
                if let Some(mut stored) = self.connectors.remove(&name) {
                    let definition = Arc::make_mut(&mut stored.definition);
                    definition.config.retain(|setting, _| setting == CLASS);
                    definition.sealed = None;
                    self.deleted.insert(name, stored);
                }
            }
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
