//! Evaluates a typed expression for one row.
//!
//! A failure ends the whole expression, with ksqlDB's exceptions: a cast and an item of a constructor become null.
//! [`Context::explain`] then has the reason.

use std::borrow::Cow;
use std::cmp::Ordering;

use super::{arithmetic, like};
use crate::ast::Comparison;
use crate::value::collect_bounded;
use crate::{Context, Expr, ExprKind, Failure, Value, cast};

impl Expr {
    /// The value for `row`. A column beyond the end of the row is null.
    #[inline]
    pub fn evaluate(&self, row: &[Value], context: &mut Context) -> Result<Value, Failure> {
        self.read(row, context).map(Cow::into_owned)
    }

    /// Whether a condition is true for `row`. Null counts as false.
    #[inline]
    pub fn holds(&self, row: &[Value], context: &mut Context) -> Result<bool, Failure> {
        Ok(self.test(row, context)? == Some(true))
    }

    /// An operand. In a lambda its size counts as work, because each operator takes time in proportion to its operands.
    #[inline]
    pub(crate) fn read<'a>(&'a self, row: &'a [Value], context: &mut Context) -> Result<Cow<'a, Value>, Failure> {
        let value = self.peek(row, context)?;
        context.spend(|| value.size_bytes() / size_of::<Value>())?;
        Ok(value)
    }

    /// Most operands are columns and literals, which need neither a call nor a clone.
    #[inline]
    fn peek<'a>(&'a self, row: &'a [Value], context: &mut Context) -> Result<Cow<'a, Value>, Failure> {
        match &self.kind {
            ExprKind::Column(index) => Ok(Cow::Borrowed(row.get(*index).unwrap_or(&Value::Null))),
            ExprKind::Literal(value) => Ok(Cow::Borrowed(value)),
            _ => context.operate(|context| self.compute(row, context)).and_then(|value| context.hold(value)).map(Cow::Owned),
        }
    }

    fn compute(&self, row: &[Value], context: &mut Context) -> Result<Value, Failure> {
        Ok(match &self.kind {
            ExprKind::Column(_) | ExprKind::Literal(_) => return self.evaluate(row, context),
            ExprKind::Parameter(index) => element(Some(&context.parameters), *index),
            ExprKind::Field { base, index } => element(base.peek(row, context)?.as_struct(), *index),
            ExprKind::Subscript { base, index } => return base.subscript(index, row, context),
            ExprKind::Negate(value) => return arithmetic::negate(&*value.read(row, context)?),
            ExprKind::Arithmetic { operator, left, right } => {
                return arithmetic::calculate(*operator, &*left.read(row, context)?, &*right.read(row, context)?, &self.sql_type);
            }
            ExprKind::Comparison { .. } | ExprKind::And(_) | ExprKind::Or(_) | ExprKind::Not(_) => {
                self.test(row, context)?.into()
            }
            ExprKind::IsNull(value) => value.read(row, context)?.is_null().into(),
            ExprKind::Between { value, low, high } => return value.between(low, high, row, context),
            ExprKind::In { value, list } => return value.is_in(list, row, context),
            ExprKind::Like { value, pattern, escape } => return value.like(pattern, *escape, row, context),
            ExprKind::Case { operand, branches, otherwise } => {
                return choose(operand.as_deref(), branches, row, context)?.unwrap_or(otherwise).evaluate(row, context);
            }
            ExprKind::Cast(from) => {
                let result = from.read(row, context).and_then(|value| cast(&value, &from.sql_type, &self.sql_type));
                context.or_null(result)
            }
            ExprKind::Call { function, arguments } => return function.call(arguments, &self.sql_type, row, context),
            ExprKind::Lambda(body) => return body.evaluate(row, context),
            ExprKind::Array(elements) => Value::array(items(elements.iter(), row, context)?),
            ExprKind::Struct(fields) => Value::structure(items(fields.iter(), row, context)?),
            ExprKind::Map(entries) => {
                let mut items = items(entries.iter().flat_map(|(key, value)| [key, value]), row, context)?.into_iter();
                Value::map(std::iter::from_fn(|| items.next().zip(items.next())))
            }
        })
    }

    /// The result of a condition. The most frequent ones build no [`Value`].
    fn test(&self, row: &[Value], context: &mut Context) -> Result<Option<bool>, Failure> {
        Ok(Some(match &self.kind {
            ExprKind::Comparison { operator, left, right } => {
                compare(*operator, &*left.read(row, context)?, &*right.read(row, context)?)
            }
            ExprKind::And(operands) => !any(operands, |operand| Ok(!operand.truth(row, context)?))?,
            ExprKind::Or(operands) => any(operands, |operand| operand.truth(row, context))?,
            ExprKind::Not(operand) => !operand.truth(row, context)?,
            _ => return Ok(self.read(row, context)?.as_bool()),
        }))
    }

    fn truth(&self, row: &[Value], context: &mut Context) -> Result<bool, Failure> {
        context.operate(|context| self.test(row, context))?.ok_or_else(Failure::null_operand)
    }

