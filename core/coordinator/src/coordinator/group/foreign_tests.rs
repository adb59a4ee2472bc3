//! Tests that the group coordinator keeps serving all groups, whatever records it finds in `__consumer_offsets`. Any record can
//! be there, because a client with the client id `__admin_client` may produce to that topic.

use super::record::{
    ConsumerGroupCurrentMemberAssignmentKey, ConsumerGroupCurrentMemberAssignmentValue, ConsumerGroupMemberMetadataKey,
    ConsumerGroupMemberMetadataValue, ConsumerGroupMetadataKey, ConsumerGroupMetadataValue, ConsumerGroupRegularExpressionKey,
    ConsumerGroupRegularExpressionValue, ConsumerGroupTargetAssignmentMemberKey, ConsumerGroupTargetAssignmentMemberValue,
    ConsumerGroupTargetAssignmentMetadataKey, ConsumerGroupTargetAssignmentMetadataValue, GroupMetadataKey, GroupMetadataValue,
    OffsetCommitKey, OffsetCommitValue,
};
use super::rig::Rig;
use super::{Question, Record};
use crate::protocol::messages::consumer_group_heartbeat::ConsumerGroupHeartbeatRequest;
use crate::protocol::messages::heartbeat::HeartbeatRequest;
use crate::protocol::messages::join_group::JoinGroupRequest;
use crate::protocol::messages::join_group::request::Protocols;
use crate::protocol::messages::leave_group::{LeaveGroupRequest, request::Members as Leaving};
use crate::protocol::messages::list_groups::ListGroupsRequest;
use crate::protocol::messages::offset_commit::{OffsetCommitRequest, request as commit};
use crate::protocol::messages::offset_fetch::request as fetch;
use crate::protocol::messages::stored::consumer_group_current_member_assignment_value::{
    AssignedPartitions, PartitionsPendingRevocation,
};
use crate::protocol::messages::stored::consumer_group_member_metadata_value::{ClassicMemberMetadata, SupportedProtocols};
use crate::protocol::messages::stored::consumer_group_target_assignment_member_value::TopicPartitions;
use crate::protocol::messages::stored::group_metadata_value::Members;
use crate::protocol::messages::sync_group::SyncGroupRequest;
use crate::protocol::{Bytes, Text, Uuid, Writer};
use crate::random::Random;

/// Few different values, so that records and requests meet, and the ends of each range.
struct Values(Random, [Uuid; 3]);

impl Values {
    fn one_of<T: Clone>(&mut self, values: &[T]) -> T {
        values[usize::try_from(self.0.below(values.len() as u64)).expect("a few")].clone()
    }

    fn i32(&mut self) -> i32 {
        self.one_of(&[i32::MIN, -2, -1, 0, 1, 2, 3, i32::MAX])
    }

    fn i64(&mut self) -> i64 {
        self.one_of(&[i64::MIN, -1, 0, 1, crate::coordinator::rig::START_MS, i64::MAX])
    }

    fn text(&mut self) -> Text {
        self.one_of(&["", "a", "b", "c", "range"]).into()
    }

    fn option<T>(&mut self, value: impl FnOnce(&mut Values) -> T) -> Option<T> {
        if self.0.chance(1, 2) { Some(value(self)) } else { None }
    }

    fn list<T>(&mut self, mut value: impl FnMut(&mut Values) -> T) -> Vec<T> {
        (0..self.0.below(4)).map(|_| value(self)).collect()
    }

    fn topic(&mut self) -> Text {
        self.one_of(&["orders", "bills", "absent"]).into()
    }

    /// A subscription or an assignment, or nonsense.
    fn metadata(&mut self) -> Bytes {
        let mut writer = Writer::new();
        writer.i16(self.one_of(&[-1, 0, 1, 3, 9]));
        if self.0.chance(3, 4) {
            let topics = self.list(Values::topic);
            let has_partitions = self.0.chance(1, 2);
            let partitions = self.list(Values::i32);
            writer.array(&topics, |writer, topic| {
                writer.string(topic);
                if has_partitions {
                    writer.array(&partitions, |writer, partition| writer.i32(*partition));
                }
            });
            writer.nullable_bytes(None);
            writer.i32(0);
            writer.i32(self.i32());
            writer.i16(-1);
        }
        writer.finish_contiguous()
    }

