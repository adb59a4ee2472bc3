//! [`Layout`]: turns the records of Kafka's internal topics into JSON, with the names of Kafka's fields in snake case.
//!
//! The console decodes the records of `__consumer_offsets` and `__transaction_state` with the same code as the group and
//! transaction coordinators. `core/protocol/layouts/records.txt` lists their fields.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ottla_core::coordinator::CoordinatorRecord;
use ottla_core::coordinator::group::Record;
use ottla_core::coordinator::transaction::State;
use ottla_core::protocol::messages::stored::group_metadata_value::GroupMetadataValue;
use ottla_core::protocol::messages::stored::transaction_log_key::TransactionLogKey;
use ottla_core::protocol::messages::stored::transaction_log_value::TransactionLogValue;
use ottla_core::protocol::{Bytes, Reader, Text, Uuid};
use serde_json::{Value, json};

/// A topic whose records have a fixed layout.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Layout {
    /// `__consumer_offsets`.
    Groups,
    /// `__transaction_state`.
    Transactions,
}

/// A record as JSON.
#[derive(Debug)]
pub struct Unpacked {
    /// Kafka's name of the record's type. The key has it too, as `type`.
    pub kind: &'static str,
    /// The key.
    pub key: String,
    /// The value; `None` for a tombstone.
    pub value: Option<String>,
}

