//! The coordinator rebalances a group of the classic protocol, which moves the group to its next generation.
//!
//! 1. [`ClassicGroup::begin_rebalance`]: a member joins, changes, leaves or times out. Heartbeat responses tell the other members
//!    to join again.
//! 2. [`ClassicGroup::complete_join`]: all have joined, or the longest rebalance timeout of a member is over. Members that did
//!    not join are removed, except static ones. The next generation begins, and the JoinGroup responses name the group leader.
//! 3. `sync`: the group leader sends the assignments, and the group is stable. Members that do not sync within the rebalance
//!    timeout are removed.
//!
//! When the first member joins an empty group, the coordinator waits `group.initial.rebalance.delay.ms` for more members, and
//! again as long as more arrive, but no longer than the rebalance timeout.
//!
//! A rebalance of n members costs O(n log n) altogether. The coordinator visits every member three times: when the rebalance
//! begins, when the joining ends, and when it sends the assignments.

use super::super::Turn;
use super::group::{ClassicGroup, Phase, State};
use super::groups::ClassicGroups;
use super::member::Member;
use super::snapshot::topics_of;
use super::turn::{GroupTurn, LOOK_AGAIN_MS};
use crate::coordinator::{Caller, CoordinatorChange, Why};
use crate::mutant::Mutant;
use crate::protocol::messages::join_group::JoinGroupResponse;
use crate::protocol::messages::join_group::response::Members;
use crate::protocol::{ErrorCode, Text};

const INITIAL_DELAY: &str = "group.initial.rebalance.delay.ms";

/// The group has waited long enough for members to join or to sync.
pub fn rebalance_over(turn: &mut Turn<'_>, groups: &mut ClassicGroups, group: &Text) {
    groups.change(turn, group, |group, turn| group.rebalance_over(turn));
}

impl ClassicGroup {
    fn rebalance_over(&mut self, turn: &mut GroupTurn<'_, '_>) {
        match &mut self.state {
            State::Empty => {}
            State::PreparingRebalance(Phase::Regular) => self.complete_join(turn),
            State::PreparingRebalance(Phase::Initial { end, has_newcomer }) => {
                let left_ms = end.since_us(turn.context().now.monotonic) / 1000;
                if core::mem::take(has_newcomer) && left_ms > 0 {
                    turn.start_rebalance_timer(turn.setting(INITIAL_DELAY).min(left_ms));
                } else {
                    self.complete_join(turn);
                }
            }
            State::CompletingRebalance | State::Stable => {
                if self.remove_where(turn, |member| !member.is_ready) {
                    self.members_left(turn);
                }
            }
        }
    }

    /// Removes members that are late, and says whether there were any. O(n).
    fn remove_where(&mut self, turn: &mut GroupTurn<'_, '_>, is_out: impl Fn(&Member) -> bool) -> bool {
        let out: Vec<Text> = self.members.iter().filter(|(_, member)| is_out(member)).map(|(id, _)| id.clone()).collect();
        out.iter().for_each(|id| self.remove_member(turn, id, Why::Late));
        !out.is_empty()
    }

    /// Removes a member. Its client learns it from the answer that it waits for, or from the next one.
    pub(super) fn remove_member(&mut self, turn: &mut GroupTurn<'_, '_>, id: &Text, why: Why) {
        turn.end_session(id);
        let Some(member) = self.remove(id) else { return };
        turn.report_rebalance(id, &member, why);
        if let Some(caller) = member.caller {
            self.refuse_waiting(turn, caller, ErrorCode::UnknownMemberId, Text::default());
        }
    }

    /// An id that the coordinator gave out is not valid any more. Says whether it was.
    pub(super) fn drop_pending(&mut self, turn: &mut GroupTurn<'_, '_>, id: &Text) -> bool {
        let was_pending = self.pending.remove(id);
        if was_pending {
            turn.end_session(id);
        }
        was_pending
    }

    /// Answers the client of a member that waits with an error.
    pub(super) fn refuse_waiting(&self, turn: &mut GroupTurn<'_, '_>, caller: Caller, error: ErrorCode, member: Text) {
        match self.state {
            State::PreparingRebalance(_) => turn.refuse_join(caller, error, member),
            State::Empty | State::CompletingRebalance | State::Stable => turn.refuse_sync(caller, error),
        }
    }

    /// Members left a group: the others share their partitions.
    pub(super) fn members_left(&mut self, turn: &mut GroupTurn<'_, '_>) {
        if !matches!(self.state, State::PreparingRebalance(_)) {
            self.begin_rebalance(turn);
        }
        self.complete_join_if_all_joined(turn);
    }

    /// A member of the group joins the next generation. Its client waits for the generation to begin.
    pub(super) fn join_next(&mut self, turn: &mut GroupTurn<'_, '_>, id: &Text, caller: Caller) {
        if !matches!(self.state, State::PreparingRebalance(_)) {
            if let Some(member) = self.members.get(id) {
                turn.report_rebalance(id, member, if member.is_new { Why::Joined } else { Why::JoinedAgain });
            }
            self.begin_rebalance(turn);
        }
        self.set_ready(id);
        let earlier = self.members.get_mut(id).and_then(|member| member.caller.replace(caller));
        if let Some(earlier) = earlier {
            turn.refuse_join(earlier, ErrorCode::RebalanceInProgress, id.clone());
        }
        turn.wait(caller, id);
        self.complete_join_if_all_joined(turn);
    }

