//! Tests requests about consumer groups on one broker: committed offsets, and the behaviour of the group coordinator.

use crate::broker::CoordinatorChange;
use crate::broker::rig::Rig;
use crate::limits::{
    COORDINATOR_LOAD_BYTES, DELETED_TOPICS_REMEMBERED, EXPIRY_GROUPS_PER_TURN, GROUP_FILTERS_MAX, GROUPS_PER_REQUEST_MAX,
    MENTIONS_MAX, OFFSETS_PER_REQUEST_MAX,
};
use crate::protocol::messages::consumer_group_describe::ConsumerGroupDescribeRequest;
use crate::protocol::messages::consumer_group_heartbeat::ConsumerGroupHeartbeatRequest;
use crate::protocol::messages::create_partitions::{CreatePartitionsRequest, request::Topics};
use crate::protocol::messages::delete_groups::DeleteGroupsRequest;
use crate::protocol::messages::delete_topics::{DeleteTopicsRequest, request::Topics as DeletedTopic};
use crate::protocol::messages::describe_groups::DescribeGroupsRequest;
use crate::protocol::messages::describe_transactions::DescribeTransactionsRequest;
use crate::protocol::messages::find_coordinator::FindCoordinatorRequest;
use crate::protocol::messages::heartbeat::HeartbeatRequest;
use crate::protocol::messages::join_group::{JoinGroupRequest, request::Protocols};
use crate::protocol::messages::list_groups::ListGroupsRequest;
use crate::protocol::messages::offset_commit::{OffsetCommitRequest, request as commit};
use crate::protocol::messages::offset_delete::{OffsetDeleteRequest, request as delete};
use crate::protocol::messages::offset_fetch::{OffsetFetchRequest, request as fetch};
use crate::protocol::messages::sync_group::{SyncGroupRequest, request::Assignments};
use crate::protocol::messages::txn_offset_commit::{TxnOffsetCommitRequest, request as in_transaction};
use crate::protocol::{Bytes, ErrorCode, Text, Uuid};

/// A broker whose coordinators have loaded their logs, with the topic `orders`.
fn rig() -> Rig {
    let mut rig = Rig::with_settings(&[("offsets.retention.check.interval.ms", "1000")]);
    rig.topic("orders", 2, &[]);
    find(&mut rig, "g");
    rig.advance(3_000);
    assert_eq!(find(&mut rig, "g"), 0);
    rig
}

fn find(rig: &mut Rig, group: &str) -> i16 {
    let request = FindCoordinatorRequest { coordinator_keys: vec![group.into()], ..Default::default() };
    rig.ask(&request, 6).coordinators[0].error_code
}

fn commit(rig: &mut Rig, group: &str, topic: &str, partition: i32, offset: i64) -> i16 {
    let partitions = vec![commit::Partitions {
        partition_index: partition,
        committed_offset: offset,
        committed_leader_epoch: -1,
        committed_metadata: Some("note".into()),
    }];
    let topics = vec![commit::Topics { topic_id: Uuid::ZERO, name: topic.into(), partitions }];
    let request = OffsetCommitRequest { group_id: group.into(), topics, ..OffsetCommitRequest::default() };
    rig.ask(&request, 8).topics[0].partitions[0].error_code
}

/// The committed offset of `orders`-0, and its metadata.
fn committed(rig: &mut Rig, group: &str) -> (i64, Text) {
    let topics = vec![fetch::GroupsTopics { topic_id: Uuid::ZERO, name: "orders".into(), partition_indexes: vec![0] }];
    let groups = vec![fetch::Groups { group_id: group.into(), topics: Some(topics), ..fetch::Groups::default() }];
    let answer = rig.ask(&OffsetFetchRequest { groups, ..Default::default() }, 8);
    let partition = &answer.groups[0].topics[0].partitions[0];
    (partition.committed_offset, partition.metadata.clone().unwrap_or_default())
}

