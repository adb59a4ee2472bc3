//! [`GroupTurn`] collects the responses, timers and records that result from one decision of the coordinator about a classic
//! group.
//!
//! The coordinator keeps a list of the clients that wait for a response. So when a client disconnects, it need not search all
//! members.

use super::super::groups::Timer;
use super::super::{Answer, Record, Turn};
use super::member::Member;
use crate::coordinator::{Caller, Context, CoordinatorChange, Why};
use crate::protocol::messages::join_group::JoinGroupResponse;
use crate::protocol::messages::sync_group::SyncGroupResponse;
use crate::protocol::{ErrorCode, Text};
use crate::sorted::SortedMap;

/// A timer that only looks again runs at most this often, also if the members have timeouts of 0.
pub const LOOK_AGAIN_MS: u64 = 1000;

/// Clients that wait, each with its group and member.
pub type Waiting = SortedMap<Caller, (Text, Text)>;

/// A decision about one group.
#[derive(Debug)]
pub struct GroupTurn<'a, 'c> {
    /// The group.
    pub id: &'a Text,
    turn: &'a mut Turn<'c>,
    waiting: &'a mut Waiting,
}

impl<'a, 'c> GroupTurn<'a, 'c> {
    /// Nothing is decided yet.
    pub fn new(id: &'a Text, turn: &'a mut Turn<'c>, waiting: &'a mut Waiting) -> GroupTurn<'a, 'c> {
        GroupTurn { id, turn, waiting }
    }

    /// Time, settings, room in the log.
    pub fn context(&self) -> &Context<'c> {
        self.turn.context
    }

    /// A setting that is a number and not negative.
    pub fn setting(&self, name: &str) -> u64 {
        u64::try_from(self.turn.context.number(name)).unwrap_or(0)
    }

    /// Appends a record.
    pub fn write(&mut self, record: impl Into<Record>) {
        self.turn.write(record);
    }

    /// The operator's log reports this.
    pub fn report(&mut self, change: CoordinatorChange) {
        self.turn.report(change);
    }

    /// The operator's log reports that the group rebalances because of this member.
    pub fn report_rebalance(&mut self, id: &Text, member: &Member, why: Why) {
        self.report(CoordinatorChange::Rebalances { group: self.id.clone(), member: member.name(id), why });
    }

    /// The client of this member begins to wait.
    pub fn wait(&mut self, caller: Caller, member: &Text) {
        self.waiting.insert(caller, (self.id.clone(), member.clone()));
    }

    /// Answers JoinGroup.
    pub fn answer_join(&mut self, caller: Caller, response: JoinGroupResponse) {
        self.waiting.remove(&caller);
        self.turn.answer(caller, Answer::JoinGroup(response));
    }

    /// Answers JoinGroup with an error. `member` is the id that the client has to use from now on; empty: none.
    pub fn refuse_join(&mut self, caller: Caller, error: ErrorCode, member: Text) {
        self.answer_join(caller, join_error(error, member));
    }

    /// Answers SyncGroup.
    pub fn answer_sync(&mut self, caller: Caller, response: SyncGroupResponse) {
        self.waiting.remove(&caller);
        self.turn.answer(caller, Answer::SyncGroup(response));
    }

    /// Answers SyncGroup with an error.
    pub fn refuse_sync(&mut self, caller: Caller, error: ErrorCode) {
        self.answer_sync(caller, SyncGroupResponse { error_code: error.code(), ..SyncGroupResponse::default() });
    }

    /// Refuses a question because the log takes no records.
    pub fn refuse(&mut self, caller: Caller, error: ErrorCode) {
        self.turn.refuse(caller, error);
    }

    /// Restarts the session of this member. It ends after `ms`.
    pub fn start_session(&mut self, member: &Text, ms: u64) {
        start_session(self.turn, self.id, member, ms);
    }

    /// The member left or was removed.
    pub fn end_session(&mut self, member: &Text) {
        self.turn.timers.cancel(&Timer::ClassicSession(self.id.clone(), member.clone()));
    }

    /// The group waits for its members, at most `ms`.
    pub fn start_rebalance_timer(&mut self, ms: u64) {
        self.turn.timers.set(Timer::ClassicRebalance(self.id.clone()), self.turn.context.now.monotonic.plus_ms(ms));
    }

    /// The group does not wait any more.
    pub fn stop_rebalance_timer(&mut self) {
        self.turn.timers.cancel(&Timer::ClassicRebalance(self.id.clone()));
    }
}

/// Restarts the session of this member. It ends after `ms`.
pub fn start_session(turn: &mut Turn<'_>, group: &Text, member: &Text, ms: u64) {
    turn.timers.set(Timer::ClassicSession(group.clone(), member.clone()), turn.context.now.monotonic.plus_ms(ms));
}

/// The answer to JoinGroup that has an error.
pub fn join_error(error: ErrorCode, member: Text) -> JoinGroupResponse {
    JoinGroupResponse { error_code: error.code(), protocol_name: None, member_id: member, ..JoinGroupResponse::default() }
}
