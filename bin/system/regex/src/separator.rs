//! [`Separator`]: splits a text at the matches of a Java pattern, as Kafka's tools split headers and payloads.

use super::translation::Translation;
use super::{compile, too_slow, unsupported};
use fancy_regex::Regex;

/// The pattern between two parts.
#[derive(Clone, Debug)]
pub struct Separator(Regex);

impl Separator {
    /// A single character stands for itself: as a pattern, `|` or `.` would be of no use.
    pub fn new(pattern: &str) -> Result<Separator, String> {
        let translation = Translation::of(&format!("{}{pattern}", if pattern.len() == 1 { r"\Q" } else { "" }))?;
        let empty = translation.can_be_empty.then_some(r"a separator that can be empty; put literal text between \Q and \E");
        match empty.or(translation.ambiguity).or(translation.has_dollar.then_some("$ in a separator")) {
            Some(construct) => Err(unsupported(construct)),
            None => compile(&translation.text).map(Separator),
        }
    }

    /// The parts. As in Java, empty ones at the end are dropped. Bytes that are not UTF-8 stay as they are.
    pub fn split<'a>(&self, bytes: &'a [u8]) -> Result<Vec<&'a [u8]>, String> {
        let text: String =
            bytes.utf8_chunks().map(|chunk| chunk.valid().to_owned() + &"\x1a".repeat(chunk.invalid().len())).collect();
        let (mut parts, mut start) = (Vec::new(), 0);
        for found in self.0.find_iter(text.as_str()) {
            let found = found.map_err(|_| too_slow())?;
            parts.push(&bytes[start..found.start()]);
            start = found.end();
        }
        parts.push(&bytes[start..]);
        while start > 0 && parts.pop_if(|last| last.is_empty()).is_some() {}
        Ok(parts)
    }
}
