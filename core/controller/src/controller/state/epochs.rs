//! Tracks an upper bound on the leader epochs that partitions have used.
//!
//! Clients ignore Metadata whose leader epoch is lower than one they have seen. So a partition that starts again with an empty
//! log must use a higher leader epoch than it ever had. That happens when its topic is deleted and recreated, or when its only
//! replica is lost with a data folder. Each `epoch_max` in this file is an upper bound on the leader epochs used so far.
//!
//! Each partition elects its leader with Raft, so the controller does not know the current leader epochs. Instead, each broker
//! reports an upper bound (`epoch_max`) to the controller. The broker keeps that bound at least [`LEADER_EPOCHS_AHEAD`] above the
//! highest leader epoch of its partitions.

use super::{BrokerState, ClusterState, PartitionState, TopicState};
use crate::ids::{BrokerId, LeaderEpoch};
use crate::limits::{FIRST_LEADER_EPOCH_MAX, LEADER_EPOCHS_AHEAD};
use crate::sorted::SortedSet;

impl BrokerState {
    /// No partition that this broker led has had an epoch above this one. Replicas that began anew may have reached epochs that
    /// the broker has not told yet. Never above [`FIRST_LEADER_EPOCH_MAX`]: a partition that begins anew needs epochs for its own
    /// leaders.
    fn epoch_max(&self) -> LeaderEpoch {
        let told = self.registration.epoch_max.min(LeaderEpoch(FIRST_LEADER_EPOCH_MAX));
        if self.lost_epoch_max == LeaderEpoch::NONE { told } else { told.max(ahead_of(self.lost_epoch_max)) }
    }
}

impl ClusterState {
    /// No partition on this broker has had an epoch above this one. That includes partitions that began so high that the broker
    /// has not told it yet.
    pub(super) fn epoch_max_on(&self, broker: &BrokerState) -> LeaderEpoch {
        let is_here = |partition: &PartitionState| partition.replicas.contains(&broker.registration.id);
        let here = self.topics.values().filter(|topic| topic.partitions.iter().any(is_here));
        here.map(|topic| ahead_of(topic.earlier_epoch_max)).fold(broker.epoch_max(), LeaderEpoch::max)
    }

    /// No leader of this topic has had an epoch above this one.
    pub(in crate::controller) fn epoch_max_of(&self, topic: &TopicState) -> LeaderEpoch {
        let replicas: SortedSet<BrokerId> = topic.partitions.iter().flat_map(|p| p.replicas.iter().copied()).collect();
        let told = replicas.iter().filter_map(|id| self.brokers.get(id)).map(BrokerState::epoch_max).max();
        told.unwrap_or(LeaderEpoch::NONE).max(ahead_of(topic.earlier_epoch_max))
    }
}

/// An epoch that no leader has reached that was elected fewer than [`LEADER_EPOCHS_AHEAD`] times since `epoch`. In the upper half
/// of the range it is only the next one, so that clients can't use up all epochs by creating and deleting topics.
fn ahead_of(epoch: LeaderEpoch) -> LeaderEpoch {
    let step = if epoch.0 < FIRST_LEADER_EPOCH_MAX / 2 { LEADER_EPOCHS_AHEAD } else { 1 };
    LeaderEpoch(epoch.0.saturating_add(step).min(FIRST_LEADER_EPOCH_MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_million_deletions_of_one_topic_leave_most_epochs() {
        let mut epoch = LeaderEpoch::NONE;
        for _ in 0..1_000_000 {
            epoch = ahead_of(epoch);
        }
        assert!(epoch.0 < i32::MAX / 32, "{epoch}");
        assert_eq!(ahead_of(LeaderEpoch(FIRST_LEADER_EPOCH_MAX / 2)).0, FIRST_LEADER_EPOCH_MAX / 2 + 1);
        assert_eq!(ahead_of(LeaderEpoch(i32::MAX)).0, FIRST_LEADER_EPOCH_MAX);
    }
}
