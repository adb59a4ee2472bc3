//! Reads a text by a [`DatePattern`], without regard to case. Missing fields are those of 1970-01-01T00:00.

use std::ops::RangeInclusive;

use jiff::civil::Date;

use super::format::date_field;
use super::pattern::{Item, is_of_time};
use super::{DAY_MS, DatePattern, Zone, days_of, time_of};
use crate::Failure;
use crate::error::excerpt;

/// As in Java, an abbreviation names a region, and the date decides about summer time.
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

#[derive(Clone)]
struct Reader<'a> {
    rest: &'a str,
    fields: Vec<(char, i64)>,
    zone: Option<Zone>,
}

impl DatePattern {
    /// The milliseconds since 1970. The text is in UTC, unless it names a zone or an offset.
    pub fn parse_utc(&self, text: &str) -> Result<i64, Failure> {
        self.parse(text, &Zone::UTC)
    }

    pub(crate) fn parse(&self, text: &str, zone: &Zone) -> Result<i64, Failure> {
        self.read(text, |found| {
            Some(found.zone.as_ref().unwrap_or(zone).to_utc(i64::from(found.days()?) * DAY_MS + found.time_ms()?))
        })
    }

    /// The day and the time of the day, as they are written.
    pub(crate) fn parse_local(&self, text: &str) -> Result<(i32, i64), Failure> {
        self.read(text, |found| found.days().zip(found.time_ms()))
    }

    pub(crate) fn parse_time(&self, text: &str) -> Result<i32, Failure> {
        self.read(text, |found| found.time_ms().filter(|_| found.fields.iter().all(|field| is_of_time(field.0))).map(time_of))
    }

    fn read<T>(&self, text: &str, resolve: impl Fn(&Reader) -> Option<T>) -> Result<T, Failure> {
        let mut reader = Reader { rest: text, fields: Vec::with_capacity(8), zone: None };
        let value = reader.items(&self.items).filter(|()| reader.rest.is_empty()).and_then(|()| resolve(&reader));
        value.ok_or_else(|| Failure::is_not(text, &format!("valid for the pattern '{}'", excerpt(self.as_str()))))
    }
}

/// The fewest and the most digits of a field.
fn widths(item: &Item) -> Option<(usize, usize)> {
    match *item {
        Item::Number('D', 2) => Some((2, 3)),
        Item::Number('y' | 'u' | 'Y', count @ (2 | 4..)) | Item::Number('S' | 'e' | 'W', count) => Some((count, count)),
        Item::Number('y' | 'u' | 'Y' | 'A' | 'n' | 'N', count) | Item::Number(_, count @ 1) => Some((count, 18)),
        Item::Number(_, count) => Some((count, count)),
        _ => None,
    }
}

impl<'a> Reader<'a> {
    fn items(&mut self, items: &[Item]) -> Option<()> {
        for (index, item) in items.iter().enumerate() {
            match item {
                Item::Literal(letter) => self.eat(letter.encode_utf8(&mut [0; 4]))?,
                Item::Number(letter, count) => match (letter, self.digits(item, &items[index + 1..])?) {
                    ('y' | 'u' | 'Y', year) => self.set('y', if *count == 2 { 2000 + year } else { year })?,
                    ('S', fraction) => self.set('n', fraction * 10i64.pow(9 - *count as u32))?,
                    (_, value) => self.set(*letter, value)?,
                },
                Item::Name(letter, names) => {
                    let index = names.iter().position(|name| self.eat(name).is_some())?;
                    self.set(*letter, index as i64 + 1)?;
                }
                Item::Zone('X' | 'x', _) => self.zone = Some(self.offset()?),
                Item::Zone(..) => self.zone = Some(self.zone_name()?),
                Item::Optional(items) => {
                    let before = self.clone();
                    if self.items(items).is_none() {
                        *self = before;
                    }
                }
            }
        }
        Some(())
    }

    fn eat(&mut self, word: &str) -> Option<()> {
        self.rest = self.rest.split_at_checked(word.len()).filter(|(start, _)| start.eq_ignore_ascii_case(word))?.1;
        Some(())
    }

