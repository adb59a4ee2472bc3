//! Applies the network's faults to the TCP streams between brokers under madsim. A *pipe* is one direction of such a stream.
//!
//! Bytes for a cut link wait and are sent again, as in TCP, until the link works or a shell gives the connection up. The frames of
//! the state machines are also lost, repeated and damaged as on the event heap. Handshakes and heartbeats are only delayed.

use super::event::Event;
use super::{ANY_LIFE, Cluster, broker_id, n64};
use crate::dice::{Stream, draw};
use crate::madsim_host::{PipeId, Socket};
use crate::network::End;
use bytes::Bytes;
use ottla_core::ids::BrokerId;
use ottla_core::output::{Output, PeerClass};
use ottla_core::sorted::SortedMap;
use std::collections::VecDeque;

/// Longest time between two tries to send over a cut link, in microseconds.
const RETRY_US_MAX: u64 = 200_000;

/// All pipes.
#[derive(Default)]
pub(super) struct Pipes {
    open: SortedMap<PipeId, Pipe>,
    /// The frames that a shell is about to write.
    leaving: Vec<Frame>,
    /// Only in a recorded run: the frames on their way.
    travelling: Vec<(PipeId, Frame)>,
}

struct Pipe {
    socket: Socket,
    unsent: VecDeque<Piece>,
    /// Its shell has closed it. That news follows the unsent bytes.
    is_shut: bool,
    is_stalled: bool,
}

/// Bytes of a pipe.
struct Piece {
    /// Bytes of the shell itself: the size and checksum of the frame, or else a handshake or a heartbeat.
    head: Bytes,
    frame: Option<Frame>,
}

/// A frame of a state machine.
#[derive(Clone)]
struct Frame {
    from: usize,
    to: usize,
    class: PeerClass,
    bytes: Bytes,
    /// The event of its sending, in a recorded run.
    sending: Option<usize>,
}

impl Pipes {
    /// A process has ended.
    pub(super) fn forget_unsent(&mut self, node: usize) {
        self.open.iter_mut().filter(|(id, _)| id.from == node).for_each(|(_, pipe)| pipe.unsent.clear());
        self.travelling.retain(|(id, _)| id.to != node);
    }
}

impl Cluster {
    fn pipes(&mut self) -> &mut Pipes {
        &mut self.shells.as_mut().expect("only shells have pipes").pipes
    }

    /// Keeps a checked frame for the shell of its sender.
    pub(super) fn frame_to_shell(&mut self, from: usize, to: usize, class: PeerClass, bytes: Bytes) {
        let sending = self.trace.recorder.as_ref().and_then(|recorder| recorder.latest());
        self.keep_for_shell(from, Output::Peer { to: broker_id(to), class, frame: vec![bytes.clone()] });
        self.pipes().leaving.push(Frame { from, to, class, bytes, sending });
    }

    /// A shell has carried out its outputs. It has dropped the frames that it has not written.
    pub(super) fn note_unsent(&mut self, node: usize) {
        let dropped: Vec<Frame> = self.pipes().leaving.extract_if(.., |frame| frame.from == node).collect();
        dropped.iter().for_each(|frame| self.lose_frame(frame, "the brokers have no connection"));
    }

    fn lose_frame(&mut self, frame: &Frame, why: &str) {
        self.counters.lost += 1;
        self.tell(|recorder| {
            recorder.return_to(frame.sending);
            recorder.frame_lost(frame.from, frame.to, why);
        });
    }

    /// The recorded event in which a frame left that arrives now.
    pub(super) fn sending_of(&mut self, from: BrokerId, to: usize, bytes: &Bytes) -> Option<usize> {
        let travelling = &mut self.pipes().travelling;
        let place = travelling.iter().position(|(id, frame)| (broker_id(id.from), id.to, &frame.bytes) == (from, to, bytes))?;
        let (pipe, arrived) = travelling.remove(place);
        // The receiver reads no earlier connection any more.
        travelling.retain(|(id, frame)| (id.from, id.to, frame.class) != (pipe.from, to, arrived.class) || *id >= pipe);
        arrived.sending
    }

