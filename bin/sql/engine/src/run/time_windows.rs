//! `GROUP BY` in tumbling and hopping windows.
//!
//! A window is `[start, start + size)`, and closes when `stream time ≥ start + size + grace`. Keys in the state begin with the start,
//! so the windows that close or expire together are one range. One record can do both to a window: its final row goes out first.

use std::mem::take;

use super::backlog::{Action, Job};
use super::group::{Group, Grouper};
use super::row::{Bounds, Row, Side};
use super::turn::{Processor, Turn};
use crate::failure::Failure;
use crate::limits::{PAGE_ENTRIES_MAX, WORK_PER_CALL_MAX};
use crate::plan::Window;
use crate::state::codec::Cursor;
use crate::state::key::{Key, Store};

pub struct TimeWindows {
    pub grouper: Grouper,
    pub window: Window,
}

impl Processor for TimeWindows {
    fn accept(&self, side: Side, row: Row, turn: &mut Turn<'_>) -> Result<(), Failure> {
        let Self { grouper, window } = self;
        let Some(mut row) = grouper.assign(row, turn) else { return Ok(()) };
        let (before, now) = turn.clock(grouper.operator, row.task)?.advance(side, row.timestamp);
        let (task, first, first_open) = (row.task, window.first_start(row.timestamp), window.first_open(now.time()));
        turn.space.counters.late_rows += u64::from(first < first_open);
        row.window.start = first.max(first_open);
        self.add(row, turn)?;
        if before.time() < now.time() {
            self.pass_time(task, before.time(), now.time(), turn);
        }
        Ok(())
    }

    fn resume(&self, job: Job, turn: &mut Turn<'_>) -> Result<(), Failure> {
        if job.action == Action::Expand { self.add(job.row, turn) } else { self.close(job, turn) }
    }
}

impl TimeWindows {
    /// Adds a row to its windows, from the one at `row.window.start` on.
    fn add(&self, mut row: Row, turn: &mut Turn<'_>) -> Result<(), Failure> {
        let Self { grouper, window } = self;
        let (first, last) = (row.window.start, window.last_start(row.timestamp));
        let starts = std::iter::successors(Some(first), |start| start.checked_add(window.advance_ms));
        for start in starts.take_while(|start| *start <= last) {
            row.window = Bounds::of_size(start, window.size_ms);
            if start > first && turn.work >= WORK_PER_CALL_MAX {
                turn.space.jobs.push(Job { operator: grouper.operator, action: Action::Expand, row, ..Job::default() });
                break;
            }
            let stored = self.prefix(row.task).number(start).columns(&row.key);
            let mut group = grouper.load(&stored, turn)?;
            grouper.add(&mut group, &row, 0, turn)?;
            let key = if start == last { take(&mut row.key) } else { row.key.clone() };
            grouper.save(&stored, group, Row { key, values: Vec::new(), ..row }, turn)?;
        }
        Ok(())
    }

    /// Gives the final rows of windows that have closed.
    fn close(&self, mut job: Job, turn: &mut Turn<'_>) -> Result<(), Failure> {
        let Self { grouper, window } = self;
        for (stored, value) in turn.page(&mut job.ranges, PAGE_ENTRIES_MAX)?.entries() {
            let mut fields = Key::fields(stored);
            let (task, start, key) = (fields.narrow()?, fields.number()?, fields.key(&grouper.key)?);
            let group = Group::read(Cursor(value), &grouper.aggregate)?;
            if !group.is_visible {
                continue;
            }
            turn.emit(
                group.result(
                    &grouper.aggregate,
                    Row { task, key, window: Bounds::of_size(start, window.size_ms), ..Row::default() },
                ),
            );
        }
        turn.defer(job);
        Ok(())
    }

    fn pass_time(&self, task: u32, before: i64, now: i64, turn: &mut Turn<'_>) {
        let Self { grouper, window } = self;
        let closed = window.first_open(before)..window.first_open(now);
        let expired =
            if grouper.is_materialized { window.first_retained(before)..window.first_retained(now) } else { closed.clone() };
        if grouper.mutation.expires_before_closing() && grouper.is_materialized {
            turn.defer(Job::over(grouper.operator, Action::Delete, self.prefix(task).span(expired.clone())));
        }
        if grouper.aggregate.emit_final && !closed.is_empty() {
            turn.defer(Job::over(grouper.operator, Action::Close, self.prefix(task).span(closed)));
        }
        if !expired.is_empty() {
            turn.defer(Job::over(grouper.operator, Action::Delete, self.prefix(task).span(expired)));
        }
    }

    fn prefix(&self, task: u32) -> Key {
        Key::new(self.grouper.operator, Store::Windows).number(task)
    }
}
