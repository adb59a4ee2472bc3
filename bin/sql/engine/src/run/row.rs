//! A row between two steps.
//!
//! ```text
//! whole row   task │ timestamp │ window start │ window end │ 1 byte: 1 if null │ list: key │ list: columns
//! ```

use ottla_sql_language::Value;
use ottla_sql_language::ast::JoinKind;

use crate::failure::Failure;
use crate::limits::{PAGE_BYTES_MAX, PAGE_ENTRIES_MAX};
use crate::source::{KeyWindow, SourceField};
use crate::state::codec::{Cursor, write_list, write_number};
use crate::state::key::{Key, Store};

#[derive(Clone, Debug, Default)]
pub struct Row {
    pub task: u32,
    /// Milliseconds since 1970, never negative.
    pub timestamp: i64,
    /// The key's columns; empty for a null key.
    pub key: Vec<Value>,
    /// The key's window, if the step has windows.
    pub window: Bounds,
    /// The record has no value: in a table, the row is a tombstone. Only a source fills `values` for such a row.
    pub is_null: bool,
    pub values: Vec<Value>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Bounds {
    pub start: i64,
    pub end: i64,
}

/// The input of a step. Only a join has a right one.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub enum Side {
    #[default]
    Left = 0,
    Right = 1,
}

impl Row {
    pub fn has_key(&self) -> bool {
        !matches!(self.key[..], [] | [Value::Null])
    }

    /// The columns, unless the row is null.
    pub fn present(&self) -> Option<&[Value]> {
        (!self.is_null).then_some(&self.values)
    }

    /// Appends the key and its window to `prefix`.
    pub fn state_key(&self, prefix: Key, window: Option<KeyWindow>) -> Key {
        let key = prefix.columns(&self.key);
        match window {
            None => key,
            Some(KeyWindow { size_ms: Some(_), .. }) => key.number(self.window.start),
            Some(KeyWindow { size_ms: None, .. }) => key.number(self.window.start).number(self.window.end),
        }
    }

    /// A field of a row whose columns are those of a record's value. Fields that only the record has are null.
    pub fn field(&self, field: SourceField) -> Value {
        match field {
            SourceField::Key(at) => self.key.get(at).cloned().unwrap_or_default(),
            SourceField::Value(at) => self.values.get(at).cloned().unwrap_or_default(),
            SourceField::RowTime => self.timestamp.into(),
            SourceField::WindowStart => self.window.start.into(),
            SourceField::WindowEnd => self.window.end.into(),
            SourceField::Header(_) | SourceField::RowPartition | SourceField::RowOffset => Value::Null,
        }
    }

    pub fn write(&self, out: &mut Vec<u8>) {
        for number in [self.task.into(), self.timestamp, self.window.start, self.window.end] {
            write_number(out, number);
        }
        out.push(self.is_null.into());
        write_list(out, &self.key);
        write_list(out, &self.values);
    }

    pub fn read(cursor: &mut Cursor<'_>) -> Result<Self, Failure> {
        Ok(Self {
            task: cursor.narrow()?,
            timestamp: cursor.number()?,
            window: Bounds { start: cursor.number()?, end: cursor.number()? },
            is_null: cursor.byte()? == 1,
            key: cursor.list()?,
            values: cursor.list()?,
        })
    }
}

/// The number of results in a page, if each of them repeats `values`.
pub fn copies_per_page(values: &[Value]) -> usize {
    (PAGE_BYTES_MAX / values.iter().map(Value::size_bytes).sum::<usize>().max(1)).clamp(1, PAGE_ENTRIES_MAX)
}

impl Bounds {
    pub fn of_size(start: i64, size_ms: i64) -> Self {
        Self { start, end: start.saturating_add(size_ms) }
    }
}

impl Side {
    pub fn other(self) -> Self {
        if self == Self::Left { Self::Right } else { Self::Left }
    }

    pub fn store(self) -> Store {
        if self == Self::Left { Store::Left } else { Store::Right }
    }

    /// Whether a row of this side appears in the join also without a partner.
    pub fn is_outer(self, kind: JoinKind) -> bool {
        matches!((self, kind), (_, JoinKind::Full) | (Self::Left, JoinKind::Left) | (Self::Right, JoinKind::Right))
    }

    pub fn read(cursor: &mut Cursor<'_>) -> Result<Self, Failure> {
        Ok(if cursor.byte()? == 0 { Self::Left } else { Self::Right })
    }
}
