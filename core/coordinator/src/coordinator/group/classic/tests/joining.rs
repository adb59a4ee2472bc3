//! Tests how the members of a classic group join, get assignments, rebalance and leave.

use super::*;
use crate::coordinator::group::Record;
use crate::coordinator::group::record::{GroupMetadataKey, GroupMetadataValue};

#[test]
fn members_join_and_the_leader_assigns() {
    let mut rig = rig();
    let joined = rig.group_of(3);
    let leader = &joined[0].member_id;
    for response in &joined {
        assert_eq!((response.generation_id, response.protocol_name.as_deref(), &response.leader), (1, Some("range"), leader));
        assert_eq!(response.members.len(), if response.member_id == *leader { 3 } else { 0 });
        assert_eq!(rig.heartbeat(&response.member_id, 1), ErrorCode::None);
    }
}

/// The same records in the same order as in Kafka's log of `golden-dynamic`: a new group, its first generation, its end.
#[test]
fn the_log_has_kafkas_sequence_of_records() {
    let mut rig = rig();
    let id = rig.new_id();
    let groups = |rig: &mut Rig| -> Vec<GroupMetadataValue> {
        let values = rig.written().into_iter().map(|record| match record {
            Record::GroupMetadata(GroupMetadataKey { group }, Some(value)) if group == "g" => value,
            other => panic!("{other:?}"),
        });
        values.collect()
    };
    let now = rig.world.now.wall.0;
    let none =
        || GroupMetadataValue { protocol: None, leader: None, current_state_timestamp: now, ..GroupMetadataValue::default() };
    assert_eq!(groups(&mut rig), [none()]);

    let request = rig.join(consumer(&id));
    rig.pass(0);
    assert_eq!(groups(&mut rig), [], "a generation is in the log when its leader has assigned");
    let joined = rig.joined(request).expect("the only member");
    rig.pass(1000);
    rig.sync(&id, &joined);
    let [value] = &groups(&mut rig)[..] else { panic!("one record") };
    assert_eq!((value.generation, &*value.protocol_type, value.protocol.as_deref()), (1, "consumer", Some("range")));
    assert_eq!((value.leader.as_ref(), value.current_state_timestamp), (Some(&id), now), "since it waits for the leader");
    let [member] = &value.members[..] else { panic!("one member") };
    assert_eq!((&member.member_id, &*member.client_id, &*member.client_host), (&id, "client", "/10.0.0.1"));
    assert_eq!((member.session_timeout, member.rebalance_timeout), (SESSION_MS, REBALANCE_MS));
    assert_eq!((&member.subscription, &member.assignment[..]), (&subscription(&["orders"]), id.as_bytes()));

    rig.leave(vec![Leaving { member_id: id, ..Leaving::default() }]);
    let empty = GroupMetadataValue { generation: 2, protocol_type: "consumer".into(), ..none() };
    assert_eq!(groups(&mut rig), [GroupMetadataValue { current_state_timestamp: now + 1000, ..empty }]);
}

/// Heartbeats and commits of a member in each state of its group.
#[test]
fn members_learn_of_a_rebalance_from_heartbeats_and_may_commit_until_they_join_again() {
    let mut rig = rig();
    let [first, second] = &rig.group_of(2)[..] else { panic!("two members") };
    let (a, b) = (&first.member_id, &second.member_id);
    let both = |rig: &mut Rig, generation| (rig.heartbeat(a, generation), rig.commit(a, generation));
    assert_eq!(both(&mut rig, 1), (ErrorCode::None, ErrorCode::None), "Stable");
    let a_joins = rig.join(consumer(a));
    assert_eq!(rig.heartbeat(b, 1), ErrorCode::RebalanceInProgress);
    assert_eq!(both(&mut rig, 1), (ErrorCode::RebalanceInProgress, ErrorCode::None), "PreparingRebalance");
    assert_eq!(both(&mut rig, 2), (ErrorCode::IllegalGeneration, ErrorCode::IllegalGeneration));
    let b_joins = rig.join(consumer(b));
    let joined = rig.joined(a_joins).expect("all have joined");
    assert_eq!((joined.generation_id, rig.joined(b_joins).expect("all have joined").generation_id), (2, 2));
    assert_eq!(both(&mut rig, 2), (ErrorCode::None, ErrorCode::RebalanceInProgress), "CompletingRebalance");
    rig.sync(a, &joined);
    assert_eq!(both(&mut rig, 2), (ErrorCode::None, ErrorCode::None), "Stable");
    assert_eq!(rig.heartbeat("nobody", 2), ErrorCode::UnknownMemberId);
}

