//! `GROUP BY` in tumbling and hopping windows.
//!
//! A window is `[start, start + size)`, and closes when `stream time ≥ start + size + grace`. Keys in the state begin with the start,
//! so the windows that close or expire together are one range. One record can do both to a window: its final row goes out first.
//!
//! A window belongs to the task of its last row, which takes it from the other tasks. See [`Peers`].

use std::mem::take;

use super::backlog::{Action, Job};
use super::group::{Group, Grouper};
use super::peers::Peers;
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
        let (task, timestamp) = (row.task, row.timestamp);
        let (first, first_open) = (window.first_start(timestamp), window.first_open(now.time()));
        row.window.start = first.max(first_open);
        self.add(row, first < first_open, turn)?;
        if before.time() < now.time() {
            self.pass_time(task, before.time(), now.time(), turn);
        }
        if let Some(peers) = Peers::of(grouper, window, turn) {
            peers.advance(timestamp, turn)?;
        }
        Ok(())
    }

    fn resume(&self, job: Job, turn: &mut Turn<'_>) -> Result<(), Failure> {
        if job.action == Action::Forget {
            return Peers::of(&self.grouper, &self.window, turn).ok_or_else(Failure::damaged_state)?.forget(job, turn);
        }
        if job.action == Action::Expand { self.add(job.row, false, turn) } else { self.close(job, turn) }
    }
}

impl TimeWindows {
    /// Adds a row to its windows, from the one at `row.window.start` on.
    fn add(&self, mut row: Row, mut is_late: bool, turn: &mut Turn<'_>) -> Result<(), Failure> {
        let Self { grouper, window } = self;
        let (first, last) = (row.window.start, window.last_start(row.timestamp));
        let starts = std::iter::successors(Some(first), |start| start.checked_add(window.advance_ms));
        for start in starts.take_while(|start| *start <= last) {
            row.window = Bounds::of_size(start, window.size_ms);
            if start > first && turn.work >= WORK_PER_CALL_MAX {
                turn.space.jobs.push(Job { operator: grouper.operator, action: Action::Expand, row, ..Job::default() });
                break;
            }
            let Some((stored, mut group)) = self.find(&row, turn)? else {
                is_late = true;
                continue;
            };
            grouper.add(&mut group, &row, 0, turn)?;
            let key = if start == last { take(&mut row.key) } else { row.key.clone() };
            grouper.save(&stored, group, Row { key, values: Vec::new(), ..row }, turn)?;
        }
        turn.space.counters.late_rows += u64::from(is_late);
        Ok(())
    }

    /// The group of the row's key and window, with its place in the row's task. `None` if another task has closed it.
    fn find(&self, row: &Row, turn: &mut Turn<'_>) -> Result<Option<(Key, Group)>, Failure> {
        let (Self { grouper, window }, start) = (self, row.window.start);
        let place = |task| self.prefix(task).number(start).columns(&row.key);
        let own = place(row.task);
        if let Some(value) = turn.get(&own)? {
            return Ok(Some((own, Group::read(value, &grouper.aggregate)?)));
        }
        let Some(peers) = Peers::of(grouper, window, turn) else { return Ok(Some((own, grouper.empty()))) };
        let (mut open, mut is_closed) = (None, false);
        for trace in peers.traces(&row.key, turn)?.iter().filter(|trace| trace.task != row.task && trace.is_near(start, 0)) {
            let other = place(trace.task);
            if start < window.first_open(turn.clock(grouper.operator, trace.task)?.time()) {
                is_closed = true;
            } else if let Some(value) = turn.get(&other)? {
                open = Some(Group::read(value, &grouper.aggregate)?);
                // The key may have left that partition, whose time then stands still.
                turn.state.delete(&other)?;
                break;
            }
        }
        // A task that has passed the window may have lost it to another one before.
        if is_closed && open.is_none() {
            return Ok(None);
        }
        peers.record(row, [start; 2], turn)?;
        Ok(Some((own, open.unwrap_or_else(|| grouper.empty()))))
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
        let first_kept = |time| {
            let retained = if grouper.is_materialized { window.first_retained(time) } else { i64::MAX };
            retained.min(window.first_open(time))
        };
        let expired = first_kept(before)..first_kept(now);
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
