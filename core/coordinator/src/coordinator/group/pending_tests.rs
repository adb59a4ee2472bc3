//! Tests offset commits in transactions: when consumers see them, and which of their records stay in the log.

use crate::coordinator::group::rig::Rig;
use crate::coordinator::group::{Answer, Question};
use crate::mutant::Mutant;
use crate::protocol::messages::consumer_group_heartbeat::ConsumerGroupHeartbeatRequest;
use crate::protocol::messages::offset_commit::{OffsetCommitRequest, request as plain};
use crate::protocol::messages::offset_delete::{OffsetDeleteRequest, request as delete};
use crate::protocol::messages::offset_fetch::request as fetch;
use crate::protocol::messages::txn_offset_commit::{TxnOffsetCommitRequest, request as pending};
use crate::protocol::{ErrorCode, Text};
use crate::random::Random;

/// UNSTABLE_OFFSET_COMMIT.
const UNSTABLE: i16 = 88;

fn rig() -> Rig {
    let mut rig = Rig::new(&[("offsets.retention.check.interval.ms", "1000"), ("group.initial.rebalance.delay.ms", "0")]);
    rig.world.create_topic("orders", 3);
    rig
}

fn in_transaction(producer_id: i64, partition: i32, offset: i64) -> TxnOffsetCommitRequest {
    let partition = pending::Partitions { partition_index: partition, committed_offset: offset, ..Default::default() };
    TxnOffsetCommitRequest {
        transactional_id: "t".into(),
        group_id: "g".into(),
        producer_id,
        topics: vec![pending::Topics { name: "orders".into(), partitions: vec![partition] }],
        ..TxnOffsetCommitRequest::default()
    }
}

fn ask(rig: &mut Rig, request: TxnOffsetCommitRequest) -> i16 {
    let Answer::TxnOffsetCommit(answer) = rig.call(3, Question::TxnOffsetCommit(request)) else { panic!("another answer") };
    answer.topics[0].partitions[0].error_code
}

fn add(rig: &mut Rig, producer_id: i64, partition: i32, offset: i64) {
    assert_eq!(ask(rig, in_transaction(producer_id, partition, offset)), 0);
}

fn commit(rig: &mut Rig, partition: i32, offset: i64) {
    let partition = plain::Partitions { partition_index: partition, committed_offset: offset, ..Default::default() };
    let request = OffsetCommitRequest {
        group_id: "g".into(),
        generation_id_or_member_epoch: -1,
        topics: vec![plain::Topics { name: "orders".into(), partitions: vec![partition], ..Default::default() }],
        ..OffsetCommitRequest::default()
    };
    let Answer::OffsetCommit(answer) = rig.call(8, Question::OffsetCommit(request)) else { panic!("another answer") };
    assert_eq!(answer.topics[0].partitions[0].error_code, 0);
}

/// Offset and error code.
fn look(rig: &mut Rig, partition: i32, question: fn(fetch::Groups) -> Question) -> (i64, i16) {
    let topic = fetch::GroupsTopics { name: "orders".into(), partition_indexes: vec![partition], ..Default::default() };
    let request = fetch::Groups { group_id: "g".into(), topics: Some(vec![topic]), ..fetch::Groups::default() };
    let Answer::OffsetFetch(answer) = rig.call(8, question(request)) else { panic!("another answer") };
    let partition = &answer.topics[0].partitions[0];
    (partition.committed_offset, partition.error_code)
}

/// The offset, and the answer to a consumer that waits for transactions.
fn offsets(rig: &mut Rig, partition: i32) -> (i64, (i64, i16)) {
    let (offset, error_code) = look(rig, partition, Question::OffsetFetch);
    assert_eq!(error_code, 0);
    (offset, look(rig, partition, Question::StableOffsetFetch))
}

fn has_group(rig: &mut Rig) -> bool {
    let Answer::ListGroups(groups) = rig.call(4, Question::ListGroups(Default::default())) else { panic!("another answer") };
    !groups.is_empty()
}

