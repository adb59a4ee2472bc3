//! [`Processor`]: gives records to the engine, and commits their effects in one transaction after the other.
//!
//! A quarter of the query's buffer holds fetched records, a quarter unsent results, and half uncommitted changes. The processor
//! commits early when that half is full. It fetches during a commit, but processes nothing.

use crate::changelog::{Checkpoint, Position};
use crate::dead_letter::{BadRecord, process_own};
use crate::inputs::Inputs;
use crate::interruption::Interruption;
use crate::mutant::Mutant;
use crate::outputs::{Outputs, Sink};
use crate::pending::{Overlay, Pending};
use crate::settings::{BadRecords, Job, Offsets};
use crate::startup::last_changelog_offset;
use crate::status::Counters;
use crate::store::{Host, Progress};
use crate::topics::Topics;
use ottla_client_core::Producer;
use ottla_client_core::offsets::{Committed, Committer, EARLIEST, Positions};
use ottla_core::random::Random;
use ottla_core::record::Draft;
use ottla_sql_engine::{Context, Failure, Query};
use std::time::Duration;

/// After so many records, the host carries requests and reads its clock.
const RECORDS_PER_POLL: usize = 2048;

/// A query between its startup and its next interruption.
pub(crate) struct Processor {
    query: Query,
    inputs: Inputs,
    transaction: Transaction,
    /// The positions that this processor has written to the changelog.
    positions: Offsets,
    commit_time: Duration,
    is_committing: bool,
    /// The processor commits what it has, and then ends with this.
    ending: Option<Interruption>,
}

/// The uncommitted effects of records.
struct Transaction {
    pending: Pending,
    outputs: Outputs,
}

impl Processor {
    pub(crate) fn new(host: &mut Host<'_>, job: &Job, topics: &Topics, offsets: &Offsets) -> Result<Processor, Interruption> {
        let (mut inputs, mut pending) = (Inputs::new(&job.plan), Pending::default());
        inputs.add(topics.inputs(&job.plan)?, |_, at| offsets.get(at).copied().unwrap_or(EARLIEST));
        // With the same seed, a query would repeat its UUIDs after a recovery.
        let seed = Random::stream(job.settings.seed, host.status.counters.recoveries).bits();
        let state = &mut Overlay { pending: &mut pending, store: host.store };
        Ok(Processor {
            query: Query::open(job.plan.clone(), seed, &job.registry, state)?,
            inputs,
            transaction: Transaction { pending, outputs: Outputs::new(job, topics) },
            positions: Offsets::new(),
            commit_time: Duration::ZERO,
            is_committing: false,
            ending: None,
        })
    }

    pub(crate) fn end_with(&mut self, interruption: Interruption) {
        self.ending.get_or_insert(interruption);
    }

    /// Does a bounded piece of work.
    pub(crate) fn step(&mut self, host: &mut Host<'_>, job: &mut Job, topics: &Topics) -> Result<(), Interruption> {
        let quarter = host.store.buffer_bytes() / 4;
        self.inputs.fetch(host.exchange, &mut self.query, quarter, host.warnings)?;
        if !self.is_committing {
            self.flush(host, job, quarter)?;
            self.process(host, job, quarter)?;
            if self.has_changes() {
                let is_urgent = self.ending.is_some() || self.transaction.bytes() > 2 * quarter;
                if is_urgent || host.exchange.has_reached(self.commit_time) {
                    self.begin_commit(host, job, topics)?;
                }
            } else if let Some(ending) = self.ending.take() {
                return Err(ending);
            }
        }
        if self.is_committing && job.producer.poll_commit(host.exchange)?.is_ready() {
            self.finish_commit(host, job, topics)?;
        }
        host.status.lag = self.inputs.lag().saturating_add(self.transaction.outputs.counters.records_in);
        if host.status.lag == 0 && self.inputs.is_at_end() {
            host.status.problem = None;
        }
        Ok(())
    }

    /// Sends results before the commit only if they fill a batch, since small batches cost the brokers more.
    fn flush(&mut self, host: &mut Host<'_>, job: &mut Job, quarter: usize) -> Result<(), Interruption> {
        if std::mem::take(&mut self.transaction.outputs.is_flush_due) || job.producer.queued_bytes() > quarter / 2 {
            let _ = job.producer.poll_flush(host.exchange)?;
        }
        Ok(())
    }

    fn process(&mut self, host: &mut Host<'_>, job: &mut Job, quarter: usize) -> Result<(), Interruption> {
        for _ in 0..RECORDS_PER_POLL {
            if self.ending.is_some() || self.transaction.bytes() > 2 * quarter || job.producer.queued_bytes() > quarter {
                break;
            }
            if self.query.is_busy() {
                self.transaction.with_context(host, &mut job.producer, |context| self.query.resume(context))?;
                host.exchange.wake_now();
                break;
            }
            if !self.process_record(host, job)? {
                break;
            }
            host.exchange.wake_now();
        }
        self.transaction.outputs.check()
    }

