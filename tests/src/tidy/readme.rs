//! Checks that the README and the book stay true: the files and names that they mention exist, and the table of APIs is the one
//! that the broker advertises.
//!
//! The README and the book have walks through the code, such as "Follow one produce". Each numbered step there must name files
//! and identifiers in backticks, and the files must contain the identifiers. On every page, a path of this repository in
//! backticks or in a code block must exist.

use super::markdown::{fenced, quoted};
use super::rust_text::{code_only, has_word};
use super::{Findings, Tree};

/// Lines of the README: a newcomer reads it as the front page.
pub const README_LINES_MAX: usize = 200;

/// The sections that follow a request through the code, with the documents in which they stand.
const FOLLOWED: [(&str, &str); 6] = [
    ("README.md", "Follow one produce"),
    ("bin/book/src/development.md", "Follow one fetch"),
    ("bin/book/src/development.md", "Follow one commit"),
    ("bin/book/src/development.md", "Follow one transaction"),
    ("bin/book/src/development.md", "Follow one request to the console"),
    ("bin/book/src/development.md", "Follow one compaction"),
];

/// Markdown documents of the project.
pub(super) fn documents(tree: &Tree) -> impl Iterator<Item = &super::tree::File> {
    tree.select("", ".md").filter(|f| !f.path.starts_with("tests/golden/probe/"))
}

/// The documents for users: the README and the pages of the book, except those whose words come from the code.
pub(super) fn manual(tree: &Tree) -> impl Iterator<Item = &super::tree::File> {
    const GENERATED: [&str; 2] = ["bin/book/src/settings.md", "bin/book/src/metrics.md"];
    let is_written = |f: &&super::tree::File| !GENERATED.contains(&f.path.as_str());
    tree.select("", ".md").filter(|f| f.path == "README.md" || f.path.starts_with("bin/book/")).filter(is_written)
}

/// A README that has grown beyond [`README_LINES_MAX`], or that is missing.
#[must_use]
pub fn front_page(tree: &Tree) -> Findings {
    match tree.text("README.md").map(|text| text.lines().count()) {
        None => vec!["README.md: missing".to_string()],
        Some(lines) if lines > README_LINES_MAX => {
            vec![format!("README.md: {lines} lines, at most {README_LINES_MAX}; details belong to the book, bin/book/src")]
        }
        Some(_) => Findings::new(),
    }
}

/// Paths in backticks and in code blocks that do not exist.
#[must_use]
pub fn stale_paths(tree: &Tree) -> Findings {
    const TOPS: &[&str] = &["core/", "net/", "sim/", "bin/", "tests/", "jepsen/", ".ci/", ".cargo/"];
    let mut findings = Findings::new();
    for file in documents(tree) {
        let in_blocks = fenced(&file.text)
            .into_iter()
            .flat_map(|(line, text)| text.split_whitespace().map(move |word| (line, word.to_string())));
        for (line, word) in quoted(&file.text).into_iter().chain(in_blocks) {
            let word = word.split([' ', '#']).next().unwrap_or_default();
            let is_path = TOPS.iter().any(|top| word.starts_with(top)) && !word.contains(['*', '<', '{']);
            if is_path && !tree.has(word) {
                findings.push(format!("{}:{line}: `{word}` does not exist", file.path));
            }
        }
    }
    findings
}

/// Steps of the "Follow one …" sections that name no file, or a name that is not in the files of its step.
#[must_use]
pub fn followed_names(tree: &Tree) -> Findings {
    let mut findings = Findings::new();
    for (document, section) in FOLLOWED {
        let steps = steps_of(tree.text(document).unwrap_or_default(), section);
        if steps.len() < 4 {
            findings.push(format!("{document}: section \"{section}\" has {} numbered steps", steps.len()));
        }
        for (number, step) in steps.iter().enumerate() {
            let words: Vec<String> = quoted(step).into_iter().map(|(_, word)| word).collect();
            let (files, names): (Vec<&String>, Vec<&String>) = words.iter().partition(|w| w.contains('/') && w.ends_with(".rs"));
            let place = format!("{document}: {section}, step {}", number + 1);
            let mut code = String::new();
            for file in &files {
                match tree.text(file) {
                    Some(text) => code += &code_only(text),
                    None => findings.push(format!("{place}: `{file}` does not exist")),
                }
            }
            if files.is_empty() || names.is_empty() {
                findings.push(format!("{place}: names no file or no type"));
            }
            for name in names {
                for part in name.trim_end_matches("()").split("::") {
                    if !has_word(&code, part) {
                        findings.push(format!("{place}: `{name}` is not in {files:?}"));
                    }
                }
            }
        }
    }
    findings
}

