//! Holds the book's pages to the code. `UPDATE_EXPECT=1` rewrites the tables of functions.

#![expect(clippy::disallowed_methods, reason = "these tests read and write the book")]

use super::{aggregates, check_all, examples, run};
use crate::functions::{CATEGORIES, Function, FunctionKind};

const PAGES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../book/src");

fn row(function: &Function) -> String {
    let forms = Vec::from_iter(function.forms().map(|form| format!("`{}({form})` → `{}`", function.name, form.returns)));
    let mut all = examples(include_str!("functions.txt")).chain(examples(aggregates::RESULTS));
    let example = all.find(|(call, _)| call.starts_with(&format!("{}(", function.name)));
    assert!(example.is_some() || function.kind() == FunctionKind::Table, "{} needs an example", function.name);
    let example = example.map(|(call, result)| format!(" `{call}` is `{}`.", result.split(" :: ").next().unwrap()));
    format!("| {} | {}{} |\n", forms.join(", "), function.description, example.unwrap_or_default())
}

#[test]
fn the_book_lists_every_function_with_a_tested_example() {
    let path = format!("{PAGES}/sql-functions.md");
    let page = std::fs::read_to_string(&path).unwrap();
    let mut expected = page.split("\n## ").next().unwrap().to_owned();
    for (category, functions) in CATEGORIES {
        expected += &format!("\n## {category}\n\n| function | result |\n|---|---|\n");
        expected.extend(functions.iter().map(row));
    }
    if std::env::var_os("UPDATE_EXPECT").is_some() {
        std::fs::write(path, expected).unwrap();
    } else {
        assert!(page == expected, "sql-functions.md is out of date: run this test with UPDATE_EXPECT=1");
    }
}

#[test]
fn the_examples_of_expressions_hold() {
    let page = std::fs::read_to_string(format!("{PAGES}/sql-expressions.md")).unwrap();
    let parts = Vec::from_iter(page.lines().map(|line| Vec::from_iter(line.split('`'))));
    let claims = parts.iter().flat_map(|line| line.windows(3)).filter(|claim| claim[1] == " is ");
    let claims = Vec::from_iter(claims.map(|claim| format!("{} ⇒ {}", claim[0], claim[2])));
    assert!(claims.len() > 10);
    check_all(&claims.join("\n"), run);
}