#[test]
fn the_first_client_creates_the_topic_of_the_coordinators() {
    let mut rig = Rig::new();
    let heartbeat = HeartbeatRequest { group_id: "g".into(), ..Default::default() };
    let unavailable = ErrorCode::CoordinatorNotAvailable.code();
    assert_eq!(rig.ask(&heartbeat, 4).error_code, ErrorCode::NotCoordinator.code());
    assert_eq!(find(&mut rig, "g"), unavailable);
    rig.advance(3_000);
    assert_eq!(find(&mut rig, "g"), 0);
    assert_eq!(rig.view().cluster.topic("__consumer_offsets").map(|topic| topic.partitions.len()), Some(50));
    assert_eq!(rig.ask(&heartbeat, 4).error_code, ErrorCode::UnknownMemberId.code());
}

#[test]
fn a_member_gets_its_assignment_only_when_the_record_is_committed() {
    let mut rig = rig();
    let join = JoinGroupRequest {
        group_id: "g".into(),
        session_timeout_ms: 10_000,
        rebalance_timeout_ms: 10_000,
        protocol_type: "connect".into(),
        protocols: vec![Protocols { name: "sessioned".into(), ..Protocols::default() }],
        ..JoinGroupRequest::default()
    };
    let number = rig.send(&join, 3);
    rig.advance(3_100);
    let member_id = rig.answer::<JoinGroupRequest>(number, 3).expect("the initial delay is over").member_id;
    let assignment = Bytes::from_static(b"tasks");
    let assignments = vec![Assignments { member_id: member_id.clone(), assignment: assignment.clone() }];
    let sync = SyncGroupRequest { group_id: "g".into(), generation_id: 1, member_id, assignments, ..Default::default() };
    rig.fsync_stalls = true;
    // The second request finds a stable group and writes no record. It must wait, too.
    let numbers = [rig.send(&sync, 3), rig.send(&sync, 3)];
    rig.advance(100);
    let assigned = |rig: &mut Rig| numbers.map(|number| Some(rig.answer::<SyncGroupRequest>(number, 3)?.assignment));
    assert_eq!(assigned(&mut rig), [None, None]);
    rig.release_fsyncs();
    assert_eq!(assigned(&mut rig), [Some(assignment.clone()), Some(assignment)]);
}

#[test]
fn committed_offsets_survive_a_restart() {
    let mut rig = rig();
    assert_eq!(committed(&mut rig, "g"), (-1, "".into()));
    assert_eq!(commit(&mut rig, "g", "orders", 0, 7), 0);
    assert_eq!(commit(&mut rig, "g", "orders", 0, 5), 0, "a consumer may go back");
    assert_eq!(commit(&mut rig, "other", "orders", 0, 9), 0);
    let mut rig = rig.restart();
    rig.advance(3_000);
    assert_eq!(committed(&mut rig, "g"), (5, "note".into()));
    assert_eq!(committed(&mut rig, "other"), (9, "note".into()));
}

#[test]
fn offsets_belong_to_a_topic_and_not_to_its_name() {
    let mut rig = rig();
    assert_eq!(commit(&mut rig, "g", "absent", 0, 1), ErrorCode::UnknownTopicOrPartition.code());
    assert_eq!(commit(&mut rig, "g", "orders", 2, 1), ErrorCode::UnknownTopicOrPartition.code());
    assert_eq!(commit(&mut rig, "g", "orders", 0, 7), 0);
    let topics = vec![DeletedTopic { name: Some("orders".into()), topic_id: Uuid::ZERO }];
    rig.send(&DeleteTopicsRequest { topics, timeout_ms: 1000, ..Default::default() }, 6);
    rig.advance(100);
    rig.topic("orders", 2, &[]);
    assert_eq!(committed(&mut rig, "g"), (-1, "".into()));
    let all = vec![fetch::Groups { group_id: "g".into(), topics: None, ..fetch::Groups::default() }];
    assert_eq!(rig.ask(&OffsetFetchRequest { groups: all, ..Default::default() }, 8).groups[0].topics, []);
    // The coordinator removes the old offset, and then the group that has nothing else.
    assert_eq!(groups(&mut rig), ["g"]);
    rig.advance(1_000);
    assert_eq!(groups(&mut rig), [""; 0]);
}

