//! Tells handlers which replicas of a partition count for `min.insync.replicas`: those of the ISR that Metadata shows.

use super::View;
use crate::controller::ClusterState;
use crate::ids::{BrokerId, LogId};
use crate::log::majority;
use crate::partition::Partition;
use crate::raft::RaftGroup;
use crate::time::Now;

fn is_fenced(cluster: &ClusterState, broker: BrokerId) -> bool {
    cluster.broker(broker).is_some_and(|known| known.is_fenced)
}

/// The leader, and its followers that keep up and are not fenced.
pub(crate) fn in_sync(cluster: &ClusterState, raft: &RaftGroup, now: Now, lag_ms_max: u64) -> Vec<BrokerId> {
    let mut in_sync = raft.in_sync(now, lag_ms_max);
    in_sync.retain(|broker| !is_fenced(cluster, *broker) || raft.leader() == Some(*broker));
    in_sync
}

/// Whether the ISR of a partition that this broker leads is too small for acks=all, or in too few racks.
pub(crate) fn is_short(cluster: &ClusterState, partition: &Partition, in_sync: Vec<BrokerId>) -> bool {
    in_sync.len() < partition.replicas_min() || partition.racks_min() > 1 && cluster.racks_among(in_sync) < partition.racks_min()
}

impl View<'_> {
    pub(crate) fn is_short(&self, partition: &Partition, raft: &RaftGroup) -> bool {
        is_short(self.cluster, partition, self.in_sync(raft))
    }

    /// The ISR of a partition that this broker leads.
    pub(crate) fn in_sync(&self, raft: &RaftGroup) -> Vec<BrokerId> {
        in_sync(self.cluster, raft, self.now, self.replica_lag_ms_max)
    }

    /// Whether too few replicas run both for an election and for acks=all. Kafka still has a leader then, which says so.
    pub(super) fn lacks_replicas(&self, log_id: LogId) -> bool {
        self.replica(log_id).filter(|(_, raft)| raft.leader().is_none()).is_some_and(|(partition, raft)| {
            let voters = || raft.members().voters();
            let running = voters().filter(|voter| !is_fenced(self.cluster, *voter)).count();
            running > 0 && running < partition.replicas_min().min(majority(voters().count()))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::broker::rig::Rig;
    use crate::controller::Command;
    use crate::controller::testing::{registration, state_of};

    #[test]
    fn a_fenced_leader_still_counts_itself() {
        let mut rig = Rig::new();
        rig.topic("orders", 1, &[]);
        let id = rig.view().broker;
        let cluster = state_of(&[Command::RegisterBroker(registration(id.0)), Command::FenceBroker { id, incarnation: 1 }]);
        let view = rig.view();
        let (_, raft) = view.replica(LogId(1)).expect("the only partition");
        assert_eq!(in_sync(&cluster, raft, rig.now, 1_000), [id]);
    }
}
