//! Reads and changes the compatibility level and the mode of a subject or a context.
//!
//! A path without a subject means the default context, or the context in the URL. A subject may have settings before it has a
//! version.

use super::{Answer, Call};
use crate::config::{Config, Mode};
use crate::entry::Entry;
use crate::registry::layers;
use crate::{Code, Error, Right, Subject};
use serde_json::{Value, json};

/// `GET /config`.
pub(super) fn config(call: &mut Call<'_>) -> Result<Answer, Error> {
    let subject = to_read(call)?;
    let config = if inherits(call) { call.registry.config(&subject) } else { own_config(call, &subject)? };
    Ok(Value::from(config.0).into())
}

/// `PUT /config`. The settings that the body lacks stay.
pub(super) fn set_config(call: &mut Call<'_>) -> Result<Answer, Error> {
    let (subject, changed) = (to_change(call)?, Config::from_request(&call.request.body)?);
    call.require_writable(&subject)?;
    let (answer, before) = (changed.as_request(), call.registry.own_config(&subject));
    let config = changed.over(before.unwrap_or(&Config::default()));
    if before != Some(&config) {
        call.entries.push(Entry::Config(subject, Some(config)));
    }
    Ok(answer.into())
}

/// `DELETE /config`. Answers with the deleted settings.
pub(super) fn delete_config(call: &mut Call<'_>) -> Result<Answer, Error> {
    let subject = to_change(call)?;
    call.require_writable(&subject)?;
    let before = if call.part("subject").is_some() { own_config(call, &subject)? } else { call.registry.config(&subject) };
    call.entries.extend(call.registry.own_config(&subject).map(|_| Entry::Config(subject.clone(), None)));
    Ok(Value::from(before.0).into())
}

/// `GET /mode`.
pub(super) fn mode(call: &mut Call<'_>) -> Result<Answer, Error> {
    let subject = to_read(call)?;
    Ok(mode_json(if inherits(call) { call.registry.mode(&subject) } else { own_mode(call, &subject)? }))
}

/// `PUT /mode`.
pub(super) fn set_mode(call: &mut Call<'_>) -> Result<Answer, Error> {
    let subject = to_change(call)?;
    let unknown = || Error::new(Code::InvalidMode, "The mode must be READWRITE, READONLY, READONLY_OVERRIDE or IMPORT.");
    let mode = call.request.body["mode"].as_str().and_then(Mode::named).ok_or_else(unknown)?;
    if mode == Mode::Import {
        call.rights.require_operator()?;
        let mut covered = call.registry.subjects().filter(|(other, _)| layers(other).contains(&subject));
        if !call.flag("force")
            && call.registry.mode(&subject) != Mode::Import
            && covered.any(|(_, versions)| versions.values().any(|version| !version.is_deleted))
        {
            return Err(Error::new(Code::NotPermitted, "The mode IMPORT needs empty subjects. Add force=true to import anyway."));
        }
    }
    if call.registry.own_mode(&subject) != Some(mode) {
        call.entries.push(Entry::Mode(subject, Some(mode)));
    }
    Ok(mode_json(mode))
}

/// `DELETE /mode`. Answers with the deleted mode.
pub(super) fn delete_mode(call: &mut Call<'_>) -> Result<Answer, Error> {
    let subject = to_change(call)?;
    let before = if call.part("subject").is_some() { own_mode(call, &subject)? } else { call.registry.mode(&subject) };
    call.entries.extend(call.registry.own_mode(&subject).map(|_| Entry::Mode(subject.clone(), None)));
    Ok(mode_json(before))
}

/// Whether the request asks for the settings that apply, and not only for the subject's own.
fn inherits(call: &Call<'_>) -> bool {
    call.part("subject").is_none() || call.flag("defaultToGlobal")
}

fn to_read(call: &Call<'_>) -> Result<Subject, Error> {
    let subject = call.named(call.part("subject").unwrap_or_default());
    if subject.is_whole_context() { Ok(subject) } else { call.subject(&[Right::Read, Right::Write, Right::DescribeConfigs]) }
}

fn to_change(call: &Call<'_>) -> Result<Subject, Error> {
    let subject = call.named(call.part("subject").unwrap_or_default());
    if subject.is_whole_context() {
        call.rights.require_operator()?;
    } else {
        call.rights.require(&[Right::AlterConfigs], &subject)?;
    }
    subject.check().map(|()| subject)
}

fn own_config(call: &Call<'_>, subject: &Subject) -> Result<Config, Error> {
    let none = || Error::new(Code::NoConfig, format!("Subject '{subject}' has no compatibility level of its own."));
    call.registry.own_config(subject).cloned().ok_or_else(none)
}

fn own_mode(call: &Call<'_>, subject: &Subject) -> Result<Mode, Error> {
    call.registry
        .own_mode(subject)
        .ok_or_else(|| Error::new(Code::NoMode, format!("Subject '{subject}' has no mode of its own.")))
}

fn mode_json(mode: Mode) -> Answer {
    json!({ "mode": mode.name() }).into()
}
