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

    fn bare_topics(&self) -> Vec<Topic> {
        self.topics.iter().map(|saved| saved.topic.clone()).collect()
    }

    /// Adds the doubts of the running cluster, if it is the one that the backup is from.
    pub(super) async fn with_doubts_of(mut self, cluster: &mut Cluster) -> Result<Manifest> {
        let found = cluster.findings(&self.bare_topics()).await?.misread;
        if !found.is_empty() && cluster.owner().await?.cluster == self.cluster {
            self.doubt(&found);
        }
        Ok(self)
    }

    /// A finding has no time. So it also counts against a backup that has it, because a second batch may have followed.
    fn doubt(&mut self, found: &BTreeSet<TopicPartition>) {
        for at in found {
            let setting = read_again_setting(&at.topic, at.partition);
            let sentence =
                format!("records of {at} may be wrong: {setting} told of a batch of another partition after this backup");
            self.lacks.extend((!self.lacks.contains(&sentence)).then_some(sentence));
        }
    }
}

impl Repository {
    /// A backup, with a doubt for each finding of the later ones among `ids`.
    pub(super) async fn read_with_doubts(&self, id: &String, ids: &[String]) -> Result<Manifest> {
        let mut manifest = self.read(id).await?;
        let topics = manifest.bare_topics();
        manifest.take_findings(&topics);
        for later in ids.iter().filter(|other| *other > id) {
            // A damaged later backup is the usual reason to restore an earlier one.
            match self.read(later).await {
                Ok(mut later) => manifest.doubt(&later.take_findings(&topics)),
                Err(error) => warn(format!("backup {later} can't tell of damage that was found later: {error}")),
            }
        }
        Ok(manifest)
    }

    /// Fails if an earlier backup would look whole without these.
    pub(super) async fn require_no_last_finding(&self, deleted: &[String]) -> Result<()> {
        for id in deleted {
            if !self.read(id).await.is_ok_and(|mut it| !it.take_findings(&it.bare_topics()).is_empty()) {
                continue;
            }
            let all = self.ids().await?;
            let rest = Vec::from_iter(all.iter().filter(|other| !deleted.contains(other)).cloned());
            for earlier in rest.iter().filter(|other| *other < id) {
                if self.read_with_doubts(earlier, &rest).await?.lacks.len()
                    < self.read_with_doubts(earlier, &all).await?.lacks.len()
                {
                    return Err(format!("backup {id} records that backup {earlier} may be wrong; delete that one first").into());
                }
            }
        }
        Ok(())
    }
}
