//! [`Error`]: tells a bad record or statement from a registry that is away.

use ottla_sql_language::{Failure, quote_name};
use std::fmt;

/// Characters of a record's text in a message.
const EXCERPT_CHARACTERS_MAX: usize = 60;

/// The reason why a key or a value was not read or written, in whole sentences.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Error {
    /// The record or the statement is wrong. Another try fails too.
    Invalid(String),
    /// The registry gave no answer. The record may be good, so try it again later.
    Unavailable(String),
}

impl Error {
    /// A wrong record or statement. `reason` gets a full stop if it has none.
    pub(crate) fn invalid(reason: impl fmt::Display) -> Error {
        Error::Invalid(format!("{}.", reason.to_string().trim_end_matches('.')))
    }

    /// Adds the column or field that has the wrong value.
    pub(crate) fn within(self, name: &str) -> Error {
        if let Error::Invalid(reason) = &self { Error::Invalid(format!("{}: {reason}", quote_name(name))) } else { self }
    }
}

/// The start of a user's text, in quotes and without control characters.
pub(crate) fn excerpt(text: &str) -> String {
    match text.char_indices().nth(EXCERPT_CHARACTERS_MAX) {
        Some((end, _)) => format!("{:?}...", &text[..end]),
        None => format!("{text:?}"),
    }
}

impl fmt::Display for Error {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Error::Invalid(text) | Error::Unavailable(text)) = self;
        out.write_str(text)
    }
}

impl std::error::Error for Error {}

impl From<Failure> for Error {
    fn from(failure: Failure) -> Error {
        Error::invalid(failure)
    }
}

impl From<ottla_formats::Invalid> for Error {
    fn from(reason: ottla_formats::Invalid) -> Error {
        Error::invalid(format_args!("SQL can't use the schema: {reason}"))
    }
}
