//! Turns the records of share groups and streams groups into JSON, as `layout` does for the other records of their topic.

use super::layout::{Fields, list, names};
use ottla_core::coordinator::CoordinatorRecord;
use ottla_core::coordinator::group::{ShareRecord, StreamsRecord};
use serde_json::{Value, json};

/// The fields of a record whose key has the group, and perhaps a member.
macro_rules! fields {
    ($kind:literal, $key:ident $(.$member:ident)?, $value:ident => $json:tt) => {
        ($kind, json!({"group": $key.group_id.as_str() $(, "member_id": $key.$member.as_str())?}), $value.map(|$value| json!($json)))
    };
}

/// A list of partitions by topic, or of tasks by subtopology.
macro_rules! partitions {
    ($list:expr, $id:ident) => {
        list(&$list, |one| json!({stringify!($id): one.$id.to_string(), "partitions": one.partitions}))
    };
}

/// `None` for a record of another type.
pub(super) fn unpack(record: &CoordinatorRecord) -> Option<Fields> {
    ShareRecord::decode(record).map(share).or_else(|| StreamsRecord::decode(record).map(streams))
}

fn share(record: ShareRecord) -> Fields {
    match record {
        ShareRecord::Metadata(key, value) => fields!("ShareGroupMetadata", key, value => {
            "epoch": value.epoch, "metadata_hash": value.metadata_hash}),
        ShareRecord::MemberMetadata(key, value) => fields!("ShareGroupMemberMetadata", key.member_id, value => {
            "rack_id": value.rack_id.as_deref(), "client_id": value.client_id.as_str(), "client_host": value.client_host.as_str(),
            "subscribed_topic_names": names(&value.subscribed_topic_names)}),
        ShareRecord::TargetAssignmentMetadata(key, value) => fields!("ShareGroupTargetAssignmentMetadata", key, value => {
            "assignment_epoch": value.assignment_epoch, "assignment_timestamp": value.assignment_timestamp}),
        ShareRecord::TargetAssignmentMember(key, value) => fields!("ShareGroupTargetAssignmentMember", key.member_id, value => {
            "topic_partitions": partitions!(value.topic_partitions, topic_id)}),
        ShareRecord::CurrentMemberAssignment(key, value) => {
            fields!("ShareGroupCurrentMemberAssignment", key.member_id, value => {
            "member_epoch": value.member_epoch, "previous_member_epoch": value.previous_member_epoch,
            "assigned_partitions": partitions!(value.assigned_partitions, topic_id)})
        }
    }
}

fn streams(record: StreamsRecord) -> Fields {
    match record {
        StreamsRecord::Metadata(key, value) => fields!("StreamsGroupMetadata", key, value => {
            "epoch": value.epoch, "metadata_hash": value.metadata_hash,
            "validated_topology_epoch": value.validated_topology_epoch}),
        StreamsRecord::MemberMetadata(key, value) => fields!("StreamsGroupMemberMetadata", key.member_id, value => {
            "rack_id": value.rack_id.as_deref(), "client_id": value.client_id.as_str(), "client_host": value.client_host.as_str(),
            "rebalance_timeout_ms": value.rebalance_timeout_ms, "topology_epoch": value.topology_epoch,
            "process_id": value.process_id.as_str(),
            "user_endpoint": value.user_endpoint.map(|one| json!({"host": one.host.as_str(), "port": one.port}))}),
        StreamsRecord::TargetAssignmentMetadata(key, value) => fields!("StreamsGroupTargetAssignmentMetadata", key, value => {
            "assignment_epoch": value.assignment_epoch, "assignment_timestamp": value.assignment_timestamp}),
        StreamsRecord::TargetAssignmentMember(key, value) => {
            fields!("StreamsGroupTargetAssignmentMember", key.member_id, value => {
            "active_tasks": partitions!(value.active_tasks, subtopology_id),
            "standby_tasks": partitions!(value.standby_tasks, subtopology_id)})
        }
        StreamsRecord::CurrentMemberAssignment(key, value) => {
            fields!("StreamsGroupCurrentMemberAssignment", key.member_id, value => {
            "member_epoch": value.member_epoch, "previous_member_epoch": value.previous_member_epoch, "state": value.state,
            "active_tasks": partitions!(value.active_tasks, subtopology_id),
            "standby_tasks": partitions!(value.standby_tasks, subtopology_id),
            "active_tasks_pending_revocation": partitions!(value.active_tasks_pending_revocation, subtopology_id),
            "standby_tasks_pending_revocation": partitions!(value.standby_tasks_pending_revocation, subtopology_id)})
        }
        StreamsRecord::Topology(key, value) => fields!("StreamsGroupTopology", key, value => {
            "epoch": value.epoch, "subtopologies": list(&value.subtopologies, |one| json!({
                "subtopology_id": one.subtopology_id.as_str(), "source_topics": names(&one.source_topics),
                "repartition_sink_topics": names(&one.repartition_sink_topics),
                "repartition_source_topics": list(&one.repartition_source_topics, |topic| Value::from(topic.name.as_str())),
                "state_changelog_topics": list(&one.state_changelog_topics, |topic| Value::from(topic.name.as_str()))}))}),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tasks_that_kafka_stored_become_json() {
        let record = CoordinatorRecord {
            key: b"\0\x15\0\x01g\0\x01a".into(),
            value: Some(b"\0\0\x02\x020\x02\0\0\0\0\0\x01\x01\0".into()),
        };
        let tasks = json!({"active_tasks": [{"subtopology_id": "0", "partitions": [0]}], "standby_tasks": []});
        let key = json!({"group": "g", "member_id": "a"});
        assert_eq!(unpack(&record), Some(("StreamsGroupTargetAssignmentMember", key, Some(tasks))));
    }
}
