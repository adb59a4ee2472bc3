//! Dates, times and timestamps as text. The time zones are built in and the default is UTC, so every server computes the same.

mod day_pattern;
mod format;
mod parse;
mod pattern;
mod version_1;
mod zone;
mod zone_names;

use jiff::SignedDuration;
use jiff::civil::{Date, Time};

pub(crate) use day_pattern::DayPattern;
pub use pattern::DatePattern;
pub(crate) use zone::Zone;

use crate::Failure;

pub(crate) const DAY_MS: i64 = 24 * 60 * 60 * 1000;
/// The modified Julian day of 1970-01-01.
const EPOCH_JULIAN_DAY: i64 = 40_587;
const EPOCH: Date = Date::constant(1970, 1, 1);
/// The calendar and its weekdays repeat after 400 years.
const CYCLE_DAYS: i64 = 146_097;

/// `2030-12-31`
pub fn format_date(days: i32) -> String {
    date_text(days.into())
}

/// `23:59`, `23:59:58` or `23:59:58.123`: as in Java, zeros at the end are left out.
pub fn format_time(ms: i32) -> String {
    let text = time_text(time_of(ms.into()));
    text.strip_suffix(":00.000").or(text.strip_suffix(".000")).unwrap_or(&text).to_owned()
}

/// `2030-12-31T23:59:58.123`, in UTC.
pub fn format_timestamp(ms: i64) -> String {
    format!("{}T{}", date_text(ms.div_euclid(DAY_MS)), time_text(time_of(ms)))
}

/// The days of `2030-12-31`, `2030-12` or `2030`.
pub fn parse_date(text: &str) -> Result<i32, Failure> {
    iso_date(text.trim()).ok_or_else(|| Failure::is_not(text, "a date"))
}

/// The milliseconds of `23:59:58.123`, `23:59:58` or `23:59`.
pub fn parse_time(text: &str) -> Result<i32, Failure> {
    iso_time(text.trim()).filter(|_| text.contains(':')).ok_or_else(|| Failure::is_not(text, "a time"))
}

/// The milliseconds of `2030-12-31T23:59:58.123+01:00`, or of a beginning of it.
pub fn parse_timestamp(text: &str) -> Result<i64, Failure> {
    let (date, rest) = text.trim().split_once(['T', ' ']).unwrap_or((text.trim(), ""));
    let (time, offset) = rest.split_at(rest.find(['+', '-', 'Z']).unwrap_or(rest.len()));
    let time = if time.is_empty() { Some(0) } else { iso_time(time) };
    match (iso_date(date), time, if offset.is_empty() { Ok(Zone::UTC) } else { Zone::new(offset) }) {
        (Some(days), Some(ms), Ok(zone)) => Ok(zone.to_utc(i64::from(days) * DAY_MS + i64::from(ms))),
        _ => Err(Failure::is_not(text, "a timestamp")),
    }
}

/// The day of an instant in UTC.
pub(crate) fn day_of(ms: i64) -> Result<i32, Failure> {
    ms.div_euclid(DAY_MS).try_into().map_err(|_| Failure::new("The date is out of range."))
}

/// The time of an instant in UTC.
pub(crate) fn time_of(ms: i64) -> i32 {
    ms.rem_euclid(DAY_MS) as i32
}

/// The year of a day, and the same day in a year that the library knows. A record can hold any number as a date.
fn calendar(days: i64) -> (i64, Date) {
    let date = EPOCH.saturating_add(SignedDuration::from_hours(24 * days.rem_euclid(CYCLE_DAYS)));
    (i64::from(date.year()) + 400 * days.div_euclid(CYCLE_DAYS), date)
}

fn days_of(date: Date) -> i32 {
    (date.duration_since(EPOCH).as_hours() / 24) as i32
}

/// The days of the first of a month. A month beyond 1 to 12 belongs to another year.
fn month_start(year: i64, month: i64) -> i64 {
    let (year, month) = (year + (month - 1).div_euclid(12), (month - 1).rem_euclid(12) + 1);
    i64::from(days_of(Date::constant(year.rem_euclid(400) as i16, month as i8, 1))) + year.div_euclid(400) * CYCLE_DAYS
}

fn date_text(days: i64) -> String {
    let (year, date) = calendar(days);
    let year = if (0..=9999).contains(&year) { format!("{year:04}") } else { format!("{year:+05}") };
    format!("{year}-{:02}-{:02}", date.month(), date.day())
}

fn time_text(ms: i32) -> String {
    format!("{:02}:{:02}:{:02}.{:03}", ms / 3_600_000, ms / 60_000 % 60, ms / 1000 % 60, ms % 1000)
}

fn iso_date(text: &str) -> Option<i32> {
    let missing = "0000-01-01".get(text.len()..).filter(|missing| matches!(missing.len(), 0 | 3 | 6))?;
    format!("{text}{missing}").parse().ok().map(days_of)
}

fn iso_time(text: &str) -> Option<i32> {
    let time: Time = text.parse().ok().filter(|_| text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b':' | b'.')))?;
    Some(time.duration_since(Time::MIN).as_millis() as i32)
}
