//! `GROUP BY` without a window.
//!
//! Over a table, the operator keeps each input row, so that an update can take the old row out of its group. An update within one
//! group gives one result (KIP-904).

use super::group::Grouper;
use super::row::{Row, Side};
use super::turn::{Processor, Turn};
use crate::SourceKind;
use crate::failure::Failure;
use crate::plan::Step;
use crate::source::KeyWindow;
use crate::state::key::{Key, Store};

pub struct RunningAggregate {
    grouper: Grouper,
    input_kind: SourceKind,
    input_window: Option<KeyWindow>,
    input_width: usize,
}

impl Processor for RunningAggregate {
    fn accept(&self, _: Side, row: Row, turn: &mut Turn<'_>) -> Result<(), Failure> {
        let old = if self.input_kind == SourceKind::Table { self.replace_input(&row, turn)? } else { None };
        let mut new = self.grouper.assign(row, turn);
        if let Some(old) = old {
            let key = self.group_key(&old);
            let mut group = self.grouper.load(&key, turn)?;
            group.timestamp = group.timestamp.max(old.timestamp);
            for (call, state) in self.grouper.aggregate.calls.iter().zip(&mut group.states) {
                let result = call.undo(state, &old.values, &mut turn.space.context);
                turn.check(result)?;
            }
            if let Some(new) = new.take_if(|new| new.key == old.key) {
                self.grouper.add(&mut group, &new, 0, turn)?;
            }
            self.grouper.save(&key, group, old, turn)?;
        }
        let Some(new) = new else { return Ok(()) };
        let key = self.group_key(&new);
        let mut group = self.grouper.load(&key, turn)?;
        self.grouper.add(&mut group, &new, 0, turn)?;
        self.grouper.save(&key, group, new, turn)
    }
}

impl RunningAggregate {
    pub fn new(grouper: Grouper, input: &Step) -> Self {
        Self { grouper, input_kind: input.kind, input_window: input.window, input_width: input.columns.len() }
    }

    /// Stores a table's row. Returns the row before it, with the key of its group and the time of the update.
    fn replace_input(&self, row: &Row, turn: &mut Turn<'_>) -> Result<Option<Row>, Failure> {
        let key = row.state_key(Key::new(self.grouper.operator, Store::Left), self.input_window);
        let old = turn.get_row(&key, self.input_width)?;
        turn.set_row(&key, row.timestamp, row.present())?;
        Ok(old.and_then(|(_, values)| self.grouper.assign(Row { key: Vec::new(), values, is_null: false, ..*row }, turn)))
    }

    fn group_key(&self, row: &Row) -> Key {
        Key::new(self.grouper.operator, Store::Groups).columns(&row.key)
    }
}
