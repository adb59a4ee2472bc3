//! [`Subject`]: the name under which the versions of a schema are registered, with its context.
//!
//! A *context* is a separate registry inside the registry, with its own ids. The subject `orders-value` in the context `.test` is
//! written `:.test:orders-value`. A name without this prefix is in the default context, `.`. A subject with an empty name stands for
//! its whole context, and may have settings but no versions.

use crate::error::excerpt;
use crate::limits::SUBJECT_BYTES_MAX;
use crate::{Code, Error};
use std::fmt;

/// The context of subjects without a prefix.
pub(crate) const DEFAULT_CONTEXT: &str = ".";
/// The settings of this context apply to all contexts. It has no subjects.
pub(crate) const GLOBAL_CONTEXT: &str = ".__GLOBAL";

/// A subject. `Display` writes it as the API and `_schemas` do.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Subject {
    /// Begins with a dot.
    pub context: String,
    /// The name inside the context.
    pub name: String,
}

impl Subject {
    /// The subject that `text` names. Every text names one.
    #[must_use]
    pub fn parse(text: &str) -> Subject {
        Subject::parse_in(DEFAULT_CONTEXT, text)
    }

    /// The same, where a text without a prefix is in `context`.
    #[must_use]
    pub fn parse_in(context: &str, text: &str) -> Subject {
        let prefixed = text.strip_prefix(':').filter(|rest| rest.starts_with('.'));
        let (context, name) = prefixed.map_or((context, text), |rest| rest.split_once(':').unwrap_or((rest, "")));
        Subject { context: context.to_owned(), name: name.to_owned() }
    }

    /// The subject that stands for a whole context.
    pub(crate) fn whole(context: &str) -> Subject {
        Subject { context: context.to_owned(), name: String::new() }
    }

    pub(crate) fn is_whole_context(&self) -> bool {
        self.name.is_empty()
    }

    /// The topic whose ACLs apply: `orders` for `orders-key` and `orders-value`, and else the subject's own name.
    #[must_use]
    pub fn topic(&self) -> &str {
        let topic = self.name.strip_suffix("-value").or_else(|| self.name.strip_suffix("-key"));
        topic.filter(|topic| !topic.is_empty()).unwrap_or(&self.name)
    }

    /// Refuses a name that must not get into a record.
    pub(crate) fn check(&self) -> Result<(), Error> {
        let text = self.to_string();
        let fault = if text.len() > SUBJECT_BYTES_MAX {
            format!("it has more than {SUBJECT_BYTES_MAX} bytes")
        } else if text.chars().any(char::is_control) {
            "it has a control character".to_owned()
        } else if Subject::parse(&text) != *self {
            "it names two contexts".to_owned()
        } else if matches!(self.name.as_str(), "__GLOBAL" | "__EMPTY")
            || (self.context == GLOBAL_CONTEXT && !self.is_whole_context())
        {
            "the name is reserved".to_owned()
        } else {
            return Ok(());
        };
        Err(Error::new(Code::InvalidSubject, format!("The subject {:?} is invalid: {fault}.", excerpt(&text))))
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.context == DEFAULT_CONTEXT { out.write_str(&self.name) } else { write!(out, ":{}:{}", self.context, self.name) }
    }
}
