//! [`Peers`]: the tasks of a windowed aggregate whose rows stay in their partitions.
//!
//! Producers with different hashes put one key into several partitions. A hash of our own would unite the key, but it would also
//! mix the stream times, and so make the rows of a slower partition late. Instead, each task leaves a [`Trace`] of the windows that it
//! has had for a key. A row reads the traces of its key before it opens a window, and so asks only the tasks that have that key.
//!
//! A trace outlives its windows until all tasks have passed them, however long that takes. So no task opens a closed window again.
//! Each trace has one timer. If that fires early, it moves, so rows need not move it.
//!
//! The tasks also share a clock. Its left side is the time of the fastest task, its right side is a time that all have reached, and
//! its sequence orders the rows of all tasks.

use ottla_sql_language::Value;

use super::backlog::{Action, Job};
use super::clock::Clock;
use super::group::Grouper;
use super::row::{Row, Side};
use super::turn::Turn;
use crate::failure::Failure;
use crate::limits::{PAGE_ENTRIES_MAX, TRACE_RUNS_MAX};
use crate::plan::Window;
use crate::source::WindowKind;
use crate::state::codec::{Cursor, write_count, write_number};
use crate::state::key::{Key, Store};

/// The task whose clock all tasks share. No partition has this number.
const ALL: u32 = u32::MAX;

/// Advances or gaps that a timer skips when it moves, so that a busy key does not move it for each window.
const TIMER_SKIP: i64 = 8;

pub struct Peers<'a> {
    grouper: &'a Grouper,
    window: &'a Window,
}

/// The windows that a task has opened for a key, or the sessions that it has closed.
pub struct Trace {
    pub task: u32,
    /// The first and the last start of windows that follow each other, or the bounds of a session. Oldest first.
    runs: Vec<[i64; 2]>,
}

impl Trace {
    /// Whether a run is at most `distance_ms` from `time`.
    pub fn is_near(&self, time: i64, distance_ms: i64) -> bool {
        self.runs.iter().any(|[first, last]| (first - distance_ms..=last.saturating_add(distance_ms)).contains(&time))
    }

    fn read(task: u32, mut value: Cursor<'_>) -> Result<Self, Failure> {
        let time = |cursor: &mut Cursor<'_>| Some(cursor.number()?).filter(|time| *time >= 0).ok_or_else(Failure::damaged_state);
        Ok(Self { task, runs: value.repeated(|cursor| Ok([time(cursor)?, time(cursor)?]))? })
    }

    fn write(&self, out: &mut Vec<u8>) {
        write_count(out, self.runs.len());
        self.runs.iter().flatten().for_each(|time| write_number(out, *time));
    }

    /// Joins runs that are at most `step_ms` apart. A full trace also joins its oldest two, so it never loses a window.
    fn add(&mut self, run: [i64; 2], step_ms: i64) {
        self.runs.insert(self.runs.partition_point(|other| *other < run), run);
        self.runs.dedup_by(|[first, last], [_, end]| {
            let follows = *first - step_ms <= *end;
            if follows {
                *end = (*end).max(*last);
            }
            follows
        });
        if self.runs.len() > TRACE_RUNS_MAX {
            let [first, _] = self.runs.remove(0);
            self.runs[0][0] = first;
        }
    }
}

impl<'a> Peers<'a> {
    /// `None` unless the plan unites partitions.
    pub fn of(grouper: &'a Grouper, window: &'a Window, turn: &Turn<'_>) -> Option<Self> {
        (grouper.unites_partitions && !turn.space.has_one_task).then_some(Self { grouper, window })
    }

