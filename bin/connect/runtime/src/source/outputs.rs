//! [`Outputs`]: the topics of a source.
//!
//! A topic that was deleted, or restored alone, may lack records that the position has passed. So the state has each topic's id.

use crate::limits::TOPICS_MAX;
use crate::partitions::{Topics, describe};
use crate::{Error, Io, Result, TopicShape};
use ottla_client_core::TopicLookup;
use std::collections::BTreeMap;

pub(super) struct Outputs {
    /// Those that this attempt has used.
    pub(super) topics: Topics,
    /// Also of those that earlier tasks have used.
    pub(super) ids: BTreeMap<String, String>,
}

impl Outputs {
    pub(super) async fn open(&mut self, io: &Io, topic: &str, shape: &TopicShape) -> Result<()> {
        if self.topics.contains_key(topic) {
            return Ok(());
        }
        let is_known = self.ids.contains_key(topic);
        if !is_known {
            io.ensure_topic(topic, shape).await?;
        }
        let mut lookup = TopicLookup::new([topic.into()]);
        match io.poll(|exchange| lookup.poll(exchange)).await? {
            // A broker that is behind says the same.
            Err(failure) if is_known && failure.is_unknown_topic() => Err(Error::Outage(gap(io, topic, "no longer exists"))),
            found => self.add(io, found?),
        }
    }

    /// Finds added partitions and replaced topics.
    pub(super) async fn refresh(&mut self, io: &Io) -> Result<()> {
        let found = describe(io, self.topics.keys().cloned().collect()).await?;
        self.add(io, found)
    }

    fn add(&mut self, io: &Io, found: Topics) -> Result<()> {
        for (name, topic) in found {
            if self.ids.insert(name.to_string(), topic.id.to_string()).is_some_and(|id| id != topic.id.to_string()) {
                return Err(Error::Fatal(gap(io, &name, "was created again or restored alone")));
            }
            self.topics.insert(name, topic);
        }
        if self.ids.len() > TOPICS_MAX {
            let why = format!("a source writes to at most {TOPICS_MAX} topics");
            return Err(Error::Fatal(format!("{why}; route to fewer ones, and to forget the old ones, {}", acceptance(io))));
        }
        Ok(())
    }
}

fn gap(io: &Io, topic: &str, what: &str) -> String {
    let reset = format!("`ottla connect reset {}` writes all again", io.names().connector);
    format!("topic {topic} {what}, so records of the connector may be missing; {reset}; to go on as it is, {}", acceptance(io))
}

pub(super) fn acceptance(io: &Io) -> String {
    format!("stop the connector and send its present offset with `ottla connect offsets {} --set FILE`", io.names().connector)
}
