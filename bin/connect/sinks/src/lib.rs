//! Sinks to PostgreSQL, search engines and Redis, without I/O.

#![forbid(unsafe_code)]
