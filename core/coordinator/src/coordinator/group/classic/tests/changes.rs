//! Tests which changes of a group the broker reports in its log.

use super::*;
use crate::coordinator::{CoordinatorChange, MemberName, Why};

fn rebalances(id: &Text, why: Why) -> CoordinatorChange {
    let member = MemberName { id: id.clone(), client_id: "client".into(), client_host: "/10.0.0.1".into() };
    CoordinatorChange::Rebalances { group: "g".into(), member, why }
}

fn stable(generation: i32, members: usize) -> CoordinatorChange {
    CoordinatorChange::Stable { group: "g".into(), generation, members }
}

impl Rig {
    fn changes(&mut self) -> Vec<CoordinatorChange> {
        core::mem::take(&mut self.changes)
    }
}

#[test]
fn the_log_reports_who_makes_a_group_rebalance_and_when_it_is_stable() {
    let mut rig = rig();
    let joined = rig.group_of(2);
    let ids = [&joined[0].member_id, &joined[1].member_id];
    assert_eq!(rig.changes(), [rebalances(ids[0], Why::Joined), stable(1, 2)], "the second member joined the same rebalance");
    for _ in 0..3 {
        rig.pass(5_000);
        assert_eq!(rig.heartbeat(ids[0], 1), ErrorCode::None);
        rig.heartbeat(ids[1], 1);
    }
    assert_eq!(rig.changes(), [], "heartbeats are no news");
    rig.pass(9_000);
    assert_eq!(rig.heartbeat(ids[0], 1), ErrorCode::None);
    rig.pass(1_000);
    assert_eq!(rig.changes(), [rebalances(ids[1], Why::SessionEnded { after_ms: 10_000 })]);
    rig.stabilize(vec![consumer(ids[0])]);
    assert_eq!(rig.changes(), [stable(2, 1)]);
    rig.leave(vec![Leaving { member_id: ids[0].clone(), ..Leaving::default() }]);
    assert_eq!(rig.changes(), [rebalances(ids[0], Why::Left), CoordinatorChange::Empty { group: "g".into() }]);
}

#[test]
fn the_log_reports_members_that_miss_a_rebalance_and_clients_that_disconnect() {
    let mut rig = rig();
    let slow = JoinGroupRequest { session_timeout_ms: 600_000, ..consumer(&rig.new_id()) };
    let other = JoinGroupRequest { session_timeout_ms: 600_000, ..consumer(&rig.new_id()) };
    rig.stabilize(vec![slow.clone(), other.clone()]);
    rig.changes();
    let id = rig.new_id();
    let newcomer = rig.join(consumer(&id));
    rig.disconnect(newcomer);
    rig.pass(0);
    assert_eq!(rig.changes(), [rebalances(&id, Why::Joined), rebalances(&id, Why::Disconnected)]);
    rig.join(other);
    rig.pass(60_000);
    assert_eq!(rig.changes(), [rebalances(&slow.member_id, Why::Late)]);
}

#[test]
fn the_log_reports_which_broker_coordinates_groups() {
    let mut rig = rig();
    rig.change_coordinator();
    assert_eq!(rig.changes(), [], "it has no groups");
    rig.group_of(1);
    rig.changes();
    rig.change_coordinator();
    assert_eq!(rig.changes(), [CoordinatorChange::Resigned { groups: 1 }, CoordinatorChange::Loaded { groups: 1, took_ms: 0 }]);
}

#[test]
fn a_decision_that_the_log_refuses_is_not_reported() {
    let mut rig = rig();
    rig.world.room = Err(ErrorCode::CoordinatorNotAvailable);
    let request = rig.join(instance("a"));
    assert_eq!(rig.answer(request), Some(Err(ErrorCode::CoordinatorNotAvailable)));
    assert_eq!(rig.changes(), []);
}
