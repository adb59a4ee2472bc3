//! Lets a full follower delete old records, although the entry that moves the log start lies behind records that it can't take.
//!
//! The leader sends its log start with each heartbeat to such a follower. That start is committed, so the follower may apply it to
//! its own committed records at any time, in the usual steps of the module `start`. If all its records are deleted, it *empties*
//! its log: the active segment goes too, and the log keeps only the index and term of its last entry.
//!
//! The message is little-endian: the log (u64), the leader's term (u64), and the start (see [`LogStart::encode`]).
//!
//! Invariant: a replica appends nothing while it empties its log, because the entry would go into a segment that is deleted.

use super::{RaftGroup, Role, Round};
use crate::ids::{BrokerId, Index, LogId, Offset};
use crate::log::{LogStart, StartCommand};
use crate::mutant::Mutant;
use crate::raft::MessageKind;
use bytes::{Buf, BufMut, Bytes, BytesMut};

impl RaftGroup {
    /// Leader only: sends the log start to a full follower that lags.
    pub(super) fn send_start(&self, to: BrokerId, round: &mut Round<'_>) {
        let start = self.log().start();
        if start == LogStart::BIRTH || self.matched(to) >= self.shown_commit || round.config.mutant.is(Mutant::StartNotSent) {
            return;
        }
        let mut message = BytesMut::new();
        message.put_u64_le(self.id.0);
        message.put_u64_le(self.node.term());
        start.encode(&mut message);
        round.outbox.other(to, MessageKind::LogStart.number(), message.freeze());
    }

    /// Decodes the rest of that message, after the log. `None` unless it comes from the present leader.
    pub(crate) fn decode_start(&self, from: BrokerId, mut body: Bytes) -> Option<LogStart> {
        let is_current = body.try_get_u64_le().ok()? == self.node.term() && self.leader() == Some(from);
        LogStart::decode(&mut body).filter(|start| is_current && start.term.0 > 0 && self.is_open && self.id != LogId::CONTROLLER)
    }

    /// Takes the next step towards the leader's log start. The leader repeats it, so a busy replica does nothing.
    pub(super) fn follow_start(&mut self, round: &mut Round<'_>) {
        let Some(start) = round.disk.room.starts.remove(&self.id) else { return };
        let is_copying = self.copies.is_copying() || self.copies.is_installing() || self.wants_snapshot() || self.is_hollow();
        if !self.is_resting_follower() || !self.is_start_settled() || is_copying {
            return;
        }
        let log = &mut self.node.raw().raft.raft_log;
        let (before, commit) = (start.index.0 - 1, log.committed);
        if log.match_term(before, start.term.0) {
            log.commit_to(before);
        } else if commit < before {
            // Only a snapshot helps now, and it may fit where the refused entries did not.
            if round.disk.room.refusals.get(&self.id).is_some_and(|refusal| refusal.until.is_none()) {
                round.disk.room.refusals.remove(&self.id);
            }
            if commit < log.last_index() && start.offset >= start.base_offset {
                // Each later entry is either deleted or was never committed. No election relies on them, because a majority
                // has the entry before the leader's start, and this replica is not part of it.
                (log.persisted, log.unstable.offset) = (commit, commit + 1);
                return self.truncate(Index(commit + 1), round);
            }
        }
        let (offset, last) = (start.offset.min(self.high_watermark), self.shown_commit);
        if last <= self.spare() && (self.is_start_news(offset) || self.may_empty(offset, last)) {
            self.starts.push_front((last, StartCommand { offset }));
        }
    }

    fn is_resting_follower(&self) -> bool {
        self.role() == Role::Follower && self.tickets.is_empty() && self.truncations == self.truncations_closed
    }

    /// Whether a start at `offset` deletes the active segment. Entries up to `last` are committed and durable. A log start entry
    /// never does that, because it begins a new segment.
    pub(super) fn may_empty(&self, offset: Offset, last: Index) -> bool {
        last == self.last_proposed() && self.log().deletes_active_segment(offset) && self.is_resting_follower()
    }
}
