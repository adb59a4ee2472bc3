//! [`Finder`]: finds the matches of a Java pattern anywhere in a text, for the functions of SQL.

use super::class::{LINE_ENDS, any_of, written};
use super::replacement::{Part, parts};
use super::translation::Translation;
use super::{compile, too_slow, unsupported};
use fancy_regex::Regex;
use std::ops::Range;

/// A compiled pattern.
#[derive(Debug)]
pub struct Finder {
    translation: Translation,
    regex: Regex,
    /// Java's `$` also matches before a last line end. That needs backtracking, so only texts that end a line get this form.
    before_line_end: Option<Regex>,
}

/// The bytes of a match, then those of its groups.
pub type Groups = Vec<Option<Range<usize>>>;

impl Finder {
    /// Compiles it. The error has no full stop.
    pub fn new(pattern: &str) -> Result<Finder, String> {
        let translation = Translation::of(pattern)?;
        if let Some(construct) = translation.ambiguity {
            return Err(unsupported(construct));
        }
        let dollar = format!(r"(?=(?:\r\n|{})?\z)(?!(?<=\r)\n)", written(&any_of(LINE_ENDS)));
        let before_line_end =
            translation.has_dollar.then(|| compile(&translation.text.replace(r"(?:\z)", &dollar))).transpose()?;
        Ok(Finder { regex: compile(&translation.text)?, before_line_end, translation })
    }

    /// The number of capturing groups.
    pub fn group_count(&self) -> usize {
        self.translation.groups.len()
    }

    /// The matches that `Matcher.find` gives, one after the other.
    pub fn find_all<'a>(&'a self, text: &'a str) -> impl Iterator<Item = Result<Groups, String>> + 'a {
        matches(self.before_line_end.as_ref().filter(|_| text.ends_with(LINE_ENDS)).unwrap_or(&self.regex), text)
    }

    /// Java's `replaceAll`. It fails once the result has more than `bytes_max`.
    pub fn replace_all(&self, text: &str, by: &str, bytes_max: usize) -> Result<String, String> {
        replace(text, self.find_all(text), &parts(&self.translation, by)?, bytes_max)
    }
}

/// Unlike the crate's own loop, Java's also finds an empty match right after another match.
pub(super) fn matches<'a>(regex: &'a Regex, text: &'a str) -> impl Iterator<Item = Result<Groups, String>> + 'a {
    let mut next = Some(0);
    std::iter::from_fn(move || {
        let Ok(groups) = regex.captures_from_pos(text, next.take()?).transpose()? else { return Some(Err(too_slow())) };
        let found = groups.get(0)?.range();
        let skipped = if found.is_empty() { text[found.end..].chars().next().map(char::len_utf8) } else { Some(0) };
        next = skipped.map(|skipped| found.end + skipped);
        Some(Ok(groups.iter().map(|group| group.map(|group| group.range())).collect()))
    })
}

pub(super) fn replace(
    text: &str,
    matches: impl Iterator<Item = Result<Groups, String>>,
    parts: &[Part],
    bytes_max: usize,
) -> Result<String, String> {
    let (mut result, mut copied) = (String::new(), 0);
    for groups in matches {
        let groups = groups?;
        let range = |number: usize| groups.get(number).cloned().flatten().unwrap_or(copied..copied);
        result += &text[copied..range(0).start];
        for part in parts {
            result += match part {
                Part::Text(text) => text,
                Part::Group(number) => &text[range(*number)],
            };
            if result.len() > bytes_max {
                return Err(format!("the result has more than {bytes_max} bytes"));
            }
        }
        copied = range(0).end;
    }
    Ok(result + &text[copied..])
}
