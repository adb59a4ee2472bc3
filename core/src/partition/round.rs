//! The leader sorts the batches of one Raft proposal into new batches, duplicates and rejected batches.
//!
//! The leader checks sequence numbers when it hands batches to Raft, not when a request arrives, because only then is their order
//! in the log known. It checks each batch against the ones before it, also among those that it hands to Raft together. It adds
//! each new batch to the producer state at once, with the position that the batch will get in the log. A duplicate waits for the
//! original batch, and is answered with that batch's offset.
//!
//! For the same reason, the leader checks the condition of a conditional batch here (`api/conditional.rs`).
//!
//! Source: Kafka `UnifiedLog.analyzeAndValidateProducerState`; the rules are in `partition::producers`.

use super::producers::Source;
use super::{Acks, Appended, Asker, PendingBatch, Producers, Verdict};
use crate::ids::Term;
use crate::log::ProducerEntry;
use crate::mutant::Mutant;
use crate::protocol::ErrorCode;
use crate::raft::Proposed;

/// The error of a conditional batch whose log ends at another offset.
pub const CONDITION_FAILED: ErrorCode = ErrorCode::OffsetOutOfRange;

/// The judged batches of one proposal.
#[derive(Debug, Default)]
pub struct Round {
    /// To be appended, in this order.
    pub new: Vec<PendingBatch>,
    /// In the log already: who waits for them, and how long.
    pub repeated: Vec<(Appended, Acks)>,
    /// Not appended: who is told which error.
    pub refused: Vec<(Asker, ErrorCode)>,
}

impl Round {
    /// Judges batches whose first one gets `place`, in a log that this broker leads in `term`.
    pub(super) fn judge(
        taken: Vec<PendingBatch>,
        producers: &mut Producers,
        mut place: Proposed,
        term: Term,
        mutant: Mutant,
    ) -> Round {
        let mut round = Round::default();
        if taken.iter().all(|pending| pending.batch.header.producer_id < 0 && pending.batch.log_end_expected.is_none()) {
            round.new = taken;
            return round;
        }
        let first = place;
        for pending in taken {
            let log_end = if mutant.is(Mutant::ConditionBeforeRound) { first.base_offset } else { place.base_offset };
            if pending.batch.log_end_expected.is_some_and(|expected| expected != log_end) && !mutant.is(Mutant::ConditionIgnored)
            {
                round.refused.push((pending.asker, CONDITION_FAILED));
                continue;
            }
            let mut header = pending.batch.header;
            header.base_offset = place.base_offset;
            if let Some(entry) = ProducerEntry::of(place.index, &header, &pending.batch.bytes) {
                match producers.judge(&entry, Source::of(&pending.asker), mutant) {
                    Verdict::New => producers.append(entry),
                    Verdict::Repeated(first_time) => {
                        let is_current = mutant.is(Mutant::RepeatedAtCurrentOffset);
                        let appended = Appended {
                            asker: pending.asker,
                            index: first_time.index,
                            term,
                            base_offset: if is_current { place.base_offset } else { first_time.base_offset },
                            repeated_ms: Some(first_time.timestamp_ms),
                        };
                        round.repeated.push((appended, pending.acks));
                        continue;
                    }
                    Verdict::Refused(error) => {
                        round.refused.push((pending.asker, error));
                        continue;
                    }
                }
            }
            place = place.after(&header);
            round.new.push(pending);
        }
        round
    }
}
