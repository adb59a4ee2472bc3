//! [`Temporal`]: dates and times that records hold as numbers, and their text for PostgreSQL.

use jiff::Timestamp;
use jiff::tz::Offset;
use ottla_connect_data::{Schema, logical};

const SECONDS_PER_DAY: i64 = 86_400;
/// The calendar repeats after 400 years.
const DAYS_PER_ERA: i64 = 146_097;

/// Times have the number of digits after the second.
#[derive(Clone, Copy)]
pub(super) enum Temporal {
    Date,
    Time(u32),
    Timestamp(u32),
    Microseconds,
}

impl Temporal {
    pub fn of(schema: &Schema) -> Option<Temporal> {
        Some(match schema.name()? {
            logical::DATE | "io.debezium.time.Date" => Temporal::Date,
            logical::TIME | "io.debezium.time.Time" => Temporal::Time(3),
            "io.debezium.time.MicroTime" => Temporal::Time(6),
            "io.debezium.time.NanoTime" => Temporal::Time(9),
            logical::TIMESTAMP | "io.debezium.time.Timestamp" => Temporal::Timestamp(3),
            "io.debezium.time.MicroTimestamp" => Temporal::Timestamp(6),
            "io.debezium.time.NanoTimestamp" => Temporal::Timestamp(9),
            "io.debezium.time.MicroDuration" => Temporal::Microseconds,
            _ => return None,
        })
    }

    pub fn type_name(self) -> &'static str {
        match self {
            Temporal::Date => "date",
            Temporal::Time(_) => "time(6)",
            Temporal::Timestamp(_) => "timestamp(6)",
            Temporal::Microseconds => "interval",
        }
    }

    /// `None` if the number is no such time.
    pub fn text(self, number: i64) -> Option<String> {
        // Debezium's numbers for infinite times differ between units and releases.
        match (self, number) {
            (Temporal::Date, 2_146_033_979 | -2_147_472_692) | (Temporal::Timestamp(_), i64::MAX | 9_223_372_036_825_200_000) => {
                Some("infinity".into())
            }
            (Temporal::Date, -2_147_472_691) | (Temporal::Timestamp(_), i64::MIN | -9_223_372_036_832_400_000) => {
                Some("-infinity".into())
            }
            (Temporal::Date, _) => date(number, ""),
            (Temporal::Time(digits), _) => (number >= 0).then(|| clock(number, digits)),
            (Temporal::Timestamp(digits), _) => {
                let day = SECONDS_PER_DAY * 10_i64.pow(digits);
                date(number.div_euclid(day), &format!(" {}", clock(number.rem_euclid(day), digits)))
            }
            (Temporal::Microseconds, _) => Some(format!("{number} microseconds")),
        }
    }
}

fn clock(number: i64, digits: u32) -> String {
    let (seconds, fraction, width) = (number / 10_i64.pow(digits), number % 10_i64.pow(digits), digits as usize);
    format!("{:02}:{:02}:{:02}.{fraction:0width$}", seconds / 3600, seconds / 60 % 60, seconds % 60)
}

/// PostgreSQL has more years than the library.
fn date(days: i64, time: &str) -> Option<String> {
    let date = Offset::UTC.to_datetime(Timestamp::from_second(days.rem_euclid(DAYS_PER_ERA) * SECONDS_PER_DAY).ok()?);
    let year = i64::from(date.year()) + 400 * days.div_euclid(DAYS_PER_ERA);
    Some(with_year(year, &format!("-{:02}-{:02}{time}", date.month(), date.day())))
}

fn with_year(year: i64, rest: &str) -> String {
    if year > 0 { format!("{year:04}{rest}") } else { format!("{:04}{rest} BC", 1 - year) }
}

/// A time of ISO 8601, whose year may have a sign or be 0, as PostgreSQL reads it. Debezium has four years for infinity.
pub(super) fn from_iso(text: &str) -> Option<String> {
    let (year, rest) = text.split_at(1 + text.get(1..)?.find('-')?);
    Some(match year.parse::<i32>().ok()? {
        5_877_611 | 292_278_994 => "infinity".into(),
        -5_877_611 | -292_275_055 => "-infinity".into(),
        year => with_year(year.into(), rest),
    })
}
