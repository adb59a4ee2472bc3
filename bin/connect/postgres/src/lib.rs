//! A session with PostgreSQL, and the source of its changes, without I/O.
//!
//! | folder | content |
//! |---|---|
//! | `session` | login, TLS, statements and quoting; the sink uses it too |
//! | `types` | from PostgreSQL's text to Debezium's schemas and values |
//! | `source` | Debezium's `PostgresConnector` |

#![doc(hidden)]
#![forbid(unsafe_code)]

pub mod limits;
mod session;
mod source;
pub mod types;

pub use session::{Answer, Login, Row, ServerError, Session, SslMode, Statement, quote_identifier, quote_literal};
pub use source::POSTGRES_SOURCE;

/// The table in which sinks keep their offsets. No source reads it: each change would cause the next.
pub const OFFSETS_TABLE: &str = "ottla_connect_offsets";
