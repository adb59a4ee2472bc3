//! Reads a text by a [`DatePattern`], without regard to case. Missing fields are those of 1970-01-01T00:00.

use std::ops::RangeInclusive;

use jiff::civil::Date;

use super::format::date_field;
use super::pattern::{Item, is_of_time};
use super::{CYCLE_DAYS, DAY_MS, DatePattern, EPOCH_JULIAN_DAY, Zone, days_of, time_of, version_1};
use crate::Failure;
use crate::error::excerpt;

/// The last year of Java.
const YEAR_MAX: i64 = 999_999_999;

#[derive(Clone)]
struct Reader<'a> {
    rest: &'a str,
    fields: Vec<(char, i64)>,
    zone: Option<Zone>,
    /// It wins over the zone.
    offset: Option<Zone>,
    is_version_1: bool,
}

impl DatePattern {
    /// The milliseconds since 1970. The text is in UTC, unless it names a zone or an offset.
    pub fn parse_utc(&self, text: &str) -> Result<i64, Failure> {
        self.parse(text, &Zone::UTC)
    }

    pub(crate) fn parse(&self, text: &str, zone: &Zone) -> Result<i64, Failure> {
        self.read(text, |found| {
            let zone = found.offset.as_ref().or(found.zone.as_ref()).unwrap_or(zone);
            // Without a date, 24:00 has no next day.
            let ms = found.time_ms().map(|ms| if found.get('y').is_some() || self.is_version_1 { ms } else { ms % DAY_MS })?;
            Some(zone.to_utc(i64::from(found.days()?) * DAY_MS + ms))
        })
    }

    /// The day and the time of the day, as they are written. 24:00 is the start of the next day.
    pub(crate) fn parse_local(&self, text: &str) -> Result<(i32, i64), Failure> {
        let carry = |(days, ms)| if ms == DAY_MS && !self.is_version_1 { (days + 1, 0) } else { (days, ms) };
        self.read(text, |found| found.days().zip(found.time_ms()).map(carry))
    }

    pub(crate) fn parse_time(&self, text: &str) -> Result<i32, Failure> {
        self.read(text, |found| found.time_ms().filter(|_| found.fields.iter().all(|field| is_of_time(field.0))).map(time_of))
    }

    fn read<T>(&self, text: &str, resolve: impl Fn(&Reader) -> Option<T>) -> Result<T, Failure> {
        let mut reader =
            Reader { rest: text, fields: Vec::with_capacity(8), zone: None, offset: None, is_version_1: self.is_version_1 };
        let value = reader.items(&self.items).filter(|()| reader.rest.is_empty()).and_then(|()| resolve(&reader));
        value.ok_or_else(|| Failure::is_not(text, &format!("valid for the pattern '{}'", excerpt(self.as_str()))))
    }
}

/// The fewest and the most digits of a field.
fn widths(item: &Item) -> Option<(usize, usize)> {
    match *item {
        Item::Number('D', 2) => Some((2, 3)),
        Item::Number('y' | 'u' | 'Y', count @ (2 | 4..)) | Item::Number('S' | 'e' | 'W', count) => Some((count, count)),
        Item::Number('y' | 'u' | 'Y' | 'A' | 'n' | 'N' | 'g', count) | Item::Number(_, count @ 1) => Some((count, 18)),
        Item::Number(_, count) => Some((count, count)),
        _ => None,
    }
}

impl<'a> Reader<'a> {
    fn items(&mut self, items: &[Item]) -> Option<()> {
        for (index, item) in items.iter().enumerate() {
            match item {
                Item::Literal(letter) => self.eat(letter.encode_utf8(&mut [0; 4]))?,
                Item::Number(letter, count) => match (letter, self.number(item, &items[index + 1..])?) {
                    ('y' | 'u' | 'Y', year) => self.set('y', if *count == 2 { 2000 + year } else { year })?,
                    ('S', fraction) => self.set('n', fraction * 10i64.pow(9 - *count as u32))?,
                    (_, value) => self.set(*letter, value)?,
                },
                Item::Name(letter, names) => {
                    let number = self.name(*letter, names)?;
                    self.set(*letter, number)?;
                }
                Item::Zone(letter, _) if self.is_version_1 => {
                    let (zone, rest) = version_1::read_zone(*letter, self.rest)?;
                    (self.zone, self.rest) = (Some(zone), rest);
                }
                Item::Zone(letter, _) => {
                    let (zone, rest) =
                        if matches!(letter, 'X' | 'x') { Zone::read_offset(self.rest) } else { Zone::read(self.rest) }?;
                    let place = if matches!(letter, 'X' | 'x' | 'O') { &mut self.offset } else { &mut self.zone };
                    (*place, self.rest) = (Some(zone), rest);
                }
                Item::Padded(width, item) => {
                    let (field, after) = self.rest.split_at_checked(*width)?;
                    self.rest = field.trim_start_matches(' ');
                    self.items(std::slice::from_ref(&**item)).filter(|()| self.rest.is_empty())?;
                    self.rest = after;
                }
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

    /// A year can have a sign, which lets it have more digits than the pattern has letters.
    fn number(&mut self, item: &Item, following: &[Item]) -> Option<i64> {
        let (fewest, most) = widths(item)?;
        match item {
            _ if self.is_version_1 => self.digits(fewest, most, following),
            Item::Number('u' | 'Y' | 'g', 1 | 3..) if self.eat("-").is_some() => {
                self.digits(fewest, 18, following).map(|size| -size)
            }
            Item::Number('y' | 'u' | 'Y', 4..) if self.eat("+").is_some() => self.digits(fewest + 1, 18, following),
            _ => self.digits(fewest, most, following),
        }
    }

    /// A field of varying width leaves the digits that the fields right after it need, as in `Hmm`.
    fn digits(&mut self, fewest: usize, most: usize, following: &[Item]) -> Option<i64> {
        let reserved: usize = following.iter().take(8).map_while(widths).map(|(fewest, _)| fewest).sum();
        let available = self.rest.bytes().take(most + reserved).take_while(u8::is_ascii_digit).count();
        self.take(available.checked_sub(reserved).filter(|width| *width >= fewest)?)?.parse().ok()
    }

    /// The number of a name. ksqlDB's root locale has three letters for a long name too, and other names for the eras.
    fn name(&mut self, letter: char, names: &[&str]) -> Option<i64> {
        let eras = if letter == 'G' && !self.is_version_1 { &["BCE", "CE"][..] } else { &[] };
        let index = [eras, names].iter().find_map(|names| names.iter().position(|name| self.eat(name).is_some()));
        if self.is_version_1 {
            return Some(index? as i64 + 1);
        }
        let short = || names.iter().position(|name| name.get(..3).is_some_and(|short| self.eat(short).is_some()));
        Some(index.or_else(short)? as i64 + 1)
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
        let year = Some(year).filter(|year| year.abs() <= if self.is_version_1 { 9999 } else { YEAR_MAX })?;
        let days = match self.get('g') {
            Some(day) => day - EPOCH_JULIAN_DAY,
            None => i64::from(self.days_in(year.rem_euclid(400))?) + year.div_euclid(400) * CYCLE_DAYS,
        };
        i32::try_from(days).ok().filter(|days| *days < i32::MAX)
    }

    /// The days if the year were this one, which the library knows.
    fn days_in(&self, year: i64) -> Option<i32> {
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