    fn topic_id(&mut self) -> Uuid {
        let ids = self.1;
        self.one_of(&ids)
    }

    fn record(&mut self) -> Record {
        let (group, group_id, member_id): (Text, Text, Text) = ("g".into(), "g".into(), self.text());
        match self.0.below(9) {
            0 => {
                let key = OffsetCommitKey { group, topic: self.topic(), partition: self.i32() };
                let value = |values: &mut Values| OffsetCommitValue {
                    offset: values.i64(),
                    leader_epoch: values.i32(),
                    metadata: values.text(),
                    commit_timestamp: values.i64(),
                    topic_id: values.topic_id(),
                    expire_timestamp: values.i64(),
                    kept_until: values.i64(),
                };
                (key, self.option(value)).into()
            }
            1 | 2 => (GroupMetadataKey { group }, self.option(Values::classic)).into(),
            3 => {
                let value = |values: &mut Values| ConsumerGroupMetadataValue { epoch: values.i32(), metadata_hash: values.i64() };
                (ConsumerGroupMetadataKey { group_id }, self.option(value)).into()
            }
            4 => (ConsumerGroupMemberMetadataKey { group_id, member_id }, self.option(Values::wishes)).into(),
            5 => {
                let value = |values: &mut Values| ConsumerGroupTargetAssignmentMetadataValue {
                    assignment_epoch: values.i32(),
                    assignment_timestamp: values.i64(),
                };
                (ConsumerGroupTargetAssignmentMetadataKey { group_id }, self.option(value)).into()
            }
            6 => {
                let value = |values: &mut Values| ConsumerGroupTargetAssignmentMemberValue {
                    topic_partitions: values
                        .list(|values| TopicPartitions { topic_id: values.topic_id(), partitions: values.list(Values::i32) }),
                };
                (ConsumerGroupTargetAssignmentMemberKey { group_id, member_id }, self.option(value)).into()
            }
            7 => {
                let value = |values: &mut Values| ConsumerGroupRegularExpressionValue {
                    topics: values.list(Values::topic),
                    version: values.i64(),
                    timestamp: values.i64(),
                };
                let regular_expression = self.text();
                (ConsumerGroupRegularExpressionKey { group_id, regular_expression }, self.option(value)).into()
            }
            _ => (ConsumerGroupCurrentMemberAssignmentKey { group_id, member_id }, self.option(Values::assignment)).into(),
        }
    }

    fn classic(&mut self) -> GroupMetadataValue {
        let member = |values: &mut Values| Members {
            member_id: values.text(),
            group_instance_id: values.option(Values::text),
            client_id: values.text(),
            client_host: values.text(),
            rebalance_timeout: values.i32(),
            session_timeout: values.i32(),
            subscription: values.metadata(),
            assignment: values.metadata(),
        };
        GroupMetadataValue {
            protocol_type: self.one_of(&["consumer", "", "connect"]).into(),
            generation: self.i32(),
            protocol: self.option(Values::text),
            leader: self.option(Values::text),
            current_state_timestamp: self.i64(),
            members: self.list(member),
        }
    }

    fn wishes(&mut self) -> ConsumerGroupMemberMetadataValue {
        let protocol = |values: &mut Values| SupportedProtocols { name: values.text(), metadata: values.metadata() };
        ConsumerGroupMemberMetadataValue {
            instance_id: self.option(Values::text),
            rack_id: self.option(Values::text),
            client_id: self.text(),
            client_host: self.text(),
            subscribed_topic_names: self.list(Values::topic),
            subscribed_topic_regex: self.option(|values| values.one_of(&["", "(", "o.*"]).into()),
            rebalance_timeout_ms: self.i32(),
            server_assignor: self.option(|values| values.one_of(&["", "range", "uniform", "mine"]).into()),
            classic_member_metadata: self.option(|values| ClassicMemberMetadata {
                session_timeout_ms: values.i32(),
                supported_protocols: values.list(protocol),
            }),
        }
    }

