//! The errors of a store. None of them contains a credential.

use std::fmt;

/// Why a store did not perform an operation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum StoreError {
    /// No object has this name.
    Missing(String),
    /// An object has this name already.
    Exists(String),
    /// The object with this name has a wrong length or checksum.
    Damaged(String),
    /// The store is away or refuses, as one line. A write or a deletion may still have taken effect.
    Failed(String),
}

impl fmt::Display for StoreError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            StoreError::Missing(name) => write!(out, "the object {} is missing", name.escape_debug()),
            StoreError::Exists(name) => write!(out, "the object {} exists already", name.escape_debug()),
            StoreError::Damaged(name) => write!(out, "the object {} is damaged", name.escape_debug()),
            StoreError::Failed(reason) => out.write_str(reason),
        }
    }
}

impl std::error::Error for StoreError {}
