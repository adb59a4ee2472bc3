//! The answers to `DESCRIBE`.

use super::fields::{self, kind_name, merge, window_name};
use super::{Session, Visibility, old_rules, show};
use crate::error::ApiError;
use crate::processing_log::Tally;
use crate::queries::{self, Deployed};
use ottla_core::security::Operation;
use ottla_sql_engine::{Source, SourceKind};
use ottla_sql_language::ast::Name;
use ottla_sql_language::functions;
use ottla_sql_runtime::Counters;
use serde_json::{Value, json};
use std::sync::Arc;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Detail {
    Short,
    /// With the figures of the topic and of the queries.
    Extended,
}

impl From<bool> for Detail {
    fn from(is_extended: bool) -> Detail {
        if is_extended { Detail::Extended } else { Detail::Short }
    }
}

pub fn one(session: &Session, name: &Name, detail: Detail) -> Result<Value, ApiError> {
    let visibility = Visibility::of(&session.service, &session.user)?;
    let source = visibility.metastore.catalog.find_source(name)?;
    session.user.require(Operation::Describe, session.service.processing_log.others([&source.topic]))?;
    let description = describe(session, &visibility, source, detail)?;
    let feeds_it = |one: &Deployed| {
        one.query.creates.as_ref() == Some(&source.name) || one.query.plan.sink.iter().any(|sink| sink.name == source.name)
    };
    let warnings = old_rules::warnings(visibility.queries().filter(|one| detail == Detail::Extended && feeds_it(one)));
    Ok(json!({ "@type": "sourceDescription", "sourceDescription": description, "warnings": warnings }))
}

pub fn all(session: &Session, kind: SourceKind, detail: Detail) -> Result<Value, ApiError> {
    let visibility = Visibility::of(&session.service, &session.user)?;
    let all: Result<Value, _> = visibility.sources(kind).map(|source| describe(session, &visibility, source, detail)).collect();
    Ok(json!({ "@type": "source_descriptions", "sourceDescriptions": all? }))
}

/// The streams and tables on these topics.
pub fn of_topics(session: &Session, topics: &[Value]) -> Result<Value, ApiError> {
    let visibility = Visibility::of(&session.service, &session.user)?;
    let all = visibility.sources(SourceKind::Stream).chain(visibility.sources(SourceKind::Table));
    let chosen = all.filter(|source| topics.iter().any(|topic| *topic == source.topic));
    chosen.map(|source| describe(session, &visibility, source, Detail::Short)).collect()
}

pub fn function(name: &Name) -> Result<Value, ApiError> {
    let function = functions::find(name).ok_or_else(|| {
        let error = name.error(format!("There is no function {name}."));
        error.suggest(name, functions::all().into_iter().map(|known| known.name)).or_hint("SHOW FUNCTIONS lists them.")
    })?;
    let variants = function.signatures().into_iter().map(|signature| {
        let arguments = signature.parameters.iter();
        let arguments = arguments
            .map(|one| json!({ "name": one.name, "type": one.type_name, "description": "", "isVariadic": one.is_variadic }));
        json!({ "arguments": Value::from_iter(arguments), "returnType": signature.returns, "description": "" })
    });
    Ok(json!({
        "@type": "describe_function",
        "name": function.name,
        "description": function.description,
        "author": "Ottla",
        "version": "",
        "path": "internal",
        "type": function.kind().to_string(),
        "functions": Value::from_iter(variants),
    }))
}

fn describe(session: &Session, visibility: &Visibility, source: &Source, detail: Detail) -> Result<Value, ApiError> {
    let is_it = |other: &Arc<Source>| other.name == source.name;
    let readers: Vec<Deployed> = visibility.queries().filter(|one| one.query.plan.sources().any(is_it)).collect();
    let writers: Vec<Deployed> = visibility.queries().filter(|one| one.query.plan.sink.iter().any(is_it)).collect();
    let list = |queries: &[Deployed]| Value::from_iter(queries.iter().map(|one| show::query(session, one)));
    let is_log = source.topic == session.service.processing_log.topic;
    let topic =
        if is_log { session.service.own.topic(&source.topic).unwrap_or_default() } else { session.user.topic(&source.topic)? };
    let short = json!({
        "name": source.name,
        "type": kind_name(source.kind),
        "windowType": source.window.as_ref().map(window_name),
        "fields": fields::of_source(source),
        "readQueries": list(&readers),
        "writeQueries": list(&writers),
        "timestamp": source.timestamp.as_ref().map_or("", |timestamp| &timestamp.column),
        "extended": detail == Detail::Extended,
        "keyFormat": source.key_format.format.name(),
        "valueFormat": source.value_format.format.name(),
        "topic": source.topic,
        "partitions": topic.as_ref().map_or(0, |topic| topic.partitions.len()),
        "replication": topic.as_ref().map_or(0, |topic| topic.replication_factor()),
        "statement": source.statement,
        "sourceConstraints": Value::from_iter(readers.iter().flat_map(|one| &one.query.plan.sink).map(|sink| sink.name.as_str())),
        "statistics": "",
        "errorStats": "",
        "queryOffsetSummaries": [],
        "clusterStatistics": [],
        "clusterErrorStats": [],
    });
    Ok(if detail == Detail::Extended { merge(short, figures(session, &readers, &writers)) } else { short })
}

fn figures(session: &Session, readers: &[Deployed], writers: &[Deployed]) -> Value {
    let [read, written] = [readers, writers].map(|queries| {
        let mut sum = Counters::default();
        queries.iter().for_each(|one| sum += session.service.queries.report(one).status.counters);
        sum
    });
    let [unread, unwritten] = [read, written].map(|counters| Tally::from(counters).total());
    json!({
        "statistics": format!("consumer-total-messages: {} total-messages: {}", read.records_in, written.records_out),
        "errorStats": format!("consumer-failed-messages: {unread} failed-messages: {unwritten}"),
        "queryOffsetSummaries": Value::from_iter(writers.iter().filter_map(|one| offsets(session, one))),
    })
}

/// `None` if an input is gone or offline.
fn offsets(session: &Session, deployed: &Deployed) -> Option<Value> {
    let partitions = queries::progress(&session.service, deployed).ok()?;
    let topics = deployed.inputs().map(|topic| {
        let offsets = partitions.iter().filter(|one| one.at.topic.as_str() == topic).map(|one| {
            json!({
                "partition": one.at.partition,
                "logStartOffset": one.log_start,
                "logEndOffset": one.log_end,
                "consumerOffset": one.position,
            })
        });
        json!({ "kafkaTopic": topic, "offsets": Value::from_iter(offsets) })
    });
    Some(json!({ "groupId": deployed.deployment.name, "topicSummaries": Value::from_iter(topics) }))
}
