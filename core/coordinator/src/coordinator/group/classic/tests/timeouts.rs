//! Tests members that are late or silent, and clients that disconnect.

use super::*;

#[test]
fn a_session_timeout_is_between_six_seconds_and_thirty_minutes() {
    let (refused, accepted) = (ErrorCode::InvalidSessionTimeout, ErrorCode::MemberIdRequired);
    for (session_timeout_ms, expected) in [(5_999, refused), (6_000, accepted), (1_800_000, accepted), (1_800_001, refused)] {
        let request = JoinGroupRequest { session_timeout_ms, ..consumer("") };
        assert_eq!(rig().refused_join(request), expected, "{session_timeout_ms} ms");
    }
}

#[test]
fn a_new_group_waits_for_more_members_but_not_longer_than_the_rebalance_timeout() {
    let mut rig = Rig::new(&[]);
    let ids = [(); 4].map(|()| rig.new_id());
    let quick = |id: &Text| JoinGroupRequest { rebalance_timeout_ms: 8_000, ..consumer(id) };
    let first = rig.join(quick(&ids[0]));
    rig.pass(2_999);
    let second = rig.join(quick(&ids[1]));
    rig.pass(2_999);
    let third = rig.join(quick(&ids[2]));
    rig.pass(2_001);
    assert_eq!(rig.joined(first), None, "a member joined within each of the last delays of 3 s");
    rig.pass(1);
    let joined = [first, second, third].map(|request| rig.joined(request).map(|response| response.generation_id));
    assert_eq!(joined, [Some(1); 3], "8 s are over");

    // Only an empty group waits.
    let mut rig = Rig::new(&[]);
    let ids = [rig.new_id(), rig.new_id()];
    let first = rig.join(consumer(&ids[0]));
    rig.pass(2_999);
    assert_eq!(rig.joined(first), None);
    rig.pass(1);
    assert!(rig.joined(first).is_some(), "nobody else came");
    let second = rig.join(consumer(&ids[1]));
    let first = rig.join(consumer(&ids[0]));
    assert!(rig.joined(first).is_some() && rig.joined(second).is_some());
}

#[test]
fn members_that_do_not_join_again_are_removed_after_the_longest_rebalance_timeout() {
    let mut rig = rig();
    let ids = [(); 3].map(|()| rig.new_id());
    let patient = JoinGroupRequest { rebalance_timeout_ms: 90_000, session_timeout_ms: 600_000, ..consumer(&ids[2]) };
    let joined = rig.stabilize(vec![
        JoinGroupRequest { session_timeout_ms: 600_000, ..consumer(&ids[0]) },
        JoinGroupRequest { session_timeout_ms: 600_000, ..consumer(&ids[1]) },
        patient.clone(),
    ]);
    let leader = joined[0].leader.clone();
    let follower = ids.iter().find(|id| **id != leader && **id != ids[2]).expect("three members");
    let mut changed = consumer(follower);
    changed.protocols[0].metadata = subscription(&["orders", "bills"]);
    let (follower_joins, patient_joins) = (rig.join(changed), rig.join(patient));
    rig.pass(89_999);
    assert_eq!(rig.joined(follower_joins), None);
    rig.pass(1);
    let joined = rig.joined(follower_joins).expect("the time is over");
    assert_eq!((joined.generation_id, joined.leader != leader), (2, true), "the next leader is a member that joined");
    assert!(rig.joined(patient_joins).is_some());
    assert_eq!(rig.heartbeat(&leader, 2), ErrorCode::UnknownMemberId);
}

#[test]
fn an_id_that_nobody_joins_with_holds_up_a_rebalance_until_its_session_timeout() {
    let mut rig = rig();
    let joined = rig.group_of(1);
    rig.new_id();
    let request = rig.join(consumer(&joined[0].member_id));
    rig.pass(9_999);
    assert_eq!(rig.joined(request), None);
    rig.pass(1);
    assert_eq!(rig.joined(request).map(|response| response.generation_id), Some(2));
}

#[test]
fn a_leader_that_does_not_assign_is_replaced() {
    let mut rig = rig();
    let ids = [rig.new_id(), rig.new_id()];
    let requests = ids.clone().map(|id| rig.join(JoinGroupRequest { session_timeout_ms: 600_000, ..consumer(&id) }));
    rig.pass(0);
    let joined = requests.map(|request| rig.joined(request).expect("both joined"));
    let follower = joined.iter().find(|response| response.members.is_empty()).expect("one leads").clone();
    let request = rig.sync(&follower.member_id, &follower);
    rig.pass(59_999);
    assert_eq!(rig.synced(request), None);
    rig.pass(1);
    assert_eq!(rig.synced(request).map(|response| error(response.error_code)), Some(ErrorCode::RebalanceInProgress));
    let request = rig.join(consumer(&follower.member_id));
    let joined = rig.joined(request).expect("the only member");
    assert_eq!((joined.generation_id, joined.leader, joined.members.len()), (2, follower.member_id, 1));
}

