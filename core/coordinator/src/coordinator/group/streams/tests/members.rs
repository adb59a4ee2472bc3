//! Members join, move tasks, expire, and outlive their coordinator.

use super::*;
use crate::coordinator::group::Groups;
use crate::protocol::ErrorCode;
use crate::protocol::messages::join_group::{JoinGroupRequest, request::Protocols};
use crate::protocol::messages::offset_commit::{self, OffsetCommitRequest};

#[test]
fn a_task_moves_after_its_owner_has_given_it_up_or_is_too_late() {
    for is_late in [false, true] {
        let rig = &mut rig(2);
        assert_eq!(told(rig, join("a")), (2, Some(vec![0, 1])));
        assert_eq!(told(rig, join("b")), (3, Some(vec![])));
        assert_eq!(told(rig, beat("a", 2)), (2, Some(vec![0])));
        rig.change_coordinator();
        rig.pass(9_999);
        assert_eq!(told(rig, report("a", 2, &[0, 1])), (2, Some(vec![0])), "the last answer got lost");
        assert_eq!(told(rig, beat("b", 3)), (3, None));
        if !is_late {
            assert_eq!(told(rig, report("a", 2, &[0])), (3, None));
        }
        rig.pass(1);
        assert_eq!(told(rig, beat("b", 3)), if is_late { (4, Some(vec![0, 1])) } else { (3, Some(vec![1])) });
        rig.pass(3_600_000);
        assert_eq!(rig.groups(), &Groups::default(), "a group without members and offsets expires");
    }
}

#[test]
fn a_member_gets_new_tasks_again_until_it_confirms_them() {
    let rig = &mut rig(2);
    for request in [join("a"), join("b"), beat("a", 2), report("a", 2, &[0]), report("b", 3, &[1]), report("a", 3, &[0])] {
        told(rig, request);
    }
    send(rig, beat("b", -1));
    for request in [beat("a", 3), report("a", 3, &[0]), report("a", 3, &[0])] {
        assert_eq!(told(rig, request), (4, Some(vec![0, 1])));
    }
    assert_eq!(told(rig, report("a", 4, &[0, 1])), (4, None));
}

#[test]
fn a_member_that_drops_confirmed_tasks_gets_them_with_its_next_heartbeat() {
    for (next, repeats) in [(beat("a", 2), true), (report("a", 2, &[]), true), (report("a", 2, &[0, 1]), false)] {
        let rig = &mut rig(2);
        send(rig, join("a"));
        for request in [report("a", 2, &[0, 1]), beat("a", 2), report("a", 2, &[])] {
            assert_eq!(told(rig, request), (2, None));
        }
        assert_eq!(told(rig, next), (2, repeats.then(|| vec![0, 1])));
        assert_eq!(told(rig, beat("a", 2)), (2, None));
    }
}

#[test]
fn the_first_members_share_one_assignment() {
    let rig = &mut rig(2);
    rig.world.set("g", "streams.initial.rebalance.delay.ms", "3000");
    assert_eq!(told(rig, join("a")), (1, Some(vec![])));
    rig.pass(2_999);
    assert_eq!(told(rig, join("b")), (1, Some(vec![])));
    rig.pass(1);
    assert_eq!(["a", "b"].map(|member| told(rig, beat(member, 1))), [(3, Some(vec![0])), (3, Some(vec![1]))]);
}

#[test]
fn members_learn_the_endpoints_again_after_each_change() {
    let rig = &mut rig(2);
    for member in ["a", "b"] {
        send(rig, Request { user_endpoint: Some(request::UserEndpoint { host: member.into(), port: 1 }), ..join(member) });
    }
    let mut known = -1;
    let mut endpoints = |rig: &mut Rig, epoch| {
        let answer = send(rig, Request { endpoint_information_epoch: known, ..beat("b", epoch) }).response;
        known = answer.endpoint_information_epoch;
        answer.partitions_by_user_endpoint.map(|all| all.len())
    };
    assert_eq!([endpoints(rig, 3), endpoints(rig, 3)], [Some(2), None]);
    rig.change_coordinator();
    assert_eq!([endpoints(rig, 3), endpoints(rig, 3)], [Some(2), None]);
    send(rig, beat("a", -1));
    assert_eq!([endpoints(rig, 3), endpoints(rig, 4)], [Some(1), None]);
}

