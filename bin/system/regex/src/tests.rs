//! Tests that patterns mean what they mean in Java. The expected results are those of OpenJDK 17.

use super::limits::{BACKTRACKS_MAX, REGEX_DEPTH_MAX, TRANSLATED_REGEX_BYTES_MAX};
use super::{JavaRegex, Replacement};

#[test]
fn a_pattern_matches_what_it_matches_in_java() {
    for (pattern, yes, no) in [
        (r"t[a-z&&[^b]]*", "ta", "tb"),
        (r"[^a[b]]", "c", "b"),
        (r"[\w-.]+", "a-b.c", "ü"),
        (r"[a-z--/]", ".", "A"),
        (r"[a~~b]", "~", "c"),
        (r"[[:alpha:]]", ":", "b"),
        (r"[]a]", "]", "b"),
        (r"[\Qa-c\E]", "-", "b"),
        (r"\Qa.b\E+", "a.bb", "axb"),
        (r"\<a\>", "<a>", "a"),
        (r"\h\0141\x62\u0063", " abc", "aabc"),
        (r"\p{Alnum}", "1", "ü"),
        (r"\p{L}.", "üö", "1a"),
        (r"(?i)[^a]ü", "Bü", "BÜ"),
        (r"(a(?i)b)c", "aBc", "aBC"),
        (r"a.", "a\t", "a\r"),
        (r"(?!__).*", "_a", "__a"),
        (r".*(?<!-dlq|-retry)", "a", "a-retry"),
        (r".*\beu\b.*", "a-eu", "a_eu"),
        (r"a*+[ab]", "aab", "aa"),
        (r"(.)-\11", "a-a1", "a-b1"),
        (r"(a*)+", "aa", "b"),
        (&format!("[{}]", r"\p{Lt}".repeat(2000)), "ǅ", "a"),
    ] {
        let regex = JavaRegex::new(pattern).expect(pattern);
        assert_eq!((regex.matches(yes), regex.matches(no)), (Ok(true), Ok(false)), "{pattern}");
    }
}

#[test]
fn a_replacement_gives_what_it_gives_in_java() {
    for (pattern, by, text, expected) in [
        (r"(.*)", "$1@x", "a", "a@x@x"),
        (r"^(.*)$", "$1@x", "a", "a@x"),
        (r"CN=(.*?)", "<$1>", "CN=a", "<>a"),
        (r"(?<x>a)?(b)", "${x}$21", "b", "b1"),
        (r".*(a).*|.*(b).*", "$1,$2", "ab", "a,"),
        (r".{2}(b)*?.+", "<$1>", "aaba", "<>"),
        (r"^(?=.*OU=(\w+))CN=(\w+).*", "$2@$1", "CN=a,OU=b", "a@b"),
    ] {
        assert_eq!(Replacement::new(pattern, by).expect(pattern).apply(text), Ok(Some(expected.to_owned())), "{pattern}");
    }
}

#[test]
fn a_refusal_names_the_construct() {
    for (pattern, by, words) in [
        ("(?x)a b", "", "the flag (?x)"),
        (r"\p{IsGreek}", "", r"\p{IsGreek}"),
        (r"a\R", "", r"\R"),
        ("[a&&]", "", "&& with an empty side"),
        ("(?<=a+)b", "", "look-behind whose length varies"),
        (r"(?i)(a)\1", "", "back reference with (?i)"),
        ("(a*)+", "$1", "can match the empty text"),
        ("(?=(a))b|a", "$1", "look-around group"),
        ("a{b", "", "a { must start a repetition"),
        ("[a", "", "a ] is missing"),
        ("(a)", "${b}", "no group \"b\""),
        ("(a)", "$", "names no group"),
    ] {
        let error = Replacement::new(pattern, by).expect_err(pattern);
        assert!(error.contains(words), "{pattern}: {error}");
    }
}

#[test]
fn depth_size_and_backtracking_are_limited() {
    for (open, close) in [("(?:", ")++"), ("[", "]")] {
        let nested = |levels| JavaRegex::new(&format!("{}a{}", open.repeat(levels), close.repeat(levels)));
        assert!(nested(REGEX_DEPTH_MAX).is_ok() && nested(REGEX_DEPTH_MAX + 1).is_err());
    }
    assert_eq!(JavaRegex::new(&format!("a{{{TRANSLATED_REGEX_BYTES_MAX}}}")).err().as_deref(), Some("the pattern is too large"));
    let slow = JavaRegex::new("(?:a|(?=a).)*(?=b).").expect("valid").matches(&"a".repeat(40));
    assert_eq!(slow, Err(format!("the pattern backtracks more than {BACKTRACKS_MAX} times")));
}
