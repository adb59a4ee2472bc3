//! Plans SQL statements and runs their operators, without I/O.

#![forbid(unsafe_code)]
