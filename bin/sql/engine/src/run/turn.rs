//! All that an operator can touch during one call of the query.

use std::fmt::Display;
use std::sync::Arc;

use ottla_sql_language::{Column, Context, Expr, Value};

use super::backlog::Job;
use super::clock::{Clock, Clocks};
use super::row::{Row, Side};
use super::row_budget::RowBudget;
use crate::failure::Failure;
use crate::incident::{Incident, Kind, Place, column_in, columns_of, names};
use crate::plan::{Operator, Plan};
use crate::record::{Header, Output, partition_of};
use crate::state::State;
use crate::state::codec::{Cursor, write_key, write_list, write_number};
use crate::state::page::{Page, Ranges};

/// An operator with state. It holds only its part of the plan.
pub trait Processor: Send {
    /// Takes a row of an input.
    fn accept(&self, side: Side, row: Row, turn: &mut Turn<'_>) -> Result<(), Failure>;

    /// Does one page of a job that the operator has left.
    fn resume(&self, _job: Job, _turn: &mut Turn<'_>) -> Result<(), Failure> {
        Err(Failure::damaged_state())
    }
}

/// Counts the rows that needed special treatment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    /// Rows that came after a window of theirs had closed.
    pub late_rows: u64,
    /// Rows that a table, a join or `GROUP BY` dropped because their key is null.
    pub null_keys: u64,
    /// Records of a join that are not in the partition that Kafka's Java producer chooses. The join still finds them.
    pub misplaced_keys: u64,
    /// Expressions that failed and gave null.
    pub failed_expressions: u64,
}

/// The parts of a turn that outlive it.
pub struct Workspace {
    pub context: Context,
    pub counters: Counters,
    pub clocks: Clocks,
    pub has_one_task: bool,
    /// The results of the running operator. They go on before its jobs.
    pub rows: Vec<Row>,
    /// The jobs that the running operator leaves, in their order.
    pub jobs: Vec<Job>,
    /// The last record. After a restart, its unfinished work has none.
    pub place: Option<Place>,
    /// The running step.
    pub step: usize,
    plan: Arc<Plan>,
    buffer: Vec<u8>,
}

pub struct Turn<'a> {
    pub state: &'a mut dyn State,
    pub output: &'a mut dyn Output,
    pub headers: &'a [Header<'a>],
    /// The value of the record, during the first call for it.
    pub record: Option<&'a [u8]>,
    pub space: &'a mut Workspace,
    /// The work so far, in the units of [`WORK_PER_CALL_MAX`](crate::limits::WORK_PER_CALL_MAX).
    pub work: usize,
}

impl Workspace {
    pub fn new(plan: Arc<Plan>, seed: u64) -> Self {
        let (counters, clocks, rows, jobs, buffer) = Default::default();
        Self {
            context: Context::new(0, seed),
            counters,
            clocks,
            has_one_task: false,
            rows,
            jobs,
            place: None,
            step: 0,
            plan,
            buffer,
        }
    }

    /// The columns that the running step takes.
    fn input(&self) -> &[Column] {
        self.plan.steps[self.step].inputs.first().map_or(&[], |input| &self.plan.steps[*input].columns)
    }

    /// The columns from which the running step takes its key.
    fn key_columns(&self) -> Option<String> {
        let step = &self.plan.steps[self.step];
        let Operator::Aggregate(aggregate) = &step.operator else { return names(&step.key) };
        columns_of(&aggregate.group_by, self.input())
    }
}

