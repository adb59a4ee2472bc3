//! Describes a planned move of a partition's replicas. The controller's balancer plans it, and a client can request it.

use crate::ids::BrokerId;

/// A replica counts for so many bytes beside its records, so that empty partitions spread, too.
const REPLICA_BYTES: u64 = 1024 * 1024;

/// A request for reassignments that also names this topic, without partitions, comes from a planner. The balancer may move them again.
pub const PLANNED_MOVES: &str = "ottla:planned";

/// The replicas and the size of a partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Load {
    /// The topic.
    pub topic: String,
    /// The number of the partition.
    pub partition: i32,
    /// Its replicas, the preferred leader first.
    pub replicas: Vec<BrokerId>,
    /// The size of one replica.
    pub bytes: u64,
}

impl Load {
    #[doc(hidden)]
    pub fn weight(&self) -> u64 {
        self.bytes + REPLICA_BYTES
    }
}

/// A planned reassignment.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Move {
    /// The partition as it is.
    pub from: Load,
    /// Its new replicas.
    pub target: Vec<BrokerId>,
    /// Why it moves, in one sentence.
    pub reason: String,
}
