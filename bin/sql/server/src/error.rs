//! [`ApiError`]: the reason why a request fails, with ksqlDB's error code.

use bytes::Bytes;
use ottla_client::Failure;
use ottla_service::error as service;
use ottla_sql_language::Position;
use serde_json::{Value, json};
use std::fmt;

/// ksqlDB's error codes. The first three digits are the HTTP status.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Code {
    BadRequest = 40000,
    BadStatement = 40001,
    WrongEndpoint = 40002,
    TooManyPushQueries = 40003,
    Unauthorized = 40100,
    Forbidden = 40300,
    TopicDenied = 40301,
    NotFound = 40400,
    WrongMethod = 40500,
    Timeout = 40800,
    TooLarge = 41300,
    AssertionFailed = 41700,
    TooManyRequests = 42900,
    Internal = 50000,
    Unavailable = 50300,
    /// The request has changed nothing, and may run again when a server is active.
    NotReady = 50302,
}

impl Code {
    pub fn status(self) -> u16 {
        self as u16 / 100
    }

    pub fn error(self, message: impl fmt::Display) -> ApiError {
        ApiError { code: self, message: message.to_string(), position: None, statement: None, entities: Vec::new() }
    }
}

#[derive(Clone, Debug)]
pub struct ApiError {
    pub code: Code,
    pub message: String,
    position: Option<Position>,
    statement: Option<String>,
    /// The answers to the statements before the one that failed, each as JSON text. [`ApiError::to_json`] leaves them out.
    pub entities: Vec<Bytes>,
}

impl ApiError {
    /// The thread of the request has panicked.
    pub fn bug() -> ApiError {
        service::Error::bug().into()
    }

    pub fn in_statement(self, text: &str) -> ApiError {
        ApiError { statement: Some(text.to_owned()), ..self }
    }

    /// The same error with short texts. The end of a message tells which statements have run, so it stays.
    pub fn shortened(self) -> ApiError {
        const KEPT_BYTES: usize = 512;
        let shorten = |mut text: String| {
            if text.len() > 2 * KEPT_BYTES {
                text.replace_range(text.floor_char_boundary(KEPT_BYTES)..text.ceil_char_boundary(text.len() - KEPT_BYTES), "…");
            }
            text
        };
        ApiError { message: shorten(self.message), statement: self.statement.map(shorten), ..self }
    }

    /// Gives a wrong statement a place if it has none.
    pub fn or_at(self, position: Position) -> ApiError {
        if self.code != Code::BadStatement || self.position.is_some() {
            return self;
        }
        let message = ottla_sql_language::Error::at(position, self.message).to_string();
        ApiError { message, position: Some(position), ..self }
    }

    pub fn to_json(&self) -> Value {
        let mut body = json!({ "@type": "generic_error", "error_code": self.code as u16, "message": self.message });
        if let Some(statement) = &self.statement {
            body["@type"] = json!("statement_error");
            body["statementText"] = json!(statement);
            body["entities"] = json!([]);
        }
        if let Some(Position { line, column }) = self.position {
            (body["line"], body["column"]) = (json!(line), json!(column));
        }
        body
    }
}

impl fmt::Display for ApiError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl From<ottla_sql_language::Error> for ApiError {
    fn from(mut error: ottla_sql_language::Error) -> ApiError {
        let hint = error.hint.take().map(|hint| format!("\nHint: {hint}")).unwrap_or_default();
        ApiError { position: error.position, ..Code::BadStatement.error(format!("{error}{hint}")) }
    }
}

impl From<service::Error> for ApiError {
    fn from(error: service::Error) -> ApiError {
        let code = match error.code {
            service::Code::BadRequest | service::Code::Conflict => Code::BadRequest,
            service::Code::Refused => Code::BadStatement,
            service::Code::Unauthorized => Code::Unauthorized,
            service::Code::Forbidden => Code::Forbidden,
            service::Code::TopicDenied => Code::TopicDenied,
            service::Code::NotFound => Code::NotFound,
            service::Code::WrongMethod => Code::WrongMethod,
            service::Code::Timeout => Code::Timeout,
            service::Code::TooLarge => Code::TooLarge,
            service::Code::Internal => Code::Internal,
            service::Code::Unavailable => Code::Unavailable,
            service::Code::NotReady => Code::NotReady,
        };
        code.error(error.message)
    }
}

impl From<Failure> for ApiError {
    fn from(failure: Failure) -> ApiError {
        service::Error::from(failure).into()
    }
}

impl From<ottla_sql_formats::Error> for ApiError {
    fn from(error: ottla_sql_formats::Error) -> ApiError {
        match error {
            ottla_sql_formats::Error::Invalid(message) => Code::BadStatement.error(message),
            ottla_sql_formats::Error::Unavailable(message) => Code::Unavailable.error(message),
        }
    }
}

impl From<ottla_sql_flink::Error> for ApiError {
    fn from(error: ottla_sql_flink::Error) -> ApiError {
        match &error {
            ottla_sql_flink::Error::Refused(_) => Code::BadStatement.error(error),
            ottla_sql_flink::Error::Unavailable(_) => Code::Unavailable.error(error),
        }
    }
}

impl From<ottla_web::http::Refusal> for ApiError {
    fn from(refusal: ottla_web::http::Refusal) -> ApiError {
        service::Error::from(refusal).into()
    }
}
