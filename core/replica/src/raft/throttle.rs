//! Limits the bytes per second that leaders send to *learners*, the replicas that are catching up and do not vote (KIP-73).
//!
//! A leader sends a throttled replica one append request at a time, and the next one when the response arrives. So the leader's
//! broker throttles by holding these responses back until the rate allows more bytes. That needs no memory for records. The
//! replica's requests for parts of a snapshot wait in the same way. Each receiving broker has one queue of waiting messages, and
//! the queues take turns.
//!
//! The leader sends a throttled replica only a few records per request. A large write would occupy the disk of the replica's
//! broker, and delay the producers there. The leader sends larger requests only if slow round trips would otherwise keep it below
//! the allowed rate.
//!
//! Invariant: to slow a replica down, the leader's broker delays that replica's responses or snapshot requests, at most one at a
//! time. A replica is in the throttle's queue for its broker exactly while one of its messages is delayed.

use super::copy_message::{CopyMessage, SnapshotName};
use crate::ids::{BrokerId, LogId};
use crate::sorted::SortedMap;
use crate::time::Instant;
use raft::eraftpb::{Message, MessageType};
use std::collections::VecDeque;

/// Microseconds of an unused rate that a leader may make up for.
const CREDIT_US: u64 = 200_000;
/// Microseconds between two rounds of releases. The leader reads the records first, so it counts their bytes a little later.
const GAP_US: u64 = 1_000;

/// Bytes that the leader reads for one append request while it keeps up with the rate.
const PIECE_BYTES_MIN: u64 = 256 * 1024;

/// The limits for one learner, in bytes per second.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Rates {
    /// For all that this broker sends to throttled learners.
    pub leader: Option<u64>,
    /// For all that this broker sends to throttled learners on that broker.
    pub follower: Option<u64>,
}

/// A message of a learner that waits.
#[derive(Debug)]
pub(super) enum Held {
    Answer(Box<Message>),
    Ask(SnapshotName, CopyMessage),
}

impl Held {
    /// Whether the message can make a leader send entries.
    pub(super) fn is_answer(message: &Message) -> bool {
        matches!(message.get_msg_type(), MessageType::MsgAppendResponse | MessageType::MsgHeartbeatResponse)
    }
}

#[derive(Debug, Default)]
struct Queue {
    logs: VecDeque<LogId>,
    /// When the bytes to this broker are paid for.
    paid_at: Instant,
    released_at: Instant,
}

/// The throttled learners of all logs that a broker leads.
#[derive(Debug, Default)]
pub(crate) struct Throttle {
    pub(super) rates: SortedMap<(LogId, BrokerId), Rates>,
    held: SortedMap<(LogId, BrokerId), Held>,
    queues: SortedMap<BrokerId, Queue>,
    /// When the bytes to all brokers are paid for.
    paid_at: Instant,
    rests_until: Instant,
}

impl Throttle {
    /// Replaces all rates, and returns the old ones.
    pub(super) fn set(&mut self, rates: SortedMap<(LogId, BrokerId), Rates>) -> SortedMap<(LogId, BrokerId), Rates> {
        // A debt from a very low rate must not outlast that rate.
        let is_raised = |(key, new): (_, &Rates)| {
            let is_doubled = |old: Option<u64>, new: Option<u64>| old.is_some_and(|old| new.is_none_or(|new| new / 2 > old));
            self.rates.get(key).is_some_and(|old| is_doubled(old.leader, new.leader) || is_doubled(old.follower, new.follower))
        };
        if rates.is_empty() || rates.iter().any(is_raised) {
            self.paid_at = Instant(0);
            self.queues.retain(|_, queue| !queue.logs.is_empty());
            self.queues.values_mut().for_each(|queue| queue.paid_at = Instant(0));
        }
        core::mem::replace(&mut self.rates, rates)
    }

    /// Holds a message. It replaces an earlier one, unless it only answers a heartbeat.
    pub(super) fn hold(&mut self, log_id: LogId, from: BrokerId, message: Held) {
        let is_heartbeat = matches!(&message, Held::Answer(answer) if answer.get_msg_type() == MessageType::MsgHeartbeatResponse);
        if is_heartbeat && self.held.contains_key(&(log_id, from)) {
            return;
        }
        if self.held.insert((log_id, from), message).is_none() {
            self.queues.entry(from).or_default().logs.push_back(log_id);
        }
    }

    /// Drops the held message of a learner that has lost its disk.
    pub(super) fn forget(&mut self, log_id: LogId, from: BrokerId) {
        if self.held.remove(&(log_id, from)).is_some() {
            self.queues.entry(from).or_default().logs.retain(|other| *other != log_id);
        }
    }

