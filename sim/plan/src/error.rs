//! The reason why a plan (the text file that describes a test run) can't be read or run.

use std::fmt;

/// A mistake in a plan.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Error {
    /// The number of the line, from 1. It is 0 if the plan has no text, or if no single line is wrong.
    pub line: usize,
    /// One or two sentences: what is wrong, and what to change.
    pub message: String,
}

impl Error {
    /// A mistake that belongs to no single line.
    #[must_use]
    pub fn of_plan(message: String) -> Error {
        Error { line: 0, message }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.line > 0 {
            write!(f, "line {}: ", self.line)?;
        }
        f.write_str(&self.message)
    }
}

impl std::error::Error for Error {}
