//! [`Live`] holds the state of streams groups that `__consumer_offsets` does not store. It has only groups with members.

use super::sizing::Sizing;
use super::topology::Topology;
use crate::controller::ClusterState;
use crate::protocol::Text;
use crate::sorted::SortedMap;
use crate::time::Instant;
use std::sync::Arc;

/// Groups by id.
#[derive(Debug, Default)]
pub struct Live {
    pub(super) groups: SortedMap<Text, LiveGroup>,
}

/// One group.
#[derive(Debug, Default)]
pub(super) struct LiveGroup {
    /// The result of the last heartbeat's look at the topics.
    pub sizing: Option<Arc<Sizing>>,
    /// The first member that has asked all members to stop. As in Kafka, a new coordinator does not know of it.
    pub stopped_by: Option<Text>,
    /// A member that sends another number gets the endpoints of all members.
    pub endpoint_epoch: i32,
    /// Until then, the heartbeats of members don't ask for the missing topics again.
    pub create_at: Instant,
    /// The members that have confirmed their tasks since the last answer with tasks. An entry ends with its member.
    pub confirmations: SortedMap<Text, Confirmation>,
}

/// A member has reported exactly its assigned tasks, in its present epoch.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) enum Confirmation {
    /// It has reported no other tasks since then.
    Holds,
    /// Its last heartbeat has reported other tasks.
    Withdrawn,
}

impl Live {
    /// The group's topology with the present topics.
    pub(super) fn sizing(&self, id: &str, topology: &Topology, cluster: &ClusterState) -> Arc<Sizing> {
        let known = self.groups.get(id).and_then(|group| group.sizing.clone());
        known
            .filter(|known| known.revision == cluster.topics_revision())
            .unwrap_or_else(|| Arc::new(Sizing::new(topology, cluster)))
    }
}

impl LiveGroup {
    /// An endpoint is new or gone, or has other tasks.
    pub fn endpoints_changed(&mut self) {
        self.endpoint_epoch = self.endpoint_epoch.checked_add(1).unwrap_or(0);
    }
}
