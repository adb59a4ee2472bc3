//! Asks a cluster about batches of other partitions, which a copy would inherit.

use crate::cluster::Cluster;
use crate::error::Result;
use crate::topics::Topic;
use ottla_client::{Failure, Resource, Target, TopicPartition};
use ottla_core::api::backup::read_again_setting;
use ottla_core::api::damage::{DamageOrder, DamageReport, DamagedPlace};
use std::collections::BTreeSet;

impl Cluster {
    /// The partitions of these topics in which a broker has found a batch of another one. Earlier copies may have it.
    pub(crate) async fn misread(&mut self, topics: impl IntoIterator<Item = &Topic>) -> Result<BTreeSet<TopicPartition>> {
        let settings = self.client.configs_async(&Resource { kind: Resource::BROKER, name: String::new() }, &[]).await?;
        let names: BTreeSet<String> = settings.iter().map(|it| it.name.to_string()).collect();
        let partitions = topics.into_iter().flat_map(Topic::partitions);
        Ok(partitions.filter(|at| names.contains(&read_again_setting(&at.topic, at.partition))).collect())
    }

    /// A sentence for each of those partitions whose leader may still serve that batch. Retries.
    pub(crate) async fn ties(&mut self, misread: &BTreeSet<TopicPartition>) -> Result<Vec<String>> {
        let mut ties = Vec::new();
        for at in misread {
            if self.retry(async |cluster| cluster.has_tie(at).await).await? {
                ties.push(format!("records of {at} may be wrong: its replicas differed, and no majority of them agreed"));
            }
        }
        Ok(ties)
    }

    async fn has_tie(&mut self, at: &TopicPartition) -> Result<bool> {
        let leader = self.load_leaders(Some(&[at.topic.as_str()])).await?.remove(at);
        let Some(leader) = leader.filter(|leader| leader.broker >= 0) else { return Ok(false) };
        let request = DamageOrder::List(Some((at.topic.to_string(), at.partition))).request();
        let answer = self.client.ask_async(Target::Broker(leader.broker), &request).await?.results.pop().unwrap_or_default();
        Failure::check(answer.error_code, answer.error_message.as_ref(), || format!("the damage of {at}"))?;
        Ok(DamageReport::decode(&answer.configs).is_some_and(|report| report.places.iter().any(DamagedPlace::is_tie)))
    }
}