    fn process_record(&mut self, host: &mut Host<'_>, job: &mut Job) -> Result<bool, Interruption> {
        self.inputs.next(&mut self.query, |query, at, record| {
            let process = |context: &mut Context<'_>| process_own(query, &job.settings.name, record, context);
            match self.transaction.with_context(host, &mut job.producer, process) {
                Ok(true) => {}
                Ok(false) => return Ok(true),
                Err(Failure::BadRecord(error)) => {
                    let bad = BadRecord { at, record, error: &error };
                    if job.settings.bad_records == BadRecords::Stop {
                        self.ending = Some(Interruption::Fatal(bad.message()));
                    } else {
                        host.warnings.add(&bad.message());
                        self.transaction.outputs.reject(job, &bad, host.now_ms);
                    }
                }
                Err(failure @ Failure::Unavailable(_)) => self.ending = Some(failure.into()),
                Err(failure @ (Failure::Fatal(_) | Failure::State(_))) => return Err(failure.into()),
            }
            self.transaction.outputs.counters.records_in += u64::from(self.ending.is_none());
            Ok(self.ending.is_none())
        })
    }

    fn has_changes(&self) -> bool {
        self.transaction.bytes() > 0
            || self.transaction.outputs.counters != Counters::default()
            || self.inputs.positions().any(|(at, offset)| self.positions.get(at) != Some(&offset))
    }

    fn begin_commit(&mut self, host: &mut Host<'_>, job: &mut Job, topics: &Topics) -> Result<(), Interruption> {
        if !job.mutation.is(Mutant::StreamTimeNotStored) {
            self.query.flush(&mut Overlay { pending: &mut self.transaction.pending, store: host.store })?;
        }
        if !job.mutation.is(Mutant::OffsetsOutsideTransaction) || self.transaction.outputs.counters.records_in == 0 {
            self.add_positions(job, topics)?;
        }
        let Transaction { pending, outputs } = &mut self.transaction;
        outputs.send_merged(&mut job.producer);
        for (key, value) in pending.changes() {
            let record = Draft { timestamp: host.now_ms, key: Some(key), value, headers: &[] };
            outputs.send(&mut job.producer, job.changelog.clone(), &record);
        }
        if job.mutation.is(Mutant::StoreBeforeCommit) {
            host.store.apply(&mut pending.changes(), Progress::Current)?;
        }
        self.is_committing = true;
        outputs.check()
    }

    fn add_positions(&mut self, job: &mut Job, topics: &Topics) -> Result<(), Interruption> {
        let mut moved = Positions::new();
        for (at, offset) in self.inputs.positions() {
            if self.positions.insert(at.clone(), offset) != Some(offset) {
                let position = Position { topic_id: topics.info(&at.topic).id, offset };
                self.transaction.pending.set(&Position::key(at), &position.encode());
                moved.insert(at.clone(), Committed::at(offset));
            }
        }
        Ok(job.producer.add_offsets(&job.settings.name, Committer::OUTSIDE, &moved)?)
    }

    fn finish_commit(&mut self, host: &mut Host<'_>, job: &mut Job, topics: &Topics) -> Result<(), Interruption> {
        let offset = last_changelog_offset(job)?.saturating_add(1);
        let position = Position { topic_id: topics.info(&job.changelog.topic).id, offset };
        self.transaction.pending.save(host.store, Checkpoint { position, time_ms: host.now_ms }, Progress::Current)?;
        let (own, engine) = (std::mem::take(&mut self.transaction.outputs.counters), self.query.take_counters());
        host.status.counters += Counters {
            expired_offsets: std::mem::take(&mut self.inputs.expired_offsets),
            late_rows: engine.late_rows,
            null_keys: engine.null_keys,
            misplaced_keys: engine.misplaced_keys,
            failed_expressions: engine.failed_expressions,
            commits: 1,
            ..own
        };
        if own.records_in > 0 {
            host.status.problem = None;
        }
        (self.is_committing, self.commit_time) = (false, host.exchange.now() + job.settings.commit_interval);
        host.exchange.wake_now();
        if job.mutation.is(Mutant::OffsetsOutsideTransaction) && self.has_changes() {
            return self.begin_commit(host, job, topics);
        }
        self.ending.take().map_or(Ok(()), Err)
    }
}

impl Transaction {
    fn bytes(&self) -> usize {
        self.pending.bytes() + self.outputs.merged_bytes
    }

    fn with_context<T>(&mut self, host: &mut Host<'_>, producer: &mut Producer, work: impl FnOnce(&mut Context<'_>) -> T) -> T {
        let state = &mut Overlay { pending: &mut self.pending, store: host.store };
        let output = &mut Sink { outputs: &mut self.outputs, producer, warnings: host.warnings };
        work(&mut Context { state, output, now_ms: host.now_ms })
    }
}
