//! [`Function`]: the type conversions and string functions that a record filter can call. [`Pattern`]: the regular expression of
//! the function `matches`.

use super::operators::double;
use super::value::{Budget, Chars, Outcome, Value, fault};
use crate::datetime;
use regex::bytes::{Regex, RegexBuilder};
use std::time::{Duration, UNIX_EPOCH};

/// Regular expressions in one filter.
pub const PATTERNS_MAX: usize = 8;
/// Bytes of a compiled regular expression, and the steps that each byte of a text then costs. In the worst case, the time of a
/// match is the product of both sizes.
const PATTERN_SIZES: [(usize, usize); 3] = [(4 << 10, 1), (16 << 10, 4), (64 << 10, 16)];
/// Bytes of the states that a regular expression caches.
const PATTERN_CACHE_BYTES: usize = 256 << 10;
/// Levels of groups and repetitions in a regular expression. Its compiler recurses.
const PATTERN_LEVELS_MAX: u32 = 24;
/// Capturing groups in a regular expression. A match may take memory for each pair of a group and a state.
const PATTERN_GROUPS_MAX: usize = 16;
/// Bytes of a string that is converted to a number, a timestamp or a duration.
const CONVERTED_BYTES_MAX: usize = 64;

/// A function of one or two values.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Function {
    Size,
    Contains,
    StartsWith,
    EndsWith,
    LowerAscii,
    UpperAscii,
    Int,
    Double,
    String,
    Bytes,
    Timestamp,
    Duration,
}

/// The functions by name.
pub const FUNCTIONS: [(&str, Function); 13] = [
    ("size", Function::Size),
    ("contains", Function::Contains),
    ("startsWith", Function::StartsWith),
    ("endsWith", Function::EndsWith),
    ("lowerAscii", Function::LowerAscii),
    ("upperAscii", Function::UpperAscii),
    ("int", Function::Int),
    ("uint", Function::Int),
    ("double", Function::Double),
    ("string", Function::String),
    ("bytes", Function::Bytes),
    ("timestamp", Function::Timestamp),
    ("duration", Function::Duration),
];

impl Function {
    /// Whether it takes a second value.
    pub fn has_argument(self) -> bool {
        matches!(self, Function::Contains | Function::StartsWith | Function::EndsWith)
    }

    /// Its result. `argument` is null if it takes none.
    pub fn apply<'a>(self, value: &Value<'a>, argument: &Value<'a>, budget: &mut Budget) -> Outcome<Value<'a>> {
        let mut test = |test: fn(&[u8], &[u8]) -> bool| {
            let (text, part) = (chars(value)?, chars(argument)?);
            budget.read(text.len() + part.len())?;
            Ok(Value::Bool(test(text, part)))
        };
        match self {
            Function::Contains => test(|text, part| memchr::memmem::find(text, part).is_some()),
            Function::StartsWith => test(<[u8]>::starts_with),
            Function::EndsWith => test(<[u8]>::ends_with),
            Function::Size => size(value, budget).map(|size| Value::Int(size as i128)),
            Function::LowerAscii => recase(value, u8::to_ascii_lowercase, budget),
            Function::UpperAscii => recase(value, u8::to_ascii_uppercase, budget),
            Function::Bytes => Ok(Value::Bytes(chars(value)?.clone())),
            Function::Int | Function::Double | Function::String | Function::Timestamp | Function::Duration => {
                budget.allocate(CONVERTED_BYTES_MAX)?;
                self.convert(value).ok_or(fault("this value can't be converted"))
            }
        }
    }

