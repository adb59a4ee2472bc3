//! The commands that check or change connectors. They tell their results on standard error.

use crate::connection::Worker;
use crate::file::{ConnectorFile, read_json};
use crate::views::{failed_part, items};
use ottla_client::printable_lines;
use ottla_service::threads::poll_until;
use ottla_tools::cli::{Failed, print};
use serde_json::Value;
use std::path::Path;
use std::time::Duration;

/// A command waits so long for a connector's new state.
const STATE_MAX: Duration = Duration::from_secs(30);

pub fn validate(files: &[ConnectorFile], worker: &Worker) -> Result<(), Failed> {
    let mut problems = Vec::new();
    for file @ ConnectorFile { name, class, request } in files {
        let answer = worker.send("PUT", &["connector-plugins", class, "config", "validate"], "", Some(&request["config"]));
        let answer = answer.map_err(|Failed(why)| Failed(file.scrub(&why)))?;
        warn(name, &answer);
        if answer["error_count"] == 0 {
            say(&format!("Connector {name} is valid."));
            continue;
        }
        problems.push(format!("Connector {name} is invalid:"));
        for setting in items(&answer["configs"]).map(|config| &config["value"]) {
            problems.extend(
                items(&setting["errors"]).map(|error| format!("{}: {}", text(&setting["name"]), file.scrub(text(error)))),
            );
        }
    }
    if problems.is_empty() { Ok(()) } else { Err(Failed(problems.join("\n"))) }
}

pub fn create(files: &[ConnectorFile], worker: &Worker) -> Result<(), Failed> {
    files.iter().try_for_each(|file| after_saving(worker, file, worker.send("POST", &["connectors"], "", Some(&file.request))))
}

pub fn update(files: &[ConnectorFile], worker: &Worker) -> Result<(), Failed> {
    for file in files {
        // Only the request that creates a connector takes its first state.
        let answer = if file.request["initial_state"].is_null() || !worker.find(&file.name, "status")?.is_null() {
            worker.send("PUT", &["connectors", &file.name, "config"], "", Some(&file.request["config"]))
        } else {
            worker.send("POST", &["connectors"], "", Some(&file.request))
        };
        after_saving(worker, file, answer)?;
    }
    Ok(())
}

pub fn halt(worker: &Worker, name: &str, verb: &str, state: &str) -> Result<(), Failed> {
    set_state(worker, name, verb, state).map(|()| say(&format!("Connector {name} is {}.", state.to_lowercase())))
}

pub fn resume(worker: &Worker, name: &str) -> Result<(), Failed> {
    set_state(worker, name, "resume", "RUNNING").and_then(|()| await_start(worker, name))
}

pub fn restart(worker: &Worker, name: &str) -> Result<(), Failed> {
    worker.send("POST", &["connectors", name, "restart"], "includeTasks=true", None).and_then(|_| await_start(worker, name))
}

pub fn offsets(worker: &Worker, name: &str, file: Option<&Path>) -> Result<(), Failed> {
    if let Some(file) = file {
        say(text(&worker.send("PATCH", &["connectors", name, "offsets"], "", Some(&read_json(file)?))?["message"]));
    }
    print(&format!("{:#}\n", worker.ask("GET", name, "offsets")?))
}

/// A connector that ran before runs again afterwards.
pub fn reset(worker: &Worker, name: &str, is_confirmed: bool) -> Result<(), Failed> {
    let status = worker.ask("GET", name, "status")?;
    if !is_confirmed {
        let effect = if status["type"] == "sink" {
            "delivers all records that its topics still have again. It removes nothing from its target"
        } else {
            "copies its source again. Its topics get those rows twice, and never learn of rows that were deleted in a gap"
        };
        return Err(Failed(format!("After a reset, connector {name} {effect}. To go ahead, add --yes.")));
    }
    set_state(worker, name, "stop", "STOPPED")?;
    let answer =
        worker.ask("DELETE", name, "offsets").map_err(|Failed(why)| Failed(format!("{why}\nThe connector is stopped.")))?;
    say(text(&answer["message"]));
    if is_halted(&status) { await_start(worker, name) } else { resume(worker, name) }
}

