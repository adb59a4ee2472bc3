//! Checks that texts for users are plain English: their sentences name the actor and use Kafka's words.
//!
//! The book's glossary lists forbidden words, beside the words to write instead. This file looks for them in the README, the
//! book, the newest section of the changelog and the headers of the stories. `bin/tests/manual.rs` checks the help texts.

use super::markdown::paragraphs;
use super::readme::{manual, marked};
use super::rust_text::has_word;
use super::{Findings, Tree};

/// The table of words.
const GLOSSARY: &str = "bin/book/src/glossary.md";
/// Words that begin a sentence which hides its actor.
const OPENINGS: [&str; 3] = ["What", "Who", "Told"];

/// Words that texts written before the glossary still have: the path or its beginning, and the word.
pub const OLDER_TEXTS: &[(&str, &str)] = &[];

/// Replaced words in texts for users; those of `older` are excepted, and must need it.
#[must_use]
pub fn replaced_words(tree: &Tree, older: &[(&str, &str)]) -> Findings {
    let words = words(tree.text(GLOSSARY).unwrap_or_default());
    if words.is_empty() {
        return vec![format!("{GLOSSARY}: has no table of replaced words")];
    }
    let mut findings = Findings::new();
    let mut needed = vec![false; older.len()];
    for (path, text) in texts(tree) {
        for (word, instead) in words.iter().filter(|(word, _)| has_word(&text, word)) {
            match older.iter().position(|(start, excepted)| path.starts_with(start) && word == excepted) {
                Some(at) => needed[at] = true,
                None => findings.push(format!("{path}: \"{word}\", write instead: {instead} ({GLOSSARY})")),
            }
        }
    }
    for ((path, word), _) in older.iter().zip(needed).filter(|(_, needed)| !needed) {
        findings.push(format!("{path}: \"{word}\" is not there any more, delete its exception in tests/src/tidy/glossary.rs"));
    }
    findings
}

/// Sentences of the README and the book that begin with one of [`OPENINGS`].
#[must_use]
pub fn hidden_actors(tree: &Tree) -> Findings {
    let mut findings = Findings::new();
    for file in manual(tree) {
        for (line, paragraph) in paragraphs(&file.text) {
            let sentences = [". ", "? ", "! ", ": "]
                .iter()
                .fold(vec![paragraph.as_str()], |parts, end| parts.into_iter().flat_map(|part| part.split(*end)).collect());
            for sentence in sentences {
                let first =
                    sentence.trim_start_matches(|c: char| !c.is_alphanumeric()).split(|c: char| !c.is_alphanumeric()).next();
                if first.is_some_and(|first| OPENINGS.contains(&first)) {
                    findings.push(format!("{}:{line}: name the actor first: \"{sentence}\"", file.path));
                }
            }
        }
    }
    findings
}

/// Texts for users with their paths, each as one line in small letters, without the table of replaced words.
fn texts(tree: &Tree) -> Vec<(&str, String)> {
    let mut found: Vec<(&str, String)> = Vec::new();
    for file in manual(tree) {
        let table = marked(&file.text, "replaced").filter(|table| !table.is_empty());
        found.push((&file.path, table.map_or_else(|| file.text.clone(), |table| file.text.replace(table, ""))));
    }
    for file in tree.select("tests/scenarios/", ".txt") {
        let header: Vec<&str> = file.text.lines().map_while(|line| line.strip_prefix('#')).collect();
        found.push((&file.path, header.join("\n")));
    }
    let newest = tree.text("CHANGELOG.md").and_then(|text| text.split("\n## ").nth(1));
    found.extend(newest.map(|text| ("CHANGELOG.md", text.to_string())));
    found.into_iter().map(|(path, text)| (path, text.to_lowercase().split_whitespace().collect::<Vec<_>>().join(" "))).collect()
}

/// The rows of the table: each replaced word, and the text to write instead.
fn words(glossary: &str) -> Vec<(String, String)> {
    let rows = marked(glossary, "replaced").unwrap_or_default().lines().skip(2);
    let cells = rows.filter_map(|row| row.trim_matches('|').split_once('|'));
    cells
        .flat_map(|(words, instead)| words.split(',').map(|word| (word.trim().to_string(), instead.trim().to_string())))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const TABLE: &str =
        "<!-- replaced -->\n| instead of | write |\n|---|---|\n| let go, is told | deletes |\n<!-- /replaced -->\n";

    fn found(path: &str, text: &str, older: &[(&str, &str)]) -> usize {
        let findings = replaced_words(&Tree::planted(&[(GLOSSARY, TABLE), (path, text)]), older);
        println!("{findings:?}");
        findings.len()
    }

    #[test]
    fn replaced_words_are_found_in_texts_for_users_only() {
        assert_eq!(found("README.md", "The log is let\ngo. The client Is told.", &[]), 2);
        assert_eq!(found("README.md", "The outlet goes.", &[]), 0);
        assert_eq!(found("tests/scenarios/a.txt", "# The log is let\n# go.\n\nlet go\n", &[]), 1);
        assert_eq!(found("tests/scenarios/a.txt", "# A.\n\n# let go\n", &[]), 0);
        assert_eq!(found("CHANGELOG.md", "# C\n\n## 2\nlet go\n\n## 1\nis told\n", &[]), 1);
        assert_eq!(found("core/src/a.rs", "/// let go\n", &[]), 0);
        assert_eq!(replaced_words(&Tree::planted(&[(GLOSSARY, "# A\n")]), &[]).len(), 1);
    }

    #[test]
    fn an_exception_is_for_one_word_and_must_be_needed() {
        let older: &[(&str, &str)] = &[("tests/scenarios/", "let go")];
        assert_eq!(found("tests/scenarios/a.txt", "# let go\n", older), 0);
        assert_eq!(found("tests/scenarios/a.txt", "# let go, is told\n", older), 1);
        assert_eq!(found("tests/scenarios/a.txt", "# a\n", older), 1);
    }

    #[test]
    fn a_sentence_without_an_actor_is_found() {
        let count = |text: &str| hidden_actors(&Tree::planted(&[("README.md", text)])).len();
        assert_eq!(count("The broker does what it did. Whose?\n```sh\nWhat\n```\n"), 0);
        assert_eq!(count("# What it does\nYes. Told\nare the others.\n- **Who** asks\n| What |\n"), 4);
    }
}
