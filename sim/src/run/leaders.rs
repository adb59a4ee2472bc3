//! Checks that after all faults end, every broker learns the leader of every partition, even of those of which it has no replica.
//!
//! If a broker's metadata names the wrong leader for a partition, clients simply ask another broker. But the broker itself would
//! send transaction markers and verification requests to the wrong leader, so the simulator checks each broker's view. Leaders
//! announce themselves to the other brokers, and a broker that missed an announcement may wait ten seconds for the next. To save
//! that time, the simulator checks these views only in tests that set `check.known_leaders`.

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