pub fn replay(worker: &Worker, name: &str) -> Result<(), Failed> {
    let answer = worker.send("POST", &["connectors", name, "dead-letters", "replay"], "", None)?;
    let (letters, replayed) = (&answer["letters"], &answer["replayed"]);
    if *letters == 0 {
        say(&format!("Connector {name} has no new dead letters."));
        return Ok(());
    }
    say("warning: a replayed record can replace a newer one with the same key.");
    let result = format!("Connector {name} has delivered {replayed} of {letters} dead letters");
    if answer["finished"] != true {
        return Err(Failed(format!("{result} so far, and goes on when it can. See `ottla connect describe {name}`.")));
    }
    if answer["failed"] != 0 {
        return Err(Failed(format!(
            "{result}. Those that are still bad are dead letters again, with their causes in the headers."
        )));
    }
    say(&format!("{result}."));
    Ok(())
}

pub fn delete(worker: &Worker, name: &str) -> Result<(), Failed> {
    let notices = worker.find(name, "notices")?;
    worker.send("DELETE", &["connectors", name], "", None)?;
    say(&format!("Connector {name} is deleted."));
    notices["deletion"].as_str().into_iter().for_each(|notice| say(&format!("warning: {notice}")));
    Ok(())
}

fn after_saving(worker: &Worker, file: &ConnectorFile, answer: Result<Value, Failed>) -> Result<(), Failed> {
    warn(&file.name, &answer.map_err(|Failed(why)| Failed(format!("{}: {}", file.name, file.scrub(&why))))?);
    await_start(worker, &file.name)
}

/// Apache's workers answer before the state has changed.
fn set_state(worker: &Worker, name: &str, verb: &str, state: &str) -> Result<(), Failed> {
    worker.ask("PUT", name, verb)?;
    if poll_until(STATE_MAX, || worker.ask("GET", name, "status").map(|status| status["connector"]["state"] == state))? {
        return Ok(());
    }
    Err(Failed(format!("Connector {name} is not {state} yet. See `ottla connect describe {name}`.")))
}

/// Fails if the task fails at its start.
fn await_start(worker: &Worker, name: &str) -> Result<(), Failed> {
    let mut condition = None;
    poll_until(STATE_MAX, || {
        let mut status = worker.find(name, "status")?;
        if failed_part(&status).is_some() {
            // The trace may have a password.
            status = worker.summary(name)?.0.status;
        }
        if let Some(failed) = failed_part(&status) {
            return Err(Failed(format!("Connector {name} exists, but has failed: {}", text(&failed["trace"]))));
        }
        condition = condition_of(&status);
        Ok(condition.is_some())
    })?;
    say(&format!("Connector {name} {}.", condition.as_deref().unwrap_or("is still starting").trim_end_matches('.')));
    Ok(())
}

/// `None` while the connector starts.
fn condition_of(status: &Value) -> Option<String> {
    let task = &status["tasks"][0];
    if is_halted(status) {
        return Some(format!("is {}", text(&status["connector"]["state"]).to_lowercase()));
    }
    let runs = task["state"] == "RUNNING" && task["connected"] != false;
    task["problem"].as_str().map(|cause| format!("waits: {cause}")).or_else(|| runs.then(|| "runs".to_owned()))
}

fn is_halted(status: &Value) -> bool {
    ["PAUSED", "STOPPED"].contains(&text(&status["connector"]["state"]))
}

fn warn(name: &str, answer: &Value) {
    items(&answer["warnings"]).for_each(|warning| say(&format!("warning: {name}: {}", text(warning))));
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn say(line: &str) {
    eprintln!("{}", printable_lines(line));
}
