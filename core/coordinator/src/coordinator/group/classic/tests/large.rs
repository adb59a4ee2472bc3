//! Tests a group of 5,000 members. If a rebalance took O(n²) time, this test would run for minutes.

use super::*;

const MEMBERS: usize = 5_000;

#[test]
fn five_thousand_members_join_rebalance_and_leave() {
    let mut rig = rig();
    let mut joined = rig.group_of(MEMBERS);
    assert_eq!(joined.iter().map(|response| response.members.len()).sum::<usize>(), MEMBERS);
    for response in &joined {
        assert_eq!(rig.heartbeat(&response.member_id, 1), ErrorCode::None);
    }
    // The leader joins first, and so starts the rebalance.
    joined.sort_by_key(|response| response.members.is_empty());
    let joined = rig.stabilize(joined.iter().map(|response| consumer(&response.member_id)).collect());
    for response in &joined {
        rig.leave(vec![Leaving { member_id: response.member_id.clone(), ..Leaving::default() }]);
    }
    assert_eq!(rig.written().len(), 4, "a new group, two generations, and the end");
}
