//! Dates, times and intervals. PostgreSQL's years go far beyond those of `jiff`, so the days are counted here.
//!
//! Infinite values get the numbers and texts that Debezium gives them.

use super::kind::Unit;
use super::values::{MALFORMED, Parsed};
use ottla_connect_data::Value;

const SECOND: i64 = 1_000_000;
const DAY: i64 = 86_400 * SECOND;

/// A text such as `2024-02-29 13:14:15.5+00 BC`. The parts after the day may be missing.
struct Moment<'a> {
    /// The year 0 is 1 BC.
    year: i64,
    year_text: &'a str,
    month_and_day: &'a str,
    time: &'a str,
}

impl Moment<'_> {
    fn of(text: &str) -> Option<Moment<'_>> {
        let before_christ = text.strip_suffix(" BC");
        let (year_text, rest) = before_christ.unwrap_or(text).split_once('-')?;
        let (month_and_day, time) = rest.split_at_checked("02-29".len())?;
        let year = if before_christ.is_some() { 1 - number(year_text)? } else { number(year_text)? };
        let time = time.strip_suffix("+00").unwrap_or(time).trim_ascii_start();
        Some(Moment { year, year_text, month_and_day, time })
    }

    fn days(&self) -> Option<i64> {
        const BEFORE_1970: i64 = 719_469;
        let (month, day) = (number(self.month_and_day.get(..2)?)?, number(self.month_and_day.get(3..)?)?);
        // In years that start in March, the leap day is the last.
        let (year, month) = if month > 2 { (self.year, month - 3) } else { (self.year - 1, month + 9) };
        let leap_days = year.div_euclid(4) - year.div_euclid(100) + year.div_euclid(400);
        Some(year * 365 + leap_days + (month * 153 + 2) / 5 + day - BEFORE_1970)
    }

    /// In ISO 8601, with at least so many digits after the second.
    fn text(&self, digits: usize) -> Option<Value> {
        let signed_year = match self.year {
            1..=9999 => None,
            0 => Some("0000".to_owned()),
            year => Some(format!("{year:+05}")),
        };
        let year = signed_year.as_deref().unwrap_or(self.year_text);
        if self.time.is_empty() {
            return Some([year, "-", self.month_and_day, "Z"].concat().into());
        }
        micros_of_day(self.time)?;
        let zeros = ".000000".get(self.time.len() - "13:14:15".len()..=digits).filter(|_| digits > 0).unwrap_or_default();
        Some([year, "-", self.month_and_day, "T", self.time, zeros, "Z"].concat().into())
    }
}

fn number(digits: &str) -> Option<i64> {
    digits.parse::<u32>().ok().map(i64::from)
}

/// Of a text such as `15` or `15.5`.
fn micros_of_seconds(text: &str) -> Option<i64> {
    let (whole, places) = text.split_once('.').unwrap_or((text, "0"));
    Some(number(whole)? * SECOND + number(places)? * 10_i64.pow(6_usize.checked_sub(places.len())? as u32))
}

fn micros_of_day(text: &str) -> Option<i64> {
    let [_, _, b':', _, _, b':', _, _, ..] = text.as_bytes() else { return None };
    Some((number(&text[..2])? * 60 + number(&text[3..5])?) * 60 * SECOND + micros_of_seconds(&text[6..])?)
}

pub(super) fn days(text: &str) -> Option<Value> {
    Some(Value::Int32(match text {
        "infinity" => 2_146_033_979,
        "-infinity" => -2_147_472_691,
        _ => Moment::of(text)?.days()?.try_into().ok()?,
    }))
}

pub(super) fn date_text(text: &str) -> Option<Value> {
    match text {
        "infinity" => Some("+5877611-06-21Z".into()),
        "-infinity" => Some("-5877611-06-22Z".into()),
        _ => Moment::of(text)?.text(0),
    }
}

pub(super) fn time(text: &str, unit: Unit) -> Option<Value> {
    let micros = micros_of_day(text)?;
    Some(match unit {
        Unit::Millis => Value::Int32((micros / 1_000).try_into().ok()?),
        Unit::Micros => Value::Int64(micros),
        Unit::Text => [text, "Z"].concat().into(),
    })
}

