//! Appends records to logs: Produce requests and coordinators both call [`Broker::append`], and only imports (`imports.rs`) don't.
//!
//! A partition collects batches until the broker's main loop hands them to Raft together, for replication. The request or
//! coordinator that appended a batch gets exactly one result, through `Broker::told`: the batch was written, was committed, or
//! has failed.
//!
//! An append does not check the free disk space, the in-sync replicas or the topic's limits. The caller must do that, as
//! `api::produce::decide` and `Broker::room_for_records` do.

use super::Broker;
use super::told::Told;
use crate::ids::{Index, LogId};
use crate::mutant::Mutant;
use crate::output::Outputs;
use crate::partition::{Acks, AppendEnd, Appended, Asker, PendingBatch, Round, Traffic};
use crate::protocol::ErrorCode;
use crate::raft::Proposal;
use crate::record::CheckedBatch;
use crate::time::Now;

impl Broker {
    /// Appends a batch to a log that this broker leads. The asker hears of it when the batch got as far as `until`, or can't.
    ///
    /// # Panics
    /// When this broker has no replica of the partition.
    pub(super) fn append(&mut self, log_id: LogId, batch: CheckedBatch, until: Acks, asker: Asker) {
        self.local.partitions.collect(log_id, PendingBatch { batch, acks: until, asker });
    }

    /// Makes one proposal per partition of what it collected.
    pub(super) fn propose_collected(&mut self, now: Now, out: &mut Outputs) {
        if !self.local.partitions.is_collecting() {
            return;
        }
        for log_id in self.local.partitions.take_collecting() {
            let Some(partition) = self.local.partitions.get_mut(log_id) else { continue };
            let taken = partition.take_pending();
            if partition.has_pending() {
                self.local.partitions.go_on_collecting(log_id);
            }
            self.propose(now, log_id, taken, out);
        }
    }

    /// Makes proposals of what a partition collected, before the next pass. Its producers are then up to date.
    pub(super) fn propose_now(&mut self, now: Now, log_id: LogId, out: &mut Outputs) {
        while let Some(partition) = self.local.partitions.get_mut(log_id).filter(|partition| partition.has_pending()) {
            let taken = partition.take_pending();
            self.propose(now, log_id, taken, out);
        }
    }

    fn propose(&mut self, now: Now, log_id: LogId, mut taken: Vec<PendingBatch>, out: &mut Outputs) {
        if self.config.mutant.is(Mutant::Canary) {
            taken = self.drop_some(now, log_id, taken, out);
        }
        let Some(partition) = self.local.partitions.get_mut(log_id) else { return };
        let Ok(place) = self.local.replicas.next_place(log_id) else {
            for pending in taken {
                self.told(now, pending.asker, Told::Append(log_id, AppendEnd::Lost(ErrorCode::NotLeaderOrFollower)), out);
            }
            return;
        };
        if partition.has_abandoned_import() && !self.config.mutant.is(Mutant::AbandonedImportNotEnded) {
            return self.propose_after_import(now, log_id, taken, out);
        }
        let raft = self.local.replicas.group(log_id).expect("it has a next place");
        let term = raft.term();
        if self.config.mutant.is(Mutant::ConditionAtHighWatermark) {
            for pending in &mut taken {
                pending.batch.log_end_expected.take_if(|expected| *expected == raft.high_watermark());
            }
        }
        let Round { new, repeated, refused } = partition.judge(taken, place, term, self.config.mutant);
        // Consumers that have read everything wait for these records, and see them when they are committed.
        let has_readers =
            !partition.fetchers.is_empty() || self.control.sessions.rests(log_id) || self.ties.watched.contains(&log_id);
        for (asker, error) in refused {
            self.told(now, asker, Told::Append(log_id, AppendEnd::Refused(error)), out);
        }
        if !new.is_empty() {
            let mut traffic = Traffic::default();
            let mut waiting = Vec::with_capacity(new.len());
            let mut proposals = Vec::with_capacity(new.len());
            let mut next = place;
            for PendingBatch { batch, acks, asker } in new {
                traffic.records_in += u64::try_from(batch.header.record_count).unwrap_or(0);
                traffic.bytes_in += batch.bytes.len() as u64;
                waiting
                    .push((Appended { asker, index: next.index, term, base_offset: next.base_offset, repeated_ms: None }, acks));
                next = next.after(&batch.header);
                proposals.push(Proposal::Records { batch, is_awaited: has_readers || acks == Acks::All });
            }
            let Ok(first) = self.local.replicas.propose(log_id, proposals) else {
                self.forget_unproposed(log_id);
                for (Appended { asker, .. }, _) in waiting.into_iter().chain(repeated) {
                    self.told(now, asker, Told::Append(log_id, AppendEnd::Lost(ErrorCode::NotLeaderOrFollower)), out);
                }
                return;
            };
            assert_eq!(first, place, "{log_id:?}: producers were judged at another place than the log gave");
            self.local.partitions.count(log_id, traffic);
            for (appended, acks) in waiting {
                let queue = &mut self.local.partitions.get_mut(log_id).expect("it was proposed to").acks;
                match acks {
                    Acks::None => {
                        queue.note_early(&appended);
                        self.told_appended(now, log_id, appended, out);
                    }
                    Acks::Leader => queue.wait_written(appended),
                    Acks::All if self.config.mutant.is(Mutant::AckBeforeFsync) => queue.wait_written(appended),
                    Acks::All => queue.wait_committed(appended),
                }
            }
        }
        self.await_repeated(now, log_id, repeated, out);
    }

