//! Writes a date, a time or a timestamp by a [`DatePattern`].

use std::fmt::Write;

use jiff::civil::Date;

use super::pattern::{Item, is_of_time};
use super::zone::offset_text;
use super::{DAY_MS, DatePattern, EPOCH_JULIAN_DAY, Zone, calendar, month_start, version_1};
use crate::{Failure, Value};

/// The parts that a value has.
struct Moment<'a> {
    date: Option<(i64, Date)>,
    time_ms: Option<i64>,
    instant: Option<(i64, &'a Zone)>,
}

impl DatePattern {
    /// The zone counts only for a timestamp. Fails if the pattern has a field that the value lacks.
    pub(crate) fn format(&self, value: &Value, zone: &Zone) -> Result<String, Failure> {
        let number = value.as_i64().unwrap_or_default();
        let moment = match value {
            Value::Date(_) | Value::Integer(_) => Moment { date: Some(calendar(number)), time_ms: None, instant: None },
            Value::Time(_) => Moment { date: None, time_ms: Some(number.rem_euclid(DAY_MS)), instant: None },
            _ => {
                let local = zone.to_local(number);
                Moment {
                    date: Some(calendar(local.div_euclid(DAY_MS))),
                    time_ms: Some(local.rem_euclid(DAY_MS)),
                    instant: Some((number, zone)),
                }
            }
        };
        moment
            .write(&self.items, self.is_version_1)
            .ok_or_else(|| Failure::is_not(self.as_str(), &format!("a pattern for the value {value}")))
    }
}

impl Moment<'_> {
    fn write(&self, items: &[Item], is_version_1: bool) -> Option<String> {
        let mut text = String::with_capacity(32);
        for item in items {
            match item {
                Item::Literal(letter) => text.push(*letter),
                Item::Number(letter, count) if is_version_1 => write!(text, "{:0count$}", self.number(*letter, *count)?).ok()?,
                Item::Zone(letter, count) if is_version_1 => {
                    text += &self.instant.map(|(utc_ms, zone)| version_1::zone_text(*letter, *count, utc_ms, zone))?;
                }
                Item::Number(letter, count) => {
                    let number = self.number(*letter, *count)?;
                    let is_long_year = matches!(letter, 'y' | 'u' | 'Y') && *count >= 4 && number >= 10i64.pow(*count as u32);
                    text.extend((number < 0).then_some('-').or(is_long_year.then_some('+')));
                    write!(text, "{:0count$}", number.abs()).ok()?;
                }
                Item::Padded(width, item) => {
                    let field = self
                        .write(std::slice::from_ref(&**item), is_version_1)
                        .filter(|field| field.chars().count() <= *width)?;
                    write!(text, "{field:>width$}").ok()?;
                }
                Item::Name(letter, names) => text += names.get(self.number(*letter, 1)? as usize - 1)?,
                Item::Zone(letter, count) => text += &self.zone(*letter, *count)?,
                Item::Optional(items) => text.extend(self.write(items, is_version_1)),
            }
        }
        Some(text)
    }

    fn number(&self, letter: char, count: usize) -> Option<i64> {
        let value = if is_of_time(letter) { time_field(letter, self.time_ms?) } else { date_field(letter, self.date?) };
        Some(match (letter, count) {
            ('y' | 'u' | 'Y', 2) => value.abs() % 100,
            ('S', _) => value / 10i64.pow(9 - count as u32),
            _ => value,
        })
    }

    fn zone(&self, letter: char, count: usize) -> Option<String> {
        let (utc_ms, zone) = self.instant?;
        let seconds = zone.offset_seconds(utc_ms);
        // Up to three letters leave out the seconds.
        let offset = offset_text(if count <= 3 && letter != 'O' { seconds - seconds % 60 } else { seconds });
        Some(match (letter, count) {
            ('V', _) => zone.id(),
            ('z' | 'v', _) => zone.name(utc_ms, letter == 'v', count == 4),
            ('O', _) if seconds == 0 => "GMT".to_owned(),
            ('O', 1) => {
                let short = offset.strip_suffix(":00").unwrap_or(&offset);
                format!("GMT{}{}", &short[..1], short[1..].strip_prefix('0').unwrap_or(&short[1..]))
            }
            ('O', _) => format!("GMT{offset}"),
            ('X', _) if offset == "+00:00" => "Z".to_owned(),
            (_, 1) => offset.strip_suffix(":00").unwrap_or(&offset).replace(':', ""),
            (_, 3 | 5) => offset,
            _ => offset.replace(':', ""),
        })
    }
}

fn time_field(letter: char, ms: i64) -> i64 {
    let hour = ms / 3_600_000;
    match letter {
        'a' => hour / 12 + 1,
        'H' => hour,
        'k' => (hour + 23) % 24 + 1,
        'K' => hour % 12,
        'h' => (hour + 11) % 12 + 1,
        'm' => ms / 60_000 % 60,
        's' => ms / 1000 % 60,
        'A' => ms,
        'N' => ms * 1_000_000,
        _ => ms % 1000 * 1_000_000,
    }
}

/// A week begins on Sunday, and belongs to the year of its Saturday.
pub(super) fn date_field(letter: char, (year, date): (i64, Date)) -> i64 {
    let weekday = || i64::from(date.weekday().to_sunday_one_offset());
    let days_before_saturday = || i64::from(date.day_of_year()) + 6 - weekday();
    match letter {
        'G' => 1 + i64::from(year > 0),
        'y' if year <= 0 => 1 - year,
        'y' | 'u' => year,
        'Y' => year + days_before_saturday() / i64::from(date.days_in_year()),
        'w' => days_before_saturday() % i64::from(date.days_in_year()) / 7 + 1,
        'W' => (i64::from(date.day()) + 6 - weekday()) / 7 + 1,
        'F' => i64::from(date.day() + 6) / 7,
        'Q' => i64::from(date.month() + 2) / 3,
        'M' => date.month().into(),
        'D' => date.day_of_year().into(),
        'e' => weekday(),
        'g' => month_start(year, date.month().into()) + i64::from(date.day()) - 1 + EPOCH_JULIAN_DAY,
        _ => date.day().into(),
    }
}
