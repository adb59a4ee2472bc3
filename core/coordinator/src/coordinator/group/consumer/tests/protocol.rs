//! Tests the guarantees that the consumer protocol (KIP-848) gives to members.

use super::*;
use crate::protocol::messages::offset_commit::{OffsetCommitRequest, request as commit};
use crate::protocol::messages::offset_fetch::request::Groups as OffsetFetch;

/// Milliseconds between two assignments.
const INTERVAL_MS: u64 = 1_000;

/// Lets all consumers send heartbeats until nothing changes.
fn settle(rig: &mut Rig, consumers: &mut [&mut Consumer]) {
    for _ in 0..8 {
        rig.pass(INTERVAL_MS);
        consumers.iter_mut().for_each(|consumer| {
            consumer.beat(rig);
        });
    }
    assert_eq!(group(rig).state(), "Stable");
}

#[test]
fn partitions_move_only_after_their_owner_has_released_them() {
    let mut rig = Rig::new(&[]);
    let topic = rig.world.create_topic("t", 4);
    let (mut first, mut second) = (Consumer::new("a", &["t"]), Consumer::new("b", &["t"]));
    first.beat(&mut rig);
    assert_eq!((first.epoch, first.partitions(topic)), (2, vec![0, 1, 2, 3]));
    rig.pass(INTERVAL_MS);
    second.beat(&mut rig);
    assert_eq!((second.epoch, second.partitions(topic)), (3, vec![]), "all partitions have an owner");
    let owned = first.clone();
    first.plain(&mut rig);
    assert_eq!((first.epoch, first.partitions(topic)), (2, vec![0, 1]), "it has to give up two");
    second.plain(&mut rig);
    assert_eq!(second.partitions(topic), [], "the first one has not said that it did");
    owned.clone().beat(&mut rig);
    second.plain(&mut rig);
    assert_eq!(second.partitions(topic), [], "the first one still names all four");
    first.beat(&mut rig);
    assert_eq!((first.epoch, first.partitions(topic)), (3, vec![0, 1]));
    second.plain(&mut rig);
    assert_eq!((second.epoch, second.partitions(topic)), (3, vec![2, 3]));
    second.leave(&mut rig);
    settle(&mut rig, &mut [&mut first]);
    assert_eq!(first.partitions(topic), [0, 1, 2, 3]);
}

#[test]
fn a_member_that_gives_nothing_up_is_fenced_after_its_rebalance_timeout() {
    for has_new_coordinator in [false, true] {
        let mut rig = Rig::new(&[]);
        let topic = rig.world.create_topic("t", 2);
        let (mut first, mut second) = (Consumer::new("a", &["t"]), Consumer::new("b", &["t"]));
        first.beat(&mut rig);
        rig.pass(INTERVAL_MS);
        second.beat(&mut rig);
        let stubborn = first.clone();
        assert_eq!(error(&stubborn.clone().plain(&mut rig)), ErrorCode::None);
        if has_new_coordinator {
            rig.change_coordinator();
        }
        for _ in 0..6 {
            assert_eq!(error(&stubborn.clone().plain(&mut rig)), ErrorCode::None);
            second.plain(&mut rig);
            rig.pass(5_000);
        }
        assert_eq!(error(&stubborn.clone().plain(&mut rig)), ErrorCode::UnknownMemberId);
        second.plain(&mut rig);
        second.plain(&mut rig);
        assert_eq!(second.partitions(topic), [0, 1]);
    }
}

#[test]
fn a_member_without_heartbeats_is_gone_after_its_session_timeout() {
    let mut rig = Rig::new(&[]);
    let topic = rig.world.create_topic("t", 2);
    // The broker allows 45 to 60 seconds.
    for (timeout, expected_ms) in [(None, 45_000), (Some("50000"), 50_000), (Some("90000"), 60_000)] {
        if let Some(timeout) = timeout {
            rig.world.set(GROUP, "consumer.session.timeout.ms", timeout);
        }
        let mut consumer = Consumer::new("a", &["t"]);
        consumer.beat(&mut rig);
        assert_eq!(consumer.partitions(topic), [0, 1]);
        rig.pass(expected_ms - 1);
        assert_eq!(group(&rig).state(), "Stable", "{timeout:?}");
        rig.pass(1);
        assert_eq!(group(&rig).state(), "Empty", "{timeout:?}");
    }
}

