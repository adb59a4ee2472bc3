//! The answers to `SHOW`.

use super::describe::{self, Detail};
use super::fields::{kind_name, merge, schema};
use super::{Session, Visibility, explain};
use crate::error::ApiError;
use crate::processing_log::Tally;
use crate::queries::Deployed;
use crate::settings::properties;
use crate::streams::Transient;
use ottla_client::topics::Topic;
use ottla_client::{Client, Failure};
use ottla_sql_engine::SourceKind;
use ottla_sql_language::ast::{Listing, Statement, StatementKind};
use ottla_sql_language::functions;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;

pub fn list(session: &Session, listing: &Listing) -> Result<Value, ApiError> {
    Ok(match listing {
        Listing::Streams => json!({ "@type": "streams", "streams": sources(session, SourceKind::Stream)? }),
        Listing::Tables => json!({ "@type": "tables", "tables": sources(session, SourceKind::Table)? }),
        Listing::Topics | Listing::AllTopics => {
            json!({ "@type": "kafka_topics", "topics": Value::from_iter(topics(session, listing)?.iter().map(topic)) })
        }
        Listing::Queries => {
            let visibility = Visibility::of(&session.service, &session.user)?;
            let push = session.service.transients.of(&session.user).into_iter().map(|query| push_query(&query));
            json!({ "@type": "queries", "queries": Value::from_iter(visibility.queries().map(|one| query(session, &one)).chain(push)) })
        }
        Listing::Functions => {
            let all = functions::all().into_iter();
            let all = all.map(|one| json!({ "name": one.name, "type": one.kind().to_string(), "category": one.category() }));
            json!({ "@type": "function_names", "functions": Value::from_iter(all) })
        }
        Listing::Types => {
            let types = Value::from_iter(session.service.metastore().catalog.types().map(|(name, one)| (name, schema(one))));
            json!({ "@type": "type_list", "types": types })
        }
        Listing::Properties => all_properties(session),
        Listing::Variables => {
            let variables = session.variables.iter().map(|(name, value)| json!({ "name": name, "value": value }));
            json!({ "@type": "variables", "variables": Value::from_iter(variables) })
        }
    })
}

pub fn list_extended(session: &Session, listing: &Listing) -> Result<Value, ApiError> {
    match listing {
        Listing::Streams => describe::all(session, SourceKind::Stream, Detail::Extended),
        Listing::Tables => describe::all(session, SourceKind::Table, Detail::Extended),
        Listing::Topics | Listing::AllTopics => {
            let consumers = session.user.ask(consumers)?;
            let topics = topics(session, listing)?.into_iter().map(|one| {
                let groups = consumers.get(one.name.as_str()).cloned().unwrap_or_default();
                merge(topic(&one), json!({ "consumerCount": groups.values().sum::<usize>(), "consumerGroupCount": groups.len() }))
            });
            Ok(json!({ "@type": "kafka_topics_extended", "topics": Value::from_iter(topics) }))
        }
        Listing::Queries => {
            let visibility = Visibility::of(&session.service, &session.user)?;
            let push =
                session.service.transients.of(&session.user).into_iter().map(|query| Ok(explain::push_query(session, &query)));
            let all: Result<Value, _> =
                visibility.queries().map(|one| explain::persistent_query(session, &one)).chain(push).collect();
            Ok(json!({ "@type": "query_descriptions", "queryDescriptions": all? }))
        }
        Listing::Functions | Listing::Types | Listing::Properties | Listing::Variables => list(session, listing),
    }
}

/// The user's push query that `TERMINATE` or `EXPLAIN` names.
pub fn push_query_named(session: &Session, statement: &Statement) -> Option<Arc<Transient>> {
    let (StatementKind::Terminate(Some(id)) | StatementKind::ExplainQuery(id)) = &statement.kind else { return None };
    session.service.transients.find(&session.user, id)
}

pub fn query(session: &Session, deployed: &Deployed) -> Value {
    let (report, sink) = (session.service.queries.report(deployed), &deployed.query.plan.sink);
    let state = report.state(deployed);
    json!({
        "id": deployed.query.id,
        "queryString": deployed.query.statement,
        "sinks": Value::from_iter(sink.iter().map(|sink| sink.name.as_str())),
        "sinkKafkaTopics": Value::from_iter(sink.iter().map(|sink| sink.topic.as_str())),
        "queryType": "PERSISTENT",
        "pauseReason": report.pause.as_ref().map(|(reason, _)| reason),
        "state": state,
        "statusCount": { state: 1 },
        "engine": deployed.engine(),
        "lag": report.status.lag,
        "failedRows": Tally::from(report.status.counters).total(),
    })
}

fn push_query(query: &Transient) -> Value {
    json!({
        "id": query.id,
        "queryString": query.statement,
        "sinks": [],
        "sinkKafkaTopics": [],
        "queryType": "PUSH",
        "state": "RUNNING",
        "statusCount": { "RUNNING": 1 },
        "engine": "embedded",
        "lag": null,
    })
}

fn sources(session: &Session, kind: SourceKind) -> Result<Value, ApiError> {
    let visibility = Visibility::of(&session.service, &session.user)?;
    let sources = visibility.sources(kind).map(|source| {
        json!({
            "type": kind_name(kind),
            "name": source.name,
            "topic": source.topic,
            "keyFormat": source.key_format.format.name(),
            "valueFormat": source.value_format.format.name(),
            "isWindowed": source.window.is_some(),
        })
    });
    Ok(sources.collect())
}

fn topics(session: &Session, listing: &Listing) -> Result<Vec<Topic>, Failure> {
    let is_hidden = |topic: &Topic| ottla_client::internal::topic(&topic.name).is_some() || topic.name.starts_with("_confluent");
    Ok(session
        .user
        .topics(None)?
        .into_iter()
        .filter(|topic| matches!(listing, Listing::AllTopics) || !is_hidden(topic))
        .collect())
}

fn topic(topic: &Topic) -> Value {
    let replicas = topic.partitions.iter().map(|partition| partition.replicas.len());
    json!({ "name": topic.name.as_str(), "replicaInfo": Value::from_iter(replicas) })
}

/// The number of members, by topic and by group. A group that has just ended is left out.
fn consumers(client: &mut Client) -> Result<BTreeMap<String, BTreeMap<String, usize>>, Failure> {
    let mut counts = BTreeMap::<String, BTreeMap<String, usize>>::new();
    for group in client.groups(&[], &[])?.into_iter().filter_map(|listed| client.group(&listed.group_id).ok()) {
        for topic in group.members.iter().flat_map(|member| member.partitions.keys()) {
            *counts.entry(topic.to_string()).or_default().entry(group.id.to_string()).or_default() += 1;
        }
    }
    Ok(counts)
}

fn all_properties(session: &Session) -> Value {
    let (settings, effective) = (&session.service.settings, session.properties());
    let mut all: BTreeMap<_, _> = settings.shown().into_iter().map(|(name, value)| (name, (value, "SERVER"))).collect();
    all.extend(properties::names().map(|name| (name, (properties::get(&effective, name), "QUERY"))));
    let is_default = |name: &&str| !effective.contains_key(*name) && settings.given().all(|(given, _)| given != *name);
    let rows = all.iter().map(|(name, (value, level))| {
        json!({ "name": name, "scope": "KSQL", "value": value, "editable": *level == "QUERY", "level": level })
    });
    json!({
        "@type": "properties",
        "properties": Value::from_iter(rows),
        "overwrittenProperties": Value::from_iter(session.overrides.keys().cloned()),
        "defaultProperties": Value::from_iter(all.keys().copied().filter(is_default)),
    })
}
