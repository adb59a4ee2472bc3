//! What a source stores in the offsets topic, and a user's requests about it.

use crate::offset_store::unreadable;
use crate::options::SourceJob;
use crate::{Error, Offset, Result};
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;

#[derive(Default, Serialize, Deserialize)]
pub(super) struct State {
    pub(super) position: Option<Json>,
    pub(super) topic_ids: BTreeMap<String, String>,
    /// The id of the topic to which this state was written.
    pub(super) offsets_topic_id: Option<String>,
}

impl State {
    pub(super) fn read(stored: Option<Json>) -> Result<State> {
        stored.map_or(Ok(State::default()), |stored| serde_json::from_value(stored).map_err(|_| unreadable()))
    }
}

pub(crate) fn list(job: &SourceJob, stored: Option<Json>) -> Result<Vec<Offset>> {
    Ok(Vec::from_iter(State::read(stored)?.position.map(|offset| Offset { partition: job.connector.partition(), offset })))
}

pub(crate) fn reset(offsets_topic_id: Option<String>) -> Json {
    json!(State { offsets_topic_id, ..State::default() })
}

/// A user who sets the position also accepts the topics as they are.
pub(crate) fn alter(job: &SourceJob, stored: Option<Json>, offsets: &[Offset], offsets_topic_id: Option<String>) -> Result<Json> {
    let own = job.connector.partition();
    match offsets {
        [Offset { partition, offset: Json::Null }] if *partition == own => Ok(reset(offsets_topic_id)),
        [Offset { partition, offset }] if *partition == own => {
            let position = job.connector.alter(State::read(stored)?.position.as_ref(), offset).map_err(Error::Fatal)?;
            Ok(json!(State { position: Some(position), offsets_topic_id, ..State::default() }))
        }
        _ => Err(Error::Fatal("send one offset, with the partition that `ottla connect offsets` shows".to_owned())),
    }
}
