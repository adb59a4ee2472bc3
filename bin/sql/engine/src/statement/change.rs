//! The result of planning: the work that a statement leaves to the server.

use std::sync::Arc;

use ottla_sql_formats::Schema;

use crate::catalog::{Applied, Edit, PersistentQuery};
use crate::command::Command;
use crate::insert::Insert;
use crate::plan::Plan;
use crate::pull::Pull;

/// A statement that has passed its checks.
#[derive(Debug)]
pub enum Planned {
    /// The statement changes the catalog.
    Change(Box<Change>),
    /// `IF EXISTS` or `IF NOT EXISTS` leaves nothing to do, for this reason.
    Nothing(String),
    /// `INSERT … VALUES`
    Insert(Box<Insert>),
    /// A query that reads topics for one client: a push query, or a pull query over a stream.
    Push(Arc<Plan>),
    /// A pull query over a table.
    Pull(Box<Pull>),
    /// `EXPLAIN`
    Explain(Arc<Plan>),
    /// A statement without a plan, such as `SHOW` or `SET`.
    Other,
}

/// The server checks rights, creates topics, registers schemas, stores and applies the command, and then deletes topics.
#[derive(Clone, Debug)]
pub struct Change {
    /// The command to store.
    pub command: Command,
    /// The topics that are missing.
    pub create_topics: Vec<NewTopic>,
    /// The schemas that are missing.
    pub register_schemas: Vec<NewSchema>,
    /// The topics of `DELETE TOPIC`.
    pub delete_topics: Vec<String>,
    /// The subjects of those topics.
    pub delete_subjects: Vec<String>,
    /// The topics that the user must be allowed to read.
    pub reads: Vec<String>,
    /// The topics that the user must be allowed to write.
    pub writes: Vec<String>,
    /// The result that [`Catalog::apply`](crate::Catalog::apply) will give.
    pub applied: Applied,
    pub(super) edit: Option<Edit>,
}

/// A topic to create.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewTopic {
    /// The name.
    pub name: String,
    /// The number of partitions.
    pub partitions: u32,
    /// The replication factor; `None` for the broker's default.
    pub replicas: Option<u16>,
    /// The settings, such as `cleanup.policy`.
    pub configs: Vec<(String, String)>,
}

/// A schema to register.
#[derive(Clone, Debug)]
pub struct NewSchema {
    /// The subject.
    pub subject: String,
    /// The schema.
    pub schema: Schema,
}

impl Change {
    pub(super) fn new(command: Command, applied: Applied) -> Self {
        let (create_topics, register_schemas, delete_topics, delete_subjects, reads, writes, edit) = Default::default();
        Self { command, create_topics, register_schemas, delete_topics, delete_subjects, reads, writes, applied, edit }
    }

    pub(super) fn start(&mut self, query: PersistentQuery) {
        self.require_rights_of(&query.plan);
        self.applied.message = format!("Created query with ID {}", query.id);
        self.applied.started = Some(Arc::new(query));
    }

    pub(super) fn require_rights_of(&mut self, plan: &Plan) {
        self.reads.extend(plan.inputs.iter().map(|input| input.topic.clone()));
        self.writes.extend(plan.sink.iter().map(|sink| sink.topic.clone()));
        for topics in [&mut self.reads, &mut self.writes] {
            topics.sort();
            topics.dedup();
        }
    }
}

impl From<Change> for Planned {
    fn from(change: Change) -> Self {
        Self::Change(Box::new(change))
    }
}