#[test]
fn heartbeats_and_commits_keep_a_member_alive() {
    let mut rig = rig();
    let joined = rig.group_of(3);
    let ids: Vec<&str> = joined.iter().map(|response| &*response.member_id).collect();
    rig.pass(9_999);
    assert_eq!((rig.heartbeat(ids[0], 1), rig.commit(ids[1], 1)), (ErrorCode::None, ErrorCode::None));
    rig.pass(1);
    assert_eq!(rig.heartbeat(ids[0], 1), ErrorCode::RebalanceInProgress, "the third member was silent for 10 s");
    assert_eq!(rig.heartbeat(ids[2], 1), ErrorCode::UnknownMemberId);
    rig.pass(9_998);
    assert_eq!(rig.commit(ids[1], 1), ErrorCode::None);
    rig.pass(10_000);
    assert_eq!(rig.commit(ids[1], 1), ErrorCode::UnknownMemberId);
}

#[test]
fn the_session_of_a_member_begins_with_each_answer() {
    let mut rig = rig();
    let ids = [rig.new_id(), rig.new_id()];
    let requests = ids.clone().map(|id| rig.join(consumer(&id)));
    rig.pass(0);
    let joined = requests.map(|request| rig.joined(request).expect("both joined"));
    let (leader, follower) = if joined[0].members.is_empty() { (1, 0) } else { (0, 1) };
    rig.pass(9_000);
    rig.sync(&ids[follower], &joined[follower]);
    rig.pass(999);
    rig.sync(&ids[leader], &joined[leader]);
    rig.pass(9_999);
    assert_eq!(ids.clone().map(|id| rig.heartbeat(&id, 1)), [ErrorCode::None; 2]);

    // A new member waits up to five minutes for its first generation, but is as silent as others afterwards.
    let late = rig.new_id();
    let late_joins = rig.join(consumer(&late));
    for id in &ids {
        rig.join(consumer(id));
    }
    assert!(rig.joined(late_joins).is_some());
    rig.pass(9_999);
    assert_eq!(rig.heartbeat(&ids[0], 2), ErrorCode::None);
    rig.pass(1);
    assert_eq!(
        (rig.heartbeat(&ids[0], 2), rig.heartbeat(&late, 2)),
        (ErrorCode::RebalanceInProgress, ErrorCode::UnknownMemberId)
    );
}

#[test]
fn members_that_do_not_sync_are_removed_also_from_a_stable_group() {
    let mut rig = rig();
    let ids = [(); 3].map(|()| rig.new_id());
    let requests = ids.clone().map(|id| rig.join(JoinGroupRequest { session_timeout_ms: 600_000, ..consumer(&id) }));
    rig.pass(0);
    let mut joined = requests.map(|request| rig.joined(request).expect("all joined"));
    joined.sort_by_key(|response| response.members.is_empty());
    for response in &joined[..2] {
        let request = rig.sync(&response.member_id, response);
        assert!(rig.synced(request).is_some());
    }
    rig.pass(59_999);
    assert_eq!(rig.heartbeat(&joined[0].member_id, 1), ErrorCode::None);
    rig.pass(1);
    let errors = joined.map(|response| rig.heartbeat(&response.member_id, 1));
    assert_eq!(errors, [ErrorCode::RebalanceInProgress, ErrorCode::RebalanceInProgress, ErrorCode::UnknownMemberId]);
}

#[test]
fn a_group_that_nobody_uses_is_deleted() {
    let mut rig = rig();
    let id = rig.group_of(1).remove(0).member_id;
    rig.pass(600_000);
    assert_eq!(rig.heartbeat(&id, 1), ErrorCode::UnknownMemberId);
    rig.pass(600_000);
    let last = rig.written().pop().expect("some records");
    assert!(last.is_tombstone(), "{last:?}");
}

#[test]
fn a_member_that_waits_sends_no_heartbeats_and_stays() {
    let mut rig = rig();
    let joined = rig.group_of(2);
    let (a, b) = (&joined[0].member_id, &joined[1].member_id);
    let a_joins = rig.join(consumer(a));
    for _ in 0..5 {
        rig.pass(9_000);
        assert_eq!(rig.heartbeat(b, 1), ErrorCode::RebalanceInProgress);
    }
    assert_eq!(rig.joined(a_joins), None);
    let b_joins = rig.join(consumer(b));
    assert!(rig.joined(a_joins).is_some() && rig.joined(b_joins).is_some());
}

