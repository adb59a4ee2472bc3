//! A running query: records in, records or rows out.

use std::collections::BTreeMap;
use std::mem::take;
use std::sync::Arc;

use ottla_sql_formats::Registry;

use super::backlog::Backlog;
use super::decoder::Decoder;
use super::pipeline::Pipeline;
use super::row::Row;
use super::turn::{Counters, Turn, Workspace};
use crate::failure::Failure;
use crate::incident::Place;
use crate::plan::Plan;
use crate::record::{Header, InputRecord, Output};
use crate::state::State;

/// All tasks of a persistent query or a push query.
pub struct Query {
    decoders: Vec<Decoder>,
    pipeline: Pipeline,
    backlog: Backlog,
    space: Workspace,
    /// The rows that [`Query::event_time`] has decoded, with their offsets, by step and partition.
    heads: BTreeMap<(usize, u32), Option<(i64, Row)>>,
    /// The rows of the current record, each with its step.
    decoded: Vec<(usize, Row)>,
}

/// The surroundings of one call.
pub struct Context<'a> {
    /// The state of this query.
    pub state: &'a mut dyn State,
    /// The receiver of the results.
    pub output: &'a mut dyn Output,
    /// The wall clock, for functions such as `UNIX_TIMESTAMP()`.
    pub now_ms: i64,
}

impl Query {
    /// Continues from `state`. Open a new query after each aborted transaction. `seed` decides `UUID()` and `RANDOM()`.
    pub fn open(plan: Arc<Plan>, seed: u64, registry: &Arc<dyn Registry>, state: &mut dyn State) -> Result<Self, Failure> {
        Ok(Self {
            decoders: Decoder::all(&plan, registry)?,
            backlog: if plan.has_state() { Backlog::load(state)? } else { Backlog::default() },
            pipeline: Pipeline::new(plan.clone(), registry)?,
            space: Workspace::new(plan, seed),
            heads: BTreeMap::new(),
            decoded: Vec::new(),
        })
    }

    /// Gives all rows one task and so one stream time, as ksqlDB's test runner does.
    #[must_use]
    pub fn with_one_task(mut self) -> Self {
        self.space.has_one_task = true;
        self
    }

    /// The time by which the caller orders the next records of its partitions. A bad record has time 0, so it holds up no other.
    ///
    /// The query keeps the decoded row of each partition's last call, so [`Query::process`] does not decode that offset again.
    pub fn event_time(&mut self, record: &InputRecord<'_>) -> i64 {
        let decoder = self.decoders.iter_mut().find(|decoder| decoder.input == record.input && decoder.has_timestamp_column());
        let Some(decoder) = decoder else { return record.timestamp };
        let head = self.heads.entry((decoder.step, record.partition)).or_default();
        if head.as_ref().is_none_or(|(offset, _)| *offset != record.offset) {
            *head = decoder.decode(record).ok().flatten().map(|row| (record.offset, row));
        }
        head.as_ref().map_or(0, |(_, row)| decoder.merge_time(row))
    }

    /// Takes a record, and does a bounded part of its work. A busy query first does all the work of the record before.
    pub fn process(&mut self, record: &InputRecord<'_>, context: &mut Context<'_>) -> Result<(), Failure> {
        self.decode(record, context.output)?;
        while self.is_busy() {
            self.resume(context)?;
        }
        self.space.place = Some(record.into());
        let mut turn = Turn { record: record.value, ..turn(context, &mut self.space, record.headers) };
        let jobs = &mut self.backlog.jobs;
        for (step, row) in self.decoded.drain(..) {
            self.pipeline.forward(step, row, jobs, &mut turn).inspect_err(|failure| turn.report_stop(failure))?;
        }
        jobs.append(&mut turn.space.jobs);
        jobs.reverse();
        self.pipeline.run(jobs, &mut turn).inspect_err(|failure| turn.report_stop(failure))?;
        if self.is_busy() {
            self.backlog.headers = record.headers.iter().map(|(key, value)| (key.to_vec(), value.map(<[u8]>::to_vec))).collect();
        }
        Ok(())
    }

    /// Whether the last record has left work for [`Query::resume`]. The caller may flush and commit before that.
    pub fn is_busy(&self) -> bool {
        !self.backlog.jobs.is_empty()
    }

    /// Does another bounded part of the last record's work.
    pub fn resume(&mut self, context: &mut Context<'_>) -> Result<(), Failure> {
        let headers: Vec<_> = self.backlog.headers.iter().map(|(key, value)| (key.as_slice(), value.as_deref())).collect();
        let mut turn = turn(context, &mut self.space, &headers);
        self.pipeline.run(&mut self.backlog.jobs, &mut turn).inspect_err(|failure| turn.report_stop(failure))
    }

    /// Writes the stream times and the unfinished work to the state. Call it before each commit.
    pub fn flush(&mut self, state: &mut dyn State) -> Result<(), Failure> {
        self.space.clocks.flush(state)?;
        self.backlog.flush(state)
    }

    /// Whether a push query has reached its `LIMIT`.
    pub fn is_complete(&self) -> bool {
        self.pipeline.sink.is_complete()
    }

    /// The last record that the query has taken.
    #[doc(hidden)]
    pub fn place(&self) -> Option<Place> {
        self.space.place
    }

    /// The counts since the last call.
    pub fn take_counters(&mut self) -> Counters {
        take(&mut self.space.counters)
    }

    /// Decodes the record for each source over its topic, before any of them changes the state.
    fn decode(&mut self, record: &InputRecord<'_>, output: &mut dyn Output) -> Result<(), Failure> {
        self.decoded.clear();
        for decoder in self.decoders.iter_mut().filter(|decoder| decoder.input == record.input) {
            let row = match self.heads.get_mut(&(decoder.step, record.partition)).and_then(Option::take) {
                Some((offset, row)) if offset == record.offset => Some(row),
                _ => decoder.decode(record).inspect_err(|failure| decoder.report(failure, record, output))?,
            };
            let Some(mut row) = row else { continue };
            if self.space.has_one_task {
                row.task = 0;
            }
            if decoder.admit(record, &row, &mut self.space.counters, output) {
                self.decoded.push((decoder.step, row));
            }
        }
        Ok(())
    }
}

fn turn<'a>(context: &'a mut Context<'_>, space: &'a mut Workspace, headers: &'a [Header<'a>]) -> Turn<'a> {
    space.context.now_ms = context.now_ms;
    Turn { state: context.state, output: context.output, headers, record: None, space, work: 0 }
}
