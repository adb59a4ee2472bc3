//! [`Pattern`]: a regular expression in RE2's syntax, as Kafka's clients send it, for names of topics and transactional ids.
//!
//! Ottla matches patterns with the crate `regex`, which needs linear time, like RE2. Its syntax differs from RE2's, so
//! [`translated`] rewrites each pattern first.
//!
//! Topic names are ASCII. So in a pattern, `\w`, `\d` and `(?i)` apply only to ASCII, and the broker refuses `\p{…}`. No pattern
//! can reach the Unicode tables of `regex`, so it does not matter whether a program is built with them. A transactional id can have
//! any character. [`byte`] maps each to one byte, which keeps `.` and `[^a]` as small as they are for ASCII.
//!
//! A pattern matches a whole name. Its size is bounded by [`PATTERN_BYTES_MAX`] and [`COMPILED_PATTERN_BYTES_MAX`].

mod translation;

use crate::limits::{COMPILED_PATTERN_BYTES_MAX, PATTERN_BYTES_MAX};
use crate::sorted::SortedSet;
use regex::bytes::{Regex, RegexBuilder};
use translation::translated;

/// The different characters beyond ASCII that a pattern can name: [`byte`] has 128 values for them and their gaps.
const ALPHABET_MAX: usize = 63;

/// A compiled regular expression.
#[derive(Clone, Debug)]
pub struct Pattern {
    regex: Regex,
    /// The characters beyond ASCII that the pattern names, sorted.
    alphabet: Vec<char>,
}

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
        let mut named = SortedSet::new();
        translated(text, &mut |letter| {
            named.insert(letter);
            0
        })?;
        let alphabet = Vec::from_iter(named.into_iter().filter(|letter| !letter.is_ascii()));
        if alphabet.len() > ALPHABET_MAX {
            return Err(format!("it has more than {ALPHABET_MAX} different characters beyond ASCII"));
        }
        let text = translated(text, &mut |letter| byte(&alphabet, letter))?;
        compile(&text)?;
        compile(&format!("^(?:{text})$")).map(|regex| Pattern { regex, alphabet })
    }

    /// Whether it matches the whole name.
    #[must_use]
    pub fn matches(&self, name: &str) -> bool {
        if name.is_ascii() {
            return self.regex.is_match(name.as_bytes());
        }
        self.regex.is_match(&Vec::from_iter(name.chars().map(|letter| byte(&self.alphabet, letter))))
    }
}

/// The last line of an error of `regex` is the reason; the lines before it show the pattern.
fn reason(error: &regex::Error) -> String {
    let text = error.to_string();
    text.lines().last().unwrap_or_default().trim_start_matches("error: ").to_owned()
}

/// The byte for a character. Beyond ASCII, each character of `alphabet` has one, and so has each gap between them. The order of
/// characters stays, so ranges keep their meaning.
fn byte(alphabet: &[char], letter: char) -> u8 {
    let beyond = || 0x80 + alphabet.binary_search(&letter).map_or_else(|gap| 2 * gap, |index| 2 * index + 1);
    u8::try_from(if letter.is_ascii() { letter as usize } else { beyond() }).unwrap_or(u8::MAX)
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
            (r"[\w-.]+", "a-b.c", true),
            (r"[\d-z]", "a", false),
            ("[--/]", ".", true),
            (r"\<a\>", "a", false),
            ("a{,2}", "a{,2}", true),
            ("a{1, 2}", "a", false),
            (r"\141", "a", true),
            (r"\s", "\x0b", false),
            ("[a-zü]+", "grün", true),
            ("[ä-ü]", "ö", true),
            ("[^ü]", "ö", true),
            ("gr.n", "grün", true),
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
            (r"\p{Greek}", r"Unicode classes such as \p{L} are not supported"),
            (r"(?u)\w", "unrecognized flag"),
            ("a*+", "invalid nested repetition operator"),
            ("a{1001}", "a repeat count is above 1000"),
            ("[[:letter:]]", "unrecognized name in [:name:]"),
        ] {
            assert_eq!(Pattern::new(pattern).map(|_| ()), Err(reason.to_owned()), "{pattern}");
        }
        assert!(Pattern::new(&"a".repeat(PATTERN_BYTES_MAX + 1)).is_err());
        let letters = |count| String::from_iter(('ä'..).take(count));
        assert!(Pattern::new(&letters(ALPHABET_MAX)).is_ok_and(|pattern| pattern.matches(&letters(ALPHABET_MAX))));
        assert!(Pattern::new(&letters(ALPHABET_MAX + 1)).is_err());
    }
}