#[test]
fn an_offset_counts_when_its_transaction_commits() {
    let mut rig = rig();
    add(&mut rig, 7, 0, 5);
    assert_eq!(offsets(&mut rig, 0), (-1, (-1, UNSTABLE)));
    assert_eq!(offsets(&mut rig, 1), (-1, (-1, 0)), "only partitions of the transaction are unstable");
    rig.end_transaction(7, true);
    assert_eq!(offsets(&mut rig, 0), (5, (5, 0)));
    add(&mut rig, 7, 0, 6);
    assert_eq!(offsets(&mut rig, 0), (5, (-1, UNSTABLE)));
    rig.end_transaction(7, false);
    assert_eq!(offsets(&mut rig, 0), (5, (5, 0)));
}

#[test]
fn a_request_for_all_offsets_leaves_out_those_of_transactions() {
    let mut rig = rig();
    commit(&mut rig, 0, 4);
    commit(&mut rig, 1, 4);
    add(&mut rig, 7, 1, 5);
    add(&mut rig, 7, 2, 5);
    for (question, expected) in [
        (Question::OffsetFetch as fn(_) -> _, vec![(0, 4, 0), (1, 4, 0)]),
        (Question::StableOffsetFetch, vec![(0, 4, 0), (1, -1, UNSTABLE)]),
    ] {
        let request = fetch::Groups { group_id: "g".into(), topics: None, ..fetch::Groups::default() };
        let Answer::OffsetFetch(answer) = rig.call(8, question(request)) else { panic!("another answer") };
        let partitions = answer.topics[0].partitions.iter();
        let found: Vec<_> = partitions.map(|of| (of.partition_index, of.committed_offset, of.error_code)).collect();
        assert_eq!(found, expected);
    }
}

#[test]
fn a_later_commit_outlasts_a_pending_one() {
    let mut rig = rig();
    add(&mut rig, 7, 0, 5);
    commit(&mut rig, 0, 9);
    assert_eq!(offsets(&mut rig, 0), (9, (-1, UNSTABLE)));
    rig.end_transaction(7, true);
    assert_eq!(offsets(&mut rig, 0), (9, (9, 0)));
}

#[test]
fn of_two_transactions_the_later_offset_wins() {
    for order in [[7, 8], [8, 7]] {
        let mut rig = rig();
        add(&mut rig, 7, 0, 5);
        add(&mut rig, 8, 0, 6);
        for producer_id in order {
            assert_eq!(offsets(&mut rig, 0).1.1, UNSTABLE);
            rig.end_transaction(producer_id, true);
        }
        assert_eq!(offsets(&mut rig, 0), (6, (6, 0)));
    }
}

#[test]
fn a_new_coordinator_knows_open_transactions() {
    let mut rig = rig();
    for (producer_id, partition) in [(7, 0), (8, 1), (9, 2)] {
        add(&mut rig, producer_id, partition, 5);
    }
    rig.end_transaction(7, true);
    rig.end_transaction(8, false);
    rig.change_coordinator();
    assert_eq!([0, 1, 2].map(|partition| offsets(&mut rig, partition)), [(5, (5, 0)), (-1, (-1, 0)), (-1, (-1, UNSTABLE))]);
    rig.end_transaction(9, true);
    assert_eq!(offsets(&mut rig, 2), (5, (5, 0)));
}

/// redpanda#31483: the tombstone came after the pending offset, so the commit was lost.
#[test]
fn nothing_expires_beside_a_pending_offset() {
    let after_eight_days = |mutant| {
        let mut rig = rig();
        rig.world.mutant = mutant;
        commit(&mut rig, 0, 4);
        commit(&mut rig, 1, 4);
        add(&mut rig, 7, 0, 5);
        rig.world.now.wall.0 += 8 * 24 * 3_600_000;
        rig.pass(2_000);
        rig
    };
    let mut rig = after_eight_days(Mutant::None);
    assert_eq!((offsets(&mut rig, 0).0, offsets(&mut rig, 1).0), (4, -1));
    rig.end_transaction(7, true);
    assert_eq!(offsets(&mut rig, 0), (5, (5, 0)));
    rig.pass(2_000);
    assert!(!has_group(&mut rig), "the offset is 8 days old by now");
    if cfg!(feature = "mutants") {
        assert_eq!(offsets(&mut after_eight_days(Mutant::ExpiryOverridesPending), 0).0, -1, "this test can fail");
    }
}

