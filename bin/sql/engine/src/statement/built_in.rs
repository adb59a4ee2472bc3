//! The built-in stream: the server defines it, and no command does. A user's stream or table of the same name hides it.
//!
//! The server's settings can change that definition. So a command that reads the stream stores the definition too.

use std::sync::Arc;

use ottla_sql_formats::{NoRegistry, Registry};
use ottla_sql_language::{Error, parse_statement};

use super::Planned;
use crate::catalog::{Catalog, Edit};
use crate::command::{Facts, Properties, TopicFacts};
use crate::source::Source;

/// A cluster in which each topic exists with one partition.
struct Assumed;

impl Facts for Assumed {
    fn topic(&mut self, _: &str) -> Result<Option<TopicFacts>, String> {
        Ok(Some(TopicFacts { partitions: 1, replicas: 1 }))
    }

    fn registry(&self) -> &dyn Registry {
        &NoRegistry
    }
}

impl Catalog {
    /// An empty catalog with the built-in stream that this `CREATE SOURCE STREAM` declares. Its topic has one partition.
    #[doc(hidden)]
    pub fn with_built_in(statement: &str) -> Result<Self, Error> {
        let mut catalog = Self::default();
        catalog.built_in = Some(declare(statement)?);
        Ok(catalog)
    }

    /// The built-in stream, unless it is hidden.
    #[doc(hidden)]
    pub fn built_in(&self) -> Option<&Arc<Source>> {
        self.built_in.as_ref().filter(|source| self.source(&source.name).is_none())
    }

    pub(super) fn is_built_in(&self, name: &str) -> bool {
        self.built_in().is_some_and(|source| source.name == name)
    }
}

pub(super) fn declare(statement: &str) -> Result<Arc<Source>, Error> {
    if let Planned::Change(change) = Catalog::default().plan(&parse_statement(statement)?, &Properties::new(), &mut Assumed)?
        && let Some(Edit::PutSource(source)) = change.edit
    {
        return Ok(source);
    }
    Err(Error::new("The statement of the built-in stream declares no stream."))
}