#[test]
fn a_follower_that_brings_nothing_new_gets_the_present_generation() {
    let mut rig = rig();
    let joined = rig.group_of(2);
    let (leader, follower) = (&joined[0].member_id, &joined[1].member_id);
    let request = rig.join(consumer(follower));
    assert_eq!(rig.joined(request), Some(joined[1].clone()));
    assert_eq!(rig.heartbeat(leader, 1), ErrorCode::None, "no rebalance");

    let mut more_topics = consumer(follower);
    more_topics.protocols[0].metadata = subscription(&["orders", "bills"]);
    let request = rig.join(more_topics);
    assert_eq!(rig.heartbeat(leader, 1), ErrorCode::RebalanceInProgress);
    let leader_joins = rig.join(consumer(leader));
    let again = rig.joined(leader_joins).expect("all have joined");
    assert_eq!((again.generation_id, rig.joined(request).map(|response| response.generation_id)), (2, Some(2)));

    // The leader did not get its answer, and asks again before it assigns.
    let request = rig.join(consumer(leader));
    assert_eq!(rig.joined(request), Some(again.clone()));
    let follower_syncs = rig.sync(follower, &again);
    assert_eq!(rig.synced(follower_syncs), None, "the leader has not assigned");
    rig.sync(leader, &again);
    assert_eq!(rig.synced(follower_syncs).map(|response| response.assignment), Some(Bytes::copy_from_slice(follower.as_bytes())));

    // It may know of more partitions.
    rig.join(consumer(leader));
    assert_eq!(rig.heartbeat(follower, 2), ErrorCode::RebalanceInProgress, "the leader always starts a rebalance");
}

#[test]
fn a_member_that_joins_late_interrupts_those_who_wait_for_an_assignment() {
    let mut rig = rig();
    let (a, b) = (rig.new_id(), rig.new_id());
    let requests = [rig.join(consumer(&a)), rig.join(consumer(&b))];
    rig.pass(0);
    let joined = requests.map(|request| rig.joined(request).expect("both joined"));
    let b_syncs = rig.sync(&b, &joined[1]);
    let late = rig.new_id();
    assert_eq!(rig.synced(b_syncs), None);
    let late_joins = rig.join(consumer(&late));
    assert_eq!(rig.synced(b_syncs).map(|response| error(response.error_code)), Some(ErrorCode::RebalanceInProgress));
    let a_syncs = rig.sync(&a, &joined[0]);
    assert_eq!(rig.synced(a_syncs).map(|response| error(response.error_code)), Some(ErrorCode::RebalanceInProgress));
    let requests = [rig.join(consumer(&a)), rig.join(consumer(&b)), late_joins];
    assert_eq!(requests.map(|request| rig.joined(request).map(|response| response.generation_id)), [Some(2); 3]);
}

#[test]
fn a_client_that_repeats_its_request_gets_one_answer_for_each() {
    let mut rig = rig();
    let joined = rig.group_of(2);
    let (leader, follower) = (&joined[0].member_id, &joined[1].member_id);
    let requests = [rig.join(consumer(leader)), rig.join(consumer(leader))];
    assert_eq!(rig.joined(requests[0]).map(|response| error(response.error_code)), Some(ErrorCode::RebalanceInProgress));
    let follower_joins = rig.join(consumer(follower));
    let joined = [requests[1], follower_joins].map(|request| rig.joined(request).expect("all have joined"));
    let requests = [rig.sync(follower, &joined[1]), rig.sync(follower, &joined[1])];
    assert_eq!(rig.synced(requests[0]).map(|response| error(response.error_code)), Some(ErrorCode::RebalanceInProgress));
    rig.sync(leader, &joined[0]);
    assert_eq!(rig.synced(requests[1]).map(|response| error(response.error_code)), Some(ErrorCode::None));
}

