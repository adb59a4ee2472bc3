//! Tracks appended batches, in log order, while a request or coordinator waits for their acknowledgement.
//!
//! A request or coordinator waits until the leader has written its batch (acks=1), or until the batch is committed and enough
//! replicas hold it (acks=all). It stops waiting when too few replicas are in sync, when this broker stops leading, or when the
//! log is truncated below the batch. This queue knows nothing of connections or wire formats.
//!
//! If an idempotent producer sends a batch again, the duplicate waits for the acknowledgement of the original batch.
//!
//! Invariants: batches wait for their acknowledgement in queues, in the order of the log. Only a producer's retry (a duplicate)
//! has the same log position as another batch. Each waiting request leaves its queue exactly once. Kafka's `DelayedProduce` needs
//! watch lists to find the requests that are complete. Here they complete in the order of the log, so a queue is enough.

use super::Asker;
use crate::ids::{Index, Offset, Term};
use std::collections::VecDeque;

/// A batch in the log, and who waits for it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Appended {
    /// Who waits.
    pub asker: Asker,
    /// Raft index of the entry.
    pub index: Index,
    /// Term of the leadership that appended it.
    pub term: Term,
    /// Kafka offset of the first record.
    pub base_offset: Offset,
    /// The timestamp of a batch that an idempotent producer sent before; `None` for a new one.
    pub repeated_ms: Option<i64>,
}

/// The waiting askers of one partition.
#[derive(Debug, Default)]
pub struct AckQueue {
    written: VecDeque<Appended>,
    committed: VecDeque<Appended>,
    /// The last batch whose asker did not wait for the commit.
    last_early: (Term, Offset),
}

impl AckQueue {
    /// Whether a batch with acks=1 waits.
    pub(crate) fn awaits_write(&self) -> bool {
        !self.written.is_empty()
    }

    /// The asker waits until this broker reports the batch as written to its page cache.
    pub fn wait_written(&mut self, appended: Appended) {
        push(&mut self.written, appended);
    }

    /// The asker waits for the commit.
    pub fn wait_committed(&mut self, appended: Appended) {
        push(&mut self.committed, appended);
    }

    /// As [`AckQueue::wait_written`], for a repeated batch. It may be written already, so call [`AckQueue::release_written`]
    /// next.
    pub fn wait_written_again(&mut self, appended: Appended) {
        push_repeated(&mut self.written, appended);
    }

    /// As [`AckQueue::wait_committed`], for a repeated batch. It may be committed already, so call
    /// [`AckQueue::release_committed`] next.
    pub fn wait_committed_again(&mut self, appended: Appended) {
        push_repeated(&mut self.committed, appended);
    }

    /// Entries up to `index` are in the page cache.
    pub fn release_written(&mut self, index: Index, released: &mut Vec<Appended>) {
        while let Some(appended) = self.written.pop_front_if(|appended| appended.index <= index) {
            self.note_early(&appended);
            released.push(appended);
        }
    }

    /// The asker of this batch does not wait for the commit.
    pub(crate) fn note_early(&mut self, appended: &Appended) {
        self.last_early = self.last_early.max((appended.term, appended.base_offset));
    }

    /// Term and base offset of the last such batch.
    pub(crate) fn last_early(&self) -> (Term, Offset) {
        self.last_early
    }

    /// Entries up to `index` are committed and held by as many replicas as the topic demands.
    pub fn release_committed(&mut self, index: Index, released: &mut Vec<Appended>) {
        // A commit proves a quorum wrote it; whether this broker's own page-cache completion was reported does not matter.
        release(&mut self.written, index, released);
        release(&mut self.committed, index, released);
    }

    /// Takes out the batches up to `index` that are committed while fewer replicas are in sync than the topic demands, in log
    /// order.
    pub fn give_up_committed(&mut self, index: Index) -> Vec<Appended> {
        let mut given_up = Vec::new();
        release(&mut self.committed, index, &mut given_up);
        given_up
    }

    /// Index of the first batch that waits for a commit.
    #[must_use]
    pub fn first_uncommitted(&self) -> Option<Index> {
        self.committed.front().map(|a| a.index)
    }

    /// Index of the first batch after `index` that waits for a commit.
    #[must_use]
    pub fn next_uncommitted(&self, index: Index) -> Option<Index> {
        self.committed.get(self.committed.partition_point(|a| a.index <= index)).map(|a| a.index)
    }

