//! Checks the answers that clients got, without any knowledge of brokers.
//!
//! The anomalies have Jepsen's names where they match: `lost-write`, `unseen` (acknowledged, but no read reached it),
//! `duplicate`, `inconsistent-offsets`, `nonmonotonic-poll`, `poll-skip`, `realtime-order` (an acknowledged record comes before
//! every record that was sent later), `ghost-read` (a client read a value that no client sent to this partition).
//!
//! The simulator checks the records that clients read by these rules:
//! - Each record has a unique value, which may be in the log as often as a client sent it.
//! - A value must keep its offset once a client has read it, or has got an acknowledgement with acks=all. With acks=1 it may be
//!   lost. So may any record of a partition whose only replica is on a disk that may be lost (a *frail* partition).
//! - Offsets have no gaps from the log start offset on.
//! - The log start offset moves only by DeleteRecords or retention (else `early-start`), and never back (`start-went-back`).
//! - A recreated topic counts as another topic.
//!
//! The simulator checks each answer to a client at once, so a run stops at the first wrong answer. At the end of a run, the
//! module `witness` gives the same events to the checker that also judges real clients.
//!
//! Source: Jepsen's Kafka workload (`jepsen.tests.kafka`) defines the anomalies that clients may observe, such as lost writes,
//! and when each is allowed.

use super::breach::{Breach, breach};
use super::compacted::Compacted;
use super::once::Once;
use super::witness::Witness;
use crate::batch::{MARKER, RecordRead};
use crate::lives::Lives;
use ottla_core::sorted::{SortedMap, SortedSet};

/// A partition of one life of a topic (see `lives`).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Key {
    /// Number of the life.
    pub(crate) life: usize,
    /// Partition number.
    pub(crate) partition: i32,
}

/// Checks don't know the names of topics. `Shared::with_names` puts them into the text of a failure.
impl std::fmt::Debug for Key {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "<life {}>-{}", self.life, self.partition)
    }
}

#[derive(Debug)]
struct Sent {
    key: Key,
    sends: u64,
    /// The highest offset that was acknowledged before a client first sent this value.
    floor: i64,
    /// The offset in its acknowledgement, with acks=all.
    acked: Option<i64>,
    read_at: SortedSet<i64>,
}

#[derive(Debug, Default)]
struct PartitionHistory {
    by_offset: SortedMap<i64, u64>,
    acked_max: Option<i64>,
    read_end: i64,
    /// Latest offsets from ListOffsets, each with the leader's epoch.
    latest: Vec<(i32, i64)>,
    /// Earliest offsets, in the same form.
    earliest: Vec<(i32, i64)>,
    /// The log start may be anywhere up to here, because a client asked to delete the records before.
    start_max: i64,
    /// The highest log start in an answer.
    start_told: i64,
}

/// The history of all clients of a run.
#[derive(Debug, Default)]
pub(crate) struct History {
    sent: SortedMap<u64, Sent>,
    partitions: SortedMap<Key, PartitionHistory>,
    frail: SortedSet<Key>,
    compacted: Compacted,
    /// Values acknowledged with acks=all.
    pub(crate) acked: u64,
    /// Records read.
    pub(crate) reads: u64,
    /// The values of idempotent producers.
    pub(crate) once: Once,
    /// The same events, for the checker of `ottla-history`.
    pub(crate) witness: Witness,
}

impl History {
    /// A new value: the first one from `least` on that no client has yet.
    pub(crate) fn new_value(&mut self, key: Key, least: u64) -> u64 {
        let taken = (least..).zip(self.sent.range(least..)).take_while(|(value, (sent, _))| value == *sent).last();
        let value = taken.map_or(least, |(value, _)| value + 1);
        self.sent.insert(value, Sent { key, sends: 0, floor: -1, acked: None, read_at: SortedSet::new() });
        value
    }

    /// This partition may lose its records with a disk.
    pub(crate) fn make_frail(&mut self, key: Key) {
        self.frail.insert(key);
    }

