//! Checks and runs a statement that changes the catalog.
//!
//! The order is: create topics and schemas, write the command, wait until the queries match it, delete topics. So a crash can
//! leave an unused topic, but never a query without its topics.

mod makers;

use super::facts::ClusterFacts;
use super::{Session, deployment, old_rules};
use crate::commands::{CommandWriter, Entry, Metastore};
use crate::error::{ApiError, Code};
use crate::limits::SQL_DEFINITIONS_MAX;
use crate::queries::{self, Deployed, Rights, flink, is_for_flink};
use crate::settings::PERSISTENT_QUERIES;
use crate::topics::{self, Definition};
use crate::user::User;
use ottla_core::security::Operation;
use ottla_sql_engine::{Catalog, Change, NewSchema, PersistentQuery};
use ottla_sql_formats::Registry;
use ottla_sql_language::Error;
use serde_json::{Value, json};
use slog::{info, warn};
use std::sync::Arc;

/// Checks the user's rights and the server's limits.
pub fn authorize(session: &Session, catalog: &Catalog, change: &Change) -> Result<(), ApiError> {
    let dead_letters = change.applied.started.as_deref().map(deployment::dead_letter_topic).transpose()?.flatten();
    let writes = || change.writes.iter().chain(&dead_letters);
    let created = change.create_topics.iter().map(|topic| &topic.name);
    writes().chain(created).chain(&change.delete_topics).try_for_each(|topic| check_not_internal(topic))?;
    session.user.require(Operation::Read, session.service.processing_log.others(&change.reads))?;
    session.service.queries.rights.meet(&session.user);
    session.user.require(Operation::Write, writes())?;
    session.user.require(Operation::Delete, &change.delete_topics)?;
    makers::authorize(session, catalog, &change.applied)?;
    check_limits(session, catalog, change)?;
    check_flink(catalog, change)?;
    change.applied.started.as_deref().map_or(Ok(()), |query| check_reader_of_log(session, query))
}

/// The gate of the processing log works only in this server, and only for one user.
fn check_reader_of_log(session: &Session, query: &PersistentQuery) -> Result<(), ApiError> {
    if !session.service.processing_log.is_among(query.plan.inputs.iter().map(|input| &input.topic)) {
        return Ok(());
    }
    if query.plan.sink.is_none() || is_for_flink(&query.plan, &query.properties) {
        let error = Error::new("Neither a source table nor Flink can read the processing log.");
        return Err(error.with_hint("Copy the entries with CREATE STREAM … AS SELECT and the engine 'embedded'.").into());
    }
    crate::processing_log::prepare(&session.service)
}

pub fn check_not_internal(topic: &str) -> Result<(), ApiError> {
    if ottla_client::internal::topic(topic).is_some() {
        return Err(Error::new(format!("Only the SQL server may change the topic {topic}."))
            .with_hint("Choose another topic.")
            .into());
    }
    Ok(())
}

fn check_limits(session: &Session, catalog: &Catalog, change: &Change) -> Result<(), ApiError> {
    let most = session.service.settings.persistent_queries_max;
    if change.applied.started.as_ref().is_some_and(|query| catalog.query(&query.id).is_none())
        && catalog.queries().count() >= most
    {
        let error = Error::new(format!("The server has reached its limit of {most} persistent queries."));
        return Err(error.with_hint(format!("TERMINATE a query, or raise {PERSISTENT_QUERIES}.")).into());
    }
    if change.applied.entity.ends_with("/create") && catalog.sources().count() + catalog.types().count() >= SQL_DEFINITIONS_MAX {
        let error = Error::new(format!("The server has reached its limit of {SQL_DEFINITIONS_MAX} streams, tables and types."));
        return Err(error.with_hint("DROP those that you don't need.").into());
    }
    Ok(())
}

fn check_flink(catalog: &Catalog, change: &Change) -> Result<(), ApiError> {
    let is_on_flink = |query: &&Arc<PersistentQuery>| is_for_flink(&query.plan, &query.properties);
    let paused = change.applied.paused.iter().filter_map(|id| catalog.query(id)).find(is_on_flink).map(|query| ("PAUSE", query));
    let replaced = change.applied.started.as_ref().and_then(|new| [catalog.query(&new.id)?, new].into_iter().find(is_on_flink));
    let Some((statement, query)) = paused.or(replaced.map(|query| ("CREATE OR REPLACE", query))) else { return Ok(()) };
    let error = Error::new(format!("{statement} does not work with Flink, because the state of {} can't be kept.", query.id));
    Err(error.with_hint("TERMINATE the query, and create a new one.").into())
}

/// Asks the brokers, the registry and Flink whether they would accept their parts.
pub fn try_out(session: &Session, facts: &ClusterFacts, change: &Change) -> Result<(), ApiError> {
    new_topics(session, change)?.into_iter().try_for_each(|topic| topics::check(&session.user, topic))?;
    new_schemas(session, change)?.into_iter().try_for_each(|new| facts.check_schema(&new.subject, &new.schema))?;
    let Some(query) = &change.applied.started else { return Ok(()) };
    let (service, deployed) = (&session.service, deployment::draft(&session.service, query)?);
    deployed
        .runner()
        .into_iter()
        .try_for_each(|runner| topics::check(&service.own, topics::changelog(&service.settings, &runner)))?;
    if deployed.is_on_flink() {
        let job = flink::job(service, &deployed)?;
        flink::gateway(service)?.check(&job)?;
    }
    Ok(())
}

