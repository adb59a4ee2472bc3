//! Defines the errors that stop this broker, such as a failed disk write. Three other kinds of failure do not use this type.
//! Clients get a [`crate::protocol::ErrorCode`], invalid bytes from the network cause a [`crate::protocol::DecodeError`], and a
//! bug in the broker fails an assertion.

use core::fmt;

/// Why the broker stops. The process prints this sentence.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Fatal {
    /// A disk operation failed. The broker does not retry it: a failed fsync leaves unknown bytes on the disk.
    Disk(String),
    /// Durable data is damaged or missing. One sentence with file, position and fault.
    Corrupt(String),
    /// The data is intact, but this broker must not use it. One sentence with the reason and what to do.
    Unusable(String),
    /// The operator has removed this broker from its cluster.
    Unregistered,
}

impl fmt::Display for Fatal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Fatal::Disk(what) => write!(f, "the disk failed: {what}"),
            Fatal::Corrupt(what) => write!(f, "the log is damaged: {what}"),
            Fatal::Unregistered => write!(f, "the operator has unregistered it; it can join again with an empty data folder"),
            Fatal::Unusable(what) => write!(f, "the data folder can't be used: {what}"),
        }
    }
}

impl std::error::Error for Fatal {}
