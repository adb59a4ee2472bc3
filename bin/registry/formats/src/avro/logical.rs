//! [`Logical`]: recognizes logical types and shows their values as text.
//!
//! A logical type that is unknown or not valid counts as its underlying type. Logical types do not affect compatibility. This
//! file does not read the binary encoding. Source: "Logical Types" in the Avro specification.

use super::schema::Primitive;
use crate::json::Json;
use jiff::{Span, civil};

/// A longer decimal appears as bytes, because the conversion takes quadratic time. 128 bytes hold 307 digits.
const DECIMAL_BYTES_MAX: usize = 128;

/// A decimal with a larger scale appears as bytes, because the scale alone makes the text long.
const SCALE_MAX: usize = 400;

const SECONDS_PER_DAY: i64 = 86_400;

/// A valid logical type. `digits` is the number of digits after the second: 3, 6 or 9.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Logical {
    /// `decimal` with this scale.
    Decimal(usize),
    /// `big-decimal`: each value brings its scale.
    BigDecimal,
    /// `uuid`.
    Uuid,
    /// `duration`.
    Duration,
    /// `date`.
    Date,
    /// `time-*` with so many digits.
    Time(u32),
    /// `timestamp-*` with so many digits.
    Timestamp(u32),
    /// `local-timestamp-*` with so many digits.
    LocalTimestamp(u32),
}

impl Logical {
    /// The logical type that the definition of a primitive type names.
    pub fn of_primitive(primitive: Primitive, definition: &Json) -> Option<Logical> {
        Some(match (primitive.keyword(), definition.get("logicalType")?.as_str()?) {
            ("bytes", "decimal") => return decimal_type(definition, f64::INFINITY),
            ("bytes", "big-decimal") => Logical::BigDecimal,
            ("string", "uuid") => Logical::Uuid,
            ("int", "date") => Logical::Date,
            ("int", "time-millis") => Logical::Time(3),
            ("long", "time-micros") => Logical::Time(6),
            ("long", "timestamp-millis") => Logical::Timestamp(3),
            ("long", "timestamp-micros") => Logical::Timestamp(6),
            ("long", "timestamp-nanos") => Logical::Timestamp(9),
            ("long", "local-timestamp-millis") => Logical::LocalTimestamp(3),
            ("long", "local-timestamp-micros") => Logical::LocalTimestamp(6),
            ("long", "local-timestamp-nanos") => Logical::LocalTimestamp(9),
            _ => return None,
        })
    }

    /// The logical type that the definition of a fixed of `size` bytes names.
    pub fn of_fixed(size: usize, definition: &Json) -> Option<Logical> {
        match (definition.get("logicalType")?.as_str()?, size) {
            ("decimal", _) => decimal_type(definition, (8.0 * size as f64 - 1.0) * std::f64::consts::LOG10_2),
            ("uuid", 16) => Some(Logical::Uuid),
            ("duration", 12) => Some(Logical::Duration),
            _ => None,
        }
    }

    /// An int or a long in ISO 8601. `None` when the value is no time of day, or is outside the years 0 to 9999.
    pub fn show_number(self, value: i64) -> Option<String> {
        match self {
            Logical::Date => date(value),
            Logical::Time(digits) => (0..units_per_day(digits)).contains(&value).then(|| time(value, digits)),
            Logical::Timestamp(digits) => timestamp(value, digits).map(|text| text + "Z"),
            Logical::LocalTimestamp(digits) => timestamp(value, digits),
            Logical::Decimal(_) | Logical::BigDecimal | Logical::Uuid | Logical::Duration => None,
        }
    }

