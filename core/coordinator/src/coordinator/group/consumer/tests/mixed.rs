//! Tests running groups that change between the classic protocol and the consumer protocol.

use super::classic::{Classic, Step};
use super::*;
use crate::protocol::messages::offset_delete::{OffsetDeleteRequest, request as delete};
use crate::protocol::messages::stored::consumer_protocol_assignment::{AssignedPartitions, ConsumerProtocolAssignment};
use crate::protocol::messages::sync_group::{SyncGroupRequest, request::Assignments};

const PARTITIONS: i32 = 4;

fn rig(settings: &[(&str, &str)]) -> Rig {
    let delay = [("group.initial.rebalance.delay.ms", "0")];
    let mut rig = Rig::new(&[&delay, settings].concat());
    rig.world.create_topic("t", PARTITIONS);
    rig
}

/// Lets all members go on until nothing changes. Returns how many partitions they have, ascending; none has two owners.
fn settle(rig: &mut Rig, consumers: &mut [&mut Consumer], classics: &mut [&mut Classic]) -> Vec<usize> {
    for _ in 0..12 {
        rig.pass(1_000);
        consumers.iter_mut().for_each(|consumer| {
            consumer.beat(rig);
        });
        classics.iter_mut().for_each(|classic| classic.go_on(rig, PARTITIONS));
        let mut owned: Vec<i32> =
            consumers.iter().flat_map(|one| one.owned.iter().map(|partition| partition.partition)).collect();
        owned.extend(classics.iter().flat_map(|one| &one.owned));
        let count = owned.len();
        owned.sort_unstable();
        owned.dedup();
        assert_eq!(owned.len(), count, "a partition has two owners: {consumers:?} {classics:?}");
    }
    let mut counts: Vec<usize> =
        consumers.iter().map(|one| one.owned.len()).chain(classics.iter().map(|one| one.owned.len())).collect();
    counts.sort_unstable();
    counts
}

fn is_consumer_group(rig: &Rig) -> bool {
    rig.groups().consumer(GROUP).is_some()
}

#[test]
fn a_group_upgrades_with_its_first_new_consumer_and_downgrades_with_its_last() {
    let mut rig = rig(&[]);
    let (mut first, mut second, mut third) = (Classic::new("t"), Classic::new("t"), Consumer::new("c", &["t"]));
    assert_eq!(settle(&mut rig, &mut [], &mut [&mut first, &mut second]), [2, 2]);
    assert!(!is_consumer_group(&rig));
    assert_eq!(settle(&mut rig, &mut [&mut third], &mut [&mut first, &mut second]), [1, 1, 2]);
    assert!(is_consumer_group(&rig));
    assert_eq!(group(&rig).state(), "Stable");
    let generation = first.generation;
    rig.change_coordinator();
    assert_eq!(settle(&mut rig, &mut [&mut third], &mut [&mut first, &mut second]), [1, 1, 2]);
    assert_eq!(first.generation, generation, "a new coordinator changes nothing");
    third.leave(&mut rig);
    assert!(!is_consumer_group(&rig));
    assert_eq!(settle(&mut rig, &mut [], &mut [&mut first, &mut second]), [2, 2]);
    assert!(first.generation > generation);
}

#[test]
fn cooperative_consumers_keep_reading_the_partitions_that_stay() {
    let mut rig = rig(&[]);
    let (mut first, mut second) = (Classic { is_cooperative: true, ..Classic::new("t") }, Consumer::new("c", &["t"]));
    settle(&mut rig, &mut [], &mut [&mut first]);
    second.beat(&mut rig);
    let mut steps = Vec::new();
    for _ in 0..8 {
        first.go_on(&mut rig, PARTITIONS);
        second.beat(&mut rig);
        steps.push((first.owned.len(), second.owned.len()));
    }
    steps.dedup();
    assert_eq!(steps, [(4, 0), (2, 0), (2, 2)]);

    // It gives up its topic before there is another assignment.
    rig.world.set(GROUP, "consumer.assignment.interval.ms", "15000");
    (first.topic, first.step) = ("u", Step::Out);
    first.go_on(&mut rig, PARTITIONS);
    assert_eq!((&first.owned, group(&rig).members[&first.id].revoking.is_empty()), (&vec![], false));
    for _ in 0..3 {
        first.go_on(&mut rig, PARTITIONS);
    }
    assert!(group(&rig).members[&first.id].revoking.is_empty(), "a heartbeat told it to join again, without the partitions");
}

