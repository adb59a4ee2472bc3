//! Doubts the backups from before a broker found a batch of another partition.
//!
//! ```text
//! backups/doubts/<id>/<topic id>.<partition>     empty; this backup may have such a batch in this partition
//! ```
//!
//! A run that sees a finding marks all backups of the place. So the doubt outlives the cluster and all later backups. A finding has
//! no time, and a second batch may have followed the first. So it also counts against the backups that have seen it.

use super::manifest::Manifest;
use super::repository::Repository;
use crate::cluster::Cluster;
use crate::error::Result;
use crate::progress::warn;
use crate::topics::Topic;
use ottla_client::TopicPartition;
use ottla_core::api::backup::read_again_setting;
use ottla_store::BACKUPS;
use std::collections::BTreeSet;

fn folder() -> String {
    format!("{BACKUPS}/doubts")
}

/// Each partition of these topics, with the name of its mark.
fn marks<'a>(id: &'a str, topics: impl Iterator<Item = &'a Topic>) -> impl Iterator<Item = (String, TopicPartition)> {
    topics
        .flat_map(move |topic| topic.partitions().map(move |at| (format!("{}/{id}/{}.{}", folder(), topic.id, at.partition), at)))
}

impl Manifest {
    /// Adds the doubts of the running cluster, if it is the one that the backup is from.
    pub(super) async fn with_doubts_of(mut self, cluster: &mut Cluster) -> Result<Manifest> {
        let topics = Vec::from_iter(self.topics.iter().map(|saved| &saved.topic));
        let found = cluster.findings(topics).await?.misread;
        if !found.is_empty() && cluster.owner().await?.cluster == self.cluster {
            self.lacks.extend(found.iter().map(|at| {
                format!(
                    "records of {at} may be wrong: the cluster has had a batch of another partition there; when `ottla damage \
                     scrub` has passed, make a backup, run `ottla config delete --all-brokers {}`, and restore that backup",
                    read_again_setting(&at.topic, at.partition)
                )
            }));
        }
        Ok(self)
    }
}

impl Repository {
    async fn names_in(&self, folder: &str) -> Result<BTreeSet<String>> {
        Ok(self.store.list(folder).await?.into_iter().map(|it| it.name).collect())
    }

    /// Adds a gap for each mark of this backup.
    pub(super) async fn with_doubts(&self, id: &str, mut manifest: Manifest) -> Result<Manifest> {
        let present = self.names_in(&format!("{}/{id}", folder())).await?;
        let marked = marks(id, manifest.topics.iter().map(|saved| &saved.topic)).filter(|(name, _)| present.contains(name));
        manifest.lacks.extend(marked.map(|(_, at)| {
            format!(
                "records of {at} may be wrong: a later backup was warned of a batch of another partition; back the topic up again"
            )
        }));
        Ok(manifest)
    }

    /// Marks the cluster's findings in all backups. The running backup has the `chosen` topics. Needs the lock.
    pub(super) async fn doubt_all(&self, cluster: &mut Cluster, chosen: &[Topic]) -> Result<()> {
        if !cluster.findings([]).await?.names_any {
            return Ok(());
        }
        let present = self.names_in(&folder()).await?;
        // The newest is the one that a restore takes and the next backup builds on.
        for id in self.ids().await?.iter().rev() {
            // It may have topics that are deleted by now, or that this run leaves out.
            let manifest = self.read_if_sound(id).await?;
            let topics = manifest.map_or(chosen.to_vec(), |it| it.topics.into_iter().map(|saved| saved.topic).collect());
            let misread = cluster.findings(&topics).await?.misread;
            for (name, at) in
                Vec::from_iter(marks(id, topics.iter()).filter(|(name, at)| misread.contains(at) && !present.contains(name)))
            {
                self.store.put(&name, Vec::new()).await?;
                let advice = if chosen.iter().any(|topic| topic.name == at.topic.as_str()) {
                    ""
                } else {
                    "; this backup lacks that topic"
                };
                warn(format!("all earlier backups now have a gap in {at}, and --keep does not count them{advice}"));
            }
        }
        Ok(())
    }

    /// Removes the marks of deleted backups.
    pub(super) async fn forget_doubts(&self, deleted: &[String]) -> Result<()> {
        let mut names = Vec::from_iter(self.names_in(&folder()).await?);
        names.retain(|name| deleted.iter().any(|id| name.starts_with(&format!("{}/{id}/", folder()))));
        Ok(self.store.delete(&names).await?)
    }
}
