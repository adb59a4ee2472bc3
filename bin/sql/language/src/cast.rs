//! `CAST`. As in Java, a whole number that is too large keeps its low bits, and a double stops at the largest whole number.

use bigdecimal::BigDecimal;

use crate::time::{self, DAY_MS};
use crate::value::{check_bytes, collect_bounded};
use crate::{Failure, SqlType, Value, decimal, parse_decimal, parse_double, round_decimal};

/// Whether a statement may cast `from` to `to`.
pub(crate) fn can_cast(from: &SqlType, to: &SqlType) -> bool {
    use SqlType::*;
    match (from, to) {
        _ if from == to => true,
        (Bytes, _) | (_, Bytes) => false,
        (_, String) | (Timestamp, Date | Time) | (Date, Timestamp) => true,
        (String, _) => !to.is_compound(),
        (Array(_), Array(_)) | (Map(..), Map(..)) => {
            from.parts().into_iter().zip(to.parts()).all(|(from, to)| can_cast(from, to))
        }
        (Struct(known), Struct(fields)) => {
            let places = from.field_places();
            fields.iter().all(|to| places.get(to.name.as_str()).is_none_or(|at| can_cast(&known[*at].sql_type, &to.sql_type)))
        }
        _ => from.is_number() && to.is_number(),
    }
}

/// Converts a value of the type `from`. Structs match their fields by name.
pub fn cast(value: &Value, from: &SqlType, to: &SqlType) -> Result<Value, Failure> {
    Ok(match (value, to) {
        (Value::Null, _) => Value::Null,
        (Value::Integer(number), SqlType::Bigint) => Value::Bigint((*number).into()),
        _ if from == to => value.clone(),
        // ksqlDB drops the milliseconds here.
        (Value::Time(ms), SqlType::String) => time::format_time(ms - ms % 1000).into(),
        (_, SqlType::String) => {
            check_bytes(value.name_bytes(from))?;
            let text = value.to_text(from);
            check_bytes(text.len())?;
            text.into()
        }
        (Value::String(text), _) => from_text(text, to)?,
        (Value::Bigint(number), SqlType::Integer) => Value::Integer(*number as i32),
        (Value::Double(number), SqlType::Integer) => Value::Integer(*number as i32),
        (Value::Double(number), SqlType::Bigint) => Value::Bigint(*number as i64),
        (Value::Decimal(number), SqlType::Integer) => Value::Integer(decimal::to_bigint(number) as i32),
        (Value::Decimal(number), SqlType::Bigint) => Value::Bigint(decimal::to_bigint(number)),
        (_, SqlType::Double) if from.is_number() => value.as_f64().into(),
        (Value::Integer(number), SqlType::Decimal { precision: 10.., scale: 0 }) => BigDecimal::from(*number).into(),
        (Value::Bigint(number), SqlType::Decimal { precision: 19.., scale: 0 }) => BigDecimal::from(*number).into(),
        (_, SqlType::Decimal { precision, scale }) => round_decimal(&to_decimal(value)?, *precision, *scale)?.into(),
        (Value::Timestamp(ms), SqlType::Date) => Value::Date(time::day_of(*ms)?),
        (Value::Timestamp(ms), SqlType::Time) => Value::Time(time::time_of(*ms)),
        (Value::Date(days), SqlType::Timestamp) => Value::Timestamp(i64::from(*days) * DAY_MS),
        _ => cast_parts(value, from, to)?,
    })
}

fn cast_parts(value: &Value, from: &SqlType, to: &SqlType) -> Result<Value, Failure> {
    Ok(match (value, from, to) {
        (Value::Array(values), SqlType::Array(from), SqlType::Array(to)) => {
            Value::array(collect_bounded(&mut values.iter().map(|value| cast(value, from, to)))?)
        }
        (Value::Map(entries), SqlType::Map(from_key, from), SqlType::Map(to_key, to)) => {
            let keys = collect_bounded(&mut entries.iter().map(|(key, _)| cast(key, from_key, to_key)))?;
            Value::map(keys.into_iter().zip(collect_bounded(&mut entries.iter().map(|(_, value)| cast(value, from, to)))?))
        }
        (Value::Struct(values), _, SqlType::Struct(fields)) => {
            let mut values = fields.iter().map(|to| match from.field(&to.name) {
                Some((index, from)) => cast(values.get(index).unwrap_or(&Value::Null), from, &to.sql_type),
                None => Ok(Value::Null),
            });
            Value::structure(collect_bounded(&mut values)?)
        }
        _ => return Err(Failure::new(format!("{from} can't be cast to {to}."))),
    })
}

fn from_text(text: &str, to: &SqlType) -> Result<Value, Failure> {
    let failure = || Failure::is_not(text, &format!("a value of the type {to}"));
    Ok(match to {
        SqlType::Boolean => Value::Boolean(parse_boolean(text) == Some(true)),
        SqlType::Integer => Value::Integer(text.trim().parse().map_err(|_| failure())?),
        SqlType::Bigint => Value::Bigint(text.trim().parse().map_err(|_| failure())?),
        SqlType::Double => Value::Double(Some(parse_double(text)?).filter(|number| number.is_finite()).ok_or_else(failure)?),
        SqlType::Decimal { precision, scale } => round_decimal(&parse_decimal(text)?, *precision, *scale)?.into(),
        SqlType::Date => Value::Date(time::parse_date(text)?),
        SqlType::Time => Value::Time(time::parse_time(text)?),
        SqlType::Timestamp => Value::Timestamp(time::parse_timestamp(text)?),
        _ => return Err(failure()),
    })
}

/// Reads any beginning of `true`, `yes`, `false` or `no`.
pub(crate) fn parse_boolean(text: &str) -> Option<bool> {
    let text = text.trim().to_ascii_lowercase();
    let words = [("true", true), ("yes", true), ("false", false), ("no", false)];
    words.into_iter().find(|(word, _)| !text.is_empty() && word.starts_with(&text)).map(|(_, value)| value)
}

/// A number as a decimal.
pub(crate) fn to_decimal(value: &Value) -> Result<BigDecimal, Failure> {
    match value {
        Value::Integer(number) => Ok((*number).into()),
        Value::Bigint(number) => Ok((*number).into()),
        Value::Double(number) => decimal::from_double(*number),
        Value::Decimal(number) => Ok(BigDecimal::clone(number)),
        _ => Err(Failure::is_not(&value.to_string(), "a number")),
    }
}
