//! [`Outbox`]: a bounded queue of messages to another broker. A broker keeps two for each other broker: one for control messages
//! and one for data.

use crate::bell::Bell;
use crate::frame::SIZE_BYTES;
use crate::hello::CRC_BYTES;
use crate::limits::{PEER_OUTBOX_BYTES_MAX, WRITE_BYTES, WRITE_SLICES};
use bytes::Bytes;
use core::cell::{Cell, RefCell};
use core::future::poll_fn;
use core::task::Poll;
use std::collections::VecDeque;

/// The payloads of the frames for one peer and class. The writer adds sizes and checksums.
#[derive(Default)]
pub(crate) struct Outbox {
    is_open: Cell<bool>,
    lost: Cell<bool>,
    bytes: Cell<usize>,
    frames: RefCell<VecDeque<Vec<Bytes>>>,
    bell: Bell,
}

impl Outbox {
    /// Adds a frame. False if the outbox is closed or full: the frame is lost.
    pub(crate) fn push(&self, payload: Vec<Bytes>) -> bool {
        if !self.is_open.get() {
            return false;
        }
        let bytes = self.bytes.get() + length(&payload);
        // One frame always fits: it may be larger than the bound.
        if bytes > PEER_OUTBOX_BYTES_MAX && self.bytes.get() > 0 {
            self.lost.set(true);
            return false;
        }
        self.bytes.set(bytes);
        self.frames.borrow_mut().push_back(payload);
        self.bell.ring();
        true
    }

    pub(crate) fn open(&self) {
        self.is_open.set(true);
    }

    pub(crate) fn shut(&self) {
        self.is_open.set(false);
        self.lost.set(false);
        self.bytes.set(0);
        self.frames.borrow_mut().clear();
    }

    /// Whether the peer is connected.
    pub(crate) fn is_open(&self) -> bool {
        self.is_open.get()
    }

    /// Whether the outbox is empty and has dropped frames since the last call.
    pub(crate) fn has_lost(&self) -> bool {
        self.bytes.get() == 0 && self.lost.replace(false)
    }

    /// Waits for frames and takes as many as one write may have.
    pub(crate) async fn next(&self) -> Vec<Vec<Bytes>> {
        poll_fn(|cx| {
            self.bell.listen(cx);
            let taken = self.take();
            if taken.is_empty() { Poll::Pending } else { Poll::Ready(taken) }
        })
        .await
    }

    /// Takes the frames for one write; empty if there are none.
    fn take(&self) -> Vec<Vec<Bytes>> {
        let mut frames = self.frames.borrow_mut();
        let (mut taken, mut slices, mut bytes) = (Vec::new(), 0, 0);
        while bytes < WRITE_BYTES
            && slices < WRITE_SLICES
            && let Some(frame) = frames.pop_front()
        {
            bytes += length(&frame);
            slices += 1 + frame.len();
            taken.push(frame);
        }
        self.bytes.set(self.bytes.get() - bytes);
        taken
    }
}

/// The bytes of a payload's frame.
fn length(payload: &[Bytes]) -> usize {
    SIZE_BYTES + CRC_BYTES + payload.iter().map(Bytes::len).sum::<usize>()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pushed(outbox: &Outbox, bytes: usize) -> bool {
        outbox.push(vec![Bytes::from(vec![0; bytes])])
    }

    #[test]
    fn an_outbox_is_bounded_and_a_single_frame_always_fits() {
        let outbox = Outbox::default();
        assert!(!pushed(&outbox, 1), "the peer is not connected");
        outbox.open();
        assert!(pushed(&outbox, PEER_OUTBOX_BYTES_MAX + 1), "a single frame may be larger");
        assert!(!pushed(&outbox, 1) && outbox.lost.get(), "the outbox remembers the loss");
        outbox.take();
        outbox.lost.set(false);
        assert!(pushed(&outbox, PEER_OUTBOX_BYTES_MAX / 2) && pushed(&outbox, PEER_OUTBOX_BYTES_MAX / 4));
        assert!(!outbox.lost.get() && !pushed(&outbox, PEER_OUTBOX_BYTES_MAX / 2));
        assert!(outbox.lost.get() && outbox.bytes.get() <= PEER_OUTBOX_BYTES_MAX);
    }

    #[test]
    fn a_write_to_a_peer_has_bounded_bytes_and_slices() {
        let outbox = Outbox::default();
        outbox.open();
        for _ in 0..4 {
            assert!(pushed(&outbox, WRITE_BYTES / 2));
        }
        assert!((WRITE_BYTES..2 * WRITE_BYTES).contains(&length(&outbox.take().concat())));
        let mut slices = 0;
        while !outbox.take().is_empty() {}
        for _ in 0..WRITE_SLICES {
            assert!(pushed(&outbox, 1));
            slices += 2; // the size, and what follows it
        }
        let first = 2 * outbox.take().len();
        assert!((WRITE_SLICES..=WRITE_SLICES + 2).contains(&first), "{first} of {slices} slices");
        assert_eq!(first + 2 * outbox.take().len(), slices);
    }
}
