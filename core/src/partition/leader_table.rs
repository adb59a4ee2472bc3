//! Each broker keeps a table with the leader of every partition, to answer Metadata requests. This file also defines the message
//! with which leaders update the tables of other brokers.
//!
//! Every broker answers Metadata for all partitions, also for those without a replica on it. So each leader tells all brokers
//! which partitions it leads. It sends the changes every [`SPREAD_MS`], and the whole list every [`REPEAT_MS`] and when a broker
//! connects, because a message may get lost. The table does not know topics, endpoints or replica sets; those come from the
//! controller.
//!
//! Invariant: a partition's Raft term (its leader epoch) never goes back in this table. A term has at most one leader (Raft
//! section 5.2). So a message with a higher term wins, and within a term, the leader's latest message wins.
//!
//! A leader's message has one entry for each partition, back to back. All numbers are little-endian:
//! ```text
//! 0        8       16      20          22
//! +--------+-------+-------+-----------+----------------+
//! | log  | term  | leader| n in sync | n broker ids   |
//! | u64    | u64   | i32   | u16       | i32 each       |
//! +--------+-------+-------+-----------+----------------+
//! ```
//! In a leader's message, the field `leader` is -1 if the partition has no leader. The table of leaders has the role of
//! `LeaderAndIsr` in Kafka's metadata. The broker also uses it to name the current leader in Produce and Fetch responses
//! (KIP-951).

use crate::ids::{BrokerId, LeaderEpoch, LogId, Term};
use crate::sorted::{SortedMap, SortedSet};
use crate::time::Instant;
use bytes::{Buf, BufMut, Bytes, BytesMut};

/// Milliseconds between two deltas of a leader; also the age a leader hint may reach.
pub const SPREAD_MS: u64 = 100;

/// Milliseconds after which a leader repeats what the other brokers should know.
pub const REPEAT_MS: u64 = 10_000;

/// The leadership of one log.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Leadership {
    /// The highest term that this broker knows.
    pub term: Term,
    /// Its leader, if there is one.
    pub leader: Option<BrokerId>,
    /// In-sync replicas as the leader sees them, ascending; empty if unknown.
    pub in_sync: Vec<BrokerId>,
}

impl Leadership {
    /// The epoch of the term. If there is no leader, clients see [`LeaderTable::epoch`] instead.
    #[must_use]
    pub fn epoch(&self) -> LeaderEpoch {
        self.term.leader_epoch()
    }
}

/// Leadership of all logs, ordered by log.
#[derive(Clone, Debug, Default)]
pub struct LeaderTable {
    logs: SortedMap<LogId, Leadership>,
    /// Logs led by this broker whose entry changed since the last delta.
    unsaid: SortedSet<LogId>,
    /// The epoch of the last known leader, of logs that have lost it.
    lost: SortedMap<LogId, LeaderEpoch>,
    /// Logs whose leader has not named them since it connected, each with the time by which it must.
    doubted: SortedMap<LogId, Instant>,
}

impl LeaderTable {
    /// What is known of `log_id`.
    #[must_use]
    pub fn get(&self, log_id: LogId) -> Option<&Leadership> {
        self.logs.get(&log_id)
    }

    /// The epoch of the last known leader of `log_id`.
    ///
    /// Never the term of an election that is not decided. Clients ignore leaders below the highest epoch that they have seen, and if
    /// the candidate crashes before other replicas learn its term, the old leader goes on.
    #[must_use]
    pub fn epoch(&self, log_id: LogId) -> LeaderEpoch {
        let led = self.get(log_id).filter(|known| known.leader.is_some()).map(Leadership::epoch);
        led.or_else(|| self.lost.get(&log_id).copied()).unwrap_or(LeaderEpoch::NONE)
    }

    /// Forgets a removed log.
    pub fn remove(&mut self, log_id: LogId) {
        self.logs.remove(&log_id);
        self.unsaid.remove(&log_id);
        self.lost.remove(&log_id);
    }

    /// Takes in what this broker's own replica knows. With [`Tell::Everyone`] the next delta includes the entry; only the leader
    /// does that.
    pub fn observe(&mut self, log_id: LogId, seen: Leadership, tell: Tell) {
        if self.replace(log_id, seen).is_none() {
            return;
        }
        match tell {
            Tell::Everyone => {
                self.unsaid.insert(log_id);
            }
            Tell::Nobody => {
                self.unsaid.remove(&log_id);
            }
        }
    }

    /// Returns the previous entry, or `None` if `seen` is no news.
    fn replace(&mut self, log_id: LogId, seen: Leadership) -> Option<Leadership> {
        let known = self.logs.entry(log_id).or_default();
        if seen.term >= known.term {
            self.doubted.remove(&log_id);
        }
        if seen.term < known.term || *known == seen {
            return None;
        }
        if seen.leader.is_some() {
            self.lost.remove(&log_id);
        } else if known.leader.is_some() {
            self.lost.insert(log_id, known.epoch());
        }
        Some(std::mem::replace(known, seen))
    }

    /// A broker has connected, perhaps with a new process that leads nothing. If a log can't elect a successor, nobody says so.
    pub(crate) fn doubt(&mut self, now: Instant, broker: BrokerId) {
        let led = self.logs.iter().filter(|(_, known)| known.leader == Some(broker));
        self.doubted.extend(led.map(|(log_id, _)| (*log_id, now.plus_ms(2 * REPEAT_MS))));
    }

    /// Forgets the leaderships that a connected broker has not repeated in time.
    pub(crate) fn drop_doubted(&mut self, now: Instant, connected: &SortedSet<BrokerId>) {
        for (log_id, until) in std::mem::take(&mut self.doubted) {
            if now < until {
                self.doubted.insert(log_id, until);
            } else if let Some(known) =
                self.get(log_id).filter(|known| known.leader.is_some_and(|leader| connected.contains(&leader)))
            {
                self.replace(log_id, Leadership { leader: None, ..known.clone() });
            }
        }
    }

