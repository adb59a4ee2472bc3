//! Tests Ottla from outside: the rules of the project ([`tidy`]), its promises to Kafka users ([`story`]), and the CI jobs that
//! send requests to a running broker (`tests/lanes`, `tests/golden`).
//!
//! This package knows nothing of a broker's internals on purpose. Its stories speak the client protocol, and its tidy rules read
//! the source files as text. No package depends on this one.

#![forbid(unsafe_code)]

pub mod bare;
pub mod story;
pub mod tidy;
