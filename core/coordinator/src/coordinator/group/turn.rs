//! [`Turn`] collects the records, answers and log messages of one decision of the group coordinator, and sets its timers.

use super::{Answer, Record, Timer};
use crate::coordinator::runtime::bytes_of;
use crate::coordinator::{Caller, Context, CoordinatorChange, CoordinatorRecord, Decision, Producer, Timers};
use crate::limits::COORDINATOR_BATCH_BYTES_MAX;
use crate::protocol::ErrorCode;

/// One decision in the making.
#[derive(Debug)]
pub struct Turn<'a> {
    /// Time, cluster, settings.
    pub context: &'a Context<'a>,
    /// The timers of this coordinator.
    pub timers: &'a mut Timers<Timer>,
    decision: Decision<Answer>,
    /// About the bytes of its records.
    bytes: usize,
}

impl<'a> Turn<'a> {
    /// Nothing is decided yet.
    pub fn new(context: &'a Context<'a>, timers: &'a mut Timers<Timer>) -> Turn<'a> {
        Turn { context, timers, decision: Decision::default(), bytes: 0 }
    }

    /// Appends a record, unless the decision is too large for a batch already: the runtime refuses it then. Each record repeats
    /// the id of the group, so a small request can ask for gigabytes.
    pub fn write(&mut self, record: impl Into<Record>) {
        if self.bytes <= COORDINATOR_BATCH_BYTES_MAX {
            self.write_encoded(record.into().encode());
        }
    }

    /// Appends all of these records, or none if the log would refuse them.
    pub(super) fn write_all(&mut self, records: Vec<CoordinatorRecord>) -> Result<(), ErrorCode> {
        if !records.is_empty() {
            self.context.room?;
        }
        if self.bytes + bytes_of(&records) > COORDINATOR_BATCH_BYTES_MAX {
            return Err(ErrorCode::RecordListTooLarge);
        }
        records.into_iter().for_each(|record| self.write_encoded(record));
        Ok(())
    }

    /// As [`Turn::write`], for a record of any type.
    pub(super) fn write_encoded(&mut self, record: CoordinatorRecord) {
        if self.bytes > COORDINATOR_BATCH_BYTES_MAX {
            return;
        }
        self.bytes += bytes_of(core::slice::from_ref(&record));
        self.decision.records.push(record);
    }

    /// All records of this decision are part of the producer's transaction.
    pub fn in_transaction(&mut self, producer: Producer) {
        self.decision.producer = Some(producer);
    }

    /// Answers a question, as soon as everything decided so far is committed.
    pub fn answer(&mut self, caller: Caller, answer: Answer) {
        self.decision.answers.push((caller, Ok(answer)));
    }

    /// Answers a question with an error.
    pub fn refuse(&mut self, caller: Caller, error: ErrorCode) {
        self.decision.answers.push((caller, Err(error)));
    }

    /// The operator's log reports this, unless the log refuses the records of this decision.
    pub fn report(&mut self, change: CoordinatorChange) {
        self.decision.changes.push(change);
    }

    /// A lower bound of the bytes that the records so far have in a batch.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// The records so far.
    #[must_use]
    pub fn records(&self) -> &[CoordinatorRecord] {
        &self.decision.records
    }

    /// Whether the log would take these records, too, in one batch with those so far.
    #[must_use]
    pub fn would_fit(&self, records: &[Record]) -> bool {
        let more: usize = records.iter().map(|record| bytes_of(&[record.encode()])).sum();
        self.bytes + more <= COORDINATOR_BATCH_BYTES_MAX
    }

    /// Everything that was decided.
    #[must_use]
    pub fn finish(self) -> Decision<Answer> {
        self.decision
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::coordinator::group::record::GroupMetadataKey;
    use crate::coordinator::rig::World;

    #[test]
    fn a_decision_that_is_too_large_stops_growing() {
        let (mut world, mut timers) = (World::new(&[]), Timers::default());
        let context = world.context();
        let mut turn = Turn::new(&context, &mut timers);
        let key = GroupMetadataKey { group: "g".repeat(32_000).into() };
        (0..COORDINATOR_BATCH_BYTES_MAX / 30_000).for_each(|_| turn.write((key.clone(), None)));
        let excess = bytes_of(turn.records()) - COORDINATOR_BATCH_BYTES_MAX;
        assert!((1..33_000).contains(&excess), "{excess} bytes more than a batch");
    }
}
