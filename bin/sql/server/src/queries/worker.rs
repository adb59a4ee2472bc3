//! [`Worker`]: the thread that drives one query's runner over sockets, and starts it again after a failure.

use super::mailbox::Mailbox;
use super::{Deployed, Report, Rights};
use crate::commands::{CommandWriter, Metastore};
use crate::error::ApiError;
use crate::processing_log::{Gated, Reporter};
use crate::service::Service;
use crate::settings::SQL;
use crate::threads::{Flag, lock};
use ottla_client::Driver;
use ottla_sql_runtime::{Counters, End, Phase, Runner, Status};
use ottla_system::datetime::now_ms;
use slog::{Logger, error, info, o, warn};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// The pause before a restart doubles from the first to the second.
const PAUSES: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(60));
/// A restarted query counts as repaired when it has run for so long.
const PROBATION: Duration = Duration::from_secs(5);
/// A query logs at most one bad record or failed expression in this time. The metrics count all.
const WARN_EVERY: Duration = Duration::from_secs(1);

pub struct Worker {
    job: Arc<Job>,
    thread: JoinHandle<()>,
}

struct Job {
    service: Arc<Service>,
    name: String,
    store_name: String,
    deployed: Deployed,
    /// `None` if the worker only follows the changelog.
    writer: Option<Arc<CommandWriter>>,
    report: Arc<Mutex<Report>>,
    mailbox: Mailbox,
    stop: Flag,
    log: Logger,
}

impl Worker {
    pub fn start(
        service: &Arc<Service>,
        metastore: &Metastore,
        name: &str,
        deployed: Deployed,
        writer: Option<Arc<CommandWriter>>,
    ) -> std::io::Result<Worker> {
        let job = Arc::new(Job {
            service: service.clone(),
            name: name.to_owned(),
            store_name: metastore.store_name(name),
            log: service.log.new(o!("query" => deployed.query.id.clone())),
            deployed,
            writer,
            report: service.queries.report_of(name),
            mailbox: Mailbox::default(),
            stop: Flag::default(),
        });
        lock(&job.report).is_confirmed = false;
        lock(&job.report).error = None;
        Ok(Worker { job: job.clone(), thread: SQL.spawn("query", move || job.run())? })
    }

    /// Whether it runs this version of the query, in this term.
    pub fn runs(&self, deployed: &Deployed, writer: Option<Arc<CommandWriter>>) -> bool {
        Arc::ptr_eq(&self.job.deployed.deployment, &deployed.deployment)
            && !self.job.stop.is_set()
            && self.job.writer.as_ref().map(Arc::as_ptr) == writer.as_ref().map(Arc::as_ptr)
    }

    /// `None` if the worker only follows the changelog.
    pub fn mailbox(&self) -> Option<&Mailbox> {
        self.job.writer.as_ref().map(|_| &self.job.mailbox)
    }

    /// Stops the workers side by side, and waits for them.
    pub fn stop_all(workers: Vec<Worker>) {
        workers.iter().for_each(|worker| worker.job.stop.set());
        workers.into_iter().for_each(|worker| drop(worker.thread.join()));
    }
}

impl Job {
    fn run(&self) {
        let (mut pause, mut reporter) = (PAUSES.0, Reporter::persistent(&self.service, &self.deployed));
        loop {
            let end = catch_unwind(AssertUnwindSafe(|| self.attempt(&mut reporter)));
            let is_new = match end.unwrap_or_else(|_| End::Failed(ApiError::bug().message)) {
                End::Stopped => return,
                End::Fenced => {
                    info!(self.log, "another server or a timeout has ended the query's transaction");
                    true
                }
                End::Failed(reason) => {
                    error!(self.log, "the query has stopped, and will start again"; "reason" => &reason);
                    if self.writer.is_some() {
                        reporter.report_failure(&reason);
                    }
                    let mut report = lock(&self.report);
                    let had_run = report.error.is_none();
                    report.fail(&reason);
                    had_run
                }
            };
            pause = if is_new { PAUSES.0 } else { PAUSES.1.min(pause * 2) };
            // A new runner fences all others, so a server that is no longer active must not start one.
            if self.stop.wait(pause) || self.writer.as_ref().is_some_and(|writer| !writer.is_current()) {
                return;
            }
        }
    }

    fn attempt(&self, reporter: &mut Reporter) -> End {
        let store = self.service.queries.stores.store(&self.store_name);
        let mut runner = if self.writer.is_some() {
            let (plan, settings) = self.deployed.prepare(&self.name);
            Runner::active(plan, settings, Gated::for_author(&self.service, &self.deployed), store)
        } else {
            Runner::standby(&self.name, store)
        };
        runner.quote_records(self.service.settings.processing_log.includes_rows);
        let earlier = lock(&self.report).status.counters;
        let (mut healthy_since, mut next_warning) = (Instant::now(), Instant::now());
        let mut delivery = None;
        let claim = Rights::claim(&self.service, &self.deployed).filter(|_| self.writer.is_some());
        let end = Driver::default().run(&mut self.service.own.client(), |exchange| {
            // The thread that starts and stops workers may be waiting for a broker.
            if !self.service.queries.rights.allows(claim.as_ref()) {
                self.stop.set();
            }
            if self.stop.is_set() {
                runner.stop();
            }
            delivery = self.mailbox.deliver(&mut runner).or(delivery.take());
            let polled = runner.poll(exchange, now_ms());
            if let Some(delivery) = delivery.take_if(|delivery| polled.is_ready() || delivery.is_over(&runner)) {
                delivery.end(&mut runner);
            }
            reporter.report_all(runner.take_incidents());
            self.publish(runner.status(), runner.has_progressed(), earlier, &mut healthy_since);
            if let Some(warning) = runner.take_warnings().first().filter(|_| Instant::now() >= next_warning) {
                warn!(self.log, "{warning}");
                next_warning = Instant::now() + WARN_EVERY;
            }
            polled.map(Ok)
        });
        end.unwrap_or_else(|failure| End::Failed(failure.to_string()))
    }

    fn publish(&self, status: &Status, has_progressed: bool, mut counters: Counters, healthy_since: &mut Instant) {
        let mut report = lock(&self.report);
        if let Some(problem) = status.problem.as_ref().filter(|_| report.status.problem.is_none()) {
            warn!(self.log, "the query waits"; "reason" => problem);
        }
        if status.problem.is_some() || matches!(status.phase, Phase::Starting | Phase::Restoring) {
            *healthy_since = Instant::now();
        } else if healthy_since.elapsed() >= PROBATION {
            report.error = None;
        }
        report.is_confirmed = has_progressed;
        counters += status.counters;
        let measured = report.status.lag;
        report.status = Status { counters, ..status.clone() };
        if !report.knows_lag() {
            report.status.lag = measured;
        }
    }
}
