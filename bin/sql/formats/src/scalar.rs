//! Converts texts, whole numbers and unscaled digits to values of a declared type. All formats share these rules.

use crate::Error;
use crate::error::excerpt;
use base64::Engine;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use bigdecimal::num_bigint::BigInt;
use ottla_sql_language::limits::DECIMAL_DIGITS_MAX;
use ottla_sql_language::{BigDecimal, SqlType, Value, fit_decimal, parse_decimal, parse_double, time};

/// Milliseconds in a day.
pub const DAY_MS: i64 = 86_400_000;

/// Base64 as Java reads it: the padding may be missing.
pub const BASE64: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::STANDARD,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent).with_decode_allow_trailing_bits(true),
);

/// A number, days or milliseconds. ksqlDB wraps a number that is too large around; we refuse it.
#[inline]
pub fn from_integer(number: i64, to: &SqlType) -> Result<Value, Error> {
    let value = match to {
        SqlType::Bigint => Some(Value::Bigint(number)),
        SqlType::Integer => i32::try_from(number).ok().map(Value::Integer),
        SqlType::Double => Some(Value::Double(number as f64)),
        SqlType::Timestamp => Some(Value::Timestamp(number)),
        SqlType::Date => i32::try_from(number).ok().map(Value::Date),
        SqlType::Time => (0..DAY_MS).contains(&number).then_some(Value::Time(number as i32)),
        _ => None,
    };
    value.ok_or_else(|| misfit(&number, to))
}

/// The value that a text stands for. Bytes are base64, and times are numbers or ISO 8601.
pub fn from_text(text: &str, to: &SqlType) -> Result<Value, Error> {
    let value = match to {
        SqlType::String => Some(text.into()),
        SqlType::Double => parse_double(text).ok().map(Value::Double),
        SqlType::Decimal { precision, scale } => Some(fit_decimal(&parse_decimal(text)?, *precision, *scale)?.into()),
        // ksqlDB breaks long base64 into lines.
        SqlType::Bytes => BASE64.decode(text.replace(['\r', '\n'], "")).ok().map(Value::from),
        _ => match (text.parse(), to) {
            (Ok(number), _) => return from_integer(number, to),
            (_, SqlType::Date) => time::parse_date(text).ok().map(Value::Date),
            (_, SqlType::Time) => time::parse_time(text).ok().map(Value::Time),
            (_, SqlType::Timestamp) => time::parse_timestamp(text).ok().map(Value::Timestamp),
            _ => None,
        },
    };
    value.ok_or_else(|| misfit(&excerpt(text), to))
}

/// A decimal from its digits, a big-endian integer in two's complement.
pub fn from_unscaled(digits: &[u8], scale: i64) -> Result<Value, Error> {
    // A byte holds more than two digits.
    if digits.len() > DECIMAL_DIGITS_MAX as usize / 2 || scale.unsigned_abs() > u64::from(DECIMAL_DIGITS_MAX) {
        return Err(Error::Invalid(format!("A decimal has more than {DECIMAL_DIGITS_MAX} digits.")));
    }
    Ok(BigDecimal::new(BigInt::from_signed_bytes_be(digits), scale).into())
}

/// A string. As in Java, bytes that are not UTF-8 become U+FFFD.
pub fn from_utf8(bytes: &[u8]) -> Value {
    str::from_utf8(bytes).map_or_else(|_| String::from_utf8_lossy(bytes).as_ref().into(), Value::from)
}

/// The refusal of a value that the type can't hold.
#[cold]
pub fn misfit(value: &dyn std::fmt::Display, to: &SqlType) -> Error {
    Error::Invalid(format!("The value {value} does not fit the type {}.", to.base_name()))
}

/// The refusal of a value that a schema does not allow.
#[cold]
pub fn not_allowed(value: &Value) -> Error {
    if value.is_null() {
        return Error::invalid("The schema requires a value here, and has no default");
    }
    Error::Invalid(format!("The schema does not allow the value {}.", excerpt(&value.to_string())))
}
