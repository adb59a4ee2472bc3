//! [`Failure`]: the reason why a request to the cluster failed, as one sentence.

use super::{TopicPartition, printable};
use ottla_base::protocol::{ApiKey, DecodeError, ErrorCode, Text};
use std::fmt;

/// Errors that brokers send without a message, and the reason for them.
const REASONS: &[(ErrorCode, &str)] = &[
    (ErrorCode::InvalidProducerEpoch, ABORTED),
    (ErrorCode::ProducerFenced, ABORTED),
    (ErrorCode::CoordinatorNotAvailable, "too few brokers may be running; `ottla cluster status` shows which are missing"),
    (ErrorCode::InvalidGroupId, "a group needs a name"),
    (ErrorCode::InvalidTransactionTimeout, "the brokers allow at most transaction.max.timeout.ms"),
    (
        ErrorCode::InvalidSessionTimeout,
        "set session.timeout.ms between the brokers' group.min.session.timeout.ms and group.max.session.timeout.ms",
    ),
    (
        ErrorCode::InconsistentGroupProtocol,
        "the group is a share or streams group, or its members don't support the assignor range, which this tool uses; \
         choose another group",
    ),
    (ErrorCode::KafkaStorageError, "the broker can't use its disk or its remote store; its log has the cause"),
];
/// Errors of authorization, and the resource as `ottla acl why` names it.
const DENIALS: &[(ErrorCode, &str)] = &[
    (ErrorCode::TopicAuthorizationFailed, "topic:NAME"),
    (ErrorCode::GroupAuthorizationFailed, "group:NAME"),
    (ErrorCode::ClusterAuthorizationFailed, "cluster"),
    (ErrorCode::TransactionalIdAuthorizationFailed, "transactional-id:NAME"),
    (ErrorCode::DelegationTokenAuthorizationFailed, "delegation-token:ID"),
];
const ABORTED: &str = "the transaction was aborted, because another producer with this transactional id started, \
    an operator aborted it, or it was open for too long";

/// The kinds of failures.
#[derive(Debug)]
pub enum Failure {
    /// There is no connection, it broke, or the answer is late.
    Unreachable {
        /// The address.
        address: String,
        /// The error of the system.
        why: std::io::Error,
    },
    /// The broker answered with an error.
    Told {
        /// The error.
        code: ErrorCode,
        /// The broker's message.
        message: Option<String>,
        /// The subject of the request, such as `topic orders`.
        about: String,
    },
    /// The broker supports no version of this API that this client supports.
    Unspoken {
        /// The API.
        key: ApiKey,
        /// The broker's address.
        address: String,
    },
    /// TLS or the login has failed.
    Mistaken(Mistake),
    /// A fetched batch is damaged.
    Damaged {
        /// Its partition.
        at: TopicPartition,
        /// Its first offset. If its header is unreadable: the first offset that the reader did not get.
        offset: i64,
        /// The sign of the damage.
        why: String,
    },
    /// A reader's partition no longer has this offset, or never had it.
    OutOfRange {
        /// The partition.
        at: TopicPartition,
        /// The offset.
        offset: i64,
    },
    /// The program has made a call that the client can't serve in its present state.
    Misuse(&'static str),
    /// The answer is invalid.
    Nonsense(String),
    /// The user stopped the program while it waited.
    Stopped,
}

/// A mistake in the settings of the client or of the broker.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Mistake {
    /// The error under which Kafka's tools report it.
    pub code: ErrorCode,
    /// The problem, in a sentence.
    pub wrong: String,
    /// The remedy, with the name of the setting.
    pub remedy: String,
}

impl fmt::Display for Mistake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.wrong, self.remedy)
    }
}

impl Failure {
    /// An error of Kafka's protocol, without a message.
    pub fn of(code: ErrorCode, about: impl fmt::Display) -> Failure {
        Failure::Told { code, message: None, about: about.to_string() }
    }

    /// A response lacks something that its request has named.
    pub fn unmentioned(what: impl fmt::Display) -> Failure {
        Failure::Nonsense(format!("the answer does not mention {what}"))
    }

    pub(crate) fn damaged(at: &TopicPartition, offset: i64, why: impl fmt::Display) -> Failure {
        Failure::Damaged { at: at.clone(), offset, why: why.to_string() }
    }

    /// Turns an error code of a response into a failure, unless it is none.
    pub fn check(code: i16, message: Option<&Text>, about: impl FnOnce() -> String) -> Result<(), Failure> {
        match ErrorCode::from_code(code) {
            Some(ErrorCode::None) => Ok(()),
            Some(code) => {
                let message = message.map(ToString::to_string).filter(|message| !message.is_empty());
                Err(Failure::Told { code, message, about: about() })
            }
            None => Err(Failure::Nonsense(format!("{}: the broker answered with the unknown error {code}", about()))),
        }
    }