/// The caller holds the lock of changes since it took `metastore`.
pub fn execute(session: &Session, metastore: &Metastore, writer: &CommandWriter, change: &Change) -> Result<Value, ApiError> {
    let (service, applied) = (&session.service, &change.applied);
    authorize(session, &metastore.catalog, change)?;
    let ended: Vec<Deployed> = applied.terminated.iter().filter_map(|query| metastore.query(&query.id)).collect();
    for deployed in ended.iter().filter(|deployed| deployed.is_on_flink()) {
        flink::gateway(service)?.stop(&deployed.deployment.name)?;
    }
    let mut started = applied.started.as_ref().map(|query| deployment::choose(service, metastore, query)).transpose()?;
    let mut warnings = Vec::from_iter(started.as_mut().map(|started| admit(session, started)).transpose()?.flatten());
    warnings.extend(started.as_ref().and_then(old_rules::warning));
    let mut created = Vec::new();
    create(session, change, started.as_ref(), &mut created).inspect_err(|_| undo(session, writer, &created))?;
    let deployment = started.as_ref().map(|started| (*started.deployment).clone());
    let entry = Entry::Statement { command: Box::new(change.command.clone()), user: session.user.name.clone(), deployment };
    let offset = service.commit(writer, &entry)?;
    info!(service.log, "a statement has run"; "command" => &applied.entity, "user" => &session.user.name);
    ended.iter().for_each(|deployed| queries::delete_state(service, deployed));
    delete(session, change)
        .map_err(|error| Code::Internal.error(format!("The source is dropped, but its topic or schema is not: {error}")))?;
    let mut entity = status(&applied.entity, &applied.message, applied.started.as_ref().map(|query| query.id.as_str()), offset);
    if let Some(Err(error)) = started.filter(Deployed::is_on_flink).map(|deployed| flink::submit(service, writer, &deployed)) {
        warnings.push(format!("Flink has not started the query. The server will try again. {error}"));
    }
    for deployed in applied.resumed.iter().filter_map(|id| metastore.query(id)) {
        if let Some((reason, _)) = service.queries.rights.pause(&deployed) {
            warnings.push(format!("{} is still paused. {reason}", deployed.query.id));
            entity["commandStatus"]["message"] = json!("A query resumes when its author has the rights that it needs.");
        }
    }
    entity["warnings"] = warnings.into_iter().map(|message| json!({ "message": message })).collect();
    Ok(entity)
}

/// Makes the user the author of a query. A job on Flink can't pause, so its check must not wait for a login.
fn admit(session: &Session, started: &mut Deployed) -> Result<Option<String>, ApiError> {
    let warning = Rights::admit(&session.service, &session.user, started)?;
    if warning.is_some() && started.is_on_flink() {
        let error = Error::new("The server could not check your rights while Flink runs the query.");
        return Err(error.with_hint("Allow the server's own user Describe on the cluster.").into());
    }
    Ok(warning)
}

pub fn status(command_id: &str, message: &str, query_id: Option<&str>, sequence: i64) -> Value {
    json!({
        "@type": "currentStatus",
        "commandId": command_id,
        "commandStatus": { "status": "SUCCESS", "message": message, "queryId": query_id },
        "commandSequenceNumber": sequence,
    })
}

/// The topics that the user's own login creates.
fn new_topics(session: &Session, change: &Change) -> Result<Vec<Definition>, ApiError> {
    let mut all: Vec<Definition> = change.create_topics.iter().map(topics::of_statement).collect();
    if let Some(query) = &change.applied.started
        && let Some(name) = deployment::dead_letter_topic(query)?
        && session.user.topic(&name)?.is_none()
    {
        all.push(topics::dead_letters(&session.service.settings, &name));
    }
    Ok(all)
}

/// The server registers schemas with its own login. A user who may only read a topic must not choose its schema that way.
fn new_schemas<'a>(session: &Session, change: &'a Change) -> Result<Vec<&'a NewSchema>, ApiError> {
    let topic_of = |new: &'a NewSchema| new.subject.rsplit_once('-').map_or("", |(topic, _)| topic);
    let writable = session.user.allowed(Operation::Write, &Vec::from_iter(change.register_schemas.iter().map(topic_of)))?;
    Ok(change.register_schemas.iter().filter(|new| writable.contains(topic_of(new))).collect())
}

fn create(session: &Session, change: &Change, started: Option<&Deployed>, created: &mut Vec<String>) -> Result<(), ApiError> {
    let mut create = |user: &User, topic: Definition| {
        let name = topic.name.to_string();
        topics::create(user, topic).map(|is_new| created.extend(is_new.then_some(name)))
    };
    new_topics(session, change)?.into_iter().try_for_each(|topic| create(&session.user, topic))?;
    if let Some(runner) = started.and_then(Deployed::runner) {
        create(&session.service.own, topics::changelog(&session.service.settings, &runner))?;
    }
    for new in new_schemas(session, change)? {
        session.registry.register(&new.subject, &new.schema)?;
    }
    Ok(())
}

/// Deletes the topics of a statement that failed, unless a successor may use them by now.
fn undo(session: &Session, writer: &CommandWriter, created: &[String]) {
    for topic in created {
        if !writer.is_current() || topics::delete(&session.service.own, topic).is_err() {
            warn!(session.service.log, "a statement has failed and left an empty topic"; "topic" => topic);
        }
    }
}

fn delete(session: &Session, change: &Change) -> Result<(), ApiError> {
    change.delete_topics.iter().try_for_each(|topic| topics::delete(&session.user, topic))?;
    Ok(change.delete_subjects.iter().try_for_each(|subject| session.registry.delete(subject))?)
}
