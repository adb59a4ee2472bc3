//! The JSON strings of `google.protobuf.Timestamp` and `Duration`.
//!
//! This module has no clock and no time zones. Source: <https://protobuf.dev/programming-guides/json/>.

use jiff::{SignedDuration, civil};

const NANOS_MAX: u32 = 999_999_999;

/// A time in RFC 3339, or `None` outside the years 1 to 9999.
pub fn timestamp(seconds: i64, nanos: i32) -> Option<String> {
    let nanos = u32::try_from(nanos).ok().filter(|nanos| *nanos <= NANOS_MAX)?;
    if !(-62_135_596_800..=253_402_300_799).contains(&seconds) {
        return None;
    }
    let time = civil::date(1970, 1, 1).at(0, 0, 0, 0).checked_add(SignedDuration::from_secs(seconds)).ok()?;
    Some(format!("{time}{}Z", fraction(nanos)))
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
