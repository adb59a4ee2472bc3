//! [`Registry`]: the three requests that formats send to a schema registry.

use crate::{Error, SchemaType};
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// A schema registry. A call may block. [`Error::Unavailable`] means no answer, and `None` means the answer "not found".
pub trait Registry: Send + Sync {
    /// The schema with this id.
    fn by_id(&self, id: i32) -> Result<Option<Schema>, Error>;

    /// The id and the schema of a subject's version, or of its latest one.
    fn by_subject(&self, subject: &str, version: Option<i32>) -> Result<Option<(i32, Schema)>, Error>;

    /// Registers a schema unless the subject has it, and gives its id. A refusal is [`Error::Invalid`].
    fn register(&self, subject: &str, schema: &Schema) -> Result<i32, Error>;

    /// The gate that the values of a topic must pass before a format reads them.
    #[doc(hidden)]
    fn gate(&self, _topic: &str) -> Option<std::sync::Arc<dyn Gate>> {
        None
    }
}

/// Decides which records of a topic a query sees. A call may block.
#[doc(hidden)]
pub trait Gate: Send + Sync {
    /// The value for the format, or `None` if the query must pass over the record.
    fn open(&self, value: &[u8]) -> Result<Option<Vec<u8>>, Error>;
}

/// A schema as the registry stores it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Schema {
    /// The format.
    pub schema_type: SchemaType,
    /// The text.
    pub text: String,
    /// The schemas that the text names.
    pub references: Vec<Reference>,
}

/// A schema that another one names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reference {
    /// The name of the type, the imported file or the `$ref`.
    pub name: String,
    /// The subject.
    pub subject: String,
    /// The version, from 1.
    pub version: i32,
}

/// Stands in where no registry is configured, and refuses each request.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoRegistry;

fn refuse<T>() -> Result<T, Error> {
    Err(Error::invalid("The formats AVRO, PROTOBUF and JSON_SR need a schema registry, and the server has none configured"))
}

impl Registry for NoRegistry {
    fn by_id(&self, _: i32) -> Result<Option<Schema>, Error> {
        refuse()
    }

    fn by_subject(&self, _: &str, _: Option<i32>) -> Result<Option<(i32, Schema)>, Error> {
        refuse()
    }

    fn register(&self, _: &str, _: &Schema) -> Result<i32, Error> {
        refuse()
    }
}

/// A registry for tests. Its ids count from 1, and its compatibility level is `NONE`.
#[derive(Debug, Default)]
pub struct MemoryRegistry(Mutex<Contents>);

#[derive(Debug, Default)]
struct Contents {
    schemas: BTreeMap<i32, Schema>,
    /// The id of each version.
    subjects: BTreeMap<String, Vec<i32>>,
}

impl MemoryRegistry {
    /// Registers a schema under a given id.
    pub fn import(&self, subject: &str, id: i32, schema: &Schema) {
        self.contents().add(subject, id, schema);
    }

    /// Deletes a subject. Its schemas keep their ids.
    pub fn delete(&self, subject: &str) {
        self.contents().subjects.remove(subject);
    }

    fn contents(&self) -> MutexGuard<'_, Contents> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Contents {
    fn add(&mut self, subject: &str, id: i32, schema: &Schema) {
        self.schemas.insert(id, schema.clone());
        let versions = self.subjects.entry(subject.to_owned()).or_default();
        if !versions.contains(&id) {
            versions.push(id);
        }
    }
}

impl Registry for MemoryRegistry {
    fn by_id(&self, id: i32) -> Result<Option<Schema>, Error> {
        Ok(self.contents().schemas.get(&id).cloned())
    }

    fn by_subject(&self, subject: &str, version: Option<i32>) -> Result<Option<(i32, Schema)>, Error> {
        let contents = self.contents();
        let id = contents.subjects.get(subject).and_then(|ids| match version {
            Some(version) => ids.get(usize::try_from(version).ok()?.checked_sub(1)?),
            None => ids.last(),
        });
        Ok(id.map(|id| (*id, contents.schemas[id].clone())))
    }

    fn register(&self, subject: &str, schema: &Schema) -> Result<i32, Error> {
        let mut contents = self.contents();
        let known = contents.schemas.iter().find(|(_, known)| *known == schema).map(|(id, _)| *id);
        let id = known.or_else(|| (1..i32::MAX).find(|id| !contents.schemas.contains_key(id))).unwrap_or(i32::MAX);
        contents.add(subject, id, schema);
        Ok(id)
    }
}
