//! [`Finding`]: an error or a remark about a configuration.

use super::Origin;
use std::fmt;

/// A sentence and its place.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Finding {
    /// The place; `None` if a setting is missing.
    pub origin: Option<Origin>,
    /// The sentence, with its full stop.
    pub sentence: String,
}

impl Finding {
    /// About a place.
    pub fn at(origin: &Origin, sentence: impl Into<String>) -> Finding {
        Finding { origin: Some(origin.clone()), sentence: sentence.into() }
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.origin {
            Some(origin) => write!(f, "{origin}: {}", self.sentence),
            None => f.write_str(&self.sentence),
        }
    }
}
