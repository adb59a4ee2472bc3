//! In a healed cluster, every broker comes to know the leader of every partition, also if it has no replica of it.
//!
//! Clients hide a broker that does not: they ask another one. But brokers send markers and verifications to the leader that they
//! know. The check may have to wait ten seconds for the leaders to repeat their news, so only some plans have it.

use super::Run;
use crate::cluster::broker_id;
use ottla_core::ids::LogId;

impl Run {
    /// Describes a broker that does not know the leader of a partition.
    pub(super) fn unknown_leader(&self) -> Option<String> {
        (0..self.cluster.shape.brokers).filter(|_| self.awaits_leaders).find_map(|node| {
            let broker = self.cluster.broker(node)?;
            (1..broker.cluster().next_log().0).map(LogId).find_map(|log_id| {
                broker.cluster().partition_of(log_id)?;
                let (leader, term) = self.cluster.watch.latest_leader(log_id)?;
                let known = broker.leadership(log_id);
                known
                    .is_none_or(|known| known.leader != Some(broker_id(leader)))
                    .then(|| format!("broker {leader} leads log {log_id} in term {term}, and broker {node} knows {known:?}"))
            })
        })
    }
}
