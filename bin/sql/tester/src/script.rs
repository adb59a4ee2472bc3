//! [`Script`]: a test in SQL, which begins at a line `--@test: NAME`. Source: the files of ksqlDB's `run-ksql-test`.
//!
//! The queries finish their work after each statement.

use crate::assertion;
use crate::fault::Fault;
use crate::running::Options;
use crate::sandbox::Sandbox;
use ottla_sql_language::ast::StatementKind;
use ottla_sql_language::{Piece, Variables, split};
use ottla_system::text_file;

/// One test of a file.
#[derive(Default)]
pub struct Script<'a> {
    pub name: &'a str,
    /// The name of a Java class. Ottla has no such classes, so it only tells an assertion from other errors.
    expected_error: Option<&'a str>,
    expected_message: Option<&'a str>,
    pieces: Vec<Piece<'a>>,
}

/// The tests of a file. Directives are the comments between statements.
pub fn scripts(text: &str) -> Result<Vec<Script<'_>>, String> {
    let (mut scripts, mut end) = (Vec::new(), 0);
    let at = |place: usize, reason: &str| format!("line {}: {reason}", text_file::line_at(text, place));
    for piece in split(text).into_iter().map(Some).chain([None]) {
        let gap = &text[end..piece.as_ref().map_or(text.len(), |piece| piece.offset)];
        for (offset, directive) in directives(gap) {
            apply(directive, &mut scripts).map_err(|reason| at(end + offset, &reason))?;
        }
        let Some(piece) = piece else { break };
        end = piece.offset + piece.text.len();
        // A missing semicolon would hide the next test in this one, which may expect an error.
        if text_file::lines(piece.text).any(|line| line.trim_start().starts_with("--@test")) {
            return Err(at(piece.offset, "The statement does not end before the next test. Add a semicolon."));
        }
        scripts.last_mut().ok_or_else(|| at(piece.offset, NO_TEST))?.pieces.push(piece);
    }
    Ok(scripts)
}

const NO_TEST: &str = "No test has begun. Put a line `--@test: NAME` before this one.";

/// The place and the text of each directive in white space and comments.
fn directives(gap: &str) -> Vec<(usize, &str)> {
    let (mut found, mut rest) = (Vec::new(), gap);
    while let Some(start) = rest.find(['-', '/']) {
        let comment = &rest[start..];
        let split =
            if let Some(block) = comment.strip_prefix("/*") { block.split_once("*/") } else { comment.split_once(['\r', '\n']) };
        let (content, after) = split.unwrap_or((comment, ""));
        let directive = content.strip_prefix("--").and_then(|words| words.trim_start().strip_prefix('@'));
        // After a space, only a known word is a directive: `-- @alice` is a comment.
        let is_meant = |words: &&str| comment.starts_with("--@") || words.starts_with("test:") || words.starts_with("expected.");
        found.extend(directive.filter(is_meant).map(|words| (gap.len() - comment.len(), words)));
        rest = after;
    }
    found
}

fn apply<'a>(directive: &'a str, scripts: &mut Vec<Script<'a>>) -> Result<(), String> {
    let (word, value) = directive.split_once(':').unwrap_or((directive, ""));
    match word.trim().to_lowercase().as_str() {
        "test" => scripts.push(Script { name: value.trim(), ..Script::default() }),
        "expected.error" => scripts.last_mut().ok_or(NO_TEST)?.expected_error = Some(value.trim()),
        "expected.message" => scripts.last_mut().ok_or(NO_TEST)?.expected_message = Some(value.trim()),
        _ => {
            return Err(format!("The directive --@{word} is unknown. Use --@test:, --@expected.error: or --@expected.message:."));
        }
    }
    Ok(())
}

impl Script<'_> {
    /// Runs the test, and says why it does not pass.
    pub fn judge(&self, options: Options) -> Result<(), String> {
        if self.pieces.is_empty() {
            return Err("The test has no statements.".to_owned());
        }
        let expects_error = self.expected_error.or(self.expected_message).is_some();
        let (mut sandbox, mut variables) = (Sandbox::new(options), Variables::new());
        for piece in &self.pieces {
            let Err(fault) = step(piece, &mut sandbox, &mut variables, options) else { continue };
            let is_expected_kind = match fault {
                Fault::Refused(_) | Fault::Stopped(_) => expects_error,
                Fault::Mismatch(_) => {
                    self.expected_message.is_some() || self.expected_error.is_some_and(|of| of.contains("Assertion"))
                }
                Fault::Unusable(_) => false,
            };
            let mut reason = fault.to_string();
            if !reason.starts_with("line ") {
                reason = format!("line {}: {reason}", piece.position.line);
            }
            return match self.expected_message.filter(|message| !reason.contains(message)) {
                _ if !is_expected_kind => Err(reason),
                Some(message) => Err(format!("The error has another message.\nexpected: {message}\nactual:   {reason}")),
                None => Ok(()),
            };
        }
        if expects_error { Err("The test expects an error, but all its statements succeeded.".to_owned()) } else { Ok(()) }
    }
}

fn step(piece: &Piece<'_>, sandbox: &mut Sandbox, variables: &mut Variables, options: Options) -> Result<(), Fault> {
    let statement = piece.parse(variables)?;
    if let StatementKind::Assert(assertion) = &statement.kind {
        return assertion::check(sandbox, assertion, options.now_ms);
    }
    sandbox.execute(&statement)?;
    while sandbox.run_queries()? {}
    Ok(())
}