#[test]
fn the_group_takes_the_protocol_that_most_members_prefer_and_all_support() {
    let offers = |id: &Text, names: &[&str]| {
        let protocols = names.iter().map(|name| Protocols { name: (*name).into(), metadata: subscription(&["orders"]) });
        JoinGroupRequest { protocols: protocols.collect(), ..consumer(id) }
    };
    for (expected, members) in [
        ("range", [&["sticky", "range"][..], &["range"], &["range", "sticky"]]),
        ("sticky", [&["range", "sticky"], &["sticky", "range"], &["sticky", "range"]]),
        ("a", [&["b", "a", "c"], &["a", "b", "c"], &["c", "b", "a"]]),
    ] {
        let mut rig = rig();
        let members = members.map(|names| offers(&rig.new_id(), names)).to_vec();
        let joined = rig.stabilize(members);
        assert_eq!(joined[2].protocol_name.as_deref(), Some(expected));
        assert_eq!(rig.refused_join(offers(&Text::default(), &["other"])), ErrorCode::InconsistentGroupProtocol);
        let connect = JoinGroupRequest { protocol_type: "connect".into(), ..consumer("") };
        assert_eq!(rig.refused_join(connect), ErrorCode::InconsistentGroupProtocol);
    }
}

/// Version 5 has to name protocol type and protocol (KIP-559).
#[test]
fn a_member_that_syncs_without_a_protocol_is_refused() {
    let mut rig = rig();
    let joined = rig.group_of(1).remove(0);
    for missing in
        [JoinGroupResponse { protocol_type: None, ..joined.clone() }, JoinGroupResponse { protocol_name: None, ..joined.clone() }]
    {
        let request = rig.sync(&joined.member_id, &missing);
        assert_eq!(rig.synced(request).map(|response| error(response.error_code)), Some(ErrorCode::InconsistentGroupProtocol));
    }
}

#[test]
fn only_the_leader_assigns() {
    let mut rig = rig();
    let ids = [rig.new_id(), rig.new_id()];
    let requests = ids.map(|id| rig.join(consumer(&id)));
    rig.pass(0);
    let joined = requests.map(|request| rig.joined(request).expect("both joined"));
    let leads = usize::from(joined[0].members.is_empty());
    let (leader, follower) = (&joined[leads], &joined[1 - leads]);
    let id = follower.member_id.clone();
    let assignments = vec![Assignments { member_id: id.clone(), assignment: Bytes::from_static(b"everything") }];
    let request =
        SyncGroupRequest { group_id: "g".into(), generation_id: 1, member_id: id.clone(), assignments, ..Default::default() };
    let follower_syncs = rig.ask(4, Question::SyncGroup(request));
    assert_eq!(rig.synced(follower_syncs), None, "it waits for the leader");
    rig.sync(&leader.member_id, leader);
    assert_eq!(rig.synced(follower_syncs).map(|response| response.assignment), Some(Bytes::copy_from_slice(id.as_bytes())));
}

#[test]
fn a_member_that_the_leader_leaves_out_gets_an_empty_assignment() {
    let mut rig = rig();
    let joined = rig.group_of(2);
    let requests: Vec<u64> = joined.iter().map(|response| rig.join(consumer(&response.member_id))).collect();
    let leader = joined[0].leader.clone();
    let mut next = requests.into_iter().map(|request| rig.joined(request).expect("all have joined")).collect::<Vec<_>>();
    next.iter_mut().for_each(|response| response.members.retain(|member| member.member_id == leader));
    next.sort_by_key(|response| response.member_id != leader);
    let assigned = next.iter().map(|response| {
        let request = rig.sync(&response.member_id, response);
        rig.synced(request).expect("the leader has assigned").assignment.len()
    });
    assert_eq!(assigned.collect::<Vec<_>>(), [leader.len(), 0]);
}

#[test]
fn clients_without_member_id_commit_until_a_member_joins() {
    let mut rig = rig();
    let id = rig.new_id();
    assert_eq!(rig.commit("", -1), ErrorCode::None);
    rig.join(consumer(&id));
    assert_eq!(rig.commit("", -1), ErrorCode::UnknownMemberId);
}