    /// All members have to join again. Clients that wait for an assignment get REBALANCE_IN_PROGRESS. O(n).
    pub(super) fn begin_rebalance(&mut self, turn: &mut GroupTurn<'_, '_>) {
        for member in self.members.values_mut() {
            member.is_ready = false;
            if let Some(caller) = member.caller.take() {
                turn.refuse_sync(caller, ErrorCode::RebalanceInProgress);
            }
        }
        self.ready = 0;
        let wait_ms = self.rebalance_ms();
        let phase = if self.state == State::Empty {
            turn.start_rebalance_timer(turn.setting(INITIAL_DELAY));
            Phase::Initial { end: turn.context().now.monotonic.plus_ms(wait_ms), has_newcomer: false }
        } else {
            turn.start_rebalance_timer(wait_ms);
            Phase::Regular
        };
        self.enter(turn, State::PreparingRebalance(phase));
    }

    /// Begins the next generation if all members have joined. The group also waits for clients that got a member id and have not
    /// joined with it.
    pub(super) fn complete_join_if_all_joined(&mut self, turn: &mut GroupTurn<'_, '_>) {
        let is_complete = self.ready == self.members.len() && self.pending.is_empty();
        if is_complete && self.state == State::PreparingRebalance(Phase::Regular) {
            self.complete_join(turn);
        }
    }

    /// Begins the next generation with the members that have joined. O(n).
    fn complete_join(&mut self, turn: &mut GroupTurn<'_, '_>) {
        self.remove_where(turn, |member| !member.is_ready && member.instance.is_none());
        if self.members.is_empty() {
            return self.become_empty(turn);
        }
        if !self.elect_leader() {
            // Only static members are left, and none has joined. Their sessions may end in the meantime.
            return turn.start_rebalance_timer(self.rebalance_ms().max(LOOK_AGAIN_MS));
        }
        let step = if turn.context().mutant.is(Mutant::GenerationStays) { 0 } else { 1 };
        self.generation = self.generation.checked_add(step).unwrap_or(0);
        self.protocol = self.elected_protocol();
        self.topics = topics_of(self);
        self.ready = 0;
        self.enter(turn, State::CompletingRebalance);
        turn.start_rebalance_timer(self.rebalance_ms());
        let mut joined = Vec::with_capacity(self.members.len());
        for (id, member) in &mut self.members {
            if core::mem::take(&mut member.is_ready) {
                member.is_new = false;
                turn.start_session(id, member.session_ms());
            }
            joined.extend(member.caller.take().map(|caller| (caller, id.clone())));
        }
        for (caller, id) in joined {
            let response = self.generation_for(&id);
            turn.answer_join(caller, response);
        }
    }

    /// The last member left. A record says so, or a new coordinator would wait for the sessions of old members.
    fn become_empty(&mut self, turn: &mut GroupTurn<'_, '_>) {
        if turn.context().room.is_err() {
            // Timers run as soon as the log takes records.
            return turn.start_rebalance_timer(0);
        }
        turn.stop_rebalance_timer();
        self.generation = self.generation.checked_add(1).unwrap_or(0);
        (self.protocol, self.leader) = (None, None);
        self.enter(turn, State::Empty);
        turn.write(self.record(turn.id));
        turn.report(CoordinatorChange::Empty { group: turn.id.clone() });
    }

    /// The leader stays if it has joined. Otherwise the member with the lowest id follows. Members whose clients are still
    /// connected come first, because the others wait for their leader. `false`: no member has joined. O(n).
    fn elect_leader(&mut self) -> bool {
        let is_connected = |member: &Member| member.caller.is_some();
        let has_joined = |member: &Member| member.is_ready;
        for may_lead in [&is_connected as &dyn Fn(&Member) -> bool, &has_joined] {
            if self.leader.as_ref().and_then(|id| self.members.get(id)).is_some_and(may_lead) {
                return true;
            }
            if let Some((id, _)) = self.members.iter().find(|(_, member)| may_lead(member)) {
                self.leader = Some(id.clone());
                return true;
            }
        }
        false
    }

    /// The answer to JoinGroup for a member of this generation. Only the leader gets the list of all members. O(n) for the
    /// leader.
    pub(super) fn generation_for(&self, id: &Text) -> JoinGroupResponse {
        let protocol = self.protocol.as_deref().unwrap_or_default();
        let entry = |(id, member): (&Text, &Member)| Members {
            member_id: id.clone(),
            group_instance_id: member.instance.clone(),
            metadata: member.metadata(protocol),
        };
        JoinGroupResponse {
            generation_id: self.generation,
            protocol_type: Some(self.protocol_type.clone()),
            protocol_name: self.protocol.clone(),
            leader: self.leader.clone().unwrap_or_default(),
            member_id: id.clone(),
            members: if self.is_leader(id) { self.members.iter().map(entry).collect() } else { Vec::new() },
            ..JoinGroupResponse::default()
        }
    }

    /// Changes the state.
    pub(super) fn enter(&mut self, turn: &GroupTurn<'_, '_>, state: State) {
        (self.state, self.since_ms) = (state, turn.context().now.wall.0);
    }
}
