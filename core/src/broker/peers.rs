//! Passes each message from another broker to the module that handles it.
//!
//! This file only routes messages between brokers, and does not interpret them. Raft's messages never reach it, because the
//! replication code handles them first.

use super::Broker;
use super::tiering::STORE_MESSAGE;
use crate::ids::BrokerId;
use crate::output::Outputs;
use crate::raft::MessageKind;
use crate::time::Now;
use bytes::Bytes;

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
        if let Some(all) = self.local.leaders.full(self.config.broker) {
            self.local.replicas.send(peer, MessageKind::Leaders, all);
        }
    }

    /// Hands the messages of a peer frame to raft, the controller, the table of leaders, elections, the lag of groups, or
    /// transactions.
    pub(super) fn peer_frame(&mut self, now: Now, from: BrokerId, frame: Bytes, out: &mut Outputs) {
        for message in self.local.replicas.peer_frame(now, from, frame) {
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
                Some(MessageKind::Sizes) => self.sizes_message(message.body),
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
}
