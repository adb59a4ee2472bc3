//! [`SchemaRule`]: a topic's demand that its keys or values name a registered schema. [`SchemaVerdict`] is the result for a batch.
//!
//! The core knows no schemas. It tells the connections which topics have a rule (`intake`). The connection
//! asks the registry, and attaches the verdict to the batch. The leader appends a batch only with a good verdict for the topic's
//! present rule.
//!
//! Source: the topic settings of Confluent's broker-side schema id validation.

use super::check::RecordError;

/// The subjects under which a schema must be registered: `confluent.value.subject.name.strategy`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum SubjectNaming {
    /// `TOPIC-key` or `TOPIC-value`.
    Topic,
    /// Any subject.
    Record,
    /// Any subject that begins with `TOPIC-`.
    TopicRecord,
}

/// The checks of a topic's records. `None` means that this part of a record is not checked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct SchemaRule {
    /// `confluent.key.schema.validation`.
    pub key: Option<SubjectNaming>,
    /// `confluent.value.schema.validation`.
    pub value: Option<SubjectNaming>,
}

/// The result of a connection's check of one batch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SchemaVerdict {
    /// The rule that the connection knew.
    pub rule: SchemaRule,
    /// Records that break the rule; none if the batch is good.
    pub errors: Vec<RecordError>,
}

impl SchemaRule {
    /// Whether the topic checks keys or values.
    #[must_use]
    pub fn is_on(self) -> bool {
        self.key.is_some() || self.value.is_some()
    }
}