fn groups(rig: &mut Rig) -> Vec<Text> {
    rig.ask(&ListGroupsRequest::default(), 5).groups.into_iter().map(|group| group.group_id).collect()
}

#[test]
fn a_coordinator_examines_many_groups_in_turns() {
    let mut rig = Rig::with_settings(&[("offsets.retention.check.interval.ms", "1000"), ("offsets.topic.num.partitions", "1")]);
    rig.topic("orders", 2, &[]);
    find(&mut rig, "g");
    rig.advance(3_000);
    for group in 0..=EXPIRY_GROUPS_PER_TURN {
        assert_eq!(commit(&mut rig, &format!("g{group}"), "orders", 0, 7), 0);
    }
    rig.now.wall.0 += 8 * 24 * 3_600_000;
    rig.advance(2_000);
    assert_eq!(groups(&mut rig), [""; 0]);
}

#[test]
fn offsets_expire_after_their_retention_time() {
    let mut rig = rig();
    assert_eq!(commit(&mut rig, "g", "orders", 0, 7), 0);
    rig.advance(1_000);
    assert_eq!(committed(&mut rig, "g").0, 7);
    rig.now.wall.0 += 7 * 24 * 3_600_000;
    rig.advance(1_000);
    assert_eq!((committed(&mut rig, "g").0, groups(&mut rig)), (-1, vec![]));
}

#[test]
fn offsets_and_groups_can_be_deleted() {
    let mut rig = rig();
    for (group, partition) in [("a", 0), ("a", 1), ("b", 0)] {
        assert_eq!(commit(&mut rig, group, "orders", partition, 7), 0);
    }
    let partitions = [0, 9].map(|partition_index| delete::Partitions { partition_index }).to_vec();
    let topics = vec![delete::Topics { name: "orders".into(), partitions }];
    let answer = rig.ask(&OffsetDeleteRequest { group_id: "a".into(), topics }, 0);
    let codes: Vec<_> = answer.topics[0].partitions.iter().map(|partition| partition.error_code).collect();
    assert_eq!((answer.error_code, codes), (0, vec![0, ErrorCode::UnknownTopicOrPartition.code()]));
    assert_eq!((committed(&mut rig, "a").0, committed(&mut rig, "b").0), (-1, 7));
    assert_eq!(commit(&mut rig, "a", "orders", 0, 8), 0, "it has two offsets again");
    let answer = rig.ask(&DeleteGroupsRequest { groups_names: vec!["a".into(), "none".into()] }, 2);
    let codes: Vec<_> = answer.results.iter().map(|result| result.error_code).collect();
    assert_eq!(codes, [0, ErrorCode::GroupIdNotFound.code()]);
    let rig = &mut rig.restart();
    rig.advance(3_000);
    assert_eq!(groups(rig), ["b"]);
}

#[test]
fn a_group_with_offsets_only_is_an_empty_classic_group() {
    let mut rig = rig();
    assert_eq!(commit(&mut rig, "g", "orders", 0, 7), 0);
    let request =
        |include| DescribeGroupsRequest { groups: vec!["g".into(), "none".into()], include_authorized_operations: include };
    let answer = rig.ask(&request(true), 6);
    let described = |at: usize| {
        let group = &answer.groups[at];
        (group.error_code, &*group.group_state, &*group.protocol_type, group.authorized_operations)
    };
    assert_eq!(described(0), (0, "Empty", "", 3400));
    assert_eq!(described(1).0, ErrorCode::GroupIdNotFound.code());
    assert_eq!(rig.ask(&request(false), 5).groups[1].error_code, 0);
    let list = |rig: &mut Rig, state: &str, kind: &str| {
        let request = ListGroupsRequest { states_filter: vec![state.into()], types_filter: vec![kind.into()] };
        rig.ask(&request, 5).groups.len()
    };
    assert_eq!(
        [list(&mut rig, "empty", "Classic"), list(&mut rig, "Stable", "classic"), list(&mut rig, "Empty", "x")],
        [1, 0, 0]
    );
}

