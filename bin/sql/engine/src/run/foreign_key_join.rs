//! Joins two tables on a foreign key (KIP-213).
//!
//! The store `Left` has the foreign key of each left row. `References` has the left rows by foreign key, so a change on the right
//! reads one range.

use ottla_sql_language::{Column, Expr, Value};

use super::backlog::{Action, Job};
use super::row::{Row, Side, copies_per_page};
use super::row_budget::RowBudget;
use super::table_join::Joiner;
use super::turn::{Processor, Turn};
use crate::failure::Failure;
use crate::state::codec::Cursor;
use crate::state::key::{Key, Store};

pub struct ForeignKeyJoin {
    pub joiner: Joiner,
    pub foreign_key: Expr,
    /// The primary key of the left table.
    pub key: Vec<Column>,
}

impl Processor for ForeignKeyJoin {
    fn accept(&self, side: Side, row: Row, turn: &mut Turn<'_>) -> Result<(), Failure> {
        if side == Side::Left {
            return self.update_left(row, turn);
        }
        if turn.set_row(&self.joiner.table_key(side, &row), row.timestamp, row.present())? {
            let job = Job::over(self.joiner.operator, Action::Expand, self.references(&row.key).extensions());
            turn.defer(Job { row, ..job });
        }
        Ok(())
    }

    /// Joins a changed right row with the left rows that refer to it.
    fn resume(&self, mut job: Job, turn: &mut Turn<'_>) -> Result<(), Failure> {
        let right = &job.row;
        let prefix_length = self.references(&right.key).len();
        for (stored, value) in turn.page(&mut job.ranges, copies_per_page(&right.values))?.entries() {
            let key = Cursor(&stored[prefix_length..]).key(&self.key)?;
            let mut value = Cursor(value);
            let (timestamp, values) = (value.number()?.max(right.timestamp), value.row(self.joiner.width(Side::Left))?);
            let left = Row { key, timestamp, values, is_null: false, ..*right };
            turn.emit(self.joiner.join(Side::Left, left, right.present().map(<[Value]>::to_vec)));
        }
        turn.defer(job);
        Ok(())
    }
}

impl ForeignKeyJoin {
    fn update_left(&self, mut row: Row, turn: &mut Turn<'_>) -> Result<(), Failure> {
        let joiner = &self.joiner;
        let key = joiner.table_key(Side::Left, &row);
        let old = turn.get_row(&key, 1)?.map(|(_, foreign_key)| foreign_key);
        let new = row.present().map(|values| vec![turn.evaluate(&self.foreign_key, values, &mut RowBudget::default())]);
        if old != new {
            turn.set_row(&key, 0, new.as_deref())?;
        }
        let abandoned = old.filter(|old| Some(old) != new.as_ref());
        if let Some(old) = &abandoned {
            turn.remove(&self.references(old).columns(&row.key))?;
        }
        let mut partner = None;
        if let Some(new) = new.filter(|new| !new[0].is_null()) {
            turn.set_row(&self.references(&new).columns(&row.key), row.timestamp, row.present())?;
            partner = turn.get_row(&Key::new(joiner.operator, Store::Right).columns(&new), joiner.width(Side::Right))?;
        }
        let (time, partner) = partner.unzip();
        row.timestamp = row.timestamp.max(time.unwrap_or(0));
        let result = joiner.join(Side::Left, row, partner);
        if !result.is_null || abandoned.is_some() {
            turn.emit(result);
        }
        Ok(())
    }

    fn references(&self, foreign_key: &[Value]) -> Key {
        Key::new(self.joiner.operator, Store::References).columns(foreign_key)
    }
}
