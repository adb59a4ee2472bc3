//! [`DatePattern`]: a pattern of Java's `DateTimeFormatter`, with the names and the weeks of the United States.

use std::iter::Peekable;
use std::str::Chars;

use crate::Failure;
use crate::error::excerpt;
use crate::limits::{NESTING_MAX, PATTERN_BYTES_MAX};

pub(super) const MONTHS: &str = "January,February,March,April,May,June,July,August,September,October,November,December";
pub(super) const WEEKDAYS: &str = "Sunday,Monday,Tuesday,Wednesday,Thursday,Friday,Saturday";

/// A compiled pattern such as `yyyy-MM-dd'T'HH:mm:ssX`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DatePattern {
    text: String,
    pub(super) items: Vec<Item>,
    pub(super) is_version_1: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Item {
    Literal(char),
    /// A letter, and how often it is repeated.
    Number(char, usize),
    /// A field whose values from 1 have these names.
    Name(char, Vec<&'static str>),
    Zone(char, usize),
    /// A field with spaces before it, up to this width.
    Padded(usize, Box<Item>),
    /// A part in square brackets.
    Optional(Vec<Item>),
}

impl DatePattern {
    /// Compiles a pattern, or names its mistake.
    pub fn new(text: &str) -> Result<Self, Failure> {
        let items = if text.len() > PATTERN_BYTES_MAX {
            Err(format!("more than {PATTERN_BYTES_MAX} bytes"))
        } else {
            items(&mut text.chars().peekable(), 0)
        };
        let items = items.map_err(|mistake| Failure::new(format!("The date pattern '{}' has {mistake}.", excerpt(text))))?;
        Ok(Self { text: text.to_owned(), items, is_version_1: false })
    }

    /// The pattern as the user wrote it.
    pub fn as_str(&self) -> &str {
        &self.text
    }
}

fn items(rest: &mut Peekable<Chars>, nesting: usize) -> Result<Vec<Item>, String> {
    let (mut found, mut is_quoted) = (Vec::new(), false);
    while let Some(letter) = rest.next() {
        match letter {
            '\'' if rest.next_if_eq(&'\'').is_none() => is_quoted = !is_quoted,
            _ if is_quoted => found.push(Item::Literal(letter)),
            '[' if nesting == NESTING_MAX => return Err(format!("more than {NESTING_MAX} levels of brackets")),
            '[' => found.push(Item::Optional(items(rest, nesting + 1)?)),
            ']' if nesting > 0 => break,
            'a'..='z' | 'A'..='Z' | ']' | '{' | '}' | '#' => {
                let count = run(letter, rest);
                let unknown = || format!("the unknown field {}", excerpt(&letter.to_string().repeat(count)));
                let item = match letter {
                    'p' => rest.next().and_then(|next| field(next, run(next, rest))).map(|item| Item::Padded(count, item.into())),
                    _ => field(letter, count),
                };
                found.push(item.ok_or_else(unknown)?);
            }
            _ => found.push(Item::Literal(letter)),
        }
    }
    if is_quoted { Err("a quote without an end".to_owned()) } else { Ok(found) }
}

/// How often a letter stands in a row, with the one just read.
pub(super) fn run(letter: char, rest: &mut Peekable<Chars>) -> usize {
    1 + std::iter::from_fn(|| rest.next_if_eq(&letter)).count()
}

fn field(letter: char, count: usize) -> Option<Item> {
    let names = |letter, names: &'static str| {
        let length = match count {
            4 => usize::MAX,
            5 => 1,
            _ => 3,
        };
        Item::Name(letter, names.split(',').map(|name| name.get(..length).unwrap_or(name)).collect())
    };
    Some(match (letter, count) {
        ('M' | 'L', 3..=5) => names('M', MONTHS),
        ('E', ..=5) | ('e' | 'c', 3..=5) => names('e', WEEKDAYS),
        ('Q' | 'q', 3) => names('Q', "Q1,Q2,Q3,Q4"),
        ('Q' | 'q', 4) => names('Q', "1st quarter,2nd quarter,3rd quarter,4th quarter"),
        ('Q' | 'q', 5) => names('Q', "1,2,3,4"),
        ('G', 4) => names('G', "Before Christ,Anno Domini"),
        ('G', ..=5) => names('G', "BC,AD"),
        ('a', 1) => names('a', "AM,PM"),
        ('L', ..=2) => Item::Number('M', count),
        ('q', ..=2) => Item::Number('Q', count),
        ('c', 1) => Item::Number('e', count),
        ('M' | 'd' | 'Q' | 'w' | 'e' | 'H' | 'k' | 'K' | 'h' | 'm' | 's', ..=2)
        | ('W' | 'F', 1)
        | ('D', ..=3)
        | ('S', ..=9)
        | ('y' | 'u' | 'Y' | 'A' | 'n' | 'N' | 'g', ..=18) => Item::Number(letter, count),
        ('Z', ..=3) => Item::Zone('x', 2),
        ('Z', 4) => Item::Zone('O', 4),
        ('Z', 5) => Item::Zone('X', 5),
        ('V', 2) | ('z', ..=4) | ('O' | 'v', 1 | 4) | ('X' | 'x', ..=5) => Item::Zone(letter, count),
        _ => return None,
    })
}

pub(super) fn is_of_time(letter: char) -> bool {
    matches!(letter, 'a' | 'H' | 'k' | 'K' | 'h' | 'm' | 's' | 'S' | 'A' | 'n' | 'N')
}
