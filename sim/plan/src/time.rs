//! Times and durations as text: `250us`, `1.5ms`, `12s`. The unit in memory is the microsecond, and no digit is lost.

/// Microseconds of a second.
pub const SECOND: u64 = 1_000_000;
/// The longest time in a plan: 30 days. A sum of many such times still fits 64 bits.
pub const TIME_MAX: u64 = 30 * 24 * 3_600 * SECOND;

const UNITS: [(&str, u64); 3] = [("us", 1), ("ms", 1_000), ("s", SECOND)];

/// Writes microseconds in the largest unit of which they have a whole one.
#[must_use]
pub fn write(us: u64) -> String {
    let (name, unit) = UNITS.into_iter().rfind(|(_, unit)| us >= *unit || us == 0).unwrap_or(UNITS[0]);
    let digits = (unit + us % unit).to_string();
    let fraction = digits[1..].trim_end_matches('0');
    format!("{}{}{fraction}{name}", us / unit, if fraction.is_empty() { "" } else { "." })
}

/// Reads a time, and returns its microseconds.
///
/// # Errors
/// If the text has no unit, is finer than a microsecond, or is longer than [`TIME_MAX`].
pub fn read(text: &str) -> Result<u64, String> {
    let wrong = || format!("`{text}` is no time. Write a number and one of the units us, ms and s, such as 250us, 1.5ms or 12s.");
    let (number, unit) = UNITS.into_iter().find_map(|(name, unit)| Some((text.strip_suffix(name)?, unit))).ok_or_else(wrong)?;
    let (whole, fraction) = number.split_once('.').unwrap_or((number, "0"));
    if [whole, fraction].iter().any(|digits| digits.is_empty() || !digits.bytes().all(|digit| digit.is_ascii_digit())) {
        return Err(wrong());
    }
    let mut us = whole.parse::<u64>().unwrap_or(u64::MAX).saturating_mul(unit);
    let mut worth = unit;
    for digit in fraction.trim_end_matches('0').bytes() {
        worth /= 10;
        if worth == 0 {
            return Err(format!("`{text}` is finer than a microsecond."));
        }
        us = us.saturating_add(worth * u64::from(digit - b'0'));
    }
    if us > TIME_MAX { Err(format!("`{text}` is longer than 30 days.")) } else { Ok(us) }
}
