//! [`Error`]: the reason why a request fails. Each server has its own form of it in an answer.

use ottla_client::Failure;
use ottla_client::protocol::ErrorCode;
use std::fmt;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Code {
    BadRequest,
    /// The brokers refuse what the user has asked for.
    Refused,
    Unauthorized,
    Forbidden,
    TopicDenied,
    NotFound,
    WrongMethod,
    Timeout,
    Conflict,
    TooLarge,
    Internal,
    Unavailable,
    /// The request has changed nothing, and may run again when a server is active.
    NotReady,
}

impl Code {
    pub fn status(self) -> u16 {
        match self {
            Code::BadRequest | Code::Refused => 400,
            Code::Unauthorized => 401,
            Code::Forbidden | Code::TopicDenied => 403,
            Code::NotFound => 404,
            Code::WrongMethod => 405,
            Code::Timeout => 408,
            Code::Conflict => 409,
            Code::TooLarge => 413,
            Code::Internal => 500,
            Code::Unavailable | Code::NotReady => 503,
        }
    }

    pub fn error(self, message: impl fmt::Display) -> Error {
        Error { code: self, message: message.to_string() }
    }
}

#[derive(Clone, Debug)]
pub struct Error {
    pub code: Code,
    pub message: String,
}

impl Error {
    /// The thread of the request has panicked.
    pub fn bug() -> Error {
        Code::Internal.error("This is a bug of Ottla. The server's log has the details.")
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl From<Failure> for Error {
    fn from(failure: Failure) -> Error {
        let denials = [
            ErrorCode::TopicAuthorizationFailed,
            ErrorCode::GroupAuthorizationFailed,
            ErrorCode::ClusterAuthorizationFailed,
            ErrorCode::TransactionalIdAuthorizationFailed,
        ];
        let is_refusal = matches!(failure, Failure::Told { .. }) && !failure.may_pass();
        let code = if denials.into_iter().any(|denial| failure.is(denial)) {
            Code::TopicDenied
        } else if is_refusal || failure.is_unknown_topic() {
            Code::Refused
        } else {
            Code::Unavailable
        };
        code.error(failure)
    }
}

impl From<ottla_web::http::Refusal> for Error {
    fn from(refusal: ottla_web::http::Refusal) -> Error {
        let code = [Code::Timeout, Code::TooLarge].into_iter().find(|code| code.status() == refusal.status);
        code.unwrap_or(Code::BadRequest).error(refusal.message)
    }
}
