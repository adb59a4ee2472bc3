//! The coordinator removes a member that leaves the group, or whose session timeout or rebalance timeout expires.
//!
//! When the coordinator removes a member from a group, other members can get its partitions without waiting for it to revoke
//! them. The coordinator raises the group epoch, and computes a new target assignment at the next heartbeat of any member.

use super::group::ConsumerGroup;
use super::member::{LEAVES_FOR_A_WHILE, Member, Progress};
use super::partitions::Held;
use super::{Live, Refusal, Turn, convert, identity, records, settings};
use crate::coordinator::group::Record;
use crate::coordinator::group::classic::ClassicGroups;
use crate::coordinator::group::groups::Timer;
use crate::coordinator::{CoordinatorChange, Why};
use crate::mutant::Mutant;
use crate::protocol::Text;
use crate::protocol::messages::consumer_group_heartbeat::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};

/// A member leaves, or a static one leaves for a while.
pub fn leave(
    group: &ConsumerGroup,
    turn: &mut Turn<'_>,
    classic: &mut ClassicGroups,
    live: &mut Live,
    request: &ConsumerGroupHeartbeatRequest,
) -> Result<ConsumerGroupHeartbeatResponse, Refusal> {
    let (group_id, id) = (&request.group_id, &request.member_id);
    let member = match &request.instance_id {
        Some(instance) => identity::own(group, id, instance)?.1,
        None => group.members.get(id).ok_or_else(|| identity::unknown(id))?,
    };
    turn.context.room?;
    if request.member_epoch == LEAVES_FOR_A_WHILE {
        // The next member with this instance id gets its partitions, and may commit their offsets from epoch 0 on.
        let assigned = member.assigned.iter().map(|(partition, _)| (partition, 0)).collect();
        let (epoch, progress, revoking) = (LEAVES_FOR_A_WHILE, Progress::Stable, Held::default());
        let away = Member { epoch, progress, assigned, revoking, ..member.clone() };
        turn.write(records::assignment(group_id, id, &away));
        turn.timers.cancel(&Timer::ConsumerRebalance(group_id.clone(), id.clone()));
    } else {
        remove(group, turn, classic, live, group_id, &[id], Why::Left);
    }
    let (member_id, member_epoch) = (Some(id.clone()), request.member_epoch);
    Ok(ConsumerGroupHeartbeatResponse { member_id, member_epoch, ..ConsumerGroupHeartbeatResponse::default() })
}

/// The session of a member is over.
pub fn session_over(
    group: &ConsumerGroup,
    turn: &mut Turn<'_>,
    classic: &mut ClassicGroups,
    live: &mut Live,
    id: &Text,
    member: &Text,
) {
    if let Some(known) = group.members.get(member) {
        let after_ms = known.session_timeout_ms().unwrap_or_else(|| settings::session_timeout_ms(turn.context, id));
        remove(group, turn, classic, live, id, &[member], Why::SessionEnded { after_ms });
    }
}

/// A member has not given up its partitions within its rebalance timeout. One with the classic protocol has not joined or synced.
pub fn rebalance_over(
    group: &ConsumerGroup,
    turn: &mut Turn<'_>,
    classic: &mut ClassicGroups,
    live: &mut Live,
    id: &Text,
    member: &Text,
) {
    let is_late = |member: &Member| member.classic.is_some() || member.progress == Progress::Revoking;
    if group.members.get(member).is_some_and(is_late) {
        remove(group, turn, classic, live, id, &[member], Why::Late);
    }
}

/// Removes members of the group. The log has room for that.
pub fn remove(
    group: &ConsumerGroup,
    turn: &mut Turn<'_>,
    classic: &mut ClassicGroups,
    live: &mut Live,
    id: &Text,
    members: &[&Text],
    why: Why,
) {
    for (member, known) in members.iter().filter_map(|member| Some((*member, group.members.get(*member)?))) {
        turn.report(CoordinatorChange::Rebalances { group: id.clone(), member: known.name(member), why });
    }
    if convert::downgrade(group, turn, classic, live, id, members) {
        return;
    }
    let mut subscriptions = group.subscriptions.clone();
    let mut written: Vec<Record> = Vec::new();
    let known = || members.iter().filter_map(|member| group.members.get(*member));
    for member in members {
        written.extend(records::no_member(id, member));
        cancel_timers(turn, id, member);
    }
    known().for_each(|member| subscriptions.remove(&member.subscription));
    for pattern in known().map(|member| &member.subscription.pattern) {
        if subscriptions.members_with(pattern) == 0 && subscriptions.matched(pattern).is_some() {
            written.push(records::matched(id, pattern, None));
            subscriptions.set_matched(pattern, None);
        }
    }
    let hash = live.hash(turn.context, id, group, &subscriptions);
    written.push(records::epoch(id, group.epoch.saturating_add(1), hash));
    written.into_iter().for_each(|record| turn.write(record));
    if members.len() == group.members.len() {
        live.forget(id);
        turn.report(CoordinatorChange::Empty { group: id.clone() });
    }
}

impl ConsumerGroup {
    /// A new coordinator has loaded the group: starts the sessions of its members.
    pub fn begin(&self, turn: &mut Turn<'_>, id: &Text) {
        let timeout_ms = settings::session_timeout_ms(turn.context, id);
        for (member_id, member) in &self.members {
            let session = turn.context.now.monotonic.plus_ms(member.session_timeout_ms().unwrap_or(timeout_ms));
            if !turn.context.mutant.is(Mutant::LoadedSessionsNeverEnd) {
                turn.timers.set(Timer::ConsumerSession(id.clone(), member_id.clone()), session);
            }
            if member.progress == Progress::Revoking {
                set_rebalance_timer(turn, id, member_id, member);
            }
        }
    }
}

/// Gives a member its rebalance timeout to give up partitions, or to join or sync if it has the classic protocol.
pub fn set_rebalance_timer(turn: &mut Turn<'_>, group: &Text, id: &Text, member: &Member) {
    let timeout_ms = u64::try_from(member.rebalance_timeout_ms).unwrap_or(0);
    let timer = Timer::ConsumerRebalance(group.clone(), id.clone());
    turn.timers.set(timer, turn.context.now.monotonic.plus_ms(timeout_ms));
}

/// Cancels all timers of a member.
pub fn cancel_timers(turn: &mut Turn<'_>, group: &Text, member: &Text) {
    turn.timers.cancel(&Timer::ConsumerSession(group.clone(), member.clone()));
    turn.timers.cancel(&Timer::ConsumerRebalance(group.clone(), member.clone()));
}
