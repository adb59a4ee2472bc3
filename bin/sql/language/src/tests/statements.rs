//! Tests the parser, the printer and the splitter of scripts.

use super::{check_all, examples};
use crate::{parse, parse_statement, split};

/// Also checks that the printed and the stored text give the same statement, and that an error has a place and a hint.
pub(super) fn printed(script: &str) -> String {
    match parse(script) {
        Ok(statements) => {
            for statement in &statements {
                assert_eq!(parse_statement(&statement.to_string()).as_ref(), Ok(statement));
                assert_eq!(parse_statement(&statement.text).as_ref(), Ok(statement));
            }
            Vec::from_iter(statements.iter().map(ToString::to_string)).join(" ")
        }
        Err(error) => {
            assert!(error.render(script).contains('^') && error.hint.is_some(), "{error}");
            format!("refused: {error}")
        }
    }
}

#[test]
fn statements_parse_or_get_a_hint() {
    check_all(include_str!("statements.txt"), printed);
}

#[test]
fn damaged_statements_parse_or_get_a_hint() {
    for (script, _) in examples(include_str!("statements.txt")) {
        for (cut, letter) in script.char_indices() {
            printed(&script[..cut]);
            printed(&[&script[..cut], ["", "(", "é", "'", " "][cut % 5], &script[cut + letter.len_utf8()..]].concat());
        }
    }
}

#[test]
fn a_semicolon_in_quotes_or_comments_ends_nothing() {
    let pieces = split("-- a;\nPRINT ';' /* ; */;\n DESCRIBE `;");
    let found = Vec::from_iter(pieces.iter().map(|piece| (piece.text, piece.position.line, piece.is_complete)));
    assert_eq!(found, [("PRINT ';' /* ; */;", 2, true), ("DESCRIBE `;", 3, false)]);
    let is_complete = |script| split(script).iter().all(|piece| piece.is_complete);
    assert_eq!(["", "a; -- b", "a -- ;", "a; /* ;", "a ';"].map(is_complete), [true, true, false, false, false]);
}

#[test]
fn an_error_shows_its_line_however_the_file_was_saved() {
    for (start, line_end) in [("", "\n"), ("\u{feff}", "\r\n"), ("", "\r")] {
        let script = format!("{start}SHOW\u{a0}TYPES; -- one{line_end}\tSHOW tabels; -- \x1b[2J{line_end}");
        let expected = "line 2:7: tabels can't stand here.\n   SHOW tabels; --  [2J\n        ^\nDid you mean TABLES?";
        assert_eq!(parse(&script).unwrap_err().render(&script), expected);
    }
    assert!(printed("S\0H\0O\0W\0").contains("UTF-8"));
}
