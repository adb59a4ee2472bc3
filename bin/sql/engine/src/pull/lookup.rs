//! Finds the keys and windows to which `WHERE` limits a pull query.
//!
//! A lookup may cover too many rows, never too few: the query still tests the whole condition on each row.

#![expect(clippy::wildcard_enum_match_arm, reason = "any other expression limits nothing")]

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use ottla_sql_language::ast::Comparison;
use ottla_sql_language::{Context, Expr, ExprKind, SqlType, Value};

use crate::limits::LOOKUP_KEYS_MAX;
use crate::plan::is_repeatable;
use crate::source::{Source, SourceField};

const ALL: (i64, i64) = (i64::MIN, i64::MAX);

#[derive(Debug)]
pub struct Lookup {
    /// The possible values of the first key columns; `None` for a scan.
    pub keys: Option<Vec<Vec<Value>>>,
    /// The possible starts of tumbling and hopping windows.
    pub starts: RangeInclusive<i64>,
}

impl Lookup {
    pub fn new(table: &Source, fields: &[SourceField], predicate: Option<&Expr>) -> Self {
        let condition_on = |field| predicate.zip(fields.iter().position(|known| *known == field));
        let mut keys: Option<Vec<Vec<Value>>> = None;
        for at in 0..table.key.len() {
            let Some(values) = condition_on(SourceField::Key(at)).and_then(|(predicate, column)| values(predicate, column))
            else {
                break;
            };
            let shorter = keys.clone().unwrap_or_else(|| vec![Vec::new()]);
            if shorter.len() * values.len() > LOOKUP_KEYS_MAX {
                break;
            }
            keys = Some(
                shorter
                    .iter()
                    .flat_map(|key| values.iter().map(move |value| key.iter().chain([value]).cloned().collect()))
                    .collect(),
            );
        }
        let bounds_of = |field| condition_on(field).map_or(ALL, |(predicate, column)| bounds(predicate, column));
        let size_ms = table.window.and_then(|window| window.size_ms).unwrap_or(0);
        let (start, end) = (bounds_of(SourceField::WindowStart), bounds_of(SourceField::WindowEnd));
        let last = if end.1 == i64::MAX { start.1 } else { start.1.min(end.1.saturating_sub(size_ms)) };
        Self { keys, starts: start.0.max(end.0.saturating_sub(size_ms))..=last }
    }
}

/// The values that a column can have where the condition holds, if the condition lists them.
fn values(condition: &Expr, column: usize) -> Option<BTreeSet<Value>> {
    let is_column = |side: &Expr| side.as_column() == Some(column);
    match &condition.kind {
        ExprKind::Comparison { operator: Comparison::Equal, left, right } if is_column(left) => Some([key_value(right)?].into()),
        ExprKind::Comparison { operator: Comparison::Equal, left, right } if is_column(right) => Some([key_value(left)?].into()),
        ExprKind::In { value, list } if is_column(value) => list.iter().map(key_value).collect(),
        ExprKind::And(parts) => parts.iter().filter_map(|part| values(part, column)).min_by_key(BTreeSet::len),
        ExprKind::Or(parts) => {
            Some(parts.iter().map(|part| values(part, column)).collect::<Option<Vec<_>>>()?.into_iter().flatten().collect())
        }
        _ => None,
    }
}

/// A constant that equals only one key. The doubles 0.0 and -0.0 are equal, and are two keys.
fn key_value(expression: &Expr) -> Option<Value> {
    let has_double = expression.sql_type.contains(&|inner| *inner == SqlType::Double);
    constant(expression).filter(|value| !has_double || value.as_f64().is_some_and(|number| number != 0.0))
}

/// The lowest and the highest number that a column can have where the condition holds.
fn bounds(condition: &Expr, column: usize) -> (i64, i64) {
    let is_column = |side: &Expr| side.as_column() == Some(column);
    let number = |side: &Expr| constant(side)?.as_i64();
    let ordered = |low: &Expr, high: &Expr| {
        (number(low).filter(|_| is_column(high)).unwrap_or(ALL.0), number(high).filter(|_| is_column(low)).unwrap_or(ALL.1))
    };
    let both = |a: (i64, i64), b: (i64, i64)| (a.0.max(b.0), a.1.min(b.1));
    match &condition.kind {
        ExprKind::Comparison { operator: Comparison::Less | Comparison::LessOrEqual, left, right } => ordered(left, right),
        ExprKind::Comparison { operator: Comparison::Greater | Comparison::GreaterOrEqual, left, right } => ordered(right, left),
        ExprKind::Comparison { operator: Comparison::Equal, left, right } => both(ordered(left, right), ordered(right, left)),
        ExprKind::Between { value, low, high } => both(ordered(low, value), ordered(value, high)),
        ExprKind::And(parts) => parts.iter().map(|part| bounds(part, column)).fold(ALL, both),
        _ => ALL,
    }
}

fn constant(expression: &Expr) -> Option<Value> {
    (expression.columns().is_empty() && is_repeatable(expression))
        .then(|| expression.evaluate(&[], &mut Context::new(0, 0)).ok())?
}