#[test]
fn more_partitions_of_the_topic_of_the_coordinators_would_lose_offsets() {
    let mut rig = rig();
    assert_eq!(commit(&mut rig, "g", "orders", 0, 7), 0);
    let growth = Topics { name: "__consumer_offsets".into(), count: 97, assignments: None };
    let request = CreatePartitionsRequest { topics: vec![growth], timeout_ms: 1_000, validate_only: false };
    let number = rig.send(&request, 3);
    rig.advance(3_000);
    let answer = rig.answer::<CreatePartitionsRequest>(number, 3).expect("it is answered");
    assert_eq!(committed(&mut rig, "g").0, 7);
    assert_eq!(answer.results[0].error_code, ErrorCode::InvalidPartitions.code());
}

/// Versions 2 to 4 of OffsetCommit say how long the offset is kept.
#[test]
fn an_offset_with_its_own_retention_time_does_not_outlive_its_topic() {
    let mut rig = rig();
    let partitions = vec![commit::Partitions { partition_index: 0, committed_offset: 7, ..commit::Partitions::default() }];
    let topics = vec![commit::Topics { topic_id: Uuid::ZERO, name: "orders".into(), partitions }];
    let request = OffsetCommitRequest { group_id: "g".into(), topics, retention_time_ms: 3_600_000, ..Default::default() };
    assert_eq!(rig.ask(&request, 3).topics[0].partitions[0].error_code, 0);
    assert_eq!(committed(&mut rig, "g").0, 7);
    let topics = vec![DeletedTopic { name: Some("orders".into()), topic_id: Uuid::ZERO }];
    rig.send(&DeleteTopicsRequest { topics, timeout_ms: 1000, ..Default::default() }, 6);
    rig.advance(100);
    rig.topic("orders", 2, &[]);
    assert_eq!(committed(&mut rig, "g").0, -1);
}

#[test]
fn a_request_that_names_very_many_groups_gets_some_answers_at_a_time() {
    let mut rig = rig();
    let groups: Vec<Text> = (0..=GROUPS_PER_REQUEST_MAX).map(|number| format!("g{number}").into()).collect();
    let later = ErrorCode::CoordinatorLoadInProgress.code();
    let check = |codes: Vec<i16>, first: i16| {
        assert_eq!((codes.len(), codes[0], codes[codes.len() - 2], codes[codes.len() - 1]), (groups.len(), first, first, later));
    };
    let request = DescribeGroupsRequest { groups: groups.clone(), include_authorized_operations: false };
    let missing = ErrorCode::GroupIdNotFound.code();
    check(rig.ask(&request, 6).groups.iter().map(|group| group.error_code).collect(), missing);
    let request = DeleteGroupsRequest { groups_names: groups.clone() };
    check(rig.ask(&request, 2).results.iter().map(|group| group.error_code).collect(), missing);
    let request = FindCoordinatorRequest { coordinator_keys: groups.clone(), ..Default::default() };
    check(rig.ask(&request, 6).coordinators.iter().map(|group| group.error_code).collect(), 0);
}

#[test]
fn a_request_for_more_offsets_than_any_cluster_has_is_refused() {
    let mut rig = rig();
    let mut fetch = |partitions: usize| {
        let topics =
            vec![fetch::GroupsTopics { name: "orders".into(), partition_indexes: vec![1; partitions], ..Default::default() }];
        let groups = vec![fetch::Groups { group_id: "g".into(), topics: Some(topics), ..fetch::Groups::default() }; 2];
        let answer = rig.ask(&OffsetFetchRequest { groups, ..Default::default() }, 8);
        [0, 1].map(|group| answer.groups[group].error_code)
    };
    assert_eq!(fetch(OFFSETS_PER_REQUEST_MAX / 2), [0, 0]);
    assert_eq!(fetch(OFFSETS_PER_REQUEST_MAX / 2 + 1), [0, ErrorCode::InvalidRequest.code()]);
}

