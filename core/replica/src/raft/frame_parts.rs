//! Divides a frame among the shards of its receiver. That reads only headers: each shard decodes and checks its own messages.

use super::MessageKind;
use super::frame::{self, FrameError, PeerMessage, Piece};
use crate::ids::{BrokerId, LogId};
use bytes::Bytes;

/// The receiver of a message within a broker.
#[derive(Debug, Clone, Copy)]
#[doc(hidden)]
pub enum Address<'a> {
    /// The shard with this log.
    Log(LogId),
    /// Each shard.
    All,
    /// A module outside of Raft knows it, from the kind and the body.
    Module(u8, &'a [u8]),
}

/// The messages of a frame for one shard.
#[derive(Debug, Default)]
#[doc(hidden)]
pub struct FramePart {
    frame: Bytes,
    pieces: Vec<Piece>,
}

fn address(kind: u8, body: &[u8]) -> Address<'_> {
    use MessageKind::{Copy, LogStart, Members, Recall, Repair, Sleep};
    // The position of the log's id in each kind. A pulse is too short for one.
    let positions = [(Sleep, 1), (Copy, 1), (Repair, 5), (LogStart, 0), (Members, 0), (Recall, usize::MAX)];
    let Some((_, at)) = positions.into_iter().find(|(own, _)| own.number() == kind) else { return Address::Module(kind, body) };
    body.get(at..).and_then(<[u8]>::first_chunk).map_or(Address::All, |id| Address::Log(LogId(u64::from_le_bytes(*id))))
}

impl FramePart {
    /// One part for each of `count` shards. `receivers` sets a bit for each shard that gets a message. `None` for a damaged frame.
    pub fn divide(frame: &Bytes, count: u8, receivers: impl Fn(Address<'_>) -> u32) -> Option<Vec<FramePart>> {
        let mut parts: Vec<FramePart> = (0..count).map(|_| FramePart::default()).collect();
        let deal = |piece: Piece| {
            let bits = receivers(piece.peek(frame).map_or_else(|(kind, body)| address(kind, body), Address::Log));
            parts
                .iter_mut()
                .enumerate()
                .filter(|(shard, _)| bits >> shard & 1 == 1)
                .for_each(|(_, part)| part.pieces.push(piece));
            Ok(())
        };
        frame::walk(frame, deal).ok()?;
        parts.iter_mut().filter(|part| !part.pieces.is_empty()).for_each(|part| part.frame = frame.clone());
        Some(parts)
    }

    /// The bytes that it keeps in memory. 0 if it has no message.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.frame.len()
    }

    pub(super) fn decode(&self, from: BrokerId, to: BrokerId) -> Result<Vec<PeerMessage>, FrameError> {
        let mut messages = Vec::with_capacity(self.pieces.len());
        for piece in &self.pieces {
            messages.push(piece.decode(from, to, &self.frame)?);
        }
        Ok(messages)
    }
}
