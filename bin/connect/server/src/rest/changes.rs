//! The requests that create, change and delete connectors. Each answers when its entry has taken effect.

use super::{Call, Reply, body, empty, views};
use crate::access::Access;
use crate::limits::{WORKER_CONNECTORS_MAX, WORKER_NAMES_MAX};
use crate::loaded::{CLASS, class_of};
use crate::metastore::{Definition, Entry, Metastore, Stored, Target};
use crate::secrets;
use crate::task::Report;
use crate::validation::{Validation, conflict};
use crate::worker::Reservation;
use hyper::StatusCode;
use hyper::header::LOCATION;
use ottla_client::printable;
use ottla_client::protocol::ErrorCode;
use ottla_connect_data::Config;
use ottla_service::commands::CommandWriter;
use ottla_service::error::{Code, Error};
use ottla_service::threads::lock;
use ottla_system::url;
use ottla_web::http::Body;
use serde_json::{Value, json};
use slog::{info, warn};
use std::sync::Arc;

/// A connector that only this request may change.
pub struct Change<'a> {
    pub stored: Stored,
    pub writer: Arc<CommandWriter>,
    _reservation: Reservation<'a>,
}

impl Call {
    pub(super) fn change(&self) -> Result<Change<'_>, Error> {
        let reservation = self.worker.reserve(&self.name)?;
        let stored = self.access()?.full()?;
        Ok(Change { writer: self.writer_for(&self.name, Some(&stored))?, stored, _reservation: reservation })
    }

    pub(super) fn log(&self, name: &str, event: &str) {
        info!(self.worker.node.log, "{}", event; "connector" => name, "user" => printable(self.user.name.as_deref().unwrap_or("ANONYMOUS")));
    }

    /// Another worker may have been active since the request has read the connector. Then it must begin again.
    fn writer_for(&self, name: &str, seen: Option<&Stored>) -> Result<Arc<CommandWriter>, Error> {
        let writer = self.worker.node.writer()?;
        let essence = |stored: &Stored| (stored.definition.clone(), stored.target);
        if self.worker.find(name).as_ref().map(essence) == seen.map(essence) {
            return Ok(writer);
        }
        Err(Code::NotReady.error("Another worker has changed the connector."))
    }
}

pub fn create(call: &Call) -> Reply {
    const FORM: &str = r#"The body must have the form {"name": "…", "config": {…}}, and may also have "initial_state"."#;
    let mut members = body::object(&call.body)?;
    let [name, settings, state, ..] = ["name", "config", "initial_state", "tasks", "type"].map(|key| members.remove(key));
    let (Some(Value::String(name)), Some(Value::Object(settings)), true) = (name, settings, members.is_empty()) else {
        return Err(Code::BadRequest.error(FORM));
    };
    let state = state.unwrap_or_default();
    let state: Option<Target> = serde_json::from_value(state.as_str().map_or(state.clone(), |word| json!(word.to_uppercase())))
        .map_err(|_| Code::BadRequest.error("Set initial_state to RUNNING, PAUSED or STOPPED."))?;
    let name = name.trim();
    let _reservation = call.worker.reserve(name)?;
    if call.worker.find(name).is_some() {
        return Err(Code::Conflict.error(format!("Connector {name} already exists")));
    }
    save(call, name, body::settings(Config::new(), settings)?, None, state.unwrap_or(Target::Running))
}

pub fn put(call: &Call) -> Reply {
    let config = body::settings(Config::new(), body::object(&call.body)?)?;
    let _reservation = call.worker.reserve(&call.name)?;
    let old = call.worker.find(&call.name).map(|old| Access::of(&call.worker, &call.user, old)?.full()).transpose()?;
    save(call, &call.name, config, old.as_ref(), old.as_ref().map_or(Target::Running, |old| old.target))
}

pub fn patch(call: &Call) -> Reply {
    let change = call.change()?;
    let config = body::settings(secrets::shown(&change.stored.definition.config), body::object(&call.body)?)?;
    save(call, &call.name, config, Some(&change.stored), change.stored.target)
}

fn save(call: &Call, name: &str, mut config: Config, old: Option<&Stored>, state: Target) -> Reply {
    body::add_name(&mut config, name)?;
    secrets::restore(&mut config, old.map(|old| &*old.definition), &call.user, &call.worker.settings.keys)?;
    body::check_size(&config)?;
    let classes = old.and_then(|old| class_of(&old.definition.config)).zip(class_of(&config));
    if classes.is_some_and(|(old, new)| old.name != new.name) {
        return Err(
            Code::BadRequest.error(format!("{CLASS} can't change, because the offsets belong to it. Choose another name."))
        );
    }
    let (mut definition, mut warnings) = Validation::run(&call.worker, &call.user, name, config)?.accepted()?;
    warnings.extend(admit(call, &mut definition)?);
    let mut answer = views::info(&definition, state);
    store(call, definition, old, state)?;
    call.log(name, if old.is_some() { "the connector has new settings" } else { "the connector is created" });
    warnings.iter().for_each(|warning| warn!(call.worker.node.log, "{}", printable(warning); "connector" => name));
    if !warnings.is_empty() {
        answer["warnings"] = json!(warnings);
    }
    let mut response = Body::json(if old.is_some() { StatusCode::OK } else { StatusCode::CREATED }, &answer);
    let location = format!("/connectors/{}", url::encode(name)).try_into().ok().filter(|_| old.is_none());
    location.into_iter().for_each(|location| _ = response.headers_mut().insert(LOCATION, location));
    Ok(response)
}

