//! [`Queries`]: keeps an import from giving a SQL query the records again that it has read in a deleted topic.
//!
//! A query without state reads a topic with a new id from its start, and begins as soon as the topic exists. Offsets of groups would
//! come too late to stop it. So an import reads the positions in the changelogs (see `bin/sql/runtime/src/changelog.rs`) first.

use crate::cluster::Cluster;
use crate::error::{Result, some_of};
use crate::topics::{Selection, Topic};
use ottla_client::TopicPartition;
use ottla_client::machines::query_keys;
use ottla_core::record::each_record;
use std::collections::{BTreeMap, BTreeSet};

/// The command reads so many bytes of a changelog. The first commit has positions, and a query without state stores little else.
const CHANGELOG_BYTES: usize = 16 << 20;

/// The inputs of each query, by its changelog.
#[derive(Debug, Default)]
pub(crate) struct Queries(BTreeMap<String, Inputs>);

#[derive(Debug, Default)]
struct Inputs {
    /// The id of the topic that the query has read last, by the name and the partition. `None` in an unknown format.
    present: BTreeMap<TopicPartition, Option<String>>,
    /// The ids of all topics that it has ever read.
    started: BTreeSet<String>,
}

impl Cluster {
    /// The queries that can run. One whose changelog is being imported can't. Retries.
    pub(crate) async fn queries(&mut self) -> Result<Queries> {
        let (own, mut queries) =
            (Selection { topic: vec!["_ottla-sql-*".to_owned()], ..Selection::default() }, Queries::default());
        for topic in self.topics(&own).await?.values().filter(|it| it.name.ends_with("-changelog") && it.import().is_none()) {
            queries.read(self, topic).await.map_err(|error| {
 format!("the inputs of a SQL query are unknown, so a copy could count twice: {error}; bring that partition back, or drop the query")})?;
        }
        Ok(queries)
    }
}

impl Queries {
    async fn read(&mut self, cluster: &mut Cluster, changelog: &Topic) -> Result<()> {
        let Some(at) = changelog.partitions().next() else { return Ok(()) };
        let (extent, mut bytes) = (cluster.retry(async |cluster| cluster.extent(&at).await).await?, 0);
        let (mut batches, inputs) = (cluster.batches(&at, extent), self.0.entry(changelog.name.clone()).or_default());
        while let Some(batch) = batches.next().await? {
            each_record(&batch.bytes, &batch.header, |_, record| {
                let key = record.key.unwrap_or_default();
                inputs.started.extend(query_keys::started_id(key).map(str::to_owned));
                if let Some(at) = query_keys::partition_of(key) {
                    // Offset 0 counts too: the query may have read an earlier topic of this name.
                    match record.value.filter(|value| !value.is_empty()) {
                        Some(value) => inputs.present.insert(at, query_keys::read_position(value).map(|(id, _)| id.to_string())),
                        None => inputs.present.remove(&at),
                    };
                }
                true
            });
            bytes += batch.bytes.len();
            if bytes > CHANGELOG_BYTES {
                break;
            }
        }
        Ok(())
    }

    /// Whether a query reads a topic of this name.
    pub(crate) fn reads(&self, name: &str) -> bool {
        self.0.values().any(|inputs| inputs.present.keys().any(|at| at.topic == name))
    }

    /// Fails if a query has read records of a topic with this name and another id. `None` stands for a new id.
    ///
    /// If a command was killed before it could delete a refused copy, the query has moved on to that copy. Then only the start in the
    /// `original` shows the danger.
    pub(crate) fn check(&self, name: &str, id: Option<&str>, original: &str) -> Result<()> {
        let has_read_another = |inputs: &Inputs| {
            let has_left_original = id != Some(original) && inputs.started.contains(original);
            let mut read = inputs.present.iter().filter(|(at, _)| at.topic == name);
            read.any(|(_, read)| has_left_original || read.is_none() || read.as_deref() != id)
        };
        let others = some_of(self.0.iter().filter(|(_, inputs)| has_read_another(inputs)).map(|(changelog, _)| changelog));
        if others.is_empty() {
            return Ok(());
        }
        Err(format!(
            "a SQL query has read an earlier topic {name}, so the records of a copy could count twice; drop the queries with the \
             changelogs {others} first, or give the copy another name"
        )
        .into())
    }

    /// Checks a copy that has no records yet, and deletes it if that fails. Only its creation shows which id it gets.
    pub(crate) async fn check_new(&self, cluster: &mut Cluster, copy: &Topic, original: &str) -> Result<()> {
        let outcome = self.check(&copy.name, Some(&copy.id), original);
        if let Err(error) = &outcome {
            cluster.delete_copy(copy).await.map_err(|also| format!("{error}; delete the empty copy too: {also}"))?;
        }
        outcome
    }
}
