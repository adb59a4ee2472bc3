//! The answers about the server itself. They come from memory, so they never wait for a broker.

use crate::error::{ApiError, Code};
use crate::service::{Role, Service};
use crate::user::User;
use hyper::{Response, StatusCode};
use ottla_web::http::Body;
use serde_json::{Value, json};

const VERSION: &str = env!("CARGO_PKG_VERSION");

pub fn info(service: &Service) -> Value {
    let view = service.view();
    json!({ "KsqlServerInfo": {
        "version": VERSION,
        "kafkaClusterId": view.cluster_id,
        "ksqlServiceId": service.settings.service_id,
        "serverStatus": if view.problem().is_some() { "DEGRADED" } else { "RUNNING" },
        "role": service.role().name(),
    } })
}

pub fn metadata(service: &Service) -> Value {
    let clusters = json!({ "kafka-cluster": service.view().cluster_id, "ksql-cluster": service.settings.service_id });
    json!({ "version": VERSION, "clusterId": { "id": "", "scope": { "path": [], "clusters": clusters } } })
}

pub fn health(service: &Service) -> Response<Body> {
    let view = service.view();
    let checks = [
        ("metastore", service.role() != Role::Starting),
        ("kafka", view.reading_problem.is_none()),
        ("commandRunner", view.election_problem.is_none()),
    ];
    let is_healthy = checks.iter().all(|(_, is_healthy)| *is_healthy);
    let details = Value::from_iter(checks.map(|(name, is_healthy)| (name, json!({ "isHealthy": is_healthy }))));
    let (status, state) = if is_healthy { (StatusCode::OK, "READY") } else { (StatusCode::SERVICE_UNAVAILABLE, "INITIALIZING") };
    Body::json(status, &json!({ "isHealthy": is_healthy, "details": details, "serverState": state }))
}

/// The user's own statements. Only one that succeeds reaches the command topic.
pub fn statuses(service: &Service, user: &User) -> Value {
    let metastore = service.metastore();
    let own = metastore.outcomes.iter().filter(|outcome| outcome.user == user.name);
    json!({ "commandStatuses": Value::from_iter(own.map(|outcome| (&outcome.command_id, "SUCCESS"))) })
}

pub fn status(service: &Service, user: &User, id: &str) -> Result<Value, ApiError> {
    let (metastore, id) = (service.metastore(), id.replace('`', ""));
    let outcome =
        metastore.outcomes.iter().find(|outcome| outcome.user == user.name && outcome.command_id.replace('`', "") == id);
    let outcome = outcome.ok_or_else(|| Code::NotFound.error("There is no such command. /status lists them."))?;
    Ok(json!({ "status": "SUCCESS", "message": outcome.message, "queryId": outcome.query_id }))
}
