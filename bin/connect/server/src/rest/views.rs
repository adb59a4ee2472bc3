//! The answers about the worker and its connectors.

use super::{Call, Reply, ok};
use crate::access::Access;
use crate::loaded::Loaded;
use crate::metastore::{Definition, Stored, Target};
use crate::secrets;
use crate::task::Report;
use crate::worker::Worker;
use hyper::StatusCode;
use ottla_service::error::Code;
use ottla_service::node::Role;
use ottla_system::datetime::now_ms;
use ottla_web::http::Body;
use ottla_web::metrics::exposition::CONTENT_TYPE;
use serde_json::{Value, json};

pub const VERSION: &str = env!("CARGO_PKG_VERSION");
const HELD_NOTICE: &str =
    "This connector is a held copy. Leave its slot and its publication alone: the original may still use them.";

pub fn about(call: &Call) -> Reply {
    ok(&json!({ "version": VERSION, "commit": "ottla", "kafka_cluster_id": call.worker.node.view().cluster_id }))
}

pub fn health(call: &Call) -> Reply {
    let role = call.worker.node.role();
    let (code, status, message) = if call.worker.node.view().problem().is_some() {
        (StatusCode::INTERNAL_SERVER_ERROR, "unhealthy", "The worker can't use its command topic or its group. Its log says why.")
    } else if role == Role::Starting {
        (StatusCode::SERVICE_UNAVAILABLE, "starting", "No worker has taken over yet.")
    } else {
        (StatusCode::OK, "healthy", "The worker takes requests.")
    };
    Ok(Body::json(code, &json!({ "status": status, "message": message, "role": role.name() })))
}

pub fn metrics(call: &Call) -> Reply {
    Ok(Body::whole(StatusCode::OK, CONTENT_TYPE, crate::metrics::page(&call.worker, &call.user)?))
}

pub fn list(call: &Call) -> Reply {
    let all = Access::all(&call.worker, &call.user)?;
    if call.query.iter().all(|(name, _)| name != "expand") {
        return ok(&all.iter().map(|access| access.stored.definition.name.as_str()).collect());
    }
    let expand = |access: &Access| {
        let status = call.has("expand", "status").then(|| ("status", status_of(&call.worker, access)));
        let stored = access.full().ok().filter(|_| call.has("expand", "info"));
        Value::from_iter(status.into_iter().chain(stored.map(|stored| ("info", info(&stored.definition, stored.target)))))
    };
    ok(&all.iter().map(|access| (&access.stored.definition.name, expand(access))).collect())
}

pub fn connector(call: &Call) -> Reply {
    let stored = call.access()?.full()?;
    ok(&info(&stored.definition, stored.target))
}

pub fn config(call: &Call) -> Reply {
    ok(&json!(secrets::shown(&call.access()?.full()?.definition.config)))
}

pub fn tasks(call: &Call) -> Reply {
    let Stored { definition, target, .. } = call.access()?.full()?;
    ok(&task_id(&definition, target).iter().map(|id| json!({ "id": id, "config": secrets::shown(&definition.config) })).collect())
}

pub fn status(call: &Call) -> Reply {
    ok(&status_of(&call.worker, &call.access()?))
}

pub fn task_status(call: &Call) -> Reply {
    let status = status_of(&call.worker, &call.access()?);
    ok(status["tasks"].get(0).ok_or_else(|| Code::NotFound.error("A stopped connector has no task."))?)
}

pub fn topics(call: &Call) -> Reply {
    ok(&json!({ &call.name: { "topics": call.worker.tasks.used_topics(&call.access()?.stored) } }))
}

pub fn notices(call: &Call) -> Reply {
    ok(&json!({ "deletion": deletion_notice(&call.worker, &call.access()?.full()?) }))
}

pub fn deletion_notice(worker: &Worker, stored: &Stored) -> Option<String> {
    // The notice of a slot needs no password.
    let config = worker.settings.keys.open(&stored.definition).unwrap_or_else(|_| stored.definition.config.clone());
    let loaded = Loaded::new(&worker.settings, &config);
    let notice = loaded.connector?.deletion_notice()?;
    Some(if stored.is_held { HELD_NOTICE.to_owned() } else { loaded.scrubber.scrub(&notice) })
}

pub fn info(definition: &Definition, target: Target) -> Value {
    let tasks = Value::from_iter(task_id(definition, target));
    json!({ "name": definition.name, "config": secrets::shown(&definition.config), "tasks": tasks, "type": definition.kind() })
}

pub fn status_of(worker: &Worker, access: &Access) -> Value {
    let Stored { definition, target, .. } = &access.stored;
    let connector = json!({ "state": target, "worker_id": worker.node.advertised.address.to_string(), "version": VERSION });
    let tasks = Value::from_iter(task_id(definition, *target).map(|_| task(worker, access, connector.clone())));
    json!({ "name": definition.name, "connector": connector, "tasks": tasks, "type": definition.kind() })
}

fn task_id(definition: &Definition, target: Target) -> Option<Value> {
    (target != Target::Stopped).then(|| json!({ "connector": definition.name, "task": 0 }))
}

/// Adds the task's fields to those of its connector.
fn task(worker: &Worker, access: &Access, mut task: Value) -> Value {
    const PRIVATE: &str = "Only a user with the connector's rights can see this text.";
    let report = Report::of(worker, &access.stored);
    let text = |text: &String| json!(if access.shows_errors() { report.scrubber.scrub(text) } else { PRIVATE.to_owned() });
    let (status, counted) = (&report.status, report.status.counters);
    let counters = json!({
        "records_out": counted.written,
        "filtered_records": counted.filtered,
        "bad_records": counted.skipped,
        "dead_letters": counted.dead_letters,
        "replayed": counted.replayed,
    });
    let fields = [
        ("id", Some(json!(0))),
        ("state", Some(json!(report.state(access.stored.target)))),
        ("trace", report.failure.as_ref().map(text)),
        ("connected", Some(json!(status.is_open))),
        ("problem", status.outage.as_ref().map(|outage| text(&outage.cause))),
        ("problem_age_ms", status.outage.as_ref().map(|outage| json!((now_ms() - outage.since_ms).max(0)))),
        ("activity", status.activity.as_ref().map(text).or_else(|| status.is_replaying.then(|| json!("replays dead letters")))),
        ("warnings", Some(status.warnings.iter().map(text).collect())),
        ("lag", Some(json!(status.lag))),
        ("lag_bytes", Some(json!(status.lag_bytes))),
        ("retained_bytes", Some(json!(status.retained_bytes))),
        ("counters", Some(counters)),
    ];
    fields.into_iter().filter_map(|(name, value)| Some((name, value?))).for_each(|(name, value)| task[name] = value);
    task
}
