//! [`Exception`]: an error with the same exception class and message as in Kafka's Java client. Scripts search the output of
//! tools for both.

use crate::cli::Failed;
use crate::client::{Failure, printable};
use ottla_core::protocol::ErrorCode;
use std::fmt;

/// Names and exception classes of all error codes, as printed by Kafka's client.
const ERRORS: &str = include_str!("../../../../core/protocol/layouts/errors.tsv");
/// Errors that brokers send without a message, with the sentence that the client adds.
const SENTENCES: &[(ErrorCode, &str)] = &[
    (ErrorCode::OffsetOutOfRange, "The requested offset is not within the range of offsets maintained by the server."),
    (ErrorCode::UnknownTopicOrPartition, "This server does not host this topic-partition."),
    (ErrorCode::NonEmptyGroup, "The group is not empty."),
    (ErrorCode::GroupIdNotFound, "The group id does not exist."),
    (
        ErrorCode::GroupSubscribedToTopic,
        "Deleting offsets of a topic is forbidden while the consumer group is actively subscribed to it.",
    ),
    (ErrorCode::PolicyViolation, "Request parameters do not satisfy the configured policy."),
    (ErrorCode::ClusterAuthorizationFailed, "Cluster authorization failed."),
    (ErrorCode::DelegationTokenAuthDisabled, "Delegation Token feature is not enabled."),
    (ErrorCode::DelegationTokenNotFound, "Delegation Token is not found on server."),
    (ErrorCode::DelegationTokenOwnerMismatch, "Specified Principal is not valid Owner/Renewer."),
    (
        ErrorCode::DelegationTokenRequestNotAllowed,
        "Delegation Token requests are not allowed on PLAINTEXT/1-way SSL channels and on delegation token authenticated channels.",
    ),
    (ErrorCode::DelegationTokenAuthorizationFailed, "Delegation Token authorization failed."),
    (ErrorCode::DelegationTokenExpired, "Delegation Token is expired."),
];

/// An error as Kafka's tools print it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Exception {
    class: String,
    /// The message without the class.
    pub sentence: String,
}

impl Exception {
    /// An error of a broker.
    pub fn of_broker(code: ErrorCode, message: Option<&str>) -> Exception {
        let class = ERRORS.lines().map(|line| line.split('\t')).find_map(|mut fields| {
            let is_this = fields.nth(1) == Some(code.name());
            is_this.then(|| fields.nth(1)).flatten()
        });
        let known = SENTENCES.iter().find(|(known, _)| *known == code).map(|(_, sentence)| *sentence);
        Exception {
            class: format!("org.apache.kafka.common.errors.{}", class.expect("the codes are made from the same table")),
            sentence: printable(message.or(known).unwrap_or(code.name())),
        }
    }

    /// The tool itself refuses what the user asks for.
    pub fn illegal_argument(sentence: impl Into<String>) -> Exception {
        Exception { class: "java.lang.IllegalArgumentException".to_owned(), sentence: sentence.into() }
    }

    /// The tool refuses to harm an internal topic or group. Kafka's tools have no flag to force it, so `command` of `ottla` does.
    pub(super) fn internal(why: &str, command: &str) -> Exception {
        Exception::illegal_argument(printable(&format!("{why}. To do it anyway, use `ottla {command}` with --force.")))
    }

    /// The three lines that Kafka's tools print when a request of their client has failed with this error.
    pub fn of_request(&self) -> String {
        format!("{self}\njava.util.concurrent.ExecutionException: {self}\nCaused by: {self}")
    }
}

impl From<Failure> for Exception {
    fn from(failure: Failure) -> Exception {
        match &failure {
            Failure::Told { code, message, .. } => Exception::of_broker(*code, message.as_deref()),
            Failure::Unreachable { .. } => {
                Exception { sentence: failure.to_string(), ..Exception::of_broker(ErrorCode::RequestTimedOut, None) }
            }
            Failure::Unspoken { .. } => {
                Exception { sentence: failure.to_string(), ..Exception::of_broker(ErrorCode::UnsupportedVersion, None) }
            }
            Failure::Mistaken(mistake) if mistake.code == ErrorCode::NetworkException => Exception {
                class: "org.apache.kafka.common.errors.SslAuthenticationException".to_owned(),
                sentence: mistake.to_string(),
            },
            Failure::Mistaken(mistake) => Exception::of_broker(mistake.code, Some(&mistake.to_string())),
            Failure::Damaged { .. } => {
                Exception { sentence: failure.to_string(), ..Exception::of_broker(ErrorCode::CorruptMessage, None) }
            }
            Failure::Nonsense(_) | Failure::OutOfRange { .. } | Failure::Misuse(_) | Failure::Stopped => {
                Exception { class: "java.lang.IllegalStateException".to_owned(), sentence: failure.to_string() }
            }
        }
    }
}

impl From<Failed> for Exception {
    fn from(Failed(sentence): Failed) -> Exception {
        Exception::illegal_argument(sentence)
    }
}

impl fmt::Display for Exception {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.class, self.sentence)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_have_the_names_of_kafkas_client() {
        let shown = |code, message| Exception::of_broker(code, message).to_string();
        assert_eq!(
            shown(ErrorCode::TopicAlreadyExists, Some("Topic 'a' already exists.")),
            "org.apache.kafka.common.errors.TopicExistsException: Topic 'a' already exists."
        );
        assert_eq!(
            shown(ErrorCode::PolicyViolation, None),
            "org.apache.kafka.common.errors.PolicyViolationException: Request parameters do not satisfy the configured policy."
        );
        ErrorCode::all().for_each(|code| drop(shown(code, None)));
    }
}
