//! Tests the members of share groups against the real coordinator. The probe compares single answers with Kafka's.

use super::assignor::{Candidate, assign};
use super::record::{Records, ShareGroupMetadataValue};
use crate::coordinator::group::consumer::partitions::Partitions;
use crate::coordinator::group::known_topics::NAMES_MAX;
use crate::coordinator::group::rig::Rig;
use crate::coordinator::group::{Answer, Ask, Client, Groups, ProgressAction, ProgressByLog, ProgressQuestion, Question};
use crate::coordinator::rig::World;
use crate::coordinator::{Caller, Coordinator, CoordinatorRecord};
use crate::limits::{CONSUMER_GROUP_BYTES_MAX, EXPIRY_BYTES_PER_TURN, SHARE_GROUPS_MAX};
use crate::protocol::messages::share_group_heartbeat::{Request, Response};
use crate::protocol::{ErrorCode, Text};
use crate::sorted::SortedSet;
use ottla_base::share_progress::{Progress, ProgressRecord};

fn rig() -> Rig {
    let mut rig = Rig::new(&[("group.share.assignment.interval.ms", "0"), ("group.share.max.size", "3")]);
    rig.world.finalize();
    rig.world.create_topic("t", 2);
    rig
}

fn beat(member: &str, member_epoch: i32) -> Request {
    let subscribed_topic_names = (member_epoch == 0).then(|| vec!["t".into()]);
    Request { group_id: "g".into(), member_id: member.into(), member_epoch, rack_id: None, subscribed_topic_names }
}

fn send(rig: &mut Rig, request: Request) -> Response {
    rig.call(1, Question::ShareGroupHeartbeat(request)).try_into().expect("its answer")
}

/// The epoch, and the partitions if the answer has an assignment.
fn told(rig: &mut Rig, request: Request) -> (i32, Option<Vec<i32>>) {
    let answer = send(rig, request);
    (answer.member_epoch, answer.assignment.map(|all| all.topic_partitions.into_iter().flat_map(|one| one.partitions).collect()))
}

#[test]
fn members_share_partitions_and_take_over_those_of_an_expired_one() {
    let rig = &mut rig();
    assert_eq!(told(rig, beat("a", 0)), (2, Some(vec![0, 1])));
    assert_eq!(told(rig, beat("b", 0)), (3, Some(vec![1])));
    assert_eq!(told(rig, beat("a", 2)), (3, Some(vec![0])));
    assert_eq!(told(rig, Request { member_epoch: 2, ..beat("a", 0) }), (3, Some(vec![0])), "the last answer got lost");
    assert_eq!(send(rig, beat("a", 4)).error_code, ErrorCode::FencedMemberEpoch.code());
    rig.change_coordinator();
    rig.pass(44_000);
    assert_eq!(told(rig, beat("a", 3)), (3, None));
    rig.pass(1_000);
    assert_eq!(send(rig, beat("b", 3)).error_code, ErrorCode::UnknownMemberId.code());
    assert_eq!(told(rig, beat("a", 3)), (4, Some(vec![0, 1])));
    rig.world.delete_topic(rig.world.topic_id("t"));
    rig.world.create_topic("t", 3);
    assert_eq!(told(rig, beat("a", 4)), (5, Some(vec![0, 1, 2])));
    rig.pass(3_600_000);
    assert_eq!(rig.groups().share("g").map(|group| group.state()), Some("Empty"));
    assert_eq!(rig.call(2, Question::DeleteGroup("g".into())), Answer::DeleteGroup);
    assert_eq!(rig.groups(), &Groups::default());
    assert_eq!(told(rig, beat("a", 0)).0, 2);
}

#[test]
fn a_group_keeps_the_partitions_of_a_topic_that_its_last_subscriber_drops() {
    let rig = &mut rig();
    let epochs = ["a", "b"].map(|member| (member, send(rig, beat(member, 0)).member_epoch));
    let kept = epochs.map(|(member, epoch)| {
        send(rig, Request { subscribed_topic_names: Some(Vec::new()), ..beat(member, epoch) });
        rig.groups().progress("g").values().filter(|state| state.leader_epoch == 0).count()
    });
    assert_eq!(kept, [0, 2]);
}

