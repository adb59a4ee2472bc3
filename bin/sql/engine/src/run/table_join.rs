//! Joins on the primary key of a table, and the columns of a joined row.

use ottla_sql_language::Value;
use ottla_sql_language::ast::JoinKind;

use super::row::{Row, Side};
use super::turn::{Processor, Turn};
use crate::failure::Failure;
use crate::plan::{Join, JoinMethod, Plan};
use crate::source::KeyWindow;
use crate::state::key::Key;

/// The parts that all joins share.
pub struct Joiner {
    pub operator: u8,
    pub kind: JoinKind,
    pub window: Option<KeyWindow>,
    widths: [usize; 2],
    appends_key: bool,
}

impl Joiner {
    pub fn new(plan: &Plan, step: usize, join: &Join) -> Self {
        Self {
            operator: plan.operator_number(step),
            kind: join.kind,
            window: plan.steps[step].window,
            widths: [0, 1].map(|side| plan.steps[plan.steps[step].inputs[side]].columns.len()),
            appends_key: join.method != JoinMethod::ForeignKey,
        }
    }

    pub fn width(&self, side: Side) -> usize {
        self.widths[side as usize]
    }

    /// The place of a row's key in the table of one side.
    pub fn table_key(&self, side: Side, row: &Row) -> Key {
        row.state_key(Key::new(self.operator, side.store()), self.window)
    }

    /// Joins a row of `side` with its partner. The result is null if a side is missing that this kind of join needs.
    pub fn join(&self, side: Side, row: Row, partner: Option<Vec<Value>>) -> Row {
        let own = (!row.is_null).then_some(row.values);
        let exists = match (&own, &partner) {
            (Some(_), Some(_)) => true,
            (Some(_), None) => side.is_outer(self.kind),
            (None, Some(_)) => side.other().is_outer(self.kind),
            (None, None) => false,
        };
        let mut values = Vec::new();
        if exists {
            values.reserve_exact(self.widths[0] + self.widths[1] + 1);
            let halves = if side == Side::Left { [own, partner] } else { [partner, own] };
            for (half, width) in halves.into_iter().zip(self.widths) {
                values.append(&mut half.unwrap_or_else(|| vec![Value::Null; width]));
            }
            values.extend(self.appends_key.then(|| row.key.first().cloned().unwrap_or_default()));
        }
        Row { values, is_null: !exists, ..row }
    }

    /// Passes a stream's row that has a value and a key. An outer join emits a row without a key as unmatched (KIP-962).
    pub fn admit(&self, side: Side, row: Row, turn: &mut Turn<'_>) -> Option<Row> {
        match (row.is_null, row.has_key()) {
            (true, _) => {}
            (false, true) => return Some(row),
            (false, false) if side.is_outer(self.kind) => turn.emit(self.join(side, row, None)),
            (false, false) => turn.space.counters.null_keys += 1,
        }
        None
    }
}

/// Each row of the stream looks up the table. A change of the table gives no result.
pub struct StreamTableJoin(pub Joiner);

impl Processor for StreamTableJoin {
    fn accept(&self, side: Side, row: Row, turn: &mut Turn<'_>) -> Result<(), Failure> {
        let Self(joiner) = self;
        let key = joiner.table_key(Side::Right, &row);
        if side == Side::Right {
            return turn.set_row(&key, row.timestamp, row.present()).map(drop);
        }
        let Some(row) = joiner.admit(side, row, turn) else { return Ok(()) };
        let partner = turn.get_row(&key, joiner.width(Side::Right))?.map(|(_, values)| values);
        if partner.is_some() || side.is_outer(joiner.kind) {
            turn.emit(joiner.join(side, row, partner));
        }
        Ok(())
    }
}

/// A change of either table updates the result for its key.
pub struct TableTableJoin(pub Joiner);

impl Processor for TableTableJoin {
    fn accept(&self, side: Side, mut row: Row, turn: &mut Turn<'_>) -> Result<(), Failure> {
        let Self(joiner) = self;
        let has_changed = turn.set_row(&joiner.table_key(side, &row), row.timestamp, row.present())?;
        let (time, partner) = turn.get_row(&joiner.table_key(side.other(), &row), joiner.width(side.other()))?.unzip();
        if partner.is_some() || (has_changed && side.is_outer(joiner.kind)) {
            row.timestamp = row.timestamp.max(time.unwrap_or(0));
            turn.emit(joiner.join(side, row, partner));
        }
        Ok(())
    }
}
