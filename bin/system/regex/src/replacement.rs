//! [`Replacement`]: Java's `replaceAll`, as Kafka's rules for the names of users apply it.

use super::class::Cursor;
use super::finder::{matches, replace};
use super::translation::Translation;
use super::{JavaRegex, compile, unsupported};
use fancy_regex::Regex;

/// A pattern, and the text that replaces its matches.
#[derive(Debug)]
pub struct Replacement {
    whole: JavaRegex,
    anywhere: Regex,
    parts: Vec<Part>,
}

#[derive(Debug)]
pub(super) enum Part {
    Text(String),
    Group(usize),
}

impl Replacement {
    /// `by` can have `$1`, `${name}`, and a backslash before a literal. As in Kafka, a number above that of the last group is text.
    pub fn new(pattern: &str, by: &str) -> Result<Replacement, String> {
        let translation = Translation::of(pattern)?;
        if let Some(construct) = translation.ambiguity {
            return Err(unsupported(construct));
        }
        let parts = parts(&translation, by)?;
        Ok(Replacement { whole: JavaRegex::of(&translation)?, anywhere: compile(&translation.text)?, parts })
    }

    /// Replaces every match in `text`. `None` unless the pattern matches the whole text.
    pub fn apply(&self, text: &str) -> Result<Option<String>, String> {
        if !self.whole.matches(text)? {
            return Ok(None);
        }
        replace(text, matches(&self.anywhere, text), &self.parts, usize::MAX).map(Some)
    }
}

pub(super) fn parts(translation: &Translation, by: &str) -> Result<Vec<Part>, String> {
    let (mut rest, mut parts, groups) = (Cursor(by), Vec::new(), translation.groups.len());
    while let Some(letter) = rest.letter() {
        parts.push(match letter {
            '\\' => Part::Text(rest.letter().ok_or("the replacement ends with a backslash")?.into()),
            '$' if rest.eat("{") => Part::Group(translation.group(rest.until('}')?)?),
            '$' => match rest.group_number(groups).ok_or(r"a $ in the replacement names no group; write \$ for the sign")? {
                number if number <= groups => Part::Group(number),
                number if groups == 0 => return Err(format!("the pattern has no group for ${number}")),
                number => Part::Text(format!("${number}")),
            },
            _ => Part::Text(letter.into()),
        });
    }
    Ok(parts)
}