    /// Whether a retry may succeed.
    pub fn may_pass(&self) -> bool {
        match self {
            // A wrong address does not get better, but a starting broker looks the same.
            Failure::Unreachable { .. } => true,
            Failure::Told { code, .. } => code.is_retriable() || *code == ErrorCode::BrokerNotAvailable,
            Failure::Unspoken { .. } | Failure::Mistaken(_) | Failure::Nonsense(_) | Failure::Stopped => false,
            Failure::Damaged { .. } | Failure::OutOfRange { .. } | Failure::Misuse(_) => false,
        }
    }

    /// Whether the broker says that there is no such topic.
    pub fn is_unknown_topic(&self) -> bool {
        self.is(ErrorCode::UnknownTopicOrPartition)
    }

    /// Whether the broker answered with this error.
    pub fn is(&self, expected: ErrorCode) -> bool {
        matches!(self, Failure::Told { code, .. } if *code == expected)
    }

    /// A frame that can't be read.
    pub fn unreadable(address: &str, error: DecodeError) -> Failure {
        Failure::Nonsense(format!("{address} sent an answer that can't be read: {error}"))
    }
}

impl std::error::Error for Failure {}

/// A copy of an error of the system keeps its kind and its text.
impl Clone for Failure {
    fn clone(&self) -> Failure {
        match self {
            Failure::Unreachable { address, why } => {
                Failure::Unreachable { address: address.clone(), why: std::io::Error::new(why.kind(), why.to_string()) }
            }
            Failure::Told { code, message, about } => {
                Failure::Told { code: *code, message: message.clone(), about: about.clone() }
            }
            Failure::Unspoken { key, address } => Failure::Unspoken { key: *key, address: address.clone() },
            Failure::Mistaken(mistake) => Failure::Mistaken(mistake.clone()),
            Failure::Damaged { at, offset, why } => Failure::damaged(at, *offset, why),
            Failure::OutOfRange { at, offset } => Failure::OutOfRange { at: at.clone(), offset: *offset },
            Failure::Misuse(what) => Failure::Misuse(what),
            Failure::Nonsense(what) => Failure::Nonsense(what.clone()),
            Failure::Stopped => Failure::Stopped,
        }
    }
}

impl From<Mistake> for Failure {
    fn from(mistake: Mistake) -> Failure {
        Failure::Mistaken(mistake)
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&printable(&fmt::from_fn(|f| self.describe(f)).to_string()))
    }
}

impl Failure {
    fn describe(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Failure::Unreachable { address, why } => write!(f, "no answer from {address}: {why}"),
            Failure::Told { code: ErrorCode::UnknownTopicOrPartition, about, .. } => {
                write!(f, "{about} does not exist")
            }
            Failure::Told { code, about, .. } if let Some((_, resource)) = DENIALS.iter().find(|(denial, _)| denial == code) => {
                write!(
                    f,
                    "{about}: {code}: no ACL allows this; an administrator sees why with `ottla acl why USER OPERATION {resource}`"
                )
            }
            Failure::Told { code, message: None, about } => match REASONS.iter().find(|(known, _)| known == code) {
                Some((_, reason)) => write!(f, "{about}: {code}: {reason}"),
                None => write!(f, "{about}: {code}"),
            },
            Failure::Told { code, message: Some(message), about } => write!(f, "{about}: {code}: {message}"),
            Failure::Unspoken { key, address } => {
                write!(f, "the broker at {address} and this program have no common version of {key}")
            }
            Failure::Mistaken(mistake) => write!(f, "{mistake}"),
            Failure::Damaged { at, offset, why } => write!(f, "{at}: the batch at offset {offset} is damaged: {why}"),
            Failure::OutOfRange { at, offset } => write!(f, "{at}: there is no offset {offset}"),
            Failure::Misuse(what) => f.write_str(what),
            Failure::Nonsense(what) => f.write_str(what),
            Failure::Stopped => f.write_str("stopped"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_denied_request_is_not_retried_and_names_the_command_that_explains_it() {
        for (code, _) in DENIALS {
            let denied =
                Failure::check(code.code(), Some(&Text::from("Denied.")), || "it".to_owned()).expect_err("an error code");
            assert!(!denied.may_pass() && denied.to_string().contains("`ottla acl why "), "{denied}");
        }
    }

    #[test]
    fn a_refused_member_names_its_assignor() {
        let refused = Failure::check(ErrorCode::InconsistentGroupProtocol.code(), None, || "group billing".to_owned());
        assert!(refused.expect_err("an error code").to_string().contains("the assignor range"));
    }
}
