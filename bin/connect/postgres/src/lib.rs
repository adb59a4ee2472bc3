//! A session with PostgreSQL, and the source of its changes, without I/O.

#![forbid(unsafe_code)]
