//! Tests that the manual's page about plans (the text files that describe test runs) has the tables of this crate.
//! `cargo fix-all` rewrites the page's tables.

use ottla_plan::{Argument, FaultKind, Field, Setting, Statement};

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../bin/book/src/plans.md");

/// The word that stands for a value, in the line and in its sentence.
fn word(Argument { key, field, .. }: &Argument<'_>) -> String {
    if ["for", "broker", "brokers"].contains(key) || matches!(field, Field::Choice(_)) {
        field.placeholder()
    } else {
        key.to_uppercase()
    }
}

fn faults() -> String {
    let row = |mut kind: FaultKind| {
        let (mut line, mut sentence) = (kind.row().name.to_string(), kind.row().sentence.to_string());
        for argument in kind.arguments() {
            let (key, word) = (argument.key, word(&argument));
            line += &argument.default.map_or(format!(" {key}={word}"), |default| format!(" [{key}={default}]"));
            sentence = sentence.replace(&format!("{{{key}}}"), &word);
        }
        format!("| `{line}` | {sentence} |\n")
    };
    format!("| fault | effect |\n|---|---|\n{}", FaultKind::blanks().into_iter().map(row).collect::<String>())
}

fn settings() -> String {
    let row = |setting: &Setting| {
        let row = setting.row();
        let [default, low, high] = [row.default, row.low, row.high].map(|value| setting.write(value));
        let fault = if row.is_fault { "yes" } else { "" };
        format!("| `set {} {default}` | {low} to {high} | {fault} | {} |\n", row.name, row.sentence)
    };
    let rows: String = Setting::ALL.iter().map(row).collect();
    format!("| setting with its default | range | fault | meaning |\n|---|---|---|---|\n{rows}")
}

#[test]
fn the_book_has_every_fault_and_setting() {
    let text = std::fs::read_to_string(PAGE).unwrap();
    let mut page = text.clone();
    for (marker, table) in [("faults", faults()), ("settings", settings())] {
        let (before, rest) = page.split_once(&format!("<!-- {marker} -->\n")).unwrap();
        let after = &rest[rest.find(&format!("<!-- /{marker} -->")).unwrap()..];
        page = format!("{before}<!-- {marker} -->\n{table}{after}");
    }
    if std::env::var_os("UPDATE_EXPECT").is_some_and(|value| value == "1") {
        std::fs::write(PAGE, page).unwrap();
    } else {
        assert!(page == text, "bin/book/src/plans.md has old tables; `cargo fix-all` rewrites them");
    }
}
