//! The streams, tables, types and persistent queries of a server.
//!
//! Each source that a query reads or writes is in the catalog. The module `statement` decides all changes.

use std::collections::BTreeMap;
use std::sync::Arc;

use ottla_sql_language::ast::Name;
use ottla_sql_language::{Error, SqlType, quote_name};

use crate::command::Properties;
use crate::plan::Plan;
use crate::source::Source;

/// All that statements have defined. A clone shares the definitions.
#[derive(Clone, Debug, Default)]
pub struct Catalog {
    sources: BTreeMap<String, Arc<Source>>,
    types: BTreeMap<String, SqlType>,
    queries: BTreeMap<String, Arc<PersistentQuery>>,
    query_number_last: u64,
    pub(crate) built_in: Option<Arc<Source>>,
}

/// A query that runs until a statement terminates it.
#[derive(Clone, Debug)]
pub struct PersistentQuery {
    /// The id, such as `CSAS_ORDERS_1`. It has only upper-case letters, digits, `_` and `-`.
    pub id: String,
    /// A number that no other query has had. An id from `QUERY_ID` can return after a `TERMINATE`.
    pub number: u64,
    /// The statement that started it.
    pub statement: String,
    /// The settings of that statement.
    pub properties: Properties,
    /// The plan.
    pub plan: Arc<Plan>,
    /// `PAUSE` has stopped it until a `RESUME`.
    pub is_paused: bool,
    /// The stream or table that the same statement created; `None` for `INSERT INTO`.
    pub creates: Option<String>,
}

/// The effect of a command.
#[derive(Clone, Debug, Default)]
pub struct Applied {
    /// The answer for the user.
    pub message: String,
    /// ksqlDB's command id, such as ``stream/`ORDERS`/create``.
    pub entity: String,
    /// The query to start. After `CREATE OR REPLACE`, it continues with the id, state and offsets of a running query.
    pub started: Option<Arc<PersistentQuery>>,
    /// The queries to end.
    pub terminated: Vec<Arc<PersistentQuery>>,
    /// The ids of the queries to pause.
    pub paused: Vec<String>,
    /// The ids of the queries to resume.
    pub resumed: Vec<String>,
}

/// A change of a definition.
#[derive(Clone, Debug)]
pub(crate) enum Edit {
    PutSource(Arc<Source>),
    DropSource(String),
    PutType(String, SqlType),
    DropType(String),
}

impl Catalog {
    /// The stream or table with exactly this name.
    pub fn source(&self, name: &str) -> Option<&Arc<Source>> {
        self.sources.get(name)
    }

    /// The stream or table that a statement names, or an error with a hint.
    pub fn find_source(&self, name: &Name) -> Result<&Arc<Source>, Error> {
        self.source(name).or(self.built_in.as_ref().filter(|source| source.name == name.as_str())).ok_or_else(|| {
            let error = name.error(format!("{name} does not exist."));
            match self.sources.keys().find(|known| known.eq_ignore_ascii_case(name)) {
                Some(known) => error.with_hint(format!("Did you mean {}? Only a quoted name keeps its case.", quote_name(known))),
                None if name.as_str() == "KSQL_PROCESSING_LOG" => error.with_hint(
                    "The server's log has the errors of records. SET 'ottla.bad.records'='dead-letter' keeps them in a topic.",
                ),
                None => error.with_hint("SHOW STREAMS and SHOW TABLES list the names.").suggest(name, self.sources.keys()),
            }
        })
    }

    /// All streams and tables, by name.
    pub fn sources(&self) -> impl ExactSizeIterator<Item = &Arc<Source>> {
        self.sources.values()
    }

    /// The query with this id, in any case.
    pub fn query(&self, id: &str) -> Option<&Arc<PersistentQuery>> {
        self.queries.get(&id.to_ascii_uppercase())
    }

    /// The query that a statement names, or an error with a hint.
    pub fn find_query(&self, id: &Name) -> Result<&Arc<PersistentQuery>, Error> {
        self.query(id).ok_or_else(|| {
            id.error(format!("The query {id} does not exist."))
                .with_hint("SHOW QUERIES lists the ids.")
                .suggest(id, self.queries.keys())
        })
    }

    /// All persistent queries, by id.
    pub fn queries(&self) -> impl ExactSizeIterator<Item = &Arc<PersistentQuery>> {
        self.queries.values()
    }

    /// All custom types, by name.
    pub fn types(&self) -> impl ExactSizeIterator<Item = (&String, &SqlType)> {
        self.types.iter()
    }

    /// The definition of a custom type.
    pub fn custom_type(&self, name: &str) -> Option<SqlType> {
        self.types.get(name).cloned()
    }

    /// The queries that read a stream or table.
    pub fn readers(&self, source: &str) -> Vec<&Arc<PersistentQuery>> {
        self.queries().filter(|query| query.plan.sources().any(|read| read.name == source)).collect()
    }

    /// The queries that write a stream or table.
    pub fn writers(&self, source: &str) -> Vec<&Arc<PersistentQuery>> {
        self.queries().filter(|query| query.plan.sink.as_ref().is_some_and(|sink| sink.name == source)).collect()
    }

    /// The query that started with a stream or table, unless it has ended.
    pub(crate) fn creator(&self, source: &str) -> Option<&Arc<PersistentQuery>> {
        self.queries().find(|query| query.creates.as_deref() == Some(source))
    }

    pub(crate) fn next_query_number(&self) -> u64 {
        self.query_number_last + 1
    }

    pub(crate) fn edit(&mut self, edit: Edit) {
        match edit {
            Edit::PutSource(source) => drop(self.sources.insert(source.name.clone(), source)),
            Edit::DropSource(name) => drop(self.sources.remove(&name)),
            Edit::PutType(name, definition) => drop(self.types.insert(name, definition)),
            Edit::DropType(name) => drop(self.types.remove(&name)),
        }
    }

    pub(crate) fn update_queries(&mut self, applied: &Applied) {
        for query in &applied.terminated {
            self.queries.remove(&query.id);
        }
        if let Some(query) = &applied.started {
            self.query_number_last = self.query_number_last.max(query.number);
            self.queries.insert(query.id.clone(), query.clone());
        }
        for id in applied.paused.iter().chain(&applied.resumed) {
            if let Some(query) = self.queries.get_mut(id) {
                Arc::make_mut(query).is_paused = applied.resumed.is_empty();
            }
        }
    }
}
