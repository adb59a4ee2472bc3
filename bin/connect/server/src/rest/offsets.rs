//! The requests about a connector's position: its offsets, and the replay of its dead letters.

use super::changes::Change;
use super::{Call, Reply, body, ok};
use crate::host::{TaskHost, at_once};
use crate::limits::WORKER_JOB_MAX;
use crate::loaded::Loaded;
use crate::metastore::{Definition, Target};
use ottla_connect_runtime::{self as runtime, Connector, Io, Offset};
use ottla_core::security::Operation;
use ottla_service::error::{Code, Error};
use ottla_service::threads::poll_until;
use ottla_service::topics;
use serde_json::json;

pub fn list(call: &Call) -> Reply {
    let stored = call.access()?.full()?;
    ok(&json!({ "offsets": run(call, &stored.definition, |connector, io| at_once(connector.offsets(io)))? }))
}

pub fn alter(call: &Call) -> Reply {
    const FORM: &str = r#"The body must have the form {"offsets": [{"partition": {…}, "offset": {…}}]}."#;
    let offsets = serde_json::from_value::<Vec<Offset>>(body::object(&call.body)?.remove("offsets").unwrap_or_default());
    let offsets = offsets.ok().filter(|offsets| !offsets.is_empty()).ok_or_else(|| Code::BadRequest.error(FORM))?;
    alone(call, &in_state(call, Target::Stopped)?, |connector, io| at_once(connector.alter_offsets(io, &offsets)))?;
    call.log(&call.name, "the connector has new offsets");
    ok(&json!({ "message": "The offsets are changed." }))
}

pub fn reset(call: &Call) -> Reply {
    let (change, own, topic) = (in_state(call, Target::Stopped)?, &call.worker.node.own, call.worker.offsets_topic(&call.name));
    // Only a reset replaces a lost topic.
    if own.topic(&topic.name)?.is_none() {
        topics::create(own, topic)?;
    }
    let notice = alone(call, &change, |connector, io| at_once(connector.reset_offsets(io)))?;
    call.log(&call.name, "the connector's offsets are reset");
    let notice = call.worker.tasks.report(&call.name).scrubber.scrub(&notice.unwrap_or_default());
    ok(&json!({ "message": format!("The offsets are reset. {notice}").trim_end() }))
}

/// Answers when the task has passed the letters, or can't go on. The order stays in force after that.
pub fn replay(call: &Call) -> Reply {
    let (change, report) = (in_state(call, Target::Running)?, || call.worker.tasks.report(&call.name));
    if change.stored.definition.is_sink() {
        call.user.require(Operation::Read, &change.stored.definition.writes)?;
    }
    let (letters, before) =
        alone(call, &change, |connector, io| Ok((at_once(connector.order_replay(io))?, report().status.counters)))?;
    drop(change);
    call.log(&call.name, "the connector delivers its dead letters again");
    let is_finished = |status: &runtime::Status| letters == 0 || (status.is_open && !status.is_replaying);
    let mut last = report();
    poll_until::<Error>(WORKER_JOB_MAX, || {
        last = report();
        Ok(is_finished(&last.status) || last.failure.is_some() || last.status.outage.is_some())
    })?;
    let replayed = last.status.counters.replayed.saturating_sub(before.replayed);
    let failed = last.status.counters.skipped.saturating_sub(before.skipped).min(letters.saturating_sub(replayed));
    ok(&json!({ "letters": letters, "replayed": replayed, "failed": failed, "finished": is_finished(&last.status) }))
}

fn in_state(call: &Call, target: Target) -> Result<Change<'_>, Error> {
    let change = call.change()?;
    if change.stored.target == target {
        return Ok(change);
    }
    let (state, command) = if target == Target::Running { ("RUNNING", "resume") } else { ("STOPPED", "stop") };
    Err(Code::BadRequest
        .error(format!("The connector must be {state} for this. Run `ottla connect {command} {}` first.", call.name)))
}

/// Runs a job that fences the connector's tasks. So this worker must be active, and its own task must wait.
fn alone<T>(call: &Call, change: &Change<'_>, job: impl FnOnce(&Connector, &Io) -> runtime::Result<T>) -> Result<T, Error> {
    call.worker.tasks.interrupt(&call.name, || {
        if change.writer.is_current() {
            run(call, &change.stored.definition, job)
        } else {
            Err(Code::NotReady.error("This worker is no longer active."))
        }
    })
}

fn run<T>(call: &Call, definition: &Definition, job: impl FnOnce(&Connector, &Io) -> runtime::Result<T>) -> Result<T, Error> {
    let loaded = Loaded::open(&call.worker.settings, definition);
    let host = TaskHost::for_request(&call.worker, definition, &loaded);
    host.prepare().and_then(|()| job(loaded.connector()?, &host.into_io())).map_err(|error| {
        let code = if matches!(error, runtime::Error::Fatal(_)) { Code::BadRequest } else { Code::Unavailable };
        code.error(loaded.scrubber.scrub(&error.to_string()))
    })
}