/// The group changes to the classic protocol and back while the first member has heard of nothing.
#[test]
fn partitions_of_a_member_that_has_heard_of_no_change_are_not_free() {
    let mut rig = rig(&[]);
    let (mut first, mut second, mut third) = (Classic::new("t"), Consumer::new("b", &["t"]), Consumer::new("c", &["t"]));
    settle(&mut rig, &mut [], &mut [&mut first]);
    second.beat(&mut rig);
    second.leave(&mut rig);
    assert!(!is_consumer_group(&rig));
    third.beat(&mut rig);
    third.beat(&mut rig);
    assert_eq!((first.owned.len(), third.owned.len()), (4, 0));
    assert_eq!(settle(&mut rig, &mut [&mut third], &mut [&mut first]), [2, 2]);
}

#[test]
fn members_that_wait_for_a_rebalance_join_the_upgraded_group() {
    let mut rig = rig(&[("group.initial.rebalance.delay.ms", "5000")]);
    let (mut first, mut second) = (Classic::new("t"), Consumer::new("c", &["t"]));
    first.go_on(&mut rig, PARTITIONS);
    assert!(matches!(first.step, Step::Joining(_)));
    second.beat(&mut rig);
    assert!(is_consumer_group(&rig));
    assert_eq!(settle(&mut rig, &mut [&mut second], &mut [&mut first]), [2, 2]);
}

#[test]
fn the_policy_limits_changes_of_the_protocol() {
    for (policy, may_upgrade, may_downgrade) in
        [("bidirectional", true, true), ("upgrade", true, false), ("downgrade", false, true), ("disabled", false, false)]
    {
        let mut rig = rig(&[("group.consumer.migration.policy", policy)]);
        let (mut first, mut second) = (Classic::new("t"), Consumer::new("c", &["t"]));
        settle(&mut rig, &mut [], &mut [&mut first]);
        let answer = send(&mut rig, second.full());
        assert_eq!(error(&answer) == ErrorCode::None, may_upgrade, "{policy}");
        first.leave(&mut rig);
        if may_upgrade {
            second.leave(&mut rig);
        }

        settle(&mut rig, &mut [&mut second], &mut []);
        let answer = rig.call(5, Question::JoinGroup(first.join()));
        let Answer::JoinGroup(answer) = answer else { panic!("{answer:?}") };
        let expected = if policy == "disabled" { ErrorCode::InconsistentGroupProtocol } else { ErrorCode::MemberIdRequired };
        assert_eq!(answer.error_code, expected.code(), "{policy}");
        if policy != "disabled" {
            settle(&mut rig, &mut [&mut second], &mut [&mut first]);
            second.leave(&mut rig);
            assert_eq!(is_consumer_group(&rig), !may_downgrade, "{policy}");
        }
    }
}

#[test]
fn a_group_without_members_takes_either_protocol() {
    let mut rig = rig(&[]);
    let (mut first, mut second) = (Classic::new("t"), Consumer::new("c", &["t"]));
    for _ in 0..2 {
        assert_eq!(settle(&mut rig, &mut [], &mut [&mut first]), [4]);
        first.leave(&mut rig);
        assert_eq!(settle(&mut rig, &mut [&mut second], &mut []), [4]);
        assert!(is_consumer_group(&rig));
        second.leave(&mut rig);
    }
}

#[test]
fn a_refused_join_leaves_an_empty_consumer_group_unchanged() {
    let mut rig = rig(&[]);
    let mut consumer = Consumer::new("c", &["t"]);
    consumer.beat(&mut rig);
    consumer.leave(&mut rig);
    let request = crate::protocol::messages::join_group::JoinGroupRequest { session_timeout_ms: 1, ..Classic::new("t").join() };
    let Answer::JoinGroup(answer) = rig.call(9, Question::JoinGroup(request)) else { panic!("an answer to JoinGroup") };
    assert_eq!(answer.error_code, ErrorCode::InvalidSessionTimeout.code());
    assert!(is_consumer_group(&rig));
}

#[test]
fn a_static_consumer_may_come_back_with_the_other_protocol() {
    let mut rig = rig(&[]);
    let mut first = Classic { instance: Some("i"), ..Classic::new("t") };
    let mut second = Consumer { instance: Some("j"), ..Consumer::new("c", &["t"]) };
    settle(&mut rig, &mut [], &mut [&mut first]);
    assert_eq!(settle(&mut rig, &mut [&mut second], &mut [&mut first]), [2, 2]);
    let mut back = Classic { instance: Some("j"), ..Classic::new("t") };
    assert_eq!(settle(&mut rig, &mut [], &mut [&mut first, &mut back]), [2, 2]);
    assert!(!is_consumer_group(&rig), "no member has the consumer protocol any more");
    let mut again = Consumer { instance: Some("j"), ..Consumer::new("d", &["t"]) };
    assert_eq!(settle(&mut rig, &mut [&mut again], &mut [&mut first]), [2, 2]);
}

