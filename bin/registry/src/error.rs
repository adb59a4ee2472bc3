//! [`Error`]: the registry's answer to a request that fails. Its body is `{"error_code":40401,"message":"…"}`.

use crate::Subject;
use ottla_formats::Invalid;
use serde_json::{Value, json};

/// Confluent's error codes. The first three digits are the HTTP status.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Code {
    /// No ACL allows the request.
    Forbidden = 40301,
    /// The API has no such path.
    NoSuchPath = 404,
    /// The subject has no versions.
    SubjectNotFound = 40401,
    /// The subject lacks this version.
    VersionNotFound = 40402,
    /// No version has this schema or id.
    SchemaNotFound = 40403,
    /// The subject is soft-deleted already.
    SubjectSoftDeleted = 40404,
    /// A permanent deletion needs a soft deletion of the subject first.
    SubjectNotSoftDeleted = 40405,
    /// The version is soft-deleted already.
    VersionSoftDeleted = 40406,
    /// A permanent deletion needs a soft deletion of the version first.
    VersionNotSoftDeleted = 40407,
    /// The subject has no settings of its own.
    NoConfig = 40408,
    /// The subject has no mode of its own.
    NoMode = 40409,
    /// The path has no such method.
    NoSuchMethod = 405,
    /// The schema breaks the subject's compatibility level.
    Incompatible = 40901,
    /// The body is not the expected JSON.
    Malformed = 422,
    /// The schema or one of its references is invalid.
    InvalidSchema = 42201,
    /// The version is not a number from 1, or `latest`.
    InvalidVersion = 42202,
    /// The compatibility level or another setting is invalid.
    InvalidConfig = 42203,
    /// The mode is invalid.
    InvalidMode = 42204,
    /// The mode or a limit forbids the request.
    NotPermitted = 42205,
    /// Another schema refers to the version.
    Referenced = 42206,
    /// The id belongs to another schema, or the schema has another id.
    IdDiffers = 42207,
    /// The name of the subject is invalid.
    InvalidSubject = 42208,
    /// The schema does not fit into a record.
    TooLarge = 42209,
    /// The context still has subjects.
    ContextNotEmpty = 42211,
    /// The broker can't read or write `_schemas`.
    Store = 50001,
    /// The broker does not know whether its write has succeeded.
    Timeout = 50002,
}

/// A refusal.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Error {
    /// The field `error_code`: a [`Code`], or a bare HTTP status.
    pub code: u32,
    /// Sentences for people.
    pub message: String,
}

impl Error {
    /// An error with one of Confluent's codes.
    pub fn new(code: Code, message: impl Into<String>) -> Error {
        Error { code: code as u32, message: message.into() }
    }

    /// Whether it has this code.
    #[must_use]
    pub fn is(&self, code: Code) -> bool {
        self.code == code as u32
    }

    /// The HTTP status.
    #[must_use]
    pub fn status(&self) -> u16 {
        u16::try_from(if self.code < 1_000 { self.code } else { self.code / 100 }).unwrap_or(500)
    }

    /// The body of the response.
    #[must_use]
    pub fn json(&self) -> Value {
        json!({ "error_code": self.code, "message": self.message })
    }

    pub(crate) fn no_subject(subject: &Subject) -> Error {
        Error::new(Code::SubjectNotFound, format!("Subject '{subject}' not found."))
    }
}

impl From<Invalid> for Error {
    fn from(invalid: Invalid) -> Error {
        Error::new(Code::InvalidSchema, format!("Invalid schema: {invalid}."))
    }
}

/// The first characters of a user's text, for an error message.
pub(crate) fn excerpt(text: &str) -> &str {
    &text[..text.floor_char_boundary(100)]
}
