//! The simulator's queue of future events. Events run in the order of their time, and then of their creation.

use crate::madsim_host::PipeId;
use crate::store::Fate;
use bytes::Bytes;
use ottla_core::ids::{ConnectionId, DiskId};
use ottla_core::log::{Compaction, TimeSearch};
use ottla_core::output::Output;
use ottla_core::remote::{StoreDone, StoreOp};
use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// An event.
#[derive(Debug)]
pub(super) enum Event {
    Round { node: usize, life: u64 },
    ShardRound { node: usize, life: u64, shard: usize },
    FromShard { node: usize, life: u64, results: Box<ottla_core::broker::FromShard> },
    Timer { node: usize, life: u64, number: u64 },
    Disk { node: usize, life: u64, id: DiskId, is_written: bool },
    Searched { node: usize, life: u64, token: u64, search: TimeSearch },
    Computed { node: usize, life: u64, compaction: Box<Compaction> },
    Peer { from: usize, to: usize, life: u64, frame: Bytes },
    StoreEffect { node: usize, life: u64, work: Box<(StoreOp, Fate)> },
    StoreAnswer { node: usize, life: u64, done: Box<StoreDone> },
    Retransmit { pipe: PipeId },
    ShellEnded { node: usize, life: u64, last: Box<Output> },
    Desync { from: usize, to: usize },
    Session { node: usize, peer: usize },
    ToBroker { connection: ConnectionId, bytes: Bytes },
    ToClient { connection: ConnectionId, bytes: Bytes },
    CloseBroker { connection: ConnectionId },
    CloseClient { connection: ConnectionId },
    Restart { node: usize, life: u64 },
    PowerCut { node: usize, down_us: u64 },
    DamageCheck,
    Decay { ppm: u64, pick: u64 },
    FolderBack { node: usize },
    Room { node: usize },
    StopCheck { node: usize, life: u64, asked_at: u64 },
    Wake { token: u64 },
    // Only in a recorded run: an event with the number of its cause in the journal.
    Caused { cause: usize, event: Box<Event> },
}

/// Bits of a key for the slot, and for the number of an event. The time has the remaining 64.
const SLOT_BITS: u32 = 24;
const NUMBER_BITS: u32 = 40;

/// All future events, by time and number. The heap moves only their keys; the events stay in slots.
#[derive(Debug, Default)]
pub(super) struct Agenda {
    /// A key below all in the heap. Many events are due before all others, such as rounds, and never enter the heap.
    first: Option<u128>,
    /// Keys of time, number and slot.
    heap: BinaryHeap<Reverse<u128>>,
    slots: Vec<Option<Event>>,
    free: Vec<usize>,
    number: u64,
}

impl Agenda {
    pub(super) fn push(&mut self, at: u64, event: Event) {
        self.number += 1;
        let slot = self.free.pop().unwrap_or_else(|| {
            self.slots.push(None);
            self.slots.len() - 1
        });
        assert!(slot < 1 << SLOT_BITS && self.number < 1 << NUMBER_BITS, "a run ends long before so many events");
        self.slots[slot] = Some(event);
        let key = (u128::from(at) << (NUMBER_BITS + SLOT_BITS)) | (u128::from(self.number) << SLOT_BITS) | slot as u128;
        let later = if self.next_key().is_none_or(|next| key < next) { self.first.replace(key) } else { Some(key) };
        if let Some(later) = later {
            self.heap.push(Reverse(later));
        }
    }

    /// Takes the next event with its time.
    pub(super) fn pop(&mut self) -> Option<(u64, Event)> {
        let key = self.first.take().or_else(|| self.heap.pop().map(|Reverse(key)| key))?;
        let slot = usize::try_from(key % (1 << SLOT_BITS)).expect("an index");
        self.free.push(slot);
        self.slots[slot].take().map(|event| (time_of(key), event))
    }

    /// The time of the next event.
    pub(super) fn next_at(&self) -> Option<u64> {
        self.next_key().map(time_of)
    }

    fn next_key(&self) -> Option<u128> {
        self.first.or_else(|| self.heap.peek().map(|Reverse(key)| *key))
    }
}

fn time_of(key: u128) -> u64 {
    u64::try_from(key >> (NUMBER_BITS + SLOT_BITS)).expect("64 bits are left")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_come_in_order_of_time_and_then_of_scheduling() {
        let mut agenda = Agenda::default();
        for round in 0..3 {
            for (at, token) in [(5, 1), (3, 2), (5, 3), (4, 4)] {
                agenda.push(at, Event::Wake { token });
            }
            assert_eq!(agenda.next_at(), Some(3), "round {round}");
            let order = std::iter::from_fn(|| agenda.pop()).map(|(at, event)| {
                let Event::Wake { token } = event else { panic!("{event:?}") };
                (at, token)
            });
            assert_eq!(order.collect::<Vec<_>>(), [(3, 2), (4, 4), (5, 1), (5, 3)]);
        }
        assert_eq!(agenda.slots.len(), 4, "slots are used again");
    }
}
