//! [`Values`]: the settings of a server as text. Each error is a sentence without a full stop.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::ops::RangeInclusive;
use std::str::FromStr;

#[derive(Clone)]
pub struct Values {
    /// The settings that the user gave, with their secrets.
    pub given: BTreeMap<String, String>,
    pub defaults: &'static [(&'static str, &'static str)],
}

impl Values {
    pub fn text(&self, name: &str) -> &str {
        let default = || self.defaults.iter().find(|(known, _)| *known == name).map_or("", |(_, default)| *default);
        self.given.get(name).map_or_else(default, String::as_str)
    }

    pub fn list(&self, name: &str) -> impl Iterator<Item = &str> {
        self.text(name).split(',').map(str::trim).filter(|item| !item.is_empty())
    }

    pub fn number<T: FromStr + PartialOrd + Display>(&self, name: &str, range: RangeInclusive<T>) -> Result<T, String> {
        number(name, self.text(name), &range)
    }

    pub fn choice(&self, name: &str, words: &[&'static str]) -> Result<&'static str, String> {
        choice(name, self.text(name), words)
    }

    /// A text that can be part of the name of a topic.
    pub fn id(&self, name: &str, chars_max: usize) -> Result<String, String> {
        let id = self.text(name);
        let is_plain = id.chars().all(|letter| letter.is_ascii_alphanumeric() || "._-".contains(letter));
        if is_plain && (1..=chars_max).contains(&id.len()) {
            return Ok(id.to_owned());
        }
        Err(format!("{name}={id:?} must have 1 to {chars_max} letters, digits, dots, dashes or underscores"))
    }
}

fn number<T: FromStr + PartialOrd + Display>(name: &str, text: &str, range: &RangeInclusive<T>) -> Result<T, String> {
    let number = text.parse().ok().filter(|number| range.contains(number));
    number.ok_or_else(|| format!("{name}={text:?} is not a whole number from {} to {}", range.start(), range.end()))
}

pub(super) fn choice(name: &str, text: &str, words: &[&'static str]) -> Result<&'static str, String> {
    let word = words.iter().copied().find(|word| word.eq_ignore_ascii_case(text));
    word.ok_or_else(|| format!("{name}={text:?} is not one of {}", words.join(", ")))
}