    /// Notes a row that has moved the clock of its task, and returns the shared clock. It may leave a job for [`Peers::forget`].
    pub fn advance(&self, timestamp: i64, turn: &mut Turn<'_>) -> Result<Clock, Failure> {
        let Grouper { operator, tasks, .. } = *self.grouper;
        let (_, shared) = turn.clock(operator, ALL)?.advance(Side::Left, timestamp);
        // On average, a row reads one clock.
        if shared.sequence % i64::from(tasks) == 0 {
            let (before, mut slowest) = (self.first_needed(turn)?, i64::MAX);
            for task in 0..tasks {
                slowest = slowest.min(turn.clock(operator, task)?.time());
            }
            turn.clock(operator, ALL)?.raise(Side::Right, slowest);
            let due = before..self.first_needed(turn)?;
            if !due.is_empty() {
                turn.defer(Job::over(operator, Action::Forget, Key::new(operator, Store::TraceTimers).span(due)));
            }
        }
        Ok(shared)
    }

    /// The traces of a key in all tasks. Most keys have at most one.
    pub fn traces(&self, key: &[Value], turn: &mut Turn<'_>) -> Result<Vec<Trace>, Failure> {
        let (range, mut traces) = (self.prefix(key).extensions(), Vec::new());
        turn.state.scan(&range.start, &range.end, &mut |stored, value| {
            traces.push(Cursor(&stored[range.start.len()..]).narrow().and_then(|task| Trace::read(task, Cursor(value))));
            true
        })?;
        turn.work += traces.len();
        traces.into_iter().collect()
    }

    /// Adds a run to the trace of the row's key and task, unless all tasks have passed it.
    pub fn record(&self, row: &Row, run: [i64; 2], turn: &mut Turn<'_>) -> Result<(), Failure> {
        let (place, first_needed) = (self.prefix(&row.key).number(row.task), self.first_needed(turn)?);
        if run[1] < first_needed {
            return Ok(());
        }
        let mut trace = Trace { task: row.task, runs: Vec::new() };
        if let Some(value) = turn.get(&place)? {
            trace = Trace::read(row.task, value)?;
        } else {
            self.set_timer(run[1], &place, turn)?;
        }
        trace.runs.retain(|[_, last]| *last >= first_needed);
        trace.add(run, self.window.advance_ms);
        turn.put(&place, |out| trace.write(out))
    }

    /// Fires a page of timers. Deletes the traces that all tasks have passed.
    pub fn forget(&self, mut job: Job, turn: &mut Turn<'_>) -> Result<(), Failure> {
        let first_needed = self.first_needed(turn)?;
        for (timer, _) in turn.page(&mut job.ranges, PAGE_ENTRIES_MAX)?.entries() {
            turn.state.delete(timer)?;
            let mut fields = Key::fields(timer);
            let (_due, mut place) = (fields.number()?, Key::new(self.grouper.operator, Store::Traces));
            place.0.extend_from_slice(fields.0);
            let trace = Trace::read(ALL, turn.get(&place)?.ok_or_else(Failure::damaged_state)?)?;
            if let Some([_, last]) = trace.runs.last().filter(|[_, last]| *last >= first_needed) {
                self.set_timer(last.saturating_add(self.window.advance_ms.saturating_mul(TIMER_SKIP)), &place, turn)?;
            } else {
                turn.state.delete(&place)?;
            }
        }
        turn.defer(job);
        Ok(())
    }

    /// No task needs a run that ends earlier: a row for it is late by the time of its own task.
    fn first_needed(&self, turn: &mut Turn<'_>) -> Result<i64, Failure> {
        let Window { kind, size_ms, grace_ms, .. } = *self.window;
        let slowest = turn.clock(self.grouper.operator, ALL)?.time_of(Side::Right);
        Ok(match kind {
            WindowKind::Session => (slowest - size_ms - grace_ms).saturating_sub(size_ms).max(0),
            WindowKind::Tumbling | WindowKind::Hopping => self.window.first_open(slowest),
        })
    }

    fn set_timer(&self, due: i64, place: &Key, turn: &mut Turn<'_>) -> Result<(), Failure> {
        let mut timer = Key::new(self.grouper.operator, Store::TraceTimers).number(due);
        timer.0.extend_from_slice(Key::fields(place).0);
        turn.put(&timer, |out| out.push(1))
    }

    fn prefix(&self, key: &[Value]) -> Key {
        Key::new(self.grouper.operator, Store::Traces).columns(key)
    }
}
