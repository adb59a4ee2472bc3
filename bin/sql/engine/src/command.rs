//! The stored form of a statement: its text, and all that planning learned from the cluster.
//!
//! A replay plans the text again with the stored answers, so it needs neither brokers nor the registry. Version 1 is this JSON:
//!
//! ```text
//! { "version": 1, "statement": "CREATE …;", "properties": { NAME: VALUE },
//!   "topics":  { TOPIC: null | { "partitions": 4, "replicas": 3 } },
//!   "schemas": { SUBJECT: [[COLUMN, SQL TYPE]] } }
//! ```
//!
//! Version 2 has the same form. A command that reads the built-in stream also has `"built_in": "CREATE SOURCE STREAM …;"`. The module
//! `statement::version` chooses the version.
//!
//! The version also fixes the plan of the statement and the layout of its state. A build that changes either of them must do so
//! only for a higher version. A replay must not refuse a statement that an earlier build has accepted.

use std::collections::BTreeMap;

use ottla_sql_formats::{Encoding, Part, Registry, infer_columns};
use ottla_sql_language::{Column, Error};
use serde::{Deserialize, Serialize};

const VERSION_MAX: u32 = 2;

/// The settings of a session, over the server's defaults.
pub type Properties = BTreeMap<String, String>;

/// Answers the planner's questions about the cluster. The planner only reads.
pub trait Facts {
    /// Describes a topic, if it exists. An error becomes the statement's error.
    fn topic(&mut self, name: &str) -> Result<Option<TopicFacts>, String>;

    /// The schema registry.
    fn registry(&self) -> &dyn Registry;

    /// Whether a command may have version 2. It may not while the cluster can go back to a release that reads only version 1.
    #[doc(hidden)]
    fn allows_version_2(&mut self) -> Result<bool, String> {
        Ok(true)
    }
}

/// The size of a topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TopicFacts {
    /// The number of partitions.
    pub partitions: u32,
    /// The replication factor.
    pub replicas: u16,
}

/// A statement that changes the catalog.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Command {
    /// The version of this form, of the plan and of the state.
    pub version: u32,
    /// The text, with its variables replaced.
    pub statement: String,
    /// The settings under which it ran.
    pub properties: Properties,
    topics: BTreeMap<String, Option<TopicFacts>>,
    schemas: BTreeMap<String, Vec<(String, String)>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) built_in: Option<String>,
}

impl Command {
    /// The stored form.
    pub fn to_bytes(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("all keys are strings")
    }

    /// Reads the stored form.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, Error> {
        serde_json::from_slice(bytes).map_err(|error| Error::new(format!("The stored command is unreadable: {error}.")))
    }
}

/// Gives the planner its facts: from the cluster the first time, and from the command in a replay.
pub(crate) struct Resolver<'a> {
    pub command: Command,
    cluster: Option<&'a mut dyn Facts>,
}

impl<'a> Resolver<'a> {
    pub fn live(statement: &str, properties: &Properties, cluster: &'a mut dyn Facts) -> Self {
        let (topics, schemas) = Default::default();
        let (statement, properties) = (statement.into(), properties.clone());
        let command = Command { version: 1, statement, properties, topics, schemas, built_in: None };
        Self { command, cluster: Some(cluster) }
    }

    pub fn replay(command: &Command) -> Result<Self, Error> {
        if !(1..=VERSION_MAX).contains(&command.version) {
            let message =
                format!("The stored command has version {}, and this build reads up to version {VERSION_MAX}.", command.version);
            return Err(Error::new(message).with_hint("Run the build that wrote it, or a newer one."));
        }
        Ok(Self { command: command.clone(), cluster: None })
    }

    /// Whether the statement is new. A rule that version 1 lacked applies only then, so that stored commands still replay.
    pub fn is_live(&self) -> bool {
        self.cluster.is_some()
    }

    /// Gives a new command version 2 if the cluster allows it. Returns whether the command has that version.
    pub fn adopt_version_2(&mut self) -> Result<bool, Error> {
        if let Some(cluster) = self.cluster.as_mut().filter(|_| self.command.version < 2)
            && cluster.allows_version_2().map_err(|reason| Error::new(reason).with_hint("Check the brokers."))?
        {
            self.command.version = 2;
        }
        Ok(self.command.version >= 2)
    }

    /// The registry, except in a replay.
    pub fn registry(&self) -> Option<&dyn Registry> {
        self.cluster.as_ref().map(|cluster| cluster.registry())
    }

    pub fn topic(&mut self, name: &str) -> Result<Option<TopicFacts>, Error> {
        if let Some(known) = self.command.topics.get(name) {
            return Ok(*known);
        }
        let found = self.cluster.as_mut().ok_or_else(|| not_stored(name))?.topic(name);
        let found = found.map_err(|reason| Error::new(reason).with_hint("Check the brokers and your rights on the topic."))?;
        self.command.topics.insert(name.into(), found);
        Ok(found)
    }

    /// The columns of a registered schema.
    pub fn columns(&mut self, topic: &str, part: Part, encoding: &Encoding) -> Result<Vec<Column>, Error> {
        let subject = part.subject(topic);
        if let Some(registry) = self.registry() {
            let columns = infer_columns(registry, topic, part, encoding).map_err(|error| Error::new(error.to_string()))?;
            let columns = columns.into_iter().map(|column| (column.name, column.sql_type.to_string())).collect();
            self.command.schemas.insert(subject.clone(), columns);
        }
        let stored = self.command.schemas.get(&subject).ok_or_else(|| not_stored(&subject))?;
        stored.iter().map(|(name, sql_type)| Ok(Column::new(name, sql_type.parse()?))).collect()
    }
}

fn not_stored(name: &str) -> Error {
    Error::new(format!("The stored command does not describe {name}."))
        .with_hint("Apply commands in the order of their planning.")
}

/// A setting that is true or false.
pub(crate) fn flag(properties: &Properties, name: &str) -> Result<Option<bool>, Error> {
    let Some(text) = properties.get(name).filter(|text| !text.is_empty()) else { return Ok(None) };
    let wrong = |_| Error::new(format!("The setting {name} is '{text}'.")).with_hint("Set it to 'true' or 'false'.");
    text.to_ascii_lowercase().parse().map(Some).map_err(wrong)
}