fn steps_of(document: &str, section: &str) -> Vec<String> {
    let mut steps: Vec<String> = Vec::new();
    let mut inside = false;
    for line in document.lines() {
        if line.starts_with('#') {
            inside = line.trim_start_matches('#').trim().starts_with(section);
        } else if inside && line.starts_with(|c: char| c.is_ascii_digit()) {
            steps.push(line.to_string());
        } else if inside
            && line.starts_with("   ")
            && let Some(step) = steps.last_mut()
        {
            step.push('\n');
            step.push_str(line);
        }
    }
    steps
}

/// The table of APIs as the book shows it, from what the broker serves.
#[must_use]
pub fn api_table() -> String {
    let mut table = "| API | key | versions | |\n|---|---|---|---|\n".to_string();
    for api in ottla_core::api::SERVED {
        let Some((first, last)) = api.advertised else { continue };
        let note = if api.answered == (first, last) {
            String::new()
        } else {
            format!("versions below {} are advertised for old librdkafka (KAFKA-18659) and refused", api.answered.0)
        };
        table += &format!("| {} | {} | {first}-{last} | {note} |\n", api.key.name(), api.key.code());
    }
    table
}

/// The part of `text` between the lines that contain `<!-- name -->` and `<!-- /name -->`.
#[must_use]
pub fn marked<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    let open = format!("<!-- {name} -->\n");
    let from = text.find(&open)? + open.len();
    let to = from + text[from..].find(&format!("<!-- /{name} -->"))?;
    Some(&text[from..to])
}

#[cfg(test)]
mod tests {
    use super::*;

    const PRODUCE: &str = "# A\n## Follow one produce\n1. `core/src/a.rs`: `A::go`.\n2. `core/src/a.rs` `A`\n3. `core/src/a.rs` `go`\n\
        4. `core/src/a.rs` `go`,\n   then `A`.\n";
    const FETCH: &str =
        "## Follow one fetch\n1. `core/src/a.rs`: `A`\n2. `core/src/a.rs` `A`\n3. `core/src/a.rs` `A`\n4. `core/src/a.rs` `A`\n";

    fn check(produce: &str, fetch: &str, expected: usize) {
        let code = "struct A; impl A { fn go() {} } // fn gone()";
        let others = FOLLOWED[2..].iter().map(|(_, section)| FETCH.replace("Follow one fetch", section));
        let book = fetch.to_string() + &others.collect::<String>();
        let tree = Tree::planted(&[("README.md", produce), ("bin/book/src/development.md", &book), ("core/src/a.rs", code)]);
        assert_eq!(followed_names(&tree).len(), expected, "{:?}", followed_names(&tree));
    }

    #[test]
    fn a_name_that_does_not_exist_is_found() {
        check(PRODUCE, FETCH, 0);
        check(&PRODUCE.replace("A::go", "A::gone"), FETCH, 1);
        check(&PRODUCE.replace("1. `core/src/a.rs`: `A::go`", "1. `core/src/b.rs`: `A::go`"), FETCH, 3);
        check(PRODUCE, &FETCH.replace("4. `core/src/a.rs` `A`\n", ""), 1);
        check(&PRODUCE.replace("then `A`", "then `B`"), FETCH, 1);
    }

    #[test]
    fn a_stale_path_is_found() {
        let tree = |text: &str| stale_paths(&Tree::planted(&[("README.md", text), ("core/src/a.rs", "")])).len();
        assert_eq!(tree("see `core/src/a.rs`, `core/src/`, `core/src`, `cargo test`"), 0);
        assert_eq!(tree("see `core/src/b.rs`"), 1);
        assert_eq!(tree("see `net/`"), 1);
        assert_eq!(tree("```sh\npython3 tests/gone.py --fast\ncat core/src/a.rs\n```\n"), 1);
    }

    #[test]
    fn a_readme_that_grows_is_found() {
        let tree = |lines: usize| front_page(&Tree::planted(&[("README.md", &"a\n".repeat(lines))])).len();
        assert_eq!((tree(README_LINES_MAX), tree(README_LINES_MAX + 1)), (0, 1));
        assert_eq!(front_page(&Tree::default()).len(), 1);
    }

    #[test]
    fn a_marked_part_is_cut_out() {
        assert_eq!(marked("a\n<!-- t -->\nb\n<!-- /t -->\nc", "t"), Some("b\n"));
        assert_eq!(marked("a", "t"), None);
    }
}
