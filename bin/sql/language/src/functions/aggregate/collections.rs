//! The aggregates that keep values of their rows.

use super::{Accumulator, elements, field};
use crate::limits::HISTOGRAM_ENTRIES_MAX;
use crate::value::{bounded_array, check_bytes};
use crate::{Failure, Value};

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Repeats {
    Kept,
    Dropped,
}

impl Repeats {
    /// The values of `state`, then those of `more`, which has no repeats of its own if they are dropped.
    fn join<'a>(self, state: &'a Value, more: &'a [Value]) -> Vec<&'a Value> {
        let known = elements(state);
        known.iter().chain(more.iter().filter(|value| self == Self::Kept || !known.contains(value))).collect()
    }
}

fn first(count: usize, values: &[&Value]) -> Result<Value, Failure> {
    bounded_array(values.iter().take(count).copied().cloned())
}

#[derive(Debug)]
pub(super) struct Collect {
    pub repeats: Repeats,
    pub limit: usize,
}

impl Accumulator for Collect {
    fn initial(&self) -> Value {
        Value::array([])
    }

    fn add(&self, state: &mut Value, input: &Value, _: i64) -> Result<(), Failure> {
        self.merge(state, &Value::array([input.clone()]))
    }

    fn merge(&self, state: &mut Value, later: &Value) -> Result<(), Failure> {
        *state = first(self.limit, &self.repeats.join(state, elements(later)))?;
        Ok(())
    }

    fn can_undo(&self) -> bool {
        self.repeats == Repeats::Kept
    }

    fn undo(&self, state: &mut Value, input: &Value) -> Result<(), Failure> {
        let values = elements(state);
        if let Some(index) = values.iter().rposition(|value| value == input) {
            *state = Value::array([&values[..index], &values[index + 1..]].concat());
        }
        Ok(())
    }
}

/// Of equal values, the earlier one comes first.
#[derive(Debug)]
pub(super) struct Top {
    pub repeats: Repeats,
    pub count: usize,
}

fn rank(value: &Value) -> &Value {
    value.as_struct().and_then(<[Value]>::first).unwrap_or(value)
}

impl Accumulator for Top {
    fn initial(&self) -> Value {
        Value::array([])
    }

    fn add(&self, state: &mut Value, input: &Value, _: i64) -> Result<(), Failure> {
        let least = elements(state).get(self.count - 1).unwrap_or(&Value::Null);
        if rank(input) > rank(least) { self.merge(state, &Value::array([input.clone()])) } else { Ok(()) }
    }

    fn merge(&self, state: &mut Value, later: &Value) -> Result<(), Failure> {
        let mut all = self.repeats.join(state, elements(later));
        all.sort_by(|a, b| rank(b).cmp(rank(a)));
        *state = first(self.count, &all)?;
        Ok(())
    }
}

#[derive(Debug, PartialEq)]
pub(super) enum End {
    Earliest,
    Latest,
}

#[derive(Debug)]
pub(super) struct ByOffset {
    pub end: End,
    /// Without a count, the result is one value and no array.
    pub count: Option<usize>,
    pub ignores_nulls: bool,
}

impl ByOffset {
    fn keep(&self, all: &[&Value]) -> Result<Value, Failure> {
        let count = self.count.unwrap_or(1);
        first(count, if self.end == End::Latest { &all[all.len().saturating_sub(count)..] } else { all })
    }
}

impl Accumulator for ByOffset {
    fn initial(&self) -> Value {
        Value::array([])
    }

    fn add(&self, state: &mut Value, input: &Value, order: i64) -> Result<(), Failure> {
        let is_final = self.end == End::Earliest && elements(state).len() == self.count.unwrap_or(1);
        if is_final || self.ignores_nulls && input.is_null() {
            return Ok(());
        }
        let entry = [Value::Struct([order.into(), input.clone()].into())];
        *state = match self.count {
            Some(_) => self.keep(&Repeats::Kept.join(state, &entry))?,
            None => check_bytes(input.size_bytes()).map(|()| Value::Array(entry.into()))?,
        };
        Ok(())
    }

    fn merge(&self, state: &mut Value, later: &Value) -> Result<(), Failure> {
        let mut all = Repeats::Kept.join(state, elements(later));
        all.sort_by_key(|entry| rank(entry).as_i64());
        *state = self.keep(&all)?;
        Ok(())
    }

    fn result(&self, state: &Value) -> Value {
        let mut values = elements(state).iter().map(|entry| field(entry, 1).clone());
        if self.count.is_some() { Value::array(values) } else { values.next().into() }
    }
}

/// Counts each value.
#[derive(Debug, PartialEq)]
pub(super) enum Tally {
    Histogram,
    Attribute,
}

impl Tally {
    fn change(&self, state: &mut Value, changes: &[(Value, Value)]) -> Result<(), Failure> {
        let number = |count: &Value| count.as_i64().unwrap_or_default();
        let mut entries = state.as_map().unwrap_or_default().to_vec();
        for (value, change) in changes {
            if let Some((_, count)) = entries.iter_mut().find(|(known, _)| known == value) {
                *count = number(count).saturating_add(number(change)).into();
            } else if *self == Self::Attribute || entries.len() < HISTOGRAM_ENTRIES_MAX {
                entries.push((value.clone(), change.clone()));
            }
        }
        entries.retain(|(_, count)| number(count) > 0);
        let next = Value::Map(entries.into());
        check_bytes(next.size_bytes()).map(|()| *state = next)
    }
}

impl Accumulator for Tally {
    fn initial(&self) -> Value {
        Value::map([])
    }

    fn add(&self, state: &mut Value, input: &Value, _: i64) -> Result<(), Failure> {
        self.change(state, &[(input.clone(), Value::Bigint(1))])
    }

    fn merge(&self, state: &mut Value, later: &Value) -> Result<(), Failure> {
        self.change(state, later.as_map().unwrap_or_default())
    }

    fn can_undo(&self) -> bool {
        true
    }

    fn undo(&self, state: &mut Value, input: &Value) -> Result<(), Failure> {
        self.change(state, &[(input.clone(), Value::Bigint(-1))])
    }

    fn result(&self, state: &Value) -> Value {
        match (self, state.as_map()) {
            (Self::Histogram, _) => state.clone(),
            (Self::Attribute, Some([(only, _)])) => only.clone(),
            (Self::Attribute, _) => Value::Null,
        }
    }
}