    pub(super) fn open_pipe(&mut self, id: PipeId, socket: Socket) {
        self.pipes().open.insert(id, Pipe { socket, unsent: VecDeque::new(), is_shut: false, is_stalled: false });
    }

    pub(super) fn write_pipe(&mut self, id: PipeId, slices: Vec<Bytes>) {
        let Pipes { open, leaving, .. } = self.pipes();
        let Some(pipe) = open.get_mut(&id) else { return };
        for slice in slices {
            // The shell does not copy frames.
            let place = leaving.iter().position(|frame| frame.to == id.to && frame.bytes.as_ptr() == slice.as_ptr());
            match place.zip(pipe.unsent.back_mut()) {
                Some((place, piece)) => piece.frame = Some(leaving.remove(place)),
                None => pipe.unsent.push_back(Piece { head: slice, frame: None }),
            }
        }
        if !pipe.is_stalled {
            self.pump(id);
        }
    }

    pub(super) fn shut_pipe(&mut self, id: PipeId) {
        let Some(pipe) = self.pipes().open.get_mut(&id) else { return };
        pipe.is_shut = true;
        if !pipe.is_stalled {
            self.pump(id);
        }
    }

    /// Sends what a pipe has, as far as its link works.
    pub(super) fn pump(&mut self, id: PipeId) {
        let Some(mut pipe) = self.pipes().open.remove(&id) else { return };
        let is_cut = self.net.is_cut(End::Broker(id.from), End::Broker(id.to), self.now);
        let (mut wire, mut at) = (Vec::new(), self.now);
        while !is_cut && let Some(arrival) = pipe.unsent.front().and_then(|piece| self.transmit(id, piece, &mut wire)) {
            pipe.unsent.pop_front();
            at = at.max(arrival);
        }
        if let Some(shells) = self.shells.as_ref().filter(|_| !wire.is_empty()) {
            shells.madsim.send(&mut pipe.socket, &wire, at - self.now);
        }
        pipe.is_stalled = is_cut || !pipe.unsent.is_empty();
        if pipe.is_stalled {
            let mut dice = draw(self.seed, Stream::Net, &[n64(id.from), id.number, self.now, 13]);
            self.schedule(self.now + dice.between(1_000, RETRY_US_MAX), Event::Retransmit { pipe: id });
        }
        if pipe.is_stalled || !pipe.is_shut {
            self.pipes().open.insert(id, pipe);
        }
    }

    /// Adds to `wire` what arrives of a piece, and returns when. `None` if the link has no room for it now.
    fn transmit(&mut self, id: PipeId, Piece { head, frame }: &Piece, wire: &mut Vec<Bytes>) -> Option<u64> {
        let PipeId { from, to, .. } = id;
        let Some(frame) = frame else {
            let at = self.net.send_stream(self.now, End::Broker(from), End::Broker(to), head.len())?;
            wire.push(head.clone());
            return Some(at);
        };
        let fate = self.net.send_peer(self.now, from, to, u8::from(frame.class == PeerClass::Data), frame.bytes.len());
        self.tell(|recorder| recorder.return_to(frame.sending));
        self.tell_fate(from, to, &fate);
        if let Some(flip) = fate.flip {
            self.counters.flipped += 1;
            let (mut damaged, bit) = (frame.bytes.to_vec(), flip % (8 * n64(frame.bytes.len())));
            damaged[usize::try_from(bit / 8).expect("an index")] ^= 1 << (bit % 8);
            wire.extend([head.clone(), damaged.into()]);
            return fate.at[0];
        }
        for _ in fate.at.iter().flatten() {
            wire.extend([head.clone(), frame.bytes.clone()]);
            if frame.sending.is_some() {
                self.pipes().travelling.push((id, frame.clone()));
            }
        }
        if let Some(at) = fate.replay_at {
            self.schedule(at, Event::Peer { from, to, life: ANY_LIFE, frame: frame.bytes.clone() });
        }
        fate.at[0].or(Some(self.now))
    }
}
