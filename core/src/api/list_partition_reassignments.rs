//! ListPartitionReassignments: the partitions whose replicas are moving.
//!
//! `kafka-topics --describe` sends ListPartitionReassignments, too. The broker returns no error for a topic or partition that
//! does not exist.
//!
//! The behaviour follows KIP-455. Tests compare with the recorded answers of a real Kafka: the cases `list-reassignments*` in
//! `tests/golden`.

use super::View;
use crate::protocol::messages::list_partition_reassignments::response::{Partitions, Topics};
use crate::protocol::messages::list_partition_reassignments::{
    ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse,
};
use crate::sorted::{SortedMap, SortedSet};

/// Answers a request.
#[must_use]
pub fn respond(view: &View<'_>, request: &ListPartitionReassignmentsRequest) -> ListPartitionReassignmentsResponse {
    let named = request.topics.iter().flatten();
    let named: SortedSet<_> = named
        .flat_map(|topic| topic.partition_indexes.iter().filter_map(|number| view.cluster.log_of(&topic.name, *number)))
        .collect();
    let mut topics: SortedMap<&str, Vec<Partitions>> = SortedMap::new();
    for (log_id, assignment) in view.cluster.changed_assignments().filter(|(_, assignment)| assignment.is_moving()) {
        let is_asked = request.topics.is_none() || named.contains(&log_id);
        let Some((topic, partition_index, partition)) = view.cluster.place_of(log_id).filter(|_| is_asked) else { continue };
        topics.entry(&topic.name).or_default().push(Partitions {
            partition_index,
            replicas: partition.replicas.iter().map(|broker| broker.0).collect(),
            adding_replicas: assignment.adding().map(|broker| broker.0).collect(),
            removing_replicas: assignment.removing().map(|broker| broker.0).collect(),
        });
    }
    let topics = topics.into_iter().map(|(name, partitions)| Topics { name: name.into(), partitions }).collect();
    ListPartitionReassignmentsResponse { error_message: None, topics, ..ListPartitionReassignmentsResponse::default() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::broker::rig::Rig;

    #[test]
    fn list_reassignments() {
        let answer = Rig::new().ask(&ListPartitionReassignmentsRequest::default(), 0);
        assert_eq!((answer.error_code, answer.error_message, answer.topics.len()), (0, None, 0));
    }
}
