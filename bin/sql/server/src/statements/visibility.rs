//! [`Visibility`]: the part of the metastore that a user may see, which follows from the user's rights on the topics.

use crate::commands::Metastore;
use crate::error::ApiError;
use crate::queries::Deployed;
use crate::service::Service;
use crate::user::User;
use ottla_core::security::Operation;
use ottla_sql_engine::{Source, SourceKind};
use std::collections::BTreeSet;
use std::sync::Arc;

pub struct Visibility {
    pub metastore: Arc<Metastore>,
    /// The topics that the user may describe.
    topics: BTreeSet<String>,
    lists_log: bool,
}

impl Visibility {
    pub fn of(service: &Service, user: &User) -> Result<Visibility, ApiError> {
        let metastore = service.metastore();
        let all: Vec<&str> = metastore.catalog.sources().map(|source| source.topic.as_str()).collect();
        let (mut topics, log) = (user.allowed(Operation::Describe, &all)?, &service.processing_log);
        topics.insert(log.topic.clone());
        Ok(Visibility {
            topics,
            metastore,
            lists_log: service.settings.processing_log.is_always_listed || log.has_topic.is_set(),
        })
    }

    pub fn sources(&self, kind: SourceKind) -> impl Iterator<Item = &Arc<Source>> {
        let all =
            self.metastore.catalog.built_in().filter(|_| self.lists_log).into_iter().chain(self.metastore.catalog.sources());
        all.filter(move |source| source.kind == kind && self.topics.contains(&source.topic))
    }

    pub fn queries(&self) -> impl Iterator<Item = Deployed> {
        self.metastore.queries().filter(|deployed| deployed.topics().all(|topic| self.topics.contains(topic)))
    }
}