    /// Takes out the batches that were appended before `term`, in log order.
    pub fn lose_before(&mut self, term: Term) -> Vec<Appended> {
        let mut lost = Vec::new();
        for queue in [&mut self.written, &mut self.committed] {
            let keep = queue.partition_point(|a| a.term < term);
            lost.extend(queue.drain(..keep));
        }
        lost.sort_by_key(|a| a.index);
        lost
    }

    /// The log was truncated at `index`: takes out the batches from there on, in log order.
    pub fn lose_from(&mut self, index: Index) -> Vec<Appended> {
        let mut lost = Vec::new();
        for queue in [&mut self.written, &mut self.committed] {
            let keep = queue.partition_point(|a| a.index < index);
            lost.extend(queue.drain(keep..));
        }
        lost.sort_by_key(|a| a.index);
        lost
    }

    /// Number of batches whose askers wait.
    #[must_use]
    pub fn len(&self) -> usize {
        self.written.len() + self.committed.len()
    }

    /// Frees spare memory.
    pub(super) fn rest(&mut self) {
        self.written.shrink_to_fit();
        self.committed.shrink_to_fit();
    }

    /// Whether nobody waits.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// All batches whose askers wait: first those that wait for a write, then those that wait for a commit, each in log order.
    pub fn iter(&self) -> impl Iterator<Item = &Appended> {
        self.written.iter().chain(&self.committed)
    }

    /// Indexes ascend. Called by the invariants.
    ///
    /// # Panics
    /// When they do not.
    pub fn check_order(&self) {
        for queue in [&self.written, &self.committed] {
            let mut last = Index(0);
            for appended in queue {
                assert!(last <= appended.index, "batches with askers are out of order: one at {last} before {appended:?}");
                last = appended.index;
            }
        }
    }
}

fn push(queue: &mut VecDeque<Appended>, appended: Appended) {
    if let Some(last) = queue.back() {
        assert!(last.index < appended.index, "a batch at {:?} came after one at {:?}", appended.index, last.index);
    }
    queue.push_back(appended);
}

fn push_repeated(queue: &mut VecDeque<Appended>, appended: Appended) {
    queue.insert(queue.partition_point(|a| a.index <= appended.index), appended);
}

fn release(queue: &mut VecDeque<Appended>, index: Index, released: &mut Vec<Appended>) {
    while queue.front().is_some_and(|a| a.index <= index) {
        released.extend(queue.pop_front());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(index: u64) -> Appended {
        Appended {
            asker: Asker::Request { number: index, part: 0 },
            index: Index(index),
            term: Term(2),
            base_offset: Offset(0),
            repeated_ms: None,
        }
    }

    #[test]
    fn askers_leave_in_log_order_and_once() {
        let mut acks = AckQueue::default();
        acks.wait_written(at(2));
        acks.wait_committed(at(3));
        acks.wait_written(at(4));
        let mut out = Vec::new();
        acks.release_written(Index(4), &mut out);
        assert_eq!(out, vec![at(2), at(4)]);
        assert_eq!(acks.first_uncommitted(), Some(Index(3)));
        out.clear();
        acks.release_committed(Index(9), &mut out);
        assert_eq!(out, vec![at(3)]);
        assert!(acks.is_empty());
    }

    #[test]
    fn only_askers_for_all_replicas_are_given_up() {
        let mut acks = AckQueue::default();
        acks.wait_written(at(2));
        acks.wait_committed(at(3));
        acks.wait_committed(at(5));
        assert_eq!(acks.give_up_committed(Index(4)), vec![at(3)]);
        assert_eq!(acks.iter().copied().collect::<Vec<_>>(), vec![at(2), at(5)]);
    }

    #[test]
    fn a_repeated_batch_leaves_with_the_one_it_repeats() {
        let mut acks = AckQueue::default();
        acks.wait_committed(at(2));
        acks.wait_committed(at(4));
        let again = Appended { asker: Asker::Request { number: 9, part: 0 }, ..at(2) };
        acks.wait_committed_again(again);
        acks.check_order();
        let mut out = Vec::new();
        acks.release_committed(Index(2), &mut out);
        assert_eq!(out, vec![at(2), again]);
    }

    #[test]
    fn a_truncated_log_loses_only_the_askers_of_truncated_batches() {
        let mut acks = AckQueue::default();
        acks.wait_committed(at(2));
        acks.wait_written(at(3));
        acks.wait_committed(at(4));
        assert_eq!(acks.lose_from(Index(3)), vec![at(3), at(4)]);
        assert_eq!(acks.len(), 1);
    }
}
