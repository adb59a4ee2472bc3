//! [`Replacement`]: Java's `replaceAll`, as Kafka's rules for the names of users apply it.

use super::class::Cursor;
use super::translation::Translation;
use super::{JavaRegex, compile, too_slow, unsupported};
use fancy_regex::Regex;

/// A pattern, and the text that replaces its matches.
#[derive(Debug)]
pub struct Replacement {
    whole: JavaRegex,
    anywhere: Regex,
    parts: Vec<Part>,
}

#[derive(Debug)]
enum Part {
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
        Ok(Replacement { whole: JavaRegex::of(&translation)?, anywhere: compile(&translation.text)?, parts })
    }

    /// Replaces every match in `text`. `None` unless the pattern matches the whole text.
    pub fn apply(&self, text: &str) -> Result<Option<String>, String> {
        if !self.whole.matches(text)? {
            return Ok(None);
        }
        // Unlike the crate's own loop, Java's also finds an empty match right after another match.
        let (mut result, mut copied, mut from) = (String::new(), 0, 0);
        while from <= text.len()
            && let Some(groups) = self.anywhere.captures_from_pos(text, from).map_err(|_| too_slow())?
            && let Some(found) = groups.get(0)
        {
            result += &text[copied..found.start()];
            result.extend(self.parts.iter().map(|part| match part {
                Part::Text(text) => text.as_str(),
                Part::Group(number) => groups.get(*number).map_or("", |group| group.as_str()),
            }));
            copied = found.end();
            from = copied + if found.start() == copied { text[copied..].chars().next().map_or(1, char::len_utf8) } else { 0 };
        }
        Ok(Some(result + &text[copied..]))
    }
}
