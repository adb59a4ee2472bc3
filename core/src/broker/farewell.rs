//! A broker that stops tells the other nodes, and learns from their answers when they no longer show it to clients.
//!
//! The others give it no more leaderships, and the active controller fences it when it asks for that. Messages may be lost, so the
//! broker repeats its own every [`REPEAT_MS`]. Earlier releases ignore them, so it does not wait for a node that stays silent.
//!
//! The messages continue the kinds of `joining.rs`. Each has the incarnation of the broker that stops (u64) and a flag (u8):
//! - 4 says that the sender stops. With the flag, it wants to be fenced.
//! - 5 answers that. With the flag, the sender's metadata has the broker as fenced.

use super::Broker;
use crate::ids::BrokerId;
use crate::raft::MessageKind;
use crate::sorted::SortedMap;
use crate::time::{Instant, Now};
use bytes::{Buf, BufMut, Bytes, BytesMut};

pub(super) const STOPPING: u8 = 4;
pub(super) const STOP_SEEN: u8 = 5;
/// Milliseconds between two messages of a broker that stops.
pub(super) const REPEAT_MS: u64 = 25;
/// A node is silent after so many messages without an answer. They are counted, because the broker's own process may pause.
const SILENT_REPEATS: u64 = 60;

/// The stops of other nodes, and their answers to this broker's stop.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub(super) struct Farewells {
    /// Until when each node counts as stopping. That ends by itself, because a message may arrive after the node's restart.
    stopping: SortedMap<BrokerId, Instant>,
    answers: SortedMap<BrokerId, Answers>,
}

#[derive(Debug, Default, Clone, PartialEq, Eq)]
struct Answers {
    missing: u64,
    is_fenced: bool,
}

impl Farewells {
    /// A node has connected, perhaps with a new process.
    pub(super) fn forget(&mut self, peer: BrokerId) {
        self.stopping.remove(&peer);
        self.answers.remove(&peer);
    }

    /// Whether a node has stopped answering, or never did.
    pub(super) fn is_silent(&self, peer: BrokerId) -> bool {
        self.answers.get(&peer).is_some_and(|answers| answers.missing > SILENT_REPEATS)
    }

    /// Whether a node has this broker as fenced.
    pub(super) fn has_confirmed(&self, peer: BrokerId) -> bool {
        self.answers.get(&peer).is_some_and(|answers| answers.is_fenced)
    }

    /// Whether another node stops.
    pub(super) fn is_stopping(&self, now: Now, peer: BrokerId) -> bool {
        self.stopping.get(&peer).is_some_and(|until| now.monotonic < *until)
    }
}

impl Broker {
    /// Whether a node runs and does not stop, as far as this broker knows.
    pub(super) fn stays(&self, now: Now, node: BrokerId) -> bool {
        self.peers_up.contains(&node) && !self.farewells.is_stopping(now, node)
            || node == self.config.broker && !self.is_stopping()
    }

    /// Tells all connected nodes that this broker stops.
    pub(super) fn say_farewell(&mut self, now: Now, wants_fence: bool) {
        let (me, incarnation) = (self.config.broker, self.local.controller.incarnation());
        for peer in self.peers_up.iter().filter(|peer| **peer != me) {
            self.farewells.answers.entry(*peer).or_default().missing += 1;
            self.local.replicas.send(*peer, MessageKind::Joining, encode(STOPPING, incarnation, wants_fence));
        }
        if wants_fence {
            self.local.controller.fence_stopping(now, me, incarnation);
        }
    }

    /// Handles a message of either kind. Drops a damaged one.
    pub(super) fn farewell_message(&mut self, now: Now, from: BrokerId, kind: u8, mut body: Bytes) -> Option<()> {
        let (incarnation, flag) = (body.try_get_u64_le().ok()?, body.try_get_u8().ok()? == 1);
        if kind == STOP_SEEN {
            let answers = self.farewells.answers.get_mut(&from).filter(|_| incarnation == self.local.controller.incarnation())?;
            *answers = Answers { missing: 0, is_fenced: flag };
            return Some(());
        }
        let known = self.cluster().broker(from)?;
        let is_fenced = known.is_fenced && known.registration.incarnation == incarnation;
        self.farewells.stopping.retain(|_, until| now.monotonic < *until);
        self.farewells.stopping.insert(from, now.monotonic.plus_ms(SILENT_REPEATS * REPEAT_MS));
        if flag {
            self.local.controller.fence_stopping(now, from, incarnation);
        }
        self.local.replicas.send(from, MessageKind::Joining, encode(STOP_SEEN, incarnation, is_fenced));
        Some(())
    }
}

fn encode(kind: u8, incarnation: u64, flag: bool) -> Bytes {
    let mut message = BytesMut::new();
    message.put_u8(kind);
    message.put_u64_le(incarnation);
    message.put_u8(flag.into());
    message.freeze()
}