    fn take(&mut self, bytes: usize) -> Option<&'a str> {
        let (taken, rest) = self.rest.split_at_checked(bytes)?;
        self.rest = rest;
        Some(taken)
    }

    /// A field of varying width leaves the digits that the fields right after it need, as in `Hmm`.
    fn digits(&mut self, item: &Item, following: &[Item]) -> Option<i64> {
        let (fewest, most) = widths(item)?;
        let reserved: usize = following.iter().take(8).map_while(widths).map(|(fewest, _)| fewest).sum();
        let available = self.rest.bytes().take(most + reserved).take_while(u8::is_ascii_digit).count();
        self.take(available.checked_sub(reserved).filter(|width| *width >= fewest)?)?.parse().ok()
    }

    fn offset(&mut self) -> Option<Zone> {
        let digits = self.rest.bytes().skip(1).take(8).take_while(|byte| byte.is_ascii_digit() || *byte == b':').count();
        Zone::fixed(self.take(if self.rest.starts_with(['+', '-']) { 1 + digits } else { 1 })?)
    }

    fn zone_name(&mut self) -> Option<Zone> {
        let is_in_name = |byte: &u8| byte.is_ascii_alphanumeric() || b"/_+-:".contains(byte);
        let name = self.take(self.rest.bytes().take(64).take_while(is_in_name).count())?;
        let known = ABBREVIATIONS.iter().find(|(short, _)| short.split(' ').any(|short| short.eq_ignore_ascii_case(name)));
        Zone::new(known.map_or(name, |(_, region)| region)).ok()
    }

    /// A field may appear twice, with one value.
    fn set(&mut self, letter: char, value: i64) -> Option<()> {
        if self.get(letter).is_none() {
            self.fields.push((letter, value));
        }
        (self.get(letter) == Some(value)).then_some(())
    }

    fn get(&self, letter: char) -> Option<i64> {
        self.fields.iter().find(|(known, _)| *known == letter).map(|(_, value)| *value)
    }

    /// A missing field has the first value of its range.
    fn within(&self, letter: char, range: RangeInclusive<i64>) -> Option<i64> {
        Some(self.get(letter).unwrap_or(*range.start())).filter(|value| range.contains(value))
    }

    fn days(&self) -> Option<i32> {
        let year = self.get('y').map_or(1970, |year| if self.get('G') == Some(1) { 1 - year } else { year });
        let month = if self.get('M').is_some() { self.within('M', 1..=12)? } else { self.within('Q', 1..=4)? * 3 - 2 };
        let first = Date::new(year.try_into().ok()?, month as i8, 1).ok()?;
        if let Some(day) = self.get('D') {
            return first.with().day_of_year(day.try_into().ok()?).build().ok().map(days_of);
        }
        if self.get('w').is_some() && self.get('M').is_none() {
            let days = 7 * (self.within('w', 1..=53)? - 1) + self.within('e', 1..=7)? - date_field('e', (year, first));
            return Some(days_of(first) + days as i32);
        }
        // Java reads 31 April as the last day of April.
        let date = first.with().day((self.within('d', 1..=31)? as i8).min(first.days_in_month())).build().ok()?;
        let weekday = self.get('y').and(self.get('d')).and(self.get('e'));
        weekday.is_none_or(|weekday| weekday == date_field('e', (year, date))).then(|| days_of(date))
    }

    fn time_ms(&self) -> Option<i64> {
        let of_half = (self.within('h', 0..=12)? % 12).max(self.within('K', 0..=11)?) + 12 * (self.within('a', 1..=2)? - 1);
        let hour = self.within('H', 0..=24)?.max(self.within('k', 0..=24)? % 24).max(of_half);
        let seconds = (hour * 60 + self.within('m', 0..=59)?) * 60 + self.within('s', 0..=59)?;
        let ms = seconds * 1000 + self.within('n', 0..=999_999_999)? / 1_000_000;
        Some(self.get('A').or(self.get('N').map(|nanos| nanos / 1_000_000)).unwrap_or(ms)).filter(|ms| *ms <= DAY_MS)
    }
}
