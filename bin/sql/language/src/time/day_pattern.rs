//! [`DayPattern`]: the pattern of `PARSE_DATE`, which has the lenient rules of Java's `SimpleDateFormat`.
//!
//! A number has any width, unless another number follows at once. A month has its long or its short name. A field that is too
//! large carries over, so 30 February is in March. Text after the last field does not count. Source: the behaviour of Apache
//! Commons' `FastDateFormat`, which ksqlDB calls for this function alone.

use super::pattern::{MONTHS, WEEKDAYS, run};
use super::{DAY_MS, DatePattern, Zone, month_start};
use crate::Failure;
use crate::error::excerpt;
use crate::limits::PATTERN_BYTES_MAX;

/// Two digits mean a year from this one on. Java counts back 80 years from its clock, so a replay could give other dates.
const FIRST_SHORT_YEAR: i64 = 1950;

/// A compiled pattern such as `MM/dd/yy`.
#[derive(Clone)]
pub(crate) struct DayPattern {
    text: String,
    /// None if the pattern has a field that only `DateTimeFormatter` knows.
    parts: Option<Vec<Part>>,
    /// Reads such a pattern, and optional parts in square brackets.
    strict: Option<DatePattern>,
}

#[derive(Clone, Copy, PartialEq)]
enum Part {
    Literal(char),
    /// A letter, and how often it is repeated.
    Number(char, usize),
    /// A field whose values from 1 have these names.
    Name(char, &'static str),
    Offset,
    Zone,
}

impl DayPattern {
    /// Compiles a pattern, or names its mistake.
    pub fn new(text: &str) -> Result<Self, Failure> {
        let parts = Some(text).filter(|text| text.len() <= PATTERN_BYTES_MAX).and_then(parts);
        let strict = match &parts {
            None => Some(DatePattern::new(text)?),
            Some(_) => text.contains('[').then(|| DatePattern::new(text).ok()).flatten(),
        };
        Ok(Self { text: text.to_owned(), parts, strict })
    }

    /// The days since 1970. Fails for a time other than midnight in UTC.
    pub fn parse(&self, text: &str) -> Result<i32, Failure> {
        let ms = match (self.parts.as_ref().and_then(|parts| Fields::read(parts, text)), &self.strict) {
            (Some(fields), _) => fields.utc_ms(),
            (None, Some(strict)) => strict.parse_local(text).map(|(days, ms)| Some(i64::from(days) * DAY_MS + ms))?,
            (None, None) => None,
        };
        let ms = ms.ok_or_else(|| Failure::is_not(text, &format!("valid for the pattern '{}'", excerpt(&self.text))))?;
        if ms % DAY_MS == 0 { super::day_of(ms) } else { Err(Failure::is_not(text, "a date without a time")) }
    }
}

fn parts(text: &str) -> Option<Vec<Part>> {
    let (mut rest, mut found, mut is_quoted) = (text.chars().peekable(), Vec::new(), false);
    while let Some(letter) = rest.next() {
        if letter == '\'' && rest.next_if_eq(&'\'').is_none() {
            is_quoted = !is_quoted;
        } else if is_quoted || !letter.is_ascii_alphabetic() {
            found.push(Part::Literal(letter));
        } else {
            found.push(match (letter, run(letter, &mut rest)) {
                ('M' | 'L', 3..) => Part::Name('M', MONTHS),
                ('E', _) => Part::Name('E', WEEKDAYS),
                ('G', _) => Part::Name('G', "BC,AD"),
                ('a', _) => Part::Name('a', "AM,PM"),
                ('X', ..=3) => Part::Offset,
                ('z' | 'Z', _) => Part::Zone,
                // One `u` is the number of a weekday. Whoever writes `uuuu` means the year of `DateTimeFormatter`.
                ('u', 2..) => return None,
                (_, count) if "yYMLdDFwWuHkKhmsS".contains(letter) => Part::Number(letter, count),
                _ => return None,
            });
        }
    }
    (!is_quoted).then_some(found)
}

/// The fields of a text, in their order. Of two that contradict each other, the later one counts.
#[derive(Default)]
struct Fields {
    values: Vec<(char, i64)>,
    zone: Option<Zone>,
}

impl Fields {
    fn read(parts: &[Part], mut rest: &str) -> Option<Self> {
        let mut fields = Self::default();
        for (index, part) in parts.iter().enumerate() {
            rest = match *part {
                Part::Literal(letter) => rest.strip_prefix(letter)?,
                Part::Number(letter, count) => {
                    let (rest, width) = match parts.get(index + 1) {
                        Some(Part::Number(..)) => (rest, count),
                        _ => (rest.trim_start(), usize::MAX),
                    };
                    let (digits, after) = rest.split_at(rest.bytes().take(width).take_while(u8::is_ascii_digit).count());
                    fields.values.push(field(letter, count, digits.parse::<i32>().ok()?.into()));
                    after
                }
                Part::Name(letter, names) => {
                    let is_next = |name: &&str| rest.get(..name.len()).is_some_and(|start| start.eq_ignore_ascii_case(name));
                    let short = if matches!(letter, 'G' | 'a') { 1 } else { 3 };
                    let (name, number) = names
                        .split(',')
                        .zip(1..)
                        .find_map(|(name, number)| Some(([name, &name[..short]].into_iter().find(is_next)?, number)))?;
                    fields.values.push((letter, number));
                    &rest[name.len()..]
                }
                Part::Offset | Part::Zone => {
                    let (zone, after) = if *part == Part::Offset { Zone::read_offset(rest) } else { Zone::read(rest) }?;
                    fields.zone = Some(zone);
                    after
                }
            };
        }
        Some(fields)
    }

