//! [`Notice`]: an event that does not fail a call, but that a user may want to know.

use crate::{Failure, TopicPartition};
use std::fmt;
use std::time::Duration;

/// The kinds of notices. `Display` gives one line.
#[derive(Clone, Debug)]
pub enum Notice {
    /// A request has failed for two seconds, and the client keeps trying.
    Retrying {
        /// The last failure.
        failure: Failure,
        /// How long the client tries in all.
        patience: Duration,
    },
    /// A quota delays this client by so many milliseconds.
    Throttled(i32),
    /// A reader's offset was out of range.
    OffsetReset {
        /// The partition.
        at: TopicPartition,
        /// The missing offset.
        from: i64,
        /// The offset at which the reader continues.
        to: i64,
    },
    /// The schema registry at this URL is slow to answer.
    SlowRegistry(String),
}

impl fmt::Display for Notice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Notice::Retrying { failure, patience } => write!(f, "{failure}; retrying for up to {} s", patience.as_secs()),
            Notice::Throttled(ms) => {
                write!(f, "A quota slows this client down: the broker pauses it for {ms} ms. See `ottla quota list`.")
            }
            Notice::OffsetReset { at, from, to } => write!(f, "{at}: there is no offset {from}; continuing at {to}"),
            Notice::SlowRegistry(url) => write!(f, "Waiting for the schema registry at {url}"),
        }
    }
}
