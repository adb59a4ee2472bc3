//! The entries of the state, for commands of versions 1 and 2.
//!
//! A key begins with two bytes: the operator's number (0 for the query itself), and the store. Below, `key` is the columns of a
//! row's key, followed by its window's start and a session's end if the source has windows. `row` is a timestamp and a list of
//! columns. `group` is a timestamp, a byte that is 1 if `HAVING` holds, and the list of the functions' states. Other fields are numbers.
//!
//! ```text
//! store              rest of the key                              value
//!  0 Backlog         (nothing)                                    see run/backlog.rs
//!  1 Clock           task                                         stream time left │ right │ sequence
//!  2 Result          key                                          row
//!  3 Left, 4 Right   of a table:   key                            row
//!                    of a stream:  task │ segment │ key │ time │ sequence      list
//!  5 Unmatched       task │ closing time │ sequence               side │ whole row, see run/row.rs
//!  6 References      foreign key │ left key                       row
//!  7 Groups          key                                          group
//!  8 Windows         task │ start │ key                           group
//!  9 OpenSessions    key │ task │ -start                          group, whose timestamp is the end
//! 10 ClosedSessions  key │ task │ start │ end                     group
//! 11 CloseTimers     task │ end │ key │ start                     1
//! 12 ExpiryTimers    of sessions:  task │ end │ key │ start       1
//!                    of Result:    task │ end │ key               1
//! 13 Traces          key │ task                                   count │ for each run: first │ last
//! 14 TraceTimers     time │ key │ task                            1
//! ```
//!
//! Only a plan that unites partitions has traces, and a clock that its tasks share. See run/peers.rs.
//!
//! Stores that expire begin with a time or have timers, so that expiry reads one range. Tables do not depend on stream time, so all
//! tasks share them.

use std::ops::{Deref, Range};

use ottla_sql_language::Value;

use super::codec::{Cursor, write_key, write_number};

/// The number under which the query stores its own entries.
pub const QUERY: u8 = 0;

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Store {
    Backlog = 0,
    Clock = 1,
    Result = 2,
    Left = 3,
    Right = 4,
    Unmatched = 5,
    References = 6,
    Groups = 7,
    Windows = 8,
    OpenSessions = 9,
    ClosedSessions = 10,
    CloseTimers = 11,
    ExpiryTimers = 12,
    Traces = 13,
    TraceTimers = 14,
}

/// A key in the state, or the beginning of keys.
#[derive(Clone, Debug, PartialEq, PartialOrd)]
pub struct Key(pub Vec<u8>);

impl Key {
    pub fn new(operator: u8, store: Store) -> Self {
        let mut bytes = Vec::with_capacity(64);
        bytes.extend_from_slice(&[operator, store as u8]);
        Self(bytes)
    }

    pub fn number(mut self, number: impl Into<i64>) -> Self {
        write_number(&mut self.0, number.into());
        self
    }

    pub fn columns(mut self, key: &[Value]) -> Self {
        write_key(&mut self.0, key);
        self
    }

    /// All keys that begin with this one. No field begins with `0xFF`.
    pub fn extensions(self) -> Range<Self> {
        let end = Self([&self.0[..], &[0xff]].concat());
        self..end
    }

    /// The keys whose next field is a number in `numbers`.
    pub fn span(self, numbers: Range<i64>) -> Range<Self> {
        let mut start = Vec::with_capacity(self.0.len() + 16);
        start.extend_from_slice(&self.0);
        Self(start).number(numbers.start)..self.number(numbers.end)
    }

    /// The fields of a stored key, after its operator and store.
    pub fn fields(stored: &[u8]) -> Cursor<'_> {
        Cursor(stored.get(2..).unwrap_or_default())
    }
}

impl Deref for Key {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.0
    }
}
