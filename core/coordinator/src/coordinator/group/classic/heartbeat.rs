//! Handles the heartbeats and session timeouts of a classic group's members. Also checks that a member that commits offsets
//! belongs to the current generation.
//!
//! The coordinator handles a heartbeat in O(log n) time, for n members.

use super::super::{Answer, Turn};
use super::group::{ClassicGroup, State};
use super::groups::ClassicGroups;
use super::join::NEW_MEMBER_TIMEOUT_MS;
use super::turn::{GroupTurn, LOOK_AGAIN_MS, start_session};
use crate::coordinator::{Caller, Why};
use crate::mutant::Mutant;
use crate::protocol::messages::heartbeat::{HeartbeatRequest, HeartbeatResponse};
use crate::protocol::{ErrorCode, Text};

/// Heartbeat.
pub fn heartbeat(turn: &mut Turn<'_>, groups: &ClassicGroups, caller: Caller, request: &HeartbeatRequest) {
    let group = groups.get(&request.group_id).ok_or(ErrorCode::UnknownMemberId);
    let result = group.and_then(|group| group.heartbeat(turn, request));
    let error_code = result.err().map_or(0, ErrorCode::code);
    turn.answer(caller, Answer::Heartbeat(HeartbeatResponse { error_code, ..HeartbeatResponse::default() }));
}

/// The session of a member is over.
pub fn session_over(turn: &mut Turn<'_>, groups: &mut ClassicGroups, group: &Text, member: &Text) {
    groups.change(turn, group, |group, turn| group.session_over(turn, member));
}

impl ClassicGroup {
    fn heartbeat(&self, turn: &mut Turn<'_>, request: &HeartbeatRequest) -> Result<(), ErrorCode> {
        self.check_member(&request.member_id, request.group_instance_id.as_deref())?;
        if request.generation_id != self.generation {
            return Err(ErrorCode::IllegalGeneration);
        }
        self.keep_alive(turn, &request.group_id, &request.member_id);
        if matches!(self.state, State::PreparingRebalance(_)) { Err(ErrorCode::RebalanceInProgress) } else { Ok(()) }
    }

    fn keep_alive(&self, turn: &mut Turn<'_>, id: &Text, member_id: &str) {
        if let Some((member_id, member)) = self.members.get_key_value(member_id) {
            start_session(turn, id, member_id, member.session_ms());
        }
    }

    /// Whether this member may commit offsets now. `generation` -1 and no member id: the consumer assigns itself partitions. A
    /// commit is a sign of life: it restarts the session.
    pub fn check_commit(
        &self,
        turn: &mut Turn<'_>,
        id: &Text,
        member: &str,
        instance: Option<&str>,
        generation: i32,
    ) -> Result<(), ErrorCode> {
        if generation < 0 && self.state == State::Empty {
            return Ok(());
        }
        self.check_member(member, instance)?;
        let mutant = turn.context.mutant;
        if generation != self.generation && !mutant.is(Mutant::OldGenerationCommits) {
            return Err(ErrorCode::IllegalGeneration);
        }
        // The member knows the new generation, but not its new partitions: it can't own the partitions of this commit.
        if self.state == State::CompletingRebalance && !mutant.is(Mutant::CommitBeforeAssignment) {
            return Err(ErrorCode::RebalanceInProgress);
        }
        self.keep_alive(turn, id, member);
        Ok(())
    }

    /// Whether a transactional producer may commit offsets now, as the consumer of this member and generation. It may do so while
    /// the group completes a rebalance: its transaction began before.
    pub fn check_producer(&self, member: &str, instance: Option<&str>, generation: i32) -> Result<(), ErrorCode> {
        if generation < 0 && self.state == State::Empty {
            return Ok(());
        }
        self.check_member(member, instance)?;
        if generation == self.generation { Ok(()) } else { Err(ErrorCode::IllegalGeneration) }
    }

    fn session_over(&mut self, turn: &mut GroupTurn<'_, '_>, id: &Text) {
        if self.drop_pending(turn, id) {
            return self.complete_join_if_all_joined(turn);
        }
        match self.members.get(id) {
            // A client sends no heartbeats while it waits for an answer.
            Some(member) if member.caller.is_some() && !member.is_new => {
                turn.start_session(id, member.session_ms().max(LOOK_AGAIN_MS));
            }
            Some(member) => {
                let why = match (member.is_new, member.caller) {
                    (false, _) => Why::SessionEnded { after_ms: member.session_ms() },
                    (true, Some(_)) => Why::SessionEnded { after_ms: NEW_MEMBER_TIMEOUT_MS },
                    (true, None) => Why::Disconnected,
                };
                self.remove_member(turn, id, why);
                self.members_left(turn);
            }
            None => {}
        }
    }
}
