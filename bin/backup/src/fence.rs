//! Ties a command's changes to the copies that it knows. A command may stall for any time, while another one opens its topics, or the
//! user replaces them. The brokers then refuse it: see `ottla_core::api::import_fence`.

use crate::cluster::Cluster;
use crate::error::Result;
use crate::mutant::Mutant;
use crate::topics::Topic;
use ottla_client::TopicPartition;
use ottla_core::api::import_fence::client_id_during;
use ottla_core::protocol::ErrorCode;
use ottla_tools::cli::Reach;

impl Cluster {
    /// The cluster that a command imports these copies into. It takes no other topic under one of their names for them.
    pub(crate) fn with_copies<'a>(reach: &Reach, copies: impl IntoIterator<Item = &'a Topic>) -> Cluster {
        let mut cluster = Cluster::target(reach);
        cluster.copy_ids = copies.into_iter().map(|copy| (copy.name.clone(), copy.id.clone())).collect();
        cluster
    }

    /// Makes changes that the brokers take only while this copy is being imported. They must not include records.
    pub(crate) async fn during<T>(
        &mut self,
        copy: Option<&Topic>,
        changes: impl AsyncFnOnce(&mut Cluster) -> Result<T>,
    ) -> Result<T> {
        let Some(copy) = copy.filter(|_| !Mutant::NoFence.is_on()) else { return changes(self).await };
        let plain = self.client.rename(client_id_during(&copy.id));
        let outcome = changes(self).await;
        self.client.rename(plain);
        // A limit of the cluster has the same code.
        if outcome.as_ref().is_err_and(|error| error.is(ErrorCode::PolicyViolation)) {
            self.require_importing(copy).await?;
        }
        outcome
    }

    /// Fails if a copy is open or gone.
    pub(crate) async fn require_importing(&mut self, copy: &Topic) -> Result<()> {
        match self.topics_among([&copy.name]).await?.remove(&copy.name).filter(|now| now.id == copy.id) {
            Some(now) if now.import().is_some() => Ok(()),
            Some(_) => Err(format!("another command has opened topic {} meanwhile", copy.name).into()),
            None => Err(format!("a client has deleted the copy {} meanwhile", copy.name).into()),
        }
    }

    /// Deletes the records of a copy before an offset, and returns its new start. Retries.
    pub(crate) async fn delete_before(&mut self, at: &TopicPartition, offset: i64) -> Result<i64> {
        let id = self.retry(async |cluster| cluster.leader(at).await).await?.topic_id.to_string();
        let copy = Topic { name: at.topic.to_string(), id, ..Topic::default() };
        self.during(Some(&copy), async |it| Ok(it.client.delete_records_async(&at.topic, at.partition, offset).await?)).await
    }

    /// Deletes a copy, unless it is open. Retries.
    pub(crate) async fn delete_copy(&mut self, copy: &Topic) -> Result<()> {
        self.during(Some(copy), async |it| Ok(it.client.delete_topic_async(&copy.name).await?)).await
    }
}
