//! [`Operator`]: the operators of a record filter: comparisons, `in`, arithmetic and indexes.
//!
//! Unlike in standard CEL (the Common Expression Language), arithmetic may mix integers and doubles, because JSON does not tell
//! `2` from `2.0`.

use super::value::{Budget, Built, Chars, Outcome, Value, fault};
use std::cmp::Ordering;
use std::rc::Rc;

/// An operator between two values.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Operator {
    Equal,
    Unequal,
    /// True for these two orders.
    Order(Ordering, Ordering),
    In,
    Arithmetic(Arithmetic),
}

/// An operator that computes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Arithmetic {
    Add,
    Subtract,
    Multiply,
    Divide,
    Remainder,
}

/// The operators by sign; later rows bind more tightly.
pub const PRECEDENCE: [&[(&str, Operator)]; 3] = [
    &[
        ("==", Operator::Equal),
        ("!=", Operator::Unequal),
        ("<", Operator::Order(Ordering::Less, Ordering::Less)),
        ("<=", Operator::Order(Ordering::Less, Ordering::Equal)),
        (">", Operator::Order(Ordering::Greater, Ordering::Greater)),
        (">=", Operator::Order(Ordering::Greater, Ordering::Equal)),
        ("in", Operator::In),
    ],
    &[("+", Operator::Arithmetic(Arithmetic::Add)), ("-", Operator::Arithmetic(Arithmetic::Subtract))],
    &[
        ("*", Operator::Arithmetic(Arithmetic::Multiply)),
        ("/", Operator::Arithmetic(Arithmetic::Divide)),
        ("%", Operator::Arithmetic(Arithmetic::Remainder)),
    ],
];

impl Operator {
    /// Its result.
    pub fn apply<'a>(self, left: &Value<'a>, right: &Value<'a>, budget: &mut Budget) -> Outcome<Value<'a>> {
        Ok(Value::Bool(match self {
            Operator::Equal => equal(left, right, budget)?,
            Operator::Unequal => !equal(left, right, budget)?,
            Operator::Order(one, other) => {
                let order = order(left, right, budget)?.ok_or(fault("these two values have no order; convert one of them"))?;
                order == one || order == other
            }
            Operator::In if right.is_map() => entry(right, left, budget)?.is_some(),
            Operator::In => find(right, left, budget)?.is_some(),
            Operator::Arithmetic(arithmetic) => return arithmetic.apply(left, right, budget),
        }))
    }
}

impl Arithmetic {
    /// Its result.
    pub fn apply<'a>(self, left: &Value<'a>, right: &Value<'a>, budget: &mut Budget) -> Outcome<Value<'a>> {
        use Arithmetic::{Add, Subtract};
        let result = match (self, left, right) {
            (_, Value::Int(left), Value::Int(right)) => self.of_integers(*left, *right).map(Value::Int),
            (Add, Value::Span(left), Value::Span(right)) => left.checked_add(*right).map(Value::Span),
            (Add, Value::Time(time), Value::Span(span)) | (Add, Value::Span(span), Value::Time(time)) => {
                time.checked_add(*span).map(Value::Time)
            }
            (Subtract, Value::Time(time), Value::Span(span)) => time.checked_sub(*span).map(Value::Time),
            (Subtract, Value::Time(left), Value::Time(right)) | (Subtract, Value::Span(left), Value::Span(right)) => {
                left.checked_sub(*right).map(Value::Span)
            }
            (Add, Value::Text(left), Value::Text(right)) => Some(Value::Text(join(left, right, budget)?)),
            (Add, Value::Bytes(left), Value::Bytes(right)) => Some(Value::Bytes(join(left, right, budget)?)),
            (Add, _, _) if left.is_list() && right.is_list() => {
                let mut built = Built::default();
                for list in [left, right] {
                    let mut walk = list.walk(budget)?;
                    while let Some((item, _)) = walk.next(budget)? {
                        built.push(item, budget)?;
                    }
                }
                Some(Value::List(Rc::new(built)))
            }
            _ => {
                let (left, right) =
                    double(left).zip(double(right)).ok_or(fault("this operator does not fit these two values"))?;
                Some(Value::Double(self.of_doubles(left, right)))
            }
        };
        result.ok_or(fault("the result overflows, or this divides by zero"))
    }

