//! Tests the limits of a classic group, and how Ottla shows the group's state.

use super::*;
use crate::limits::{CLASSIC_GROUP_BYTES_MAX, CLASSIC_MEMBERS_MAX, CLASSIC_PROTOCOLS_MAX};

fn with_metadata(id: &str, bytes: usize) -> JoinGroupRequest {
    let metadata = Bytes::from(vec![7; bytes]);
    JoinGroupRequest { protocols: vec![Protocols { name: "range".into(), metadata }], ..consumer(id) }
}

#[test]
fn ids_that_are_given_out_count_as_members() {
    let mut rig = rig();
    for _ in 0..CLASSIC_MEMBERS_MAX {
        rig.new_id();
    }
    assert_eq!(rig.refused_join(consumer("")), ErrorCode::GroupMaxSizeReached);
    rig.pass(10_000);
    rig.new_id();
}

#[test]
fn metadata_and_assignments_fit_into_one_record() {
    let mut rig = rig();
    let half = CLASSIC_GROUP_BYTES_MAX / 2 - 2000;
    let ids = [(); 3].map(|()| rig.new_id());
    let requests = [0, 1].map(|n| rig.join(with_metadata(&ids[n], half)));
    assert_eq!(rig.refused_join(with_metadata(&ids[2], 10_000)), ErrorCode::GroupMaxSizeReached);
    rig.pass(0);
    let joined = requests.map(|request| rig.joined(request).expect("both joined"));
    let leader = joined.iter().find(|response| !response.members.is_empty()).expect("one leads");
    let mut sync = |bytes: usize| {
        let request = SyncGroupRequest {
            group_id: "g".into(),
            generation_id: 1,
            member_id: leader.member_id.clone(),
            assignments: vec![Assignments { member_id: leader.member_id.clone(), assignment: Bytes::from(vec![8; bytes]) }],
            ..SyncGroupRequest::default()
        };
        let request = rig.ask(4, Question::SyncGroup(request));
        error(rig.synced(request).expect("the answer comes at once").error_code)
    };
    assert_eq!(sync(CLASSIC_GROUP_BYTES_MAX + 1), ErrorCode::RecordListTooLarge);
    assert_eq!(sync(CLASSIC_GROUP_BYTES_MAX), ErrorCode::None);
}

#[test]
fn a_member_supports_a_bounded_number_of_protocols() {
    let mut rig = rig();
    let offers = |count: usize| {
        let protocols = (0..count).map(|n| Protocols { name: n.to_string().into(), metadata: Bytes::new() });
        JoinGroupRequest { protocols: protocols.collect(), ..consumer("") }
    };
    assert_eq!(rig.refused_join(offers(CLASSIC_PROTOCOLS_MAX + 1)), ErrorCode::InconsistentGroupProtocol);
    assert_eq!(rig.refused_join(offers(CLASSIC_PROTOCOLS_MAX)), ErrorCode::MemberIdRequired);
}

#[test]
fn a_protocol_that_a_member_names_twice_counts_once() {
    let mut rig = rig();
    let mut twice = consumer(&rig.new_id());
    twice.protocols.push(Protocols { metadata: subscription(&["bills"]), ..twice.protocols[0].clone() });
    let members = vec![twice, consumer(&rig.new_id())];
    let joined = rig.stabilize(members);
    assert!(joined[0].members.iter().all(|member| member.metadata == subscription(&["orders"])), "the first one counts");
}

#[test]
fn describe_groups_shows_members_and_hides_assignments_during_a_rebalance() {
    let mut rig = rig();
    let described = |rig: &mut Rig| match rig.call(6, Question::DescribeGroup("g".into())) {
        Answer::DescribeGroup(described) => described,
        other => panic!("{other:?}"),
    };
    let joined = rig.stabilize(vec![instance("a"), instance("b")]);
    let stable = described(&mut rig);
    assert_eq!((&*stable.group_state, &*stable.protocol_type, &*stable.protocol_data), ("Stable", "consumer", "range"));
    for member in &stable.members {
        assert!(joined.iter().any(|response| response.member_id == member.member_id));
        assert_eq!((&*member.client_id, &*member.client_host), ("client", "/10.0.0.1"));
        assert_eq!(
            (&member.member_metadata, &member.member_assignment[..]),
            (&subscription(&["orders"]), member.member_id.as_bytes())
        );
    }
    rig.join(JoinGroupRequest { member_id: joined[0].member_id.clone(), ..instance("a") });
    let rebalancing = described(&mut rig);
    assert_eq!((&*rebalancing.group_state, &*rebalancing.protocol_data), ("PreparingRebalance", ""));
    assert!(rebalancing.members.iter().all(|member| member.member_metadata.is_empty() && member.member_assignment.is_empty()));
}

#[test]
fn offsets_of_subscribed_topics_can_not_be_deleted() {
    use crate::protocol::messages::offset_delete::{OffsetDeleteRequest, request};
    let mut rig = rig();
    rig.world.create_topic("bills", 1);
    let delete = |rig: &mut Rig| {
        let topics = ["orders", "bills"]
            .map(|name| request::Topics { name: name.into(), partitions: vec![request::Partitions { partition_index: 0 }] });
        let request = OffsetDeleteRequest { group_id: "g".into(), topics: topics.to_vec() };
        match rig.call(0, Question::OffsetDelete(request)) {
            Answer::OffsetDelete(response) => {
                let errors = response.topics.iter().map(|topic| error(topic.partitions[0].error_code));
                (error(response.error_code), errors.collect::<Vec<_>>())
            }
            other => panic!("{other:?}"),
        }
    };
    let subscribed = ErrorCode::GroupSubscribedToTopic;
    let joined = rig.group_of(2);
    assert_eq!(delete(&mut rig), (ErrorCode::None, vec![subscribed, ErrorCode::None]));
    // Metadata that is no subscription: the coordinator does not know the topics.
    let ids = joined.iter().map(|response| &response.member_id);
    rig.stabilize(ids.map(|id| with_metadata(id, 3)).collect());
    assert_eq!(delete(&mut rig), (ErrorCode::None, vec![subscribed; 2]));
}
