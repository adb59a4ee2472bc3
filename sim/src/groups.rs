//! The consumer groups of a run. A seed decides their protocols, members and timeouts.
//!
//! Timeouts are short, so that a group has several generations in a run. Two partitions of `__consumer_offsets` at most, because
//! each of them has its own replicas.

use crate::dice::{Draw, Stream, draw};
use crate::workload::TopicPlan;

/// How the consumers of a group share partitions.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Sharing {
    /// One consumer assigns itself all partitions, and only commits offsets.
    Alone,
    /// Classic protocol: in a rebalance, members give up all partitions first.
    Eager,
    /// Classic protocol: members keep their partitions during a rebalance (KIP-429).
    Cooperative,
    /// Consumer protocol: the coordinator assigns partitions (KIP-848).
    Assigned,
}

/// A group.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct GroupPlan {
    /// Its id.
    pub(crate) id: String,
    /// Its protocol.
    pub(crate) sharing: Sharing,
    /// The topics that it consumes, by their places in the plan's list of topics.
    pub(crate) topics: Vec<usize>,
    /// Number of members.
    pub(crate) members: usize,
    /// So many of them are static.
    pub(crate) statics: usize,
    /// Session timeout in milliseconds.
    pub(crate) session_ms: u64,
    /// Rebalance timeout in milliseconds. At least the session timeout.
    pub(crate) rebalance_ms: u64,
}

/// The groups of a seed. Adds the broker settings that they need.
pub(crate) fn of(seed: u64, topics: &[TopicPlan], settings: &mut Vec<(String, String)>) -> Vec<GroupPlan> {
    let mut dice = draw(seed, Stream::Swarm, &[80]);
    let mut set = |name: &str, value: u64| settings.push((name.into(), value.to_string()));
    set("offsets.topic.num.partitions", dice.between(1, 2));
    set("group.min.session.timeout.ms", 100);
    set("group.initial.rebalance.delay.ms", if dice.below(2) == 0 { 0 } else { dice.between(50, 500) });
    set("offsets.retention.check.interval.ms", dice.log_between(500, 5_000));
    if dice.below(4) == 0 {
        // Steps of the wall clock then expire offsets.
        set("offsets.retention.minutes", 1);
    }
    let sharing = if dice.below(2) == 0 { Sharing::Eager } else { Sharing::Cooperative };
    let members = usize::try_from(dice.between(2, 3)).expect("few");
    let statics = usize::try_from(dice.below(3)).expect("few");
    let classic = group(&mut dice, "classic", sharing, topics, members, statics.min(members));
    let alone = group(&mut dice, "alone", Sharing::Alone, topics, 1, 0);
    let statics = usize::try_from(dice.below(3)).expect("few");
    let assigned = group(&mut dice, "assigned", Sharing::Assigned, topics, 2, statics);
    let mut set = |name: &str, value: u64| settings.push((name.into(), value.to_string()));
    for name in ["group.consumer.min.session.timeout.ms", "group.consumer.min.heartbeat.interval.ms"] {
        set(name, 100);
    }
    set("group.consumer.session.timeout.ms", assigned.session_ms);
    set("group.consumer.heartbeat.interval.ms", assigned.session_ms / 3);
    set("group.consumer.assignment.interval.ms", dice.below(1_000));
    vec![classic, alone, assigned]
}

fn group(dice: &mut Draw, name: &str, sharing: Sharing, topics: &[TopicPlan], members: usize, statics: usize) -> GroupPlan {
    let session_ms = dice.between(500, 2_000);
    // The topic of idempotent producers is the first one.
    let others = u64::try_from(topics.len() - 1).expect("few");
    let mut chosen = vec![usize::try_from(1 + dice.below(others)).expect("an index")];
    if dice.below(2) == 0 {
        chosen.insert(0, 0);
    }
    GroupPlan {
        id: format!("{name}-{}", dice.below(100)),
        sharing,
        topics: chosen,
        members,
        statics,
        session_ms,
        rebalance_ms: session_ms + dice.below(2_000),
    }
}
