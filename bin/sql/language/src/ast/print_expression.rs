//! Prints expressions and types as SQL, with no more brackets than they need.

use std::fmt::{self, Display, Formatter};

use super::{Arithmetic, Comparison, Expression, ExpressionKind, TypeName};
use crate::sql_type::listed;
use crate::{Value, duration_to_text, quote_name, quote_string};

/// How tightly an operator binds, the weakest first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Precedence {
    Or,
    And,
    Not,
    Predicate,
    Concat,
    Sum,
    Product,
    Sign,
    Primary,
}

impl Arithmetic {
    /// The weakest left and right operands that need no brackets.
    pub(crate) fn precedences(self) -> (Precedence, Precedence) {
        match self {
            Self::Add | Self::Subtract => (Precedence::Sum, Precedence::Product),
            Self::Multiply | Self::Divide | Self::Remainder => (Precedence::Product, Precedence::Sign),
        }
    }
}

fn operand(expression: &Expression, weakest: Precedence) -> String {
    use ExpressionKind::*;
    let precedence = match &expression.node {
        Or(_) => Precedence::Or,
        And(_) => Precedence::And,
        Not(_) => Precedence::Not,
        Comparison { .. } | IsNull(_) | Between { .. } | In { .. } | Like { .. } => Precedence::Predicate,
        Arithmetic { operator, .. } => operator.precedences().0,
        Negate(_) => Precedence::Sign,
        Literal(value) if value.as_f64().is_some() => Precedence::Sign,
        _ => Precedence::Primary,
    };
    if precedence < weakest { format!("({expression})") } else { expression.to_string() }
}

/// A value as SQL that gives it the same type.
pub(super) fn literal(value: &Value) -> String {
    match value {
        Value::Double(number) => format!("{number:E}"),
        Value::Decimal(number) if number.fractional_digit_count() <= 0 => format!("{value}."),
        Value::Null | Value::Boolean(_) | Value::Integer(_) | Value::Bigint(_) | Value::Decimal(_) => {
            value.to_string().to_uppercase()
        }
        _ => quote_string(&value.to_string()),
    }
}

impl Display for ExpressionKind {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let term = |expression| operand(expression, Precedence::Concat);
        let chain = |list: &[Expression], weakest| Vec::from_iter(list.iter().map(|item| operand(item, weakest)));
        match self {
            Self::Literal(value) => f.write_str(&literal(value)),
            Self::Column { source: Some(source), name } => write!(f, "{}.{}", quote_name(source), quote_name(name)),
            Self::Column { source: None, name } | Self::Parameter(name) => f.write_str(&quote_name(name)),
            Self::Field { base, name } => write!(f, "{}->{}", operand(base, Precedence::Primary), quote_name(name)),
            Self::Subscript { base, index } => write!(f, "{}[{index}]", operand(base, Precedence::Primary)),
            Self::Negate(value) => write!(f, "-{}", operand(value, Precedence::Primary)),
            Self::Arithmetic { operator, left, right } => {
                write!(f, "{} {operator} {}", operand(left, operator.precedences().0), operand(right, operator.precedences().1))
            }
            Self::Comparison { operator, left, right } => write!(f, "{} {operator} {}", term(left), term(right)),
            Self::And(list) => f.write_str(&chain(list, Precedence::Not).join(" AND ")),
            Self::Or(list) => f.write_str(&chain(list, Precedence::And).join(" OR ")),
            Self::Not(inner) => match &inner.node {
                Self::IsNull(value) => write!(f, "{} IS NOT NULL", term(value)),
                _ => write!(f, "NOT {}", operand(inner, Precedence::Not)),
            },
            Self::IsNull(value) => write!(f, "{} IS NULL", term(value)),
            Self::Between { value, low, high } => write!(f, "{} BETWEEN {} AND {}", term(value), term(low), term(high)),
            Self::In { value, list } => write!(f, "{} IN ({})", term(value), listed(list)),
            Self::Like { value, pattern, escape } => {
                write!(f, "{} LIKE {}", term(value), term(pattern))?;
                escape.iter().try_for_each(|escape| write!(f, " ESCAPE {}", quote_string(&escape.to_string())))
            }
            Self::Case { operand, branches, otherwise } => {
                f.write_str("CASE")?;
                operand.iter().try_for_each(|operand| write!(f, " {operand}"))?;
                branches.iter().try_for_each(|(when, then)| write!(f, " WHEN {when} THEN {then}"))?;
                otherwise.iter().try_for_each(|otherwise| write!(f, " ELSE {otherwise}"))?;
                f.write_str(" END")
            }
            Self::Cast { value, target } => write!(f, "CAST({value} AS {target})"),
            Self::Call { name, arguments } if name == "COUNT" && arguments.is_empty() => f.write_str("COUNT(*)"),
            Self::Call { name, arguments } => write!(f, "{}({})", quote_name(name), listed(arguments)),
            Self::Lambda { parameters, body } => {
                write!(f, "({}) => {body}", listed(parameters.iter().map(|name| quote_name(name))))
            }
            Self::Unit(ms) => f.write_str(duration_to_text(*ms).trim_start_matches("1 ")),
            Self::Array(elements) => write!(f, "ARRAY[{}]", listed(elements)),
            Self::Map(entries) => write!(f, "MAP({})", listed(entries.iter().map(|(key, value)| format!("{key} := {value}")))),
            Self::Struct(fields) => {
                write!(f, "STRUCT({})", listed(fields.iter().map(|(name, value)| format!("{} := {value}", quote_name(name)))))
            }
        }
    }
}

impl Display for Arithmetic {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Add => "+",
            Self::Subtract => "-",
            Self::Multiply => "*",
            Self::Divide => "/",
            Self::Remainder => "%",
        })
    }
}

impl Display for Comparison {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Equal => "=",
            Self::NotEqual => "<>",
            Self::Less => "<",
            Self::LessOrEqual => "<=",
            Self::Greater => ">",
            Self::GreaterOrEqual => ">=",
            Self::Distinct => "IS DISTINCT FROM",
        })
    }
}

impl Display for TypeName {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Simple(simple) => simple.fmt(f),
            Self::Array(element) => write!(f, "ARRAY<{element}>"),
            Self::Map(key, value) => write!(f, "MAP<{key}, {value}>"),
            Self::Struct(fields) => {
                write!(f, "STRUCT<{}>", listed(fields.iter().map(|(name, field)| format!("{} {field}", quote_name(name)))))
            }
            Self::Custom(name) => f.write_str(&quote_name(name)),
        }
    }
}