#[test]
fn a_request_that_repeats_an_id_or_an_offset_gets_a_few_answers() {
    let mut rig = rig();
    assert_eq!(commit(&mut rig, "g", "orders", 0, 7), 0);
    let check = |codes: Vec<i16>| {
        assert_eq!(codes.iter().position(|code| *code == ErrorCode::InvalidRequest.code()), Some(MENTIONS_MAX), "{codes:?}");
    };
    let ids = vec![Text::from("g"); MENTIONS_MAX + 1];
    let answer = rig.ask(&DescribeGroupsRequest { groups: ids.clone(), ..Default::default() }, 6);
    check(answer.groups.iter().map(|group| group.error_code).collect());
    let answer = rig.ask(&DescribeTransactionsRequest { transactional_ids: ids.clone() }, 0);
    check(answer.transaction_states.iter().map(|state| state.error_code).collect());
    let answer = rig.ask(&ConsumerGroupDescribeRequest { group_ids: ids, ..Default::default() }, 0);
    check(answer.groups.iter().map(|group| group.error_code).collect());
    let topic = fetch::GroupsTopics { name: "orders".into(), partition_indexes: vec![0], ..Default::default() };
    let group = fetch::Groups { group_id: "g".into(), topics: Some(vec![topic; MENTIONS_MAX + 1]), ..Default::default() };
    let answer = rig.ask(&OffsetFetchRequest { groups: vec![group; MENTIONS_MAX + 1], ..Default::default() }, 8);
    check(answer.groups.iter().map(|group| group.error_code).collect());
    check(answer.groups[0].topics.iter().map(|topic| topic.partitions[0].error_code).collect());
}

#[test]
fn a_list_of_groups_has_a_bounded_number_of_filters() {
    let mut rig = rig();
    let mut request = ListGroupsRequest { states_filter: vec!["Empty".into(); GROUP_FILTERS_MAX], types_filter: Vec::new() };
    assert_eq!(rig.ask(&request, 5).error_code, 0);
    request.types_filter.push("classic".into());
    assert_eq!(rig.ask(&request, 5).error_code, ErrorCode::InvalidRequest.code());
}

/// Long ids make a log of several slices, also after the compaction.
#[test]
fn a_compaction_during_a_load_loses_no_offset_and_brings_none_back() {
    let mut rig = Rig::with_settings(&[("offsets.topic.num.partitions", "1")]);
    rig.topic("orders", 1, &[]);
    find(&mut rig, "g");
    rig.advance(3_000);
    let ids: Vec<String> = (0..90).map(|number| format!("{number:030000}")).collect();
    ids.iter().for_each(|id| assert_eq!(commit(&mut rig, id, "orders", 0, 1), 0));
    for three in ids.chunks(3) {
        assert_eq!(commit(&mut rig, &three[1], "orders", 0, 2), 0);
        rig.ask(&DeleteGroupsRequest { groups_names: vec![three[2].as_str().into()] }, 2);
    }
    rig.read_stalls_from = Some(COORDINATOR_LOAD_BYTES);
    // The deletion of an old recovery point would wait for the stalled read, and the compaction for that deletion.
    rig.raft.recovery_point_bytes = u64::MAX;
    let mut rig = rig.restart();
    rig.advance(30_000);
    assert_eq!(rig.broker.status().compactions.count, 1);
    assert_eq!(commit(&mut rig, "g", "orders", 0, 1), ErrorCode::CoordinatorLoadInProgress.code());
    assert_eq!(rig.ask(&ListGroupsRequest::default(), 5).error_code, ErrorCode::CoordinatorLoadInProgress.code());
    rig.release_fsyncs();
    let offsets = |rig: &mut Rig| ids.iter().map(|id| committed(rig, id).0).collect::<Vec<_>>();
    assert_eq!(offsets(&mut rig), [1, 2, -1].repeat(30));
    assert_eq!(offsets(&mut rig.restart()), [1, 2, -1].repeat(30));
}

#[test]
fn an_offset_with_its_own_retention_time_expires_after_that_time() {
    let mut rig = rig();
    let partitions = vec![commit::Partitions { partition_index: 0, committed_offset: 7, ..commit::Partitions::default() }];
    let topics = vec![commit::Topics { topic_id: Uuid::ZERO, name: "orders".into(), partitions }];
    let day_ms = 24 * 3_600_000;
    rig.ask(&OffsetCommitRequest { group_id: "g".into(), topics, retention_time_ms: 30 * day_ms, ..Default::default() }, 3);
    for expected in [7, -1] {
        rig.now.wall.0 += 20 * day_ms;
        rig.advance(1_000);
        assert_eq!(committed(&mut rig, "g").0, expected);
    }
}

