//! [`Queries`]: keeps an import from giving a SQL query the records again that it has read in a deleted topic.
//!
//! A query without state reads a topic with a new id from its start, and begins as soon as the topic exists. Offsets of groups would
//! come too late to stop it. So an import reads the positions in the changelogs (see `bin/sql/runtime/src/changelog.rs`) first.

use crate::cluster::Cluster;
use crate::error::{Result, some_of};
use crate::topics::{Selection, Topic};
use ottla_core::protocol::Uuid;
use ottla_core::record::each_record;
use std::collections::{BTreeMap, BTreeSet};

const POSITION_PREFIX: &[u8] = b"\xFFp";
/// The command reads so many bytes of a changelog. The first commit has positions, and a query without state stores little else.
const CHANGELOG_BYTES: usize = 16 << 20;

/// The id of the topic that each query has read, by the topic's name, the changelog and the partition.
#[derive(Debug, Default)]
pub(crate) struct Queries(BTreeMap<(String, String, [u8; 4]), String>);

impl Cluster {
    /// The queries that can run. One whose changelog is being imported can't. Retries.
    pub(crate) async fn queries(&mut self) -> Result<Queries> {
        let (own, mut queries) =
            (Selection { topic: vec!["_ottla-sql-*".to_owned()], ..Selection::default() }, Queries::default());
        for topic in self.topics(&own).await?.values().filter(|it| it.name.ends_with("-changelog") && it.import().is_none()) {
            queries.read(self, topic).await.map_err(|error| format!("the inputs of a SQL query are unknown: {error}"))?;
        }
        Ok(queries)
    }
}

impl Queries {
    async fn read(&mut self, cluster: &mut Cluster, changelog: &Topic) -> Result<()> {
        let Some(at) = changelog.partitions().next() else { return Ok(()) };
        let (extent, mut bytes) = (cluster.retry(async |cluster| cluster.extent(&at).await).await?, 0);
        let mut batches = cluster.batches(&at, extent);
        while let Some(batch) = batches.next().await? {
            each_record(&batch.bytes, &batch.header, |_, record| {
                let key = record.key.and_then(|key| key.strip_prefix(POSITION_PREFIX)?.split_first_chunk());
                if let Some((partition, topic)) = key {
                    let key = (String::from_utf8_lossy(topic).into_owned(), changelog.name.clone(), *partition);
                    let position = record.value.and_then(|value| value.get(1..)?.split_first_chunk());
                    // Offset 0 counts too: the query may have read an earlier topic of this name.
                    match position {
                        Some((id, _)) => self.0.insert(key, Uuid(u128::from_be_bytes(*id)).to_string()),
                        None => self.0.remove(&key),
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

    /// Fails if a query has read records of a topic with this name and another id. `None` stands for a new id.
    pub(crate) fn check(&self, name: &str, id: Option<&str>) -> Result<()> {
        let others = self.0.iter().filter(|((topic, ..), read)| topic == name && Some(read.as_str()) != id);
        let others = some_of(others.map(|((_, changelog, _), _)| changelog).collect::<BTreeSet<_>>());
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
    pub(crate) async fn check_new(&self, cluster: &mut Cluster, copy: &Topic) -> Result<()> {
        let outcome = self.check(&copy.name, Some(&copy.id));
        if let Err(error) = &outcome {
            cluster
                .client
                .delete_topic_async(&copy.name)
                .await
                .map_err(|also| format!("{error}; delete the empty copy too: {also}"))?;
        }
        outcome
    }
}
