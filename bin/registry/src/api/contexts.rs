//! Lists and deletes contexts. A context comes into being with its first version.

use super::{Answer, Call};
use crate::entry::Entry;
use crate::error::excerpt;
use crate::subject::DEFAULT_CONTEXT;
use crate::{Code, Error};
use serde_json::{Value, json};

/// The context that a path names: `.test`, `test` or `:.test:`.
pub(super) fn named(text: &str) -> String {
    let name = text.trim_matches(':');
    format!(".{}", name.strip_prefix('.').unwrap_or(name))
}

/// `GET /contexts`.
pub(super) fn list(call: &mut Call<'_>) -> Result<Answer, Error> {
    let all = [DEFAULT_CONTEXT].into_iter().chain(call.registry.contexts().iter().map(String::as_str));
    Ok(call.page(all).collect::<Value>().into())
}

/// `DELETE /contexts/{context}`.
pub(super) fn delete(call: &mut Call<'_>) -> Result<Answer, Error> {
    call.rights.require_operator()?;
    let name = named(call.part("context").unwrap_or_default());
    if call.registry.subjects().any(|(subject, _)| subject.context == name) {
        let message = format!("The context {} still has subjects. Delete them permanently first.", excerpt(&name));
        return Err(Error::new(Code::ContextNotEmpty, message));
    }
    if call.registry.contexts().contains(&name) {
        call.entries.push(Entry::Context { name, exists: false });
    }
    Ok(json!({}).into())
}