#[test]
fn a_group_exists_while_a_transaction_may_commit_its_offsets() {
    let mut rig = rig();
    add(&mut rig, 7, 0, 5);
    add(&mut rig, 8, 0, 5);
    rig.end_transaction(8, false);
    assert!(has_group(&mut rig));
    rig.end_transaction(7, false);
    assert!(!has_group(&mut rig));
}

#[test]
fn deleted_offsets_stay_deleted_when_the_transaction_commits() {
    let partitions = vec![delete::Partitions { partition_index: 0 }];
    let topics = vec![delete::Topics { name: "orders".into(), partitions }];
    for question in
        [Question::OffsetDelete(OffsetDeleteRequest { group_id: "g".into(), topics }), Question::DeleteGroup("g".into())]
    {
        let mut rig = rig();
        add(&mut rig, 7, 0, 5);
        rig.call(0, question);
        assert!(!has_group(&mut rig));
        rig.end_transaction(7, true);
        assert_eq!(offsets(&mut rig, 0), (-1, (-1, 0)));
    }
}

/// `txn-offset-commit-*`, and the rules of Kafka's groups for producers that name a member.
#[test]
fn a_producer_that_names_a_member_is_checked_like_it() {
    let mut rig = rig();
    let check = |rig: &mut Rig, member: &str, generation_id: i32, expected: ErrorCode| {
        let request = TxnOffsetCommitRequest { member_id: member.into(), generation_id, ..in_transaction(7, 0, 5) };
        assert_eq!(ask(rig, request), expected.code(), "{member:?}, generation {generation_id}");
    };
    check(&mut rig, "m", 4, ErrorCode::IllegalGeneration);
    commit(&mut rig, 0, 1);
    check(&mut rig, "m", 4, ErrorCode::UnknownMemberId);
    check(&mut rig, "", -1, ErrorCode::None);
    let join = ConsumerGroupHeartbeatRequest {
        group_id: "g".into(),
        member_id: "m".into(),
        rebalance_timeout_ms: 60_000,
        subscribed_topic_names: Some(vec![Text::from("orders")]),
        topic_partitions: Some(Vec::new()),
        ..ConsumerGroupHeartbeatRequest::default()
    };
    let Answer::ConsumerGroupHeartbeat(joined) = rig.call(1, Question::ConsumerGroupHeartbeat(join)) else { panic!("another") };
    check(&mut rig, "m", joined.member_epoch, ErrorCode::None);
    check(&mut rig, "m", joined.member_epoch + 1, ErrorCode::IllegalGeneration);
    check(&mut rig, "nobody", joined.member_epoch, ErrorCode::UnknownMemberId);
    check(&mut rig, "", -1, ErrorCode::None);
    let unknown = pending::Topics { name: "absent".into(), partitions: vec![pending::Partitions::default()] };
    let request = TxnOffsetCommitRequest { topics: vec![unknown], ..in_transaction(7, 0, 5) };
    assert_eq!(ask(&mut rig, request), ErrorCode::UnknownTopicOrPartition.code());
}

/// The rig compares the state with that of a new coordinator after each step, also with that from a compacted log.
#[test]
fn whatever_happens_beside_transactions_a_new_coordinator_agrees() {
    for seed in 0..200 {
        let mut random = Random::stream(seed, 0);
        let mut rig = rig();
        for offset in 0..40 {
            let (producer_id, partition) = (i64::from(random.below(3) as u8), i32::from(random.below(2) as u8));
            match random.below(10) {
                0..=3 => add(&mut rig, producer_id, partition, offset),
                4..=6 => rig.end_transaction(producer_id, random.below(2) == 0),
                7 => commit(&mut rig, partition, offset),
                8 => {
                    let partitions = vec![delete::Partitions { partition_index: partition }];
                    let topics = vec![delete::Topics { name: "orders".into(), partitions }];
                    rig.call(0, Question::OffsetDelete(OffsetDeleteRequest { group_id: "g".into(), topics }));
                }
                _ => rig.change_coordinator(),
            }
        }
    }
}
