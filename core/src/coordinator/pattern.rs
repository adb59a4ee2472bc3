//! [`Pattern`]: a regular expression in RE2's syntax, as Kafka's clients send it, for names of topics and transactional ids.
//!
//! Ottla matches patterns with the crate `regex`, which needs linear time, like RE2. Its syntax differs from RE2's in two
//! details, so [`translated`] rewrites each pattern first:
//!
//! - RE2 treats the text in `\Q…\E` as literal, and Java's `Pattern.quote` produces that form. The crate `regex` lacks it.
//! - In RE2, `[`, `&&`, `--` and `~~` are not operators inside a character class, as in `[a[&&b]`. The crate `regex` would read
//!   them as nested classes and set operations.
//!
//! Topic names are ASCII. So in a pattern, `\w`, `\d` and `(?i)` apply only to ASCII, and the broker refuses `\p{…}`.
//!
//! A pattern matches a whole name. Its size is bounded by [`PATTERN_BYTES_MAX`] and [`COMPILED_PATTERN_BYTES_MAX`].

use crate::limits::{COMPILED_PATTERN_BYTES_MAX, PATTERN_BYTES_MAX};
use regex::bytes::{Regex, RegexBuilder};

/// A compiled regular expression.
#[derive(Clone, Debug)]
pub struct Pattern(Regex);

impl Pattern {
    /// Compiles it.
    ///
    /// # Errors
    /// What is wrong with it.
    pub fn new(text: &str) -> Result<Pattern, String> {
        if text.len() > PATTERN_BYTES_MAX {
            return Err(format!("it has {} bytes, more than {PATTERN_BYTES_MAX}", text.len()));
        }
        // The first compilation checks that the pattern is whole without the group around it.
        let compile = |text: &str| {
            let mut builder = RegexBuilder::new(text);
            builder.unicode(false).size_limit(COMPILED_PATTERN_BYTES_MAX).dfa_size_limit(COMPILED_PATTERN_BYTES_MAX);
            builder.build().map_err(|error| reason(&error))
        };
        let text = translated(text);
        compile(&text)?;
        compile(&format!("^(?:{text})$")).map(Pattern)
    }

    /// Whether it matches the whole name.
    #[must_use]
    pub fn matches(&self, name: &str) -> bool {
        self.0.is_match(name.as_bytes())
    }
}

/// The last line of an error of `regex` is the reason; the lines before it show the pattern.
fn reason(error: &regex::Error) -> String {
    let text = error.to_string();
    text.lines().last().unwrap_or_default().trim_start_matches("error: ").to_owned()
}

/// The pattern in the syntax of `regex`.
fn translated(text: &str) -> String {
    let mut result = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(place) = rest.find(['\\', '[']) {
        result.push_str(&rest[..place]);
        rest = &rest[place..];
        if let Some(quoted) = rest.strip_prefix("\\Q") {
            let (quoted, after) = quoted.split_once("\\E").unwrap_or((quoted, ""));
            result.push_str(&regex::escape(quoted));
            rest = after;
        } else if rest.starts_with('[') {
            rest = copy_class(rest, &mut result);
        } else {
            rest = copy(rest, escape_bytes(rest), &mut result);
        }
    }
    result + rest
}

/// Copies a class such as `[^a-z]`. Returns the text behind it.
fn copy_class<'a>(text: &'a str, result: &mut String) -> &'a str {
    let mut rest = copy(text, if text.starts_with("[^") { 2 } else { 1 }, result);
    if rest.starts_with(']') {
        result.push('\\');
        rest = copy(rest, 1, result);
    }
    while let Some(first) = rest.chars().next() {
        let bytes = match first {
            ']' => return copy(rest, 1, result),
            '\\' => escape_bytes(rest),
            '[' if rest.starts_with("[:") => rest.find(":]").map_or(1, |end| end + 2),
            _ => first.len_utf8(),
        };
        let is_operator = matches!(first, '[' | '&' | '~') || first == '-' && result.ends_with('-') && !result.ends_with("\\-");
        if is_operator && bytes == 1 {
            result.push('\\');
        }
        rest = copy(rest, bytes, result);
    }
    rest
}

/// Copies the first bytes. Returns the rest.
fn copy<'a>(text: &'a str, bytes: usize, result: &mut String) -> &'a str {
    let (first, rest) = text.split_at(bytes);
    result.push_str(first);
    rest
}

/// The length of a backslash with the character behind it.
fn escape_bytes(text: &str) -> usize {
    1 + text.chars().nth(1).map_or(0, char::len_utf8)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_have_re2s_syntax() {
        let cases = [
            ("orders", "orders", true),
            ("orders", "orders-eu", false),
            ("orders|payments", "payments", true),
            ("orders|payments", "my-payments", false),
            ("orders.*", "orders-eu", true),
            ("(?i)ORDERS", "orders", true),
            (r"\w+\.\d{2}", "year.24", true),
            (r"\Qa.b\E.*", "a.bc", true),
            (r"\Qa.b\E.*", "axbc", false),
            (r"\Qa.b", "a.b", true),
            (r"\\Q", r"\Q", true),
            ("[[a]+", "[a", true),
            ("[a&&b]+", "a&b", true),
            ("[a-z~~.]+", "a.~", true),
            ("[+--]", ",", true),
            ("[[:alpha:]]+", "abc", true),
            ("[[:alpha:]]+", "a:", false),
            ("[]a]+", "]a", true),
            ("[^]a]+", "b", true),
            (r"[\]]", "]", true),
            (r"\x61", "a", true),
            ("(?P<first>a)b", "ab", true),
            ("", "a", false),
        ];
        for (pattern, topic, expected) in cases {
            let compiled = Pattern::new(pattern).unwrap_or_else(|error| panic!("{pattern}: {error}"));
            assert_eq!(compiled.matches(topic), expected, "{pattern} {topic}");
        }
    }

    #[test]
    fn errors_say_what_is_wrong() {
        for (pattern, reason) in [
            ("[", "unclosed character class"),
            ("a)(b", "unopened group"),
            ("a(?=b)", "look-around, including look-ahead and look-behind, is not supported"),
            (r"(a)\1", "backreferences are not supported"),
            ("(a{1000}){1000}", "Compiled regex exceeds size limit of 262144 bytes."),
            (r"\p{Greek}", "Unicode not allowed here"),
        ] {
            assert_eq!(Pattern::new(pattern).map(|_| ()), Err(reason.to_owned()), "{pattern}");
        }
        assert!(Pattern::new(&"a".repeat(PATTERN_BYTES_MAX + 1)).is_err());
    }
}
