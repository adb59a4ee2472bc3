//! Makes text from a cluster safe to print. Any client can choose a group's id, and could forge rows or control a terminal with it.

/// One line, with escapes such as `\n` and `\u{1b}` for control characters, and for those that reorder or break a line.
pub fn printable(text: &str) -> String {
    let mut line = String::with_capacity(text.len());
    for letter in text.chars() {
        if letter.is_control() || matches!(letter, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}') {
            line.extend(letter.escape_default());
        } else {
            line.push(letter);
        }
    }
    line
}

/// The same for a message that has line feeds and tabs of its own.
pub fn printable_lines(text: &str) -> String {
    Vec::from_iter(text.split('\n').map(|line| Vec::from_iter(line.split('\t').map(printable)).join("\t"))).join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_moves_or_changes_other_text_is_escaped() {
        assert_eq!(printable("ü\\'\n\t\x1b\u{9b}\u{202e}"), r"ü\'\n\t\u{1b}\u{9b}\u{202e}");
        assert_eq!(printable_lines("a\r\n\tb\n"), "a\\r\n\tb\n");
    }
}
