//! [`ClusterFacts`]: answers the planner's questions about topics and schemas.
//!
//! In a dry run, it answers as if the request's earlier statements had run.

use crate::error::ApiError;
use crate::registry::SchemaRegistry;
use crate::user::User;
use ottla_client::Target;
use ottla_client::protocol::messages::api_versions::ApiVersionsRequest;
use ottla_core::controller::LEVEL_FEATURE;
use ottla_sql_engine::{Change, Facts, TopicFacts};
use ottla_sql_formats::{Error, Registry, Schema};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The id of a schema that only a dry run has registered.
const ASSUMED_ID: i32 = 0;
/// The first level of an Ottla cluster whose command topics may have commands of version 2.
const VERSION_2_LEVEL: i16 = 6;

pub struct ClusterFacts {
    user: Arc<User>,
    /// `None` for a deleted topic.
    topics: BTreeMap<String, Option<TopicFacts>>,
    pub schemas: Arc<AssumedSchemas>,
    /// The same with the user's rights. The planner shows and copies the schemas that it reads.
    readable: AssumedSchemas,
    failure: Option<ApiError>,
}

/// A view of the registry that never writes.
#[derive(Clone)]
pub struct AssumedSchemas {
    registry: Arc<SchemaRegistry>,
    /// `None` for a deleted subject.
    subjects: BTreeMap<String, Option<Schema>>,
}

impl ClusterFacts {
    pub fn new(user: Arc<User>, registry: Arc<SchemaRegistry>) -> ClusterFacts {
        let readable = AssumedSchemas { registry: registry.for_user(&user), subjects: BTreeMap::new() };
        let schemas = Arc::new(AssumedSchemas { registry, subjects: BTreeMap::new() });
        ClusterFacts { user, topics: BTreeMap::new(), schemas, readable, failure: None }
    }

    pub fn assume(&mut self, change: &Change) {
        let created = change.create_topics.iter();
        self.topics.extend(created.map(|topic| {
            (topic.name.clone(), Some(TopicFacts { partitions: topic.partitions, replicas: topic.replicas.unwrap_or(1) }))
        }));
        self.topics.extend(change.delete_topics.iter().map(|name| (name.clone(), None)));
        let subjects = &mut Arc::make_mut(&mut self.schemas).subjects;
        subjects.extend(change.register_schemas.iter().map(|new| (new.subject.clone(), Some(new.schema.clone()))));
        subjects.extend(change.delete_subjects.iter().map(|subject| (subject.clone(), None)));
        self.readable.subjects.clone_from(subjects);
    }

    /// Fails if the registry would refuse the schema. It can't judge a subject that an earlier statement changes.
    pub fn check_schema(&self, subject: &str, schema: &Schema) -> Result<(), Error> {
        if self.schemas.subjects.contains_key(subject) { Ok(()) } else { self.schemas.registry.check(subject, schema) }
    }

    /// The brokers' error with its own code: the planner makes a wrong statement of each error.
    pub fn take_failure(&mut self) -> Option<ApiError> {
        self.failure.take()
    }
}

impl Facts for ClusterFacts {
    fn topic(&mut self, name: &str) -> Result<Option<TopicFacts>, String> {
        if let Some(assumed) = self.topics.get(name) {
            return Ok(*assumed);
        }
        let topic = self.user.topic(name).map_err(|failure| self.failure.insert(failure.into()).to_string())?;
        Ok(topic.map(|topic| TopicFacts {
            partitions: topic.partitions.len().try_into().unwrap_or(u32::MAX),
            replicas: topic.replication_factor().try_into().unwrap_or(u16::MAX),
        }))
    }

    fn registry(&self) -> &dyn Registry {
        &self.readable
    }

    /// Other brokers than Ottla's have no level to wait for.
    fn allows_version_2(&mut self) -> Result<bool, String> {
        let request = ApiVersionsRequest {
            client_software_name: "ottla".into(),
            client_software_version: env!("CARGO_PKG_VERSION").into(),
        };
        let answer = self.user.ask(|client| client.persist(|client| client.ask(Target::Any, &request)));
        let answer = answer.map_err(|failure| self.failure.insert(failure.into()).to_string())?;
        let level = answer.finalized_features.iter().find(|feature| feature.name == *LEVEL_FEATURE);
        let has_levels = answer.supported_features.iter().any(|feature| feature.name == *LEVEL_FEATURE);
        Ok(level.map_or(!has_levels, |level| level.max_version_level >= VERSION_2_LEVEL))
    }
}

impl Registry for AssumedSchemas {
    fn by_id(&self, id: i32) -> Result<Option<Schema>, Error> {
        self.registry.by_id(id)
    }

    fn by_subject(&self, subject: &str, version: Option<i32>) -> Result<Option<(i32, Schema)>, Error> {
        match self.subjects.get(subject).filter(|_| version.is_none()) {
            Some(assumed) => Ok(assumed.clone().map(|schema| (ASSUMED_ID, schema))),
            None => self.registry.by_subject(subject, version),
        }
    }

    fn register(&self, _: &str, _: &Schema) -> Result<i32, Error> {
        Ok(ASSUMED_ID)
    }
}
