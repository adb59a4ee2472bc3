//! The copy of a sink's offsets in the group `connect-NAME`. The sink stops instead of overwriting what a tool has put there.

use super::delivery::Delivery;
use super::inputs::DEPOSITION_TIME;
use super::offsets::entry;
use crate::partitions::all_of;
use crate::{Error, Result};
use ottla_client_core::TopicPartition;
use ottla_client_core::offsets::{Committed, Committer, Positions};
use serde_json::json;
use std::collections::BTreeMap;
use std::time::Duration;

const PAUSE: Duration = Duration::from_secs(1);
/// An error lists the offsets of up to so many partitions.
const LISTED_PARTITIONS: usize = 16;

fn as_file(found: &Positions) -> String {
    if found.len() > LISTED_PARTITIONS {
        return String::new();
    }
    let entries = found.iter().map(|(at, it)| entry(at, it.offset));
    let offsets = Vec::from_iter(entries.map(|it| json!({"partition": it.partition, "offset": it.offset})));
    format!("; the group's offsets as FILE: {}", json!({"offsets": offsets}))
}

impl Delivery<'_> {
    /// Commits the position if the cluster or the group lacks it.
    pub(super) async fn settle(&mut self) -> Result<()> {
        if self.copy().1 != self.state.copied {
            // Only the cluster may know that the last batch is complete.
            if let Err(error) = self.check_group().await {
                return self.commit().await.and(Err(error));
            }
            self.commit_with_copy().await?;
        }
        if self.state.done.as_ref() == Some(&self.position) { Ok(()) } else { self.commit().await }
    }

    /// A tool may change the group right after a check, so the transaction itself looks again.
    pub(super) async fn commit_with_copy(&mut self) -> Result<()> {
        let (offsets, copied) = self.copy();
        let group = self.io.names().consumer_group();
        self.store.producer.add_offsets(&group, Committer::OUTSIDE, &offsets)?;
        let last = std::mem::replace(&mut self.state.copied, copied);
        let replaced = self.io.ask(|exchange| self.store.producer.poll_replaced(exchange, &group)).await?;
        if self.differs(&replaced, &last) {
            self.store.fence().await?;
            return Err(Error::Outage(format!("the offsets of group {group} have changed")));
        }
        self.commit().await
    }

    /// Fails if the group has other offsets than the last copy. A deposed coordinator names old ones for a while.
    pub(super) async fn check_group(&mut self) -> Result<()> {
        let (io, deadline) = (self.io, self.io.now() + DEPOSITION_TIME);
        let (group, name) = (io.names().consumer_group(), &io.names().connector);
        while let Some(found) = self.moved(&group).await? {
            if io.now() >= deadline {
                return Err(Error::Fatal(format!(
                    "a tool or consumer has changed the offsets of group {group}, but they are only a copy; to move the connector, \
                     run `ottla connect reset {name}`, or stop it and run `ottla connect offsets {name} --set FILE`; to go on where \
                     it was, run `ottla group delete {group}` and restart it{}",
                    as_file(&found)
                )));
            }
            io.sleep(PAUSE).await?;
        }
        Ok(())
    }

    async fn moved(&mut self, group: &str) -> Result<Option<Positions>> {
        if self.state.copied.is_empty() || self.topics.is_empty() {
            return Ok(None);
        }
        let partitions = all_of(self.topics).into_iter().collect();
        let found = self.io.ask(|exchange| self.store.producer.poll_committed(exchange, group, &partitions)).await?;
        Ok(self.differs(&found, &self.state.copied).then_some(found))
    }

    fn differs(&self, found: &Positions, copied: &BTreeMap<String, i64>) -> bool {
        let mut known = found.iter().filter(|(at, _)| self.topics.contains_key(&at.topic));
        known.any(|(at, it)| copied.get(&self.key_by_id(at)).is_some_and(|own| *own != it.offset))
    }

    /// The position as the group and as the state keep it.
    fn copy(&self) -> (Positions, BTreeMap<String, i64>) {
        let offsets = all_of(self.topics).into_iter().filter_map(|at| Some((self.position.offset(&at)?, at)));
        offsets.map(|(offset, at)| ((at.clone(), Committed::at(offset)), (self.key_by_id(&at), offset))).unzip()
    }

    fn key_by_id(&self, at: &TopicPartition) -> String {
        format!("{}:{}", self.topics[&at.topic].id, at.partition)
    }
}
