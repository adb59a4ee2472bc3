//! [`bind_as`]: binds an expression for a column of a known type. The conversion never rounds or drops a part of the value.

use base64::prelude::{BASE64_STANDARD, Engine};

use super::Binder;
use super::bind::{mismatch, no_field};
use super::coerce::{admit, convert, example};
use crate::ast::{Expression, ExpressionKind};
use crate::cast::to_decimal;
use crate::{Context, Error, Expr, ExprKind, Failure, Scope, SqlType, Value, fit_decimal};

/// Binds a value of `INSERT … VALUES`. It may be `NULL`, a narrower number, a time or base64 in a string, or a struct that
/// leaves out fields.
pub fn bind_as(expression: &Expression, to: &SqlType, scope: &mut dyn Scope) -> Result<Expr, Error> {
    let kind = match (&expression.node, to) {
        (ExpressionKind::Literal(Value::Null), _) => ExprKind::Literal(Value::Null),
        (ExpressionKind::Array(items), SqlType::Array(element)) => {
            ExprKind::Array(items.iter().map(|item| bind_as(item, element, scope)).collect::<Result<_, _>>()?)
        }
        (ExpressionKind::Map(entries), SqlType::Map(keys, values)) => {
            let entries = entries.iter().map(|(key, value)| Ok((bind_as(key, keys, scope)?, bind_as(value, values, scope)?)));
            ExprKind::Map(entries.collect::<Result<_, Error>>()?)
        }
        (ExpressionKind::Struct(given), SqlType::Struct(fields)) => {
            let mut values = Vec::from_iter(fields.iter().map(|field| Expr::literal(Value::Null, field.sql_type.clone())));
            for (name, value) in given {
                let (index, field) = to.field(name).ok_or_else(|| no_field(to, name).or_at(name.position))?;
                values[index] = bind_as(value, field, scope)?;
            }
            ExprKind::Struct(values)
        }
        _ => {
            let bound = Binder::new(scope).bind(expression)?;
            return assign(bound, to).map_err(|error| error.or_at(expression.position).or_hint(example(to)));
        }
    };
    Ok(Expr { kind, sql_type: to.clone() })
}

fn assign(bound: Expr, to: &SqlType) -> Result<Expr, Error> {
    if admit(to, &bound).as_ref() == Some(to) {
        return convert(bound, to);
    }
    let constant = is_constant(&bound).then(|| bound.evaluate(&[], &mut Context::new(0, 0))).transpose()?;
    let value = match (constant, to) {
        (Some(number), SqlType::Decimal { precision, scale }) if bound.sql_type.digits().is_some() => {
            if number.is_null() {
                number
            } else {
                fit_decimal(&to_decimal(&number)?, *precision, *scale)?.into()
            }
        }
        (Some(Value::String(text)), SqlType::Bytes) => {
            BASE64_STANDARD.decode(text.as_str()).map_err(|_| Failure::is_not(&text, "base64"))?.into()
        }
        (Some(text @ Value::String(_)), _) if to.is_temporal() => crate::cast(&text, &SqlType::String, to)?,
        _ => return Err(mismatch(&bound.sql_type, to)),
    };
    Ok(Expr::literal(value, to.clone()))
}

/// The functions that read the clock or random numbers have no arguments.
fn is_constant(expression: &Expr) -> bool {
    match &expression.kind {
        ExprKind::Column(_) => false,
        ExprKind::Call { arguments, .. } if arguments.is_empty() => false,
        _ => expression.children().into_iter().all(is_constant),
    }
}
