//! The rows of a result that is a table without an aggregate.
//!
//! A row with a window has a timer, and expires when `end < newest end in its task - retention`. Windows move this time, not
//! timestamps, because a producer may write an old window with the time of its clock.

use ottla_sql_language::Value;

use super::backlog::{Action, Job};
use super::row::{Row, Side};
use super::turn::Turn;
use crate::failure::Failure;
use crate::limits::PAGE_ENTRIES_MAX;
use crate::plan::Plan;
use crate::source::KeyWindow;
use crate::state::key::{Key, QUERY, Store};

pub struct ResultTable {
    window: Option<KeyWindow>,
    retention_ms: Option<i64>,
}

impl ResultTable {
    pub fn new(plan: &Plan) -> Self {
        Self { window: plan.result().window, retention_ms: plan.sources().next().and_then(|first| first.retention_ms) }
    }

    /// Stores `values` under the row's key, or deletes that key. Returns false for the deletion of a missing row.
    pub fn set(&self, row: &Row, values: Option<&[Value]>, turn: &mut Turn<'_>) -> Result<bool, Failure> {
        let key = row.state_key(Key::new(QUERY, Store::Result), self.window);
        if let Some((window, retention_ms)) = self.window.zip(self.retention_ms) {
            let timers = Key::new(QUERY, Store::ExpiryTimers).number(row.task);
            let timer = row.state_key(timers.clone().number(row.window.end), self.window);
            // Any eight bytes look like a window. A key without one must not expire the whole table.
            let time = row.window.end.min(row.timestamp.saturating_add(window.size_ms.unwrap_or(0)));
            let (before, now) = turn.clock(QUERY, row.task)?.advance(Side::Left, time);
            let expired = before.time() - retention_ms..now.time() - retention_ms;
            if row.window.end < expired.end {
                // A reader may still have this row, so its tombstone must go out. State from before the timers may have it too.
                return turn.remove(&key).map(|_| true);
            } else if values.is_none() {
                turn.remove(&timer)?;
            } else if turn.get(&timer)?.is_none() {
                turn.state.put(&timer, &[1])?;
            }
            if !expired.is_empty() {
                turn.defer(Job::over(QUERY, Action::Close, timers.span(expired)));
            }
        }
        turn.set_row(&key, row.timestamp, values)
    }

    /// Deletes a page of timers, and their rows.
    pub fn expire(mut job: Job, turn: &mut Turn<'_>) -> Result<(), Failure> {
        for (timer, _) in turn.page(&mut job.ranges, PAGE_ENTRIES_MAX)?.entries() {
            let mut fields = Key::fields(timer);
            let (_task, _end) = (fields.number()?, fields.number()?);
            turn.state.delete(&[&Key::new(QUERY, Store::Result)[..], fields.0].concat())?;
            turn.state.delete(timer)?;
        }
        turn.defer(job);
        Ok(())
    }
}