#[test]
fn members_get_the_heartbeat_interval_of_their_group() {
    let mut rig = Rig::new(&[]);
    let mut consumer = Consumer::new("a", &["t"]);
    assert_eq!(consumer.beat(&mut rig).heartbeat_interval_ms, 5_000);
    // The broker allows 5 to 15 seconds.
    for (interval, expected_ms) in [("7000", 7_000), ("1000", 5_000), ("20000", 15_000)] {
        rig.world.set(GROUP, "consumer.heartbeat.interval.ms", interval);
        assert_eq!(consumer.plain(&mut rig).heartbeat_interval_ms, expected_ms, "{interval}");
    }
}

#[test]
fn a_new_coordinator_knows_all_members_and_gives_them_a_whole_session() {
    let mut rig = Rig::new(&[]);
    rig.world.create_topic("t", 2);
    let mut consumer = Consumer::new("a", &["t"]);
    consumer.beat(&mut rig);
    rig.pass(40_000);
    rig.change_coordinator();
    rig.pass(40_000);
    assert_eq!(consumer.plain(&mut rig).assignment, None);
    assert_eq!(consumer.epoch, 2);
}

#[test]
fn a_lost_answer_costs_nothing() {
    let mut rig = Rig::new(&[]);
    let topic = rig.world.create_topic("t", 2);
    let mut consumer = Consumer::new("a", &["t"]);
    consumer.beat(&mut rig);
    rig.world.create_topic("u", 1);
    consumer.topics.push("u");
    rig.pass(INTERVAL_MS);
    let lost = consumer.clone().beat(&mut rig);
    assert_eq!(lost.member_epoch, 3);
    consumer.beat(&mut rig);
    assert_eq!((consumer.epoch, consumer.owned.len()), (3, 3), "epoch 2 with the same partitions");

    let mut request = Consumer { epoch: 2, ..consumer.clone() }.full();
    request.topic_partitions = Some(vec![TopicPartitions { topic_id: topic.into(), partitions: vec![7] }]);
    assert_eq!(error(&send(&mut rig, request)), ErrorCode::FencedMemberEpoch, "partitions that it never got");
    assert_eq!(error(&Consumer { epoch: 2, ..consumer.clone() }.plain(&mut rig)), ErrorCode::FencedMemberEpoch, "no partitions");
    assert_eq!(error(&Consumer { epoch: 1, ..consumer.clone() }.beat(&mut rig)), ErrorCode::FencedMemberEpoch, "an older epoch");
}

#[test]
fn a_static_member_keeps_its_partitions_while_it_restarts() {
    let mut rig = Rig::new(&[]);
    let topic = rig.world.create_topic("t", 4);
    let with_instance = |id, instance| Consumer { instance: Some(instance), ..Consumer::new(id, &["t"]) };
    let (mut first, mut second) = (with_instance("a", "i1"), with_instance("b", "i2"));
    settle(&mut rig, &mut [&mut first, &mut second]);
    let (epoch, partitions) = (first.epoch, first.partitions(topic));

    let mut returned = with_instance("a2", "i1");
    assert_eq!(error(&returned.clone().beat(&mut rig)), ErrorCode::UnreleasedInstanceId);
    first.epoch = -2;
    assert_eq!(first.plain(&mut rig).member_epoch, -2);
    second.beat(&mut rig);
    assert_eq!(second.partitions(topic).len(), 2, "the partitions wait for the first member");
    returned.beat(&mut rig);
    assert_eq!((returned.epoch, returned.partitions(topic)), (epoch, partitions), "no new epoch");
    first.epoch = epoch;
    assert_eq!(error(&first.plain(&mut rig)), ErrorCode::FencedInstanceId);

    returned.epoch = -2;
    returned.plain(&mut rig);
    for _ in 0..10 {
        rig.pass(5_000);
        second.beat(&mut rig);
    }
    assert_eq!(second.partitions(topic), [0, 1, 2, 3], "it did not come back in time");
    assert_eq!(error(&Consumer { epoch, ..with_instance("a2", "i1") }.plain(&mut rig)), ErrorCode::UnknownMemberId);
}

