//! [`ReplicaTotals`]: a few sums over the replicas of a broker, cheap enough to read every second.
//!
//! Unlike [`Broker::metrics`], reading the totals allocates no memory per partition, and visits only the partitions with a
//! replica on this broker.

use super::Broker;
use crate::ids::{BrokerId, LogId};
use crate::partition::Traffic;

/// Sums over the partitions with a replica on this broker.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct ReplicaTotals {
    /// How many there are.
    pub replicas: u64,
    /// The partitions that this broker leads.
    pub leaders: u64,
    /// The partitions led here that lack a replica in sync.
    pub under_replicated: u64,
    /// The partitions whose replica here knows no leader.
    pub without_leader: u64,
    /// Bytes of all their segments.
    pub bytes: u64,
}

impl Broker {
    /// This broker's id.
    #[must_use]
    pub fn id(&self) -> BrokerId {
        self.config.broker
    }

    /// The records, bytes and requests of all partitions since the start.
    #[must_use]
    pub fn traffic(&self) -> Traffic {
        let mut all = self.local.partitions.traffic();
        self.standings().for_each(|other| all.add(other.traffic));
        all
    }

    /// Visits each replica once.
    #[must_use]
    pub fn replica_totals(&self) -> ReplicaTotals {
        let (local, mut totals) = (&self.local, ReplicaTotals::default());
        let is_live = |id: &&BrokerId| self.cluster().broker(**id).is_some_and(|broker| !broker.is_fenced);
        for raft in local.replicas.groups().filter(|raft| raft.id() != LogId::CONTROLLER) {
            totals.replicas += 1;
            totals.bytes += raft.log().bytes();
            totals.without_leader += u64::from(raft.leader().is_none());
            if raft.is_leader() {
                let in_sync = local.leaders.get(raft.id()).map_or(0, |known| known.in_sync.iter().filter(is_live).count());
                totals.leaders += 1;
                totals.under_replicated += u64::from(local.partitions.get(raft.id()).is_some_and(|here| in_sync < here.factor));
            }
        }
        for other in self.standings().map(|other| &other.totals) {
            totals.replicas += other.replicas;
            totals.leaders += other.leaders;
            totals.under_replicated += other.under_replicated;
            totals.without_leader += other.without_leader;
            totals.bytes += other.bytes;
        }
        totals
    }
}