    fn subscript(&self, index: &Expr, row: &[Value], context: &mut Context) -> Result<Value, Failure> {
        // `SPLIT(text, '/')[3]` is the dialect's only way to take one part of a text, and it needs no array.
        if let ExprKind::Call { function, arguments } = &self.kind
            && let ("SPLIT", [text, separator]) = (function.name(), &arguments[..])
            && let Some(&[separator]) = separator.as_literal().and_then(Value::as_str).map(str::as_bytes)
            && let Some(&Value::Integer(number @ 1..)) = index.as_literal()
        {
            return Ok(text.read(row, context)?.as_str().and_then(|text| part(text, separator, number as usize - 1)).into());
        }
        let base = self.peek(row, context)?;
        context.spend(|| base.as_map().map_or(0, <[_]>::len))?;
        Ok(subscript(&base, &*index.read(row, context)?))
    }

    fn between(&self, low: &Expr, high: &Expr, row: &[Value], context: &mut Context) -> Result<Value, Failure> {
        let value = self.read(row, context)?;
        let is_above = compare(Comparison::GreaterOrEqual, &value, &*low.read(row, context)?);
        Ok((is_above && compare(Comparison::LessOrEqual, &value, &*high.read(row, context)?)).into())
    }

    fn is_in(&self, list: &[Expr], row: &[Value], context: &mut Context) -> Result<Value, Failure> {
        let value = self.read(row, context)?;
        any(list, |item| item.equals(&value, row, context)).map(Value::from)
    }

    fn equals(&self, value: &Value, row: &[Value], context: &mut Context) -> Result<bool, Failure> {
        context.operate(|context| Ok(compare(Comparison::Equal, value, &*self.read(row, context)?)))
    }

    fn like(&self, pattern: &Expr, escape: Option<char>, row: &[Value], context: &mut Context) -> Result<Value, Failure> {
        match (self.read(row, context)?.as_str(), pattern.read(row, context)?.as_str()) {
            (Some(text), Some(pattern)) => like::matches(text, pattern, escape, context).map(Value::from),
            _ => Ok(Value::Null),
        }
    }
}

fn any(list: &[Expr], mut test: impl FnMut(&Expr) -> Result<bool, Failure>) -> Result<bool, Failure> {
    for item in list {
        if test(item)? {
            return Ok(true);
        }
    }
    Ok(false)
}

fn choose<'a>(
    operand: Option<&Expr>,
    branches: &'a [(Expr, Expr)],
    row: &[Value],
    context: &mut Context,
) -> Result<Option<&'a Expr>, Failure> {
    let wanted = operand.map(|operand| operand.read(row, context)).transpose()?;
    for (when, then) in branches {
        let is_chosen = match &wanted {
            Some(wanted) => when.equals(wanted, row, context)?,
            None => context.operate(|context| when.holds(row, context))?,
        };
        if is_chosen {
            return Ok(Some(then));
        }
    }
    Ok(None)
}

fn items<'a>(items: impl Iterator<Item = &'a Expr>, row: &[Value], context: &mut Context) -> Result<Vec<Value>, Failure> {
    collect_bounded(&mut items.map(|item| {
        let result = item.evaluate(row, context);
        Ok(context.or_null(result))
    }))
}

fn element(values: Option<&[Value]>, index: usize) -> Value {
    values.and_then(|values| values.get(index)).cloned().unwrap_or_default()
}

/// The text after so many separators, up to the next one. The separator is ASCII.
fn part(text: &str, separator: u8, skipped: usize) -> Option<&str> {
    let mut ends = memchr::memchr_iter(separator, text.as_bytes());
    let start = if skipped == 0 { 0 } else { ends.nth(skipped - 1)? + 1 };
    text.get(start..ends.next().unwrap_or(text.len()))
}

/// An array counts from 1, and from -1 at its end.
fn subscript(base: &Value, index: &Value) -> Value {
    match (base, index.as_i64()) {
        (Value::Map(entries), _) => entries.iter().find(|(key, _)| key == index).map(|(_, value)| value.clone()).into(),
        (Value::Array(elements), Some(index)) => {
            let index = if index < 0 { elements.len() as i64 + index } else { index - 1 };
            element(Some(elements), index.try_into().unwrap_or(usize::MAX))
        }
        _ => Value::Null,
    }
}

#[inline]
fn compare(operator: Comparison, left: &Value, right: &Value) -> bool {
    let order = match (left, right) {
        (Value::Null, _) | (_, Value::Null) => return operator == Comparison::Distinct && left.is_null() != right.is_null(),
        (Value::Bigint(a), Value::Bigint(b)) => Some(a.cmp(b)),
        (Value::Double(a), Value::Double(b)) => a.partial_cmp(b),
        _ => Some(left.cmp(right)),
    };
    match operator {
        Comparison::Equal => order.is_some_and(Ordering::is_eq),
        Comparison::NotEqual | Comparison::Distinct => order.is_none_or(Ordering::is_ne),
        Comparison::Less => order.is_some_and(Ordering::is_lt),
        Comparison::LessOrEqual => order.is_some_and(Ordering::is_le),
        Comparison::Greater => order.is_some_and(Ordering::is_gt),
        Comparison::GreaterOrEqual => order.is_some_and(Ordering::is_ge),
    }
}