#[test]
fn a_new_member_waits_five_minutes_at_most() {
    let mut rig = rig();
    let slow = JoinGroupRequest { rebalance_timeout_ms: 1_000_000, session_timeout_ms: 1_000_000, ..consumer(&rig.new_id()) };
    rig.stabilize(vec![slow]);
    let id = rig.new_id();
    let request = rig.join(consumer(&id));
    rig.pass(299_999);
    assert_eq!(rig.joined(request), None);
    rig.pass(1);
    assert_eq!(rig.joined(request).map(|response| error(response.error_code)), Some(ErrorCode::UnknownMemberId));
}

#[test]
fn a_new_member_whose_client_disconnects_is_gone() {
    let mut rig = rig();
    let joined = rig.group_of(1);
    let id = rig.new_id();
    let request = rig.join(consumer(&id));
    rig.disconnect(request);
    rig.pass(0);
    let request = rig.join(consumer(&joined[0].member_id));
    assert_eq!(rig.joined(request).map(|response| response.members.len()), Some(1), "nobody waits for the other one");
    assert_eq!(rig.refused_join(consumer(&id)), ErrorCode::UnknownMemberId);
}

#[test]
fn a_disconnected_member_keeps_its_place_and_does_not_lead() {
    let mut rig = rig();
    let joined = rig.group_of(3);
    let leader = &joined[0].leader;
    let request = rig.join(consumer(leader));
    rig.disconnect(request);
    let others = joined.iter().map(|response| &response.member_id).filter(|id| *id != leader);
    let requests: Vec<_> = others.map(|id| rig.join(consumer(id))).collect();
    let next: Vec<_> = requests.into_iter().map(|request| rig.joined(request).expect("all have joined")).collect();
    assert!(next.iter().all(|response| response.generation_id == 2 && response.leader != *leader), "{next:?}");
    assert_eq!(next.iter().map(|response| response.members.len()).max(), Some(3));
    // It comes back in time.
    let request = rig.join(consumer(leader));
    assert_eq!(rig.joined(request).map(|response| (response.generation_id, response.members.len())), Some((2, 0)));
}

/// The coordinator knows only the topics of consumers.
#[test]
fn offsets_stay_while_the_group_has_members_and_expire_after_the_last_one_left() {
    let settings = [("offsets.retention.minutes", "1"), ("offsets.retention.check.interval.ms", "1000")];
    let mut rig = Rig::new(&[("group.initial.rebalance.delay.ms", "0"), settings[0], settings[1]]);
    rig.world.create_topic("orders", 4);
    let id = rig.new_id();
    rig.stabilize(vec![JoinGroupRequest { protocol_type: "connect".into(), ..consumer(&id) }]);
    assert_eq!(rig.commit(&id, 1), ErrorCode::None);
    for _ in 0..30 {
        rig.pass(5_000);
        assert_eq!(rig.heartbeat(&id, 1), ErrorCode::None);
    }
    assert_eq!(rig.groups().commits().count(), 1);
    rig.leave(vec![Leaving { member_id: id, ..Leaving::default() }]);
    rig.pass(59_000);
    assert_eq!(rig.groups().commits().count(), 1);
    rig.pass(2_000);
    assert_eq!(rig.groups().commits().count(), 0);
}

#[test]
fn offsets_stay_when_the_last_member_leaves_while_the_next_one_joins() {
    let settings = [("offsets.retention.minutes", "1"), ("offsets.retention.check.interval.ms", "1000")];
    let mut rig = Rig::new(&[("group.initial.rebalance.delay.ms", "0"), settings[0], settings[1]]);
    rig.world.create_topic("orders", 4);
    let ids: Vec<Text> = rig.group_of(2).into_iter().map(|joined| joined.member_id).collect();
    assert_eq!(rig.commit(&ids[0], 1), ErrorCode::None);
    for _ in 0..30 {
        rig.pass(5_000);
        ids.iter().for_each(|id| assert_eq!(rig.heartbeat(id, 1), ErrorCode::None));
    }
    rig.new_id();
    for member_id in ids {
        rig.leave(vec![Leaving { member_id, ..Leaving::default() }]);
    }
    rig.pass(59_000);
    assert_eq!(rig.groups().commits().count(), 1);
    rig.pass(15_000);
    assert_eq!(rig.groups().commits().count(), 0, "the next member never came");
}