#[test]
fn a_group_remembers_only_the_newest_names_of_its_topics() {
    let rig = &mut rig();
    let names = |names: Vec<Text>| Request { subscribed_topic_names: Some(names), ..beat("a", 0) };
    let many = (1..NAMES_MAX).map(|number| format!("absent-{number}").into());
    for topics in [vec!["old".into()], vec!["recent".into()], many.collect()] {
        send(rig, names(topics));
        send(rig, beat("a", -1));
        rig.pass(10);
    }
    assert_eq!(rig.groups().progress("g").len(), NAMES_MAX);
    let ids = ["old", "recent"].map(|name| rig.world.create_topic(name, 1));
    let listed = progress(rig, ProgressAction::List).expect("the group exists");
    let topics: Vec<_> =
        listed.iter().map(|(log_id, state)| (rig.world.context().cluster.partition_of(*log_id), state.end)).collect();
    assert_eq!(topics, [(Some((ids[1], 0)), 0)]);
}

#[test]
fn an_idle_group_of_an_earlier_release_knows_its_topic_after_a_recreation() {
    let rig = &mut rig();
    let log_id = rig.world.context().cluster.log_of("t", 0).expect("it exists");
    let offset = CoordinatorRecord { key: ProgressRecord::key("g", log_id), value: Some(Progress::at(5).stamped(7, 0).encode()) };
    rig.load_foreign(vec![Records(&"g".into()).epoch(Some(ShareGroupMetadataValue::default())), offset]);
    rig.pass(10);
    rig.world.delete_topic(rig.world.topic_id("t"));
    rig.world.create_topic("t", 1);
    send(rig, beat("a", 0));
    let log_id = rig.world.context().cluster.log_of("t", 0).expect("it exists");
    assert_eq!(progress(rig, ProgressAction::Load(log_id)).map(|states| states[&log_id].end), Ok(0));
}

#[test]
fn the_partitions_that_the_reset_of_an_earlier_release_left_out_follow_the_setting() {
    // -1 leaves the start to `share.auto.offset.reset`. Only in a topic that has grown, a later partition may be new.
    let cases = [(0, false, [5, -1, -1]), (1, false, [-1, 5, -1]), (0, true, [5, 0, 0]), (1, true, [-1, 5, 0])];
    for ((reset, has_grown, expected), pause_ms) in cases.into_iter().flat_map(|case| [(case, 0), (case, 10)]) {
        let rig = &mut rig();
        rig.world.delete_topic(rig.world.topic_id("t"));
        let id = rig.world.create_topic("t", if has_grown { 2 } else { 3 });
        if has_grown {
            rig.world.add_partition(id);
        }
        let log = |rig: &mut Rig, partition| rig.world.context().cluster.log_of("t", partition).expect("it exists");
        let log_id = log(rig, reset);
        let value = Some(Progress::at(5).stamped(7, -1).encode());
        let offset = CoordinatorRecord { key: ProgressRecord::key("g", log_id), value };
        rig.load_foreign(vec![Records(&"g".into()).epoch(Some(ShareGroupMetadataValue::default())), offset]);
        // The coordinator's first search comes before the first worker, or after it.
        if pause_ms > 0 {
            rig.pass(pause_ms);
            rig.world.add_partition(id);
        }
        send(rig, beat("a", 0));
        let fetched = ProgressAction::Store { log_id, expected: 7, progress: Progress::at(5).stamped(9, 0) };
        assert!(progress(rig, fetched).is_ok());
        if pause_ms == 0 {
            rig.world.add_partition(id);
        }
        let starts = [0, 1, 2, 3].map(|partition| {
            let log_id = log(rig, partition);
            progress(rig, ProgressAction::Load(log_id)).expect("a member subscribes")[&log_id].end
        });
        assert_eq!((&starts[..3], starts[3]), (&expected[..], 0), "reset {reset}, grown {has_grown}, pause {pause_ms}");
    }
}

