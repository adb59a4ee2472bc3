//! The tests of the language. The text files beside this one have an input and its result on each line.

mod aggregates;
mod book;
mod expressions;
mod limits;
mod statements;

use crate::{Column, Columns, Context, Expr, Value, bind, parse_expression};

/// The row of all expressions.
const ROW: [(&str, &str); 8] = [
    ("QTY", "7"),
    ("PRICE", "19.90"),
    ("CITY", "'Köln'"),
    ("NO_INT", "CAST(NULL AS INT)"),
    ("NO_TEXT", "CAST(NULL AS STRING)"),
    ("TAGS", "ARRAY['new', NULL, 'eco']"),
    ("BOX", "STRUCT(WIDTH := 3, `label` := 'up')"),
    ("ROWTIME", "4102444800000"),
];

fn context() -> Context {
    Context::new(1_900_000_000_000, 1)
}

fn constant(text: &str) -> (Expr, Value) {
    let bound = bind(&parse_expression(text).unwrap(), &mut Columns(&[])).unwrap();
    let value = bound.evaluate(&[], &mut context()).unwrap();
    (bound, value)
}

/// `value :: TYPE`, `refused: reason` or `fails: reason`.
fn run(text: &str) -> String {
    let typed = ROW.map(|(name, value)| (name, constant(value)));
    let (columns, row): (Vec<_>, Vec<_>) =
        typed.into_iter().map(|(name, (bound, value))| (Column::new(name, bound.sql_type), value)).unzip();
    let bound = parse_expression(text).and_then(|written| {
        assert_eq!(parse_expression(&written.to_string()).as_ref(), Ok(&written), "{text} prints as {written}");
        bind(&written, &mut Columns(&columns))
    });
    match bound.map(|bound| (bound.evaluate(&row, &mut context()), bound.sql_type)) {
        Ok((Ok(value), sql_type)) => format!("{} :: {sql_type}", value.to_text(&sql_type)),
        Ok((Err(failure), _)) => format!("fails: {failure}"),
        Err(error) => {
            assert!(error.position.is_some() && error.hint.is_some(), "{text}: {error} lacks a place or a hint");
            format!("refused: {error}")
        }
    }
}

/// An expected result may leave out the type, and may quote only a part of a reason.
fn agrees(found: &str, expected: &str) -> bool {
    match expected.split_once(':').filter(|(word, _)| matches!(*word, "refused" | "fails")) {
        Some((word, part)) => found.starts_with(word) && found.contains(part.trim()),
        None => found == expected || found.starts_with(&format!("{expected} :: ")),
    }
}

fn examples(file: &str) -> impl Iterator<Item = (&str, &str)> {
    let lines = file.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    lines.map(|line| line.split_once(" ⇒").map(|(input, expected)| (input, expected.trim())).expect(line))
}

#[track_caller]
fn check_all(file: &str, run: impl Fn(&str) -> String) {
    let results = examples(file).map(|(input, expected)| (input, run(input), expected));
    let wrong = results.filter(|(_, found, expected)| !agrees(found, expected));
    let wrong: String =
        wrong.map(|(input, found, expected)| format!("\n{input:.200} ⇒ {found:.300}\n  expected {expected}")).collect();
    assert!(wrong.is_empty(), "{wrong}");
}
