//! Counts, sums, means and extremes. A whole number or a double updates its state without allocating.

use std::cmp::Ordering;
use std::sync::Arc;

use super::{Accumulator, field};
use crate::ast::Arithmetic::{self, Add, Subtract};
use crate::typed::calculate;
use crate::{Failure, SqlType, Value, cast, fit_decimal};

#[derive(Debug)]
pub(super) struct Count;

fn count(state: &mut Value, operator: Arithmetic, rows: &Value) -> Result<(), Failure> {
    update(state, operator, rows, &SqlType::Bigint)
}

#[inline]
fn update(state: &mut Value, operator: Arithmetic, amount: &Value, sql_type: &SqlType) -> Result<(), Failure> {
    match (state, operator, amount) {
        (Value::Bigint(sum), Add, Value::Bigint(amount)) => *sum = sum.wrapping_add(*amount),
        (Value::Integer(sum), Add, Value::Integer(amount)) => *sum = sum.wrapping_add(*amount),
        (state, ..) => *state = calculate(operator, state, amount, sql_type)?,
    }
    Ok(())
}

/// The number of rows that `input` counts as.
fn weight(input: &Value) -> Value {
    Value::Bigint((!input.is_null()).into())
}

impl Accumulator for Count {
    fn initial(&self) -> Value {
        Value::Bigint(0)
    }

    fn add(&self, state: &mut Value, input: &Value, _: i64) -> Result<(), Failure> {
        count(state, Add, &weight(input))
    }

    fn merge(&self, state: &mut Value, later: &Value) -> Result<(), Failure> {
        count(state, Add, later)
    }

    fn can_undo(&self) -> bool {
        true
    }

    fn undo(&self, state: &mut Value, input: &Value) -> Result<(), Failure> {
        count(state, Subtract, &weight(input))
    }
}

/// The sum of numbers of this type, or of arrays of them.
#[derive(Debug)]
pub(super) struct Sum(pub SqlType);

impl Sum {
    fn change(&self, state: &mut Value, operator: Arithmetic, input: &Value) -> Result<(), Failure> {
        match input {
            Value::Null => Ok(()),
            Value::Array(elements) => elements.iter().try_for_each(|element| self.change(state, operator, element)),
            _ => update(state, operator, input, &self.0),
        }
    }

    /// A sum that outgrows its decimal type stops the query, as in ksqlDB. After `undo`, the next row may still bring it back.
    fn check(&self, state: &Value) -> Result<(), Failure> {
        match (state, &self.0) {
            (Value::Decimal(sum), SqlType::Decimal { precision, scale }) => {
                fit_decimal(sum, *precision, *scale).map(drop).map_err(|failure| {
                    Failure::fatal(format!("{failure} Drop the table, and CAST the argument of SUM to a wider DECIMAL."))
                })
            }
            _ => Ok(()),
        }
    }
}

impl Accumulator for Sum {
    fn initial(&self) -> Value {
        cast(&Value::Integer(0), &SqlType::Integer, &self.0).unwrap_or_default()
    }

    fn add(&self, state: &mut Value, input: &Value, _: i64) -> Result<(), Failure> {
        self.change(state, Add, input).and_then(|()| self.check(state))
    }

    fn merge(&self, state: &mut Value, later: &Value) -> Result<(), Failure> {
        self.add(state, later, 0)
    }

    fn can_undo(&self) -> bool {
        true
    }

    fn undo(&self, state: &mut Value, input: &Value) -> Result<(), Failure> {
        self.change(state, Subtract, input)
    }

    fn result(&self, state: &Value) -> Value {
        if self.check(state).is_ok() { state.clone() } else { Value::Null }
    }
}

#[derive(Debug)]
pub(super) struct Average(pub Sum);

impl Average {
    fn change(&self, state: &mut Value, operator: Arithmetic, rows: &Value, amount: &Value) -> Result<(), Failure> {
        if let Value::Struct(fields) = state
            && let [counted, sum] = Arc::make_mut(fields)
        {
            count(counted, operator, rows)?;
            self.0.change(sum, operator, amount)?;
        }
        Ok(())
    }
}

impl Accumulator for Average {
    fn initial(&self) -> Value {
        Value::structure([Count.initial(), self.0.initial()])
    }

    fn add(&self, state: &mut Value, input: &Value, _: i64) -> Result<(), Failure> {
        self.change(state, Add, &weight(input), input)
    }

    fn merge(&self, state: &mut Value, later: &Value) -> Result<(), Failure> {
        self.change(state, Add, field(later, 0), field(later, 1))
    }

    fn can_undo(&self) -> bool {
        true
    }

    fn undo(&self, state: &mut Value, input: &Value) -> Result<(), Failure> {
        self.change(state, Subtract, &weight(input), input)
    }

    fn result(&self, state: &Value) -> Value {
        let [count, sum] = [0, 1].map(|index| field(state, index).as_f64().unwrap_or_default());
        Value::Double(if count == 0.0 { 0.0 } else { sum / count })
    }
}

/// Keeps the value that has this order against all others.
#[derive(Debug)]
pub(super) struct Extreme(pub Ordering);

impl Accumulator for Extreme {
    fn initial(&self) -> Value {
        Value::Null
    }

    fn add(&self, state: &mut Value, input: &Value, _: i64) -> Result<(), Failure> {
        self.merge(state, input)
    }

    fn merge(&self, state: &mut Value, later: &Value) -> Result<(), Failure> {
        if !later.is_null() && (state.is_null() || later.cmp(state) == self.0) {
            *state = later.clone();
        }
        Ok(())
    }
}
