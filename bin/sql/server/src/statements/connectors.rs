//! Passes the statements about connectors to the worker at `ksql.connect.url`, with the user's own login.
//!
//! The server stores nothing about connectors, and its answers have none of their settings but the class.

use super::{Session, describe};
use crate::error::{ApiError, Code};
use crate::memory;
use crate::settings::CONNECT_URL;
use ottla_client::connect::{ConnectClient, ConnectFailure, Summary, without_secrets};
use ottla_sql_language::Error;
use ottla_sql_language::ast::{ConnectorKind, ConnectorStatement, Name};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::Duration;

/// Time for one answer of the worker, which may first connect to a database.
const ANSWER_MAX: Duration = Duration::from_secs(50);
const CLASS: &str = "connector.class";

/// The dry run of a request. For each connector that it has created or dropped, it knows whether that exists.
#[derive(Default)]
pub struct Trial(BTreeMap<String, bool>);

impl Trial {
    pub fn check(&mut self, session: &Session, statement: &ConnectorStatement) -> Result<(), ApiError> {
        let worker = Worker::of(session)?;
        let mut names = worker.names()?;
        names.retain(|name| !self.0.contains_key(name));
        names.extend(self.0.iter().filter(|(_, exists)| **exists).map(|(name, _)| name.clone()));
        match statement {
            ConnectorStatement::Create { name, if_not_exists: false, .. } if names.contains(name) => {
                let error = name.error(format!("The connector {name} exists already."));
                return Err(error.with_hint("Drop it first, or write IF NOT EXISTS.").into());
            }
            ConnectorStatement::Create { name, settings, .. } => {
                // A connector that is not dropped yet may hold something that this one needs, such as a replication slot.
                if !names.contains(name) && self.0.values().all(|exists| *exists) {
                    worker.validate(&config(name, settings))?;
                }
                self.0.insert(name.node.clone(), true);
            }
            ConnectorStatement::Drop { name, if_exists: false } | ConnectorStatement::Describe(name) if !names.contains(name) => {
                let error = name.error(format!("There is no connector {name}.")).suggest(name, &names);
                return Err(error.or_hint("SHOW CONNECTORS lists them.").into());
            }
            ConnectorStatement::Drop { name, .. } => self.0.extend(names.contains(name).then(|| (name.node.clone(), false))),
            ConnectorStatement::Describe(_) | ConnectorStatement::List(_) | ConnectorStatement::Plugins => {}
        }
        Ok(())
    }
}

pub fn run(session: &Session, statement: &ConnectorStatement) -> Result<Value, ApiError> {
    let worker = Worker::of(session)?;
    let warning = |message: String| Ok(json!({ "@type": "warning_entity", "message": message }));
    match statement {
        ConnectorStatement::Create { name, if_not_exists: true, .. } if worker.names()?.contains(name) => {
            warning(format!("Connector {name} already exists"))
        }
        ConnectorStatement::Create { name, settings, .. } => worker.create(&config(name, settings)),
        ConnectorStatement::Drop { name, if_exists } => match worker.delete(name) {
            Ok(entity) => Ok(entity),
            Err(failure) if *if_exists && failure.status == Some(404) => warning(format!("Connector '{name}' does not exist.")),
            Err(failure) => Err(refusal(failure)),
        },
        ConnectorStatement::Describe(name) => {
            let (Summary { class, status, .. }, topics) = worker.0.summary(name, ANSWER_MAX).map_err(refusal)?;
            let sources = describe::of_topics(session, &topics)?;
            Ok(
                json!({ "@type": "connector_description", "connectorClass": class, "status": status, "sources": sources, "topics": topics }),
            )
        }
        ConnectorStatement::List(kind) => worker.list(*kind),
        ConnectorStatement::Plugins => worker.plugins(),
    }
}

struct Worker(ConnectClient);

impl Worker {
    fn of(session: &Session) -> Result<Worker, ApiError> {
        memory::settle()?;
        let client = session.service.settings.connect.clone().ok_or_else(|| {
            Error::new("This server knows no Connect worker.")
                .with_hint(format!("Start one with `ottla connect serve`, and give this server its address in {CONNECT_URL}."))
        })?;
        if session.user.name.is_none() {
            return Ok(Worker(client));
        }
        if !client.needs_login().map_err(refusal)? {
            return Err(Code::Forbidden.error(
                "The Connect worker has no logins, so it can't apply your ACLs. Start it with authentication.method=BASIC.",
            ));
        }
        Ok(Worker(client.with_login_of(session.user.security())))
    }

    fn send(&self, method: &str, path: &[&str], body: Option<&Value>) -> Result<Value, ConnectFailure> {
        self.0.send(method, path, "", body, ANSWER_MAX)
    }

