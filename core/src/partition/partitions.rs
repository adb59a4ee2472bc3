//! Holds all partitions that have a replica on this broker, indexed by log id.
//!
//! The state of each partition is in its [`Partition`]. This file adds two work lists for the broker's main loop. One has the
//! partitions that have collected batches to append. The other has the partitions where requests with acks=all wait for more
//! replicas after the Raft commit, because `min.insync.replicas` is greater than a majority.
//!
//! At startup, the broker loads its logs before it knows which topics they belong to. Until it knows that, this struct keeps only
//! the producer state of each log.
//!
//! Invariant: each log has either a [`Partition`], or only its producer state while its topic is unknown, but never both.

use super::{Partition, PendingBatch, Producers, Traffic};
use crate::ids::{Index, LogId};
use crate::log::{ProducerEntry, ProducerRules, ProducerTable, RemoteCommand};
use crate::remote::RemoteReader;
use crate::sorted::{SortedMap, SortedSet};
use crate::time::Now;
use ottla_base::log_map::LogMap;

/// All partitions of a broker.
#[derive(Debug)]
pub struct Partitions {
    by_log: LogMap<Box<Partition>>,
    /// Producers of logs whose topic is not known yet.
    early: SortedMap<LogId, Producers>,
    collecting: SortedSet<LogId>,
    gated: SortedSet<LogId>,
    producer_rules: ProducerRules,
    /// What went through all partitions, those that were removed included.
    traffic: Traffic,
    remote: RemoteReader,
}

impl Partitions {
    /// None yet.
    #[must_use]
    pub fn new(producer_rules: ProducerRules) -> Partitions {
        Partitions {
            by_log: LogMap::default(),
            early: SortedMap::new(),
            collecting: SortedSet::new(),
            gated: SortedSet::new(),
            producer_rules,
            traffic: Traffic::default(),
            remote: RemoteReader::default(),
        }
    }

    /// The partition of a log.
    #[must_use]
    pub fn get(&self, log_id: LogId) -> Option<&Partition> {
        self.by_log.get(&log_id).map(Box::as_ref)
    }

    /// The partition of a log.
    pub fn get_mut(&mut self, log_id: LogId) -> Option<&mut Partition> {
        self.by_log.get_mut(&log_id).map(Box::as_mut)
    }

    /// All of them, by log, ascending.
    pub fn iter(&self) -> impl Iterator<Item = &Partition> {
        self.by_log.values().map(Box::as_ref)
    }

    /// The topic of a log is known: makes the partition, unless there is one, and gives it the log's producers.
    pub fn add(&mut self, partition: Partition) -> &mut Partition {
        let log_id = partition.log_id;
        let early = self.early.remove(&log_id);
        let partition = self.by_log.get_or_insert_with(log_id, || Box::new(partition));
        if let Some(producers) = early {
            *partition.producers_mut() = producers;
        }
        partition
    }

    /// When the producers of a partition are forgotten.
    #[must_use]
    pub fn producer_rules(&self) -> ProducerRules {
        self.producer_rules
    }

    /// Forgets the producers that have been idle for so many milliseconds.
    pub(crate) fn expire_producers(&mut self, now: Now, expiration_ms: u64) {
        self.by_log.iter_mut().for_each(|(_, partition)| partition.producers_mut().expire(now, expiration_ms));
    }

    /// Takes out a partition with everybody who waits for it.
    pub fn remove(&mut self, log_id: LogId) -> Option<Partition> {
        self.early.remove(&log_id);
        self.collecting.remove(&log_id);
        self.gated.remove(&log_id);
        self.by_log.remove(&log_id).map(|partition| *partition)
    }

    /// The producers of a log, if this broker knows any.
    #[must_use]
    pub fn producers(&self, log_id: LogId) -> Option<&Producers> {
        self.get(log_id).map(Partition::producers).or_else(|| self.early.get(&log_id))
    }