    fn of_integers(self, left: i128, right: i128) -> Option<i128> {
        match self {
            Arithmetic::Add => left.checked_add(right),
            Arithmetic::Subtract => left.checked_sub(right),
            Arithmetic::Multiply => left.checked_mul(right),
            Arithmetic::Divide => left.checked_div(right),
            Arithmetic::Remainder => left.checked_rem(right),
        }
    }

    fn of_doubles(self, left: f64, right: f64) -> f64 {
        match self {
            Arithmetic::Add => left + right,
            Arithmetic::Subtract => left - right,
            Arithmetic::Multiply => left * right,
            Arithmetic::Divide => left / right,
            Arithmetic::Remainder => left % right,
        }
    }
}

/// `whole[key]`.
pub fn index<'a>(whole: &Value<'a>, key: &Value<'a>, budget: &mut Budget) -> Outcome<Value<'a>> {
    if whole.is_map() {
        return entry(whole, key, budget)?.ok_or(fault("there is no such key"));
    }
    let mut walk = whole.walk(budget)?;
    let Value::Int(wanted) = key else { return Err(fault("the index of a list is an integer")) };
    let mut at = 0;
    while let Some((item, _)) = walk.next(budget)? {
        if at == *wanted {
            return Ok(item);
        }
        at += 1;
    }
    Err(fault("the list has no such index"))
}

/// A number as the nearest double.
pub fn double(value: &Value<'_>) -> Option<f64> {
    if let Value::Int(number) = value {
        return Some(*number as f64);
    }
    if let Value::Double(number) = value { Some(*number) } else { None }
}

fn entry<'a>(map: &Value<'a>, key: &Value<'a>, budget: &mut Budget) -> Outcome<Option<Value<'a>>> {
    match key.chars() {
        Some(name) => map.field(name, budget),
        None => find(map, key, budget),
    }
}

/// The value of the first key that equals `wanted`, or the first such item.
fn find<'a>(whole: &Value<'a>, wanted: &Value<'a>, budget: &mut Budget) -> Outcome<Option<Value<'a>>> {
    let mut walk = whole.walk(budget)?;
    while let Some((key, value)) = walk.next(budget)? {
        if equal(&key, wanted, budget)? {
            return Ok(Some(value));
        }
    }
    Ok(None)
}

/// Each recursion goes one level into both values. The levels of JSON and of built values are bounded.
fn equal<'a>(left: &Value<'a>, right: &Value<'a>, budget: &mut Budget) -> Outcome<bool> {
    if left.is_list() && right.is_list() {
        let (mut left, mut right) = (left.walk(budget)?, right.walk(budget)?);
        loop {
            match (left.next(budget)?, right.next(budget)?) {
                (Some((left, _)), Some((right, _))) if equal(&left, &right, budget)? => {}
                (left, right) => return Ok(left.is_none() && right.is_none()),
            }
        }
    }
    if left.is_map() && right.is_map() {
        let (mut left, mut others) = (left.walk(budget)?, right.walk(budget)?);
        while let Some((key, value)) = left.next(budget)? {
            let Some(other) = entry(right, &key, budget)? else { return Ok(false) };
            if others.next(budget)?.is_none() || !equal(&value, &other, budget)? {
                return Ok(false);
            }
        }
        return Ok(others.next(budget)?.is_none());
    }
    Ok(matches!((left, right), (Value::Null, Value::Null)) || order(left, right, budget)? == Some(Ordering::Equal))
}

fn order(left: &Value<'_>, right: &Value<'_>, budget: &mut Budget) -> Outcome<Option<Ordering>> {
    Ok(match (left, right) {
        (Value::Int(left), Value::Int(right)) => Some(left.cmp(right)),
        (Value::Bool(left), Value::Bool(right)) => Some(left.cmp(right)),
        (Value::Time(left), Value::Time(right)) | (Value::Span(left), Value::Span(right)) => Some(left.cmp(right)),
        (Value::Text(left) | Value::Bytes(left), Value::Text(right) | Value::Bytes(right)) => {
            budget.read(left.len().min(right.len()))?;
            Some(left[..].cmp(&right[..]))
        }
        _ => double(left).zip(double(right)).and_then(|(left, right)| left.partial_cmp(&right)),
    })
}

fn join<'a>(left: &[u8], right: &[u8], budget: &mut Budget) -> Outcome<Chars<'a>> {
    budget.allocate(left.len() + right.len())?;
    Ok(Chars::Shared(left.iter().chain(right).copied().collect()))
}