    /// This partition is compacted, and these values are tombstones.
    pub(crate) fn compacted(&mut self, key: Key, tombstones: &[u64]) {
        self.compacted.sending(key, tombstones);
    }

    /// This partition is compacted, and only transactional producers write to it.
    pub(crate) fn compacted_transactions(&mut self, key: Key) {
        self.compacted.sending_in_transaction(key);
    }

    /// Tombstones of compacted partitions may go during the run.
    pub(crate) fn tombstones_may_go(&mut self) {
        self.compacted.tombstones_may_go = true;
    }

    /// Whether this partition may lose its records with a disk.
    pub(crate) fn is_frail(&self, key: Key) -> bool {
        self.frail.contains(&key)
    }

    /// Whether a client or retention deleted the first records of this partition.
    pub(crate) fn has_lost_front(&self, key: Key) -> bool {
        self.partitions.get(&key).is_some_and(|partition| partition.start_told > 0)
    }

    /// The highest log start in an answer.
    pub(crate) fn start_told(&self, key: Key) -> i64 {
        self.partitions.get(&key).map_or(0, |partition| partition.start_told)
    }

    /// The values that a producer without idempotence sent again, and that are at several offsets.
    pub(crate) fn repeated(&self, is_transactional: impl Fn(u64) -> bool) -> SortedSet<u64> {
        let has_places = |sent: &Sent| {
            sent.read_at.len() > 1 || sent.read_at.first().is_some_and(|at| sent.acked.is_some_and(|acked| acked != *at))
        };
        let repeated = self.sent.iter().filter(|(_, sent)| sent.sends > 1 && has_places(sent)).map(|(value, _)| *value);
        repeated.filter(|value| !is_transactional(*value) && !self.once.has(*value)).collect()
    }

    /// A client sends a value, maybe once more.
    pub(crate) fn sending(&mut self, value: u64) {
        self.witness.sending(value);
        if let Some(sent) = self.sent.get_mut(&value) {
            if sent.sends == 0 {
                sent.floor = self.partitions.get(&sent.key).and_then(|partition| partition.acked_max).unwrap_or(-1);
            }
            sent.sends += 1;
        }
    }

    /// A broker acknowledged a value with acks=all.
    pub(crate) fn acked(&mut self, value: u64, offset: i64) -> Result<(), Breach> {
        self.acked += 1;
        self.witness.acked(value, offset);
        let Some(sent) = self.sent.get_mut(&value).filter(|sent| !self.frail.contains(&sent.key)) else { return Ok(()) };
        sent.acked = Some(offset);
        let (key, floor) = (sent.key, sent.floor);
        self.bind(key, offset, value, "acknowledged")?;
        let partition = self.partitions.entry(key).or_default();
        partition.acked_max = Some(partition.acked_max.map_or(offset, |max| max.max(offset)));
        if offset <= floor {
            return out_of_time(key, value, offset, floor);
        }
        Ok(())
    }

