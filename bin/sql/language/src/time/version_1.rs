//! The patterns and zones of version 1 of the stored commands, where they differ. See `functions::version_1`.

use jiff::tz::TimeZoneDatabase;

use super::pattern::Item;
use super::zone::instant;
use super::{DatePattern, Zone};
use crate::Failure;

const ABBREVIATIONS: [(&str, &str); 14] = [
    ("PST PDT", "America/Los_Angeles"),
    ("MST MDT", "America/Denver"),
    ("CST CDT", "America/Chicago"),
    ("EST EDT", "America/New_York"),
    ("AKST AKDT", "America/Anchorage"),
    ("BST", "Europe/London"),
    ("WEST", "Europe/Lisbon"),
    ("CEST", "Europe/Paris"),
    ("EEST", "Europe/Athens"),
    ("MSK", "Europe/Moscow"),
    ("JST", "Asia/Tokyo"),
    ("KST", "Asia/Seoul"),
    ("AEST AEDT", "Australia/Sydney"),
    ("NZST NZDT", "Pacific/Auckland"),
];

impl DatePattern {
    /// Compiles a pattern with the fields and the results of version 1.
    #[doc(hidden)]
    pub fn of_version_1(text: &str) -> Result<Self, Failure> {
        let mut pattern = Self::new(text)?;
        pattern.is_version_1 = true;
        if are_known(&pattern.items) { Ok(pattern) } else { Err(Failure::is_not(text, "a date pattern that this query knows")) }
    }
}

fn are_known(items: &[Item]) -> bool {
    items.iter().all(|item| match item {
        Item::Padded(..) | Item::Number('g', _) | Item::Zone('v', _) => false,
        Item::Name(_, names) => names.first() != Some(&"1"),
        Item::Optional(items) => are_known(items),
        Item::Literal(_) | Item::Number(..) | Item::Zone(..) => true,
    })
}

impl Zone {
    pub(crate) fn of_version_1(name: &str) -> Result<Self, Failure> {
        let offset = ["UTC", "GMT", "UT"].iter().find_map(|prefix| name.strip_prefix(prefix)).unwrap_or(name);
        let named = || Some(Self { rules: TimeZoneDatabase::bundled().get(name).ok()?, ..Self::UTC });
        Self::fixed(offset).or_else(named).ok_or_else(|| Failure::is_not(name, "a time zone such as Europe/Paris or +02:00"))
    }
}

/// The zone that `text` begins with, and the text after it.
pub(super) fn read_zone(letter: char, text: &str) -> Option<(Zone, &str)> {
    if matches!(letter, 'X' | 'x') {
        let digits = text.bytes().skip(1).take(8).take_while(|byte| byte.is_ascii_digit() || *byte == b':').count();
        let (offset, rest) = text.split_at_checked(if text.starts_with(['+', '-']) { 1 + digits } else { 1 })?;
        return Some((Zone::fixed(offset)?, rest));
    }
    let is_in_name = |byte: &u8| byte.is_ascii_alphanumeric() || b"/_+-:".contains(byte);
    let (name, rest) = text.split_at_checked(text.bytes().take(64).take_while(is_in_name).count())?;
    let known = ABBREVIATIONS.iter().find(|(short, _)| short.split(' ').any(|short| short.eq_ignore_ascii_case(name)));
    Some((Zone::of_version_1(known.map_or(name, |(_, region)| region)).ok()?, rest))
}

pub(super) fn zone_text(letter: char, count: usize, utc_ms: i64, zone: &Zone) -> String {
    let offset = (zone.to_local(utc_ms) - utc_ms) / 60_000;
    let (sign, hours, minutes) = (if offset < 0 { '-' } else { '+' }, offset.abs() / 60, offset.abs() % 60);
    let (full, name) = (format!("{sign}{hours:02}:{minutes:02}"), zone.rules.iana_name());
    match (letter, count) {
        ('V', _) | ('z', 4) => name.map_or(full, str::to_owned),
        ('z', _) => name.map_or(full, |_| zone.rules.to_offset_info(instant(utc_ms)).abbreviation().to_owned()),
        ('O', _) if offset == 0 => "GMT".to_owned(),
        ('O', 1) => format!("GMT{sign}{hours}:{minutes:02}").replace(":00", ""),
        ('O', _) => format!("GMT{full}"),
        ('X', _) if offset == 0 => "Z".to_owned(),
        (_, 1) if minutes == 0 => format!("{sign}{hours:02}"),
        (_, 3 | 5) => full,
        _ => full.replace(':', ""),
    }
}
