//! Variance, by the updates of Youngs and Cramer, and correlation.

use super::{Accumulator, field};
use crate::{Failure, Value};

fn read<const N: usize>(state: &Value) -> [f64; N] {
    std::array::from_fn(|index| field(state, index).as_f64().unwrap_or_default())
}

fn written<const N: usize>(numbers: [f64; N]) -> Value {
    Value::structure(numbers.map(Value::Double))
}

#[derive(Debug, PartialEq)]
pub(super) enum Spread {
    Variance,
    Deviation,
}

/// The squared deviations that `x` contributes. `count` and `sum` include it.
fn contribution(x: f64, count: f64, sum: f64) -> f64 {
    if count > 1.0 { (x * count - sum).powi(2) / (count * (count - 1.0)) } else { 0.0 }
}

impl Accumulator for Spread {
    fn initial(&self) -> Value {
        written([0.0; 3])
    }

    fn add(&self, state: &mut Value, input: &Value, _: i64) -> Result<(), Failure> {
        if let (Some(x), [count, sum, squares]) = (input.as_f64(), read(state)) {
            *state = written([count + 1.0, sum + x, squares + contribution(x, count + 1.0, sum + x)]);
        }
        Ok(())
    }

    fn merge(&self, state: &mut Value, later: &Value) -> Result<(), Failure> {
        let ([m, a, a_squares], [n, b, b_squares]) = (read(state), read(later));
        let between = if m * n > 0.0 { (a / m - b / n).powi(2) * m * n / (m + n) } else { 0.0 };
        *state = written([m + n, a + b, a_squares + b_squares + between]);
        Ok(())
    }

    fn can_undo(&self) -> bool {
        true
    }

    fn undo(&self, state: &mut Value, input: &Value) -> Result<(), Failure> {
        if let (Some(x), [count, sum, squares]) = (input.as_f64(), read(state)) {
            // Rounding must not leave a negative variance.
            *state = written([count - 1.0, sum - x, (squares - contribution(x, count, sum)).max(0.0)]);
        }
        Ok(())
    }

    fn result(&self, state: &Value) -> Value {
        let [count, _, squares] = read(state);
        let variance = if count < 2.0 { 0.0 } else { squares / (count - 1.0) };
        Value::Double(if *self == Self::Variance { variance } else { variance.sqrt() })
    }
}

#[derive(Debug)]
pub(super) struct Correlation;

fn terms(pair: &Value) -> [f64; 6] {
    field(pair, 0).as_f64().zip(field(pair, 1).as_f64()).map_or([0.0; 6], |(x, y)| [1.0, x, y, x * x, y * y, x * y])
}

fn add_terms(state: &mut Value, terms: [f64; 6]) -> Result<(), Failure> {
    *state = Value::structure(read::<6>(state).into_iter().zip(terms).map(|(sum, term)| Value::Double(sum + term)));
    Ok(())
}

impl Accumulator for Correlation {
    fn initial(&self) -> Value {
        written([0.0; 6])
    }

    fn add(&self, state: &mut Value, input: &Value, _: i64) -> Result<(), Failure> {
        add_terms(state, terms(input))
    }

    fn merge(&self, state: &mut Value, later: &Value) -> Result<(), Failure> {
        add_terms(state, read(later))
    }

    fn can_undo(&self) -> bool {
        true
    }

    fn undo(&self, state: &mut Value, input: &Value) -> Result<(), Failure> {
        add_terms(state, terms(input).map(|term| -term))
    }

    fn result(&self, state: &Value) -> Value {
        let [n, x, y, xx, yy, xy] = read(state);
        Value::Double((n * xy - x * y) / ((n * xx - x * x) * (n * yy - y * y)).sqrt())
    }
}
