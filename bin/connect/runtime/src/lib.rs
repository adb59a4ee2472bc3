//! The loops of source and sink connectors, as state machines without I/O.

#![forbid(unsafe_code)]
