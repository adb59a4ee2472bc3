//! The ways in which a running query fails.

use std::fmt;

/// The store behind the state has failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StateError(pub String);

/// The reason why a query could not take a record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Failure {
    /// The record can't be decoded, or has no valid timestamp. Nothing has changed, and the query can take the next record.
    BadRecord(String),
    /// The schema registry does not answer. Nothing has changed: pass the same record again later.
    Unavailable(String),
    /// The query can't write a result or read its state. Abort the transaction, and drop the query.
    Fatal(String),
    /// The store has failed. Abort the transaction, and drop the query.
    State(StateError),
}

impl Failure {
    pub(crate) fn damaged_state() -> Self {
        Self::Fatal("The state of the query has an entry that this query did not write.".into())
    }

    /// Converts the error of a format. `invalid` makes the failure for an error that no retry can cure.
    pub(crate) fn of_format(error: ottla_sql_formats::Error, invalid: impl FnOnce(String) -> Self) -> Self {
        match error {
            ottla_sql_formats::Error::Invalid(message) => invalid(message),
            ottla_sql_formats::Error::Unavailable(message) => Self::Unavailable(message),
        }
    }
}

impl From<StateError> for Failure {
    fn from(error: StateError) -> Self {
        Self::State(error)
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self::BadRecord(text) | Self::Unavailable(text) | Self::Fatal(text) | Self::State(StateError(text))) = self;
        f.write_str(text)
    }
}

impl fmt::Display for StateError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for Failure {}
impl std::error::Error for StateError {}