    /// The producers of a log, if this broker knows any.
    pub fn producers_mut(&mut self, log_id: LogId) -> Option<&mut Producers> {
        match self.by_log.get_mut(&log_id) {
            Some(partition) => Some(partition.producers_mut()),
            None => self.early.get_mut(&log_id),
        }
    }

    /// An entry with a producer id is in the log.
    pub fn produced(&mut self, log_id: LogId, entry: ProducerEntry) {
        let producers = match self.by_log.get_mut(&log_id) {
            Some(partition) => partition.producers_mut(),
            None => self.early.entry(log_id).or_insert_with(|| Producers::recovered(ProducerTable::new(self.producer_rules))),
        };
        producers.append(entry);
    }

    /// A change of a log's remote segments is committed.
    pub(crate) fn apply_remote(&mut self, log_id: LogId, index: Index, command: RemoteCommand) {
        if self.producers(log_id).is_none() {
            self.restore_producers(log_id, None);
        }
        if let Some(producers) = self.producers_mut(log_id) {
            producers.apply_remote(index, command);
        }
    }

    /// Reads the remote records of all partitions.
    pub(crate) fn remote(&self) -> &RemoteReader {
        &self.remote
    }

    /// The committed producers of a log come as a whole: from its files at a start, or from a snapshot.
    pub fn restore_producers(&mut self, log_id: LogId, committed: Option<ProducerTable>) {
        let committed = committed.unwrap_or_else(|| ProducerTable::new(self.producer_rules));
        let producers = Producers::recovered(committed);
        match self.by_log.get_mut(&log_id) {
            Some(partition) => *partition.producers_mut() = producers,
            None => {
                self.early.insert(log_id, producers);
            }
        }
    }

    /// Collects a batch for this round's proposal.
    ///
    /// # Panics
    /// When there is no such partition.
    pub fn collect(&mut self, log_id: LogId, batch: PendingBatch) {
        self.by_log.get_mut(&log_id).expect("a batch is admitted where there is a replica").collect(batch);
        self.collecting.insert(log_id);
    }

    /// Whether any partition collects batches.
    #[must_use]
    pub fn is_collecting(&self) -> bool {
        !self.collecting.is_empty()
    }

    /// Takes the list of partitions that collect batches.
    pub fn take_collecting(&mut self) -> SortedSet<LogId> {
        std::mem::take(&mut self.collecting)
    }

    /// Batches are left for a later proposal of this round.
    pub fn go_on_collecting(&mut self, log_id: LogId) {
        self.collecting.insert(log_id);
    }

    /// Says whether committed batches of this partition wait for more replicas.
    pub fn set_gated(&mut self, log_id: LogId, is_gated: bool) {
        if is_gated {
            self.gated.insert(log_id);
        } else {
            self.gated.remove(&log_id);
        }
    }

    /// Whether any partition has committed batches that wait for more replicas.
    #[must_use]
    pub fn has_gated(&self) -> bool {
        !self.gated.is_empty()
    }

    /// Partitions with committed batches that wait for more replicas.
    #[must_use]
    pub fn gated(&self) -> Vec<LogId> {
        self.gated.iter().copied().collect()
    }

    /// Adds to what went through a partition and through all of them.
    pub fn count(&mut self, log_id: LogId, traffic: Traffic) {
        self.traffic.add(traffic);
        if let Some(partition) = self.by_log.get_mut(&log_id) {
            partition.traffic.add(traffic);
        }
    }

    /// What went through all partitions since this broker started.
    #[must_use]
    pub fn traffic(&self) -> Traffic {
        self.traffic
    }

    /// The relations of the module doc.
    ///
    /// # Panics
    /// When one is broken.
    pub fn check_invariants(&self) {
        for log_id in self.collecting.iter().chain(&self.gated) {
            assert!(self.by_log.contains_key(log_id), "{log_id:?} has work for a round and no partition");
        }
        for log_id in self.early.keys() {
            assert!(!self.by_log.contains_key(log_id), "{log_id:?} has a partition and producers beside it");
        }
    }
}