/// The rebalance timeout is shorter than the session timeout, and counts only for members that have something to give up.
#[test]
fn a_static_member_that_leaves_during_a_rebalance_has_a_whole_session_to_return() {
    let mut rig = Rig::new(&[]);
    let topic = rig.world.create_topic("t", 4);
    let with_instance = |id, instance| Consumer { instance: Some(instance), ..Consumer::new(id, &["t"]) };
    let (mut first, mut second) = (with_instance("a", "i1"), with_instance("b", "i2"));
    first.beat(&mut rig);
    rig.pass(INTERVAL_MS);
    second.beat(&mut rig);
    first.plain(&mut rig);
    assert_eq!(first.partitions(topic).len(), 2, "it has to give up the others");
    first.epoch = -2;
    assert_eq!(first.plain(&mut rig).member_epoch, -2);
    second.plain(&mut rig);
    assert_eq!(second.partitions(topic).len(), 2, "it has given them up");
    rig.change_coordinator();
    rig.pass(44_999);
    assert!(group(&rig).members.contains_key("a"));
    rig.pass(1);
    assert!(!group(&rig).members.contains_key("a"));
}

#[test]
fn assignments_are_made_once_per_interval() {
    let mut rig = Rig::new(&[]);
    rig.world.create_topic("t", 6);
    let mut consumers = ["a", "b", "c"].map(|id| Consumer::new(id, &["t"]));
    for consumer in &mut consumers {
        consumer.beat(&mut rig);
    }
    assert_eq!((group(&rig).epoch, group(&rig).assignment_epoch), (4, 2));
    rig.pass(INTERVAL_MS - 1);
    consumers[0].plain(&mut rig);
    assert_eq!(group(&rig).assignment_epoch, 2);
    rig.pass(1);
    consumers[0].plain(&mut rig);
    assert_eq!(group(&rig).assignment_epoch, 4);
    rig.world.set(GROUP, "consumer.assignment.interval.ms", "0");
    consumers[2].leave(&mut rig);
    consumers[1].plain(&mut rig);
    assert_eq!(group(&rig).assignment_epoch, 5);
}

#[test]
fn a_clock_that_is_set_back_delays_no_assignment() {
    let mut rig = Rig::new(&[]);
    rig.world.create_topic("t", 6);
    Consumer::new("a", &["t"]).beat(&mut rig);
    rig.world.now.wall.0 -= 3_600_000;
    Consumer::new("b", &["t"]).beat(&mut rig);
    assert_eq!((group(&rig).epoch, group(&rig).assignment_epoch), (3, 3));
}

#[test]
fn changed_topics_reach_the_group() {
    let mut rig = Rig::new(&[]);
    let mut consumer = Consumer::new("a", &["t", "u"]);
    consumer.beat(&mut rig);
    assert_eq!((consumer.epoch, consumer.owned.len()), (2, 0), "there are no topics yet");
    let topic = rig.world.create_topic("t", 2);
    settle(&mut rig, &mut [&mut consumer]);
    assert_eq!((consumer.epoch, consumer.partitions(topic)), (3, vec![0, 1]));
    rig.world.create_topic("other", 2);
    settle(&mut rig, &mut [&mut consumer]);
    assert_eq!(consumer.epoch, 3, "it does not read that one");
    rig.world.delete_topic(topic);
    let again = rig.world.create_topic("t", 3);
    settle(&mut rig, &mut [&mut consumer]);
    assert_eq!((consumer.partitions(topic), consumer.partitions(again)), (vec![], vec![0, 1, 2]));
}

#[test]
fn a_regular_expression_finds_topics_old_and_new() {
    let mut rig = Rig::new(&[]);
    let first = rig.world.create_topic("orders-eu", 1);
    for number in 0..250 {
        rig.world.create_topic(&format!("other-{number}"), 1);
    }
    let mut consumer = Consumer { pattern: Some("orders-.*"), ..Consumer::new("a", &[]) };
    consumer.beat(&mut rig);
    assert_eq!((consumer.epoch, consumer.owned.len()), (1, 0), "the search has only begun");
    settle(&mut rig, &mut [&mut consumer]);
    assert_eq!(consumer.partitions(first), [0]);
    let second = rig.world.create_topic("orders-us", 1);
    rig.pass(10_000);
    settle(&mut rig, &mut [&mut consumer]);
    assert_eq!((consumer.partitions(first), consumer.partitions(second)), (vec![0], vec![0]));

    consumer.pattern = Some("orders-[e]u|other-1");
    rig.pass(10_000);
    settle(&mut rig, &mut [&mut consumer]);
    assert_eq!((consumer.owned.len(), consumer.partitions(second)), (2, vec![]));
    consumer.pattern = Some("");
    settle(&mut rig, &mut [&mut consumer]);
    assert!(consumer.owned.is_empty());
}

