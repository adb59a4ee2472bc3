//! Binds conditions: comparisons, `BETWEEN`, `IN` and `LIKE`.

use super::arithmetic::promote;
use super::coerce::{admit_to_list, widen};
use super::{Binder, Operand};
use crate::ast::{Comparison, Expression, ExpressionKind};
use crate::{Error, Expr, ExprKind, SqlType, Value};

impl Binder<'_> {
    pub(super) fn condition(&mut self, expression: &Expression) -> Result<Expr, Error> {
        let bound = self.bind(expression)?;
        if bound.sql_type == SqlType::Boolean {
            return Ok(bound);
        }
        let message = format!("The condition has the type {}, not BOOLEAN.", bound.sql_type);
        Err(expression.error(message).with_hint("Compare the value with another one, or test it with IS NOT NULL."))
    }

    pub(super) fn conditions<'e>(&mut self, all: impl Iterator<Item = &'e Expression>) -> Result<Vec<Expr>, Error> {
        all.map(|condition| self.condition(condition)).collect()
    }

    pub(super) fn comparison(&mut self, operator: Comparison, left: &Expression, right: &Expression) -> Result<ExprKind, Error> {
        let operands = [self.compared(left, right)?, self.compared(right, left)?];
        let [left, right] = comparable(operator, operands)?;
        Ok(ExprKind::Comparison { operator, left: left?, right: right? })
    }

    pub(super) fn between(&mut self, value: &Expression, low: &Expression, high: &Expression) -> Result<ExprKind, Error> {
        let operands = [self.compared(value, low)?, self.compared(low, value)?, self.compared(high, value)?];
        let [value, low, high] = comparable(Comparison::LessOrEqual, operands)?;
        Ok(ExprKind::Between { value: value?, low: low?, high: high? })
    }

    /// Binds a value and the list in which `IN` or `CASE` looks for it.
    pub(super) fn candidates(&mut self, value: &Expression, list: Vec<&Expression>) -> Result<(Box<Expr>, Vec<Expr>), Error> {
        let all = Vec::from_iter([value].into_iter().chain(list));
        let mut bound = if all.iter().all(|item| item.is_null()) {
            vec![Operand::default().into_any(); all.len()]
        } else {
            self.unify(all, admit_to_list)?.0
        };
        Ok((bound.remove(0).into(), bound))
    }

    pub(super) fn like(&mut self, value: &Expression, pattern: &Expression, escape: Option<char>) -> Result<ExprKind, Error> {
        let value = self.expect(value, &SqlType::String)?.into();
        Ok(ExprKind::Like { value, pattern: self.expect(pattern, &SqlType::String)?.into(), escape })
    }

    /// The times of records and windows are `BIGINT`s, but a statement may compare them with a timestamp in a string.
    fn compared(&mut self, operand: &Expression, other: &Expression) -> Result<Operand, Error> {
        if let (ExpressionKind::Literal(Value::String(_)), ExpressionKind::Column { name, .. }) = (&operand.node, &other.node)
            && matches!(name.as_str(), "ROWTIME" | "WINDOWSTART" | "WINDOWEND")
        {
            let ms = self.expect(operand, &SqlType::Timestamp)?.as_literal().and_then(Value::as_i64);
            return Ok(Operand::new(Some(Expr::literal(ms.into(), SqlType::Bigint)), operand.position));
        }
        self.operand(operand)
    }
}

/// An operand in the type of its comparison, or the error of a literal that does not have this type.
type Converted = Result<Box<Expr>, Error>;

fn comparable<const N: usize>(operator: Comparison, operands: [Operand; N]) -> Result<[Converted; N], Error> {
    if operator != Comparison::Distinct && operands.iter().any(|operand| operand.is_none()) {
        return Err(Error::new("A comparison with NULL is never true.").with_hint("Use IS NULL or IS NOT NULL."));
    }
    let mut types = operands.iter().flat_map(|operand| &operand.node).map(|operand| &operand.sql_type);
    let first = types.next().unwrap_or(&SqlType::String).clone();
    let common = types.try_fold(first, |common, next| common_type(&common, next))?;
    let needs_order = !matches!(operator, Comparison::Equal | Comparison::NotEqual | Comparison::Distinct);
    if needs_order && (common.is_compound() || common == SqlType::Boolean) {
        return Err(Error::new(format!("The type {common} has no order.")).with_hint("Compare with = or <>."));
    }
    Ok(operands.map(|operand| {
        let position = operand.position;
        promote(operand.into_any(), &common).map(Box::new).map_err(|error| error.or_at(position))
    }))
}

fn common_type(a: &SqlType, b: &SqlType) -> Result<SqlType, Error> {
    match (a, b) {
        (SqlType::String, time) | (time, SqlType::String) if time.is_temporal() => Ok(time.clone()),
        (SqlType::Date, SqlType::Timestamp) | (SqlType::Timestamp, SqlType::Date) => Ok(SqlType::Timestamp),
        _ => widen(a, b).ok_or_else(|| Error::new(format!("{a} can't be compared with {b}.")).with_hint("CAST one side.")),
    }
}