/// The error of a commit by a member that no group has.
fn commit_as_member(rig: &mut Rig, topic: &str, version: i16) -> i16 {
    let topics = vec![commit::Topics { name: topic.into(), partitions: vec![Default::default()], ..Default::default() }];
    let request = OffsetCommitRequest {
        group_id: "g".into(),
        member_id: "m".into(),
        generation_id_or_member_epoch: 3,
        topics,
        ..Default::default()
    };
    rig.ask(&request, version).topics[0].partitions[0].error_code
}

fn commit_in_transaction(rig: &mut Rig, group: &str) -> i16 {
    let topics = vec![in_transaction::Topics { name: "orders".into(), partitions: vec![Default::default()] }];
    let request = TxnOffsetCommitRequest { transactional_id: "t".into(), group_id: group.into(), topics, ..Default::default() };
    rig.ask(&request, 3).topics[0].partitions[0].error_code
}

fn describe_consumers(rig: &mut Rig, group: &str) -> i16 {
    rig.ask(&ConsumerGroupDescribeRequest { group_ids: vec![group.into()], ..Default::default() }, 1).groups[0].error_code
}

#[test]
fn a_commit_to_an_unknown_group_has_the_error_of_its_version() {
    let mut rig = rig();
    assert_eq!([8, 9].map(|version| commit_as_member(&mut rig, "orders", version)), [22, 69]);
}

#[test]
fn invalid_requests_get_the_same_error_with_and_without_a_coordinator() {
    for mut rig in [Rig::new(), rig()] {
        assert_eq!(rig.ask(&OffsetDeleteRequest::default(), 0).error_code, 24);
        assert_eq!((describe_consumers(&mut rig, ""), commit_in_transaction(&mut rig, "")), (24, 24));
        assert_eq!(rig.ask(&ConsumerGroupHeartbeatRequest::default(), 1).error_code, 42);
        assert_eq!(rig.ask(&JoinGroupRequest { group_id: "g".into(), ..Default::default() }, 5).error_code, 26);
        assert_eq!(commit_as_member(&mut rig, "absent", 9), 3);
    }
}

#[test]
fn a_broker_is_not_the_coordinator_before_the_internal_topics_exist() {
    let mut rig = Rig::new();
    rig.topic("orders", 1, &[]);
    assert_eq!(rig.ask(&OffsetFetchRequest { group_id: "g".into(), ..Default::default() }, 7).error_code, 16);
    assert_eq!((commit_as_member(&mut rig, "orders", 9), describe_consumers(&mut rig, "g")), (16, 16));
    let transactions = DescribeTransactionsRequest { transactional_ids: vec!["t".into()] };
    assert_eq!(rig.ask(&transactions, 0).transaction_states[0].error_code, 16);
    assert_eq!(commit_in_transaction(&mut rig, "g"), 15);
}

#[test]
fn the_operator_can_switch_off_the_consumer_protocol() {
    for (protocols, error) in [("classic", 35), ("classic,streams", 35), ("classic, consumer", 16)] {
        let mut rig = Rig::with_settings(&[("group.coordinator.rebalance.protocols", protocols)]);
        let heartbeat =
            ConsumerGroupHeartbeatRequest { group_id: "g".into(), member_id: "m".into(), member_epoch: 1, ..Default::default() };
        assert_eq!((rig.ask(&heartbeat, 1).error_code, describe_consumers(&mut rig, "g")), (error, error), "{protocols}");
    }
}

