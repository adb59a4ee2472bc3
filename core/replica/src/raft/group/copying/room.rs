//! A follower copies a snapshot only if all of it fits on its disk. Half a copy would take the space of other partitions for nothing.

use super::Step;
use crate::raft::copy_message::CopyMessage;
use crate::raft::group::{RaftGroup, Round};
use crate::raft::room::Refusal;

/// Election timeouts after which a follower without space for a snapshot wants to see a new one.
const RETRY_TIMEOUTS: u64 = 2;

impl RaftGroup {
    /// Gives the copy up, with its files, if its rest does not fit.
    pub(super) fn check_room_for_copy(&mut self, round: &mut Round<'_>) {
        let Some(copying) = self.copies.now.as_ref().filter(|_| !self.ignores_reserve(round.config)) else { return };
        let is_new = matches!(copying.step, Step::Queued);
        if !is_new && !matches!(copying.step, Step::Came { .. }) {
            return;
        }
        let room = &mut round.disk.room;
        room.claims.retain(|log_id, _| *log_id != self.id && round.copies.contains(log_id));
        let whole = copying.manifest.all_files().map(|range| range.length).fold(0, u64::saturating_add);
        let missing = whole.saturating_sub(self.copies.files.values().map(|(length, _)| length).sum());
        let others = room.claims.iter().filter(|(log_id, _)| room.place(**log_id) == room.place(self.id));
        let wanted = others
            .map(|(_, bytes)| bytes)
            .chain(room.rival_claims.get(&room.place(self.id)))
            .copied()
            .fold(missing, u64::saturating_add);
        // A copy that only just fits would be given up near its end, again and again.
        let bytes = wanted.saturating_add(room.report.reserve_bytes / 8);
        // The leader insists, or the copy frees more space than it takes.
        let may_use_reserve = copying.message.reject || whole < self.log().bytes();
        let (free, spare) = (room.free_bytes(self.id), room.spare_bytes(self.id));
        let fits = if is_new { wanted <= free || may_use_reserve && bytes <= spare } else { missing <= spare };
        if fits {
            room.claims.insert(self.id, missing);
            room.refusals.remove(&self.id);
            return;
        }
        let until = Some(self.ticks + RETRY_TIMEOUTS * round.config.raft.election_ticks as u64);
        // A damaged replica has asked for the snapshot itself, and can go on taking entries.
        if !self.wants_snapshot() || self.is_hollow() || self.node.committed() + 1 < copying.manifest.start.index.0 {
            room.refusals.insert(self.id, Refusal { term: copying.name.term, bytes, until });
        }
        self.said.push((copying.leader, copying.name, CopyMessage::Over { is_done: false }));
        self.copies.now = None;
        self.copies.until = Some(round.now.monotonic);
    }
}
