//! [`Refusal`]: the reason why a query can't run on Flink.

use std::fmt;

/// Names the part of a query that would give other results on Flink.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal(String);

pub type Result<T> = std::result::Result<T, Refusal>;

/// `feature` completes the sentence "It has ...".
pub fn refuse<T>(feature: impl Into<String>) -> Result<T> {
    Err(Refusal(feature.into()))
}

impl fmt::Display for Refusal {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "Flink can't run this query with the same results: it has {}. ", self.0)?;
        out.write_str("Change the query, or SET 'ottla.engine'='embedded'.")
    }
}

impl std::error::Error for Refusal {}
