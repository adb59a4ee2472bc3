//! Serves the records of share groups. Each partition holds its own share partitions (`crate::share`). [`Sharing`] has only what
//! spans partitions: sessions, timers, and questions to other brokers.
//!
//! | file | what |
//! |---|---|
//! | `requests` | takes ShareFetch and ShareAcknowledge, and answers them |
//! | `partitions` | loads, stores and drops share partitions |
//! | `reads` | reads the log, and gives the records to waiting fetches |
//! | `turns` | lets a fetch ask its partitions in a fair order |
//! | `spreading`, `steps` | do that across shards |
//! | `letters` | writes dead letters |
//! | `unpacking` | lets the letters from large batches take turns |
//! | `stalls` | reminds leaders of the letters that wait, and reports why they wait |
//! | `holds` | keeps records in the log until their letters are written |
//! | `calls` | asks the leader of another log, until it answers |
//! | `message` | the bytes of those questions and answers |
//! | `log_ends` | asks leaders where their logs begin and end, for administrators |
//! | `figures` | lag and metrics |
//!
//! Invariant: a client hears of a delivery or an acknowledgement only after the group's coordinator has committed it.

mod calls;
mod figures;
mod holds;
mod letters;
mod log_ends;
mod message;
mod partitions;
mod reads;
mod requests;
mod spreading;
mod stalls;
mod steps;
#[cfg(test)]
mod tests;
mod turns;
mod unpacking;

pub use figures::{ShareGroupMetrics, ShareMetrics};
pub(super) use log_ends::{AwaitedEnds, Reset};
pub(super) use message::receiving_shard;
pub(super) use steps::{ShareOrder, ShareReport};

use super::Broker;
use super::local::Local;
use super::parking::Parking;
use super::work::Work;
use crate::api::share_job::ShareJob;
use crate::coordinator::Timers;
use crate::ids::LogId;
use crate::output::Outputs;
use crate::protocol::Text;
use crate::share::sessions::Sessions;
use crate::share::share_partition::SharePartition;
use crate::share::turns::Turns;
use crate::sorted::{SortedMap, SortedSet};
use crate::time::{Instant, Now};
use std::collections::VecDeque;

/// The state of share groups that belongs to no partition.
#[derive(Debug, Default)]
pub(super) struct Sharing {
    sessions: Sessions,
    turns: Turns,
    spreading: spreading::Spreading,
    reported: steps::Reported,
    /// The fetches that wait for a share partition in its turn.
    awaited_turns: SortedSet<(Key, u64)>,
    calls: calls::Calls,
    stalls: stalls::Stalls,
    holds: holds::Holds,
    unpacking: unpacking::Unpacking,
    /// Reads and searches under way, each with the life of its share partition.
    reads: SortedMap<u64, (Key, u64, reads::Read)>,
    /// Look-ups of start offsets that wait for tiered storage.
    lookups: SortedMap<Key, crate::api::list_offsets::ListOffsetsJob>,
    /// The share partitions that keep batches in memory, the oldest read first.
    readers: VecDeque<Key>,
    timers: Timers<Timer>,
    /// Share partitions that may have work.
    woken: SortedSet<Key>,
    /// Requests that may be complete.
    advanced: SortedSet<u64>,
    /// The number of share partitions.
    loaded: usize,
    /// The number given last, to a read, a share partition or another broker's question.
    number: u64,
    totals: ShareMetrics,
}

/// Names a share partition.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct Key {
    log_id: LogId,
    group: Text,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Timer {
    Request(u64),
    Partition(Key),
    Call(u64),
    /// A fetch stops waiting for partitions in their turns.
    Turns(u64),
    Reminders,
    Deletions,
    Spread(u64),
}

impl Sharing {
    pub(super) fn next_deadline(&self) -> Option<Instant> {
        self.timers.next_deadline()
    }

    pub(super) fn has_work(&self) -> bool {
        !self.woken.is_empty() || !self.advanced.is_empty() || !self.calls.inbox.is_empty()
    }

    /// The round will look at this share partition.
    pub(super) fn wake(&mut self, log_id: LogId, group: &Text) {
        self.woken.insert(Key::new(log_id, group));
    }

    fn next_number(&mut self) -> u64 {
        self.number += 1;
        self.number
    }
}

impl Key {
    fn new(log_id: LogId, group: &Text) -> Key {
        Key { log_id, group: group.clone() }
    }
}

impl Local {
    fn share(&self, key: &Key) -> Option<&SharePartition> {
        self.partitions.get(key.log_id)?.shares.get(&key.group).map(Box::as_ref)
    }

    fn share_mut(&mut self, key: &Key) -> Option<&mut SharePartition> {
        self.partitions.get_mut(key.log_id)?.shares.get_mut(&key.group).map(Box::as_mut)
    }
}

impl Parking<Work> {
    fn share_job(&mut self, number: u64) -> Option<&mut ShareJob> {
        if let Work::Share(job) = &mut self.get_mut(number)?.work { Some(job) } else { None }
    }
}

impl Broker {
    /// One pass over the messages, share partitions and requests that have work.
    pub(super) fn run_sharing(&mut self, now: Now, out: &mut Outputs) {
        while let Some((from, message)) = self.sharing.calls.inbox.pop_front() {
            self.take_share_message(now, from, message, out);
        }
        for key in core::mem::take(&mut self.sharing.woken) {
            self.look_at_share(now, &key, out);
            if !self.place().is_alone() {
                self.report_offer(key);
            }
        }
        for number in core::mem::take(&mut self.sharing.advanced) {
            self.look_at_share_request(now, number, out);
        }
    }

    pub(super) fn run_share_timers(&mut self, now: Now, out: &mut Outputs) {
        while let Some(timer) = self.sharing.timers.pop_due(now.monotonic) {
            match timer {
                Timer::Request(number) => self.share_request_timed_out(now, number, out),
                Timer::Partition(key) => self.share_timer(now, key),
                Timer::Call(number) => self.send_call(now, number),
                Timer::Turns(number) => _ = self.sharing.advanced.insert(number),
                Timer::Spread(number) => self.look_at_spread(now, number, out),
                Timer::Reminders => self.remind_leaders(now),
                Timer::Deletions => self.go_on_deleting(now, out),
            }
        }
    }
}
