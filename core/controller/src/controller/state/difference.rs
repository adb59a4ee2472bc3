//! Computes the changes between two versions of the cluster metadata. A broker needs them when it installs a metadata snapshot,
//! because it did not see the records before that snapshot.

use super::{Change, ClusterState};

impl ClusterState {
    /// The changes that lead from `before` to this state, as commands would have reported them.
    /// Each topic, broker and resource reports only the last.
    pub(in crate::controller) fn changes_since(&self, before: &ClusterState) -> Vec<Change> {
        let mut changes = Vec::new();
        if self.birth != before.birth {
            changes.push(Change::Begun(self.birth));
        }
        if self.level() != before.level() {
            changes.push(Change::Finalized);
        }
        if self.elastic.profiles != before.elastic.profiles {
            changes.push(Change::Profiles);
        }
        // Deletions first: another topic may have the name now.
        let gone = before.topics.values().filter(|topic| !self.names.contains_key(&topic.id));
        changes.extend(gone.map(|topic| Change::TopicDeleted(Box::new(topic.clone()))));
        // Before the brokers: a broker that sees its new data folder registered relies on the members of its replicas.
        let assigned = self.elastic.assignments.iter().filter(|(log_id, now)| before.changed_assignment(**log_id) != Some(now));
        changes.extend(assigned.map(|(log_id, _)| Change::Assigned(vec![*log_id])));
        let brokers = self.brokers.iter().filter(|(id, broker)| before.brokers.get(id) != Some(broker));
        changes.extend(brokers.map(|(id, _)| Change::Broker(*id)));
        let resources = self.configs.keys().chain(before.configs.keys().filter(|resource| !self.configs.contains_key(resource)));
        let changed = resources.filter(|resource| self.configs(resource) != before.configs(resource));
        changes.extend(changed.cloned().map(Change::Configs));
        for topic in self.topics.values() {
            match before.topic_by_id(topic.id) {
                None => changes.push(Change::TopicCreated(topic.id)),
                Some(known) => {
                    if known.partitions.len() < topic.partitions.len() {
                        changes.push(Change::PartitionsAdded { topic: topic.id, first: known.partitions.len() });
                    }
                    if known.configs != topic.configs {
                        changes.push(Change::TopicConfigs(topic.id));
                    }
                }
            }
        }
        changes
    }
}