    /// Bytes or a fixed as text, which needs no escapes in JSON. `None` when the value has no better form than its bytes.
    pub fn show_bytes(self, bytes: &[u8]) -> Option<String> {
        match self {
            Logical::Decimal(scale) => decimal(bytes, scale),
            Logical::Uuid => {
                let hex = format!("{:032x}", u128::from_be_bytes(bytes.try_into().ok()?));
                Some([&hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..]].join("-"))
            }
            Logical::Duration => {
                let part = |start: usize| Some(u32::from_le_bytes(*bytes.get(start..)?.first_chunk()?));
                let (months, days, millis) = (part(0)?, part(4)?, part(8)?);
                Some(format!("P{months}M{days}DT{}.{:03}S", millis / 1000, millis % 1000))
            }
            Logical::BigDecimal | Logical::Date | Logical::Time(_) | Logical::Timestamp(_) | Logical::LocalTimestamp(_) => None,
        }
    }
}

/// A JSON integer from 0 to 2147483647, which is the range of sizes in Java.
pub fn size_of(value: &Json) -> Option<usize> {
    let Json::Number(number) = value else { return None };
    usize::try_from(i32::try_from(number.as_i64()?).ok()?).ok()
}

fn decimal_type(definition: &Json, precision_max: f64) -> Option<Logical> {
    let precision = size_of(definition.get("precision")?)?;
    let scale = definition.get("scale").map_or(Some(0), size_of)?;
    (precision > 0 && precision as f64 <= precision_max && scale <= precision).then_some(Logical::Decimal(scale))
}

/// Shows a big-endian integer in two's complement, with `scale` digits after the point.
fn decimal(bytes: &[u8], scale: usize) -> Option<String> {
    const BASE: u64 = 1_000_000_000;
    if bytes.len() > DECIMAL_BYTES_MAX || scale > SCALE_MAX {
        return None;
    }
    let is_negative = *bytes.first()? >= 0x80;
    // The magnitude in groups of nine digits, the lowest first.
    let mut groups: Vec<u64> = Vec::new();
    let mut multiply_and_add = |factor: u64, mut carry: u64| {
        for group in &mut groups {
            let sum = *group * factor + carry;
            (*group, carry) = (sum % BASE, sum / BASE);
        }
        groups.extend((carry > 0).then_some(carry));
    };
    bytes.iter().for_each(|byte| multiply_and_add(256, u64::from(if is_negative { !byte } else { *byte })));
    multiply_and_add(1, u64::from(is_negative));
    let digits: String = groups.iter().rev().map(|group| format!("{group:09}")).collect();
    let digits = format!("{:0>width$}", digits.trim_start_matches('0'), width = scale + 1);
    let (whole, fraction) = digits.split_at(digits.len() - scale);
    Some([if is_negative { "-" } else { "" }, whole, if scale == 0 { "" } else { "." }, fraction].concat())
}

fn units_per_day(digits: u32) -> i64 {
    SECONDS_PER_DAY * 10_i64.pow(digits)
}

fn timestamp(value: i64, digits: u32) -> Option<String> {
    let day = units_per_day(digits);
    Some(format!("{}T{}", date(value.div_euclid(day))?, time(value.rem_euclid(day), digits)))
}

fn time(value: i64, digits: u32) -> String {
    let (seconds, fraction) = (value / 10_i64.pow(digits), value % 10_i64.pow(digits));
    format!("{:02}:{:02}:{:02}.{fraction:0width$}", seconds / 3600, seconds / 60 % 60, seconds % 60, width = digits as usize)
}

/// Shows the day that is `days` after 1970-01-01.
fn date(days: i64) -> Option<String> {
    let date = civil::date(1970, 1, 1).checked_add(Span::new().try_days(days).ok()?).ok()?;
    (date.year() >= 0).then(|| date.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_end_with_the_years_0_and_9999() {
        assert_eq!([-719_528, -1, 2_932_896].map(|days| date(days).expect("a date")), ["0000-01-01", "1969-12-31", "9999-12-31"]);
        assert_eq!([i64::MIN, -719_529, 2_932_897, i64::MAX].map(date), [None, None, None, None]);
    }
}
