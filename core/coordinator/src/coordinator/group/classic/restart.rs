//! Handles the JoinGroup of a static member whose process has restarted (KIP-345). Such a request has a known
//! `group.instance.id` and no member id.
//!
//! The restarted static member gets a new member id, and its old id is fenced. If the group is stable, the member keeps its
//! assignment. The group then rebalances only if the restart changes which protocol (for consumers, which assignor) the members
//! select.

use super::group::{ClassicGroup, State};
use super::member::Member;
use super::turn::GroupTurn;
use crate::coordinator::Caller;
use crate::mutant::Mutant;
use crate::protocol::{ErrorCode, Text};

/// The first version that tells a restarted leader that it need not assign again (KIP-814).
const SKIP_ASSIGNMENT_FROM: i16 = 9;

impl ClassicGroup {
    /// The member `old` is `new` from now on.
    pub(super) fn restart(
        &mut self,
        turn: &mut GroupTurn<'_, '_>,
        caller: Caller,
        version: i16,
        old: &Text,
        new: Text,
        mut member: Member,
    ) {
        if self.state == State::Stable
            && let Err(error) = turn.context().room
        {
            return turn.refuse(caller, error);
        }
        let Some(known) = self.members.get(old) else { return };
        (member.is_ready, member.is_new, member.assignment) = (known.is_ready, false, known.assignment.clone());
        if let Some(earlier) = known.caller {
            self.refuse_waiting(turn, earlier, ErrorCode::FencedInstanceId, old.clone());
        }
        let leader = self.leader.clone().unwrap_or_default();
        turn.end_session(old);
        turn.start_session(&new, member.session_ms());
        self.rename(old, new.clone(), member);
        if self.state != State::Stable || self.elected_protocol() != self.protocol {
            return self.join_next(turn, &new, caller);
        }
        if !turn.context().mutant.is(Mutant::RestartNotRecorded) {
            turn.write(self.record(turn.id));
        }
        let mut response = self.generation_for(&new);
        if version >= SKIP_ASSIGNMENT_FROM {
            response.skip_assignment = self.is_leader(&new);
        } else {
            // Such a client would assign if it saw itself as the leader. With the leader's old id it does not.
            (response.leader, response.members) = (leader, Vec::new());
        }
        turn.answer_join(caller, response);
    }
}
