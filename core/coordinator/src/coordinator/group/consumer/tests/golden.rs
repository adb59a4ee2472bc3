//! Tests that the coordinator's responses and records for the consumer protocol equal those of a real Kafka 4.3.1.

use super::*;
use crate::coordinator::CoordinatorRecord;
use crate::coordinator::group::record::tests::kafkas_batches;
use crate::protocol::messages::consumer_group_describe::response::Groups as Described;
use ConsumerGroupHeartbeatRequest as Request;
use ErrorCode::{
    FencedMemberEpoch, GroupIdNotFound, InvalidRegularExpression, InvalidRequest, UnknownMemberId, UnsupportedAssignor,
};

/// The batches that Kafka wrote for a group, with our times, addresses and topic.
fn kafkas(golden: &str, rig: &Rig, topic: TopicId) -> Vec<Vec<Record>> {
    let now = rig.world.now.wall.0;
    let hash = group(rig).metadata_hash;
    let ours = |batch: Vec<CoordinatorRecord>| {
        batch
            .iter()
            .filter_map(Record::decode)
            .map(|mut record| {
                match &mut record {
                    Record::ConsumerGroupMetadata(key, value) => {
                        key.group_id = GROUP.into();
                        value.iter_mut().filter(|value| value.metadata_hash != 0).for_each(|value| value.metadata_hash = hash);
                    }
                    Record::ConsumerGroupMemberMetadata(key, value) => {
                        key.group_id = GROUP.into();
                        if let Some(value) = value {
                            (value.client_id, value.client_host) = ("client".into(), "/10.0.0.1".into());
                            value.rebalance_timeout_ms = 30_000;
                        }
                    }
                    Record::ConsumerGroupTargetAssignmentMetadata(key, value) => {
                        key.group_id = GROUP.into();
                        value.iter_mut().for_each(|value| value.assignment_timestamp = now);
                    }
                    Record::ConsumerGroupTargetAssignmentMember(key, value) => {
                        key.group_id = GROUP.into();
                        value.iter_mut().flat_map(|value| &mut value.topic_partitions).for_each(|of| of.topic_id = topic.into());
                    }
                    Record::ConsumerGroupCurrentMemberAssignment(key, value) => {
                        key.group_id = GROUP.into();
                        value
                            .iter_mut()
                            .flat_map(|value| &mut value.assigned_partitions)
                            .for_each(|of| of.topic_id = topic.into());
                    }
                    Record::ConsumerGroupRegularExpression(key, value) => {
                        key.group_id = GROUP.into();
                        if let Some(value) = value {
                            (value.version, value.timestamp) = (2, now);
                        }
                    }
                    Record::OffsetCommit(..) | Record::GroupMetadata(..) | Record::ConsumerGroupPartitionMetadata(..) => {}
                }
                record
            })
            .collect::<Vec<_>>()
    };
    let batches =
        kafkas_batches().into_iter().filter(|batch| Record::decode(&batch[0]).is_some_and(|record| *record.group() == *golden));
    batches.map(ours).filter(|batch| !matches!(batch[0], Record::OffsetCommit(..))).collect()
}

#[test]
fn records_of_a_member_are_kafkas() {
    let mut rig = Rig::new(&[]);
    let topic = rig.world.create_topic("r-multi", 1);
    let mut consumer = Consumer::new("oBkosH1uSp6QB3zCFYKwHA", &["r-multi"]);
    consumer.beat(&mut rig);
    let joined = rig.written();
    let expected = kafkas("golden-848", &rig, topic);
    consumer.leave(&mut rig);
    assert_eq!([joined, rig.written()], *expected);
}

#[test]
fn records_of_a_member_with_a_regular_expression_are_kafkas() {
    let mut rig = Rig::new(&[]);
    let topic = rig.world.create_topic("r-multi", 1);
    let mut consumer = Consumer::new("mAXkSbrvRAmNxUF5XQCsvA", &[]);
    consumer.pattern = Some("r-mul.*");
    consumer.beat(&mut rig);
    let mut written = vec![rig.written()];
    rig.pass(0);
    written.push(rig.written());
    consumer.beat(&mut rig);
    written.push(rig.written());
    let expected = kafkas("golden-regex", &rig, topic);
    consumer.leave(&mut rig);
    written.push(rig.written());
    assert_eq!(written, expected);
}