/// Commits a valid definition, unless other connectors have left no room for it meanwhile.
fn store(call: &Call, definition: Definition, old: Option<&Stored>, state: Target) -> Result<(), Error> {
    let _adding = lock(&call.worker.adding);
    let writer = call.writer_for(&definition.name, old)?;
    if old.is_none() && call.worker.node.metastore().connectors.len() >= WORKER_CONNECTORS_MAX {
        let full =
            format!("These workers have {WORKER_CONNECTORS_MAX} connectors. Delete one, or start workers with another group.id.");
        return Err(Code::BadRequest.error(full));
    }
    check_names(&call.worker.node.metastore(), &definition)?;
    if let Some(problem) = conflict(&call.worker, &call.user, &definition)? {
        return Err(Code::BadRequest.error(problem));
    }
    let (cluster, topic_id) = (Some(call.worker.cluster_id()), Some(call.worker.node.metastore().topic_id.clone()));
    call.worker.node.commit(&writer, &Entry::Connector { state, definition, cluster, topic_id }).map(drop)
}

/// To forget an old name or file would give its data to the next user, so a new one is refused.
fn check_names(metastore: &Metastore, Definition { name, file, .. }: &Definition) -> Result<(), Error> {
    let Metastore { connectors, deleted, file_authors, .. } = metastore;
    let names = connectors.len() + deleted.len() + usize::from(!connectors.contains_key(name) && !deleted.contains_key(name));
    let files = file_authors.len() + usize::from(file.as_ref().is_some_and(|file| !file_authors.contains_key(file)));
    if names.max(files) <= WORKER_NAMES_MAX {
        return Ok(());
    }
    Err(Code::BadRequest.error(format!(
        "These workers remember {WORKER_NAMES_MAX} names or files. Use those of a deleted connector, or workers with another group.id."
    )))
}

/// Chooses how the worker will check the author's rights. Returns a warning.
fn admit(call: &Call, definition: &mut Definition) -> Result<Option<String>, Error> {
    let Some(mut claim) = call.worker.claim(definition) else { return Ok(None) };
    let admitted = call.worker.rights.admit(&call.user, &mut claim);
    if admitted.as_ref().is_err_and(|failure| failure.is(ErrorCode::ClusterAuthorizationFailed)) {
        let name = call.worker.settings.internal_name("commands");
        return Err(Code::Forbidden.error(format!(
            "To check your rights, the worker's own user needs an ACL for Write on the topic and the transactional id {name}, \
             and brokers of the worker's release."
        )));
    }
    definition.basis = claim.basis;
    Ok(admitted?)
}

pub fn delete(call: &Call) -> Reply {
    let (change, Call { worker, name, .. }) = (call.change()?, call);
    worker.node.commit(&change.writer, &Entry::Deleted { name: name.clone() })?;
    call.log(name, "the connector is deleted");
    if let Some(notice) = views::deletion_notice(worker, &change.stored) {
        warn!(worker.node.log, "{}", printable(&notice); "connector" => name);
    }
    worker.tasks.settle(name, Target::Stopped)?;
    worker.tasks.handover(name).into_iter().for_each(|handover| *lock(&handover.report) = Report::default());
    empty(StatusCode::NO_CONTENT)
}

pub fn set_target(call: &Call, state: Target) -> Reply {
    let change = call.change()?;
    if change.stored.target != state {
        let (cluster, topic_id) = (Some(call.worker.cluster_id()), Some(call.worker.node.metastore().topic_id.clone()));
        call.worker.node.commit(&change.writer, &Entry::State { name: call.name.clone(), state, cluster, topic_id })?;
        call.log(&call.name, &format!("the connector is {state:?}").to_lowercase());
    }
    call.worker.tasks.settle(&call.name, state)?;
    empty(if state == Target::Stopped { StatusCode::NO_CONTENT } else { StatusCode::ACCEPTED })
}

/// A connector is nothing but its task, so each form of this request restarts the task.
pub fn restart(call: &Call) -> Reply {
    let (_change, only_failed) = (call.change()?, call.has("onlyFailed", "true"));
    if !only_failed || call.worker.tasks.report(&call.name).failure.is_some() {
        call.worker.tasks.interrupt(&call.name, || Ok(()))?;
        call.log(&call.name, "the connector restarts");
    }
    if only_failed || call.has("includeTasks", "true") {
        return Ok(Body::json(StatusCode::ACCEPTED, &views::status_of(&call.worker, &call.access()?)));
    }
    empty(StatusCode::NO_CONTENT)
}

pub fn reset_topics(call: &Call) -> Reply {
    let (change, _adding) = (call.change()?, lock(&call.worker.adding));
    if !change.stored.has_worked && !call.worker.tasks.used_topics(&change.stored).is_empty() {
        call.worker.node.commit(&change.writer, &Entry::Used { name: call.name.clone(), topics: [].into() })?;
    }
    call.worker.tasks.handover(&call.name).into_iter().for_each(|handover| lock(&handover.report).status.topics.clear());
    call.worker.node.commit(&change.writer, &Entry::Unused { name: call.name.clone() })?;
    empty(StatusCode::ACCEPTED)
}