#[test]
fn most_members_choose_the_assignor() {
    let mut rig = Rig::new(&[]);
    let topic = rig.world.create_topic("t", 4);
    let mut consumers = ["a", "b", "c"].map(|id| Consumer::new(id, &["t"]));
    for consumer in &mut consumers {
        let request = ConsumerGroupHeartbeatRequest { server_assignor: Some("range".into()), ..consumer.full() };
        let answer = send(&mut rig, request);
        consumer.take(&answer);
    }
    let [a, b, c] = &mut consumers;
    settle(&mut rig, &mut [a, b, c]);
    assert_eq!(consumers.map(|consumer| consumer.partitions(topic)), [vec![0, 1], vec![2], vec![3]]);
}

#[test]
fn a_full_group_takes_no_further_member() {
    let mut rig = Rig::new(&[("group.consumer.max.size", "1")]);
    let mut first = Consumer::new("a", &["t"]);
    first.beat(&mut rig);
    assert_eq!(error(&Consumer::new("b", &["t"]).beat(&mut rig)), ErrorCode::GroupMaxSizeReached);
    assert_eq!(error(&first.beat(&mut rig)), ErrorCode::None);
}

#[test]
fn without_room_in_the_log_only_plain_heartbeats_work() {
    let mut rig = Rig::new(&[]);
    rig.world.create_topic("t", 1);
    let mut consumer = Consumer::new("a", &["t"]);
    consumer.beat(&mut rig);
    rig.world.room = Err(ErrorCode::CoordinatorNotAvailable);
    assert_eq!(consumer.plain(&mut rig).member_epoch, 2);
    for request in [Consumer::new("b", &["t"]).full(), Consumer { epoch: -1, ..consumer.clone() }.request()] {
        let request = rig.ask(1, Question::ConsumerGroupHeartbeat(request));
        assert_eq!(rig.answer(request), Some(Err(ErrorCode::CoordinatorNotAvailable)));
    }
    rig.world.room = Ok(());
    assert_eq!(group(&rig).members.len(), 1);
}

/// With the names of the golden cases.
#[test]
fn members_commit_and_read_offsets_with_their_epoch() {
    let mut rig = Rig::new(&[]);
    let topic = rig.world.create_topic("ct", 2);
    let mut consumer = Consumer::new("m", &["ct"]);
    consumer.beat(&mut rig);
    let commit = |rig: &mut Rig, version, member: &str, epoch| {
        let partitions = vec![commit::Partitions { committed_offset: 3, ..commit::Partitions::default() }];
        let request = OffsetCommitRequest {
            group_id: GROUP.into(),
            member_id: member.into(),
            generation_id_or_member_epoch: epoch,
            topics: vec![commit::Topics { name: "ct".into(), topic_id: topic.into(), partitions }],
            ..OffsetCommitRequest::default()
        };
        let answer = rig.call(version, Question::OffsetCommit(request));
        let Answer::OffsetCommit(answer) = answer else { panic!("{answer:?}") };
        answer.topics[0].partitions[0].error_code
    };
    for (case, version, member, epoch, expected) in [
        ("commit-848", 10, "m", 2, ErrorCode::None),
        ("commit-848-v8", 8, "m", 2, ErrorCode::UnsupportedVersion),
        ("commit-848-stale", 10, "m", 1, ErrorCode::StaleMemberEpoch),
        ("commit-848-future", 10, "m", 3, ErrorCode::StaleMemberEpoch),
        ("commit-848-unknown-member", 10, "nobody", 2, ErrorCode::UnknownMemberId),
        ("commit-848-simple", 10, "", -1, ErrorCode::UnknownMemberId),
    ] {
        assert_eq!(commit(&mut rig, version, member, epoch), expected.code(), "{case}");
    }
    for (case, member, epoch, expected) in [
        ("offset-fetch-848", Some("m"), 2, ErrorCode::None),
        ("offset-fetch-848-stale", Some("m"), 1, ErrorCode::StaleMemberEpoch),
        ("offset-fetch-848-unknown", Some("nobody"), 2, ErrorCode::UnknownMemberId),
        ("offset-fetch-848-admin", None, -1, ErrorCode::None),
    ] {
        let request =
            OffsetFetch { group_id: GROUP.into(), member_id: member.map(Text::from), member_epoch: epoch, topics: None };
        let Answer::OffsetFetch(answer) = rig.call(10, Question::OffsetFetch(request)) else { panic!("{case}") };
        assert_eq!(
            (answer.error_code, answer.topics.len()),
            (expected.code(), usize::from(expected == ErrorCode::None)),
            "{case}"
        );
    }
    rig.pass(INTERVAL_MS);
    Consumer::new("other", &["ct"]).beat(&mut rig);
    consumer.plain(&mut rig);
    consumer.beat(&mut rig);
    assert_eq!(consumer.epoch, 3);
    assert_eq!(commit(&mut rig, 10, "m", 2), ErrorCode::None.code(), "the member has had partition 0 since epoch 2");
    Consumer { topics: Vec::new(), ..consumer }.beat(&mut rig);
    assert!(!group(&rig).members["m"].revoking.is_empty());
    assert_eq!(commit(&mut rig, 10, "m", 2), ErrorCode::None.code(), "it has to give up partition 0, and may still commit");
    for member in ["m", "other"] {
        Consumer::new(member, &[]).leave(&mut rig);
    }
    assert_eq!(commit(&mut rig, 10, "", -1), ErrorCode::None.code(), "nobody reads");
}

