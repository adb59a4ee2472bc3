//! Runs a SQL query exactly once, as a state machine without I/O.

#![forbid(unsafe_code)]
