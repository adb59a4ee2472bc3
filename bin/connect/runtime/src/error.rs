//! [`Error`]: sorts all failures by what a task does next.

use ottla_base::protocol::ErrorCode;
use ottla_client_core::Failure;
use ottla_client_core::restarts::{ABORTING, TOPIC_LIMITS};
use std::fmt;

/// The reason why a task does not go on. Users read the texts, so they name the remedy and hold no password.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Error {
    /// It may pass. The task drops all that it has in memory, and begins again at its stored position, for ever.
    Outage(String),
    /// A person must act. The task is `FAILED`.
    Fatal(String),
    /// Another task of this connector has started.
    Fenced,
    /// The host wants the task to end.
    Stopped,
}

/// The result of all that a task does.
pub type Result<T, E = Error> = std::result::Result<T, E>;

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Error::Outage(why) | Error::Fatal(why) => why,
            Error::Fenced => "another worker has taken the connector over",
            Error::Stopped => "the task was stopped",
        })
    }
}

impl std::error::Error for Error {}

impl From<Failure> for Error {
    fn from(failure: Failure) -> Error {
        if matches!(failure, Failure::Stopped) {
            Error::Stopped
        } else if failure.is(ErrorCode::ProducerFenced) {
            Error::Fenced
        } else if failure.may_pass() || ABORTING.iter().any(|code| failure.is(*code)) {
            Error::Outage(failure.to_string())
        } else if let Some((_, setting)) = TOPIC_LIMITS.iter().find(|(code, _)| failure.is(*code)) {
            Error::Fatal(format!("{failure}; raise the topic's {setting}, and restart the connector"))
        } else {
            Error::Fatal(failure.to_string())
        }
    }
}