/// Clients give up for good when they get UNRELEASED_INSTANCE_ID.
#[test]
fn a_static_member_may_repeat_its_join() {
    let mut rig = Rig::new(&[]);
    let topic = rig.world.create_topic("t", 2);
    let mut consumer = Consumer { instance: Some("i"), ..Consumer::new("a", &["t"]) };
    let lost = consumer.clone().beat(&mut rig);
    rig.change_coordinator();
    assert_eq!(error(&consumer.beat(&mut rig)), ErrorCode::None);
    assert_eq!((consumer.epoch, consumer.partitions(topic)), (lost.member_epoch, vec![0, 1]));
}

/// The group reads the topic already, so the hash of its topics stays the same.
#[test]
fn a_member_gets_the_topics_of_its_regular_expression_when_the_coordinator_changes_during_the_search() {
    let mut rig = Rig::new(&[]);
    let topic = rig.world.create_topic("t", 2);
    let mut first = Consumer { pattern: Some("a.*"), ..Consumer::new("a", &["t"]) };
    settle(&mut rig, &mut [&mut first]);
    rig.pass(10_000);
    let mut second = Consumer { pattern: Some("t.*"), ..Consumer::new("b", &[]) };
    second.beat(&mut rig);
    rig.pass(0);
    rig.change_coordinator();
    rig.pass(10_000);
    settle(&mut rig, &mut [&mut first, &mut second]);
    assert_eq!((first.partitions(topic).len(), second.partitions(topic).len()), (1, 1));
}

/// The error of a commit of partition 0 of `t`.
fn commit_first(rig: &mut Rig, member: &str, epoch: i32) -> ErrorCode {
    let request = OffsetCommitRequest {
        group_id: GROUP.into(),
        member_id: member.into(),
        generation_id_or_member_epoch: epoch,
        topics: vec![commit::Topics { name: "t".into(), partitions: vec![commit::Partitions::default()], ..Default::default() }],
        ..OffsetCommitRequest::default()
    };
    let Answer::OffsetCommit(answer) = rig.call(9, Question::OffsetCommit(request)) else { panic!("another answer") };
    ErrorCode::from_code(answer.topics[0].partitions[0].error_code).expect("Kafka knows it")
}

#[test]
fn a_static_member_that_returns_has_its_partitions_since_epoch_zero() {
    let mut rig = Rig::new(&[]);
    rig.world.create_topic("t", 1);
    let with_instance = |id| Consumer { instance: Some("i"), ..Consumer::new(id, &["t"]) };
    with_instance("a").beat(&mut rig);
    Consumer { epoch: -2, ..with_instance("a") }.plain(&mut rig);
    with_instance("b").beat(&mut rig);
    assert_eq!(commit_first(&mut rig, "b", 0), ErrorCode::None);
}

#[test]
fn a_regular_expression_keeps_its_topics_while_a_member_has_it() {
    let mut rig = Rig::new(&[]);
    let topic = rig.world.create_topic("t", 2);
    let [mut first, mut second] = ["a", "b"].map(|id| Consumer { pattern: Some("t.*"), ..Consumer::new(id, &[]) });
    settle(&mut rig, &mut [&mut first, &mut second]);
    second.leave(&mut rig);
    first.beat(&mut rig);
    assert_eq!(first.partitions(topic), [0, 1]);
}