#[test]
fn an_id_that_was_given_out_can_be_given_back() {
    let mut rig = rig();
    let member = rig.group_of(1).remove(0).member_id;
    let id = rig.new_id();
    let request = rig.join(consumer(&member));
    assert_eq!(rig.joined(request), None);
    let response = rig.leave(vec![Leaving { member_id: id, ..Leaving::default() }]);
    assert_eq!(error(response.members[0].error_code), ErrorCode::None);
    assert!(rig.joined(request).is_some(), "nobody else is missing");
}

/// Version 0 has no rebalance timeout.
#[test]
fn the_oldest_clients_have_one_timeout_for_both() {
    let mut rig = rig();
    let old = JoinGroupRequest { rebalance_timeout_ms: -1, session_timeout_ms: 20_000, ..consumer("") };
    let request = rig.ask(0, Question::JoinGroup(old));
    rig.pass(0);
    let joined = rig.joined(request).expect("the only member");
    rig.sync(&joined.member_id, &joined);
    let id = rig.new_id();
    let request = rig.join(JoinGroupRequest { rebalance_timeout_ms: 0, ..consumer(&id) });
    rig.pass(19_000);
    assert_eq!((rig.joined(request), rig.heartbeat(&joined.member_id, 1)), (None, ErrorCode::RebalanceInProgress));
    rig.pass(1_000);
    assert!(rig.joined(request).is_some());
}

#[test]
fn a_refused_client_creates_no_group() {
    let mut rig = rig();
    let nothing = JoinGroupRequest { protocols: Vec::new(), ..consumer("") };
    assert_eq!(rig.refused_join(nothing), ErrorCode::InconsistentGroupProtocol);
    assert_eq!(rig.refused_join(consumer("nobody")), ErrorCode::UnknownMemberId);
    assert_eq!(rig.written(), []);
}

#[test]
fn members_leave_and_the_others_rebalance() {
    let mut rig = rig();
    let joined = rig.group_of(3);
    let (leader, others) = (joined[0].member_id.clone(), [&joined[1].member_id, &joined[2].member_id]);
    let by_id = |id: &str| Leaving { member_id: id.into(), ..Leaving::default() };
    let response = rig.leave(vec![by_id(&leader), by_id("nobody"), by_id(&leader)]);
    let errors: Vec<_> = response.members.iter().map(|member| error(member.error_code)).collect();
    assert_eq!(errors, [ErrorCode::None, ErrorCode::UnknownMemberId, ErrorCode::UnknownMemberId]);
    let requests = others.map(|id| rig.join(consumer(id)));
    let joined = requests.map(|request| rig.joined(request).expect("all have joined"));
    assert!(joined.iter().all(|response| response.generation_id == 2 && others.contains(&&response.leader)), "{joined:?}");
}

/// Kafka Connect and schema registries elect a leader like this, with their own metadata.
#[test]
fn any_protocol_type_works_and_its_bytes_stay_as_they_are() {
    let mut rig = rig();
    let worker = |id: &Text, url: &'static [u8]| JoinGroupRequest {
        protocol_type: "connect".into(),
        protocols: vec![Protocols { name: "sessioned".into(), metadata: Bytes::from_static(url) }],
        ..consumer(id)
    };
    let members = vec![worker(&rig.new_id(), b"\xff\x00http://a"), worker(&rig.new_id(), b"\xfe")];
    let joined = rig.stabilize(members);
    let mut metadata: Vec<_> = joined[0].members.iter().map(|member| &member.metadata[..]).collect();
    metadata.sort_unstable();
    assert_eq!((metadata, joined[0].protocol_type.as_deref()), (vec![&b"\xfe"[..], b"\xff\x00http://a"], Some("connect")));
}

#[test]
fn an_id_that_was_given_out_ends_with_its_group() {
    let mut rig = rig();
    let id = rig.new_id();
    rig.call(2, Question::DeleteGroup("g".into()));
    let request = rig.join(consumer(&id));
    assert_eq!(rig.joined(request).map(|response| error(response.error_code)), Some(ErrorCode::UnknownMemberId));
}
