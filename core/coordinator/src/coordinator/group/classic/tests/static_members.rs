//! Tests static members, which have a `group.instance.id` (KIP-345).

use super::*;

/// A restarted member joins, and gets its answer at once.
fn restart(rig: &mut Rig, name: &str) -> JoinGroupResponse {
    let request = rig.join(instance(name));
    rig.joined(request).expect("the answer comes at once")
}

fn gone(id: &str, instance: Option<&str>) -> Leaving {
    Leaving { member_id: id.into(), group_instance_id: instance.map(Text::from), reason: None }
}

#[test]
fn a_restarted_member_keeps_its_assignment_and_the_others_notice_nothing() {
    let mut rig = rig();
    let joined = rig.stabilize(vec![instance("a"), instance("b")]);
    let (old, other) = (&joined[1].member_id, &joined[0].member_id);
    let again = restart(&mut rig, "b");
    assert_eq!((again.generation_id, again.member_id != *old, again.skip_assignment), (1, true, false));
    assert_eq!(rig.heartbeat(other, 1), ErrorCode::None);
    assert_eq!(rig.heartbeat(old, 1), ErrorCode::UnknownMemberId);
    // The log knows the new id.
    rig.change_coordinator();
    let request = rig.sync(&again.member_id, &again);
    assert_eq!(rig.synced(request).map(|response| response.assignment), Some(Bytes::copy_from_slice(old.as_bytes())));

    rig.pass(9_999);
    assert_eq!(rig.heartbeat(&again.member_id, 1), ErrorCode::None);
    let leader = restart(&mut rig, "a");
    assert!(leader.skip_assignment && leader.leader == leader.member_id && leader.members.len() == 2, "{leader:?}");
}

#[test]
fn the_process_that_joined_before_is_fenced() {
    let mut rig = rig();
    let joined = rig.stabilize(vec![instance("a"), instance("b")]);
    let old = joined[1].member_id.clone();
    let waiting = rig.join(JoinGroupRequest { member_id: joined[0].member_id.clone(), ..instance("a") });
    let successor = rig.join(instance("a"));
    let fenced = rig.joined(waiting).expect("the answer comes at once");
    assert_eq!((error(fenced.error_code), fenced.member_id), (ErrorCode::FencedInstanceId, joined[0].member_id.clone()));
    let b_joins = rig.join(JoinGroupRequest { member_id: old.clone(), ..instance("b") });
    assert!(rig.joined(successor).is_some() && rig.joined(b_joins).is_some());

    let waiting = rig.sync(&old, &JoinGroupResponse { generation_id: 2, ..joined[1].clone() });
    let b_joins = rig.join(instance("b"));
    assert_eq!(rig.synced(waiting).map(|response| error(response.error_code)), Some(ErrorCode::FencedInstanceId));
    assert_eq!(rig.joined(b_joins), None, "the leader may have assigned to the old id");
    let response = rig.leave(vec![gone(&old, Some("b")), gone(&old, None), gone("", Some("c"))]);
    let errors: Vec<_> = response.members.iter().map(|member| error(member.error_code)).collect();
    assert_eq!(errors, [ErrorCode::FencedInstanceId, ErrorCode::UnknownMemberId, ErrorCode::UnknownMemberId]);
}

#[test]
fn a_restarted_member_that_stays_silent_is_removed() {
    let mut rig = rig();
    let joined = rig.stabilize(vec![instance("a"), JoinGroupRequest { session_timeout_ms: 60_000, ..instance("b") }]);
    restart(&mut rig, "a");
    rig.pass(10_000);
    assert_eq!(rig.heartbeat(&joined[1].member_id, 1), ErrorCode::RebalanceInProgress);
}

#[test]
fn an_id_of_a_dynamic_member_is_not_valid_for_a_static_one() {
    let mut rig = rig();
    let id = rig.new_id();
    assert_eq!(rig.refused_join(JoinGroupRequest { member_id: id, ..instance("a") }), ErrorCode::UnknownMemberId);
}

#[test]
fn an_administrator_removes_a_member_by_its_instance_id() {
    let mut rig = rig();
    let joined = rig.stabilize(vec![instance("a"), instance("b")]);
    let response = rig.leave(vec![gone("", Some("b"))]);
    assert_eq!((error(response.members[0].error_code), &*response.members[0].member_id), (ErrorCode::None, ""));
    let request = rig.join(JoinGroupRequest { member_id: joined[0].member_id.clone(), ..instance("a") });
    assert_eq!(rig.joined(request).map(|response| response.members.len()), Some(1));
}

