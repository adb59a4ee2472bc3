//! Parses ISO 8601 times and durations, as Kafka's tools do, and formats times with a pattern such as `yyyy-MM-dd`.

use jiff::civil::DateTime;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

const EPOCH: DateTime = DateTime::constant(1970, 1, 1, 0, 0, 0, 0);
/// The calendar repeats after 400 years. `jiff` ends with the year 9999, but a record's timestamp may be later.
const CYCLE_SECONDS: i64 = 146_097 * 86_400;

/// Milliseconds since 1970 of `2026-01-31T18:30:00.000`. Fractions, seconds and a zone such as `Z` or `+02:00` may follow or be missing;
/// without a zone, the time is UTC.
pub fn datetime(text: &str) -> Result<i64, String> {
    parse_datetime(text).ok_or_else(|| format!("{text} is not a time such as 2026-01-31T18:30:00.000"))
}

fn parse_datetime(text: &str) -> Option<i64> {
    let (date, time) = text.split_once('T')?;
    let [year, month, day] = numbers(date, '-')?;
    let (time, zone) = match time.find(['Z', '+', '-']) {
        Some(at) => time.split_at(at),
        None => (time, "Z"),
    };
    let ahead = match zone.split_at_checked(1)? {
        ("Z", "") => 0,
        (sign, offset) => {
            let (hours, minutes) = offset.split_once(':').or_else(|| offset.split_at_checked(2))?;
            let seconds = number(hours)? * 3600 + number(if minutes.is_empty() { "0" } else { minutes })? * 60;
            if sign == "+" { seconds } else { -seconds }
        }
    };
    let (time, fraction) = time.split_once('.').unwrap_or((time, "0"));
    let time = if time.matches(':').count() == 1 { format!("{time}:00") } else { time.to_owned() };
    let [hour, minute, second] = numbers(&time, ':')?;
    number(fraction)?;
    let millis = number(&format!("{fraction:0<3}")[..3])?;
    let [month, day, hour, minute, second] = [month, day, hour, minute, second].map(|part| i8::try_from(part).ok());
    let civil = DateTime::new((year % 400) as i16, month?, day?, hour?, minute?, second?, 0).ok()?;
    let seconds = civil.duration_since(EPOCH).as_secs() + year / 400 * CYCLE_SECONDS - ahead;
    seconds.checked_mul(1000)?.checked_add(millis)
}

/// The present time in milliseconds since 1970.
pub fn now_ms() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_millis()).unwrap_or(i64::MAX)
}

/// The duration `P1DT2H30M` or `PT90.5S`.
pub fn duration(text: &str) -> Result<Duration, String> {
    parse_duration(text).ok_or_else(|| format!("{text} is not a duration such as PT1H30M or P7D"))
}

fn parse_duration(text: &str) -> Option<Duration> {
    let (days, time) =
        text.strip_prefix('P').map(|rest| rest.split_once('T').map_or((rest, None), |(days, time)| (days, Some(time))))?;
    if days.is_empty() && time.is_none() || time == Some("") {
        return None;
    }
    let mut seconds = if days.is_empty() { 0.0 } else { 86_400.0 * amount(days.strip_suffix('D')?)? };
    let mut rest = time.unwrap_or("");
    for (unit, length) in [('H', 3600.0), ('M', 60.0), ('S', 1.0)] {
        if let Some((count, after)) = rest.split_once(unit) {
            seconds += amount(count)? * length;
            rest = after;
        }
    }
    Duration::try_from_secs_f64(seconds).ok().filter(|_| rest.is_empty())
}

/// Milliseconds of `5m`, `1h30m` or `-1.5s`. The units are `d`, `h`, `m`, `s` and `ms`.
pub fn span_ms(text: &str) -> Option<i64> {
    let (sign, mut rest) = text.strip_prefix('-').map_or((1.0, text), |rest| (-1.0, rest));
    let mut ms = 0.0;
    loop {
        let (count, after) = rest.split_at(rest.find(char::is_alphabetic)?);
        let units = [("ms", 1.0), ("s", 1e3), ("m", 6e4), ("h", 36e5), ("d", 864e5)];
        let (unit, length) = units.into_iter().find(|(unit, _)| after.starts_with(unit))?;
        ms += amount(count)? * length;
        rest = &after[unit.len()..];
        if rest.is_empty() {
            return (ms < 1e18).then_some((sign * ms).round() as i64);
        }
    }
}

