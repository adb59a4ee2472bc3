//! [`Filter`]: an expression in the Common Expression Language (CEL) that says whether a record matches.
//!
//! | file | purpose |
//! |---|---|
//! | `lexer` | splits the text of a filter into tokens |
//! | `parser`, `tree` | turn the tokens into a syntax tree of bounded depth |
//! | `value` | defines the values that a filter computes, and limits its work on one record |
//! | `operators`, `functions` | implement the operators and functions that a filter can use |
//! | `evaluation` | evaluates the syntax tree for one record |
//!
//! Limits keep a user's record filter from overloading the broker. A filter has at most [`TEXT_BYTES_MAX`] bytes and nests at
//! most [`LEVELS_MAX`] levels deep. Its evaluation for one record may take [`STEPS_MAX`] steps, and fails before an operation
//! or allocation would exceed that limit.
//!
//! A record filter can't read topics or the clock. Its language follows the CEL definition in google/cel-spec, and
//! `bin/book/src/search.md` lists where Ottla differs. `core/decisions/2026-12-26-filters-have-a-budget.md` says why Ottla
//! implements CEL itself instead of using a library.

mod evaluation;
mod functions;
mod lexer;
mod operators;
mod parser;
#[cfg(test)]
mod tests;
mod tree;
mod value;

use ottla_core::record::Headers;

/// Bytes of an expression.
pub const TEXT_BYTES_MAX: usize = 4096;
/// Levels of brackets, signs and conditions inside each other.
pub const LEVELS_MAX: usize = 16;
/// Steps for one record. A step is one operation, 64 bytes that are read, or 4 bytes that are allocated.
pub const STEPS_MAX: usize = 1_000_000;

/// A checked expression.
#[derive(Debug)]
pub struct Filter {
    text: String,
    tree: tree::Expression,
}

/// The record that a filter looks at.
#[derive(Clone, Debug)]
pub struct Subject<'a> {
    /// The key; `None` for null.
    pub key: Option<&'a [u8]>,
    /// The value; `None` for a tombstone.
    pub value: Option<&'a [u8]>,
    /// The headers.
    pub headers: Headers<'a>,
    /// The partition.
    pub partition: i32,
    /// The offset.
    pub offset: i64,
    /// Milliseconds since 1970.
    pub timestamp: i64,
}

/// Why an expression has no value for a record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fault {
    /// It needs more than [`STEPS_MAX`] steps. No operator absorbs this.
    Budget,
    /// An operation failed, for example on a missing field.
    Failed {
        /// The byte of the text at which the operation stands, once it is known.
        at: Option<usize>,
        /// The reason.
        why: &'static str,
    },
}

/// A mistake in the text: its byte, and a sentence.
type Mistake = (usize, String);

impl Filter {
    /// Reads an expression. The error names the character at which it is wrong.
    pub fn parse(text: &str) -> Result<Filter, String> {
        if text.len() > TEXT_BYTES_MAX {
            return Err(format!("the filter has {} bytes; the limit is {TEXT_BYTES_MAX}", text.len()));
        }
        let tree = lexer::tokens(text).and_then(parser::parse).map_err(|(at, why)| place(text, at, &why))?;
        Ok(Filter { text: text.to_owned(), tree })
    }

    /// Whether the record matches, and the steps that this took.
    pub fn judge(&self, subject: &Subject<'_>) -> (Result<bool, Fault>, usize) {
        evaluation::judge(&self.tree, subject)
    }

    /// A fault as a sentence.
    pub fn explain(&self, fault: Fault) -> String {
        match fault {
            Fault::Budget => format!("the filter needs more than {STEPS_MAX} steps for one record"),
            Fault::Failed { at, why } => place(&self.text, at.unwrap_or(0), why),
        }
    }
}

fn place(text: &str, at: usize, why: &str) -> String {
    format!("the filter fails at character {}: {why}", 1 + text.char_indices().take_while(|(start, _)| *start < at).count())
}
