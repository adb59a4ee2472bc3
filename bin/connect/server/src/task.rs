//! [`Task`]: the thread of one connector, for one definition, one target state and one term of the worker.
//!
//! A new task fences all others. So it first proves that this worker is still active, and does so again after it was fenced.

use crate::host::{Leash, TaskHost, at_once};
use crate::loaded::Loaded;
use crate::metastore::{Stored, Target};
use crate::secrets::Scrubber;
use crate::settings::CONNECT;
use crate::worker::Worker;
use ottla_client::printable;
use ottla_connect_runtime::{Error, Outage, Status};
use ottla_service::commands::CommandWriter;
use ottla_service::threads::{Flag, lock};
use ottla_system::datetime::now_ms;
use slog::{Logger, error, info, o, warn};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex, TryLockError};
use std::time::{Duration, UNIX_EPOCH};

const RESTART_PAUSE: Duration = Duration::from_secs(1);
/// A connector that does not run measures its lag so often.
const MEASURE_EVERY: Duration = Duration::from_secs(10);

/// What the tasks of one connector hand on to each other.
#[derive(Default)]
pub struct Handover {
    /// Held by the task that moves records.
    turn: Mutex<()>,
    pub report: Arc<Mutex<Report>>,
}

/// The condition of a connector. Its texts must pass the scrubber before anyone sees them.
#[derive(Clone, Default)]
pub struct Report {
    pub status: Status,
    /// Why the task has ended.
    pub failure: Option<String>,
    /// Whether the last check of a topic has found that the author lacks a right.
    pub is_denied: bool,
    pub scrubber: Scrubber,
}

#[derive(Clone)]
pub struct Task {
    worker: Arc<Worker>,
    stored: Stored,
    writer: Arc<CommandWriter>,
    log: Logger,
    pub handover: Arc<Handover>,
    pub stop: Flag,
}

impl Handover {
    pub fn is_idle(&self) -> bool {
        !matches!(self.turn.try_lock(), Err(TryLockError::WouldBlock))
    }
}

impl Report {
    pub const STATES: [&str; 4] = ["RUNNING", "PAUSED", "STOPPED", "FAILED"];

    pub fn state(&self, target: Target) -> &'static str {
        let [running, paused, stopped, failed] = Report::STATES;
        match target {
            Target::Running if self.failure.is_some() => failed,
            Target::Running => running,
            Target::Paused => paused,
            Target::Stopped => stopped,
        }
    }

    /// The report of a connector. A task without records asks for no right, so this adds the last verdict on its author.
    pub fn of(worker: &Worker, stored: &Stored) -> Report {
        let mut report = worker.tasks.report(&stored.definition.name);
        if stored.target != Target::Running || report.failure.is_some() {
            (report.status.outage, report.is_denied) = (None, false);
        } else if let Some((cause, since_ms)) = worker.claim(&stored.definition).and_then(|claim| worker.rights.pause(&claim)) {
            (report.status.outage, report.is_denied) = (Some(Outage { cause, since_ms }), true);
        }
        if stored.is_held {
            let cause = format!(
                "is held, because it comes from a backup or another cluster; when it runs nowhere else, run `ottla connect resume {}`",
                stored.definition.name
            );
            let started = worker.started.duration_since(UNIX_EPOCH).unwrap_or_default();
            let outage = Outage { cause: cause.clone(), since_ms: started.as_millis().try_into().unwrap_or_default() };
            report.status.outage = (stored.target == Target::Paused).then_some(outage);
            report.status.activity = Some(cause);
        }
        report.is_denied &= report.status.outage.is_some();
        report
    }
}

impl Task {
    pub fn start(worker: &Arc<Worker>, stored: &Stored, writer: &Arc<CommandWriter>, handover: Arc<Handover>) -> Task {
        let log = worker.node.log.new(o!("connector" => stored.definition.name.clone()));
        let task =
            Task { worker: worker.clone(), stored: stored.clone(), writer: writer.clone(), log, handover, stop: Flag::default() };
        task.spawn();
        task
    }

