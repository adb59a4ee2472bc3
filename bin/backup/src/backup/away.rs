//! Finds the partitions that have no leader, and makes gaps of them.
//!
//! A backup waits for such a partition once, for the patience. It then has the records that an earlier backup or this run has read, and
//! lacks an unknown number after them. Without the leader of a coordinator's partition, it lacks groups, or the proof that its
//! transactions are whole.

use super::manifest::Manifest;
use crate::cluster::{Cluster, passing};
use crate::error::Result;
use crate::topics::Topic;
use ottla_client::{LATEST, TopicPartition};
use ottla_core::controller::{CONSUMER_OFFSETS, TRANSACTION_STATE};
use std::collections::{BTreeMap, BTreeSet};

impl Cluster {
    /// Renews [`Cluster::away`] for these topics and those of the coordinators. Waits only for partitions that were not away before, and
    /// returns whether one of them stays away.
    pub(super) async fn await_leaders(&mut self, topics: &[Topic]) -> Result<bool> {
        let mut found = None;
        let outcome = self
            .retry(async |cluster| {
                found = None;
                let silent = found.insert(cluster.silent_partitions(topics).await?);
                silent.difference(&cluster.away).next().map_or(Ok(()), |at| Err(passing(at)))
            })
            .await;
        let Some(silent) = found else { return outcome.map(|()| false) };
        self.away = silent;
        Ok(outcome.is_err())
    }

    /// The partitions whose end no leader tells.
    async fn silent_partitions(&mut self, topics: &[Topic]) -> Result<BTreeSet<TopicPartition>> {
        let names = topics.iter().map(|topic| topic.name.as_str()).chain([CONSUMER_OFFSETS, TRANSACTION_STATE]);
        let (names, mut led, mut silent) = (BTreeSet::from_iter(names), BTreeMap::<i32, Vec<_>>::new(), BTreeSet::new());
        for (at, leader) in self.load_leaders(None).await?.into_iter().filter(|(at, _)| names.contains(at.topic.as_str())) {
            led.entry(leader.broker).or_default().push(at);
        }
        silent.extend(led.remove(&-1).unwrap_or_default());
        for (broker, partitions) in led {
            let places = match self.client.places_at_async(broker, &partitions, LATEST).await {
                Err(failure) if failure.may_pass() => BTreeMap::new(),
                places => places?,
            };
            let is_silent = |at: &TopicPartition| match places.get(at) {
                Some(Ok(place)) => place.offset < 0,
                Some(Err(failure)) => failure.may_pass(),
                None => true,
            };
            silent.extend(partitions.into_iter().filter(is_silent));
        }
        Ok(silent)
    }
}

impl Manifest {
    /// Names the coordinators that are away, and moves the groups to the records that a partition without a leader has left. A group
    /// beyond them would skip the records that producers write after a restore.
    pub(super) fn allow_for(&mut self, away: &BTreeSet<TopicPartition>) {
        for (topic, loss) in
            [(CONSUMER_OFFSETS, "groups may be missing"), (TRANSACTION_STATE, "transactions may be there in part")]
        {
            let count = away.iter().filter(|at| at.topic == topic).count();
            self.lacks.extend(
                (count > 0).then(|| format!("{loss}: {count} partition(s) of topic {topic} had no leader for the backup")),
            );
        }
        for saved in &self.topics {
            for (number, log) in (0..).zip(&saved.logs).filter(|(_, log)| log.is_cut_off) {
                for group in self.groups.values_mut() {
                    if let Some((offset, _)) = group.offsets.get_mut(&saved.topic.name).and_then(|all| all.get_mut(&number)) {
                        *offset = (*offset).max(if group.is_share { log.start } else { 0 }).min(log.end);
                    }
                }
            }
        }
    }
}
