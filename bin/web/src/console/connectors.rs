//! The console's HTTP handlers for connectors. They ask a worker of Ottla or Apache, and pass on no setting but the class.

use crate::client::connect::{ConnectClient, Summary};
use crate::configuration::CONSOLE_CONNECT_URL;
use crate::http::limits::HANDLERS_MAX;
use crate::http::{Call, Refusal, Reply};
use serde_json::{Value, json};
use std::time::Duration;
use tokio::sync::{Semaphore, SemaphorePermit};

/// Time for a list or a status.
const LOOKUP_MAX: Duration = Duration::from_secs(6);
/// Time for a change. The page waits a minute.
const CHANGE_MAX: Duration = Duration::from_secs(50);

/// Handlers that wait for the worker. A worker that hangs must leave threads for the console's other pages.
static WAITING: Semaphore = Semaphore::const_new(HANDLERS_MAX / 4);

/// `GET /api/connectors`
pub fn list(call: &mut Call) -> Result<Reply, Refusal> {
    if call.here().connect.is_none() {
        return Ok(Reply::Json(json!({ "has_worker": false, "items": [] })));
    }
    let (client, _place) = connect(call)?;
    let items: Value = client.summaries(LOOKUP_MAX)?.iter().map(row).collect();
    Ok(Reply::Json(json!({ "has_worker": true, "items": items })))
}

/// `GET /api/connectors/{name}`
pub fn describe(call: &mut Call) -> Result<Reply, Refusal> {
    let (client, _place) = connect(call)?;
    let (summary, topics) = client.summary(call.part("name"), LOOKUP_MAX)?;
    let mut answer = row(&summary);
    (answer["status"], answer["topics"]) = (summary.status, topics.into());
    Ok(Reply::Json(answer))
}

/// `POST /api/connectors/{name}/pause`
pub fn pause(call: &mut Call) -> Result<Reply, Refusal> {
    change(call, "PUT", "pause", "")
}

/// `POST /api/connectors/{name}/resume`
pub fn resume(call: &mut Call) -> Result<Reply, Refusal> {
    change(call, "PUT", "resume", "")
}

/// `POST /api/connectors/{name}/restart`
pub fn restart(call: &mut Call) -> Result<Reply, Refusal> {
    change(call, "POST", "restart", "includeTasks=true")
}

fn change(call: &Call, method: &str, verb: &str, query: &str) -> Result<Reply, Refusal> {
    let (client, _place) = connect(call)?;
    client.send(method, &["connectors", call.part("name"), verb], query, None, CHANGE_MAX)?;
    Ok(Reply::Json(json!({})))
}

fn row(connector: &Summary) -> Value {
    // Only Ottla's workers have these figures, and their connectors have one task.
    let task = &connector.status["tasks"][0];
    json!({
        "name": connector.name,
        "type": connector.status["type"],
        "class": connector.class,
        "state": state(connector),
        "cause": connector.cause(),
        "cause_age_ms": task["problem_age_ms"],
        "lag": task["lag"],
        "lag_bytes": task["lag_bytes"],
        "retained_bytes": task["retained_bytes"],
    })
}

/// A worker calls a connector `RUNNING` whatever its tasks do.
fn state(connector: &Summary) -> &str {
    let has_task = |state: &str| connector.tasks().iter().any(|task| task["state"] == state);
    match connector.status["connector"]["state"].as_str().unwrap_or("UNASSIGNED") {
        "RUNNING" if has_task("FAILED") => "FAILED",
        "RUNNING" if has_task("UNASSIGNED") => "UNASSIGNED",
        "RUNNING" if connector.cause().is_some() => "WAITING",
        state => state,
    }
}

fn connect(call: &Call) -> Result<(ConnectClient, SemaphorePermit<'static>), Refusal> {
    let missing = || Refusal::new(409, "NO_CONNECT_WORKER", format!("This broker knows no worker. Set {CONSOLE_CONNECT_URL}."));
    let worker = call.here().connect.as_ref().ok_or_else(missing)?;
    let place = WAITING.try_acquire().map_err(|_| Refusal::busy("Too many requests wait for the Connect worker. Try again."))?;
    Ok((worker.client(call.caller(), call.header("authorization"))?, place))
}
