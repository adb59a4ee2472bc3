//! Tests classic groups when another broker becomes the coordinator, or when `__consumer_offsets` accepts no records.

use super::*;

#[test]
fn a_new_coordinator_continues_the_generation() {
    let mut rig = rig();
    let joined = rig.group_of(2);
    rig.pass(9_000);
    rig.change_coordinator();
    rig.pass(9_000);
    for response in &joined {
        assert_eq!(rig.heartbeat(&response.member_id, 1), ErrorCode::None, "sessions began anew");
        let request = rig.sync(&response.member_id, response);
        let assignment = rig.synced(request).expect("it is stable").assignment;
        assert_eq!(&assignment[..], response.member_id.as_bytes());
    }
    let [first, second] = &joined[..] else { panic!("two members") };
    let requests = [rig.join(consumer(&first.member_id)), rig.join(consumer(&second.member_id))];
    assert_eq!(requests.map(|request| rig.joined(request).map(|response| response.generation_id)), [Some(2); 2]);
}

#[test]
fn a_new_coordinator_removes_members_that_never_come() {
    let mut rig = rig();
    let joined = rig.group_of(2);
    rig.change_coordinator();
    rig.pass(9_999);
    assert_eq!(rig.heartbeat(&joined[0].member_id, 1), ErrorCode::None);
    rig.pass(1);
    assert_eq!(rig.heartbeat(&joined[0].member_id, 1), ErrorCode::RebalanceInProgress);
}

#[test]
fn a_generation_without_assignments_ends_with_its_coordinator() {
    let mut rig = rig();
    let id = rig.group_of(1).remove(0).member_id;
    let request = rig.join(consumer(&id));
    let joined = rig.joined(request).expect("the only member");
    rig.change_coordinator();
    assert_eq!((rig.heartbeat(&id, 2), rig.commit(&id, 2)), (ErrorCode::IllegalGeneration, ErrorCode::IllegalGeneration));
    let request = rig.sync(&id, &joined);
    assert_eq!(rig.synced(request).map(|response| error(response.error_code)), Some(ErrorCode::IllegalGeneration));
    assert_eq!(rig.stabilize(vec![consumer(&id)])[0].generation_id, 2);
}

#[test]
fn a_group_above_a_lower_bound_keeps_the_members_that_join_again_first() {
    let mut rig = rig();
    let joined = rig.group_of(3);
    let ids = joined.iter().map(|response| &response.member_id).collect::<Vec<_>>();
    rig.world.configure(&[("group.max.size", "2")]);
    assert_eq!(rig.heartbeat(ids[0], 1), ErrorCode::None);
    let newcomer = rig.refused_join(consumer(""));
    assert_eq!(newcomer, ErrorCode::GroupMaxSizeReached);
    rig.change_coordinator();
    assert_eq!((rig.heartbeat(ids[0], 1), rig.commit(ids[0], 1)), (ErrorCode::RebalanceInProgress, ErrorCode::None));
    let requests = [rig.join(consumer(ids[2])), rig.join(consumer(ids[0]))];
    assert_eq!(rig.refused_join(consumer(ids[1])), ErrorCode::GroupMaxSizeReached);
    assert_eq!(requests.map(|request| rig.joined(request).map(|response| response.generation_id)), [Some(2); 2]);
    assert_eq!(rig.heartbeat(ids[1], 1), ErrorCode::UnknownMemberId);
}

#[test]
fn nothing_changes_while_the_log_takes_no_records() {
    let mut rig = rig();
    let full = Err(ErrorCode::CoordinatorNotAvailable);
    rig.world.room = full;
    let request = rig.join(consumer(""));
    assert_eq!(rig.answer(request), Some(Err(ErrorCode::CoordinatorNotAvailable)), "a new group");

    rig.world.room = Ok(());
    let ids = [rig.new_id(), rig.new_id()];
    assert_eq!(rig.written().len(), 1, "now the group is in the log");
    let requests = ids.clone().map(|id| rig.join(consumer(&id)));
    rig.pass(0);
    let joined = requests.map(|request| rig.joined(request).expect("both joined"));
    let leads = usize::from(joined[0].members.is_empty());
    let (leader, follower) = (&joined[leads], &joined[1 - leads]);
    let waits = rig.sync(&follower.member_id, follower);
    rig.world.room = full;
    let request = rig.sync(&leader.member_id, leader);
    assert_eq!(rig.answer(request), Some(Err(ErrorCode::CoordinatorNotAvailable)), "the assignment can't be saved");
    assert_eq!(rig.synced(waits), None);
    rig.world.room = Ok(());
    rig.sync(&leader.member_id, leader);
    assert_eq!(rig.synced(waits).map(|response| error(response.error_code)), Some(ErrorCode::None));
}

#[test]
fn the_end_of_a_group_is_in_the_log_as_soon_as_the_log_takes_records() {
    let mut rig = rig();
    let id = rig.group_of(1).remove(0).member_id;
    rig.written();
    rig.world.room = Err(ErrorCode::CoordinatorNotAvailable);
    let response = rig.leave(vec![Leaving { member_id: id, ..Leaving::default() }]);
    assert_eq!(error(response.members[0].error_code), ErrorCode::None);
    rig.pass(5_000);
    assert_eq!(rig.written(), []);
    rig.world.room = Ok(());
    rig.pass(1_000);
    assert_eq!(rig.written().len(), 1);
}
