//! The answers to `EXPLAIN`. Besides ksqlDB's members, they have the plan as a graph, which the console draws.

use super::fields::{self, merge};
use super::{Session, old_rules};
use crate::commands::Metastore;
use crate::error::ApiError;
use crate::processing_log::Tally;
use crate::queries::{Deployed, Report, flink, is_for_flink};
use crate::streams::Transient;
use ottla_core::security::Operation;
use ottla_sql_engine::{Plan, Properties};
use ottla_sql_flink::Request;
use ottla_sql_language::ast::{Statement, StatementKind};
use ottla_system::datetime::now_ms;
use serde_json::{Value, json};
use std::sync::Arc;

pub fn entity(description: Value) -> Value {
    json!({ "@type": "queryDescription", "queryDescription": description })
}

pub fn statement(session: &Session, metastore: &Metastore, statement: &Statement, plan: &Arc<Plan>) -> Result<Value, ApiError> {
    let topics = plan.sources().chain(&plan.sink).map(|source| &source.topic);
    session.user.require(Operation::Describe, session.service.processing_log.others(topics))?;
    if let Some(deployed) = metastore.queries().find(|deployed| Arc::ptr_eq(&deployed.query.plan, plan)) {
        let description = persistent_query(session, &deployed)?;
        return Ok(merge(entity(description), json!({ "warnings": old_rules::warnings([deployed]) })));
    }
    let text = if let StatementKind::Explain(inner) = &statement.kind { &inner.text } else { &statement.text };
    let (description, properties) = (describe(Some(plan), text, &session.overrides), &session.properties());
    if !is_for_flink(plan, properties) {
        return Ok(entity(description));
    }
    let name = &session.service.settings.internal_name("QUERY_ID");
    let job = flink::job_for(&session.service, &Request { name, plan, offsets: &[], properties })?;
    Ok(entity(merge(description, json!({ "engine": "flink", "executionPlan": job.to_string() }))))
}

pub fn persistent_query(session: &Session, deployed: &Deployed) -> Result<Value, ApiError> {
    let (query, report) = (&deployed.query, session.service.queries.report(deployed));
    let counters = report.status.counters;
    let progress = json!({ "recordsIn": counters.records_in, "recordsOut": counters.records_out, "lag": report.status.lag });
    let mut own = json!({
        "queryType": "PERSISTENT",
        "queryErrors": errors(session, deployed, &report),
        "consumerGroupId": deployed.deployment.name,
        "author": session.service.metastore().authors.get(&query.id),
        "deadLetterTopic": deployed.deployment.dead_letter_topic,
        "engine": deployed.engine(),
        "metrics": merge(Tally::from(counters).to_json(), progress),
    });
    if deployed.is_on_flink() {
        own["executionPlan"] = json!(flink::job(&session.service, deployed)?.to_string());
        own["metrics"] = json!({ "lag": report.status.lag });
    }
    let description = describe(Some(&query.plan), &query.statement, &query.properties);
    Ok(merge(merge(description, own), running(session, &query.id, report.state(deployed))))
}

pub fn push_query(session: &Session, query: &Transient) -> Value {
    let mut description = describe(query.plan.as_deref(), &query.statement, &query.overrides);
    description["metrics"] = session.service.processing_log.tally(&query.id).to_json();
    merge(description, running(session, &query.id, "RUNNING"))
}

fn running(session: &Session, id: &str, state: &str) -> Value {
    json!({ "id": id, "state": state, "ksqlHostQueryStatus": { session.service.advertised.address.to_string(): state } })
}

impl Session {
    /// The text of a query's error may quote a record, so it needs the right to read.
    pub fn readable_error<'a>(&self, deployed: &Deployed, message: &'a str) -> &'a str {
        let log = &self.service.processing_log;
        if log.is_among(deployed.inputs()) && self.user.name.is_some() && self.user.name != deployed.deployment.author {
            return "Only the author of a query over the processing log can see its error.";
        }
        match self.user.require(Operation::Read, log.others(deployed.inputs())) {
            Ok(()) => message,
            Err(_) => "Only a user who may read the query's inputs can see this error.",
        }
    }
}

fn errors(session: &Session, deployed: &Deployed, report: &Report) -> Value {
    let stopped = report.error.iter().map(|(message, time)| (message, *time, "UNKNOWN"));
    let waiting = report.status.problem.iter().filter(|_| report.error.is_none()).map(|message| (message, now_ms(), "SYSTEM"));
    let errors = stopped.chain(waiting).map(|(message, time, kind)| (session.readable_error(deployed, message), time, kind));
    let all = report.pause.iter().map(|(reason, time)| (reason.as_str(), *time, "USER")).chain(errors);
    all.map(|(message, time, kind)| json!({ "errorMessage": message, "timestamp": time, "type": kind })).collect()
}

/// `PRINT` has no plan.
fn describe(plan: Option<&Plan>, text: &str, properties: &Properties) -> Value {
    let (sink, steps) = (plan.and_then(|plan| plan.sink.as_deref()), plan.map_or(&[][..], |plan| &plan.steps));
    let columns = || plan.into_iter().flat_map(Plan::columns).map(fields::field).collect();
    let nodes = steps.iter().enumerate();
    let nodes =
        nodes.map(|(id, step)| json!({ "id": id, "kind": step.operator.name(), "label": step.detail, "inputs": step.inputs }));
    json!({
        "id": "",
        "statementText": text,
        "windowType": steps.last().and_then(|step| step.window.as_ref()).map(fields::window_name),
        "fields": sink.map_or_else(columns, fields::of_source),
        "sources": Value::from_iter(plan.into_iter().flat_map(Plan::sources).map(|source| source.name.as_str())),
        "sinks": Value::from_iter(sink.map(|sink| sink.name.as_str())),
        "topology": "",
        "executionPlan": plan.map(Plan::to_string).unwrap_or_default(),
        "overriddenProperties": properties,
        "ksqlHostQueryStatus": {},
        "state": null,
        "queryType": if sink.is_some() { "PERSISTENT" } else { "PUSH" },
        "queryErrors": [],
        "tasksMetadata": [],
        "engine": "embedded",
        "graph": { "nodes": Value::from_iter(nodes) },
    })
}
