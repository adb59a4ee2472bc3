//! [`Entry`]: a record of the command topic.
//!
//! The key is the text `ottla-sql/` and the version of the form, which is 1. The value is a JSON object with one member:
//!
//! ```text
//! {"takeover":  {"term": RANDOM, "url": URL}}
//! {"statement": {"command": the engine's form, "user": NAME | null, "deployment": null |
//!                {"name": NAME, "start_offsets": {TOPIC: [OFFSET of partition 0, ...]}, "dead_letter_topic": TOPIC | null,
//!                 optional "basis": {"grant": "acls" | "no_acl" | "other" | "login", "is_scram": BOOLEAN}}}}
//! {"submitted": {"name": NAME}}
//! {"replayed":  {"offsets": {"NAME/ID OF THE DEAD-LETTER TOPIC/PARTITION/INPUT TOPIC": NEXT OFFSET}}}
//! ```

use crate::queries::Basis;
use ottla_sql_engine::Command;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Entry {
    /// A server becomes active.
    Takeover { term: String, url: String },
    /// A statement changes the catalog. It has a deployment if it starts a query.
    Statement { command: Box<Command>, user: Option<String>, deployment: Option<Deployment> },
    /// Flink has accepted the job of this name.
    Submitted { name: String },
    /// A query has committed the dead letters before these offsets, so no later query gets them.
    Replayed { offsets: BTreeMap<String, i64> },
}

/// The server's choices for a persistent query.
#[derive(Clone, Serialize, Deserialize)]
pub struct Deployment {
    /// The query's group and transactional id. No other query ever has it.
    pub name: String,
    /// The query reads other topics from their beginning.
    pub start_offsets: BTreeMap<String, Vec<i64>>,
    pub dead_letter_topic: Option<String>,
    /// How to check the author on brokers that can't be asked about another user.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub basis: Option<Basis>,
    /// The user of the statement, which its entry stores.
    #[serde(skip)]
    pub author: Option<String>,
}
