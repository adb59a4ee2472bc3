//! Cuts a script into statements, and parses them with the variables that earlier statements defined.

use super::lexer::Lexer;
use super::variables::{Variables, substitute};
use super::{Parser, check_length};
use crate::ast::{Statement, StatementKind};
use crate::limits::SCRIPT_BYTES_MAX;
use crate::{Error, Position};

/// The text of one statement in a script.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Piece<'a> {
    /// The text from the first word to the semicolon.
    pub text: &'a str,
    /// The bytes of the script before it.
    pub offset: usize,
    /// Its place in the script.
    pub position: Position,
    /// Whether it has its semicolon. Only the last piece can lack it.
    pub is_complete: bool,
}

impl Piece<'_> {
    /// Replaces variables and parses. `DEFINE` and `UNDEFINE` change `variables`.
    pub fn parse(&self, variables: &mut Variables) -> Result<Statement, Error> {
        check_length(self.text, self.position)?;
        let (text, places) = substitute(self.text, self.position, variables)?;
        let statement = Parser::read_moved(&text, self.position, &places, Parser::whole_statement)?;
        if let StatementKind::Define { name, .. } | StatementKind::Undefine(name) = &statement.kind {
            variables.retain(|known, _| !known.eq_ignore_ascii_case(name));
        }
        if let StatementKind::Define { name, value } = &statement.kind {
            variables.insert(name.node.clone(), value.clone());
        }
        Ok(statement)
    }
}

/// The statements, without the comments between them.
pub fn split(script: &str) -> Vec<Piece<'_>> {
    let (mut tokens, mut pieces) = (Lexer::new(script, Position::default()), Vec::new());
    while let Some(first) = tokens.find(|token| !token.is(";")) {
        let end = tokens.find(|token| token.is(";")).map(|token| token.offset_end());
        let text = &script[first.offset..end.unwrap_or(script.len())];
        pieces.push(Piece { text, offset: first.offset, position: first.position, is_complete: end.is_some() });
    }
    pieces
}

/// Parses all statements. The last one needs no semicolon.
pub fn parse(script: &str) -> Result<Vec<Statement>, Error> {
    parse_with(script, &mut Variables::new())
}

/// Parses all statements, each as [`Piece::parse`] does.
pub fn parse_with(script: &str, variables: &mut Variables) -> Result<Vec<Statement>, Error> {
    let too_long = |position| {
        Error::at(position, format!("The statements have more than {SCRIPT_BYTES_MAX} bytes together."))
            .with_hint("Send them in several parts.")
    };
    if script.len() > SCRIPT_BYTES_MAX {
        return Err(too_long(Position::default()));
    }
    let mut bytes = 0;
    let statements = split(script).into_iter().map(|piece| {
        let statement = piece.parse(variables)?;
        bytes += statement.text.len();
        if bytes > SCRIPT_BYTES_MAX { Err(too_long(piece.position)) } else { Ok(statement) }
    });
    statements.collect()
}
