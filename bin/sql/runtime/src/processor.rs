//! [`Processor`]: gives records to the engine, and commits their effects in one transaction after the other.
//!
//! A quarter of the query's buffer holds fetched records, a quarter unsent results, and half uncommitted changes. The processor
//! commits early when that half is full. It fetches during a commit, but processes nothing.

use crate::changelog::{Checkpoint, Position};
use crate::inputs::Inputs;
use crate::interruption::Interruption;
use crate::limits::INCIDENTS_BYTES_MAX;
use crate::mutant::Mutant;
use crate::origin::{Origin, has_bad_rows};
use crate::outputs::Outputs;
use crate::pending::{Overlay, Pending};
use crate::replay::{COUNTED, is_missing};
use crate::settings::{Job, Offsets};
use crate::startup::last_changelog_offset;
use crate::status::Counters;
use crate::store::{Host, Progress};
use crate::topics::Topics;
use crate::transaction::{Outcome, Transaction};
use ottla_base::random::Random;
use ottla_base::record::Draft;
use ottla_client_core::Failure;
use ottla_client_core::offsets::{Committed, Committer, EARLIEST, Positions};
use ottla_sql_engine::Query;
use ottla_sql_engine::incident::{Incident, Kind};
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
}

impl Processor {
    pub(crate) fn new(host: &mut Host<'_>, job: &Job, topics: &Topics, offsets: &Offsets) -> Result<Processor, Interruption> {
        let (mut inputs, mut pending) = (Inputs::new(&job.plan), Pending::default());
        inputs.add(&job.plan, topics, |_, at| offsets.get(at).copied().unwrap_or(EARLIEST))?;
        // With the same seed, a query would repeat its UUIDs after a recovery.
        let seed = Random::stream(job.settings.seed, host.status.counters.recoveries).bits();
        let state = &mut Overlay { pending: &mut pending, store: host.store };
        let has_bad_rows = has_bad_rows(state)?;
        Ok(Processor {
            query: Query::open(job.plan.clone(), seed, &job.registry, state)?,
            inputs,
            transaction: Transaction { pending, outputs: Outputs::new(job, topics), has_bad_rows, ending: None },
            positions: Offsets::new(),
            commit_time: Duration::ZERO,
            is_committing: false,
        })
    }

    pub(crate) fn end_with(&mut self, interruption: Interruption) {
        self.transaction.ending.get_or_insert(interruption);
    }

    /// Does a bounded piece of work.
    ///
    /// A result that the brokers or its format refuse fails the whole transaction. The query then tries again with smaller ones, so
    /// that it fails only when it has committed all earlier records.
    pub(crate) fn step(&mut self, host: &mut Host<'_>, job: &mut Job, topics: &Topics) -> Result<(), Interruption> {
        match self.work(host, job, topics) {
            Err(Interruption::Fatal(why)) if job.records_max > 1 && self.transaction.outputs.counters.records_in > 0 => {
                job.records_max = 1;
                Err(Interruption::Retriable(why))
            }
            result => result,
        }
    }

    fn is_full(&self, job: &Job) -> bool {
        self.transaction.outputs.counters.records_in >= job.records_max
    }

    fn work(&mut self, host: &mut Host<'_>, job: &mut Job, topics: &Topics) -> Result<(), Interruption> {
        let quarter = host.store.buffer_bytes() / 4;
        self.transaction.outputs.incident_bytes_max = quarter.min(INCIDENTS_BYTES_MAX);
        self.inputs.fetch(host.exchange, &mut self.query, quarter, host.warnings)?;
        if !self.is_committing {
            self.flush(host, job, quarter)?;
            self.process(host, job, topics, quarter)?;
            if self.has_changes() {
                let has_replayed = job.replay.processed != job.replay.committed;
                let is_urgent = self.transaction.ending.is_some() || has_replayed || self.transaction.bytes() > 2 * quarter;
                if is_urgent || self.is_full(job) || host.exchange.has_reached(self.commit_time) {
                    self.begin_commit(host, job, topics)?;
                }
            } else {
                job.replay.committed = job.replay.processed;
                self.transaction.ending.take().map_or(Ok(()), Err)?;
            }
        }
        if self.is_committing
            && job.producer.poll_commit(host.exchange).map_err(|failure| self.note_refusal(failure, host))?.is_ready()
        {
            self.finish_commit(host, job, topics)?;
        }
        host.status.lag = self.inputs.lag().saturating_add(self.transaction.outputs.counters.records_in);
        if host.status.lag == 0 && self.inputs.is_at_end() {
            host.status.problem = None;
            job.has_progressed |= !self.query.is_busy() && !self.is_committing && self.transaction.ending.is_none();
        }
        Ok(())
    }

    /// Names the record whose result a topic has refused, if the transaction has only one.
    fn note_refusal(&self, failure: Failure, host: &mut Host<'_>) -> Interruption {
        let interruption = Interruption::from(failure);
        if let Some(why) = interruption.refusal().filter(|_| self.transaction.outputs.counters.records_in == 1) {
            let incident = Incident { place: self.query.place(), stops: true, ..Incident::new(Kind::BadResult, "SINK", why) };
            host.warnings.incidents.add(incident, INCIDENTS_BYTES_MAX);
        }
        interruption
    }