/// The same time in UTC.
pub(super) fn zoned_time(text: &str) -> Option<Value> {
    let (time, zone) = text.split_once(['+', '-'])?;
    let offset: i64 =
        zone.split(':').zip([3_600, 60, 1]).map(|(part, seconds)| Some(number(part)? * seconds)).sum::<Option<_>>()?;
    let local = micros_of_day(time)? / SECOND;
    let utc =
        if offset == 0 { local } else { (local + if text.contains('-') { offset } else { -offset }).rem_euclid(DAY / SECOND) };
    Some(format!("{:02}:{:02}:{:02}{}Z", utc / 3_600, utc / 60 % 60, utc % 60, time.get(8..)?).into())
}

pub(super) fn timestamp(text: &str, unit: Unit) -> Parsed {
    let count = |micros_in_unit: i64| {
        let (days, micros) =
            Moment::of(text).and_then(|moment| moment.days().zip(micros_of_day(moment.time))).ok_or(MALFORMED)?;
        let count = days.checked_mul(DAY / micros_in_unit).and_then(|start| start.checked_add(micros / micros_in_unit));
        count.ok_or("the time is too late for 64 bits. Set time.precision.mode=isostring")
    };
    Ok(match (unit, text) {
        (Unit::Millis, "infinity") => Value::Int64(9_223_372_036_825_200_000),
        (Unit::Millis, "-infinity") => Value::Int64(-9_223_372_036_832_400_000),
        (Unit::Millis, _) => Value::Int64(count(1_000)?),
        (Unit::Micros, "infinity") => Value::Int64(i64::MAX),
        (Unit::Micros, "-infinity") => Value::Int64(i64::MIN),
        (Unit::Micros, _) => Value::Int64(count(1)?),
        (Unit::Text, "infinity") => "+292278994-08-16T23:00:00Z".into(),
        (Unit::Text, "-infinity") => "-292275055-05-16T23:00:00Z".into(),
        (Unit::Text, _) => zoned_timestamp(text, 0).ok_or(MALFORMED)?,
    })
}

pub(super) fn zoned_timestamp(text: &str, digits: usize) -> Option<Value> {
    if text.ends_with("infinity") { Some(text.into()) } else { Moment::of(text)?.text(digits) }
}

/// Years, months, days, hours, minutes and seconds of a text such as `P1Y-2DT0.5S`.
fn interval_parts(text: &str) -> Option<[&str; 6]> {
    let text = text.strip_prefix('P')?;
    let mut halves: [&str; 2] = text.split_once('T').unwrap_or((text, "")).into();
    let parts = [(0, 'Y'), (0, 'M'), (0, 'D'), (1, 'H'), (1, 'M'), (1, 'S')].map(|(half, letter)| {
        let (part, rest) = halves[half].split_once(letter).unwrap_or(("0", halves[half]));
        halves[half] = rest;
        part
    });
    (halves == ["", ""]).then_some(parts)
}

pub(super) fn interval_text(text: &str) -> Option<Value> {
    if text.ends_with("infinity") {
        return Some(text.into());
    }
    let [years, months, days, hours, minutes, seconds] = interval_parts(text)?;
    Some(format!("P{years}Y{months}M{days}DT{hours}H{minutes}M{seconds}S").into())
}

/// Microseconds, where a year has 365.25 days.
pub(super) fn duration(text: &str) -> Parsed {
    const SECONDS: [i128; 6] = [31_557_600, 2_629_800, 86_400, 3_600, 60, 1];
    let micros = |(part, seconds): (&str, i128)| {
        let sign = if part.starts_with('-') { -1 } else { 1 };
        Some(sign * seconds * i128::from(micros_of_seconds(part.trim_start_matches('-'))?))
    };
    let sum = interval_parts(text).and_then(|parts| parts.into_iter().zip(SECONDS).map(micros).sum::<Option<i128>>());
    sum.and_then(|sum| sum.try_into().ok())
        .map(Value::Int64)
        .ok_or("the interval does not fit 64 bits. Set interval.handling.mode=string")
}