    fn place(&self, letter: char) -> Option<usize> {
        self.values.iter().rposition(|(known, _)| *known == letter)
    }

    fn get_or(&self, letter: char, default: i64) -> i64 {
        self.place(letter).map_or(default, |place| self.values[place].1)
    }

    /// The place of the later of two fields, if the text has both.
    fn place_of_pair(&self, letter: char, partner: char) -> Option<usize> {
        Some(self.place(letter)?.max(self.place(partner)?))
    }

    fn utc_ms(&self) -> Option<i64> {
        let hour = if self.place('H') > self.place_of_pair('K', 'a') {
            self.get_or('H', 0)
        } else {
            self.get_or('K', 0) + 12 * (self.get_or('a', 1) - 1)
        };
        let ms = ((hour * 60 + self.get_or('m', 0)) * 60 + self.get_or('s', 0)) * 1000 + self.get_or('S', 0);
        let local = self.days().checked_mul(DAY_MS)?.checked_add(ms)?;
        Some(self.zone.as_ref().map_or(local, |zone| zone.to_utc(local)))
    }

    /// A week begins on Sunday, and the first week has the first day.
    fn days(&self) -> i64 {
        let year = if self.get_or('G', 2) == 1 { 1 - self.get_or('y', 1970) } else { self.get_or('y', 1970) };
        let (new_year, first) = (month_start(year, 1), month_start(year, self.get_or('M', 1)));
        let complete = |letter| if matches!(letter, 'd' | 'D') { self.place(letter) } else { self.place_of_pair(letter, 'E') };
        let deciding = "dDwWF".chars().filter(|letter| self.place(*letter).is_some());
        let deciding = deciding.max_by_key(|letter| (complete(*letter), self.place(*letter)));
        // 1970-01-01 was a Thursday.
        let after_sunday = |days: i64| (days + 4).rem_euclid(7);
        let weekday = (self.get_or('E', 1) - 1).rem_euclid(7);
        match deciding.unwrap_or(if self.place('E').is_some() { 'F' } else { 'd' }) {
            'd' => first + self.get_or('d', 1) - 1,
            'D' => new_year + self.get_or('D', 1) - 1,
            'w' => new_year - after_sunday(new_year) + 7 * (self.get_or('w', 1) - 1) + weekday,
            'W' => first - after_sunday(first) + 7 * (self.get_or('W', 1) - 1) + weekday,
            _ => first + (weekday - after_sunday(first)).rem_euclid(7) + 7 * (self.get_or('F', 1) - 1),
        }
    }
}

/// The field that a number sets, and its value.
fn field(letter: char, count: usize, number: i64) -> (char, i64) {
    match (letter, number) {
        ('y' | 'Y', ..100) if count <= 2 => ('y', FIRST_SHORT_YEAR + (number - FIRST_SHORT_YEAR).rem_euclid(100)),
        ('Y', _) => ('y', number),
        ('L', _) => ('M', number),
        ('u', _) => ('E', number + 1),
        ('k', _) => ('H', if number == 24 { 0 } else { number }),
        ('h', _) => ('K', if number == 12 { 0 } else { number }),
        _ => (letter, number),
    }
}
