//! A follower drops entries from the leader if their offsets do not continue its log.
//!
//! Raft compares only the terms and indexes of entries, not their Kafka offsets. So Raft would accept a batch that does not begin
//! at the log's next offset, and appending that batch would stop the broker. The follower therefore drops such a batch before
//! Raft sees it.

use super::RaftGroup;
use crate::ids::{Index, Offset};
use crate::log::Batch;
use raft::eraftpb::{Message, MessageType};

impl RaftGroup {
    /// False if the first new entry of an append does not have the next offset of this log. The decoder has already checked that
    /// the entries of one append continue each other.
    pub(super) fn is_continued_by(&mut self, message: &Message) -> bool {
        let raft_log = &self.node.raw().raft.raft_log;
        if message.get_msg_type() != MessageType::MsgAppend || raft_log.term(message.index).ok() != Some(message.log_term) {
            // Raft itself refuses an append that it can't place, and tells the leader.
            return true;
        }
        let before = Index(message.index.max(raft_log.committed));
        let Some(entry) = message.entries.iter().find(|entry| entry.index == before.0 + 1) else { return true };
        let Ok(batch) = Batch::parse(&entry.data) else { return false };
        self.end_of(before).is_none_or(|end| batch.base_offset == end)
    }

    /// The offset after an entry that is not older than the last committed one. Raft may have the entry before the log has it.
    fn end_of(&self, index: Index) -> Option<Offset> {
        let newer = self.node.unstable().iter().rev().skip_while(|entry| entry.index > index.0);
        // A leader's first entry has no bytes yet, and takes no offset.
        match newer.filter(|entry| !entry.data.is_empty()).find_map(|entry| Batch::parse(&entry.data).ok()) {
            Some(batch) => Some(batch.end_offset),
            None if index <= self.log().last_index() => Some(self.log().offset_end_at(index)),
            None => None,
        }
    }
}
