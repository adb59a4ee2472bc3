//! Literals, types and small phrases of Flink's SQL.
//!
//! Dates, times and timestamps are numbers of days or milliseconds, as in records. The fields of a struct are `f0`, `f1` and so on.

use crate::limits::{DECIMAL_DIGITS_MAX, INTERVAL_DAYS_MAX};
use crate::refusal::{Result, refuse};
use ottla_sql_language::{SqlType, Value, double_to_text};

pub const DAY_MS: i64 = 86_400_000;
pub const TRUE: &str = "TRUE";

/// A string literal of printable ASCII, whatever the text is.
pub fn quote(text: &str) -> String {
    if text.bytes().all(|byte| matches!(byte, b' '..=b'~')) {
        return format!("'{}'", text.replace('\'', "''"));
    }
    let escape = |unit: u16| match u8::try_from(unit) {
        Ok(byte @ b' '..=b'~') if byte != b'\\' && byte != b'\'' => char::from(byte).to_string(),
        _ => format!("\\{unit:04X}"),
    };
    format!("U&'{}'", text.encode_utf16().map(escape).collect::<String>())
}

/// A regular expression for this character.
pub fn exactly(mark: char) -> String {
    if mark.is_ascii_alphanumeric() { mark.to_string() } else { format!("\\x{{{:X}}}", u32::from(mark)) }
}

pub fn type_name(of: &SqlType) -> Result<String> {
    Ok(match of {
        SqlType::Boolean | SqlType::Double | SqlType::String => of.base_name().to_owned(),
        SqlType::Integer | SqlType::Date | SqlType::Time => "INT".to_owned(),
        SqlType::Bigint | SqlType::Timestamp => "BIGINT".to_owned(),
        SqlType::Decimal { precision, scale } if *precision <= DECIMAL_DIGITS_MAX => format!("DECIMAL({precision}, {scale})"),
        SqlType::Decimal { .. } => return refuse(format!("the type {of}, with more than {DECIMAL_DIGITS_MAX} digits")),
        SqlType::Array(item) if is_item(item) => format!("ARRAY<{}>", type_name(item)?),
        SqlType::Map(key, item) if **key == SqlType::String && is_item(item) => format!("MAP<STRING, {}>", type_name(item)?),
        SqlType::Struct(fields) if !fields.is_empty() => {
            let fields = fields.iter().enumerate().map(|(at, field)| Ok(format!("f{at} {}", type_name(&field.sql_type)?)));
            format!("ROW<{}>", fields.collect::<Result<Vec<_>>>()?.join(", "))
        }
        _ => return refuse(format!("the type {of}")),
    })
}

/// Flink has no lambdas, so it can read only those collections whose items one cast converts.
fn is_item(of: &SqlType) -> bool {
    matches!(of, SqlType::String | SqlType::Integer | SqlType::Bigint | SqlType::Double)
}

pub fn cast(sql: &str, to: &SqlType) -> Result<String> {
    Ok(format!("CAST({sql} AS {})", type_name(to)?))
}

/// A constant of exactly this type. Flink would pad a bare string literal with spaces.
pub fn literal(value: &Value, of: &SqlType) -> Result<String> {
    let bare = match value {
        Value::Boolean(value) => return Ok(value.to_string().to_uppercase()),
        Value::Integer(number @ 0..) => return Ok(number.to_string()),
        Value::Null => "NULL".to_owned(),
        Value::Integer(number) | Value::Date(number) | Value::Time(number) => number.to_string(),
        Value::Bigint(number) | Value::Timestamp(number) => number.to_string(),
        // Flink's planner keeps constants as decimals, which have no NaN, infinity or negative zero.
        Value::Double(number) if number.is_finite() && (*number != 0.0 || number.is_sign_positive()) => format!("{number:E}"),
        Value::Double(number) => opaque(&quote(&double_to_text(*number))),
        Value::Decimal(number) => number.to_plain_string(),
        Value::String(text) => quote(text),
        _ => return refuse(format!("a constant of the type {of}")),
    };
    cast(&bare, of)
}

pub fn interval(ms: i64) -> Result<String> {
    let (days, hours, minutes, seconds) = (ms / DAY_MS, ms / 3_600_000 % 24, ms / 60_000 % 60, ms / 1000 % 60);
    if days > INTERVAL_DAYS_MAX {
        return refuse(format!("a window or a grace period of more than {INTERVAL_DAYS_MAX} days"));
    }
    Ok(format!("INTERVAL '{days} {hours:02}:{minutes:02}:{seconds:02}.{:03}' DAY(3) TO SECOND(3)", ms % 1000))
}

/// The milliseconds since 1970 of a `TIMESTAMP(3)` of Flink. Before 1970, both parts are negative.
pub fn epoch_ms(timestamp: &str) -> String {
    format!("(EXTRACT(EPOCH FROM {timestamp}) * 1000 + EXTRACT(MILLISECOND FROM {timestamp}))")
}

/// The value if the condition holds, or else null.
pub fn when(condition: &str, value: &str) -> String {
    if condition == TRUE { value.to_owned() } else { format!("CASE WHEN {condition} THEN {value} END") }
}

/// The same value, in a form that Flink's planner neither copies nor folds.
pub fn opaque(value: &str) -> String {
    when("RAND() >= 0", value)
}

/// The conjunction of conditions.
pub fn all(conditions: impl IntoIterator<Item = String>) -> String {
    let conditions: Vec<_> = conditions.into_iter().filter(|condition| condition != TRUE).collect();
    if conditions.is_empty() { TRUE.to_owned() } else { format!("({})", conditions.join(" AND ")) }
}

/// The condition that none of the values is null.
pub fn not_null<'a>(values: impl IntoIterator<Item = &'a String>) -> String {
    all(values.into_iter().map(|value| format!("{value} IS NOT NULL")))
}
