//! `GROUP BY` in session windows.
//!
//! A session is `[start, end]`, and closes when `end < stream time - gap - grace`. The open sessions of a key are more than a gap
//! apart, so a row touches at most two. The state has them by their start, newest first: a growing session rewrites one entry.
//!
//! Each open session has a timer at or before its end. A timer that fires early moves to the end, so rows need not move it.
//!
//! A session belongs to the task of its last row, which takes it from the other tasks. See [`Peers`].

use ottla_sql_language::Value;

use super::backlog::{Action, Job};
use super::group::{Group, Grouper};
use super::peers::Peers;
use super::row::{Bounds, Row, Side};
use super::turn::{Processor, Turn};
use crate::failure::Failure;
use crate::plan::Window;
use crate::state::codec::Cursor;
use crate::state::key::{Key, Store};
use crate::state::page::Page;

pub struct Sessions {
    pub grouper: Grouper,
    pub window: Window,
}

/// An open session. Its end is the timestamp of its group.
struct Open {
    task: u32,
    start: i64,
    group: Group,
}

impl Processor for Sessions {
    fn accept(&self, side: Side, row: Row, turn: &mut Turn<'_>) -> Result<(), Failure> {
        let Some(mut row) = self.grouper.assign(row, turn) else { return Ok(()) };
        let (before, now) = turn.clock(self.grouper.operator, row.task)?.advance(side, row.timestamp);
        let peers = Peers::of(&self.grouper, &self.window, turn);
        let mut touched = self.touched(&row, row.task, turn)?;
        if peers.is_some() {
            for task in self.other_tasks(&row, turn)? {
                touched.extend(self.touched(&row, task, turn)?);
            }
            touched.sort_by_key(|open| open.start);
        }
        row.window = Bounds {
            start: touched.first().map_or(row.timestamp, |open| row.timestamp.min(open.start)),
            end: touched.last().map_or(row.timestamp, |open| row.timestamp.max(open.group.timestamp)),
        };
        // A row that is late in another task may still have moved the time of its own.
        if before.time() < now.time() {
            self.pass_time(row.task, before.time(), now.time(), turn);
        }
        let shared = peers.map_or(Ok(now), |peers| peers.advance(row.timestamp, turn))?;
        let is_late_at = |time| row.window.end < time - self.open_ms();
        if is_late_at(now.time()) || (is_late_at(shared.time()) && self.is_closed_elsewhere(&row, turn)?) {
            turn.space.counters.late_rows += 1;
            return Ok(());
        }
        if touched.first().is_none_or(|open| (open.task, open.start) != (row.task, row.window.start)) {
            self.set_timer(Store::CloseTimers, &row, turn)?;
        }
        let mut group = self.merge(&row, touched, turn)?;
        self.grouper.add(&mut group, &row, shared.sequence, turn)?;
        self.grouper.save(&self.open_key(&row.key, row.task, row.window.start), group, row, turn)
    }

    /// Fires one timer, since it may move to a place before the next one.
    fn resume(&self, mut job: Job, turn: &mut Turn<'_>) -> Result<(), Failure> {
        if job.action == Action::Forget {
            return Peers::of(&self.grouper, &self.window, turn).ok_or_else(Failure::damaged_state)?.forget(job, turn);
        }
        for (timer, _) in turn.page(&mut job.ranges, 1)?.entries() {
            turn.state.delete(timer)?;
            let mut fields = Key::fields(timer);
            let (task, end, key, start) = (fields.narrow()?, fields.number()?, fields.key(&self.grouper.key)?, fields.number()?);
            let session = Row { task, key, window: Bounds { start, end }, ..Row::default() };
            if timer[1] == Store::CloseTimers as u8 {
                self.close(session, turn)?;
            } else {
                turn.state.delete(&self.closed_key(&session))?;
            }
        }
        turn.defer(job);
        Ok(())
    }
}

impl Sessions {
    /// A task's open sessions within a gap of the row, oldest first.
    fn touched(&self, row: &Row, task: u32, turn: &mut Turn<'_>) -> Result<Vec<Open>, Failure> {
        let prefix = self.prefix(Store::OpenSessions, &row.key, task);
        let (length, gap_ms) = (prefix.len(), self.window.size_ms);
        let range = prefix.span(-row.timestamp.saturating_add(gap_ms)..1);
        let mut sessions = Vec::new();
        let mut visit = |key: &[u8], value: &[u8]| {
            let start = Cursor(&key[length..]).number()?.saturating_neg();
            let group = Group::read(Cursor(value), &self.grouper.aggregate)?;
            if group.timestamp >= row.timestamp - gap_ms {
                sessions.insert(0, Open { task, start, group });
            }
            Ok::<_, Failure>(start > row.timestamp)
        };
        let mut needs_more = Ok(true);
        turn.state.scan(&range.start, &range.end, &mut |key, value| {
            needs_more = visit(key, value);
            matches!(needs_more, Ok(true))
        })?;
        needs_more.map(|_| sessions)
    }