#[test]
fn a_long_group_id_does_not_multiply_the_bytes_of_a_heartbeat() {
    let (rig, group_id) = (&mut rig(), Text::from("g".repeat(32_000)));
    for round in 0..3 {
        let names = (0..NAMES_MAX).map(|number| format!("absent-{round}-{number}").into()).collect();
        let request = Request { group_id: group_id.clone(), subscribed_topic_names: Some(names), ..beat("a", 0) };
        assert_eq!(send(rig, request).error_code, 0);
        let bytes: usize = rig.written_bytes().iter().map(|record| record.key.len()).sum();
        assert!(bytes <= EXPIRY_BYTES_PER_TURN, "{bytes} in round {round}");
    }
    assert!(!rig.groups().progress(&group_id).is_empty(), "it remembers some names");
}

fn progress(rig: &mut Rig, action: ProgressAction) -> Result<ProgressByLog, ErrorCode> {
    let request = rig.ask(0, Question::Progress(ProgressQuestion { group: "g".into(), action }));
    rig.answer(request).expect("the answer comes at once").map(|answer| answer.try_into().expect("its answer"))
}

#[test]
fn a_late_first_write_revives_no_deleted_offsets() {
    let rig = &mut rig();
    send(rig, beat("a", 0));
    let logs: Vec<_> = progress(rig, ProgressAction::List).expect("the group exists").into_keys().collect();
    let log_id = logs[0];
    let store = |expected| ProgressAction::Store { log_id, expected, progress: Progress::at(9).stamped(7, 0) };
    let count = |rig: &mut Rig, action| progress(rig, action).map(|states| states.len());
    assert_eq!(count(rig, store(0)), Ok(0));
    send(rig, beat("a", -1));
    for deleted in [2, 0] {
        assert_eq!(count(rig, ProgressAction::Delete(logs.clone())), Ok(deleted));
    }
    rig.change_coordinator();
    assert_eq!(count(rig, ProgressAction::List), Ok(0));
    assert_eq!(count(rig, ProgressAction::Load(log_id)), Err(ErrorCode::GroupIdNotFound));
    assert_eq!(count(rig, ProgressAction::Load(crate::ids::LogId(9_999))), Err(ErrorCode::FencedStateEpoch));
    for epoch in [0, -1] {
        send(rig, beat("a", epoch));
        assert_eq!(count(rig, store(0)), Err(ErrorCode::FencedStateEpoch));
        assert_eq!(count(rig, ProgressAction::List), Ok(2));
    }
    let loaded =
        progress(rig, ProgressAction::Load(log_id)).expect("the partition is listed").remove(&log_id).expect("its state");
    assert_eq!((loaded.end, count(rig, store(loaded.stamp))), (-1, Ok(0)));
}

/// Kafka 4.3.1 writes the same for a first member without partitions, apart from names, hash and time.
#[test]
fn the_records_have_kafkas_bytes() {
    let rig = &mut rig();
    send(rig, Request { subscribed_topic_names: Some(vec!["x".into()]), ..beat("a", 0) });
    let expected = [
        (10, "00000007636c69656e740a2f31302e302e302e3102027800"),
        (11, "000000000002000000000000000000"),
        (13, "00000100"),
        (12, "0000000000020100080000018bcfe56800"),
        (14, "00000000000200000000000100"),
    ];
    assert_eq!(rig.written_hex(), expected.map(|(kind, hex)| (kind, hex.to_owned())));
}

#[test]
fn a_share_group_waits_for_the_end_of_an_upgrade() {
    let rig = &mut Rig::new(&[]);
    assert!(send(rig, beat("a", 0)).error_message.is_some_and(|text| text.contains("ottla cluster finalize")));
    assert_eq!(rig.written_bytes(), []);
}