    /// Ends the log's import first, so that no imported producer decides about these batches.
    #[cold]
    fn propose_after_import(&mut self, now: Now, log_id: LogId, taken: Vec<PendingBatch>, out: &mut Outputs) {
        if self.end_abandoned_import(log_id).is_ok() {
            return self.propose(now, log_id, taken, out);
        }
        for pending in taken {
            self.told(now, pending.asker, Told::Append(log_id, AppendEnd::Lost(ErrorCode::NotLeaderOrFollower)), out);
        }
    }

    /// The proposal of judged batches was refused: they are in no log.
    pub(super) fn forget_unproposed(&mut self, log_id: LogId) {
        let Some(raft) = self.local.replicas.group(log_id) else { return };
        let next = Index(raft.last_proposed().0 + 1);
        if let Some(producers) = self.local.partitions.producers_mut(log_id) {
            producers.truncate(next);
        }
    }

    /// Repeated batches wait for the entries they repeat. Those that need not wait are answered.
    pub(super) fn await_repeated(&mut self, now: Now, log_id: LogId, repeated: Vec<(Appended, Acks)>, out: &mut Outputs) {
        if repeated.is_empty() {
            return;
        }
        let Some(raft) = self.local.replicas.group(log_id) else { return };
        let (written, committed) = (raft.written(), raft.view().commit);
        for (appended, acks) in repeated {
            let queue = &mut self.local.partitions.get_mut(log_id).expect("it was collected there").acks;
            match acks {
                Acks::None => self.told_appended(now, log_id, appended, out),
                Acks::Leader => queue.wait_written_again(appended),
                Acks::All => queue.wait_committed_again(appended),
            }
        }
        self.release_written(now, log_id, written, out);
        self.release_committed(now, log_id, committed, out);
    }

    /// The canary mutant: every fourth batch is answered as if it were in the log.
    fn drop_some(&mut self, now: Now, log_id: LogId, taken: Vec<PendingBatch>, out: &mut Outputs) -> Vec<PendingBatch> {
        let mut kept = Vec::new();
        for pending in taken {
            self.canary += 1;
            if !self.canary.is_multiple_of(4) {
                kept.push(pending);
                continue;
            }
            let base_offset = self.local.replicas.group(log_id).expect("it was admitted").log().log_end();
            self.told(now, pending.asker, Told::Append(log_id, AppendEnd::Done { base_offset, repeated_ms: None }), out);
        }
        kept
    }
}
