//! The error with which a command ends.

use ottla_client::{Failure, printable};
use ottla_store::StoreError;
use ottla_tools::cli::Failed;
use std::fmt;

pub(crate) type Result<T> = std::result::Result<T, Error>;

#[derive(Clone, Debug)]
pub(crate) enum Error {
    /// A request has failed.
    Cluster(Failure),
    /// A sentence about anything else.
    Other(String),
}

impl Error {
    pub(crate) fn is(&self, code: ottla_core::protocol::ErrorCode) -> bool {
        matches!(self, Error::Cluster(failure) if failure.is(code))
    }

    pub(crate) fn may_pass(&self) -> bool {
        matches!(self, Error::Cluster(failure) if failure.may_pass())
    }
}

/// Names the first few of many things.
pub(crate) fn some_of(things: impl IntoIterator<Item = impl fmt::Display>) -> String {
    let mut things = things.into_iter();
    let named = things.by_ref().take(5).map(|thing| thing.to_string()).collect::<Vec<_>>().join(", ");
    match things.count() {
        0 => named,
        more => format!("{named} and {more} more"),
    }
}

impl fmt::Display for Error {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Error::Cluster(failure) => failure.fmt(out),
            Error::Other(sentence) => out.write_str(&printable(sentence)),
        }
    }
}

impl From<Failure> for Error {
    fn from(failure: Failure) -> Error {
        Error::Cluster(failure)
    }
}

impl From<String> for Error {
    fn from(sentence: String) -> Error {
        Error::Other(sentence)
    }
}

impl From<&str> for Error {
    fn from(sentence: &str) -> Error {
        Error::Other(sentence.to_owned())
    }
}

impl From<StoreError> for Error {
    fn from(error: StoreError) -> Error {
        Error::Other(error.to_string())
    }
}

impl From<Failed> for Error {
    fn from(Failed(sentence): Failed) -> Error {
        Error::Other(sentence)
    }
}