/// A heartbeat in group `g`: the member's epoch, and the number of its partitions if they have changed.
fn beat(rig: &mut Rig, member: &str, member_epoch: i32, pattern: Option<&str>) -> (i32, Option<usize>) {
    let request = ConsumerGroupHeartbeatRequest {
        group_id: "g".into(),
        member_id: member.into(),
        member_epoch,
        rebalance_timeout_ms: 60_000,
        subscribed_topic_regex: pattern.map(Text::from),
        topic_partitions: pattern.map(|_| Vec::new()),
        ..Default::default()
    };
    let answer = rig.ask(&request, 1);
    assert_eq!(answer.error_code, 0);
    (answer.member_epoch, answer.assignment.map(|all| all.topic_partitions.iter().map(|topic| topic.partitions.len()).sum()))
}

#[test]
fn a_regular_expression_brings_a_new_epoch_only_when_it_matches_a_topic() {
    let mut rig = rig();
    assert_eq!(beat(&mut rig, "m", 0, Some("foo*")), (1, Some(0)));
    rig.topic("foo", 3, &[]);
    for pause_ms in [11_000, 100] {
        assert_eq!(beat(&mut rig, "m", 1, None), (1, None));
        rig.advance(pause_ms);
    }
    assert_eq!(beat(&mut rig, "m", 1, None), (2, Some(3)));
}

#[test]
fn a_member_whose_new_expression_matches_nothing_leaves_its_partitions_to_the_others() {
    let mut rig = rig();
    let (mut first, mut second) = ((0, None), (0, None));
    for (pattern, expected) in [("ord.*", (Some(1), Some(1))), ("none", (Some(2), Some(0)))] {
        for _ in 0..6 {
            (first, second) = (beat(&mut rig, "a", first.0, Some("ord.*")), beat(&mut rig, "b", second.0, Some(pattern)));
            rig.advance(3_000);
        }
        assert_eq!((first.1, second.1), expected);
    }
}

#[test]
fn the_offset_of_a_deleted_topic_stays_hidden_however_many_deletions_follow() {
    let mut rig = Rig::with_settings(&[("offsets.topic.num.partitions", "1")]);
    find(&mut rig, "g");
    rig.advance(3_000);
    for name in core::iter::once("orders").chain(["other"; DELETED_TOPICS_REMEMBERED]) {
        rig.topic(name, 1, &[]);
        assert_eq!(commit(&mut rig, "g", name, 0, 7), 0);
        rig.ask(&DeleteTopicsRequest { topic_names: vec![name.into()], timeout_ms: 1000, ..Default::default() }, 5);
    }
    assert_eq!(committed(&mut rig, "g").0, -1);
    let mut rig = rig.restart_without_waiting();
    let topics = Some(vec![fetch::Topics { name: "orders".into(), partition_indexes: vec![0] }]);
    let request = OffsetFetchRequest { group_id: "g".into(), topics, ..Default::default() };
    let mut seen = Vec::new();
    for _ in 0..60 {
        let number = rig.send(&request, 1);
        let answer = rig.answer::<OffsetFetchRequest>(number, 1).map(|mut answer| answer.topics.remove(0).partitions.remove(0));
        seen.extend(answer.map(|one| (one.error_code, one.committed_offset)));
        rig.advance(50);
    }
    seen.dedup();
    assert_eq!(seen, [(14, -1), (0, -1)], "a new coordinator first makes sure that the topic is not a new one");
}

#[test]
fn refused_joins_of_both_protocols_are_reported_but_normal_steps_are_not() {
    let mut rig = rig();
    let protocols = vec![Protocols { name: "range".into(), ..Protocols::default() }];
    let join = JoinGroupRequest { group_id: "g".into(), protocol_type: "consumer".into(), protocols, ..Default::default() };
    rig.ask(&join, 5);
    assert_eq!(rig.ask(&JoinGroupRequest { session_timeout_ms: 10_000, ..join }, 5).error_code, 79);
    rig.ask(&ConsumerGroupHeartbeatRequest { group_id: "h".into(), ..Default::default() }, 1);
    let refused = rig.broker.take_coordinator_news().listed.into_iter().filter_map(|(_, change)| {
        let CoordinatorChange::JoinRefused { group, member, error, .. } = change else { return None };
        Some(format!("{group} {} {}", member.client_id, error.code()))
    });
    assert_eq!(refused.collect::<Vec<_>>(), ["g rig 26", "h rig 42"]);
}