#[test]
fn members_of_other_types_stay_out() {
    let mut rig = rig(&[]);
    Consumer::new("c", &["t"]).beat(&mut rig);
    let request =
        crate::protocol::messages::join_group::JoinGroupRequest { protocol_type: "connect".into(), ..Classic::new("t").join() };
    let Answer::JoinGroup(answer) = rig.call(9, Question::JoinGroup(request)) else { panic!("an answer to JoinGroup") };
    let expected = (ErrorCode::InconsistentGroupProtocol.code(), -1, None, None, "");
    let found = (answer.error_code, answer.generation_id, answer.protocol_type, answer.protocol_name, &*answer.member_id);
    assert_eq!(found, expected, "classic-join-on-848");
}

#[test]
fn a_rebalance_goes_on_when_a_static_member_upgrades_the_group() {
    let mut rig = rig(&[]);
    let (mut first, mut second) = (Classic { instance: Some("i"), ..Classic::new("t") }, Classic::new("t"));
    assert_eq!(settle(&mut rig, &mut [], &mut [&mut first, &mut second]), [2, 2]);
    second.leave(&mut rig);
    let mut back = Consumer { instance: Some("i"), ..Consumer::new("c", &["t"]) };
    assert_eq!(settle(&mut rig, &mut [&mut back], &mut []), [4]);
}

/// The leader has left partitions out, as it does in the first of two cooperative rebalances.
#[test]
fn an_upgrade_assigns_the_partitions_that_no_member_has() {
    let mut rig = rig(&[]);
    let mut first = Classic { instance: Some("i"), ..Classic::new("t") };
    while first.step != Step::In {
        first.go_on(&mut rig, PARTITIONS - 1);
        rig.pass(0);
    }
    let mut back = Consumer { instance: Some("i"), ..Consumer::new("c", &["t"]) };
    assert_eq!(settle(&mut rig, &mut [&mut back], &mut []), [4]);
}

#[test]
fn a_new_coordinator_goes_on_with_the_rebalance_after_a_downgrade() {
    let mut rig = rig(&[]);
    let (mut first, mut second) = (Classic::new("t"), Consumer::new("c", &["t"]));
    assert_eq!(settle(&mut rig, &mut [&mut second], &mut [&mut first]), [2, 2]);
    second.leave(&mut rig);
    rig.change_coordinator();
    assert_eq!(settle(&mut rig, &mut [], &mut [&mut first]), [4]);
}

#[test]
fn classic_members_take_over_partitions_in_a_group_that_may_not_downgrade() {
    let mut rig = rig(&[("group.consumer.migration.policy", "upgrade")]);
    let (mut first, mut second) = (Classic::new("t"), Consumer::new("c", &["t"]));
    assert_eq!(settle(&mut rig, &mut [&mut second], &mut [&mut first]), [2, 2]);
    second.leave(&mut rig);
    assert_eq!(settle(&mut rig, &mut [], &mut [&mut first]), [4]);
}

/// None of them leads the group, so none of them watches the topics.
#[test]
fn classic_members_get_new_partitions_in_a_group_that_may_not_downgrade() {
    let mut rig = rig(&[("group.consumer.migration.policy", "upgrade")]);
    let (mut first, mut second) = (Classic::new("t"), Consumer::new("c", &["t"]));
    settle(&mut rig, &mut [&mut second], &mut [&mut first]);
    second.leave(&mut rig);
    assert_eq!(settle(&mut rig, &mut [], &mut [&mut first]), [4]);
    let generation = first.generation;
    rig.world.create_topic("other", 1);
    rig.change_coordinator();
    settle(&mut rig, &mut [], &mut [&mut first]);
    assert_eq!(first.generation, generation, "other topics cause no rebalance");
    rig.world.delete_topic(rig.world.topic_id("t"));
    rig.world.create_topic("t", 6);
    assert_eq!(settle(&mut rig, &mut [], &mut [&mut first]), [6]);
}

/// Its application hangs, and another thread still sends heartbeats.
#[test]
fn heartbeats_do_not_extend_the_rebalance_timeout_of_a_classic_member() {
    let mut rig = rig(&[]);
    let (mut first, mut second) = (Classic::new("t"), Consumer::new("c", &["t"]));
    settle(&mut rig, &mut [], &mut [&mut first]);
    for _ in 0..25 {
        second.beat(&mut rig);
        first.clone().go_on(&mut rig, PARTITIONS);
        rig.pass(1_000);
    }
    assert_eq!(second.owned.len(), 4);
}

