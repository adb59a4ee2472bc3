//! Moves rows from step to step, and works through the backlog.
//!
//! A row passes filters and new keys at once, and waits only at an operator with state. So a stored backlog stays valid when
//! `CREATE OR REPLACE` changes a filter or the projection.

use std::mem::take;
use std::sync::Arc;

use ottla_sql_formats::Registry;
use ottla_sql_language::ast::SourceKind;
use ottla_sql_language::{Expr, Value};

use super::backlog::{Action, Job};
use super::flat_map::FlatMap;
use super::foreign_key_join::ForeignKeyJoin;
use super::group::Grouper;
use super::result_table::ResultTable;
use super::row::{Row, Side};
use super::row_budget::RowBudget;
use super::running_aggregate::RunningAggregate;
use super::sessions::Sessions;
use super::sink::Sink;
use super::stream_join::StreamJoin;
use super::table_join::{Joiner, StreamTableJoin, TableTableJoin};
use super::time_windows::TimeWindows;
use super::turn::{Processor, Turn};
use crate::failure::Failure;
use crate::limits::{PAGE_ENTRIES_MAX, WORK_PER_CALL_MAX};
use crate::plan::{JoinMethod, Operator, Plan};
use crate::source::{SourceField, WindowKind};
use crate::state::key::QUERY;

pub struct Pipeline {
    pub sink: Sink,
    plan: Arc<Plan>,
    /// For each step, the step that takes its rows.
    consumers: Vec<Consumer>,
    /// The operators with state in the order of their numbers, each with the step whose rows it gives.
    processors: Vec<(Box<dyn Processor>, usize)>,
}

#[derive(Clone, Copy, Default)]
struct Consumer {
    step: usize,
    side: Side,
    operator: u8,
}

impl Pipeline {
    pub fn new(plan: Arc<Plan>, registry: &Arc<dyn Registry>) -> Result<Self, Failure> {
        let mut consumers = vec![Consumer::default(); plan.steps.len()];
        for (step, inputs) in plan.steps.iter().map(|step| &step.inputs).enumerate() {
            for (input, side) in inputs.iter().zip([Side::Left, Side::Right]) {
                consumers[*input] = Consumer { step, side, operator: plan.operator_number(step) };
            }
        }
        let processors = (0..plan.steps.len()).filter_map(|step| processor(&plan, step)).collect();
        Ok(Self { sink: Sink::new(&plan, registry)?, plan, consumers, processors })
    }

    /// Takes a row of the step `from` to the sink, or appends a job for the next operator with state.
    pub fn forward(&mut self, mut from: usize, mut row: Row, jobs: &mut Vec<Job>, turn: &mut Turn<'_>) -> Result<(), Failure> {
        loop {
            let Consumer { step, side, operator } = self.consumers[from];
            turn.space.step = step;
            match &self.plan.steps[step].operator {
                Operator::Filter { predicate } => {
                    row.is_null = row.is_null || !turn.holds(predicate, &row.values);
                    if row.is_null && self.plan.steps[step].kind == SourceKind::Stream {
                        return Ok(());
                    }
                }
                Operator::Rekey { key, .. } => rekey(&mut row, key, self.plan.steps[from].operator.fields(), turn),
                Operator::Project { .. } => return self.sink.write(row, turn),
                Operator::FlatMap { .. } | Operator::Aggregate(_) | Operator::Join(_) => {
                    jobs.push(Job { operator, side, row, ..Job::default() });
                    return Ok(());
                }
                Operator::Source { .. } => unreachable!("a source has no input"),
            }
            from = step;
        }
    }

    /// Runs jobs until none is left, or until the turn has done its share.
    pub fn run(&mut self, jobs: &mut Vec<Job>, turn: &mut Turn<'_>) -> Result<(), Failure> {
        while let Some(job) = jobs.pop_if(|_| turn.work < WORK_PER_CALL_MAX) {
            let older = jobs.len();
            if job.operator == QUERY {
                ResultTable::expire(job, turn)?;
            } else {
                self.run_operator(job, jobs, turn)?;
            }
            jobs.append(&mut turn.space.jobs);
            jobs[older..].reverse();
        }
        if self.sink.is_complete() {
            jobs.clear();
        }
        Ok(())
    }

