//! Doubts the backups from before a broker found a batch of another partition.
//!
//! A backup that has read such a partition again keeps the finding among the settings of all brokers. So the place still knows of it
//! when the cluster is gone.

use super::manifest::Manifest;
use super::repository::Repository;
use crate::cluster::Cluster;
use crate::error::Result;
use crate::progress::warn;
use crate::topics::Topic;
use ottla_client::{Resource, TopicPartition};
use ottla_core::api::backup::read_again_setting;
use std::collections::BTreeSet;

impl Manifest {
    pub(super) fn keep_findings(&mut self, misread: &BTreeSet<TopicPartition>) {
        for settings in self.settings.iter_mut().filter(|it| it.kind == Resource::BROKER) {
            settings.values.extend(misread.iter().map(|at| (read_again_setting(&at.topic, at.partition), "true".to_owned())));
        }
    }

    /// The findings for those of these topics that the backup has. A restored cluster does not need them.
    fn take_findings(&mut self, topics: &[Topic]) -> BTreeSet<TopicPartition> {
        let ids = BTreeSet::from_iter(self.topics.iter().map(|saved| &saved.topic.id));
        let Some(settings) = self.settings.iter_mut().find(|it| it.kind == Resource::BROKER) else { return BTreeSet::new() };
        let partitions = topics.iter().filter(|topic| ids.contains(&topic.id)).flat_map(Topic::partitions);
        partitions.filter(|at| settings.values.remove(&read_again_setting(&at.topic, at.partition)).is_some()).collect()
    }

    /// Adds a doubt for each finding that only the `later` backups or the running cluster know of.
    pub(super) async fn with_later_findings(
        mut self,
        repository: &Repository,
        later: &[&String],
        cluster: &mut Cluster,
    ) -> Result<Manifest> {
        let topics = Vec::from_iter(self.topics.iter().map(|saved| saved.topic.clone()));
        let mut found = cluster.findings(&topics).await?.misread;
        if !found.is_empty() && cluster.owner().await?.cluster != self.cluster {
            found.clear();
        }
        for id in later {
            // A damaged later backup is the usual reason to restore an earlier one.
            match repository.read(id).await {
                Ok(mut manifest) => found.extend(manifest.take_findings(&topics)),
                Err(error) => warn(format!("backup {id} can't tell of damage that was found later: {error}")),
            }
        }
        let known = self.take_findings(&topics);
        let doubt =
            |at| format!("records of {at} may be wrong: a broker has found a batch of another partition after this backup");
        self.lacks.extend(found.difference(&known).map(doubt));
        Ok(self)
    }
}