/// The sequence of the golden cases `cgh-…` and `describe-848-…`, with the same names.
#[test]
fn answers_are_kafkas() {
    let mut rig = Rig::new(&[]);
    let topic = rig.world.create_topic("ct", 2);
    let joins = Consumer::new("m", &["ct"]).full();
    let stays = |epoch| Consumer { epoch, ..Consumer::new("m", &["ct"]) }.request();
    let owned = Some(vec![TopicPartitions { topic_id: topic.into(), partitions: vec![0, 1] }]);
    let refused: [(&str, ErrorCode, Request); 13] = [
        ("cgh-empty-group", InvalidRequest, Request { group_id: "".into(), ..joins.clone() }),
        ("cgh-empty-member-v1", InvalidRequest, Request { member_id: "".into(), ..joins.clone() }),
        ("cgh-no-rebalance-timeout", InvalidRequest, Request { rebalance_timeout_ms: -1, ..joins.clone() }),
        ("cgh-null-partitions", InvalidRequest, Request { topic_partitions: None, ..joins.clone() }),
        ("cgh-owned-partitions", InvalidRequest, Request { topic_partitions: owned.clone(), ..joins.clone() }),
        ("cgh-no-subscription", InvalidRequest, Request { subscribed_topic_names: None, ..joins.clone() }),
        ("cgh-bad-assignor", UnsupportedAssignor, Request { server_assignor: Some("nope".into()), ..joins.clone() }),
        ("cgh-bad-regex", InvalidRegularExpression, Request { subscribed_topic_regex: Some("[".into()), ..joins.clone() }),
        ("cgh-empty-instance", InvalidRequest, Request { instance_id: Some("".into()), ..joins.clone() }),
        ("cgh-epoch-3-unknown", GroupIdNotFound, stays(3)),
        ("cgh-leave-unknown", GroupIdNotFound, stays(-1)),
        ("cgh-epoch-minus-3", InvalidRequest, stays(-3)),
        ("cgh-static-leave-no-instance", InvalidRequest, stays(-2)),
    ];
    for (case, expected, request) in refused {
        let answer = send(&mut rig, request);
        assert_eq!(error(&answer), expected, "{case}");
        let nothing = ConsumerGroupHeartbeatResponse::default();
        assert_eq!(ConsumerGroupHeartbeatResponse { error_code: 0, error_message: None, ..answer }, nothing, "{case}");
    }
    assert_eq!(describe(&mut rig).error_code, GroupIdNotFound.code(), "describe-848-unknown");

    let full = |epoch| Request { member_epoch: epoch, topic_partitions: owned.clone(), ..joins.clone() };
    let accepted = [
        ("cgh-join", joins.clone(), Some([0, 1])),
        ("cgh-ack", Request { topic_partitions: owned.clone(), ..stays(2) }, None),
        ("cgh-plain", stays(2), None),
        ("cgh-full", full(2), Some([0, 1])),
        ("cgh-rejoin-epoch-0", joins.clone(), Some([0, 1])),
    ];
    for (case, request, partitions) in accepted {
        let answer = send(&mut rig, request);
        assert_eq!((error(&answer), answer.member_epoch, answer.heartbeat_interval_ms), (ErrorCode::None, 2, 5000), "{case}");
        let assigned = answer.assignment.map(|assignment| assignment.topic_partitions[0].partitions.clone());
        assert_eq!(assigned, partitions.map(Vec::from), "{case}");
    }
    for (case, expected, request) in [
        ("cgh-wrong-epoch", FencedMemberEpoch, stays(12)),
        ("cgh-unknown-member", UnknownMemberId, Request { member_id: "nobody".into(), ..stays(2) }),
    ] {
        assert_eq!(error(&send(&mut rig, request)), expected, "{case}");
    }
    let described = describe(&mut rig);
    let member = &described.members[0];
    assert_eq!((&*described.group_state, described.group_epoch, described.assignment_epoch), ("Stable", 2, 2), "describe-848-v1");
    assert_eq!((&*described.assignor_name, member.member_epoch, member.member_type), ("uniform", 2, 1));
    assert_eq!((&*member.assignment.topic_partitions[0].topic_name, &member.subscribed_topic_regex), ("ct", &Some("".into())));
    assert_eq!(member.assignment.topic_partitions[0].partitions, member.target_assignment.topic_partitions[0].partitions);

    let left = send(&mut rig, stays(-1));
    assert_eq!((error(&left), left.member_epoch, left.heartbeat_interval_ms), (ErrorCode::None, -1, 0), "cgh-leave");
    let described = describe(&mut rig);
    let epochs = (described.group_epoch, described.assignment_epoch, described.members.len());
    assert_eq!((&*described.group_state, epochs), ("Empty", (3, 2, 0)), "describe-848-empty");
}

fn describe(rig: &mut Rig) -> Described {
    let answer = rig.call(1, Question::ConsumerGroupDescribe(GROUP.into()));
    let Answer::ConsumerGroupDescribe(group) = answer else { panic!("{answer:?}") };
    group
}