    /// Whether a delta is due.
    #[must_use]
    pub fn has_news(&self) -> bool {
        !self.unsaid.is_empty()
    }

    /// The changes since the last call, as a message; `None` without changes.
    pub fn take_delta(&mut self) -> Option<Bytes> {
        let unsaid = std::mem::take(&mut self.unsaid);
        self.encode(unsaid.into_iter())
    }

    /// Everything `leader` (this broker) leads, for a peer that may know nothing; `None` if that is nothing.
    #[must_use]
    pub fn full(&self, leader: BrokerId) -> Option<Bytes> {
        self.encode(self.logs.iter().filter(|(_, l)| l.leader == Some(leader)).map(|(log_id, _)| *log_id))
    }

    fn encode(&self, logs: impl Iterator<Item = LogId>) -> Option<Bytes> {
        let mut out = BytesMut::new();
        for log_id in logs {
            let Some(entry) = self.logs.get(&log_id) else { continue };
            out.put_u64_le(log_id.0);
            out.put_u64_le(entry.term.0);
            out.put_i32_le(entry.leader.map_or(-1, |b| b.0));
            out.put_u16_le(u16::try_from(entry.in_sync.len()).expect("replica sets are far below 65536"));
            for broker in &entry.in_sync {
                out.put_i32_le(broker.0);
            }
        }
        (!out.is_empty()).then(|| out.freeze())
    }

    /// Takes in a message of another broker; returns the logs whose leader or epoch changed. A message that ends in the
    /// middle of an entry (another version's) is used up to there.
    pub fn merge(&mut self, mut message: Bytes) -> Vec<LogId> {
        let mut changed = Vec::new();
        while message.remaining() >= 22 {
            let log_id = LogId(message.get_u64_le());
            let term = Term(message.get_u64_le());
            let leader = message.get_i32_le();
            let count = usize::from(message.get_u16_le());
            if message.remaining() < count * 4 {
                break;
            }
            let in_sync = (0..count).map(|_| BrokerId(message.get_i32_le())).collect();
            let seen = Leadership { term, leader: (leader >= 0).then_some(BrokerId(leader)), in_sync };
            if term > Term::MAX {
                // Clients would keep its epoch for ever.
                continue;
            }
            let leader = seen.leader;
            if self.replace(log_id, seen).is_some_and(|before| (before.term, before.leader) != (term, leader)) {
                // Only a log's leader tells its ISR. An echo could arrive after that leader's next news.
                self.unsaid.remove(&log_id);
                changed.push(log_id);
            }
        }
        changed
    }
}

/// Whether to send an entry to the other brokers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Tell {
    /// Yes: this broker leads.
    Everyone,
    /// No: another broker leads.
    Nobody,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn led(term: u64, leader: i32, in_sync: &[i32]) -> Leadership {
        Leadership { term: Term(term), leader: Some(BrokerId(leader)), in_sync: in_sync.iter().map(|b| BrokerId(*b)).collect() }
    }

    #[test]
    fn a_delta_carries_what_changed_and_a_higher_term_wins() {
        let mut here = LeaderTable::default();
        here.observe(LogId(3), led(2, 1, &[0, 1, 2]), Tell::Everyone);
        here.observe(LogId(4), led(7, 0, &[0]), Tell::Nobody);
        let mut there = LeaderTable::default();
        there.observe(LogId(4), led(5, 2, &[2]), Tell::Nobody);
        let delta = here.take_delta().expect("one log changed");
        assert_eq!(there.merge(delta.clone()), vec![LogId(3)]);
        assert_eq!(there.get(LogId(3)), Some(&led(2, 1, &[0, 1, 2])));
        assert_eq!(there.get(LogId(4)), Some(&led(5, 2, &[2])));
        assert!(here.take_delta().is_none(), "nothing changed since");
        there.observe(LogId(3), led(3, 2, &[2]), Tell::Nobody);
        assert!(there.merge(delta.clone()).is_empty(), "an old term must not win");
        assert!(there.merge(delta.slice(..delta.len() - 1)).is_empty(), "a cut entry is left out");
    }

    #[test]
    fn a_replaced_leader_does_not_repeat_the_news_of_its_successor() {
        let (mut old, mut new) = (LeaderTable::default(), LeaderTable::default());
        old.observe(LogId(3), led(2, 1, &[1, 2]), Tell::Everyone);
        new.observe(LogId(3), led(3, 2, &[1, 2, 3]), Tell::Everyone);
        old.merge(new.take_delta().expect("one log changed"));
        assert_eq!(old.take_delta(), None);
    }

    #[test]
    fn a_term_that_no_election_reaches_is_left_out() {
        let (mut here, mut there) = (LeaderTable::default(), LeaderTable::default());
        here.observe(LogId(3), led(Term::MAX.0 + 1, 1, &[1]), Tell::Everyone);
        assert!(there.merge(here.take_delta().expect("one log changed")).is_empty());
        assert_eq!(there.get(LogId(3)), None);
    }

    #[test]
    fn the_full_table_names_only_what_the_sender_leads() {
        let mut here = LeaderTable::default();
        here.observe(LogId(3), led(2, 1, &[1]), Tell::Everyone);
        here.observe(LogId(4), led(2, 0, &[0]), Tell::Nobody);
        let mut there = LeaderTable::default();
        assert_eq!(there.merge(here.full(BrokerId(1)).expect("it leads one")), vec![LogId(3)]);
        assert!(here.full(BrokerId(2)).is_none());
    }
}