#[test]
fn members_subscriptions_and_groups_have_limits() {
    let (rig, full) = (&mut rig(), ErrorCode::GroupMaxSizeReached.code());
    let topics = (0..CONSUMER_GROUP_BYTES_MAX / 32_000 + 1).map(|number| (number.to_string() + &"t".repeat(32_000)).into());
    assert_eq!(send(rig, Request { subscribed_topic_names: Some(topics.collect()), ..beat("a", 0) }).error_code, full);
    assert_eq!(["a", "b", "c", "d", "a"].map(|member| send(rig, beat(member, 0)).error_code), [0, 0, 0, full, 0]);
    let group = |number: usize| Records(&number.to_string().into()).epoch(Some(ShareGroupMetadataValue::default()));
    rig.load_foreign((1..SHARE_GROUPS_MAX).map(group).collect());
    let another = Request { group_id: "h".into(), ..beat("a", 0) };
    assert_eq!(send(rig, another.clone()).error_code, full);
    rig.call(2, Question::DeleteGroup("1".into()));
    assert_eq!(send(rig, another).error_code, 0);
}

#[test]
fn an_assignment_is_complete_even_and_sticky() {
    for count in [1, 2, 7, 24] {
        let (mut world, topics) = (World::new(&[]), [Text::from("t")]);
        world.create_topic("t", count);
        let (cluster, mut targets) = (world.context().cluster, Vec::new());
        for members in (1..40).chain((1..40).rev().step_by(3)) {
            let next = |last: &[Partitions]| {
                assign(cluster, &(0..members).map(|at| Candidate { topics: &topics, previous: last.get(at) }).collect::<Vec<_>>())
            };
            targets = next(&targets);
            let sizes: SortedSet<usize> = targets.iter().map(|target| target.iter().count()).collect();
            assert!(sizes.first().is_some_and(|least| *least > 0 && sizes.last() <= Some(&(least + 1))), "{targets:?}");
            let covered: SortedSet<i32> = targets.iter().flat_map(Partitions::iter).map(|one| one.partition).collect();
            assert_eq!(covered, (0..count).collect());
            assert_eq!(next(&targets), targets, "{members} members, {count} partitions");
        }
    }
}

#[test]
fn a_member_gets_only_the_topics_of_its_subscription() {
    let mut world = World::new(&[]);
    let (a, b, names) = (world.create_topic("a", 1), world.create_topic("b", 2), ["a", "b", "absent"].map(Text::from));
    let targets = assign(
        world.context().cluster,
        &[&names[..1], &names[..], &names[2..]].map(|topics| Candidate { topics, previous: None }),
    );
    let topics: Vec<Vec<_>> = targets.iter().map(|target| target.iter().map(|one| one.topic).collect()).collect();
    assert_eq!(topics, [vec![a], vec![a, b, b], vec![]]);
}

/// The records that so many members cause until each has a partition, and the group's memory. The rig would replay its log each time.
fn cost(members: usize) -> [usize; 2] {
    let mut world = World::new(&[("group.share.max.size", "1000")]);
    world.finalize();
    world.create_topic("t", 20);
    let (mut groups, mut live, mut written) = (Groups::default(), Default::default(), 0);
    for (epoch, member) in [0, 2].into_iter().flat_map(|epoch| (0..members).map(move |member| (epoch, member))) {
        world.move_clock(world.now.monotonic.plus_ms(if member == 0 { 5_000 } else { 0 }));
        let client = Client { version: 1, id: None, address: None, requester: None };
        let ask = Ask { client, question: Question::ShareGroupHeartbeat(beat(&format!("{member:04}"), epoch)) };
        let records = groups.decide(&mut live, &world.context(), Caller::BROKER, ask).records;
        records.iter().for_each(|record| groups.replay(record));
        written += records.len();
    }
    let group = groups.share("g").expect("it has members");
    assert_eq!(group.members.values().filter(|member| member.assigned.iter().count() == 1).count(), members);
    [written, group.bytes]
}

#[test]
fn ten_times_the_members_cost_ten_times_the_records_and_memory() {
    let (few, many) = (cost(100), cost(1_000));
    assert!(many[0] <= 10 * few[0] && many[1] <= 10 * few[1], "{few:?}, {many:?}");
}
