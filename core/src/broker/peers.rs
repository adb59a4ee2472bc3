//! Passes each message from another broker to the module that handles it.
//!
//! This file only routes messages between brokers, and does not interpret them. Raft's messages never reach it, because the
//! replication code handles them first.

use super::Broker;
use super::shards::Report;
use super::tiering::STORE_MESSAGE;
use crate::ids::{BrokerId, LogId};
use crate::output::Outputs;
use crate::raft::{Address, ControlMessage, MessageKind};
use crate::time::Now;
use bytes::Bytes;
use core::slice::Chunks;

impl Broker {
    /// A broker connected. It may have missed earlier messages, so it gets the whole table.
    pub(super) fn peer_up(&mut self, now: Now, peer: BrokerId) {
        self.local.replicas.peer_up(now, peer);
        // The peer may have left ISRs just now. All brokers learn that in this round.
        self.spread_at = now.monotonic;
        self.local.leaders.doubt(now.monotonic, peer);
        self.farewells.forget(peer);
        self.ask_to_compact(peer);
        self.doubt_store_of(peer);
        if let Some(all) = self.place().is_first().then(|| self.local.leaders.full(self.config.broker)).flatten() {
            self.local.replicas.send(peer, MessageKind::Leaders, all);
        }
    }

    /// Hands the messages of a peer frame to raft, the controller, the table of leaders, elections, the lag of groups, or
    /// transactions.
    pub(super) fn peer_frame(&mut self, now: Now, from: BrokerId, frame: Bytes, out: &mut Outputs) {
        self.local
            .replicas
            .peer_frame(now, from, frame)
            .into_iter()
            .for_each(|message| self.take_message(now, from, message, out));
    }

    /// Sends a message to a broker, which may be this one. Markers, verifications, share groups and the lag all ask the leader of
    /// another log in this way. The message may get lost.
    pub(super) fn send_message(&mut self, to: BrokerId, kind: MessageKind, body: Bytes) {
        if to == self.config.broker { self.report(Report::Message(kind, body)) } else { self.local.replicas.send(to, kind, body) }
    }

    /// One bit for each shard that has to see a message.
    pub(super) fn receivers(&self, address: Address<'_>) -> u32 {
        use MessageKind::{Compaction, Elections, GroupLag, Leaders, Markers, Offline, Share, UncleanElections, Verification};
        let (kind, body) = match address {
            Address::Log(log_id) => return 1 << self.shard_of(log_id),
            Address::All => return u32::MAX,
            Address::Module(kind, body) => (kind, body),
        };
        let bit = |shard: Option<u8>| 1_u32.checked_shl(shard.unwrap_or(0).into()).unwrap_or(0);
        let of_logs = |entries: Option<Chunks<'_, u8>>| {
            let owner = |entry: &[u8]| entry.first_chunk().map(|id| self.shard_of(LogId(u64::from_le_bytes(*id))));
            entries.map_or(1, |entries| entries.fold(0, |bits, entry| bits | bit(owner(entry))))
        };
        match MessageKind::of(kind) {
            Some(Leaders | Offline | Elections | UncleanElections | Compaction) => u32::MAX,
            Some(Markers) => of_logs(super::markers::entries_for_leaders(body)),
            Some(GroupLag) => of_logs(super::group_lag::entries_for_leaders(body)),
            Some(Verification) => bit(super::verification_messages::asking_shard(body)),
            Some(Share) => bit(super::sharing::receiving_shard(body, |log_id| self.shard_of(log_id))),
            None if kind == STORE_MESSAGE => bit(super::tiering::log_of_message(body).map(|log_id| self.shard_of(log_id))),
            Some(_) | None => 1,
        }
    }

    pub(super) fn take_message(&mut self, now: Now, from: BrokerId, message: ControlMessage, out: &mut Outputs) {
        match MessageKind::of(message.kind) {
            Some(MessageKind::Controller) => self.local.controller.peer_message(now, from, &message.body),
            Some(MessageKind::Leaders) => {
                self.local.leaders.merge(message.body);
            }
            Some(MessageKind::Elections) => self.elect_message(now, message.body),
            Some(MessageKind::GroupLag) => self.group_lag_message(now, from, message.body, out),
            Some(MessageKind::Verification) => self.verification_message(now, from, message.body, out),
            Some(MessageKind::Markers) => self.markers_message(now, from, message.body, out),
            Some(MessageKind::Share) => self.share_message(from, message.body),
            Some(MessageKind::Compaction) => self.compaction_message(from, &message.body),
            Some(MessageKind::Joining) => _ = self.joining_message(now, from, message.body, out),
            Some(MessageKind::Sizes) => self.sizes_message(now, from, message.body),
            Some(MessageKind::UncleanElections) => self.unclean_message(now, message.body),
            Some(MessageKind::Offline) => self.local.offline.merge(now.monotonic, from, message.body),
            None if message.kind == STORE_MESSAGE => self.store_message(now, from, &message.body),
            // Raft has taken its own; others are of a later version, and nothing here depends on them.
            Some(
                MessageKind::Copy
                | MessageKind::Repair
                | MessageKind::LogStart
                | MessageKind::Recall
                | MessageKind::Members
                | MessageKind::Sleep,
            )
            | None => {}
        }
    }
}
