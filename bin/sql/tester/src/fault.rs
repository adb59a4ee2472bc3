//! [`Fault`]: the reason why a test stopped.

use ottla_sql_language::Error;
use std::fmt;

/// The reason why a test stopped. A test can expect some kinds.
#[derive(Debug)]
pub enum Fault {
    /// A statement is wrong.
    Refused(Error),
    /// A record stopped a query.
    Stopped(String),
    /// A result is not the expected one.
    Mismatch(String),
    /// The test itself is wrong, or needs something that Ottla lacks. No test can expect this.
    Unusable(String),
}

impl From<Error> for Fault {
    fn from(error: Error) -> Fault {
        if error.is_unsupported { Fault::Unusable(error.to_string()) } else { Fault::Refused(error) }
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Fault::Refused(error) => error.fmt(out),
            Fault::Stopped(reason) | Fault::Mismatch(reason) | Fault::Unusable(reason) => out.write_str(reason),
        }
    }
}
