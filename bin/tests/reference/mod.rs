//! Tests that the book's tables of settings, metrics, errors, events and limits agree with the program. `cargo fix-all`
//! regenerates the tables.
//!
//! In each reference page of the book, the generated tables stand between `<!-- generated -->` and `<!-- /generated -->`.

mod errors;
mod events;
mod limits;
mod metrics;
mod released;
mod settings;

use std::path::{Path, PathBuf};

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the package lies in the workspace")
}

fn path_of(page: &str) -> PathBuf {
    root().join("bin/book/src").join(page)
}

fn read(page: &str) -> String {
    std::fs::read_to_string(path_of(page)).expect("the page exists")
}

/// The page with this generated part.
fn with_generated(page: &str, generated: &str) -> String {
    let text = read(page);
    let (before, rest) = text.split_once("<!-- generated -->\n").expect("the page marks the beginning of its generated part");
    let (_, after) = rest.split_once("<!-- /generated -->").expect("the page marks the end of its generated part");
    format!("{before}<!-- generated -->\n{}\n\n<!-- /generated -->{after}", generated.trim_end())
}

/// Compares a page with its true text, or rewrites it if `UPDATE_EXPECT` is 1.
fn expect(page: &str, true_text: &str) {
    let shown = read(page);
    if shown != true_text && std::env::var_os("UPDATE_EXPECT").is_some_and(|value| value == "1") {
        return std::fs::write(path_of(page), true_text).expect("the page can be written");
    }
    let first = shown.lines().zip(true_text.lines()).find(|(shown, wanted)| shown != wanted);
    assert!(
        shown == true_text,
        "{page} is out of date: run `UPDATE_EXPECT=1 cargo test --test process reference`. Shown and true: {first:#?}"
    );
}

/// A heading and its table.
fn section(title: &str, columns: &[&str], rows: impl IntoIterator<Item = Vec<String>>) -> String {
    let line = |cells: Vec<String>| format!("| {} |\n", cells.iter().map(|cell| escaped(cell)).collect::<Vec<_>>().join(" | "));
    let rows: String = rows.into_iter().map(line).collect();
    format!("## {title}\n\n| {} |\n|{}\n{rows}\n", columns.join(" | "), "---|".repeat(columns.len()))
}

/// Keeps Markdown from reading signs outside backticks as markup.
fn escaped(cell: &str) -> String {
    let part =
        |(at, part): (usize, &str)| if at % 2 == 0 { part.replace('<', "\\<").replace('*', "\\*") } else { part.to_owned() };
    cell.split('`').enumerate().map(part).collect::<Vec<_>>().join("`").replace('|', "\\|")
}

/// The paths and texts of the Rust files below a folder of the repository, without those of tests, ascending.
fn sources(folder: &str) -> Vec<(String, String)> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(root().join(folder)).expect("the folder exists").flatten() {
        let path = format!("{folder}/{}", entry.file_name().to_string_lossy());
        if entry.path().is_dir() && !path.ends_with("tests") {
            found.extend(sources(&path));
        } else if path.ends_with(".rs") && !path.ends_with("tests.rs") {
            let text = std::fs::read_to_string(entry.path()).expect("code is text");
            found.push((path, text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default().to_owned()));
        }
    }
    found.sort();
    found
}

/// The same for the five crates of the core.
fn core_sources() -> Vec<(String, String)> {
    ["base/src", "replica/src", "controller/src", "coordinator/src", "src"]
        .map(|folder| sources(&format!("core/{folder}")))
        .concat()
}
