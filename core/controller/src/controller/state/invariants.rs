//! [`ClusterState::check_invariants`]: checks that the maps of the cluster's state agree with each other.

use super::super::topic_name::collision_key;
use super::ClusterState;
use crate::ids::LogId;
use crate::limits::{CONFIG_RESOURCES_MAX, DELETED_TOPICS_REMEMBERED};

impl ClusterState {
    /// Asserts the invariants of the module doc. Walks everything: for simulation and tests.
    pub fn check_invariants(&self) {
        assert_eq!(self.names.len(), self.topics.len(), "every topic has one id");
        assert_eq!(self.collisions.len(), self.topics.len(), "no two names collide");
        assert!(self.next_log > LogId::CONTROLLER, "log 0 is the controller");
        assert!(self.deleted.len() <= DELETED_TOPICS_REMEMBERED, "memory of deleted topics is bounded");
        self.deleted_epochs.check_invariants();
        assert!(self.configs.len() <= CONFIG_RESOURCES_MAX, "resources with settings are bounded");
        assert!(self.configs.values().all(|values| !values.is_empty()), "a resource without settings has no entry");
        let mut logs = 0;
        for (name, topic) in &self.topics {
            assert_eq!(*name, topic.name, "topics are filed under their name");
            assert_eq!(self.names.get(&topic.id), Some(name), "ids lead to names");
            assert_eq!(self.collisions.get(&collision_key(name)), Some(name), "collision keys lead to names");
            for (number, partition) in (0..).zip(&topic.partitions) {
                logs += 1;
                assert!(partition.log_id < self.next_log, "log ids ascend");
                assert_eq!(self.partition_of(partition.log_id), Some((topic.id, number)), "logs lead to partitions");
                assert!(!partition.replicas.is_empty(), "a partition has a replica");
                assert!(partition.replicas.iter().all(|b| self.brokers.contains_key(b)), "replicas are registered");
                let is_twice = |(place, broker)| partition.replicas[..place].contains(broker);
                assert!(!partition.replicas.iter().enumerate().any(is_twice), "no replica stands twice in a list");
            }
        }
        assert_eq!(logs, self.logs.len(), "no log without a partition");
        assert_eq!(self.bytes, self.count_bytes(), "all topics and settings are counted");
    }
}