    /// Sends results before the commit only if they fill a batch, since small batches cost the brokers more.
    fn flush(&mut self, host: &mut Host<'_>, job: &mut Job, quarter: usize) -> Result<(), Interruption> {
        if std::mem::take(&mut self.transaction.outputs.is_flush_due) || job.producer.queued_bytes() > quarter / 2 {
            let _ = job.producer.poll_flush(host.exchange).map_err(|failure| self.note_refusal(failure, host))?;
        }
        Ok(())
    }

    fn process(&mut self, host: &mut Host<'_>, job: &mut Job, topics: &Topics, quarter: usize) -> Result<(), Interruption> {
        for _ in 0..RECORDS_PER_POLL {
            if self.transaction.ending.is_some()
                || self.transaction.bytes() > 2 * quarter
                || job.producer.queued_bytes() > quarter
            {
                break;
            }
            if self.query.is_busy() {
                self.transaction.with_context(host, &mut job.producer, |context| self.query.resume(context))?;
                host.exchange.wake_now();
                break;
            }
            if self.is_full(job) || (!self.process_letter(host, job, topics)? && !self.process_record(host, job, topics)?) {
                break;
            }
            host.exchange.wake_now();
        }
        self.transaction.outputs.check()
    }

    fn process_record(&mut self, host: &mut Host<'_>, job: &mut Job, topics: &Topics) -> Result<bool, Interruption> {
        self.inputs.next(&mut self.query, |query, at, record| {
            Ok(self.transaction.process(host, job, query, record, || Origin::of(at, topics))? != Outcome::Postponed)
        })
    }

    /// Returns false if no dead letter is due.
    fn process_letter(&mut self, host: &mut Host<'_>, job: &mut Job, topics: &Topics) -> Result<bool, Interruption> {
        let number = job.replay.processed.finished;
        let Some(letter) = job.replay.letters.get(number) else { return Ok(false) };
        // The host forgets a finished letter. So a query that reads the original must have committed it by then.
        let is_due = |position: &i64| *position > letter.offset || self.inputs.is_at_end();
        let input = self.inputs.input_of(&letter.at).filter(|_| self.positions.get(&letter.at).is_some_and(is_due));
        let Some(input) = input else { return Ok(false) };
        let letter = &job.replay.letters.clone()[number];
        let at = &letter.at;
        let origin = letter.topic_id.clone().map_or_else(|| Origin::of(at, topics), |topic_id| Origin { at, topic_id });
        let state = &mut Overlay { pending: &mut self.transaction.pending, store: host.store };
        // The rows of a later topic with this name don't clear the bad rows of a deleted one.
        let is_deleted_row = job.plan.inputs[input].is_table && origin.topic_id != Origin::of(at, topics).topic_id;
        if !is_deleted_row && is_missing(letter, &origin, &job.plan.inputs[input], &job.settings.name, state)? {
            let replayed = origin.replayed(letter.offset);
            match letter.with_record(input, |record| self.transaction.process(host, job, &mut self.query, record, || origin))? {
                Outcome::Counted => replayed.write(&mut self.transaction.pending, COUNTED),
                Outcome::Rejected => replayed.write(&mut self.transaction.pending, letter.letter_offset),
                Outcome::Postponed => return Ok(true),
            }
        } else {
            job.replay.processed.skipped += 1;
        }
        job.replay.processed.finished += 1;
        Ok(true)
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
            self.add_starts(host, job, topics)?;
            self.add_positions(job, topics)?;
        }
        let Transaction { pending, outputs, .. } = &mut self.transaction;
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

    fn add_starts(&mut self, host: &mut Host<'_>, job: &Job, topics: &Topics) -> Result<(), Interruption> {
        for (at, _) in self.inputs.positions().filter(|(at, _)| !self.positions.contains_key(*at)) {
            let start = Origin::of(at, topics).start();
            if start.read(host.store)?.is_none() {
                let has_begun =
                    Position::read(host.store, at)?.is_some_and(|stored| stored.topic_id == topics.info(&at.topic).id);
                let planned = job.settings.start_offsets.get(at).copied().unwrap_or(0);
                start.write(&mut self.transaction.pending, if has_begun { planned } else { self.inputs.offset_first(at) });
            }
        }
        Ok(())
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
        job.replay.committed = job.replay.processed;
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
        host.warnings.incidents.append(std::mem::take(&mut self.transaction.outputs.incidents), INCIDENTS_BYTES_MAX);
        if own.records_in > 0 {
            job.records_max = job.records_max.saturating_mul(2);
            job.has_progressed |= self.transaction.ending.is_none();
            host.status.problem = None;
        }
        (self.is_committing, self.commit_time) = (false, host.exchange.now() + job.settings.commit_interval);
        host.exchange.wake_now();
        if job.mutation.is(Mutant::OffsetsOutsideTransaction) && self.has_changes() {
            return self.begin_commit(host, job, topics);
        }
        self.transaction.ending.take().map_or(Ok(()), Err)
    }
}