    /// A consumer at `position` got these records.
    pub(crate) fn read(&mut self, who: usize, key: Key, position: i64, records: &[RecordRead]) -> Result<i64, Breach> {
        let mut next = position;
        let mut is_first = true;
        for record in records {
            // A broker returns the whole batch around the position, as in Kafka. Clients skip the records before it.
            if record.offset < position && is_first {
                continue;
            }
            if record.offset < next {
                return breach(
                    "nonmonotonic-poll",
                    format!("A consumer never goes back, but client {who} at {next} of {key:?} got offset {}.", record.offset),
                );
            }
            if record.offset > next && !self.compacted.has(key) {
                return breach(
                    "poll-skip",
                    format!("A consumer skips no record, but client {who} at {next} of {key:?} got offset {}.", record.offset),
                );
            }
            is_first = false;
            next = record.offset + 1;
            self.reads += 1;
            let is_frail = self.frail.contains(&key);
            if !is_frail {
                self.bind(key, record.offset, record.value, "read")?;
            }
            if record.value == MARKER {
                continue;
            }
            let Some(sent) = self.sent.get_mut(&record.value) else {
                return breach(
                    "ghost-read",
                    format!(
                        "Consumers get only values that a client sent, but client {who} got {} at offset {} of {key:?}.",
                        record.value, record.offset
                    ),
                );
            };
            if sent.key != key || sent.sends == 0 {
                return breach(
                    "ghost-read",
                    format!(
                        "A record stays in its partition, but value {} of {:?} (sent {} times) is at offset {} of {key:?}.",
                        record.value, sent.key, sent.sends, record.offset
                    ),
                );
            }
            if is_frail {
                continue;
            }
            if record.offset <= sent.floor {
                return out_of_time(key, record.value, record.offset, sent.floor);
            }
            sent.read_at.insert(record.offset);
            let places = u64::try_from(sent.read_at.len()).expect("small");
            if places > sent.sends {
                return breach(
                    "duplicate",
                    format!(
                        "A record is in the log at most as often as a client sent it, but value {} of {key:?} was sent {} times and is at offsets {:?}.",
                        record.value, sent.sends, sent.read_at
                    ),
                );
            }
        }
        let partition = self.partitions.entry(key).or_default();
        partition.read_end = partition.read_end.max(next);
        Ok(next)
    }

    /// Number of latest offsets so far. Pass it to [`History::latest`] with the answer to a request that starts now.
    pub(crate) fn latest_told(&self, key: Key) -> usize {
        self.partitions.get(&key).map_or(0, |p| p.latest.len())
    }

    /// The leader of `epoch` answered ListOffsets with the latest offset. It must not be smaller than an answer of the same or an
    /// earlier leader from before the request (the first `before` ones): consumers would go back (KIP-207).
    pub(crate) fn latest(&mut self, key: Key, epoch: i32, offset: i64, before: usize) -> Result<(), Breach> {
        let told = &mut self.partitions.entry(key).or_default().latest;
        if let Some((other, beyond)) = told[..before].iter().find(|(e, o)| *e <= epoch && *o > offset) {
            return breach(
                "offset-went-back",
                format!(
                    "The latest offset never goes back from one leader to the next, but that of {key:?} was {beyond} in epoch {other} and then \
                     {offset} in epoch {epoch}."
                ),
            );
        }
        told.push((epoch, offset));
        Ok(())
    }

    /// A client asks to delete all records before `offset`. For retention, `offset` is `i64::MAX`: it may delete everything at
    /// any time.
    pub(crate) fn deleting(&mut self, key: Key, offset: i64) {
        let partition = self.partitions.entry(key).or_default();
        partition.start_max = partition.start_max.max(offset);
    }

    /// Number of earliest offsets so far. Pass it to [`History::earliest`] with the answer to a request that starts now.
    pub(crate) fn earliest_told(&self, key: Key) -> usize {
        self.partitions.get(&key).map_or(0, |p| p.earliest.len())
    }

    /// The leader of `epoch` (-1: unknown) answered with the earliest offset. It must not be smaller than an answer of the same
    /// or an earlier leader from before the request (the first `before` ones): deleted records would be back.
    pub(crate) fn earliest(&mut self, key: Key, epoch: i32, offset: i64, before: usize) -> Result<(), Breach> {
        let partition = self.partitions.entry(key).or_default();
        if offset < 0 || offset > partition.start_max {
            return breach(
                "early-start",
                format!(
                    "A log loses only records that a client asked to delete, but {key:?} starts at {offset}, and clients asked for {} at most.",
                    partition.start_max
                ),
            );
        }
        partition.start_told = partition.start_told.max(offset);
        if epoch < 0 || self.frail.contains(&key) {
            return Ok(());
        }
        if let Some((other, beyond)) = partition.earliest[..before].iter().find(|(e, o)| *e <= epoch && *o > offset) {
            return breach(
                "start-went-back",
                format!(
                    "A log start never goes back, but that of {key:?} was {beyond} in epoch {other} and then {offset} in epoch {epoch}."
                ),
            );
        }
        partition.earliest.push((epoch, offset));
        Ok(())
    }

