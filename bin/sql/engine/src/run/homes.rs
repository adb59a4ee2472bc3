//! Keeps the windows of a key in one task, when `GROUP BY` names the key of a stream with several partitions.
//!
//! Producers with different hashes put one key into several partitions. The key's *home* is the partition of its first row, and its
//! later rows move there. A hash of our own would unite the key too, but it would mix the stream times of all partitions.
//!
//! Time is cut into periods, each at least as long as a window stays open. The state forgets a home when all tasks are two periods
//! past the key's newest row. Then no task can open one of its windows again.

use super::backlog::{Action, Job};
use super::row::Row;
use super::turn::Turn;
use crate::failure::Failure;
use crate::limits::PAGE_ENTRIES_MAX;
use crate::plan::Window;
use crate::state::codec::{Cursor, write_number};
use crate::state::key::{Key, Store};

/// Each period costs one write for each key, and one pass over all homes.
const PERIOD_MS_MIN: i64 = 60_000;

pub struct Homes {
    operator: u8,
    tasks: u32,
    period_ms: i64,
}

impl Homes {
    pub fn new(operator: u8, tasks: u32, window: Window) -> Self {
        Self { operator, tasks, period_ms: PERIOD_MS_MIN.max(window.size_ms + window.grace_ms) }
    }

    /// The home of the row's key. A key without one stays in the row's task.
    pub fn settle(&self, row: &Row, turn: &mut Turn<'_>) -> Result<u32, Failure> {
        let (key, period) = (Key::new(self.operator, Store::Homes).columns(&row.key), row.timestamp / self.period_ms);
        let (task, newest) = turn.get(&key)?.map(read).transpose()?.unwrap_or((row.task, -1));
        if newest < period {
            turn.put(&key, |out| [task.into(), period].into_iter().for_each(|number| write_number(out, number)))?;
        }
        Ok(task)
    }

    /// Leaves a job for [`Homes::forget`] if the slowest task has just begun a period. Its row has that period as the timestamp.
    pub fn pass_time(&self, before: i64, now: i64, turn: &mut Turn<'_>) -> Result<(), Failure> {
        let (old, mut slowest) = (before / self.period_ms, now / self.period_ms);
        for task in 0..self.tasks {
            if slowest <= old {
                break;
            }
            slowest = slowest.min(turn.clock(self.operator, task)?.time() / self.period_ms);
        }
        if slowest > old {
            let all = Job::over(self.operator, Action::Close, Key::new(self.operator, Store::Homes).extensions());
            turn.defer(Job { row: Row { timestamp: slowest, ..Row::default() }, ..all });
        }
        Ok(())
    }

    /// Whether [`Homes::pass_time`] has left this job.
    pub fn owns(job: &Job) -> bool {
        job.ranges.front().is_some_and(|range| range.start.get(1) == Some(&(Store::Homes as u8)))
    }

    /// Deletes the old homes of one page.
    pub fn forget(mut job: Job, turn: &mut Turn<'_>) -> Result<(), Failure> {
        for (key, value) in turn.page(&mut job.ranges, PAGE_ENTRIES_MAX)?.entries() {
            let (_, newest) = read(Cursor(value))?;
            if newest < job.row.timestamp - 1 {
                turn.state.delete(key)?;
            }
        }
        turn.defer(job);
        Ok(())
    }
}

/// The task of a key, and the period of its newest row.
fn read(mut value: Cursor<'_>) -> Result<(u32, i64), Failure> {
    Ok((value.narrow()?, value.number()?))
}
