//! Decimals of a bounded size: reading, rounding, and fitting them to a type.

use bigdecimal::{BigDecimal, RoundingMode, ToPrimitive};

use crate::limits::DECIMAL_DIGITS_MAX;
use crate::{Error, Failure, SqlType};

/// Reads digits with an optional point and exponent. It fails at once for a number such as `1e999999999`.
pub fn parse_decimal(text: &str) -> Result<BigDecimal, Failure> {
    let trimmed = text.trim();
    let (mantissa, exponent) = trimmed.split_once(['e', 'E']).unwrap_or((trimmed, "0"));
    let unsigned = mantissa.strip_prefix(['+', '-']).unwrap_or(mantissa);
    let is_plain = unsigned.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    let exponent = exponent.parse::<i64>().ok().filter(|_| is_plain).ok_or_else(|| Failure::is_not(text, "a number"))?;
    if unsigned.len() > DECIMAL_DIGITS_MAX as usize + "0.".len() || exponent.unsigned_abs() > DECIMAL_DIGITS_MAX.into() {
        return Err(too_long());
    }
    trimmed.parse().map_err(|_| Failure::is_not(text, "a number"))
}

/// Gives `value` the scale. Fails if that changes the value, or if it has more digits than `precision`.
pub fn fit_decimal(value: &BigDecimal, precision: u32, scale: u32) -> Result<BigDecimal, Failure> {
    let fitted = round_decimal(value, precision, scale)?;
    let is_exact = value.fractional_digit_count() <= scale.into() || fitted == *value;
    if is_exact { Ok(fitted) } else { Err(does_not_fit(value, precision, scale)) }
}

/// Rounds `value` to the scale, a half away from zero. Fails if the result has more digits than `precision`.
pub fn round_decimal(value: &BigDecimal, precision: u32, scale: u32) -> Result<BigDecimal, Failure> {
    // A binary format can carry any scale and length, and rounding takes time in proportion to them.
    let bound = 4 * u64::from(DECIMAL_DIGITS_MAX);
    if value.fractional_digit_count().unsigned_abs() > bound || value.as_bigint_and_scale().0.bits() > 4 * bound {
        return Err(too_long());
    }
    let rounded = value.with_scale_round(scale.into(), RoundingMode::HalfUp);
    // Three bits never need more than one digit, and bits are cheaper to count.
    let fits = rounded.as_bigint_and_scale().0.bits() <= 3 * u64::from(precision) || rounded.digits() <= precision.into();
    if fits { Ok(rounded) } else { Err(does_not_fit(value, precision, scale)) }
}

/// The type of a literal. It has at least one digit before the point.
pub(crate) fn type_of(value: &BigDecimal) -> Result<SqlType, Error> {
    let scale = value.fractional_digit_count().max(0);
    let whole = (value.digits() as i64 - value.fractional_digit_count()).max(1);
    SqlType::decimal((whole + scale) as u32, scale as u32)
}

/// The decimal with the digits that `value` prints.
pub(crate) fn from_double(value: f64) -> Result<BigDecimal, Failure> {
    parse_decimal(&format!("{value:e}"))
}

/// The nearest double.
pub(crate) fn to_double(value: &BigDecimal) -> f64 {
    let (digits, scale) = value.as_bigint_and_scale();
    match (digits.to_i64(), u32::try_from(scale)) {
        // Both operands are exact, so the division rounds correctly.
        (Some(small), Ok(scale @ 0..=15)) if digits.bits() <= 53 => small as f64 / 10i64.pow(scale) as f64,
        _ => format!("{digits}e{}", scale.saturating_neg()).parse().unwrap_or(f64::NAN),
    }
}

/// The low 64 bits of the whole part, as Java's `longValue` gives them.
pub(crate) fn to_bigint(value: &BigDecimal) -> i64 {
    let (whole, _) = value.with_scale(0).into_bigint_and_scale();
    let low = whole.iter_u64_digits().next().unwrap_or(0) as i64;
    if whole < 0.into() { low.wrapping_neg() } else { low }
}

fn does_not_fit(value: &BigDecimal, precision: u32, scale: u32) -> Failure {
    Failure::new(format!("{} does not fit DECIMAL({precision}, {scale}).", crate::error::excerpt(&value.to_plain_string())))
}

fn too_long() -> Failure {
    Failure::new(format!("The number has more than {DECIMAL_DIGITS_MAX} digits."))
}