    /// The other tasks that have open sessions of the row's key.
    fn other_tasks(&self, row: &Row, turn: &mut Turn<'_>) -> Result<Vec<u32>, Failure> {
        let prefix = Key::new(self.grouper.operator, Store::OpenSessions).columns(&row.key);
        let (mut rest, mut tasks) = (prefix.clone().extensions(), Vec::new());
        while let Some((key, _)) = Page::read(turn.state, &mut [rest.clone()].into(), 1)?.entries().next() {
            let task: u32 = Cursor(&key[prefix.len()..]).narrow()?;
            tasks.extend((task != row.task).then_some(task));
            rest.start = prefix.clone().number(task).extensions().end;
        }
        Ok(tasks)
    }

    /// Whether the row is within a gap of a session that another task has closed, and is late there.
    fn is_closed_elsewhere(&self, row: &Row, turn: &mut Turn<'_>) -> Result<bool, Failure> {
        let Some(peers) = Peers::of(&self.grouper, &self.window, turn) else { return Ok(false) };
        for trace in peers.traces(&row.key, turn)?.iter().filter(|trace| trace.is_near(row.timestamp, self.window.size_ms)) {
            if row.window.end < turn.clock(self.grouper.operator, trace.task)?.time() - self.open_ms() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Retracts the sessions that the row's session replaces, and returns their combined state.
    fn merge(&self, row: &Row, touched: Vec<Open>, turn: &mut Turn<'_>) -> Result<Group, Failure> {
        let aggregate = &self.grouper.aggregate;
        let mut merged: Option<Group> = None;
        for Open { task, start, mut group } in touched {
            if (task, start) != (row.task, row.window.start) {
                turn.state.delete(&self.open_key(&row.key, task, start))?;
            }
            // Kafka Streams retracts a session also if its bounds stay, unless all its rows have one timestamp.
            if group.is_visible && !aggregate.emit_final && row.window.start < row.window.end {
                let (timestamp, window) = (group.timestamp, Bounds { start, end: group.timestamp });
                turn.emit(Row { task: row.task, timestamp, key: row.key.clone(), window, is_null: true, values: Vec::new() });
                group.is_visible = false;
            }
            let Some(earlier) = &mut merged else {
                merged = Some(group);
                continue;
            };
            earlier.timestamp = group.timestamp;
            for ((call, state), later) in aggregate.calls.iter().zip(&mut earlier.states).zip(&group.states) {
                turn.check(call.merge(state, later))?;
            }
        }
        Ok(merged.unwrap_or_else(|| self.grouper.empty()))
    }

    fn pass_time(&self, task: u32, before: i64, now: i64, turn: &mut Turn<'_>) {
        let operator = self.grouper.operator;
        let due = |store, delay_ms| Key::new(operator, store).number(task).span(before - delay_ms..now - delay_ms);
        let mut job = Job::over(operator, Action::Close, due(Store::CloseTimers, self.open_ms()));
        job.ranges.extend(self.keeps_closed().then(|| due(Store::ExpiryTimers, self.window.retention_ms)));
        turn.defer(job);
    }

    /// Closes the session of a timer, unless it has grown or has merged into another one.
    fn close(&self, mut session: Row, turn: &mut Turn<'_>) -> Result<(), Failure> {
        let aggregate = &self.grouper.aggregate;
        let key = self.open_key(&session.key, session.task, session.window.start);
        let Some(group) = turn.get(&key)?.map(|value| Group::read(value, aggregate)).transpose()? else { return Ok(()) };
        if group.timestamp > session.window.end {
            session.window.end = group.timestamp;
            return self.set_timer(Store::CloseTimers, &session, turn);
        }
        turn.state.delete(&key)?;
        if let Some(peers) = Peers::of(&self.grouper, &self.window, turn) {
            peers.record(&session, [session.window.start, group.timestamp], turn)?;
        }
        if group.is_visible && self.keeps_closed() {
            turn.put(&self.closed_key(&session), |out| group.write(out))?;
            self.set_timer(Store::ExpiryTimers, &session, turn)?;
        }
        if group.is_visible && aggregate.emit_final {
            turn.emit(group.result(aggregate, session));
        }
        Ok(())
    }

    fn set_timer(&self, store: Store, session: &Row, turn: &mut Turn<'_>) -> Result<(), Failure> {
        let due = Key::new(self.grouper.operator, store).number(session.task).number(session.window.end);
        Ok(turn.state.put(&due.columns(&session.key).number(session.window.start), &[1])?)
    }

    /// The stream time for which a session stays open after its end.
    fn open_ms(&self) -> i64 {
        self.window.size_ms + self.window.grace_ms
    }

    fn keeps_closed(&self) -> bool {
        self.grouper.is_materialized && self.window.retention_ms > self.open_ms()
    }

    fn open_key(&self, key: &[Value], task: u32, start: i64) -> Key {
        self.prefix(Store::OpenSessions, key, task).number(start.saturating_neg())
    }

    fn closed_key(&self, session: &Row) -> Key {
        self.prefix(Store::ClosedSessions, &session.key, session.task).number(session.window.start).number(session.window.end)
    }

    fn prefix(&self, store: Store, key: &[Value], task: u32) -> Key {
        Key::new(self.grouper.operator, store).columns(key).number(task)
    }
}
