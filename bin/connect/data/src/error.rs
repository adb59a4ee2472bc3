//! [`DataError`]: what is wrong with one record.

use std::fmt;

/// What is wrong with one record. The text starts in lower case and has no full stop.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DataError(pub String);

impl DataError {
    /// An error with this text.
    pub fn new(message: impl Into<String>) -> DataError {
        DataError(message.into())
    }

    /// Adds the field in which the error is.
    #[must_use]
    pub fn in_field(self, name: &str) -> DataError {
        DataError(format!("field {}: {}", quoted(name), self.0))
    }
}

impl fmt::Display for DataError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.0)
    }
}

impl std::error::Error for DataError {}

/// A name from outside, short and on one line.
pub(crate) fn quoted(name: &str) -> String {
    format!("{:?}", &name[..name.floor_char_boundary(crate::limits::QUOTED_BYTES_MAX)])
}

/// A value does not fit its schema.
pub(crate) fn misfit(schema: &crate::Schema, value: &crate::Value) -> DataError {
    DataError(format!("{} does not fit the schema, which asks for {}", value.kind(), schema.kind().name()))
}
