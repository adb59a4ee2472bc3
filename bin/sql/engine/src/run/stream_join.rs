//! Joins two streams within a span of time.
//!
//! Each side keeps its rows until its own stream time is more than `before + after + grace` ahead of them. The rows lie in segments of
//! time that are at least as long as the span. So a row looks for partners in at most two ranges, and expiry needs no index.

use ottla_sql_language::ast::JoinKind;
use ottla_sql_language::{Expr, ExprKind};

use super::backlog::{Action, Job};
use super::clock::Clock;
use super::row::{Row, Side, copies_per_page};
use super::table_join::Joiner;
use super::turn::{Processor, Turn};
use crate::failure::Failure;
use crate::limits::PAGE_ENTRIES_MAX;
use crate::plan::{Within, is_repeatable};
use crate::state::codec::{Cursor, write_list};
use crate::state::key::{Key, Store};
use crate::state::page::{Page, Ranges};

/// A shorter segment would make most records look for expired rows.
const SEGMENT_MS_MIN: i64 = 1_000;

pub struct StreamJoin {
    joiner: Joiner,
    within: Within,
    tasks: u32,
    retention_ms: i64,
    segment_ms: i64,
    /// For each side of an inner join, the parts of `WHERE` that read only that side. A row that fails one needs no state.
    conditions: [Vec<Expr>; 2],
}

impl Processor for StreamJoin {
    fn accept(&self, side: Side, row: Row, turn: &mut Turn<'_>) -> Result<(), Failure> {
        let operator = self.joiner.operator;
        let Some(mut row) = self.joiner.admit(side, row, turn) else { return Ok(()) };
        // The key decides the task, not the partition: producers with different hashes must still meet.
        row.task = turn.task_of(&row.key, self.tasks);
        let (before, now) = turn.clock(operator, row.task)?.advance(side, row.timestamp);
        self.expire(side, row.task, [before, now], turn);
        if before.time() < now.time() && (self.waits(Side::Left) || self.waits(Side::Right)) {
            // Older unmatched rows go out first. The row then enters again, and finds that the time has not moved.
            let closed = Key::new(operator, Store::Unmatched).number(row.task).span(before.time()..now.time());
            turn.space.jobs.extend([Job::over(operator, Action::Close, closed), Job { operator, side, row, ..Job::default() }]);
            return Ok(());
        }
        // The filter behind the join reports a failure.
        let is_false = |part: &Expr| {
            let holds = part.holds(&row.values, &mut turn.space.context);
            matches!(turn.space.context.explain(holds), (false, None))
        };
        if self.conditions[side as usize].iter().any(is_false) {
            return Ok(());
        }
        if row.timestamp >= self.oldest(side, now) {
            let key = self.prefix(side, row.timestamp / self.segment_ms, &row).number(row.timestamp).number(now.sequence);
            turn.put(&key, |out| write_list(out, &row.values))?;
        } else {
            turn.space.counters.late_rows += 1;
        }
        let mut ranges = self.partner_ranges(side, &row, now);
        let page = turn.page(&mut ranges, copies_per_page(&row.values))?;
        if page.is_empty() {
            return self.leave_unmatched(side, row, now, turn);
        }
        self.join_page(&page, Job { operator, action: Action::Expand, side, row, ranges, position: 0 }, turn)
    }

    fn resume(&self, mut job: Job, turn: &mut Turn<'_>) -> Result<(), Failure> {
        if job.action == Action::Expand {
            let page = turn.page(&mut job.ranges, copies_per_page(&job.row.values))?;
            return self.join_page(&page, job, turn);
        }
        for (key, value) in turn.page(&mut job.ranges, PAGE_ENTRIES_MAX)?.entries() {
            turn.state.delete(key)?;
            let mut value = Cursor(value);
            turn.emit(self.joiner.join(Side::read(&mut value)?, Row::read(&mut value)?, None));
        }
        turn.defer(job);
        Ok(())
    }
}

impl StreamJoin {
    /// `filter` is the condition of the next step, which still tests each result.
    pub fn new(joiner: Joiner, within: Within, tasks: u32, filter: Option<&Expr>) -> Self {
        let filter = filter.filter(|_| joiner.kind == JoinKind::Inner);
        let (left, right) = (joiner.width(Side::Left), joiner.width(Side::Right));
        let conditions =
            [0..left, left..left + right].map(|columns| filter.map(|all| parts_over(all, &columns)).unwrap_or_default());
        let span_ms = within.before_ms + within.after_ms;
        let retention_ms = span_ms + within.grace_ms;
        Self { joiner, within, tasks, retention_ms, segment_ms: span_ms.max(retention_ms / 4).max(SEGMENT_MS_MIN), conditions }
    }

