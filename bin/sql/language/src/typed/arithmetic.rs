//! `+`, `-`, `*`, `/` and `%`: their types and their results. Whole numbers wrap around, and decimals never round.

use bigdecimal::{BigDecimal, Zero};

use super::coerce::{convert, widen};
use crate::ast::Arithmetic::{self, Add, Divide, Multiply, Remainder, Subtract};
use crate::value::check_bytes;
use crate::{Error, Expr, ExprKind, Failure, SqlType, Value};

pub(super) fn bind(operator: Arithmetic, left: Expr, right: Expr) -> Result<Expr, Error> {
    let is_allowed = |common: &SqlType| common.is_number() || operator == Add && *common == SqlType::String;
    let common = widen(&left.sql_type, &right.sql_type).filter(is_allowed).ok_or_else(|| {
        let hint = if left.sql_type.is_temporal() { "Use TIMESTAMPADD, DATEADD or UNIX_TIMESTAMP." } else { "CAST an operand." };
        Error::new(format!("There is no operator {} {operator} {}.", left.sql_type, right.sql_type)).with_hint(hint)
    })?;
    let (left, right) = (promote(left, &common)?, promote(right, &common)?);
    let sql_type = match (&common, left.sql_type.digits().zip(right.sql_type.digits())) {
        (SqlType::Decimal { .. }, Some((left, right))) => decimal_type(operator, left, right)?,
        _ => common,
    };
    Ok(Expr { kind: ExprKind::Arithmetic { operator, left: left.into(), right: right.into() }, sql_type })
}

/// Converts an operand to the kind of `common`. A decimal keeps its own digits.
pub(super) fn promote(operand: Expr, common: &SqlType) -> Result<Expr, Error> {
    match (common, operand.sql_type.digits()) {
        (SqlType::Decimal { .. }, Some((precision, scale))) => convert(operand, &SqlType::Decimal { precision, scale }),
        _ => convert(operand, common),
    }
}

fn decimal_type(operator: Arithmetic, (p1, s1): (u32, u32), (p2, s2): (u32, u32)) -> Result<SqlType, Error> {
    let (left_whole, right_whole) = (p1.saturating_sub(s1), p2.saturating_sub(s2));
    let (whole, scale) = match operator {
        Add | Subtract => (left_whole.max(right_whole) + 1, s1.max(s2)),
        Multiply => (left_whole + right_whole + 1, s1 + s2),
        Divide => (left_whole + s2, (s1 + p2 + 1).max(6)),
        Remainder => (left_whole.min(right_whole), s1.max(s2)),
    };
    SqlType::decimal(whole + scale, scale).map_err(|error| error.with_hint("CAST an operand to a smaller DECIMAL, or to DOUBLE."))
}

#[inline]
pub(crate) fn calculate(operator: Arithmetic, left: &Value, right: &Value, result: &SqlType) -> Result<Value, Failure> {
    Ok(match (left, right, result) {
        (Value::Bigint(a), Value::Bigint(b), _) => Value::Bigint(whole(operator, *a, *b)?),
        (Value::Integer(a), Value::Integer(b), _) => Value::Integer(whole(operator, (*a).into(), (*b).into())? as i32),
        (Value::Double(a), Value::Double(b), _) => Value::Double(match operator {
            Add => a + b,
            Subtract => a - b,
            Multiply => a * b,
            Divide => a / b,
            Remainder => a % b,
        }),
        (Value::Decimal(a), Value::Decimal(b), SqlType::Decimal { scale, .. }) => exact(operator, a, b, (*scale).into())?.into(),
        // Java's `+` writes a null string as "null", and ksqlDB leaves the operator to Java.
        (_, _, SqlType::String) => {
            check_bytes(left.size_bytes() + right.size_bytes())?;
            Value::String(smol_str::format_smolstr!("{left}{right}"))
        }
        _ => return Err(Failure::null_operand()),
    })
}

#[inline]
fn whole(operator: Arithmetic, a: i64, b: i64) -> Result<i64, Failure> {
    Ok(match operator {
        Divide | Remainder if b == 0 => return Err(division_by_zero()),
        Add => a.wrapping_add(b),
        Subtract => a.wrapping_sub(b),
        Multiply => a.wrapping_mul(b),
        Divide => a.wrapping_div(b),
        Remainder => a.wrapping_rem(b),
    })
}

fn exact(operator: Arithmetic, a: &BigDecimal, b: &BigDecimal, scale: i64) -> Result<BigDecimal, Failure> {
    let ((a_digits, a_scale), (b_digits, b_scale)) = (a.as_bigint_and_scale(), b.as_bigint_and_scale());
    let result = match operator {
        Divide | Remainder if b.is_zero() => return Err(division_by_zero()),
        Add => a + b,
        Subtract => a - b,
        Multiply => BigDecimal::new(&*a_digits * &*b_digits, a_scale + b_scale),
        Remainder => a % b,
        Divide => {
            let (dividend, _) = a.with_scale(scale + b_scale).into_bigint_and_scale();
            if !(&dividend % &*b_digits).is_zero() {
                return Err(Failure::new(format!("The quotient has more than {scale} decimals. CAST an operand to DOUBLE.")));
            }
            BigDecimal::new(dividend / &*b_digits, scale)
        }
    };
    Ok(if result.fractional_digit_count() == scale { result } else { result.with_scale(scale) })
}

pub(super) fn negate(value: &Value) -> Result<Value, Failure> {
    Ok(match value {
        Value::Integer(number) => number.wrapping_neg().into(),
        Value::Bigint(number) => number.wrapping_neg().into(),
        Value::Double(number) => (-number).into(),
        Value::Decimal(number) => (-&**number).into(),
        _ => return Err(Failure::null_operand()),
    })
}

fn division_by_zero() -> Failure {
    Failure::new("The divisor is zero.")
}