    fn names(&self) -> Result<Vec<String>, ApiError> {
        let names = self.send("GET", &["connectors"], None).map_err(refusal)?;
        Ok(items(&names).filter_map(Value::as_str).map(str::to_owned).collect())
    }

    fn validate(&self, config: &Value) -> Result<(), ApiError> {
        let path = ["connector-plugins", config[CLASS].as_str().unwrap_or_default(), "config", "validate"];
        let answer = self.send("PUT", &path, Some(config)).map_err(|failure| refusal_of(config, failure))?;
        let mut lines = String::new();
        for setting in items(&answer["configs"]).map(|setting| &setting["value"]) {
            let name = setting["name"].as_str().unwrap_or_default();
            lines.extend(items(&setting["errors"]).filter_map(Value::as_str).map(|error| format!("\n{name}: {error}")));
        }
        if lines.is_empty() {
            return Ok(());
        }
        Err(Code::BadStatement.error(format!("The worker refuses the settings.{}", without_secrets(&lines, config))))
    }

    fn create(&self, config: &Value) -> Result<Value, ApiError> {
        let name = &config["name"];
        let answer = self.send("POST", &["connectors"], Some(&json!({ "name": name, "config": config })));
        let answer = answer.map_err(|failure| refusal_of(config, failure))?;
        let shown = json!({ "name": name, CLASS: config[CLASS] });
        let info = json!({ "name": name, "config": shown, "tasks": answer["tasks"], "type": answer["type"] });
        let warnings: Value = items(&answer["warnings"]).map(|message| json!({ "message": message })).collect();
        Ok(json!({ "@type": "connector_info", "info": info, "warnings": warnings }))
    }

    fn delete(&self, name: &str) -> Result<Value, ConnectFailure> {
        // Only Ottla's worker tells what a connector leaves behind.
        let notices = self.send("GET", &["connectors", name, "notices"], None).unwrap_or_default();
        self.send("DELETE", &["connectors", name], None)?;
        let warnings = Value::from_iter(notices["deletion"].as_str().map(|message| json!({ "message": message })));
        Ok(json!({ "@type": "drop_connector", "connectorName": name, "warnings": warnings }))
    }

    fn list(&self, kind: Option<ConnectorKind>) -> Result<Value, ApiError> {
        let all = self.0.summaries(ANSWER_MAX).map_err(refusal)?;
        let chosen = all.iter().filter(|one| kind.is_none_or(|kind| one.status["type"] == kind.to_string().to_lowercase()));
        let rows = chosen.map(|one| {
            json!({ "name": one.name, "type": one.status["type"], "className": one.class, "state": state(one), "cause": one.cause() })
        });
        Ok(json!({ "@type": "connector_list", "connectors": Value::from_iter(rows) }))
    }

    fn plugins(&self) -> Result<Value, ApiError> {
        let all = self.send("GET", &["connector-plugins"], None).map_err(refusal)?;
        let rows = items(&all).map(|one| json!({ "className": one["class"], "type": one["type"], "version": one["version"] }));
        Ok(json!({ "@type": "connector_plugins_list", "connectorsPlugins": Value::from_iter(rows) }))
    }
}

/// The statement's name wins over a setting `name`.
fn config(name: &str, settings: &[(Name, String)]) -> Value {
    settings.iter().map(|(name, value)| (name.as_str(), value.as_str())).chain([("name", name)]).collect()
}

/// Scripts for ksqlDB look for this form.
fn state(connector: &Summary) -> String {
    let (state, tasks) = (connector.status["connector"]["state"].as_str().unwrap_or("UNASSIGNED"), connector.tasks());
    if state != "RUNNING" {
        return state.to_owned();
    }
    let running = tasks.iter().filter(|task| task["state"] == "RUNNING").count();
    let state = if running == 0 && !tasks.is_empty() { "WARNING" } else { state };
    format!("{state} ({running}/{} tasks RUNNING)", tasks.len())
}

fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}

/// Apache's worker may repeat the settings in its message.
fn refusal_of(config: &Value, failure: ConnectFailure) -> ApiError {
    refusal(ConnectFailure { message: without_secrets(&failure.message, config), ..failure })
}

fn refusal(ConnectFailure { status, message }: ConnectFailure) -> ApiError {
    match status {
        Some(401) => Code::Forbidden.error(
            "The Connect worker refuses the login. It must know your name and password, and this server needs authentication.method=BASIC.",
        ),
        Some(403) => Code::Forbidden.error(message),
        None | Some(429 | 502..) => Code::Unavailable.error(message),
        // Apache's worker answers 500 for an unknown class.
        Some(_) => Code::BadStatement.error(message),
    }
}