    fn expire(&self, side: Side, task: u32, clocks: [Clock; 2], turn: &mut Turn<'_>) {
        let operator = self.joiner.operator;
        let [first, end] = clocks.map(|clock| self.oldest(side, clock) / self.segment_ms);
        if first < end {
            turn.defer(Job::over(operator, Action::Delete, Key::new(operator, side.store()).number(task).span(first..end)));
        }
    }

    fn partner_ranges(&self, side: Side, row: &Row, now: Clock) -> Ranges {
        let other = side.other();
        let first = (row.timestamp - self.reach_ms(other)).max(self.oldest(other, now));
        let last = row.timestamp.saturating_add(self.reach_ms(side)).min(now.time_of(other));
        let segments = first / self.segment_ms..=last / self.segment_ms;
        segments.map(|segment| self.prefix(other, segment, row).span(first..last.saturating_add(1))).collect()
    }

    fn join_page(&self, page: &Page, job: Job, turn: &mut Turn<'_>) -> Result<(), Failure> {
        let (row, other) = (&job.row, job.side.other());
        let key_length = Key::fields(&self.joiner.table_key(other, row)).0.len();
        for (key, value) in page.entries() {
            let mut fields = Key::fields(key);
            let (task, _segment, _key) = (fields.narrow()?, fields.number()?, fields.take(key_length)?);
            let (timestamp, sequence) = (fields.number()?, fields.number()?);
            if self.waits(other) {
                turn.remove(&self.unmatched_key(task, self.closing_time(other, timestamp), sequence))?;
            }
            let partner = Cursor(value).row(self.joiner.width(other))?;
            turn.emit(self.joiner.join(job.side, Row { timestamp: timestamp.max(row.timestamp), ..row.clone() }, Some(partner)));
        }
        turn.defer(job);
        Ok(())
    }

    fn leave_unmatched(&self, side: Side, row: Row, now: Clock, turn: &mut Turn<'_>) -> Result<(), Failure> {
        let closing_time = self.closing_time(side, row.timestamp);
        if self.waits(side) && closing_time >= now.time() {
            turn.put(&self.unmatched_key(row.task, closing_time, now.sequence), |out| {
                out.push(side as u8);
                row.write(out);
            })?;
        } else if side.is_outer(self.joiner.kind) {
            turn.emit(self.joiner.join(side, row, None));
        }
        Ok(())
    }

    /// Whether an unmatched row of this side waits for its window to close.
    fn waits(&self, side: Side) -> bool {
        self.within.has_grace && side.is_outer(self.joiner.kind)
    }

    /// The most by which the partner of a row of this side may be newer.
    fn reach_ms(&self, side: Side) -> i64 {
        if side == Side::Left { self.within.after_ms } else { self.within.before_ms }
    }

    /// The last stream time at which an unmatched row still waits.
    fn closing_time(&self, side: Side, timestamp: i64) -> i64 {
        timestamp.saturating_add(self.reach_ms(side) + self.within.grace_ms)
    }

    /// The lowest timestamp that a side keeps.
    fn oldest(&self, side: Side, clock: Clock) -> i64 {
        (clock.time_of(side) - self.retention_ms).max(0)
    }

    fn prefix(&self, side: Side, segment: i64, row: &Row) -> Key {
        row.state_key(Key::new(self.joiner.operator, side.store()).number(row.task).number(segment), self.joiner.window)
    }

    fn unmatched_key(&self, task: u32, closing_time: i64, sequence: i64) -> Key {
        Key::new(self.joiner.operator, Store::Unmatched).number(task).number(closing_time).number(sequence)
    }
}

/// The parts of a conjunction that read only `columns`, rewritten for a row of just those columns.
fn parts_over(condition: &Expr, columns: &std::ops::Range<usize>) -> Vec<Expr> {
    if let ExprKind::And(parts) = &condition.kind {
        return parts.iter().flat_map(|part| parts_over(part, columns)).collect();
    }
    if !is_repeatable(condition) || !condition.columns().iter().all(|at| columns.contains(at)) {
        return Vec::new();
    }
    let mut part = condition.clone();
    part.map_columns(&|at| at - columns.start);
    vec![part]
}
