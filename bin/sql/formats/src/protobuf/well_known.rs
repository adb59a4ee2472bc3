//! The messages that stand for SQL's dates, times and decimals. Source: the packages `google.type` and `confluent.type`.

use crate::Error;
use crate::scalar::{self, DAY_MS};
use jiff::{SignedDuration, civil};
use ottla_formats::outline::Outline;
use ottla_sql_language::{SqlType, Value};
use protox::prost_reflect::prost::Message;
use protox::prost_reflect::prost_types::Timestamp;

const EPOCH: civil::Date = civil::date(1970, 1, 1);
const NANOS_PER_MS: i32 = 1_000_000;

#[derive(Message)]
#[prost(prost_path = "protox::prost_reflect::prost")]
struct Date {
    #[prost(int32, tag = "1")]
    year: i32,
    #[prost(int32, tag = "2")]
    month: i32,
    #[prost(int32, tag = "3")]
    day: i32,
}

#[derive(Message)]
#[prost(prost_path = "protox::prost_reflect::prost")]
struct TimeOfDay {
    #[prost(int32, tag = "1")]
    hours: i32,
    #[prost(int32, tag = "2")]
    minutes: i32,
    #[prost(int32, tag = "3")]
    seconds: i32,
    #[prost(int32, tag = "4")]
    nanos: i32,
}

#[derive(Message)]
#[prost(prost_path = "protox::prost_reflect::prost")]
struct Decimal {
    #[prost(bytes = "vec", tag = "1")]
    value: Vec<u8>,
    #[prost(uint32, tag = "2")]
    precision: u32,
    #[prost(int32, tag = "3")]
    scale: i32,
}

/// Decodes a date, a time, a timestamp or a decimal. Parts of a millisecond are dropped.
pub fn decode(outline: &Outline, bytes: &[u8]) -> Result<Value, Error> {
    match outline {
        Outline::Date => {
            let Date { year, month, day } = Date::decode(bytes)?;
            let date = || civil::Date::new(year.try_into().ok()?, month.try_into().ok()?, day.try_into().ok()?).ok();
            let date = date().ok_or_else(|| scalar::misfit(&format_args!("{year}-{month}-{day}"), &SqlType::Date))?;
            scalar::from_integer(date.duration_since(EPOCH).as_hours() / 24, &SqlType::Date)
        }
        Outline::Time => {
            let time = TimeOfDay::decode(bytes)?;
            let seconds = [time.hours, time.minutes, time.seconds].into_iter().fold(0, |sum, part| sum * 60 + i64::from(part));
            scalar::from_integer(seconds * 1000 + i64::from(time.nanos / NANOS_PER_MS), &SqlType::Time)
        }
        Outline::Timestamp => {
            let Timestamp { seconds, nanos } = Timestamp::decode(bytes)?;
            let ms = i128::from(seconds) * 1000 + i128::from(nanos.div_euclid(NANOS_PER_MS));
            i64::try_from(ms).map(Value::Timestamp).map_err(|_| scalar::misfit(&ms, &SqlType::Timestamp))
        }
        _ => {
            let decimal = Decimal::decode(bytes)?;
            scalar::from_unscaled(&decimal.value, decimal.scale.into())
        }
    }
}

/// Encodes a date, a time, a timestamp or a decimal. `None` if the message can't hold the value.
pub fn encode(value: &Value) -> Option<Vec<u8>> {
    Some(match value {
        Value::Date(days) => {
            let date = EPOCH.checked_add(SignedDuration::from_millis(i64::from(*days) * DAY_MS)).ok()?;
            Date { year: date.year().into(), month: date.month().into(), day: date.day().into() }.encode_to_vec()
        }
        Value::Time(ms) => {
            let (seconds, nanos) = (ms / 1000, ms % 1000 * NANOS_PER_MS);
            TimeOfDay { hours: seconds / 3600, minutes: seconds / 60 % 60, seconds: seconds % 60, nanos }.encode_to_vec()
        }
        Value::Timestamp(ms) => {
            Timestamp { seconds: ms.div_euclid(1000), nanos: ms.rem_euclid(1000) as i32 * NANOS_PER_MS }.encode_to_vec()
        }
        Value::Decimal(number) => {
            let (digits, scale) = number.as_bigint_and_exponent();
            let precision = number.digits().try_into().ok()?;
            Decimal { value: digits.to_signed_bytes_be(), precision, scale: scale.try_into().ok()? }.encode_to_vec()
        }
        _ => return None,
    })
}