    fn bind(&mut self, key: Key, offset: i64, value: u64, how: &str) -> Result<(), Breach> {
        let known = *self.partitions.entry(key).or_default().by_offset.entry(offset).or_insert(value);
        if known != value {
            return breach(
                "inconsistent-offsets",
                format!(
                    "An offset has one record, but offset {offset} of {key:?} was {how} as value {value}, and before as value {known}."
                ),
            );
        }
        Ok(())
    }

    /// The offset after the last acknowledged or read record. The final reads must get here.
    pub(crate) fn known_end(&self, key: Key) -> i64 {
        self.partitions.get(&key).map_or(0, |p| p.by_offset.keys().next_back().map_or(0, |last| last + 1))
    }

    /// Checks after the final reads that consumers read every record acknowledged with acks=all at its offset. Ignores deleted
    /// topics.
    pub(crate) fn finish(&self, lives: &Lives) -> Result<(), Breach> {
        for (value, sent) in &self.sent {
            let Some(offset) = sent.acked else { continue };
            if self.partitions.get(&sent.key).is_some_and(|partition| offset < partition.start_told) {
                continue;
            }
            if sent.read_at.contains(&offset) || lives.is_gone(sent.key.life) {
                continue;
            }
            let others = self.sent.iter().filter(|(_, other)| other.key == sent.key && other.sends > 0);
            let others = others.map(|(other, sent)| (*other, sent.acked.into_iter().chain(sent.read_at.iter().copied()).max()));
            if self.compacted.may_lack(sent.key, (*value, offset), others) {
                continue;
            }
            let read_end = self.partitions.get(&sent.key).map_or(0, |partition| partition.read_end);
            if sent.read_at.is_empty() && offset >= read_end {
                return breach(
                    "unseen",
                    format!(
                        "Consumers read every record acknowledged with acks=all, but none read value {value}, acknowledged at offset {offset} of {:?}; \
                         reads ended at {read_end}.",
                        sent.key
                    ),
                );
            }
            {
                return breach(
                    "lost-write",
                    format!(
                        "A record acknowledged with acks=all is never lost, but the final reads did not find value {value}, acknowledged at offset \
                         {offset} of {:?} (they found it at {:?}).",
                        sent.key, sent.read_at
                    ),
                );
            }
        }
        let has_lost_front = |value: u64| {
            let partition = self.sent.get(&value).and_then(|sent| self.partitions.get(&sent.key));
            partition.is_some_and(|partition| partition.start_told > 0)
        };
        self.once.finish(|value| self.sent.get(&value).map(|sent| &sent.read_at), has_lost_front)
    }
}