    pub fn runs(&self, stored: &Stored, writer: &Arc<CommandWriter>) -> bool {
        Arc::ptr_eq(&self.stored.definition, &stored.definition)
            && self.stored.target == stored.target
            && Arc::ptr_eq(&self.writer, writer)
    }

    /// Stops the thread. The next one begins when the result is dropped.
    pub fn replace(&mut self) -> Sender<()> {
        std::mem::take(&mut self.stop).set();
        self.spawn()
    }

    fn spawn(&self) -> Sender<()> {
        let (task, (hold, held)) = (self.clone(), channel());
        let mut report = lock(&self.handover.report);
        let started = CONNECT.spawn("task", move || task.live(&held));
        report.failure = started.err().map(|error| format!("the task's thread can't start: {error}"));
        (report.status.is_open, report.status.outage) = (false, None);
        hold
    }

    fn live(&self, held: &Receiver<()>) {
        let _ = held.recv();
        if self.stored.target == Target::Running {
            let _turn = lock(&self.handover.turn);
            self.run();
        }
        let mut pause = RESTART_PAUSE;
        while !self.stored.is_held && !self.stop.wait(pause) {
            self.measure();
            pause = MEASURE_EVERY;
        }
    }

    fn run(&self) {
        while !self.stop.is_set() && self.writer.is_current() {
            let bug = |_| Error::Fatal(ottla_service::error::Error::bug().message);
            let end = catch_unwind(AssertUnwindSafe(|| self.attempt())).unwrap_or_else(bug);
            let mut report = lock(&self.handover.report);
            let reason = report.scrubber.scrub(&end.to_string());
            report.status.is_open = false;
            match end {
                _ if self.stop.is_set() => return info!(self.log, "the task has stopped"),
                Error::Fatal(why) => {
                    report.failure = Some(why);
                    return error!(self.log, "the task has failed"; "reason" => printable(&reason));
                }
                Error::Outage(cause) => {
                    if report.status.outage.is_none() {
                        warn!(self.log, "the task can't start yet"; "reason" => printable(&reason));
                    }
                    let since_ms = report.status.outage.as_ref().map_or_else(now_ms, |outage| outage.since_ms);
                    report.status.outage = Some(Outage { cause, since_ms });
                }
                Error::Fenced | Error::Stopped => info!(self.log, "another worker or a timeout has ended the task"),
            }
            drop(report);
            self.stop.wait(RESTART_PAUSE);
        }
    }

    fn attempt(&self) -> Error {
        let definition = &self.stored.definition;
        let loaded = Loaded::open(&self.worker.settings, definition);
        {
            let mut report = lock(&self.handover.report);
            // The new scrubber may not know the secrets in older texts.
            report.status.warnings.clear();
            let outage = report.status.outage.take();
            report.status.outage = outage.map(|outage| Outage { cause: report.scrubber.scrub(&outage.cause), ..outage });
            report.scrubber = loaded.scrubber.clone();
        }
        let host = TaskHost::new(&self.worker, definition, Leash::until(&self.stop), self.handover.report.clone());
        match loaded.connector().and_then(|connector| host.prepare().map(|()| connector)) {
            Ok(connector) => {
                info!(self.log, "the task starts");
                at_once(connector.run(&host.into_io()))
            }
            Err(error) => error,
        }
    }

    fn measure(&self) {
        let loaded = Loaded::open(&self.worker.settings, &self.stored.definition);
        let Some(connector) = &loaded.connector else { return };
        let report = Arc::new(Mutex::new(Report { scrubber: loaded.scrubber.clone(), ..Report::default() }));
        let host = TaskHost::new(&self.worker, &self.stored.definition, Leash::until(&self.stop), report.clone());
        if host.prepare().is_ok() && at_once(connector.measure(&host.into_io())).is_ok() && !self.stop.is_set() {
            let (measured, status) = (&lock(&report).status, &mut lock(&self.handover.report).status);
            (status.lag, status.retained_bytes, status.lag_bytes) = (measured.lag, measured.retained_bytes, measured.lag_bytes);
        }
    }
}
