//! [`Predicate`]: chooses the records that a transform gets.

use crate::{DataError, JavaRegex, Record, Settings};

const TOPIC: &str = "org.apache.kafka.connect.transforms.predicates.TopicNameMatches";
const HEADER: &str = "org.apache.kafka.connect.transforms.predicates.HasHeaderKey";
const TOMBSTONE: &str = "org.apache.kafka.connect.transforms.predicates.RecordIsTombstone";

/// The predicates.
pub const PREDICATE_CLASSES: &[&str] = &[TOPIC, HEADER, TOMBSTONE];

#[derive(Clone)]
pub enum Predicate {
    TopicNameMatches(JavaRegex),
    HasHeaderKey(String),
    RecordIsTombstone,
}

impl Predicate {
    pub fn read(settings: &mut Settings) -> Option<Predicate> {
        Some(match super::class(settings, PREDICATE_CLASSES)? {
            TOPIC => {
                settings.required("pattern", "a regular expression for the whole name of a topic");
                Predicate::TopicNameMatches(settings.regex("pattern")?)
            }
            HEADER => Predicate::HasHeaderKey(settings.required("name", "the name of a header")),
            _ => Predicate::RecordIsTombstone,
        })
    }

    pub fn holds(&self, record: &Record) -> Result<bool, DataError> {
        match self {
            Predicate::TopicNameMatches(pattern) => pattern.matches(&record.topic).map_err(DataError),
            Predicate::HasHeaderKey(name) => Ok(record.headers.iter().any(|header| header.name == name)),
            Predicate::RecordIsTombstone => Ok(record.value.value.is_null()),
        }
    }
}
