//! The JSON strings of `google.protobuf.Timestamp` and `Duration`.
//!
//! This module has no clock and no time zones. Source: <https://protobuf.dev/programming-guides/json/>.

const NANOS_MAX: u32 = 999_999_999;

/// A time in RFC 3339, or `None` outside the years 1 to 9999.
pub fn timestamp(seconds: i64, nanos: i32) -> Option<String> {
    let nanos = u32::try_from(nanos).ok().filter(|nanos| *nanos <= NANOS_MAX)?;
    if !(-62_135_596_800..=253_402_300_799).contains(&seconds) {
        return None;
    }
    // Days since 1 March of the year 0. In a year that begins with March, the leap day is the last day.
    let (days, time) = (seconds.div_euclid(86_400) + 719_468, seconds.rem_euclid(86_400));
    let (century, rest) = ((4 * days + 3) / 146_097, (4 * days + 3) % 146_097 / 4);
    let (year, day) = (100 * century + (4 * rest + 3) / 1461, (4 * rest + 3) % 1461 / 4);
    let (month, day) = ((5 * day + 2) / 153 + 3, (5 * day + 2) % 153 / 5 + 1);
    let (year, month) = if month > 12 { (year + 1, month - 12) } else { (year, month) };
    Some(format!("{year:04}-{month:02}-{day:02}T{:02}:{:02}:{:02}{}Z", time / 3600, time / 60 % 60, time % 60, fraction(nanos)))
}

/// Seconds with the suffix `s`, or `None` above 10,000 years or when the two signs differ.
pub fn duration(seconds: i64, nanos: i32) -> Option<String> {
    let is_valid = seconds.unsigned_abs() <= 315_576_000_000
        && nanos.unsigned_abs() <= NANOS_MAX
        && seconds.signum() * i64::from(nanos) >= 0;
    let sign = if seconds < 0 || nanos < 0 { "-" } else { "" };
    is_valid.then(|| format!("{sign}{}{}s", seconds.unsigned_abs(), fraction(nanos.unsigned_abs())))
}

/// No digits, or a point and 3, 6 or 9 digits.
fn fraction(nanos: u32) -> String {
    if nanos == 0 { String::new() } else { format!(".{nanos:09}").trim_end_matches("000").to_owned() }
}
