//! Reports how far each Raft voter has replicated the leader's log, for DescribeQuorum. No decision depends on this report.
//!
//! In the offset fields of DescribeQuorum, Ottla reports positions in Raft's log. Like Kafka's end offsets, they point just after
//! the last entry: the value is that entry's Raft index plus one.
//!
//! Source: Kafka `LeaderState.describeQuorum`, KIP-595, KIP-836 (times).

use super::group::RaftGroup;
use crate::ids::Index;
use crate::time::{Instant, Now};
use ottla_base::voters::{Quorum, Voter};

/// The quorum of a group that this broker leads. `None` for other groups.
#[must_use]
pub fn quorum_of(group: &RaftGroup, now: Now) -> Option<Quorum> {
    if !group.is_leader() {
        return None;
    }
    let leader = group.leader()?;
    let end = |index: Index| i64::try_from(index.0).unwrap_or(i64::MAX).saturating_add(1);
    let wall = |at: Instant| {
        let ago_ms = now.monotonic.since_us(at) / 1000;
        now.wall.0.saturating_sub(i64::try_from(ago_ms).unwrap_or(i64::MAX))
    };
    let mut voters: Vec<Voter> = group
        .positions()
        .map(|(broker, matched)| {
            if broker == leader {
                let log_end = end(group.log().last_index());
                return Voter { broker, log_end, heard_ms: now.wall.0, caught_up_ms: now.wall.0 };
            }
            let (heard_ms, caught_up_ms) = group.follower_times(broker).map_or((-1, -1), |(h, c)| (wall(h), wall(c)));
            Voter { broker, log_end: end(matched), heard_ms, caught_up_ms }
        })
        .collect();
    voters.sort_by_key(|voter| voter.broker);
    let high_watermark = end(group.view().commit);
    Some(Quorum { leader, epoch: group.term().leader_epoch(), high_watermark, voters })
}
