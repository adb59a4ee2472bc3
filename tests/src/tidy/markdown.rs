//! Extracts inline code, code blocks, links, anchors and paragraphs from Markdown, for the tests that check the project's
//! documents.
//!
//! This parser knows only the Markdown that our documents use: fenced blocks, `code` in single backticks, `[title](target)`,
//! headings with `#`, lists and tables.

use std::collections::BTreeSet;

/// `[title](target)`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Link {
    /// The line on which the target stands, from 1.
    pub line: usize,
    /// The text of the link.
    pub title: String,
    /// A path, an address, or `#anchor`.
    pub target: String,
}

/// Words in single backticks outside code blocks, with line numbers.
#[must_use]
pub fn quoted(text: &str) -> Vec<(usize, String)> {
    let mut found = Vec::new();
    for (number, line) in lines_outside_code(text) {
        if !line.starts_with("    ") {
            found.extend(line.split('`').skip(1).step_by(2).map(|word| (number, word.to_string())));
        }
    }
    found
}

/// The lines of all fenced blocks, with line numbers.
#[must_use]
pub fn fenced(text: &str) -> Vec<(usize, &str)> {
    marked_lines(text).into_iter().filter(|(_, _, is_code)| *is_code).map(|(number, line, _)| (number, line)).collect()
}

/// All links outside code.
#[must_use]
pub fn links(text: &str) -> Vec<Link> {
    let plain = without_code(text);
    let mut found = Vec::new();
    for (at, _) in plain.match_indices("](") {
        let target = at + 2;
        let (Some(open), Some(length)) = (plain[..at].rfind('['), plain[target..].find(')')) else { continue };
        found.push(Link {
            line: plain[..target].matches('\n').count() + 1,
            title: text[open + 1..at].to_string(),
            target: text[target..target + length].to_string(),
        });
    }
    found
}

/// The anchors of all headings, as GitHub and mdBook make them.
#[must_use]
pub fn anchors(text: &str) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    for (_, line) in lines_outside_code(text).into_iter().filter(|(_, line)| line.starts_with('#')) {
        let title = line.trim_start_matches('#').trim().to_lowercase();
        let kept = title.chars().filter(|c| c.is_alphanumeric() || "_- ".contains(*c));
        let anchor: String = kept.map(|c| if c == ' ' { '-' } else { c }).collect();
        let again = (1..).map(|n| format!("{anchor}-{n}"));
        let free = std::iter::once(anchor.clone()).chain(again).find(|name| !found.contains(name));
        found.extend(free);
    }
    found
}

/// Headings, paragraphs, list items and table cells outside code blocks, each as one line, with the line number of its beginning.
#[must_use]
pub fn paragraphs(text: &str) -> Vec<(usize, String)> {
    let mut found: Vec<(usize, String)> = Vec::new();
    let mut is_open = false;
    let mut last = 0;
    for (number, line) in lines_outside_code(text) {
        let is_next = number == last + 1;
        last = number;
        let line = line.trim();
        let item = line
            .strip_prefix("- ")
            .or_else(|| line.split_once(". ").filter(|(n, _)| n.parse::<u32>().is_ok()).map(|(_, rest)| rest));
        if line.is_empty() || line.starts_with("<!--") {
            is_open = false;
        } else if line.starts_with('|') {
            found.extend(line.split('|').map(str::trim).filter(|cell| !cell.is_empty()).map(|cell| (number, cell.to_string())));
            is_open = false;
        } else if line.starts_with('#') {
            found.push((number, line.trim_start_matches('#').trim().to_string()));
            is_open = false;
        } else if let (true, true, None, Some((_, paragraph))) = (is_open, is_next, item, found.last_mut()) {
            paragraph.push(' ');
            paragraph.push_str(line);
        } else {
            found.push((number, item.unwrap_or(line).to_string()));
            is_open = true;
        }
    }
    found
}

/// `text` with all code blanked, byte by byte, so that positions stay.
#[must_use]
pub fn without_code(text: &str) -> String {
    let mut plain = String::with_capacity(text.len());
    let blank = |part: &str| " ".repeat(part.len());
    for (_, line, is_code) in marked_lines(text) {
        if is_code {
            plain += &blank(line);
        } else {
            for (n, part) in line.split('`').enumerate() {
                plain += if n > 0 { " " } else { "" };
                plain += &if n % 2 == 1 { blank(part) } else { part.to_string() };
            }
        }
        plain.push('\n');
    }
    plain
}

fn lines_outside_code(text: &str) -> Vec<(usize, &str)> {
    marked_lines(text).into_iter().filter(|(_, _, is_code)| !is_code).map(|(number, line, _)| (number, line)).collect()
}

/// All lines with their numbers, and whether each belongs to a fenced block.
fn marked_lines(text: &str) -> Vec<(usize, &str, bool)> {
    let mut is_fenced = false;
    let mut found = Vec::new();
    for (number, line) in text.split('\n').enumerate() {
        let is_fence = line.trim_start().starts_with("```");
        found.push((number + 1, line, is_fenced || is_fence));
        is_fenced ^= is_fence;
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "# A `b` c\nOne [two\nthree](x.md#y) `[no](no)`.\n```sh\n[no](no) # d\n```\n- four\n  five\n- six\n\n| 7 | eight |\n|---|\n## A b, c!\n";

    #[test]
    fn links_are_found_outside_code_and_across_lines() {
        assert_eq!(links(TEXT), [Link { line: 3, title: "two\nthree".into(), target: "x.md#y".into() }]);
    }

    #[test]
    fn headings_have_anchors() {
        assert_eq!(Vec::from_iter(anchors(TEXT)), ["a-b-c", "a-b-c-1"]);
    }

    #[test]
    fn paragraphs_are_joined_and_code_blocks_end_them() {
        let expect =
            [(1, "A `b` c"), (2, "One [two three](x.md#y) `[no](no)`."), (7, "four five"), (9, "six"), (11, "7"), (11, "eight")];
        let found = paragraphs(TEXT);
        assert_eq!(found[..6], expect.map(|(line, text)| (line, text.to_string())));
    }

    #[test]
    fn quoted_words_and_code_blocks_are_told_apart() {
        assert_eq!(quoted(TEXT), [(1, "b".to_string()), (3, "[no](no)".to_string())]);
        assert!(fenced(TEXT).contains(&(5, "[no](no) # d")));
    }
}
