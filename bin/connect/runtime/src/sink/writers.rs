//! Keeps sinks from replacing or removing each other's rows.
//!
//! A target has a list of writers for each table, index or keyspace. It keeps the list as the checkpoint of a connector without a
//! group, so only one of two sinks can swap it at a time. A sink enters the list before it writes a topic's first record there.

use super::delivery::Delivery;
use super::{Destination, Effect, Outcome, SinkRecord, Swap};
use crate::limits::{CLAIMS_MAX, WRITERS_BYTES_MAX};
use crate::options::SHARED_TARGET;
use crate::partitions::Topics;
use crate::{Error, Result};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeMap;

const VERSION: u32 = 1;

#[derive(Serialize, Deserialize)]
struct List {
    version: u32,
    writers: Vec<Writer>,
}

#[derive(Clone, PartialEq, Serialize, Deserialize)]
struct Writer {
    group: String,
    connector: String,
    spelling: String,
    effect: Effect,
    is_shared: bool,
    routing: u32,
    /// The id of each topic. Another cluster may have the same names.
    topics: BTreeMap<String, String>,
}

impl Writer {
    fn is(&self, other: &Writer) -> bool {
        (&self.group, &self.connector, &self.spelling) == (&other.group, &other.connector, &other.spelling)
    }

    /// The remedy, if the two can harm each other's rows. Two readers of one topic end with the same rows.
    fn clash(&self, other: &Writer, topic: &str, read: &Topics) -> Option<String> {
        let is_foreign = !self.is_shared && !other.is_shared && self.topics.get(topic) != other.topics.get(topic);
        let share = || format!("set {SHARED_TARGET}=true if their keys never meet");
        match self.effect.max(other.effect) {
            Effect::Truncates => (self.topics != other.topics && !self.is_twin(other, read))
                .then(|| "set truncate.enabled=false in both and remove the list of writers".to_owned()),
            Effect::Replaces => is_foreign.then(share),
            Effect::ReplacesByOffset => (is_foreign && other.topics.contains_key(topic)).then(share),
            Effect::Appends => None,
        }
    }

    /// Whether both bring the same topics here, though one has not come to all of them yet.
    fn is_twin(&self, other: &Writer, read: &Topics) -> bool {
        self.routing == other.routing
            && other.topics.iter().all(|(name, id)| read.get(name.as_str()).is_none_or(|topic| topic.id.to_string() == *id))
            && other.topics.keys().any(|name| read.contains_key(name.as_str()))
    }
}

/// The task has accepted its topics as the successors of those that it wrote before: they were restored, or a user has reset it.
fn renew_ids(writers: &mut [Writer], own: &Writer, read: &Topics) {
    let Some(old) = writers.iter().find(|writer| writer.is(own)).map(|old| old.topics.clone()) else { return };
    for (name, id) in writers.iter_mut().flat_map(|writer| &mut writer.topics) {
        if let Some(topic) = read.get(name.as_str()).filter(|_| old.get(name) == Some(id)) {
            *id = topic.id.to_string();
        }
    }
}

/// Fails if the record's destination belongs to another sink.
pub(super) async fn claim(delivery: &mut Delivery<'_>, record: &SinkRecord) -> Result<()> {
    let Some(destination) = delivery.sink.destination(record) else { return Ok(()) };
    let claim = (destination, record.at.topic.clone());
    if !delivery.claims.contains(&claim) {
        enter(delivery, &claim.0, &claim.1).await?;
        if delivery.claims.len() == CLAIMS_MAX {
            delivery.claims.clear();
        }
        delivery.claims.insert(claim);
    }
    Ok(())
}

async fn enter(delivery: &mut Delivery<'_>, destination: &Destination, topic: &str) -> Result<()> {
    let Delivery { io, job, topics, sink, .. } = delivery;
    let name = sink.full_name(&destination.name).await?;
    let mut keeper = job.connector.open(&io.without_group(&name)).await?;
    let (stored, removal) = (keeper.checkpoint().await?, keeper.removal());
    let unusable = |why: &str| Error::Fatal(format!("the list of the sinks that write to {name} {why}; remove it: {removal}"));
    let parse = |text| serde_json::from_str(text).ok().filter(|list: &List| list.version == VERSION).map(|list| list.writers);
    let mut writers =
        stored.as_deref().map_or(Some(Vec::new()), parse).ok_or_else(|| unusable("is damaged, or of a newer release"))?;
    let (group, connector, spelling) = (io.names().group.clone(), io.names().connector.clone(), destination.spelling.clone());
    let mut own = Writer {
        group,
        connector,
        spelling,
        effect: destination.effect,
        is_shared: job.shares_target,
        routing: job.routing,
        topics: BTreeMap::new(),
    };
    let before = writers.clone();
    renew_ids(&mut writers, &own, topics);
    let old = writers.iter().position(|writer| writer.is(&own)).map(|index| writers.remove(index));
    own.topics.extend(old.iter().flat_map(|old| old.topics.clone()));
    own.topics.extend(topics.get(topic).map(|found| (topic.to_owned(), found.id.to_string())));
    if before.contains(&own) {
        return Ok(());
    }
    let is_new = old.as_ref() != Some(&own);
    if is_new && let Some((other, remedy)) = writers.iter().find_map(|other| Some((other, own.clash(other, topic, topics)?))) {
        let is_namesake = other.topics.get(topic).is_some_and(|id| Some(id) != own.topics.get(topic));
        let what = if is_namesake { "an earlier topic of that name, or one of another cluster" } else { "another topic" };
        return Err(Error::Fatal(format!(
            "topic {topic} would go to {name}, where connector {} of group {} has written {what}, so they could replace or \
             remove each other's data; give each a place of its own, or {remedy}; if that data is gone, remove the list of \
             writers; to do so, restart this connector after you have run in the target: {removal}",
            other.connector, other.group
        )));
    }
    writers.push(own);
    let next = json!(List { version: VERSION, writers }).to_string();
    if next.len() > WRITERS_BYTES_MAX {
        return Err(unusable("is too long"));
    }
    let swap = Swap { expected: stored.as_deref(), next: &next, generation: 0, partitions: &[] };
    if keeper.write(&[], swap).await? == Outcome::Written { Ok(()) } else { Err(unusable("can't be changed")) }
}
