//! The SQL dialect: its syntax, types, values, expressions and functions.

#![forbid(unsafe_code)]
