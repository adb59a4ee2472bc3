//! The work that the last record has left. A commit stores it, so one record's results can span many transactions.
//!
//! ```text
//! backlog   count │ headers │ count │ jobs, the next one last
//! header    bytes: key │ 1 byte: 1 if it has a value │ bytes: value
//! job       1 byte each: operator, action, side │ position │ whole row │ count │ for each range, bytes: start │ bytes: end
//! ```

use std::ops::Range;

use super::row::{Row, Side};
use crate::failure::Failure;
use crate::state::State;
use crate::state::codec::{Cursor, write_bytes, write_count};
use crate::state::key::{Key, QUERY, Store};
use crate::state::page::Ranges;

#[derive(Default)]
pub struct Backlog {
    /// A stack: the last job is the next.
    pub jobs: Vec<Job>,
    /// The headers of the record, which its results repeat.
    pub headers: Vec<(Vec<u8>, Option<Vec<u8>>)>,
    is_stored: bool,
}

/// A piece of work for an operator.
#[derive(Default)]
pub struct Job {
    pub operator: u8,
    pub action: Action,
    pub side: Side,
    pub row: Row,
    /// The entries that the job has yet to read.
    pub ranges: Ranges,
    /// The number of results that a table function has given.
    pub position: usize,
}

#[derive(Clone, Copy, Default, PartialEq)]
pub enum Action {
    /// The row enters the operator.
    #[default]
    Accept = 0,
    /// The row gives further results.
    Expand = 1,
    /// Stream time has passed the entries in the ranges.
    Close = 2,
    /// The entries in the ranges have expired.
    Delete = 3,
    /// The row leaves the operator.
    Emit = 4,
    /// All tasks have passed the timers in the ranges.
    Forget = 5,
}

impl Job {
    pub fn over(operator: u8, action: Action, range: Range<Key>) -> Self {
        Self { operator, action, ranges: [range].into(), ..Self::default() }
    }

    fn write(&self, out: &mut Vec<u8>) {
        out.extend([self.operator, self.action as u8, self.side as u8]);
        write_count(out, self.position);
        self.row.write(out);
        write_count(out, self.ranges.len());
        for range in &self.ranges {
            write_bytes(out, &range.start);
            write_bytes(out, &range.end);
        }
    }

    fn read(cursor: &mut Cursor<'_>) -> Result<Self, Failure> {
        let actions = [Action::Accept, Action::Expand, Action::Close, Action::Delete, Action::Emit, Action::Forget];
        Ok(Self {
            operator: cursor.byte()?,
            action: *actions.get(usize::from(cursor.byte()?)).ok_or_else(Failure::damaged_state)?,
            side: Side::read(cursor)?,
            position: cursor.narrow()?,
            row: Row::read(cursor)?,
            ranges: cursor.repeated(|cursor| Ok(Key(cursor.bytes()?.to_vec())..Key(cursor.bytes()?.to_vec())))?.into(),
        })
    }
}

impl Backlog {
    pub fn load(state: &mut dyn State) -> Result<Self, Failure> {
        let mut bytes = Vec::new();
        if !state.get(&Key::new(QUERY, Store::Backlog), &mut bytes)? {
            return Ok(Self::default());
        }
        let mut cursor = Cursor(&bytes);
        let headers = cursor.repeated(|cursor| {
            let (key, has_value, value) = (cursor.bytes()?, cursor.byte()? == 1, cursor.bytes()?);
            Ok((key.to_vec(), has_value.then(|| value.to_vec())))
        })?;
        Ok(Self { headers, jobs: cursor.repeated(Job::read)?, is_stored: true })
    }

    pub fn flush(&mut self, state: &mut dyn State) -> Result<(), Failure> {
        let key = Key::new(QUERY, Store::Backlog);
        if !self.jobs.is_empty() {
            state.put(&key, &self.to_bytes())?;
        } else if self.is_stored {
            state.delete(&key)?;
        }
        self.is_stored = !self.jobs.is_empty();
        Ok(())
    }

    fn to_bytes(&self) -> Vec<u8> {
        let mut out = Vec::new();
        write_count(&mut out, self.headers.len());
        for (key, value) in &self.headers {
            write_bytes(&mut out, key);
            out.push(value.is_some().into());
            write_bytes(&mut out, value.as_deref().unwrap_or_default());
        }
        write_count(&mut out, self.jobs.len());
        self.jobs.iter().for_each(|job| job.write(&mut out));
        out
    }
}
