//! Tests Ottla from outside: the rules of the project ([`tidy`]), its promises to Kafka users ([`story`]), and the lanes that ask
//! a running broker (`tests/lanes`, `tests/golden`).
//!
//! Deliberately knows nothing of a broker's insides: stories speak the client protocol, tidy reads the tree as text. No package
//! depends on this one.

#![forbid(unsafe_code)]

pub mod bare;
pub mod story;
pub mod tidy;
