//! The commands that print tables.

use crate::connection::Worker;
use ottla_client::connect::Summary;
use ottla_connect_data::settings::{HIDDEN, is_secret};
use ottla_tools::cli::Failed;
use ottla_tools::cli::output::{Cell, Report, Section};
use serde_json::Value;

const COLUMNS: &[&str] = &["name", "type", "state", "lag", "retained_bytes", "worker"];

pub fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// The connector or task of a status that has failed.
pub fn failed_part(status: &Value) -> Option<&Value> {
    items(&status["tasks"]).chain([&status["connector"]]).find(|part| part["state"] == "FAILED")
}

pub fn plugins(worker: &Worker) -> Result<Report, Failed> {
    let plugins = worker.send("GET", &["connector-plugins"], "connectorsOnly=false", None)?;
    let rows = items(&plugins).map(|plugin| vec![cell(&plugin["type"]), cell(&plugin["class"])]);
    Ok(report([section("plugins", &["type", "class"], rows)]))
}

pub fn list(worker: &Worker) -> Result<Report, Failed> {
    let all = worker.summaries()?;
    let causes = all.iter().filter_map(|one| Some(vec![one.name.as_str().into(), one.cause()?.into()]));
    let causes = Some(section("causes", &["name", "cause"], causes)).filter(|causes| !causes.is_empty());
    Ok(report([section("connectors", COLUMNS, all.iter().map(|one| summary(&one.status)))].into_iter().chain(causes)))
}

pub fn describe(worker: &Worker, name: &str) -> Result<Report, Failed> {
    let (Summary { status, .. }, topics) = worker.summary(name)?;
    let config = worker.find(name, "config")?;
    let counters = members(&status["tasks"][0]["counters"]).map(|(name, value)| vec![name.as_str().into(), cell(value)]);
    // Apache's workers answer with the passwords.
    let settings = members(&config).map(|(name, value)| {
        let is_hidden = value.as_str().is_some_and(|value| is_secret(name, value) && !value.starts_with("${"));
        vec![name.as_str().into(), if is_hidden { HIDDEN.into() } else { cell(value) }]
    });
    let sections = [
        section("connectors", COLUMNS, [summary(&status)]),
        section("notes", &["note", "text"], items(&status["tasks"]).chain([&status["connector"]]).flat_map(notes)),
        section("counters", &["counter", "value"], counters),
        section("topics", &["topic"], topics.iter().map(|topic| vec![cell(topic)])),
        section("settings", &["setting", "value"], settings),
    ];
    Ok(report(sections.into_iter().filter(|section| !section.is_empty())))
}

/// The REST API calls a connector `RUNNING` even if its task has failed, or waits.
fn summary(status: &Value) -> Vec<Cell> {
    let (connector, task) = (&status["connector"], &status["tasks"][0]);
    let has_task = |state: &str| items(&status["tasks"]).any(|task| task["state"] == state);
    let state = match connector["state"].as_str() {
        _ if has_task("FAILED") => "FAILED".into(),
        Some("RUNNING") if has_task("UNASSIGNED") => "UNASSIGNED".into(),
        Some("RUNNING") if task["problem"].is_string() => "WAITING".into(),
        state => state.into(),
    };
    vec![
        cell(&status["name"]),
        cell(&status["type"]),
        state,
        cell(&task["lag"]),
        cell(&task["retained_bytes"]),
        cell(&connector["worker_id"]),
    ]
}

fn notes(task: &Value) -> Vec<Vec<Cell>> {
    let seconds = task["problem_age_ms"].as_u64().unwrap_or_default() / 1000;
    let outage = Value::from(task["problem"].as_str().map(|cause| format!("for {seconds} s: {cause}")));
    let texts = [("failure", &task["trace"]), ("outage", &outage), ("activity", &task["activity"])];
    let texts = texts.into_iter().chain(items(&task["warnings"]).map(|warning| ("warning", warning)));
    texts
        .flat_map(|(kind, text)| text.as_str().unwrap_or_default().lines().map(move |line| vec![kind.into(), line.trim().into()]))
        .collect()
}

fn members(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten()
}

fn cell(value: &Value) -> Cell {
    value.as_i64().map_or_else(|| value.as_str().into(), Cell::Number)
}

fn section(title: &'static str, columns: &'static [&'static str], rows: impl IntoIterator<Item = Vec<Cell>>) -> Section {
    let mut section = Section::new(title, columns);
    rows.into_iter().for_each(|row| section.row(row));
    section
}

fn report(sections: impl IntoIterator<Item = Section>) -> Report {
    let mut report = Report::default();
    sections.into_iter().for_each(|section| report.add(section));
    report
}
