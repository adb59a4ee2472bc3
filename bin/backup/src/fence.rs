//! Ties a command's changes to the copies that it knows. A command may stall for any time, while another one opens its topics, or the
//! user replaces them. The brokers then refuse it: see `ottla_core::api::import_fence`.

use crate::cluster::Cluster;
use crate::error::Result;
use crate::groups::Groups;
use crate::mutant::Mutant;
use crate::topics::{Pair, Topic};
use ottla_client::TopicPartition;
use ottla_core::api::import_fence::client_id_during;
use ottla_core::protocol::ErrorCode;
use ottla_tools::cli::Reach;
use std::collections::BTreeMap;

impl Cluster {
    /// The cluster that a command imports these copies into. It takes no other topic under one of their names for them.
    pub(crate) fn with_copies<'a>(reach: &Reach, copies: impl IntoIterator<Item = &'a Topic>) -> Cluster {
        let mut cluster = Cluster::target(reach);
        cluster.copy_ids = copies.into_iter().map(|copy| (copy.name.clone(), copy.id.clone())).collect();
        cluster
    }

    /// Makes changes that the brokers take only while all these copies are being imported. They must not include records.
    pub(crate) async fn during<'a, T>(
        &mut self,
        copies: impl IntoIterator<Item = &'a Topic>,
        changes: impl AsyncFnOnce(&mut Cluster) -> Result<T>,
    ) -> Result<T> {
        let copies: Vec<&Topic> = copies.into_iter().filter(|_| !Mutant::NoFence.is_on()).collect();
        let plain = self.client.rename(client_id_during(&copies.iter().map(|copy| copy.id.as_str()).collect::<Vec<_>>()));
        let outcome = changes(self).await;
        self.client.rename(plain);
        // A limit of the cluster has the same code.
        if outcome.as_ref().is_err_and(|error| error.is(ErrorCode::PolicyViolation)) {
            self.require_importing(&copies).await?;
        }
        outcome
    }

    /// Fails if a copy is open or gone.
    async fn require_importing(&mut self, copies: &[&Topic]) -> Result<()> {
        let present = self.topics_among(copies.iter().map(|copy| &copy.name)).await?;
        copies.iter().try_for_each(|copy| match present.get(&copy.name).filter(|now| now.id == copy.id) {
            Some(now) if now.import().is_some() => Ok(()),
            Some(_) => Err(format!("another command has opened topic {} meanwhile", copy.name).into()),
            None => Err(format!("a client has deleted the copy {} meanwhile", copy.name).into()),
        })
    }

    /// As [`Cluster::set_offsets`], but each group gets its offsets only while its topics are these copies.
    pub(crate) async fn import_offsets(&mut self, groups: Groups, pairs: &[Pair]) -> Result<Vec<String>> {
        let copies: BTreeMap<&String, &Topic> = pairs.iter().map(|pair| (&pair.copy.name, &pair.copy)).collect();
        let mut in_use = Vec::new();
        for (id, group) in groups {
            let own: Vec<&Topic> = group.offsets.keys().filter_map(|name| copies.get(name).copied()).collect();
            in_use.extend(self.during(own, async |it| it.set_offsets(&[(id, group)].into()).await).await?);
        }
        Ok(in_use)
    }

    /// Deletes the records of a copy before an offset, and returns its new start. Retries.
    pub(crate) async fn delete_before(&mut self, at: &TopicPartition, offset: i64) -> Result<i64> {
        let id = self.retry(async |cluster| cluster.leader(at).await).await?.topic_id.to_string();
        let copy = Topic { name: at.topic.to_string(), id, ..Topic::default() };
        self.during([&copy], async |it| Ok(it.client.delete_records_async(&at.topic, at.partition, offset).await?)).await
    }

    /// Deletes a copy, unless it is open. Retries.
    pub(crate) async fn delete_copy(&mut self, copy: &Topic) -> Result<()> {
        self.during([copy], async |it| Ok(it.client.delete_topic_async(&copy.name).await?)).await
    }
}
