//! Table functions: one row gives a row for each result. Several functions run side by side, and the shorter ones give null.

use ottla_sql_language::{TableFunction, Value};

use super::backlog::{Action, Job};
use super::row::{Row, Side};
use super::row_budget::RowBudget;
use super::turn::{Processor, Turn};
use crate::failure::Failure;

/// Each result can repeat the whole record, so a page has few of them.
const PAGE_ROWS: usize = 8;

pub struct FlatMap {
    pub operator: u8,
    pub calls: Vec<TableFunction>,
}

impl Processor for FlatMap {
    fn accept(&self, _: Side, mut row: Row, turn: &mut Turn<'_>) -> Result<(), Failure> {
        if row.is_null {
            return Ok(());
        }
        let mut budget = RowBudget::default();
        for call in &self.calls {
            let results = budget.spend(|| call.evaluate(&row.values, &mut turn.space.context).map(Value::array));
            let (results, failure) = turn.space.context.explain(results);
            turn.or_default(failure.map_or(Ok(()), Err));
            row.values.push(results);
        }
        self.resume(Job { operator: self.operator, action: Action::Expand, row, ..Job::default() }, turn)
    }

    /// The job's row ends with an array of results for each call.
    fn resume(&self, mut job: Job, turn: &mut Turn<'_>) -> Result<(), Failure> {
        let row = &job.row;
        let (columns, results) = row.values.split_at(row.values.len().saturating_sub(self.calls.len()));
        let results = || results.iter().map(|array| array.as_array().unwrap_or_default());
        let count = results().map(<[Value]>::len).max().unwrap_or(0);
        let end = count.min(job.position + PAGE_ROWS);
        for at in job.position..end {
            let values =
                columns.iter().cloned().chain(results().map(|array| array.get(at).cloned().unwrap_or_default())).collect();
            turn.emit(Row { key: row.key.clone(), values, ..*row });
        }
        job.position = end;
        if end < count {
            turn.space.jobs.push(job);
        }
        Ok(())
    }
}