pub(super) type Fields = (&'static str, Value, Option<Value>);

impl Layout {
    /// The layout of a topic, if it has one.
    pub fn of(topic: &str) -> Option<Layout> {
        match topic {
            "__consumer_offsets" => Some(Layout::Groups),
            "__transaction_state" => Some(Layout::Transactions),
            _ => None,
        }
    }

    /// `None` if the record has an unknown type or version.
    pub fn unpack(self, key: Option<&[u8]>, value: Option<&[u8]>) -> Option<Unpacked> {
        let (kind, mut key, value) = match self {
            Layout::Groups => {
                let record = CoordinatorRecord { key: key?.to_vec(), value: value.map(<[u8]>::to_vec) };
                Record::decode(&record).map(group).or_else(|| super::group_layout::unpack(&record))?
            }
            Layout::Transactions => transaction(key?, value)?,
        };
        key["type"] = kind.into();
        Some(Unpacked { kind, key: key.to_string(), value: value.map(|value| value.to_string()) })
    }
}

fn group(record: Record) -> Fields {
    let group = record.group().clone();
    let whole = || json!({"group": group.as_str()});
    let member = |id: &Text| json!({"group": group.as_str(), "member_id": id.as_str()});
    let topic = |id: Uuid, partitions: &[i32]| json!({"topic_id": id.to_string(), "partitions": partitions});
    match record {
        Record::OffsetCommit(key, value) => (
            "OffsetCommit",
            json!({"group": group.as_str(), "topic": key.topic.as_str(), "partition": key.partition}),
            value.map(|value| {
                json!({"offset": value.offset, "leader_epoch": value.leader_epoch, "metadata": value.metadata.as_str(),
                    "commit_timestamp": value.commit_timestamp})
            }),
        ),
        Record::GroupMetadata(_, value) => ("GroupMetadata", whole(), value.as_ref().map(classic)),
        Record::ConsumerGroupMetadata(_, value) => {
            ("ConsumerGroupMetadata", whole(), value.map(|value| json!({"epoch": value.epoch, "metadata_hash": value.metadata_hash})))
        }
        Record::ConsumerGroupPartitionMetadata(_, value) => (
            "ConsumerGroupPartitionMetadata",
            whole(),
            value.map(|value| {
                json!({"topics": list(&value.topics, |one| json!({"topic_name": one.topic_name.as_str(), "num_partitions": one.num_partitions}))})
            }),
        ),
        Record::ConsumerGroupMemberMetadata(key, value) => (
            "ConsumerGroupMemberMetadata",
            member(&key.member_id),
            value.map(|value| {
                json!({"instance_id": value.instance_id.as_deref(), "rack_id": value.rack_id.as_deref(),
                    "client_id": value.client_id.as_str(), "client_host": value.client_host.as_str(),
                    "subscribed_topic_names": names(&value.subscribed_topic_names),
                    "subscribed_topic_regex": value.subscribed_topic_regex.as_deref(),
                    "rebalance_timeout_ms": value.rebalance_timeout_ms, "server_assignor": value.server_assignor.as_deref()})
            }),
        ),
        Record::ConsumerGroupTargetAssignmentMetadata(_, value) => (
            "ConsumerGroupTargetAssignmentMetadata",
            whole(),
            value.map(|value| json!({"assignment_epoch": value.assignment_epoch, "assignment_timestamp": value.assignment_timestamp})),
        ),
        Record::ConsumerGroupTargetAssignmentMember(key, value) => (
            "ConsumerGroupTargetAssignmentMember",
            member(&key.member_id),
            value.map(|value| json!({"topic_partitions": list(&value.topic_partitions, |one| topic(one.topic_id, &one.partitions))})),
        ),
        Record::ConsumerGroupCurrentMemberAssignment(key, value) => (
            "ConsumerGroupCurrentMemberAssignment",
            member(&key.member_id),
            value.map(|value| {
                json!({"member_epoch": value.member_epoch, "previous_member_epoch": value.previous_member_epoch, "state": value.state,
                    "assigned_partitions": list(&value.assigned_partitions, |one| topic(one.topic_id, &one.partitions)),
                    "partitions_pending_revocation": list(&value.partitions_pending_revocation, |one| topic(one.topic_id, &one.partitions))})
            }),
        ),
        Record::ConsumerGroupRegularExpression(key, value) => (
            "ConsumerGroupRegularExpression",
            json!({"group": group.as_str(), "regular_expression": key.regular_expression.as_str()}),
            value.map(|value| json!({"topics": names(&value.topics), "version": value.version, "timestamp": value.timestamp})),
        ),
    }
}

fn classic(value: &GroupMetadataValue) -> Value {
    let members = list(&value.members, |one| {
        json!({"member_id": one.member_id.as_str(), "group_instance_id": one.group_instance_id.as_deref(),
            "client_id": one.client_id.as_str(), "client_host": one.client_host.as_str(),
            "rebalance_timeout": one.rebalance_timeout, "session_timeout": one.session_timeout,
            "subscription": STANDARD.encode(&one.subscription), "assignment": STANDARD.encode(&one.assignment)})
    });
    json!({"protocol_type": value.protocol_type.as_str(), "generation": value.generation, "protocol": value.protocol.as_deref(),
        "leader": value.leader.as_deref(), "current_state_timestamp": value.current_state_timestamp, "members": members})
}

fn transaction(key: &[u8], value: Option<&[u8]>) -> Option<Fields> {
    let open = |bytes| Reader::versioned(Bytes::copy_from_slice(bytes)).ok();
    let (0, mut key) = open(key)? else { return None };
    let key = json!({"transactional_id": TransactionLogKey::decode(&mut key, 0).ok()?.transactional_id.as_str()});
    let Some(value) = value else { return Some(("TransactionLog", key, None)) };
    let (version @ 0..=1, mut value) = open(value)? else { return None };
    let value = TransactionLogValue::decode(&mut value, version).ok()?;
    let state = State::ALL.get(usize::try_from(value.transaction_status).ok()?)?;
    let partitions = value.transaction_partitions.unwrap_or_default();
    let value = json!({"producer_id": value.producer_id, "producer_epoch": value.producer_epoch,
        "transaction_timeout_ms": value.transaction_timeout_ms, "transaction_status": state.name(),
        "transaction_partitions": list(&partitions, |one| json!({"topic": one.topic.as_str(), "partition_ids": one.partition_ids})),
        "transaction_last_update_timestamp_ms": value.transaction_last_update_timestamp_ms,
        "transaction_start_timestamp_ms": value.transaction_start_timestamp_ms});
    Some(("TransactionLog", key, Some(value)))
}

pub(super) fn list<T>(items: &[T], one: impl Fn(&T) -> Value) -> Value {
    items.iter().map(one).collect()
}

pub(super) fn names(names: &[Text]) -> Value {
    list(names, |name| name.as_str().into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_core::record::{BatchHeader, Records};

    #[test]
    fn every_record_that_kafka_wrote_becomes_json() {
        let (mut rest, mut kinds) = (&include_bytes!("../../../../tests/golden/records/consumer_offsets.log")[..], Vec::new());
        while let Ok(header) = BatchHeader::parse(rest) {
            let batch;
            (batch, rest) = rest.split_at(header.total_len());
            for record in
                Records::new(&batch[BatchHeader::SIZE..], header.record_count).flatten().filter(|_| !header.is_control())
            {
                let unpacked = Layout::Groups.unpack(record.key, record.value).expect("a known type");
                assert_eq!(unpacked.value.is_some(), record.value.is_some());
                assert!(unpacked.key.contains("\"group\":"), "{unpacked:?}");
                kinds.push(unpacked.kind);
            }
        }
        assert!(kinds.contains(&"OffsetCommit") && kinds.contains(&"GroupMetadata"), "{kinds:?}");
    }
}