#[test]
fn a_group_gets_another_topology_by_way_of_the_classic_protocol_and_keeps_its_offsets() {
    let rig = &mut rig(1);
    send(rig, join("a"));
    send(rig, beat("a", -1));
    let partitions = vec![offset_commit::request::Partitions { committed_offset: 7, ..Default::default() }];
    let topics = vec![offset_commit::request::Topics { name: "t".into(), partitions, ..Default::default() }];
    rig.call(9, Question::OffsetCommit(OffsetCommitRequest { group_id: "g".into(), topics, ..Default::default() }));
    let classic = JoinGroupRequest {
        group_id: "g".into(),
        session_timeout_ms: 10_000,
        protocol_type: "consumer".into(),
        ..Default::default()
    };
    rig.call(3, Question::JoinGroup(classic.clone()));
    let changed = join_with("a", vec![request::Subtopologies { state_changelog_topics: vec![], ..counter() }]);
    assert_eq!(send(rig, changed.clone()).response.error_code, ErrorCode::InvalidRequest.code(), "after a refused JoinGroup");
    let protocols = vec![Protocols { name: "stream".into(), ..Default::default() }];
    rig.ask(3, Question::JoinGroup(JoinGroupRequest { protocols, rebalance_timeout_ms: 10_000, ..classic }));
    assert_eq!(send(rig, changed.clone()).response.error_code, ErrorCode::GroupIdNotFound.code());
    rig.pass(60_000);
    assert_eq!(told(rig, changed), (2, Some(vec![0])));
    assert_eq!(rig.groups().committed("g", "t", 0), Some(7));
}

#[test]
fn a_refused_join_leaves_no_trace() {
    let answer = send(&mut Rig::new(&[]), join("a")).response;
    assert!(answer.error_message.is_some_and(|text| text.contains("ottla cluster finalize")));
    let rig = &mut rig(1);
    rig.world.room = Err(ErrorCode::CoordinatorNotAvailable);
    let request = rig.ask(0, Question::StreamsGroupHeartbeat(Box::new(join_with("a", vec![]))));
    assert_eq!(rig.answer(request), Some(Err(ErrorCode::CoordinatorNotAvailable)));
    rig.world.room = Ok(());
    assert_eq!(send(rig, join(&"p".repeat(250))).response.error_code, ErrorCode::InvalidRequest.code());
    assert_eq!(told(rig, join("a")), (2, Some(vec![0])));
    let codes = ["b", "c", "d", "a"].map(|member| send(rig, join(member)).response.error_code);
    assert_eq!(codes, [0, 0, ErrorCode::GroupMaxSizeReached.code(), 0]);
}

/// Kafka 4.3.1 writes the same for such members, apart from names, hash and time.
#[test]
fn the_records_have_kafkas_bytes() {
    let rig = &mut rig(1);
    rig.world.set("g", "streams.num.standby.replicas", "1");
    send(rig, Request { user_endpoint: Some(request::UserEndpoint { host: "a".into(), port: 1 }), ..join("a") });
    let mut written = rig.written_hex();
    written[2].1.replace_range(12..28, "HASH");
    send(rig, join("b"));
    written.extend(rig.written_hex().pop());
    let expected = [
        (23, "0000000000000202300202740102026300000000000001000101010000"),
        (19, "0000000007636c69656e740a2f31302e302e302e31000027100000000002610102610001000100"),
        (17, "000000000002HASH02000400000000011902156e756d2e7374616e6462792e7265706c69636173023100"),
        (21, "0000020230020000000000010100"),
        (20, "0000000000020100080000018bcfe56800"),
        (22, "000000000002000000000102023002000000000100050200000002010101010100"),
        (22, "0000000000030000000001010202300200000000000101010100"),
    ];
    assert_eq!(written, expected.map(|(kind, hex)| (kind, hex.to_owned())));
}