#[test]
fn a_restarted_member_with_other_protocols_can_start_a_rebalance() {
    let mut rig = rig();
    let offers = |name: &str, names: &[&str]| {
        let protocols = names.iter().map(|name| Protocols { name: (*name).into(), metadata: subscription(&["orders"]) });
        JoinGroupRequest { protocols: protocols.collect(), ..instance(name) }
    };
    let joined = rig.stabilize(vec![offers("a", &["range", "sticky"]), offers("b", &["range", "sticky"])]);
    let request = rig.join(offers("b", &["sticky"]));
    assert_eq!((rig.joined(request), rig.heartbeat(&joined[0].member_id, 1)), (None, ErrorCode::RebalanceInProgress));
    let a_joins = rig.join(JoinGroupRequest { member_id: joined[0].member_id.clone(), ..offers("a", &["range", "sticky"]) });
    let protocol = rig.joined(a_joins).and_then(|response| response.protocol_name);
    assert_eq!(protocol.as_deref(), Some("sticky"));
}

#[test]
fn a_static_member_is_missed_only_when_its_session_is_over() {
    let mut rig = rig();
    let patient = JoinGroupRequest { session_timeout_ms: 100_000, ..instance("a") };
    let joined = rig.stabilize(vec![patient, instance("b")]);
    let (a, b) = (&joined[0].member_id, &joined[1].member_id);
    let mut changed = JoinGroupRequest { member_id: b.clone(), ..instance("b") };
    changed.protocols[0].metadata = subscription(&["bills"]);
    let request = rig.join(changed);
    rig.pass(60_000);
    let next = rig.joined(request).expect("the rebalance timeout is over");
    assert_eq!((next.generation_id, &next.leader, next.members.len()), (2, b, 2), "`a` is still a member");
    rig.sync(b, &next);
    for _ in 0..4 {
        rig.pass(9_999);
        assert_eq!(rig.heartbeat(b, 2), ErrorCode::None);
    }
    rig.pass(4);
    assert_eq!((rig.heartbeat(b, 2), rig.heartbeat(a, 2)), (ErrorCode::RebalanceInProgress, ErrorCode::UnknownMemberId));
}

/// Nobody is there to assign. The members that are restarting may come back until their sessions are over.
#[test]
fn a_group_waits_for_its_static_members() {
    let mut rig = rig();
    let patient = |name: &str| JoinGroupRequest { session_timeout_ms: 100_000, ..instance(name) };
    let id = rig.new_id();
    let joined = rig.stabilize(vec![patient("a"), patient("b"), consumer(&id)]);
    rig.leave(vec![gone(&id, None)]);
    rig.pass(60_000);
    assert_eq!(rig.heartbeat(&joined[0].member_id, 1), ErrorCode::RebalanceInProgress, "no generation without a leader");
    let requests = [rig.join(patient("a")), rig.join(patient("b"))];
    assert_eq!(requests.map(|request| rig.joined(request).map(|response| response.generation_id)), [Some(2); 2]);
}

#[test]
fn a_member_restarts_also_in_a_full_group() {
    let mut rig = Rig::new(&[("group.initial.rebalance.delay.ms", "0"), ("group.max.size", "2")]);
    rig.stabilize(vec![instance("a"), instance("b")]);
    assert_eq!(rig.refused_join(instance("c")), ErrorCode::GroupMaxSizeReached);
    assert_eq!(error(restart(&mut rig, "b").error_code), ErrorCode::None);
}

/// Their timers would run without a pause.
#[test]
fn members_without_patience_cost_no_time() {
    let mut rig = Rig::new(&[("group.initial.rebalance.delay.ms", "0"), ("group.min.session.timeout.ms", "0")]);
    let hasty = |name: &str| JoinGroupRequest { rebalance_timeout_ms: 0, ..instance(name) };
    let dynamic = rig.new_id();
    let joined = rig.stabilize(vec![hasty("a"), hasty("b"), consumer(&dynamic)]);
    rig.leave(vec![gone(&joined[2].member_id, None)]);
    rig.pass(5_000);
    assert_eq!(rig.heartbeat(&joined[0].member_id, 1), ErrorCode::RebalanceInProgress);
    let waits = JoinGroupRequest {
        session_timeout_ms: 0,
        rebalance_timeout_ms: 30_000,
        member_id: joined[0].member_id.clone(),
        ..instance("a")
    };
    let request = rig.join(waits);
    rig.pass(5_000);
    assert!(rig.joined(request).is_some(), "the session of the other member is over");
}

#[test]
fn a_member_can_not_restart_while_the_log_takes_no_records() {
    let mut rig = rig();
    let old = rig.stabilize(vec![instance("a")]).remove(0).member_id;
    rig.world.room = Err(ErrorCode::NotCoordinator);
    let request = rig.join(instance("a"));
    assert_eq!(rig.answer(request), Some(Err(ErrorCode::NotCoordinator)));
    assert_eq!(rig.heartbeat(&old, 1), ErrorCode::None);
}
