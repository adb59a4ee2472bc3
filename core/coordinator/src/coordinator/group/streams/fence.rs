//! The coordinator removes a member that leaves its streams group, or whose session timeout or rebalance timeout expires. Its tasks
//! are free at once, and the next heartbeat of any member makes a new target assignment.

use super::group::StreamsGroup;
use super::live::{Live, LiveGroup};
use super::member::{self, Assignment};
use super::record::{Records, StreamsGroupMemberMetadataValue, StreamsGroupMetadataValue};
use crate::coordinator::group::consumer::identity::unknown;
use crate::coordinator::group::consumer::refusal::Refusal;
use crate::coordinator::group::timing::Timing;
use crate::coordinator::group::{Groups, Timer, Turn};
use crate::coordinator::{CoordinatorChange, Why};
use crate::protocol::Text;
use crate::protocol::messages::streams_group_heartbeat::{Request, Response};

/// A member leaves, and may ask the others to stop. That request counts even if the coordinator has removed the member already.
pub fn leave(group: &StreamsGroup, turn: &mut Turn<'_>, live: &mut Live, request: &Request) -> Result<Response, Refusal> {
    if let Some(live) = live.groups.get_mut(&request.group_id).filter(|_| request.shutdown_application) {
        live.stopped_by.get_or_insert_with(|| request.member_id.clone());
    }
    remove(group, turn, live, &request.group_id, &request.member_id, Why::Left)?;
    Ok(Response { member_id: request.member_id.clone(), member_epoch: request.member_epoch, ..Response::default() })
}

/// The session of a member is over.
pub fn session_over(groups: &Groups, turn: &mut Turn<'_>, live: &mut Live, id: &Text, member: &Text) {
    let after_ms = Timing::STREAMS.session_timeout_ms(turn.context, id);
    expire(groups, turn, live, id, member, Why::SessionEnded { after_ms });
}

/// A member has not given up its tasks within its rebalance timeout.
pub fn rebalance_over(groups: &Groups, turn: &mut Turn<'_>, live: &mut Live, id: &Text, member: &Text) {
    expire(groups, turn, live, id, member, Why::Late);
}

fn expire(groups: &Groups, turn: &mut Turn<'_>, live: &mut Live, id: &Text, member: &Text, why: Why) {
    if let Some(group) = groups.streams(id) {
        // Timers run only while the log has room, so this fails only if the member is gone.
        _ = remove(group, turn, live, id, member, why);
    }
}

fn remove(group: &StreamsGroup, turn: &mut Turn<'_>, live: &mut Live, id: &Text, member: &Text, why: Why) -> Result<(), Refusal> {
    let metadata = &group.members.get(member).ok_or_else(|| unknown(member))?.metadata;
    let value =
        StreamsGroupMetadataValue { epoch: group.epoch().saturating_add(1), ..group.metadata.clone().unwrap_or_default() };
    let mut records = Records(id).no_member(member);
    records.push(Records(id).epoch(Some(value)));
    turn.write_all(records)?;
    turn.timers.cancel(&Timer::StreamsSession(id.clone(), member.clone()));
    turn.timers.cancel(&Timer::StreamsRebalance(id.clone(), member.clone()));
    turn.report(CoordinatorChange::Rebalances { group: id.clone(), member: member::name(member, metadata), why });
    if group.members.len() == 1 {
        live.groups.remove(id);
        turn.timers.cancel(&Timer::StreamsDelay(id.clone()));
        turn.report(CoordinatorChange::Empty { group: id.clone() });
    } else if let Some(live) = live.groups.get_mut(id) {
        live.confirmations.remove(member);
        if metadata.user_endpoint.is_some() {
            live.endpoints_changed();
        }
    }
    Ok(())
}

/// Starts the session of a member again.
pub fn start_session(turn: &mut Turn<'_>, id: &Text, member: &Text) {
    let end = turn.context.now.monotonic.plus_ms(Timing::STREAMS.session_timeout_ms(turn.context, id));
    turn.timers.set(Timer::StreamsSession(id.clone(), member.clone()), end);
}

/// Starts the rebalance timeout of a member that has tasks to give up, and ends that of any other.
pub fn watch_revocation(
    turn: &mut Turn<'_>,
    id: &Text,
    member: &Text,
    metadata: &StreamsGroupMemberMetadataValue,
    current: &Assignment,
) {
    let timer = Timer::StreamsRebalance(id.clone(), member.clone());
    if current.revoking.is_empty() {
        turn.timers.cancel(&timer);
    } else {
        turn.timers.set(timer, turn.context.now.monotonic.plus_ms(u64::try_from(metadata.rebalance_timeout_ms).unwrap_or(0)));
    }
}

impl StreamsGroup {
    /// A new coordinator has loaded the group: starts the timers of its members.
    pub fn begin(&self, turn: &mut Turn<'_>, live: &mut Live, id: &Text) {
        for (member, known) in &self.members {
            start_session(turn, id, member);
            watch_revocation(turn, id, member, &known.metadata, &known.current);
        }
        if !self.is_empty() {
            // A count from 0 could meet the number that a member has from the last coordinator, and leave it with old endpoints.
            let endpoint_epoch = i32::try_from(turn.context.random >> 33).expect("31 bits");
            live.groups.insert(id.clone(), LiveGroup { endpoint_epoch, ..LiveGroup::default() });
        }
    }
}
