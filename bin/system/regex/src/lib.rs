//! [`JavaRegex`]: a regular expression with the meaning that `java.util.regex` gives it, for Kafka's settings and tools, and for SQL.
//!
//! The crate `fancy-regex` does the matching. Its syntax looks like Java's, but the same text can mean something else. So it never
//! sees a user's text: [`translation`] parses the pattern, and writes each character and class as code points. A construct that
//! the crate can't match as Java does is refused by name.
//!
//! Patterns that clients send to a broker have another syntax, RE2's: see `ottla_core::coordinator::Pattern`.

#![forbid(unsafe_code)]

mod class;
mod finder;
mod limits;
mod replacement;
mod separator;
#[cfg(test)]
mod tests;
mod translation;

use fancy_regex::{CompileError, Error, Regex, RegexBuilder};
pub use finder::{Finder, Groups};
use limits::{BACKTRACKS_MAX, TRANSLATED_REGEX_BYTES_MAX};
pub use replacement::Replacement;
pub use separator::Separator;
use translation::Translation;

/// A compiled regular expression.
#[derive(Clone, Debug)]
pub struct JavaRegex {
    whole: Regex,
    has_dollar: bool,
}

impl JavaRegex {
    /// Compiles it. The error names the mistake, or the construct that is not supported. It has no full stop.
    pub fn new(pattern: &str) -> Result<JavaRegex, String> {
        JavaRegex::of(&Translation::of(pattern)?)
    }

    fn of(translation: &Translation) -> Result<JavaRegex, String> {
        Ok(JavaRegex { whole: compile(&format!(r"\A(?:{})\z", translation.text))?, has_dollar: translation.has_dollar })
    }

    /// Whether it matches the whole text, as `Matcher.matches` does. An error means neither yes nor no.
    pub fn matches(&self, text: &str) -> Result<bool, String> {
        // Java's `$` also matches before a last line end. To copy that, nearly every pattern would need backtracking.
        if self.has_dollar && text.ends_with(class::LINE_ENDS) {
            return Err(unsupported("$ on a text that ends with a line break"));
        }
        self.whole.is_match(text).map_err(|_| too_slow())
    }
}

fn compile(translated: &str) -> Result<Regex, String> {
    let mut builder = RegexBuilder::new(translated);
    builder.backtrack_limit(BACKTRACKS_MAX).delegate_size_limit(TRANSLATED_REGEX_BYTES_MAX).build().map_err(|error| {
        let is_large = matches!(&error, Error::CompileError(cause) if matches!(**cause, CompileError::InnerError(_)));
        if is_large { too_large() } else { error.to_string() }
    })
}

fn unsupported(construct: &str) -> String {
    format!("Ottla does not support {construct}")
}

fn too_large() -> String {
    "the pattern is too large".to_owned()
}

fn too_slow() -> String {
    format!("the pattern backtracks more than {BACKTRACKS_MAX} times")
}
