//! [`Stored`]: a connector's document in the index of offsets.
//!
//! ```text
//! {"version": 1, "checkpoint": "…", "sent": {"orders+0": 41}, "dropped": {"orders+0": [40]}}
//! ```

use super::client::{Client, segment, stranger};
use crate::{checkpoint_changed, key};
use ottla_connect_runtime::{Error, Mutant, Result};
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};

pub(super) const OFFSETS_INDEX: &str = "ottla-connect-offsets";
const VERSION: u64 = 1;

/// The highest version that the connector may have written from each partition.
pub(super) type Sent = BTreeMap<String, u64>;

#[derive(Default)]
pub(super) struct Stored {
    pub checkpoint: Option<String>,
    pub sent: Sent,
    /// The sent versions that have lost against foreign ones. After a restart, they would pass for repetitions.
    pub dropped: BTreeMap<String, BTreeSet<u64>>,
    /// The query with which a write succeeds only while the document is as it was read.
    condition: Option<String>,
    lacks_index: bool,
}

pub(super) fn path(client: &Client) -> String {
    format!("/{OFFSETS_INDEX}/_doc/{}", segment(&key::of_checkpoint(&client.io)))
}

fn condition(answer: &Json) -> Result<Option<String>> {
    let (number, term) = answer["_seq_no"].as_u64().zip(answer["_primary_term"].as_u64()).ok_or_else(stranger)?;
    Ok(Some(format!("?if_seq_no={number}&if_primary_term={term}")))
}

impl Stored {
    pub async fn read(client: &Client) -> Result<Stored> {
        let answer = client.get(&path(client)).await?;
        if answer.is_missing() {
            return Ok(Stored { lacks_index: !answer.error_type().is_empty(), ..Stored::default() });
        }
        let json = answer.success()?;
        let (condition, source) = (condition(&json)?, &json["_source"]);
        match (source["checkpoint"].as_str(), serde_json::from_value(source["sent"].clone())) {
            (Some(text), Ok(sent)) if source["version"] == VERSION => {
                let dropped = serde_json::from_value(source["dropped"].clone()).unwrap_or_default();
                Ok(Stored { checkpoint: Some(text.to_owned()), sent, dropped, condition, lacks_index: false })
            }
            _ => Err(Error::Fatal(format!(
                "this release can't read {} in the search engine. Upgrade the worker, or delete it and reset the connector",
                path(client)
            ))),
        }
    }

    /// Forgets the dropped versions before a batch, which has the versions of each partition in order.
    pub fn pass(&mut self, batch: impl DoubleEndedIterator<Item = (String, u64)>) {
        if self.dropped.is_empty() {
            return;
        }
        let firsts: Sent = batch.rev().collect();
        self.dropped.retain(|partition, versions| {
            *versions = versions.split_off(firsts.get(partition).unwrap_or(&0));
            !versions.is_empty()
        });
    }

    /// Replaces the document, unless somebody else has done so.
    pub async fn replace(&self, client: &Client, checkpoint: &str, sent: Sent) -> Result<Stored> {
        if self.lacks_index {
            let settings = json!({"number_of_shards": 1, "auto_expand_replicas": "0-2", "hidden": true});
            client.create_index(OFFSETS_INDEX, &json!({"settings": settings, "mappings": {"dynamic": false}})).await?;
        }
        let compares = !client.io.has(Mutant::OffsetsWithoutCompare);
        let query = if compares { self.condition.as_deref().unwrap_or("?op_type=create") } else { "" };
        let document = json!({"version": VERSION, "checkpoint": checkpoint, "sent": sent, "dropped": self.dropped});
        let answer = client.put(&(path(client) + query), &document).await?;
        if answer.status == 409 {
            return Err(checkpoint_changed());
        }
        Ok(Stored {
            checkpoint: Some(checkpoint.to_owned()),
            sent,
            dropped: self.dropped.clone(),
            condition: condition(&answer.success()?)?,
            lacks_index: false,
        })
    }
}
