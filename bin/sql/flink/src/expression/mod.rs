//! Translates typed expressions.
//!
//! In ksqlDB, a failure is more than a null: it passes through `COALESCE`, `NOT` and comparisons, and makes the whole column null.
//! So a [`Term`] has the conditions under which it fails. Its SQL never throws, whatever the row is.

mod cast;
mod condition;
mod function;
mod number;

use crate::refusal::{Result, refuse};
use crate::syntax::{cast, literal, type_name, when};
use crate::view::Views;
use ottla_sql_language::{Expr, ExprKind, SqlType};

pub use number::{is_finite, is_nan, to_decimal};

pub struct Translator<'a> {
    columns: &'a [String],
    views: &'a mut Views,
}

/// A translated expression.
struct Term {
    /// The value, unless the expression fails. It is cheap to repeat, and needs no parentheses.
    sql: String,
    /// The expression fails if one of these is true.
    failures: Vec<String>,
}

/// A term whose value or failures are longer than this gets a name. That keeps a translation linear in its query.
const INLINE_BYTES_MAX: usize = 120;

impl<'a> Translator<'a> {
    pub fn new(columns: &'a [String], views: &'a mut Views) -> Translator<'a> {
        Translator { columns, views }
    }

    /// The expression's value, or null where it fails.
    pub fn value(&mut self, expression: &Expr) -> Result<String> {
        let Term { sql, failures } = self.term(expression)?;
        Ok(self.views.share(&if failures.is_empty() { sql } else { when(&format!("{} IS NOT TRUE", any(&failures)), &sql) }))
    }

    pub fn values(&mut self, expressions: &[Expr]) -> Result<Vec<String>> {
        expressions.iter().map(|expression| self.value(expression)).collect()
    }

    fn term(&mut self, expression: &Expr) -> Result<Term> {
        self.views.check_room()?;
        type_name(&expression.sql_type)?;
        let mut failures = Vec::new();
        let mut sql = self.translate(expression, &mut failures)?;
        if sql.len() > INLINE_BYTES_MAX {
            sql = self.views.column(&sql);
        }
        failures.sort();
        failures.dedup();
        if any(&failures).len() > INLINE_BYTES_MAX {
            failures = vec![self.views.column(&any(&failures))];
        }
        Ok(Term { sql, failures })
    }

    /// An operand that is always evaluated, so that its failures are the caller's.
    fn operand(&mut self, expression: &Expr, failures: &mut Vec<String>) -> Result<String> {
        let term = self.term(expression)?;
        failures.extend(term.failures);
        Ok(term.sql)
    }

    fn operands(&mut self, expressions: &[Expr], failures: &mut Vec<String>) -> Result<Vec<String>> {
        expressions.iter().map(|expression| self.operand(expression, failures)).collect()
    }

    /// An operand that fails if it is null.
    fn required(&mut self, expression: &Expr, failures: &mut Vec<String>) -> Result<String> {
        let sql = self.operand(expression, failures)?;
        if can_be_null(expression) {
            failures.push(format!("{sql} IS NULL"));
        }
        Ok(sql)
    }

    fn translate(&mut self, expression: &Expr, failures: &mut Vec<String>) -> Result<String> {
        let of = &expression.sql_type;
        match &expression.kind {
            ExprKind::Literal(value) => literal(value, of),
            ExprKind::Column(at) => Ok(self.columns[*at].clone()),
            ExprKind::Field { base, index } => Ok(format!("({}).f{index}", self.named(base, failures)?)),
            ExprKind::Subscript { base, index } => self.subscript(base, index, failures),
            ExprKind::Negate(value) => Ok(format!("(-{})", self.required(value, failures)?)),
            ExprKind::Arithmetic { operator, left, right } => self.arithmetic(*operator, [left, right], of, failures),
            ExprKind::Comparison { operator, left, right } => self.comparison(*operator, left, right, failures),
            ExprKind::And(operands) => self.logical(condition::AND, operands, failures),
            ExprKind::Or(operands) => self.logical(condition::OR, operands, failures),
            ExprKind::Not(value) => Ok(format!("(NOT {})", self.required(value, failures)?)),
            ExprKind::IsNull(value) => Ok(format!("({} IS NULL)", self.operand(value, failures)?)),
            ExprKind::Between { value, low, high } => self.between(value, [low, high], failures),
            ExprKind::In { value, list } => self.is_in(value, list, failures),
            ExprKind::Like { value, pattern, escape } => self.like(value, pattern, *escape, failures),
            ExprKind::Case { operand, branches, otherwise } => self.case(operand.as_deref(), branches, otherwise, failures),
            ExprKind::Cast(value) => cast::convert(&self.value(value)?, &value.sql_type, of),
            ExprKind::Call { function, arguments } => self.call(function.name(), arguments, of, failures),
            ExprKind::Array(items) => cast(&format!("ARRAY[{}]", self.values(items)?.join(", ")), of),
            ExprKind::Struct(fields) => cast(&format!("ROW({})", self.values(fields)?.join(", ")), of),
            ExprKind::Map(_) => refuse("the constructor MAP"),
            ExprKind::Lambda(_) | ExprKind::Parameter(_) => refuse("a lambda"),
        }
    }

    fn named(&mut self, expression: &Expr, failures: &mut Vec<String>) -> Result<String> {
        let sql = self.operand(expression, failures)?;
        Ok(self.views.share(&sql))
    }

    /// A negative index counts from the end.
    fn subscript(&mut self, base: &Expr, index: &Expr, failures: &mut Vec<String>) -> Result<String> {
        let whole = self.named(base, failures)?;
        if matches!(base.sql_type, SqlType::Map(..)) {
            // Flink's subscript can throw for a map from MAP_FROM_ARRAYS.
            return Ok(format!("MAP_VALUES({whole})[ARRAY_POSITION(MAP_KEYS({whole}), {})]", self.operand(index, failures)?));
        }
        // Flink refuses a constant index below 1.
        let index = self.operand(index, failures)?;
        let index = self.views.column(&format!("CASE WHEN {index} < 0 THEN CARDINALITY({whole}) + 1 + {index} ELSE {index} END"));
        Ok(format!("{whole}[{index}]"))
    }
}

/// Whether an expression can be null without a failure.
fn can_be_null(expression: &Expr) -> bool {
    use ExprKind::{And, Between, Comparison, In, IsNull, Literal, Not, Or};
    match &expression.kind {
        Literal(value) => value.is_null(),
        other => !matches!(other, And(_) | Or(_) | Not(_) | IsNull(_) | Comparison { .. } | Between { .. } | In { .. }),
    }
}

/// The disjunction of conditions.
fn any(conditions: &[String]) -> String {
    if conditions.is_empty() { "FALSE".to_owned() } else { format!("({})", conditions.join(" OR ")) }
}
