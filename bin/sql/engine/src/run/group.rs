//! The parts that all aggregates share: the key of a row's group, the states of the functions, and `HAVING`.
//!
//! A group remembers whether it passed `HAVING`. So a group that stops passing gives one tombstone, and one that never passed gives none.

use ottla_sql_language::{Column, Expr, Value};

use super::row::Row;
use super::row_budget::RowBudget;
use super::turn::Turn;
use crate::failure::Failure;
use crate::limits::ROW_BYTES_MAX;
use crate::plan::{Aggregate, Mutation, Plan};
use crate::state::codec::{Cursor, write_list, write_number};

/// The state of one key, or of one key in one window.
pub struct Group {
    /// The highest timestamp of its rows.
    pub timestamp: i64,
    /// The group is a row of the result.
    pub is_visible: bool,
    pub states: Vec<Value>,
}

impl Group {
    pub fn read(mut cursor: Cursor<'_>, aggregate: &Aggregate) -> Result<Self, Failure> {
        Ok(Self { timestamp: cursor.number()?, is_visible: cursor.byte()? == 1, states: cursor.row(aggregate.calls.len())? })
    }

    pub fn write(&self, out: &mut Vec<u8>) {
        write_number(out, self.timestamp);
        out.push(self.is_visible.into());
        write_list(out, &self.states);
    }

    /// Fills the columns and the time of `row`, which has the group's key and window.
    pub fn result(&self, aggregate: &Aggregate, mut row: Row) -> Row {
        row.timestamp = self.timestamp;
        row.values = Vec::with_capacity(row.key.len() + self.states.len() + 2);
        row.values.extend_from_slice(&row.key);
        row.values.extend(aggregate.calls.iter().zip(&self.states).map(|(call, state)| call.result(state)));
        if aggregate.window.is_some() {
            row.values.extend([row.window.start.into(), row.window.end.into()]);
        }
        row
    }
}

pub struct Grouper {
    pub operator: u8,
    pub aggregate: Aggregate,
    pub key: Vec<Column>,
    pub having: Option<Expr>,
    /// Pull queries read the groups.
    pub is_materialized: bool,
    pub mutation: Mutation,
    pub unites_partitions: bool,
    pub tasks: u32,
}

impl Grouper {
    pub fn new(plan: &Plan, step: usize, aggregate: &Aggregate) -> Self {
        Self {
            operator: plan.operator_number(step),
            aggregate: aggregate.clone(),
            key: plan.steps[step].key.clone(),
            having: plan.steps[step + 1].operator.predicate().cloned(),
            is_materialized: plan.is_materialized,
            mutation: plan.mutation,
            unites_partitions: plan.rules.unites_partitions,
            tasks: plan.steps[step].partitions,
        }
    }

    /// Gives a row the key and the task of its group. A row without a value or with a null in that key has no group.
    pub fn assign(&self, mut row: Row, turn: &mut Turn<'_>) -> Option<Row> {
        if row.is_null {
            return None;
        }
        let budget = &mut RowBudget::default();
        row.key.clear();
        row.key.extend(self.aggregate.group_by.iter().map(|part| turn.evaluate(part, &row.values, budget)));
        if row.key.iter().any(Value::is_null) {
            turn.space.counters.null_keys += 1;
            return None;
        }
        if self.aggregate.window.is_some() && !self.aggregate.keeps_key {
            row.task = turn.task_of(&row.key, self.tasks);
        }
        Some(row)
    }

    pub fn empty(&self) -> Group {
        Group { timestamp: 0, is_visible: false, states: self.aggregate.calls.iter().map(|call| call.initial()).collect() }
    }

    pub fn load(&self, key: &[u8], turn: &mut Turn<'_>) -> Result<Group, Failure> {
        turn.get(key)?.map_or_else(|| Ok(self.empty()), |cursor| Group::read(cursor, &self.aggregate))
    }

    /// `order` is the row's place in its task. Only sessions need it, to merge.
    pub fn add(&self, group: &mut Group, row: &Row, order: i64, turn: &mut Turn<'_>) -> Result<(), Failure> {
        group.timestamp = group.timestamp.max(row.timestamp);
        let mut bytes = 0;
        for (call, state) in self.aggregate.calls.iter().zip(&mut group.states) {
            let result = call.add(state, &row.values, order, &mut turn.space.context);
            turn.check(result)?;
            bytes += state.size_bytes();
            if bytes > ROW_BYTES_MAX {
                // Leaving out the further functions would make their results wrong for ever.
                let hint = "Use fewer functions that keep large values.";
                return Err(Failure::Fatal(format!("The aggregates of one group have more than {ROW_BYTES_MAX} bytes. {hint}")));
            }
        }
        Ok(())
    }

    /// Stores a changed group, and emits the change unless the query has `EMIT FINAL`. `row` has the group's key and window.
    pub fn save(&self, key: &[u8], mut group: Group, row: Row, turn: &mut Turn<'_>) -> Result<(), Failure> {
        let was_visible = std::mem::replace(&mut group.is_visible, true);
        if self.having.is_some() || !self.aggregate.emit_final {
            let row = group.result(&self.aggregate, row);
            group.is_visible = self.having.as_ref().is_none_or(|having| turn.holds(having, &row.values));
            if (was_visible || group.is_visible) && !self.aggregate.emit_final {
                turn.emit(Row { is_null: !group.is_visible, ..row });
            }
        }
        turn.put(key, |out| group.write(out))
    }
}
