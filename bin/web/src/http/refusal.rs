//! [`Refusal`]: the error response of the broker's HTTP API. Its body is JSON:
//! `{"error":"TOPIC_ALREADY_EXISTS","message":"…"}`.

use super::Body;
use crate::client::Failure;
use hyper::{Response, StatusCode};
use ottla_core::protocol::ErrorCode;
use serde_json::json;

/// The HTTP status of Kafka's errors. Other errors are 503 if a retry may succeed, and else 400.
const STATUSES: &[(u16, &[ErrorCode])] = &[
    (
        403,
        &[
            ErrorCode::TopicAuthorizationFailed,
            ErrorCode::GroupAuthorizationFailed,
            ErrorCode::ClusterAuthorizationFailed,
            ErrorCode::TransactionalIdAuthorizationFailed,
            ErrorCode::DelegationTokenAuthorizationFailed,
        ],
    ),
    (404, &[ErrorCode::UnknownTopicOrPartition, ErrorCode::GroupIdNotFound, ErrorCode::ResourceNotFound]),
    (
        409,
        &[
            ErrorCode::TopicAlreadyExists,
            ErrorCode::NonEmptyGroup,
            ErrorCode::GroupSubscribedToTopic,
            ErrorCode::SecurityDisabled,
        ],
    ),
    (413, &[ErrorCode::MessageTooLarge]),
    (429, &[ErrorCode::ThrottlingQuotaExceeded]),
    (500, &[ErrorCode::UnknownServerError]),
];

/// A refusal.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Refusal {
    /// The HTTP status.
    pub status: u16,
    /// Kafka's name of the error, where Kafka has one.
    pub error: String,
    /// A sentence for people.
    pub message: String,
}

impl Refusal {
    /// A refusal with this status.
    pub fn new(status: u16, error: impl Into<String>, message: impl Into<String>) -> Refusal {
        Refusal { status, error: error.into(), message: message.into() }
    }

    /// The request is wrong: 400.
    pub fn invalid(message: impl Into<String>) -> Refusal {
        Refusal::new(400, "INVALID_REQUEST", message)
    }

    /// The request names something that does not exist: 404.
    pub fn not_found(error: impl Into<String>, message: impl Into<String>) -> Refusal {
        Refusal::new(404, error, message)
    }

    /// The broker has reached a bound, and a retry may succeed: 503.
    pub fn busy(message: impl Into<String>) -> Refusal {
        Refusal::new(503, "BUSY", message)
    }

    pub(super) fn response(&self) -> Response<Body> {
        let status = StatusCode::from_u16(self.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        Body::json(status, &json!({ "error": self.error, "message": self.message }))
    }
}

impl From<Failure> for Refusal {
    fn from(failure: Failure) -> Refusal {
        let (status, code) = match &failure {
            Failure::Told { code, .. } => {
                let known = STATUSES.iter().find(|(_, codes)| codes.contains(code)).map(|(status, _)| *status);
                (known.unwrap_or(if failure.may_pass() { 503 } else { 400 }), *code)
            }
            Failure::Unreachable { .. } | Failure::Stopped => (503, ErrorCode::BrokerNotAvailable),
            Failure::Unspoken { .. } => (502, ErrorCode::UnsupportedVersion),
            Failure::Damaged { .. } => (502, ErrorCode::CorruptMessage),
            Failure::Mistaken(_) | Failure::Nonsense(_) | Failure::OutOfRange { .. } | Failure::Misuse(_) => {
                (502, ErrorCode::UnknownServerError)
            }
        };
        Refusal::new(status, code.name(), failure.to_string())
    }
}
