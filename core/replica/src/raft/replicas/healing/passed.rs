//! Lets a held replica repair a row that its scan has *passed*: it trusted the row's index, or read it before the damage.
//!
//! Gaps can hide which entries the whole batches between them are. Another held replica may need just those, while this one waits
//! for that one's later entries. So this replica closes its earlier gap first. Each such question is for an earlier entry than the
//! question that caused it, so two replicas never ask each other in a circle.

use super::repairing::{Attempt, Step};
use super::{Purpose, Replicas, inspect};
use crate::ids::{Index, LogId};
use crate::log::{Hole, Part, Span};
use crate::output::Outputs;
use crate::time::Now;
use bytes::Bytes;

/// Whether a span of a held replica is a row of a segment that its scan has passed.
pub(super) fn is_passed(span: &Span) -> bool {
    !span.is_archived() && !span.epochs.is_empty()
}

/// Whether an attempt of a held replica is for such a row.
pub(super) fn is_for_passed(attempt: &Attempt) -> bool {
    attempt.read.as_ref().is_some_and(|(span, ..)| is_passed(span))
}

impl Replicas {
    /// Another replica has asked in vain for the entry `wanted`, whose row has this survey.
    pub(super) fn note_hidden_entry(&mut self, log_id: LogId, wanted: Index, parts: &[Part]) {
        if !parts.iter().any(|part| part.is_gap() && part.first.index < wanted) {
            return;
        }
        self.healing.repairs.entry(log_id).and_modify(|repair| repair.hides_entry = true);
        if let Some(held) = self.held_mut(log_id) {
            held.hidden = Some(wanted);
            self.healing.wake(log_id);
        }
    }

    /// Reads the row that hides an entry from another replica.
    pub(super) fn read_passed_row(&mut self, log_id: LogId, out: &mut Outputs) {
        let Some(held) = self.held_mut(log_id) else { return };
        let Some(span) = held.hidden.take().and_then(|index| held.scan.log().span_of(index)) else { return };
        let (action, position) = (inspect(&span), span.position);
        self.repair_of(log_id).step = Step::Reading(span, position);
        self.operate(log_id, action, Purpose::Repair, out);
    }

    pub(super) fn passed_row_read(&mut self, now: Now, log_id: LogId, span: Span, data: Bytes) {
        let parts = span.survey(&data);
        if let Some(hole) = parts.iter().find(|part| part.is_gap()).map(|gap| Hole::of(&span, gap)) {
            // A first attempt would tell the others that this replica gets on, and they would never lose their patience.
            self.repair_of(log_id).tries.entry(hole.key()).or_default().count = 1;
            self.ask_for(now, log_id, hole, Some((span, data, parts)));
        }
    }
}
