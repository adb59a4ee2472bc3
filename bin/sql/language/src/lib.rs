//! The SQL dialect, which is ksqlDB's: its syntax, types, values, expressions and functions.
//!
//! [`parse`] turns text into an [`ast`]. [`bind`] turns an expression of that tree into a typed [`Expr`], which evaluates rows of
//! [`Value`]s. The package knows no stream, topic or format. It has no clock and no entropy: both come in a [`Context`].

#![forbid(unsafe_code)]
#![expect(clippy::wildcard_enum_match_arm, reason = "an operation takes a few types or tokens, and treats all others alike")]

pub mod ast;
mod cast;
mod decimal;
mod double;
mod error;
pub mod functions;
#[doc(hidden)]
pub mod json_text;
pub mod limits;
mod parser;
mod sql_type;
#[cfg(test)]
mod tests;
pub mod time;
mod typed;
mod value;
mod value_text;

pub use bigdecimal::BigDecimal;
pub use cast::cast;
pub use decimal::{fit_decimal, parse_decimal, round_decimal};
pub use double::{double_to_text, parse_double};
pub use error::{Error, Failure, Position};
pub use functions::{Aggregate, Callable, TableFunction};
#[doc(hidden)]
pub use parser::connector::hide_secrets;
pub use parser::script::{Piece, parse, parse_with, split};
pub use parser::variables::Variables;
pub use parser::words::{KEYWORDS, duration_to_text, quote_name, quote_string};
pub use parser::{parse_columns, parse_duration, parse_expression, parse_statement};
pub use sql_type::{Column, Field, Schema, SqlType};
pub use typed::{Columns, Context, Expr, ExprKind, Scope, bind, bind_as, bind_condition};
pub use value::{Text, Value};