    fn run_operator(&mut self, job: Job, jobs: &mut Vec<Job>, turn: &mut Turn<'_>) -> Result<(), Failure> {
        let operator = job.operator;
        let &(ref processor, step) = self.processors.get(usize::from(operator) - 1).ok_or_else(Failure::damaged_state)?;
        let (before, timestamp) = (turn.space.counters, job.row.timestamp);
        // The rows of an aggregate with `HAVING` are those of the step after it.
        turn.space.step = step - usize::from(self.plan.steps[step].operator.predicate().is_some());
        match job.action {
            Action::Accept => processor.accept(job.side, job.row, turn)?,
            Action::Expand | Action::Close | Action::Forget => processor.resume(job, turn)?,
            Action::Delete => delete(job, turn)?,
            Action::Emit => turn.emit(job.row),
        }
        if turn.space.counters != before {
            turn.report_dropped(before, timestamp);
        }
        let mut rows = take(&mut turn.space.rows);
        // Headers and the projection can make each of these rows far larger than the operator knows.
        let work_end = turn.work + WORK_PER_CALL_MAX;
        for row in rows.drain(..) {
            if turn.work < work_end {
                self.forward(step, row, jobs, turn)?;
            } else {
                jobs.push(Job { operator, action: Action::Emit, row, ..Job::default() });
            }
        }
        turn.space.rows = rows;
        Ok(())
    }
}

fn processor(plan: &Plan, step: usize) -> Option<(Box<dyn Processor>, usize)> {
    let mut last_step = step;
    let processor: Box<dyn Processor> = match &plan.steps[step].operator {
        Operator::Source { .. } | Operator::Filter { .. } | Operator::Rekey { .. } | Operator::Project { .. } => return None,
        Operator::FlatMap { calls } => Box::new(FlatMap { operator: plan.operator_number(step), calls: calls.clone() }),
        Operator::Aggregate(aggregate) => {
            let grouper = Grouper::new(plan, step, aggregate);
            last_step += usize::from(grouper.having.is_some());
            match aggregate.window {
                None => Box::new(RunningAggregate::new(grouper, &plan.steps[plan.steps[step].inputs[0]])),
                Some(window) if window.kind == WindowKind::Session => Box::new(Sessions { grouper, window }),
                Some(window) => Box::new(TimeWindows { grouper, window }),
            }
        }
        Operator::Join(join) => {
            let joiner = Joiner::new(plan, step, join);
            let (tasks, key) = (plan.steps[step].partitions, plan.steps[step].key.clone());
            match join.method {
                JoinMethod::StreamStream(within) => {
                    Box::new(StreamJoin::new(joiner, within, tasks, plan.steps[step + 1].operator.predicate()))
                }
                JoinMethod::StreamTable => Box::new(StreamTableJoin(joiner)),
                JoinMethod::TableTable => Box::new(TableTableJoin(joiner)),
                JoinMethod::ForeignKey => Box::new(ForeignKeyJoin { joiner, foreign_key: join.left_key.clone(), key }),
            }
        }
    };
    Some((processor, last_step))
}

/// For a record without a value, only expressions over its key have a result.
fn rekey(row: &mut Row, key: &[Expr], fields: &[SourceField], turn: &mut Turn<'_>) {
    let reads_only_key = |part: &Expr| part.columns().iter().all(|at| fields.get(*at).is_some_and(|field| field.is_key()));
    let budget = &mut RowBudget::default();
    row.key.clear();
    for part in key {
        row.key.push(if !row.is_null || reads_only_key(part) { turn.evaluate(part, &row.values, budget) } else { Value::Null });
    }
}

fn delete(mut job: Job, turn: &mut Turn<'_>) -> Result<(), Failure> {
    for (key, _) in turn.page(&mut job.ranges, PAGE_ENTRIES_MAX)?.entries() {
        turn.state.delete(key)?;
    }
    turn.defer(job);
    Ok(())
}
