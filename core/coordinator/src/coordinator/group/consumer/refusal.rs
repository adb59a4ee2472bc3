//! [`Refusal`] is the error with which the coordinator rejects a group member's request.

use crate::protocol::ErrorCode;

/// An error for a client.
#[derive(Clone, PartialEq, Debug)]
pub struct Refusal {
    /// Kafka's error.
    pub error: ErrorCode,
    /// A sentence for the user. `None`: the error is not about this request, but about the coordinator.
    pub message: Option<String>,
}

impl Refusal {
    /// An error of a request.
    pub fn new(error: ErrorCode, message: impl Into<String>) -> Refusal {
        Refusal { error, message: Some(message.into()) }
    }
}

/// The log takes no records now.
impl From<ErrorCode> for Refusal {
    fn from(error: ErrorCode) -> Refusal {
        Refusal { error, message: None }
    }
}