    /// Counts the entries of a message that leaves.
    pub(super) fn count_append(&mut self, now: Instant, log_id: LogId, message: &Message) {
        if !self.rates.is_empty()
            && let Some(to) = BrokerId::from_peer(message.to)
        {
            self.count(now, log_id, to, message.entries.iter().map(|entry| entry.data.len() as u64).sum());
        }
    }

    fn count(&mut self, now: Instant, log_id: LogId, to: BrokerId, bytes: u64) {
        let Some(rates) = self.rates.get(&(log_id, to)) else { return };
        let queue = self.queues.entry(to).or_default();
        for (rate, paid_at) in [(rates.leader, &mut self.paid_at), (rates.follower, &mut queue.paid_at)] {
            if let Some(rate) = rate {
                paid_at.0 = paid_at.0.max(now.0.saturating_sub(CREDIT_US)).saturating_add(bytes * 1_000_000 / rate.max(1));
            }
        }
    }

    /// How many bytes to send to a replica next: a quarter of what its rates allow at once. `None` if it is not throttled.
    pub(super) fn piece_bytes(&self, now: Instant, log_id: LogId, to: BrokerId) -> Option<u64> {
        let rates = self.rates.get(&(log_id, to))?;
        let paid = [(rates.leader, self.paid_at), (rates.follower, self.queues.get(&to).map_or(now, |queue| queue.paid_at))];
        let credit = |(rate, paid_at): (Option<u64>, Instant)| {
            Some(rate?.saturating_mul(now.0.saturating_sub(paid_at.0).min(CREDIT_US)) / 1_000_000)
        };
        paid.into_iter().filter_map(credit).min().map(|bytes| (bytes / 4).max(PIECE_BYTES_MIN))
    }

    /// The broker whose turn is next, and when.
    fn next(&self) -> Option<(Instant, BrokerId)> {
        let turns = self.queues.iter().filter_map(|(broker, queue)| {
            let rates = self.rates.get(&(*queue.logs.front()?, *broker)).copied().unwrap_or_default();
            let paid_at = rates.leader.map(|_| self.paid_at).max(rates.follower.map(|_| queue.paid_at));
            Some((paid_at.unwrap_or_default().max(self.rests_until), queue.released_at, *broker))
        });
        turns.min().map(|(at, _, broker)| (at, broker))
    }

    pub(super) fn next_deadline(&self) -> Option<Instant> {
        if self.held.is_empty() { None } else { self.next().map(|(at, _)| at) }
    }

    /// Ends a round of releases.
    pub(super) fn rest(&mut self, now: Instant) {
        self.rests_until = Instant(now.0 + GAP_US);
    }

    /// Takes out the message whose turn has come.
    pub(super) fn release(&mut self, now: Instant) -> Option<(LogId, BrokerId, Held)> {
        let (_, from) = self.next().filter(|(at, _)| *at <= now)?;
        let queue = self.queues.get_mut(&from)?;
        let log_id = queue.logs.pop_front()?;
        queue.released_at = now;
        let mut message = self.held.remove(&(log_id, from))?;
        if let Held::Ask(_, CopyMessage::Ask { length, .. }) = &mut message {
            // A part takes a tenth of a second at most, so that the snapshot's lease does not end between two of them.
            let rate = self.rates.get(&(log_id, from)).and_then(|rates| rates.leader.into_iter().chain(rates.follower).min());
            let bytes = rate.zip(self.piece_bytes(now, log_id, from)).map(|(rate, piece)| piece.min(rate / 10 + 1));
            *length = bytes.and_then(|bytes| u32::try_from(bytes).ok()).unwrap_or(u32::MAX).min(*length);
            self.count(now, log_id, from, u64::from(*length));
        }
        Some((log_id, from, message))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sends to one replica for ten seconds at a throttle of 100 MB/s. Returns the last piece, and the megabytes.
    fn send(round_trip_us: u64) -> (u64, u64) {
        let (log_id, to, mut throttle) = (LogId(7), BrokerId(2), Throttle::default());
        throttle.set(SortedMap::from([((log_id, to), Rates { leader: Some(100_000_000), follower: None })]));
        let (mut now, mut piece, mut sent) = (Instant(1_000_000), 0, 0);
        while now < Instant(11_000_000) {
            piece = throttle.piece_bytes(now, log_id, to).expect("it is throttled");
            throttle.count(now, log_id, to, piece);
            sent += piece;
            now = Instant(now.0 + round_trip_us).max(throttle.paid_at);
        }
        (piece, sent / 1_000_000)
    }

    #[test]
    fn pieces_stay_small_unless_slow_round_trips_would_miss_the_rate() {
        let ((fast_piece, fast), (slow_piece, slow)) = (send(1_000), send(9_000));
        assert_eq!((fast_piece, slow_piece / 1_000), (PIECE_BYTES_MIN, 900));
        assert!([fast, slow].iter().all(|megabytes| (1_000..=1_025).contains(megabytes)), "{fast} and {slow} MB");
    }
}
