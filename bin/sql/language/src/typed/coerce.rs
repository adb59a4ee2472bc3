//! Implicit conversions.
//!
//! Any expression widens from `INTEGER` over `BIGINT` and `DECIMAL` to `DOUBLE`, also inside arrays, maps and structs. In a list, a
//! literal also takes the kind of the items before it: `ID IN ('1')` compares numbers.

use super::bind::literal_type;
use crate::cast::parse_boolean;
use crate::limits::DECIMAL_DIGITS_MAX;
use crate::{Error, Expr, ExprKind, Field, SqlType, Value, cast, parse_decimal};

/// The narrowest type that holds the values of both. Two structs give all their fields.
pub(crate) fn widen(a: &SqlType, b: &SqlType) -> Option<SqlType> {
    use SqlType::*;
    Some(match (a, b) {
        _ if a == b => a.clone(),
        (Integer, Bigint) | (Bigint, Integer) => Bigint,
        (Double, other) | (other, Double) if other.is_number() => Double,
        (Array(a), Array(b)) => SqlType::array(widen(a, b)?),
        (Map(a_key, a), Map(b_key, b)) => SqlType::map(widen(a_key, b_key)?, widen(a, b)?),
        (Struct(_), Struct(fields)) => unite(a, fields, &|known, index| widen(known, &fields[index].sql_type))?,
        _ => {
            let ((p1, s1), (p2, s2)) = a.digits().zip(b.digits())?;
            let (whole, scale) = (p1.saturating_sub(s1).max(p2.saturating_sub(s2)), s1.max(s2));
            Decimal { precision: (whole + scale).min(DECIMAL_DIGITS_MAX), scale }
        }
    })
}

fn unite(first: &SqlType, others: &[Field], merge: &dyn Fn(&SqlType, usize) -> Option<SqlType>) -> Option<SqlType> {
    let (mut fields, places) = (first.fields().to_vec(), first.field_places());
    for (index, other) in others.iter().enumerate() {
        match places.get(other.name.as_str()) {
            Some(&place) => fields[place].sql_type = merge(&fields[place].sql_type, index)?,
            None => fields.push(other.clone()),
        }
    }
    Some(SqlType::structure(fields))
}

/// Like [`widen`], but a string literal also passes as a date, a time or a timestamp.
pub(crate) fn admit(common: &SqlType, next: &Expr) -> Option<SqlType> {
    let is_time_as_text = common.is_temporal() && matches!(next.as_literal(), Some(Value::String(_)));
    if is_time_as_text { Some(common.clone()) } else { widen(common, &next.sql_type) }
}

/// The type of a list after one more item.
pub(super) fn admit_to_list(common: &SqlType, next: &Expr) -> Option<SqlType> {
    let all = |start: &SqlType, items: &mut dyn Iterator<Item = &Expr>| {
        let mut typed = items.filter(|item| !item.as_literal().is_some_and(Value::is_null));
        typed.try_fold(start.clone(), |common, item| admit_to_list(&common, item))
    };
    match (common, &next.kind) {
        (SqlType::String, ExprKind::Literal(_)) => Some(SqlType::String),
        (SqlType::Boolean, ExprKind::Literal(Value::String(text))) => parse_boolean(text).map(|_| SqlType::Boolean),
        (_, ExprKind::Literal(Value::String(text))) if common.is_number() => {
            let whole = text.trim().parse().map(Value::Integer).or_else(|_| text.trim().parse().map(Value::Bigint));
            widen(common, &literal_type(&whole.or_else(|_| parse_decimal(text).map(Value::from)).ok()?).ok()?)
        }
        (SqlType::Array(element), ExprKind::Array(items)) => all(element, &mut items.iter()).map(SqlType::array),
        (SqlType::Map(key, value), ExprKind::Map(entries)) => {
            let key = all(key, &mut entries.iter().map(|(key, _)| key))?;
            Some(SqlType::map(key, all(value, &mut entries.iter().map(|(_, value)| value))?))
        }
        (SqlType::Struct(_), ExprKind::Struct(items)) => {
            unite(common, next.sql_type.fields(), &|known, index| admit_to_list(known, &items[index]))
        }
        _ => admit(common, next),
    }
}

/// Casts an expression if it has another type. A literal is converted at once, so a wrong one refuses the statement.
pub(crate) fn convert(expression: Expr, to: &SqlType) -> Result<Expr, Error> {
    if expression.sql_type == *to {
        return Ok(expression);
    }
    let kind = match expression.as_literal() {
        Some(value) => ExprKind::Literal(
            cast(value, &expression.sql_type, to).map_err(|failure| Error::from(failure).with_hint(example(to)))?,
        ),
        None => ExprKind::Cast(expression.into()),
    };
    Ok(Expr { kind, sql_type: to.clone() })
}

pub(super) fn example(sql_type: &SqlType) -> String {
    match sql_type {
        SqlType::Date => "Write a date as '2030-12-31'.".to_owned(),
        SqlType::Time => "Write a time as '23:59:59.999'.".to_owned(),
        SqlType::Timestamp => {
            "Write a timestamp as '2030-12-31T23:59:59.999', with an optional offset such as +01:00.".to_owned()
        }
        _ => format!("Write a value of the type {sql_type}, or use CAST."),
    }
}
