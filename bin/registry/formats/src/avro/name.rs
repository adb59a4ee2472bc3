//! [`Name`]: the full name of a record, an enum or a fixed, and the rules for names.
//!
//! This file does not know which names a schema defines. Source: "Names" in the Avro specification.

use crate::excerpt::shown;
use crate::{Budget, Invalid};

/// Bytes in a full name, a field's name, a symbol or an alias. Every type repeats its namespace, so the namespace needs a limit.
pub const NAME_BYTES_MAX: usize = 1024;

/// A namespace and a simple name. The namespace may be empty.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Name {
    full: String,
    simple_start: usize,
}

impl Name {
    /// The meaning of `text` inside `namespace`. A text with a dot brings its own namespace.
    pub fn new(text: &str, namespace: &str, budget: &mut Budget) -> Result<Name, Invalid> {
        let (namespace, simple) = text.rsplit_once('.').unwrap_or((namespace, text));
        let full = if namespace.is_empty() { simple.to_owned() } else { [namespace, ".", simple].concat() };
        check_length(&full)?;
        budget.spend(lookup_steps(&full))?;
        Ok(Name { simple_start: full.len() - simple.len(), full })
    }

    /// The name with its namespace.
    pub fn full(&self) -> &str {
        &self.full
    }

    /// The name without its namespace.
    pub fn simple(&self) -> &str {
        &self.full[self.simple_start..]
    }

    /// The namespace, or the empty string.
    pub fn namespace(&self) -> &str {
        &self.full[..self.simple_start.saturating_sub(1)]
    }
}

/// The steps that one search for `name` in a map costs.
pub fn lookup_steps(name: &str) -> usize {
    2 + name.len() / 16
}

/// Refuses a name that is longer than [`NAME_BYTES_MAX`].
pub fn check_length(name: &str) -> Result<(), Invalid> {
    if name.len() > NAME_BYTES_MAX {
        return Err(Invalid(format!("the name {} has {} bytes: use at most {NAME_BYTES_MAX}", shown(name), name.len())));
    }
    Ok(())
}

/// Checks a simple name, a field's name or a symbol. As in Java, the letters of every script are valid.
///
/// Namespaces and aliases may have any characters. Confluent accepts such namespaces too, and connectors put hyphens into them.
pub fn check_identifier(role: &str, name: &str) -> Result<(), Invalid> {
    check_length(name)?;
    if name.starts_with(|c: char| c.is_alphabetic() || c == '_') && name.chars().all(|c| c.is_alphanumeric() || c == '_') {
        return Ok(());
    }
    Err(Invalid(format!("the {role} {} is not valid: use letters, digits and _, and do not start with a digit", shown(name))))
}