    fn assignment(&mut self) -> ConsumerGroupCurrentMemberAssignmentValue {
        ConsumerGroupCurrentMemberAssignmentValue {
            member_epoch: self.i32(),
            previous_member_epoch: self.i32(),
            state: self.one_of(&[i8::MIN, 0, 1, 2, 3]),
            assigned_partitions: self.list(|values| AssignedPartitions {
                topic_id: values.topic_id(),
                partitions: values.list(Values::i32),
                assignment_epochs: values.option(|values| values.list(Values::i32)),
            }),
            partitions_pending_revocation: self.list(|values| PartitionsPendingRevocation {
                topic_id: values.topic_id(),
                partitions: values.list(Values::i32),
                assignment_epochs: values.option(|values| values.list(Values::i32)),
            }),
        }
    }

    fn question(&mut self) -> Question {
        let (group_id, member_id): (Text, Text) = ("g".into(), self.text());
        match self.0.below(13) {
            0 | 1 => Question::JoinGroup(JoinGroupRequest {
                group_id,
                session_timeout_ms: 10_000,
                rebalance_timeout_ms: self.i32(),
                member_id,
                group_instance_id: self.option(Values::text),
                protocol_type: self.one_of(&["consumer", "connect"]).into(),
                protocols: self.list(|values| Protocols { name: values.text(), metadata: values.metadata() }),
                ..JoinGroupRequest::default()
            }),
            2 => Question::SyncGroup(SyncGroupRequest {
                group_id,
                generation_id: self.i32(),
                member_id,
                group_instance_id: self.option(Values::text),
                ..SyncGroupRequest::default()
            }),
            3 => Question::Heartbeat(HeartbeatRequest {
                group_id,
                generation_id: self.i32(),
                member_id,
                group_instance_id: self.option(Values::text),
            }),
            4 => {
                let member = |values: &mut Values| Leaving {
                    member_id: values.text(),
                    group_instance_id: values.option(Values::text),
                    ..Leaving::default()
                };
                Question::LeaveGroup(LeaveGroupRequest { group_id, members: self.list(member), ..LeaveGroupRequest::default() })
            }
            5 | 6 => Question::ConsumerGroupHeartbeat(ConsumerGroupHeartbeatRequest {
                group_id,
                member_id,
                member_epoch: self.one_of(&[-2, -1, 0, 0, 0, 1, 2, 3, i32::MAX]),
                instance_id: self.option(Values::text),
                rack_id: self.option(Values::text),
                rebalance_timeout_ms: self.i32(),
                subscribed_topic_names: self.option(|values| values.list(Values::topic)),
                subscribed_topic_regex: self.option(|values| values.one_of(&["", "o.*"]).into()),
                server_assignor: self.option(|values| values.one_of(&["range", "uniform"]).into()),
                topic_partitions: Some(Vec::new()),
            }),
            7 => Question::DescribeGroup(group_id),
            8 => Question::ConsumerGroupDescribe(group_id),
            9 => Question::ListGroups(ListGroupsRequest::default()),
            10 => Question::DeleteGroup(group_id),
            11 => {
                let partitions = self.list(|values| commit::Partitions {
                    partition_index: values.i32(),
                    committed_offset: values.i64(),
                    ..commit::Partitions::default()
                });
                let topics = vec![commit::Topics { name: self.topic(), partitions, ..commit::Topics::default() }];
                let generation_id_or_member_epoch = self.i32();
                let retention_time_ms = self.i64();
                Question::OffsetCommit(OffsetCommitRequest {
                    group_id,
                    generation_id_or_member_epoch,
                    member_id,
                    group_instance_id: self.option(Values::text),
                    retention_time_ms,
                    topics,
                })
            }
            _ => Question::OffsetFetch(fetch::Groups { group_id, ..fetch::Groups::default() }),
        }
    }
}

#[test]
fn a_coordinator_goes_on_whatever_it_finds_in_its_log() {
    for seed in 0..300 {
        let mut rig = Rig::new(&[("group.initial.rebalance.delay.ms", "0"), ("offsets.retention.check.interval.ms", "5000")]);
        let topics = ["orders", "bills"].map(|name| rig.world.create_topic(name, 3));
        let mut values = Values(Random::stream(seed, 0), [topics[0].into(), topics[1].into(), Uuid::ZERO]);
        for _ in 0..3 {
            rig.load_foreign((0..10).map(|_| values.record().encode()).collect());
            for _ in 0..15 {
                let version = values.one_of(&[0, 4, 9]);
                rig.ask(version, values.question());
                let pause = values.one_of(&[0, 0, 0, 1_000, 50_000]);
                rig.pass(pause);
            }
        }
    }
}