    fn convert<'a>(self, value: &Value<'a>) -> Option<Value<'a>> {
        let short = || str::from_utf8(value.chars().filter(|text| text.len() <= CONVERTED_BYTES_MAX)?).ok();
        let text = |text: String| Value::Text(Chars::Shared(text.as_bytes().into()));
        Some(match (self, value) {
            (Function::Int, Value::Int(_)) | (Function::Timestamp, Value::Time(_)) | (Function::Duration, Value::Span(_)) => {
                value.clone()
            }
            (Function::Int, Value::Double(number)) if number.abs() < 1e38 => Value::Int(*number as i128),
            (Function::Int, Value::Time(ms)) => Value::Int(ms.div_euclid(1000).into()),
            (Function::Int, _) => Value::Int(short()?.parse().ok()?),
            (Function::Double, _) => Value::Double(double(value).or_else(|| short()?.parse().ok())?),
            (Function::Timestamp, Value::Int(seconds)) => Value::Time(i64::try_from(*seconds).ok()?.checked_mul(1000)?),
            (Function::Timestamp, _) => Value::Time(datetime::datetime(short()?).ok()?),
            (Function::Duration, _) => Value::Span(datetime::span_ms(short()?)?),
            (Function::String, Value::Text(chars) | Value::Bytes(chars)) => Value::Text(chars.clone()),
            (Function::String, Value::Json(raw)) => Value::text(Some(raw)),
            (Function::String, Value::Bool(flag)) => text(flag.to_string()),
            (Function::String, Value::Int(number)) => text(number.to_string()),
            (Function::String, Value::Double(number)) if number.abs() < 1e21 && number.fract() == 0.0 => text(number.to_string()),
            (Function::String, Value::Double(number)) => text(format!("{number:?}")),
            (Function::String, Value::Span(ms)) => text(format!("{}s", *ms as f64 / 1000.0)),
            (Function::String, Value::Time(ms)) => {
                let time = UNIX_EPOCH.checked_add(Duration::from_millis(u64::try_from(*ms).ok()?))?;
                text(datetime::format(time, "yyyy-MM-ddTHH:mm:ss.SSSZ").replace(".000", ""))
            }
            _ => return None,
        })
    }
}

fn chars<'v, 'a>(value: &'v Value<'a>) -> Outcome<&'v Chars<'a>> {
    value.chars().ok_or(fault("this needs a string; value_text is the whole value as a string"))
}

fn size(value: &Value<'_>, budget: &mut Budget) -> Outcome<usize> {
    if let Value::Bytes(bytes) = value {
        return Ok(bytes.len());
    }
    if let Value::Text(text) = value {
        budget.read(text.len())?;
        return Ok(text.iter().filter(|byte| **byte & 0xc0 != 0x80).count());
    }
    let (mut walk, mut count) = (value.walk(budget)?, 0);
    while walk.next(budget)?.is_some() {
        count += 1;
    }
    Ok(count)
}

fn recase<'a>(value: &Value<'a>, change: impl Fn(&u8) -> u8, budget: &mut Budget) -> Outcome<Value<'a>> {
    let text = chars(value)?;
    budget.allocate(text.len())?;
    Ok(Value::Text(Chars::Shared(text.iter().map(change).collect())))
}

/// A compiled regular expression.
#[derive(Debug)]
pub struct Pattern {
    regex: Regex,
    steps_per_byte: usize,
}

impl Pattern {
    /// Compiles it within the smallest size that is enough.
    pub fn compile(text: &str) -> Result<Pattern, String> {
        for (bytes, steps_per_byte) in PATTERN_SIZES {
            let mut builder = RegexBuilder::new(text);
            builder.size_limit(bytes).dfa_size_limit(PATTERN_CACHE_BYTES).nest_limit(PATTERN_LEVELS_MAX);
            // The program has no Unicode tables. So a pattern with `\d`, `\w` or `(?i)` works on bytes.
            let built = builder.build().or_else(|error| {
                if matches!(error, regex::Error::Syntax(_)) { builder.unicode(false).build() } else { Err(error) }
            });
            match built {
                // The whole match counts as a group.
                Ok(regex) if regex.captures_len() > 1 + PATTERN_GROUPS_MAX => {
                    return Err(format!("this regular expression has more than {PATTERN_GROUPS_MAX} groups; write (?: for ("));
                }
                Ok(regex) => return Ok(Pattern { regex, steps_per_byte }),
                Err(regex::Error::Syntax(lines)) => {
                    let why = lines.lines().last().unwrap_or_default().trim_start_matches("error: ");
                    return Err(format!("this regular expression is invalid: {why}"));
                }
                Err(_) => {}
            }
        }
        Err("this regular expression is too large".to_owned())
    }

    /// Whether a part of the string matches.
    pub fn matches(&self, value: &Value<'_>, budget: &mut Budget) -> Outcome<bool> {
        let text = chars(value)?;
        budget.spend((text.len() + 1).saturating_mul(self.steps_per_byte))?;
        Ok(self.regex.is_match(text))
    }
}