/// A time in UTC, in the form of a pattern such as `yyyy-MM-dd HH:mm:ss:SSS`. Knows these letters only.
pub fn format(time: SystemTime, pattern: &str) -> String {
    let since = time.duration_since(UNIX_EPOCH).unwrap_or_default();
    let cycle = CYCLE_SECONDS.unsigned_abs();
    let civil = EPOCH.saturating_add(Duration::from_secs(since.as_secs() % cycle));
    let year = u64::from(civil.year().unsigned_abs()) + since.as_secs() / cycle * 400;
    let parts = [
        ("yyyy", format!("{year:04}")),
        ("MM", format!("{:02}", civil.month())),
        ("dd", format!("{:02}", civil.day())),
        ("HH", format!("{:02}", civil.hour())),
        ("mm", format!("{:02}", civil.minute())),
        ("SSS", format!("{:03}", since.subsec_millis())),
        ("ss", format!("{:02}", civil.second())),
    ];
    parts.iter().fold(pattern.to_owned(), |text, (letters, value)| text.replace(letters, value))
}

fn amount(text: &str) -> Option<f64> {
    let is_decimal = !text.is_empty() && text.chars().all(|letter| letter.is_ascii_digit() || letter == '.');
    text.parse().ok().filter(|_| is_decimal)
}

fn numbers(text: &str, separator: char) -> Option<[i64; 3]> {
    let parts: Vec<i64> = text.split(separator).map(number).collect::<Option<_>>()?;
    parts.try_into().ok()
}

/// Up to nine digits.
fn number(text: &str) -> Option<i64> {
    let is_short = (1..=9).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_digit());
    text.parse().ok().filter(|_| is_short)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_utc_unless_they_say_otherwise() {
        let cases = [
            ("1970-01-01T00:00:00.000", Some(0)),
            ("2026-01-31T18:30:00.250", Some(1_769_884_200_250)),
            ("2026-01-31T18:30:00.25", Some(1_769_884_200_250)),
            ("2026-01-31T18:30", Some(1_769_884_200_000)),
            ("2026-01-31T20:30:00+02:00", Some(1_769_884_200_000)),
            ("2026-01-31T13:00:00.000-0530", Some(1_769_884_200_000)),
            ("2000-02-29T00:00:00Z", Some(951_782_400_000)),
            ("1900-02-29T00:00:00Z", None),
            ("2026-13-01T00:00:00", None),
            ("2026-04-31T00:00:00", None),
            ("2026-01-31T24:00:00", None),
            ("2026-01-31", None),
            ("2026-01-31T", None),
            ("2026-01-31T1:2:3:4", None),
            ("2026-01-31T00:00:00+", None),
            ("999999999-01-01T00:00:00", None),
            ("soon", None),
        ];
        for (text, expected) in cases {
            assert_eq!(parse_datetime(text), expected, "{text}");
        }
    }

    #[test]
    fn times_are_printed_in_the_form_of_a_pattern() {
        let time = UNIX_EPOCH + Duration::from_millis(1_769_884_200_250);
        assert_eq!(format(time, "yyyy-MM-dd HH:mm:ss:SSS"), "2026-01-31 18:30:00:250");
        assert_eq!(format(time, "HH:mm"), "18:30");
    }

    #[test]
    fn years_beyond_9999_are_read_and_printed() {
        let cases = [
            ("9999-12-31T23:59:59.999", 253_402_300_799_999),
            ("10000-01-01T00:00:00.000", 253_402_300_800_000),
            ("292278994-08-17T07:12:55.807", i64::MAX),
        ];
        for (text, ms) in cases {
            assert_eq!(parse_datetime(text), Some(ms));
            assert_eq!(format(UNIX_EPOCH + Duration::from_millis(ms.unsigned_abs()), "yyyy-MM-ddTHH:mm:ss.SSS"), text);
        }
    }

    #[test]
    fn spans_have_short_units() {
        assert_eq!(["5m", "1h30m", "-1.5s", "2d20ms"].map(span_ms), [300_000, 5_400_000, -1500, 172_800_020].map(Some));
        assert_eq!(["", "5", "m", "5x", "5m3", "--5m", "99999999999999999d"].map(span_ms), [None; 7]);
    }

    #[test]
    fn durations_have_days_hours_minutes_and_seconds() {
        let cases = [
            ("PT1H", Some(3600.0)),
            ("P1DT2H30M", Some(95_400.0)),
            ("P7D", Some(604_800.0)),
            ("PT90.5S", Some(90.5)),
            ("P", None),
            ("PT", None),
            ("P1DT", None),
            ("PT1M1H", None),
            ("PT1", None),
            ("1H", None),
            ("PT-1H", None),
        ];
        for (text, expected) in cases {
            assert_eq!(parse_duration(text), expected.map(Duration::from_secs_f64), "{text}");
        }
    }
}