fn out_of_time<T>(key: Key, value: u64, offset: i64, floor: i64) -> Result<T, Breach> {
    breach(
        "realtime-order",
        format!(
            "A record comes after all records that were acknowledged before it was sent, but value {value} is at offset {offset} of {key:?}, \
             and offset {floor} was acknowledged before."
        ),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: Key = Key { life: 0, partition: 0 };

    fn lives() -> Lives {
        let mut lives = Lives::default();
        lives.seen(0, ottla_core::ids::TopicId(7)).expect("the first");
        lives
    }

    fn history(values: usize) -> (History, Vec<u64>) {
        let mut history = History::default();
        let values = (0..values)
            .map(|_| {
                let value = history.new_value(KEY, 1);
                history.sending(value);
                value
            })
            .collect();
        (history, values)
    }

    fn at(offset: i64, value: u64) -> RecordRead {
        RecordRead { offset, epoch: 0, value }
    }

    fn check_of<T>(result: Result<T, Breach>) -> &'static str {
        result.map_or_else(|b| b.check, |_| "none")
    }

    #[test]
    fn a_correct_history_passes() {
        let (mut history, v) = history(2);
        history.acked(v[0], 0).expect("true");
        assert_eq!(history.read(0, KEY, 0, &[at(0, v[0]), at(1, v[1])]), Ok(2));
        assert_eq!(history.finish(&lives()), Ok(()));
    }

    #[test]
    fn each_anomaly_is_found_and_named() {
        let (mut h, v) = history(2);
        h.acked(v[0], 0).expect("true");
        assert_eq!(check_of(h.read(0, KEY, 0, &[at(0, v[1])])), "inconsistent-offsets");

        let (mut h, v) = history(1);
        assert_eq!(check_of(h.read(0, KEY, 0, &[at(0, v[0]), at(1, v[0])])), "duplicate");

        let (mut h, v) = history(2);
        assert_eq!(check_of(h.read(0, KEY, 0, &[at(1, v[0])])), "poll-skip");

        let (mut h, v) = history(2);
        assert_eq!(check_of(h.read(0, KEY, 0, &[at(0, v[0]), at(0, v[0])])), "nonmonotonic-poll");

        let (mut h, _) = history(1);
        assert_eq!(check_of(h.read(0, KEY, 0, &[at(0, 999)])), "ghost-read");

        let (mut h, _) = history(1);
        h.latest(KEY, 3, 7, 0).expect("the first");
        h.latest(KEY, 2, 5, 1).expect("an earlier leader may be late");
        h.latest(KEY, 4, 6, 0).expect("it was asked before");
        assert_eq!(check_of(h.latest(KEY, 4, 6, 3)), "offset-went-back");

        let (mut h, v) = history(2);
        h.acked(v[0], 0).expect("true");
        assert_eq!(check_of(h.earliest(KEY, 3, 1, 0)), "early-start");
        h.deleting(KEY, 1);
        h.earliest(KEY, 3, 1, 0).expect("as asked");
        h.earliest(KEY, 2, 0, 1).expect("an earlier leader may be late");
        assert_eq!(check_of(h.earliest(KEY, 4, 0, 1)), "start-went-back");
        assert_eq!(h.finish(&lives()), Ok(()), "consumers need not read deleted records");
        h.acked(v[1], 1).expect("true");
        h.partitions.entry(KEY).or_default().read_end = 2;
        assert_eq!(check_of(h.finish(&lives())), "lost-write", "consumers read later offsets");

        let (mut h, v) = history(1);
        h.acked(v[0], 5).expect("true");
        let later = h.new_value(KEY, 1);
        h.sending(later);
        assert_eq!(check_of(h.acked(later, 4)), "realtime-order");
        h.read(0, KEY, 5, &[at(5, v[0])]).expect("as acknowledged");
        let unacked = h.new_value(KEY, 1);
        h.sending(unacked);
        assert_eq!(check_of(h.read(0, KEY, 3, &[at(3, unacked)])), "realtime-order");

        let (mut h, v) = history(2);
        h.acked(v[0], 0).expect("true");
        assert_eq!(check_of(h.finish(&lives())), "unseen");
        assert_eq!(h.read(0, KEY, 0, &[at(0, v[0])]), Ok(1));
        h.acked(v[1], 1).expect("true");
        assert_eq!(check_of(h.finish(&lives())), "unseen", "reads ended before it");
    }

    #[test]
    fn a_frail_partition_may_only_lose_records() {
        let (mut h, v) = history(2);
        h.make_frail(KEY);
        h.acked(v[0], 0).expect("true");
        assert_eq!(h.read(0, KEY, 0, &[at(0, v[1])]), Ok(1), "the log started again at 0");
        assert_eq!((h.known_end(KEY), h.finish(&lives())), (0, Ok(())));
        assert_eq!(check_of(h.read(0, KEY, 1, &[at(1, 999)])), "ghost-read");
    }

    #[test]
    fn a_value_sent_twice_may_be_in_the_log_twice() {
        let (mut h, v) = history(1);
        h.sending(v[0]);
        assert_eq!(h.read(0, KEY, 0, &[at(0, v[0]), at(1, v[0])]), Ok(2));
    }
}
