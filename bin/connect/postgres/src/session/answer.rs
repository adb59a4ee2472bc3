//! What PostgreSQL answers: rows as text, or an error.

use fallible_iterator::FallibleIterator;
use ottla_connect_runtime::{Error, Result};
use postgres_protocol::message::backend::{DataRowBody, ErrorFields};
use std::fmt;
use std::str::FromStr;

/// The starts of the codes of errors that pass: connections, conflicts, resources, shutdowns, disks, locks, and a standby.
const PASSING: [&str; 10] = ["08", "40", "53", "57", "58", "55006", "55P03", "25006", "25P03", "25P04"];

/// A row. `None` is NULL.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Row(pub Vec<Option<String>>);

impl Row {
    pub(crate) fn of(body: &DataRowBody) -> Result<Row> {
        let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
        Ok(Row(columns(body)?.into_iter().map(|column| column.map(text)).collect()))
    }

    /// A column, unless it is NULL or missing.
    pub fn get(&self, index: usize) -> Option<&str> {
        self.0.get(index)?.as_deref()
    }

    /// A column. NULL is empty.
    pub fn text(&self, index: usize) -> &str {
        self.get(index).unwrap_or_default()
    }

    /// Whether a column is true.
    pub fn flag(&self, index: usize) -> bool {
        self.text(index) == "t"
    }

    /// A column that must have this type.
    pub fn parse<T: FromStr>(&self, index: usize) -> Result<T> {
        self.text(index).parse().map_err(|_| malformed("a column of another type"))
    }
}

/// The columns of a row, without a copy.
pub(crate) fn columns(body: &DataRowBody) -> Result<Vec<Option<&[u8]>>> {
    body.ranges().map(|range| Ok(range.and_then(|range| body.buffer().get(range)))).collect().map_err(malformed)
}

/// The result of one statement.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Answer {
    /// The rows that it has returned.
    pub rows: Vec<Row>,
    /// Such as `UPDATE 1`. The `COMMIT` of a failed transaction has `ROLLBACK`.
    pub tag: String,
}

impl Answer {
    /// The number of rows that it has changed or returned.
    pub fn count(&self) -> u64 {
        self.tag.rsplit(' ').next().and_then(|count| count.parse().ok()).unwrap_or(0)
    }
}

/// An error or a warning of PostgreSQL. `Display` leaves out the detail, which may quote a row.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ServerError {
    /// The SQLSTATE, such as `23505`.
    pub code: String,
    /// The main text.
    pub message: String,
    /// May be empty.
    pub detail: String,
    /// May be empty.
    pub hint: String,
    /// May be empty.
    pub column: String,
    /// The number of statements that have succeeded before it, in one query or pipeline.
    pub statement: usize,
    /// Whether the server closes the connection.
    pub ends_session: bool,
}

impl ServerError {
    pub(crate) fn of(mut fields: ErrorFields<'_>) -> ServerError {
        let mut error = ServerError::default();
        while let Ok(Some(field)) = fields.next() {
            let text = String::from_utf8_lossy(field.value_bytes()).into_owned();
            match field.type_() {
                b'C' => error.code = text,
                b'M' => error.message = text,
                b'D' => error.detail = text,
                b'H' => error.hint = text,
                b'c' => error.column = text,
                b'V' => error.ends_session = text == "FATAL" || text == "PANIC",
                _ => {}
            }
        }
        error
    }

    /// Whether the same statement may succeed later, without a person's help.
    pub fn may_pass(&self) -> bool {
        self.ends_session || PASSING.iter().any(|start| self.code.starts_with(start))
    }
}

impl fmt::Display for ServerError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "PostgreSQL says: {} (SQLSTATE {})", self.message, self.code)?;
        if self.hint.is_empty() { Ok(()) } else { write!(out, ". {}", self.hint.trim_end_matches('.')) }
    }
}

impl From<ServerError> for Error {
    fn from(error: ServerError) -> Error {
        if error.may_pass() { Error::Outage(error.to_string()) } else { Error::Fatal(error.to_string()) }
    }
}

/// The peer has broken the protocol.
pub(crate) fn malformed(what: impl fmt::Display) -> Error {
    Error::Outage(format!("the server does not answer as PostgreSQL does ({what}). Check its host and port"))
}
