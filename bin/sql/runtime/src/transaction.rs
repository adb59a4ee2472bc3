//! [`Transaction`]: gives one record to the engine, and keeps its effects until the commit. It applies the strategy for bad records.

use crate::dead_letter::{BadRecord, process_own};
use crate::interruption::Interruption;
use crate::origin::Origin;
use crate::outputs::{Outputs, Sink};
use crate::pending::{Overlay, Pending};
use crate::settings::{BadRecords, Job};
use crate::store::Host;
use ottla_client_core::Producer;
use ottla_sql_engine::{Context, Failure, InputRecord, Query};

/// The uncommitted effects of records.
pub(crate) struct Transaction {
    pub(crate) pending: Pending,
    pub(crate) outputs: Outputs,
    /// Without bad rows, a table's good row needs no lookup.
    pub(crate) has_bad_rows: bool,
    /// The processor commits what it has, and then ends with this.
    pub(crate) ending: Option<Interruption>,
}

/// The result of processing a record.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Outcome {
    Counted,
    Rejected,
    /// The transaction ends before the record.
    Postponed,
}

impl Transaction {
    pub(crate) fn bytes(&self) -> usize {
        self.pending.bytes() + self.outputs.merged_bytes
    }

    pub(crate) fn process<'a>(
        &mut self,
        host: &mut Host<'_>,
        job: &mut Job,
        query: &mut Query,
        record: &InputRecord<'_>,
        origin: impl FnOnce() -> Origin<'a>,
    ) -> Result<Outcome, Interruption> {
        let process = |context: &mut Context<'_>| process_own(query, &job.settings.name, record, context);
        let outcome = match self.with_context(host, &mut job.producer, process) {
            Ok(()) => {
                if self.has_bad_rows && job.plan.inputs[record.input].is_table {
                    let bad_row = origin().bad_row(record.key);
                    if bad_row.read(&mut Overlay { pending: &mut self.pending, store: host.store })?.is_some() {
                        bad_row.delete(&mut self.pending);
                    }
                }
                Outcome::Counted
            }
            Err(Failure::BadRecord(error)) => self.reject(host, job, &BadRecord { origin: origin(), record, error: &error }),
            Err(failure @ Failure::Unavailable(_)) => self.postpone(failure.into()),
            Err(failure @ (Failure::Fatal(_) | Failure::State(_))) => return Err(failure.into()),
        };
        self.outputs.counters.records_in += u64::from(outcome != Outcome::Postponed);
        Ok(outcome)
    }

    pub(crate) fn with_context<T>(
        &mut self,
        host: &mut Host<'_>,
        producer: &mut Producer,
        work: impl FnOnce(&mut Context<'_>) -> T,
    ) -> T {
        let state = &mut Overlay { pending: &mut self.pending, store: host.store };
        let output = &mut Sink { outputs: &mut self.outputs, producer, warnings: host.warnings };
        work(&mut Context { state, output, now_ms: host.now_ms })
    }

    fn reject(&mut self, host: &mut Host<'_>, job: &mut Job, bad: &BadRecord<'_>) -> Outcome {
        match job.settings.bad_records {
            BadRecords::Stop => return self.postpone(Interruption::Fatal(bad.message())),
            BadRecords::DeadLetter(_) if job.plan.inputs[bad.record.input].is_table => {
                bad.origin.bad_row(bad.record.key).write(&mut self.pending, bad.record.offset);
                self.has_bad_rows = true;
            }
            BadRecords::DeadLetter(_) | BadRecords::Skip => {}
        }
        host.warnings.add(&bad.message());
        self.outputs.reject(job, bad, host.now_ms);
        Outcome::Rejected
    }

    fn postpone(&mut self, ending: Interruption) -> Outcome {
        self.ending = Some(ending);
        Outcome::Postponed
    }
}
