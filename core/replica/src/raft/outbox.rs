//! Batches outgoing messages to each broker, so that the Raft heartbeats and acknowledgements of thousands of partitions share
//! one network frame. Control messages and data use separate queues. When a frame is full, the next one continues in order.
//!
//! Invariant: no frame is larger than [`crate::limits::PEER_FRAME_BYTES_MAX`].

use super::frame::FrameBuilder;
use crate::ids::{BrokerId, LogId};
use crate::limits::{PEER_FRAME_BYTES_TARGET, PEER_MESSAGE_BYTES_MAX};
use crate::output::{Output, Outputs, PeerClass};
use crate::sorted::SortedMap;
use bytes::Bytes;
use raft::eraftpb::{Message, MessageType};

/// The frames of one peer and class.
#[derive(Debug, Default)]
struct Lane {
    open: FrameBuilder,
    full: Vec<Vec<Bytes>>,
}

impl Lane {
    /// An append has at most [`crate::limits::PEER_APPEND_BYTES_MAX`] bytes or a single entry, so it fits after the messages
    /// that are in the frame.
    fn raft(&mut self, log_id: LogId, message: &mut Message, payload: impl Fn(u64) -> Bytes) {
        for entry in message.entries.iter_mut().filter(|entry| entry.data.is_empty()) {
            entry.data = payload(entry.index);
        }
        self.open.raft(log_id, message);
        self.close_if_full();
    }

    fn other(&mut self, kind: u8, body: Bytes) {
        if body.len() <= PEER_MESSAGE_BYTES_MAX {
            self.open.other(kind, body);
            self.close_if_full();
        }
    }

    fn close_if_full(&mut self) {
        if self.open.bytes() >= PEER_FRAME_BYTES_TARGET {
            self.full.push(self.open.finish());
        }
    }

    fn is_empty(&self) -> bool {
        self.open.is_empty() && self.full.is_empty()
    }

    fn flush(&mut self, to: BrokerId, class: PeerClass, out: &mut Outputs) {
        if !self.full.is_empty() {
            self.full.drain(..).for_each(|frame| out.push(Output::Peer { to, class, frame }));
        }
        if !self.open.is_empty() {
            out.push(Output::Peer { to, class, frame: self.open.finish() });
        }
    }
}

#[derive(Debug, Default)]
struct PeerFrames {
    control: Lane,
    data: Lane,
}

/// The frames of a round, by peer.
#[derive(Debug, Default)]
pub(crate) struct Outbox {
    peers: SortedMap<BrokerId, PeerFrames>,
    /// Whether any lane has a message.
    has_frames: bool,
}

impl Outbox {
    pub(crate) fn raft(&mut self, log_id: LogId, mut message: Message, payload: impl Fn(u64) -> Bytes) {
        let Some(to) = BrokerId::from_peer(message.to) else { return };
        let peer = self.peers.entry(to).or_default();
        let is_data = matches!(message.get_msg_type(), MessageType::MsgAppend | MessageType::MsgSnapshot);
        let lane = if is_data { &mut peer.data } else { &mut peer.control };
        lane.raft(log_id, &mut message, payload);
        self.has_frames |= !lane.is_empty();
    }

    pub(crate) fn other(&mut self, to: BrokerId, kind: u8, body: Bytes) {
        let lane = &mut self.peers.entry(to).or_default().control;
        lane.other(kind, body);
        self.has_frames |= !lane.is_empty();
    }

    /// Adds a part of a snapshot. It goes to the data lane, so that urgent messages do not wait for it.
    pub(crate) fn bulk(&mut self, to: BrokerId, kind: u8, body: Bytes) {
        let lane = &mut self.peers.entry(to).or_default().data;
        lane.other(kind, body);
        self.has_frames |= !lane.is_empty();
    }

    pub(crate) fn is_empty(&self) -> bool {
        !self.has_frames
    }

    pub(crate) fn flush(&mut self, out: &mut Outputs) {
        if !core::mem::take(&mut self.has_frames) {
            return;
        }
        for (to, peer) in &mut self.peers {
            peer.control.flush(*to, PeerClass::Control, out);
            peer.data.flush(*to, PeerClass::Data, out);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::PEER_FRAME_BYTES_MAX;

    /// Sizes of the frames for messages of these sizes.
    fn frames_of(messages: &[usize]) -> Vec<usize> {
        let mut outbox = Outbox::default();
        let zeros = Bytes::from(vec![0; messages.iter().copied().max().unwrap_or(0)]);
        for length in messages {
            outbox.other(BrokerId(1), 1, zeros.slice(..*length));
        }
        let mut out = Outputs::default();
        outbox.flush(&mut out);
        assert!(outbox.is_empty());
        let length = |output| {
            let Output::Peer { class: PeerClass::Control, frame, .. } = output else { panic!("{output:?}") };
            frame.iter().map(Bytes::len).sum()
        };
        out.drain().map(length).collect()
    }

    #[test]
    fn messages_of_one_round_are_split_into_frames_below_the_bound() {
        let large = 96 * 1024 * 1024;
        let frames = frames_of(&[large, large, large, 5]);
        assert_eq!(frames.len(), 4);
        assert!(frames.iter().all(|bytes| *bytes <= PEER_FRAME_BYTES_MAX), "{frames:?}");
        assert_eq!(frames_of(&[PEER_FRAME_BYTES_TARGET / 4; 6]).len(), 2, "small ones share a frame until it is full");
    }

    #[test]
    fn a_message_that_fits_no_frame_is_dropped() {
        let mut outbox = Outbox::default();
        outbox.other(BrokerId(1), 1, Bytes::from(vec![0; PEER_MESSAGE_BYTES_MAX + 1]));
        assert!(outbox.is_empty());
    }
}
