//! Decimals, dates and times. Values hold them as bytes and integers, and the schema's name gives the meaning.

use crate::limits::DECIMAL_DIGITS_MAX;
use crate::{DataError, Schema, Type, Value};
use bigdecimal::BigDecimal;
use bigdecimal::num_bigint::BigInt;

/// Bytes: the digits as one integer in two's complement. The parameter `scale` places the point.
pub const DECIMAL: &str = "org.apache.kafka.connect.data.Decimal";
/// An int32: days since 1970.
pub const DATE: &str = "org.apache.kafka.connect.data.Date";
/// An int32: milliseconds since midnight.
pub const TIME: &str = "org.apache.kafka.connect.data.Time";
/// An int64: milliseconds since 1970.
pub const TIMESTAMP: &str = "org.apache.kafka.connect.data.Timestamp";
/// A struct of `scale` and `value`.
pub const VARIABLE_DECIMAL: &str = "io.debezium.data.VariableScaleDecimal";
/// Bytes: the lowest bits come first. The parameter `length` counts them.
pub const BITS: &str = "io.debezium.data.Bits";

/// A required decimal.
#[must_use]
pub fn decimal_schema(scale: i32) -> Schema {
    Schema::new(Type::Bytes).named(DECIMAL).with_version(1).with_parameter("scale", &scale.to_string())
}

/// The digits of a decimal of either kind, without an exponent. It is `None` for null and for other schemas.
pub fn decimal_text(schema: &Schema, value: &Value) -> Result<Option<String>, DataError> {
    let (bytes, scale) = match (schema.name(), value) {
        (Some(DECIMAL), Value::Bytes(bytes)) => (&bytes[..], scale_of(schema)?.into()),
        (Some(VARIABLE_DECIMAL), Value::Struct(_)) => {
            let parts = value.get("value").and_then(Value::as_bytes).zip(value.get("scale").and_then(Value::as_i64));
            parts.ok_or_else(|| DataError::new("the decimal lacks its scale or its value"))?
        }
        _ => return Ok(None),
    };
    Ok(Some(decimal(bytes, scale)?.to_plain_string()))
}

/// A decimal as Java's `BigDecimal.toString` writes it, which has an exponent for small numbers and negative scales.
pub(crate) fn java_decimal_text(schema: &Schema, bytes: &[u8]) -> Result<String, DataError> {
    let scale = scale_of(schema)?.into();
    let number = decimal(bytes, scale)?;
    let places = number.digits() as i64 - 1;
    if scale >= 0 && places - scale >= -6 {
        return Ok(number.to_plain_string());
    }
    Ok(format!("{}E{:+}", BigDecimal::new(number.into_bigint_and_scale().0, places).to_plain_string(), places - scale))
}

fn decimal(bytes: &[u8], scale: i64) -> Result<BigDecimal, DataError> {
    if bytes.is_empty() {
        return Err(DataError::new("the decimal has no bytes"));
    }
    // Five bytes hold twelve digits.
    check_digits((bytes.len() as u64 * 12 / 5).max(scale.unsigned_abs()))?;
    Ok(BigDecimal::new(BigInt::from_signed_bytes_be(bytes), scale))
}

fn check_digits(digits: u64) -> Result<(), DataError> {
    if digits > DECIMAL_DIGITS_MAX as u64 {
        return Err(DataError(format!("the decimal has more than {DECIMAL_DIGITS_MAX} digits")));
    }
    Ok(())
}

pub(crate) fn scale_of(schema: &Schema) -> Result<i32, DataError> {
    let scale = schema.parameter("scale").and_then(|scale| scale.parse().ok());
    scale.ok_or_else(|| DataError::new("the decimal's schema needs a whole number as its parameter \"scale\""))
}

/// The bytes of a number at this scale. It never rounds.
pub fn decimal_bytes(text: &str, scale: i32) -> Result<Vec<u8>, DataError> {
    if let Some(number) = small_unscaled(text, scale) {
        let sign_bits = if number < 0 { number.leading_ones() } else { number.leading_zeros() };
        return Ok(number.to_be_bytes()[(sign_bits as usize - 1) / 8..].to_vec());
    }
    check_digits(text.len() as u64)?;
    let number: BigDecimal = text.parse().map_err(|_| DataError::new("the text is no decimal number"))?;
    check_digits(number.fractional_digit_count().unsigned_abs().max(scale.unsigned_abs().into()))?;
    let scaled = number.with_scale(scale.into());
    if scaled != number {
        return Err(DataError(format!("the number has more places than its scale of {scale}")));
    }
    Ok(scaled.into_bigint_and_scale().0.to_signed_bytes_be())
}

/// The usual case, without big numbers.
fn small_unscaled(text: &str, scale: i32) -> Option<i64> {
    let unsigned = text.strip_prefix('-').unwrap_or(text);
    let (whole, places) = unsigned.split_once('.').unwrap_or((unsigned, ""));
    if whole.is_empty() || unsigned.len() > 18 || places.len() as i32 != scale {
        return None;
    }
    let number = whole.chars().chain(places.chars()).try_fold(0, |sum, digit| Some(sum * 10 + i64::from(digit.to_digit(10)?)))?;
    Some(if text.starts_with('-') { -number } else { number })
}
