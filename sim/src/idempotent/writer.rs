//! Tracks the batches of a simulated idempotent producer for one partition: their sequence numbers, which are unacknowledged, and
//! which to send next.
//!
//! This file only tracks batches; it does not choose brokers or build requests. Invariant: every batch with an unknown outcome is
//! among the producer's last five for its partition, because brokers detect duplicates only among those.

use crate::agenda::Agenda;
use crate::batch;
use crate::check::history::Key;
use crate::client::Shared;
use bytes::Bytes;
use ottla_core::log::sequence_plus;
use ottla_plan::OperationKind;
use std::collections::VecDeque;

/// Maximum number of batches in flight, as in the Java client. Brokers remember as many.
const IN_FLIGHT_MAX: usize = 5;

/// A batch with its number.
#[derive(Clone, Debug)]
pub(super) struct Numbered {
    /// Its number among all batches of the producer.
    number: u64,
    pub(super) epoch: i16,
    pub(super) sequence: i32,
    pub(super) values: Vec<u64>,
    pub(super) bytes: Bytes,
}

/// Why the producer sends a batch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Why {
    /// It is not acknowledged yet.
    Due,
    /// It was acknowledged. The broker must repeat its answer.
    Again,
    /// Its producer epoch is old. The broker must refuse it.
    Late,
    /// The producer left out batches before it. The broker must refuse it.
    Gap,
}

/// The producer's state in one partition.
#[derive(Debug)]
pub(super) struct Writer {
    /// Its producer id. Brokers never assign this one.
    pub(super) id: i64,
    pub(super) key: Key,
    epoch: i16,
    next: i32,
    /// The present operation has so many more batches.
    wanted: u64,
    /// Their number of records, and the size of each value.
    size: (u64, u64),
    /// Batches that the present operation sends once, whatever the answer is.
    once: Vec<(Why, Numbered)>,
    /// Unacknowledged batches, in order.
    pub(super) due: VecDeque<Numbered>,
    /// Number of batches so far.
    numbered: u64,
    /// The last acknowledged batches of the present epoch, in order.
    done: VecDeque<Numbered>,
    /// A batch of the previous epoch. The producer sends it when the present one has started.
    late: Option<Numbered>,
    /// Whether a broker has acknowledged any batch. Until then, brokers do not know the producer and accept any first sequence
    /// (KIP-360). If they refused the first of several batches and accepted the second, the first could never follow
    /// (KAFKA-14359). So the producer sends one at a time until then.
    is_known: bool,
}

/// Time zero of the simulator's wall clock.
const NOW_MS: i64 = 1_767_225_600_000;

/// Some records are three days old, others up to 20 hours. Brokers must not forget a producer that copies old records
/// (KAFKA-9144).
fn timestamp_of(value: u64) -> i64 {
    let value = i64::try_from(value % 999).expect("small");
    let age_ms = if value % 3 == 0 { 3 * 86_400_000 } else { (20 * 3_600_000 - 60_000 * value).max(0) };
    NOW_MS - age_ms + value
}

impl Writer {
    pub(super) fn new(id: i64, key: Key, next: i32) -> Writer {
        Writer {
            id,
            key,
            epoch: 0,
            next,
            wanted: 0,
            size: (1, 8),
            once: Vec::new(),
            due: VecDeque::new(),
            numbered: 0,
            done: VecDeque::new(),
            late: None,
            is_known: false,
        }
    }

    /// Begins an operation. Only `produce` does anything before a broker has acknowledged a batch.
    pub(super) fn begin(&mut self, shared: &mut Shared, agenda: &mut Agenda, operation: &OperationKind) {
        if let &OperationKind::Produce { batches, records, bytes, .. } = operation {
            (self.wanted, self.size) = (batches, (records, bytes));
            return;
        }
        if self.done.is_empty() {
            return;
        }
        self.size = (agenda.dice.between(1, 3), agenda.dice.between(8, 200));
        if let OperationKind::Resend { .. } = operation {
            self.once.extend(self.done.iter().map(|batch| (Why::Again, batch.clone())));
        } else if let OperationKind::SkipSequence { .. } = operation {
            let next = self.next;
            // Leave a large gap, because a late frame may arrive after the sequences in between.
            self.next = sequence_plus(next, 1_000_000);
            let batch = self.batch(shared, agenda);
            self.next = next;
            shared.history.once.fence(&batch.values);
            self.once.push((Why::Gap, batch));
        } else {
            assert!(matches!(operation, OperationKind::NewEpoch { .. }), "an idempotent client does not perform {operation:?}");
            let Some(epoch) = self.epoch.checked_add(1) else { return };
            let late = self.batch(shared, agenda);
            shared.history.once.fence(&late.values);
            self.done.clear();
            (self.late, self.epoch, self.next, self.wanted) = (Some(late), epoch, 0, 1);
        }
    }

    /// Whether the present operation has more to send. After the faults end, only unacknowledged batches count.
    pub(super) fn is_busy(&self, shared: &Shared) -> bool {
        !self.due.is_empty() || (!shared.is_final && (self.wanted > 0 || !self.once.is_empty() || self.late.is_some()))
    }

    /// The next batches, to be sent without waiting for answers in between. There is one at least, if the writer is busy.
    pub(super) fn volley(&mut self, shared: &mut Shared, agenda: &mut Agenda) -> Vec<(Why, Numbered)> {
        if !shared.is_final {
            self.once.extend(self.late.take_if(|_| !self.done.is_empty()).map(|late| (Why::Late, late)));
            if !self.once.is_empty() {
                return std::mem::take(&mut self.once);
            }
            while self.wanted > 0 && self.has_room() {
                self.wanted -= 1;
                let batch = self.batch(shared, agenda);
                self.due.push_back(batch);
            }
        }
        let in_flight = if self.is_known { IN_FLIGHT_MAX } else { 1 };
        self.due.iter().take(in_flight).map(|batch| (Why::Due, batch.clone())).collect()
    }

    /// A broker has acknowledged a batch that was due.
    pub(super) fn acknowledged(&mut self, batch: &Numbered) {
        self.is_known = true;
        self.due.retain(|other| other.sequence != batch.sequence);
        self.done.push_back(batch.clone());
        if self.done.len() > IN_FLIGHT_MAX {
            self.done.pop_front();
        }
    }

    /// Whether the producer may send another batch. Brokers remember only the last few batches, so it must stay that close to the
    /// first one without a known outcome, even if later ones are acknowledged.
    fn has_room(&self) -> bool {
        self.due.front().is_none_or(|first| self.numbered - first.number < u64::try_from(IN_FLIGHT_MAX).expect("small"))
    }

    fn batch(&mut self, shared: &mut Shared, agenda: &mut Agenda) -> Numbered {
        let (count, size) = (self.size.0, usize::try_from(self.size.1).expect("small"));
        let values = agenda.values(shared, self.key, count);
        // The first batch is three days old, more than `producer.id.expiration.ms`.
        let value = values.first().copied().unwrap_or(0);
        let timestamp = if self.numbered == 0 { NOW_MS - 72 * 3_600_000 } else { timestamp_of(value) };
        let (epoch, sequence) = (self.epoch, self.next);
        let bytes = batch::build_numbered(&values, timestamp, size, (self.id, epoch, sequence));
        self.next = sequence_plus(sequence, i32::try_from(count).expect("small"));
        shared.history.once.numbered(self.id, &values);
        let number = self.numbered;
        self.numbered += 1;
        Numbered { number, epoch, sequence, values, bytes }
    }
}
