//! [`Script`]: statements as the user has typed or saved them. It shows each error at its place in that text.

use crate::directive::Directive;
use crate::failure::Failure;
use ottla_sql_language::ast::StatementKind;
use ottla_sql_language::limits::SCRIPT_BYTES_MAX;
use ottla_sql_language::{Error, Piece, Position, Variables, hide_secrets, split};
use ottla_system::text_file;
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

/// A text with any number of statements.
pub struct Script {
    text: String,
    /// The path, if the text comes from a file.
    file: Option<String>,
}

/// A part of a script.
pub enum Step<'a> {
    Statement(Piece<'a>),
    Directive(Directive),
}

impl Script {
    /// The text of `-e` or of the prompt.
    pub fn typed(text: &str) -> Script {
        Script { text: text_file::with_line_feeds(text), file: None }
    }

    /// Reads a file.
    pub fn from_file(path: &Path) -> Result<Script, Failure> {
        let name = path.display().to_string();
        let Script { text, .. } = Script::read(File::open(path), &name)?;
        if text.trim().is_empty() {
            return Err(Failure::Statement(format!("{name} is empty.")));
        }
        Ok(Script { text, file: Some(name) })
    }

    /// Reads standard input to its end.
    pub fn from_standard_input() -> Result<Script, Failure> {
        Script::read(Ok(io::stdin()), "Standard input")
    }

    fn read(input: io::Result<impl Read>, name: &str) -> Result<Script, Failure> {
        let text =
            input.map_err(|error| error.to_string()).and_then(|input| text_file::read_from(input, SCRIPT_BYTES_MAX as u64));
        text.map(|text| Script::typed(&text)).map_err(|reason| Failure::Statement(format!("{name} can't be read: {reason}.")))
    }

    /// The statements and the directives. Scripts for ksqlDB's CLI often end with `exit`.
    pub fn steps(&self) -> Result<Vec<Step<'_>>, Failure> {
        let (mut steps, mut pieces) = (Vec::new(), split(&self.text));
        pieces.reverse();
        while let Some(piece) = pieces.pop() {
            let (line, rest) = piece.text.split_once('\n').unwrap_or((piece.text, ""));
            if is_exit(line) {
                break;
            }
            let Some(directive) = Directive::parse(line) else {
                steps.push(Step::Statement(piece));
                continue;
            };
            let refusal = |hint| self.failure(&Error::at(piece.position, "The command is not valid.").with_hint(hint));
            steps.push(Step::Directive(directive.map_err(refusal)?));
            // Without a semicolon, the piece also has the next statement.
            for mut next in split(rest).into_iter().rev() {
                next.position.line += piece.position.line;
                pieces.push(next);
            }
        }
        Ok(steps)
    }

    /// Whether the last statement needs further lines.
    pub fn is_open(&self) -> bool {
        self.steps().is_ok_and(|steps| matches!(steps.last(), Some(Step::Statement(piece)) if !piece.is_complete))
    }

    /// Finds the first syntax error, so that a script with a typing mistake changes nothing.
    pub fn check(&self, mut variables: Variables) -> Result<(), Failure> {
        let mut knows_variables = true;
        for step in self.steps()? {
            let Step::Statement(piece) = step else {
                knows_variables &= !matches!(step, Step::Directive(Directive::RunScript(_)));
                continue;
            };
            if knows_variables || !piece.text.contains("${") {
                let statement = piece.parse(&mut variables).map_err(|error| self.failure(&error))?;
                knows_variables &= !matches!(statement.kind, StatementKind::RunScript(_));
            }
            // A file that was cut off can end in a valid statement with another meaning.
            if !piece.is_complete && self.file.is_some() {
                let error = Error::at(piece.position, "The file ends inside this statement.");
                return Err(self.failure(&error.with_hint("End the statement with a semicolon.")));
            }
        }
        Ok(())
    }

    /// The error with its line and a caret.
    pub fn failure(&self, error: &Error) -> Failure {
        let file = self.file.as_ref().map(|file| format!("{file}, ")).unwrap_or_default();
        Failure::Statement(file + &error.render(&hide_secrets(&self.text)))
    }

    /// Adds the place in the script to the server's refusal of the statement at `start`.
    pub fn locate(&self, start: Position, failure: Failure) -> Failure {
        if let Failure::Server(refusal) = &failure
            && refusal.status.is_some_and(|status| status != 401)
        {
            return self.failure(&server_error(start, &refusal.message));
        }
        failure
    }
}

/// Whether the text is the command that ends the shell.
pub fn is_exit(text: &str) -> bool {
    ["exit", "quit"].iter().any(|word| text.trim().trim_end_matches(';').trim_end().eq_ignore_ascii_case(word))
}

/// The server sees one statement, and counts lines and columns from its start.
fn server_error(start: Position, message: &str) -> Error {
    let (down, right, message) = split_position(message).unwrap_or((0, 0, message));
    let column = right.saturating_add(if down == 0 { start.column } else { 1 });
    let position = Position { line: start.line.saturating_add(down), column };
    match message.split_once("\nHint: ") {
        Some((message, hint)) => Error::at(position, message).with_hint(hint),
        None => Error::at(position, message),
    }
}

/// The line and the column of `line 1:8: text`, both from 0, and the text.
fn split_position(message: &str) -> Option<(u32, u32, &str)> {
    let (position, text) = message.strip_prefix("line ")?.split_once(": ")?;
    let (line, column) = position.split_once(':')?;
    let from_zero = |number: &str| number.parse::<u32>().ok()?.checked_sub(1);
    Some((from_zero(line)?, from_zero(column)?, text))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn steps(text: &str) -> Vec<String> {
        let shown = |step| match step {
            Step::Statement(Piece { position, text, .. }) => format!("{}:{} {text}", position.line, position.column),
            Step::Directive(directive) => format!("{directive:?}"),
        };
        Script::typed(text).steps().unwrap().into_iter().map(shown).collect()
    }

    #[test]
    fn a_directive_ends_with_its_line_or_its_semicolon() {
        let text = "set cli column-width 9\r\nSPOOL 'My Log'; RUN SCRIPT /a/B.sql\n-- c\n  SELECT\nspool off\nFROM s;\nexit\nSHOW TYPES;";
        let expected =
            ["ColumnWidth(Some(9))", r#"Spool(Some("My Log"))"#, r#"RunScript("/a/B.sql")"#, "4:3 SELECT\nspool off\nFROM s;"];
        assert_eq!(steps(text), expected);
        assert_eq!(steps("SET CLI WRAP OFF\nRUN SCRIPT '${a}';"), ["Wrap(false)", "2:1 RUN SCRIPT '${a}';"]);
        for wrong in ["SET CLI COLUMN-WIDTH 10001", "SET CLI WRAP", "SPOOL", "SPOOL ‘a’", "OUTPUT CSV"] {
            assert!(Script::typed(wrong).steps().is_err(), "{wrong}");
        }
    }

    #[test]
    fn the_servers_position_moves_to_the_statements_place() {
        let error = |message| server_error(Position { line: 7, column: 10 }, message);
        let at = |line, column| Error::at(Position { line, column }, "No.");
        assert_eq!(error("line 1:8: No.\nHint: Yes."), at(7, 17).with_hint("Yes."));
        assert_eq!(error("line 3:8: No."), at(9, 8));
        assert_eq!(error("No."), at(7, 10));
    }
}