#[test]
fn a_new_coordinator_deletes_neither_a_group_with_members_nor_their_offsets() {
    let check = |rig: &mut Rig| {
        rig.change_coordinator();
        let topics = vec![delete::Topics { name: "t".into(), partitions: vec![delete::Partitions { partition_index: 0 }] }];
        let answer = rig.call(0, Question::OffsetDelete(OffsetDeleteRequest { group_id: GROUP.into(), topics }));
        let Answer::OffsetDelete(answer) = answer else { panic!("{answer:?}") };
        assert_eq!(answer.topics[0].partitions[0].error_code, ErrorCode::GroupSubscribedToTopic.code());
        let request = rig.ask(2, Question::DeleteGroup(GROUP.into()));
        assert_eq!(rig.answer(request), Some(Err(ErrorCode::NonEmptyGroup)));
    };
    let mut rig = rig(&[]);
    settle(&mut rig, &mut [], &mut [&mut Classic::new("t")]);
    check(&mut rig);
    Consumer::new("c", &["t"]).beat(&mut rig);
    check(&mut rig);
}

/// Compaction keeps a record without a tombstone for ever, and it would bring the group back.
#[test]
fn a_deleted_group_has_a_tombstone_for_each_of_its_records() {
    let mut rig = rig(&[]);
    let mut consumer = Consumer { pattern: Some("t.*"), ..Consumer::new("c", &[]) };
    assert_eq!(settle(&mut rig, &mut [&mut consumer], &mut []), [4]);
    consumer.leave(&mut rig);
    rig.call(2, Question::DeleteGroup(GROUP.into()));
    let mut keys = SortedSet::new();
    for record in rig.written_bytes().into_iter().rev() {
        assert!(!keys.insert(record.key.clone()) || record.value.is_none(), "{:?}", Record::decode(&record));
    }
}

/// The only member joins again and assigns itself these partitions. It does not read the answer.
fn assign_itself(rig: &mut Rig, member: &mut Classic, partitions: Vec<i32>) {
    let Answer::JoinGroup(joined) = rig.call(5, Question::JoinGroup(member.join())) else { panic!("another answer") };
    member.generation = joined.generation_id;
    let assigned_partitions = vec![AssignedPartitions { topic: "t".into(), partitions }];
    let assignment = ConsumerProtocolAssignment { assigned_partitions, user_data: None }.to_bytes(1);
    let request = SyncGroupRequest {
        group_id: GROUP.into(),
        generation_id: member.generation,
        member_id: member.id.clone(),
        assignments: vec![Assignments { member_id: member.id.clone(), assignment }],
        ..SyncGroupRequest::default()
    };
    rig.call(3, Question::SyncGroup(request));
}

/// In the first round of a cooperative rebalance, the partitions that move are in no assignment.
#[test]
fn an_upgrade_waits_for_partitions_that_a_cooperative_member_still_gives_up() {
    let mut rig = rig(&[]);
    let (mut first, mut second) = (Classic { is_cooperative: true, ..Classic::new("t") }, Consumer::new("c", &["t"]));
    settle(&mut rig, &mut [], &mut [&mut first]);
    assign_itself(&mut rig, &mut first, vec![0, 1]);
    second.beat(&mut rig);
    rig.change_coordinator();
    second.beat(&mut rig);
    assert_eq!((first.owned.len(), second.owned.len()), (4, 0));
    assert_eq!(settle(&mut rig, &mut [&mut second], &mut [&mut first]), [2, 2]);
}

#[test]
fn an_upgrade_keeps_a_thousand_partitions_that_the_coordinator_does_not_know() {
    let mut rig = rig(&[]);
    let mut first = Classic::new("t");
    settle(&mut rig, &mut [], &mut [&mut first]);
    assign_itself(&mut rig, &mut first, (-1..5_000).collect());
    Consumer::new("c", &["t"]).beat(&mut rig);
    let held: Vec<i32> = group(&rig).members[&first.id].held().map(|held| held.partition).collect();
    assert_eq!(held, Vec::from_iter(0..PARTITIONS + 1_000));
}

#[test]
fn a_classic_member_that_has_synced_stays_beyond_its_rebalance_timeout() {
    let mut rig = rig(&[]);
    let (mut first, mut second) = (Classic::new("t"), Consumer::new("c", &["t"]));
    second.beat(&mut rig);
    settle(&mut rig, &mut [&mut second], &mut [&mut first]);
    let before = (first.id.clone(), first.generation);
    for _ in 0..3 {
        settle(&mut rig, &mut [&mut second], &mut [&mut first]);
    }
    assert_eq!((first.id, first.generation), before);
}

#[test]
fn a_classic_member_with_an_old_generation_is_fenced_in_an_upgraded_group() {
    let mut rig = rig(&[]);
    let (mut first, mut second) = (Classic::new("t"), Consumer::new("c", &["t"]));
    settle(&mut rig, &mut [], &mut [&mut first]);
    let mut old = first.clone();
    settle(&mut rig, &mut [&mut second], &mut [&mut first]);
    old.go_on(&mut rig, PARTITIONS);
    assert_eq!((old.step, old.owned), (Step::Out, vec![]));
}