impl Turn<'_> {
    pub fn emit(&mut self, row: Row) {
        self.work += 1;
        self.space.rows.push(row);
    }

    /// Leaves a job for later, unless it has nothing more to read.
    pub fn defer(&mut self, job: Job) {
        if !job.ranges.is_empty() {
            self.space.jobs.push(job);
        }
    }

    /// The value of an expression; null if it fails.
    pub fn evaluate(&mut self, expression: &Expr, row: &[Value], budget: &mut RowBudget) -> Value {
        let result = budget.spend(|| expression.evaluate(row, &mut self.space.context));
        let (value, failure) = self.space.context.explain(result);
        if let Some(failure) = failure {
            self.report(Kind::FailedExpression, columns_of([expression], self.space.input()), failure);
        }
        value
    }

    pub fn holds(&mut self, predicate: &Expr, row: &[Value]) -> bool {
        let holds = predicate.holds(row, &mut self.space.context);
        let (holds, failure) = self.space.context.explain(holds);
        if let Some(failure) = failure {
            // A filter has the columns of its input, and `HAVING` reads those of its aggregate.
            let column = columns_of([predicate], &self.space.plan.steps[self.space.step].columns);
            self.report(Kind::FailedExpression, column, failure);
        }
        holds
    }

    pub fn or_default<T: Default>(&mut self, result: Result<T, impl Display>) -> T {
        result.map_err(|failure| self.report(Kind::FailedExpression, self.arguments(), failure)).unwrap_or_default()
    }

    /// Stops the query if an aggregate function would give wrong results from now on.
    pub fn check(&mut self, result: Result<(), ottla_sql_language::Failure>) -> Result<(), Failure> {
        match result {
            Err(failure) if failure.is_fatal() => return Err(Failure::Fatal(failure.to_string())),
            Err(failure) => self.report(Kind::FailedExpression, self.arguments(), failure),
            Ok(()) => {}
        }
        Ok(())
    }

    /// Counts and logs the failure of an expression.
    #[cold]
    pub fn report(&mut self, kind: Kind, column: Option<String>, failure: impl Display) {
        let cause = failure.to_string();
        self.space.counters.failed_expressions += 1;
        self.output.warning(&cause);
        self.output.incident(self.incident(kind, column, cause), self.record);
    }

    /// Reports the rows that the running operator has counted as dropped since `before`.
    #[cold]
    pub fn report_dropped(&mut self, before: Counters, timestamp: i64) {
        for _ in before.null_keys..self.space.counters.null_keys {
            self.output.incident(self.incident(Kind::NullKey, self.space.key_columns(), "The key is null."), self.record);
        }
        for _ in before.late_rows..self.space.counters.late_rows {
            let cause = format!("The row has the time {timestamp}, and came after its window had closed.");
            self.output.incident(self.incident(Kind::LateRow, None, cause), self.record);
        }
    }

    /// Reports the row at which the query stops.
    #[cold]
    pub fn report_stop(&mut self, failure: &Failure) {
        let Failure::Fatal(cause) = failure else { return };
        let step = &self.space.plan.steps[self.space.step];
        let incident = if matches!(step.operator, Operator::Project { .. }) {
            self.incident(Kind::BadResult, column_in(cause, step.key.iter().chain(&step.columns)), cause)
        } else {
            self.incident(Kind::FailedQuery, self.arguments(), cause)
        };
        self.output.incident(Incident { stops: true, ..incident }, self.record);
    }

    fn incident(&self, kind: Kind, column: Option<String>, cause: impl ToString) -> Incident {
        let step = self.space.plan.steps[self.space.step].operator.name();
        Incident { place: self.space.place, ..Incident::new(kind, step, cause).in_column(column) }
    }

    /// The columns that the aggregate functions or the table functions of the running step read.
    fn arguments(&self) -> Option<String> {
        match &self.space.plan.steps[self.space.step].operator {
            Operator::Aggregate(it) => columns_of(it.calls.iter().flat_map(|call| &call.arguments), self.space.input()),
            Operator::FlatMap { calls } => columns_of(calls.iter().flat_map(|call| &call.arguments), self.space.input()),
            Operator::Source { .. }
            | Operator::Filter { .. }
            | Operator::Rekey { .. }
            | Operator::Join(_)
            | Operator::Project { .. } => None,
        }
    }

    /// The task for a key. A simple key goes where Kafka's Java producer puts it in the format `KAFKA`.
    pub fn task_of(&mut self, key: &[Value], tasks: u32) -> u32 {
        match key {
            _ if tasks == 1 || self.space.has_one_task => 0,
            [Value::String(text)] => partition_of(text.as_bytes(), tasks),
            [Value::Integer(number)] => partition_of(&number.to_be_bytes(), tasks),
            [Value::Bigint(number)] => partition_of(&number.to_be_bytes(), tasks),
            _ => {
                self.space.buffer.clear();
                write_key(&mut self.space.buffer, key);
                partition_of(&self.space.buffer, tasks)
            }
        }
    }

    pub fn clock(&mut self, operator: u8, task: u32) -> Result<&mut Clock, Failure> {
        self.space.clocks.get(self.state, operator, task)
    }

    pub fn get(&mut self, key: &[u8]) -> Result<Option<Cursor<'_>>, Failure> {
        Ok(self.state.get(key, &mut self.space.buffer)?.then_some(Cursor(&self.space.buffer)))
    }

    pub fn put(&mut self, key: &[u8], write: impl FnOnce(&mut Vec<u8>)) -> Result<(), Failure> {
        self.space.buffer.clear();
        write(&mut self.space.buffer);
        self.work += 1 + (key.len() + self.space.buffer.len()) / 1024;
        Ok(self.state.put(key, &self.space.buffer)?)
    }

    /// Deletes an entry, and returns whether it existed. A missing entry costs no record in the changelog.
    pub fn remove(&mut self, key: &[u8]) -> Result<bool, Failure> {
        let exists = self.get(key)?.is_some();
        if exists {
            self.state.delete(key)?;
        }
        Ok(exists)
    }

    /// The timestamp and the columns of a table's row.
    pub fn get_row(&mut self, key: &[u8], width: usize) -> Result<Option<(i64, Vec<Value>)>, Failure> {
        self.get(key)?.map(|mut cursor| Ok((cursor.number()?, cursor.row(width)?))).transpose()
    }

    /// Stores a table's row, or deletes it if `values` is `None`. Returns false for the deletion of a missing row.
    pub fn set_row(&mut self, key: &[u8], timestamp: i64, values: Option<&[Value]>) -> Result<bool, Failure> {
        let Some(values) = values else { return self.remove(key) };
        self.put(key, |out| {
            write_number(out, timestamp);
            write_list(out, values);
        })?;
        Ok(true)
    }

    pub fn page(&mut self, ranges: &mut Ranges, entries_max: usize) -> Result<Page, Failure> {
        let page = Page::read(self.state, ranges, entries_max)?;
        self.work += page.len() + page.size_bytes() / 1024;
        Ok(page)
    }
}
