//! [`Interruption`]: sorts the failures of brokers, engine and store by what a runner does next.

use ottla_base::protocol::ErrorCode;
use ottla_client_core::Failure;
use ottla_client_core::restarts::{ABORTING, TOPIC_LIMITS};
use ottla_sql_engine::{Failure as EngineFailure, StateError};

/// The reason why a query does not go on.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Interruption {
    /// The runner begins again at its last commit.
    Retriable(String),
    /// A person must act, or the host must give it another store.
    Fatal(String),
    Fenced,
    Stopped,
}

impl Interruption {
    /// The reason, if a limit of a topic has refused a record.
    pub(crate) fn refusal(&self) -> Option<&str> {
        let Interruption::Fatal(why) = self else { return None };
        TOPIC_LIMITS.iter().any(|(_, setting)| why.contains(setting)).then_some(why)
    }
}

impl From<Failure> for Interruption {
    fn from(failure: Failure) -> Interruption {
        if failure.is(ErrorCode::ProducerFenced) {
            Interruption::Fenced
        } else if failure.may_pass() || ABORTING.iter().any(|code| failure.is(*code)) {
            Interruption::Retriable(failure.to_string())
        } else if let Some((_, setting)) = TOPIC_LIMITS.iter().find(|(code, _)| failure.is(*code)) {
            Interruption::Fatal(format!("{failure}; raise the topic's {setting}, or filter the row out with CREATE OR REPLACE"))
        } else {
            Interruption::Fatal(failure.to_string())
        }
    }
}

impl From<StateError> for Interruption {
    fn from(error: StateError) -> Interruption {
        Interruption::Fatal(error.0)
    }
}

impl From<EngineFailure> for Interruption {
    fn from(failure: EngineFailure) -> Interruption {
        match failure {
            EngineFailure::Unavailable(why) => Interruption::Retriable(why),
            EngineFailure::BadRecord(why) | EngineFailure::Fatal(why) => Interruption::Fatal(why),
            EngineFailure::State(error) => error.into(),
        }
    }
}
