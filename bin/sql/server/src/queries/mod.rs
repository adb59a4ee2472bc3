//! [`Queries`]: keeps one worker for each persistent query of the metastore, and knows how each query is doing.

mod cleanup;
mod deployed;
pub mod flink;
mod mailbox;
mod monitor;
mod rights;
mod worker;

pub use cleanup::{delete_leftovers, delete_state};
pub use deployed::{Deployed, is_for_flink};
pub use monitor::{monitor, progress};
pub use ottla_service::rights::Basis;
pub use rights::{Rights, watch};

use crate::commands::{CommandWriter, Metastore};
use crate::service::Service;
use crate::settings::Settings;
use crate::store::Stores;
use crate::threads::{Flag, lock};
use crate::user::PATIENCE;
use ottla_service::node::Node;
use ottla_sql_runtime::dead_letter::Letter;
use ottla_sql_runtime::{Phase, Replayed, Status};
use ottla_system::datetime::now_ms;
use slog::warn;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use worker::Worker;

pub struct Queries {
    pub stores: Stores,
    pub rights: Rights,
    /// By the name of the runner.
    workers: Mutex<BTreeMap<String, Worker>>,
    /// By the name of the runner or of Flink's job. A report outlives a worker, so a pause resets no counter.
    reports: Mutex<BTreeMap<String, Arc<Mutex<Report>>>>,
    closed: Flag,
}

/// The condition of a query.
#[derive(Clone, Default)]
pub struct Report {
    pub status: Status,
    /// Why the query has stopped, and since when.
    pub error: Option<(String, i64)>,
    /// Why the query waits for the rights of its author, and since when. The text quotes no record.
    pub pause: Option<(String, i64)>,
    /// Whether this server has seen it work since its last start. Errors are not stored, so before that it may have failed.
    pub is_confirmed: bool,
}

impl Report {
    pub const STATES: [&str; 3] = ["RUNNING", "PAUSED", "ERROR"];

    pub fn state(&self, deployed: &Deployed) -> &'static str {
        let [running, paused, error] = Report::STATES;
        match (deployed.query.is_paused || self.pause.is_some(), &self.error) {
            (true, _) => paused,
            (false, Some(_)) => error,
            (false, None) => running,
        }
    }

    /// Whether a runner reads the inputs, and so sees their ends. The monitor measures the lag of other queries.
    fn knows_lag(&self) -> bool {
        matches!(self.status.phase, Phase::Running) && self.status.problem.is_none() && self.error.is_none()
    }

    fn fail(&mut self, reason: &str) {
        if self.error.as_ref().is_none_or(|(known, _)| known != reason) {
            self.error = Some((reason.to_owned(), now_ms()));
        }
    }
}

impl Queries {
    pub fn open(settings: &Settings, node: &Node<Metastore>) -> Result<Queries, String> {
        let folder = settings.state_folder.join(format!("service-{}", settings.service_id));
        let stores = Stores::open(&folder, settings.state_memory_bytes, node.log.clone())?;
        Ok(Queries {
            stores,
            rights: Rights::new(node),
            workers: Mutex::default(),
            reports: Mutex::default(),
            closed: Flag::default(),
        })
    }

    pub fn report(&self, deployed: &Deployed) -> Report {
        let report = lock(&self.reports).get(&deployed.deployment.name).map(|report| lock(report).clone());
        Report { pause: self.rights.pause(deployed), ..report.unwrap_or_default() }
    }

    /// Starts and stops workers. Without the writer of an active server, all of them only follow their changelogs.
    pub fn reconcile(&self, service: &Arc<Service>, metastore: &Metastore, writer: Option<&Arc<CommandWriter>>) {
        let mut workers = lock(&self.workers);
        if self.closed.is_set() {
            return;
        }
        let wanted: BTreeMap<String, Deployed> = metastore.queries().filter_map(|query| Some((query.runner()?, query))).collect();
        let may_work = |deployed: &Deployed| self.rights.allows(Rights::claim(service, deployed).as_ref());
        let writer_for = |deployed: &Deployed| writer.filter(|_| !deployed.query.is_paused && may_work(deployed)).cloned();
        let is_stale =
            |name: &String, worker: &mut Worker| !wanted.get(name).is_some_and(|query| worker.runs(query, writer_for(query)));
        Worker::stop_all(workers.extract_if(.., is_stale).map(|(_, worker)| worker).collect());
        if metastore.offset_end != service.metastore().offset_end {
            self.forget_others(service, metastore);
        }
        for (name, deployed) in wanted {
            if workers.contains_key(&name) {
                continue;
            }
            let writer = writer_for(&deployed);
            match Worker::start(service, metastore, &name, deployed, writer) {
                Ok(worker) => workers.extend([(name, worker)]),
                Err(error) => lock(&self.report_of(&name)).fail(&format!("The query's thread can't start: {error}.")),
            }
        }
    }

    /// Hands dead letters to a query, and waits until it has committed them or gives up.
    pub fn replay(&self, deployed: &Deployed, letters: Vec<Letter>) -> Replayed {
        let answer = lock(&self.workers).get(&deployed.deployment.name).and_then(Worker::mailbox).map(|to| to.send(letters));
        answer.and_then(|answer| answer.recv_timeout(2 * PATIENCE).ok()).unwrap_or_default()
    }

    pub fn stop_all(&self) {
        let mut workers = lock(&self.workers);
        Worker::stop_all(std::mem::take(&mut *workers).into_values().collect());
    }

    /// Stops all workers for good.
    pub fn close(&self) {
        self.closed.set();
        self.stop_all();
    }

    fn report_of(&self, name: &str) -> Arc<Mutex<Report>> {
        lock(&self.reports).entry(name.to_owned()).or_default().clone()
    }

    /// Removes the reports and the local state of queries that no longer exist.
    fn forget_others(&self, service: &Service, metastore: &Metastore) {
        let names = metastore.queries().flat_map(|query| [query.runner(), Some(query.deployment.name.clone())]).flatten();
        let known: BTreeSet<String> = names.map(|name| metastore.store_name(&name)).collect();
        lock(&self.reports).retain(|name, _| known.contains(&metastore.store_name(name)));
        let remove =
            |names: Vec<String>| names.iter().filter(|name| !known.contains(*name)).try_for_each(|name| self.stores.remove(name));
        if let Err(reason) = self.stores.names().and_then(remove) {
            warn!(service.log, "the server can't remove the state of a terminated query"; "reason" => reason);
        }
    }
}

/// A seed for `RANDOM` and `UUID`.
pub fn seed() -> u64 {
    ottla_system::entropy::entropy().map_or_else(|_| now_ms().unsigned_abs(), |[seed]| seed)
}
