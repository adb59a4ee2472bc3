//! Arithmetic. Whole numbers wrap around in both engines.

use super::Translator;
use crate::limits::DECIMAL_DIGITS_MAX;
use crate::refusal::{Result, refuse};
use crate::syntax::{cast, type_name, when};
use ottla_sql_language::ast::Arithmetic;
use ottla_sql_language::{Expr, SqlType, Value};

impl Translator<'_> {
    pub(super) fn arithmetic(
        &mut self,
        operator: Arithmetic,
        operands: [&Expr; 2],
        of: &SqlType,
        failures: &mut Vec<String>,
    ) -> Result<String> {
        if *of == SqlType::String {
            // Java's `+` writes a null as a word.
            let (left, right) = (self.operand(operands[0], failures)?, self.operand(operands[1], failures)?);
            return Ok(format!("(COALESCE({left}, 'null') || COALESCE({right}, 'null'))"));
        }
        let (mut left, mut right) = (self.required(operands[0], failures)?, self.required(operands[1], failures)?);
        let can_be_zero = operands[1].as_literal().and_then(Value::as_f64).is_none_or(|divisor| divisor == 0.0);
        if *of == SqlType::Double {
            // The planner's rules, such as `x + 0 = x`, do not hold for all doubles.
            (left, right) = (self.views.share(&left), self.views.share(&right));
        } else if matches!(operator, Arithmetic::Divide | Arithmetic::Remainder) && can_be_zero {
            failures.push(format!("{right} = 0"));
            right = self.views.column(&when(&format!("{right} <> 0"), &right));
        }
        let result = cast(&format!("{left} {operator} {right}"), of)?;
        match (operator, of, &operands[1].sql_type) {
            (Arithmetic::Remainder, SqlType::Double, _) => return refuse("the operator % for the type DOUBLE"),
            (Arithmetic::Divide, SqlType::Decimal { precision, .. }, SqlType::Decimal { precision: of_divisor, .. }) => {
                if precision + of_divisor >= DECIMAL_DIGITS_MAX {
                    return refuse(format!("a division of decimals whose check needs more than {DECIMAL_DIGITS_MAX} digits"));
                }
                // Flink rounds an inexact quotient, where ksqlDB fails.
                failures.push(format!("{result} * {right} <> {left}"));
            }
            _ => {}
        }
        Ok(result)
    }
}

/// Rounds half up, and gives null for a number that does not fit. Flink's direct cast throws then.
pub fn to_decimal(number: &str, to: &SqlType) -> Result<String> {
    Ok(format!("TRY_CAST(CAST({number} AS STRING) AS {})", type_name(to)?))
}

pub fn floor_divide(number: &str, divisor: i64) -> String {
    format!("({number} / {divisor} - CASE WHEN MOD({number}, {divisor}) < 0 THEN 1 ELSE 0 END)")
}

/// The same double. The planner ignores NaN, and would turn `x <> x` into false, also inside a `CASE`.
pub fn disguised(number: &str) -> String {
    format!("({number} * SIGN(RAND() + 1))")
}

pub fn is_nan(number: &str) -> String {
    format!("({number} <> {})", disguised(number))
}

pub fn is_finite(number: &str) -> String {
    format!("({number} - {} = 0)", disguised(number))
}
