//! Tests which changes of a group the broker reports in its log.

use super::*;
use crate::coordinator::{CoordinatorChange, MemberName, Why};

fn rebalances(id: &str, why: Why) -> CoordinatorChange {
    let member = MemberName { id: id.into(), client_id: "client".into(), client_host: "/10.0.0.1".into() };
    CoordinatorChange::Rebalances { group: GROUP.into(), member, why }
}

#[test]
fn the_log_reports_why_a_group_gets_an_assignment_and_when_all_members_have_it() {
    let mut rig = Rig::new(&[("group.consumer.assignment.interval.ms", "0")]);
    rig.world.create_topic("orders", 2);
    let (mut first, mut second) = (Consumer::new("first", &["orders"]), Consumer::new("second", &["orders"]));
    let changes = |rig: &mut Rig| core::mem::take(&mut rig.changes);
    let stable = |rig: &Rig, members| CoordinatorChange::Stable { group: GROUP.into(), generation: group(rig).epoch, members };

    first.beat(&mut rig);
    assert_eq!(changes(&mut rig), [rebalances("first", Why::Joined), stable(&rig, 1)]);
    second.beat(&mut rig);
    assert_eq!(changes(&mut rig), [rebalances("second", Why::Joined)], "the first member has all partitions");
    for _ in 0..3 {
        first.beat(&mut rig);
        second.beat(&mut rig);
    }
    assert_eq!((group(&rig).state(), changes(&mut rig)), ("Stable", vec![stable(&rig, 2)]));
    rig.pass(40_000);
    first.plain(&mut rig);
    assert_eq!(changes(&mut rig), [], "a heartbeat is no news");
    rig.pass(5_000);
    assert_eq!(changes(&mut rig), [rebalances("second", Why::SessionEnded { after_ms: 45_000 })]);
    first.plain(&mut rig);
    assert_eq!(changes(&mut rig), [stable(&rig, 1)]);

    rig.world.create_topic("bills", 1);
    first.topics = vec!["bills", "orders"];
    first.beat(&mut rig);
    assert_eq!(changes(&mut rig), [rebalances("first", Why::JoinedAgain), stable(&rig, 1)]);
    first.leave(&mut rig);
    assert_eq!(changes(&mut rig), [rebalances("first", Why::Left), CoordinatorChange::Empty { group: GROUP.into() }]);
}

#[test]
fn the_log_reports_that_a_group_gets_a_new_topic() {
    let mut rig = Rig::new(&[("group.consumer.assignment.interval.ms", "0")]);
    let mut member = Consumer::new("first", &["orders"]);
    member.beat(&mut rig);
    rig.changes.clear();
    rig.world.create_topic("orders", 2);
    member.plain(&mut rig);
    assert_eq!(rig.changes[..1], [CoordinatorChange::TopicsChanged { group: GROUP.into() }]);
}
