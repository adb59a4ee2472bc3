//! [`Server`]: starts and stops the threads of a worker.

use crate::settings::{CONNECT, Settings};
use crate::worker::Worker;
use crate::{monitor, rest};
use ottla_service::commands;
use ottla_service::http::Port;
use ottla_service::settings::Sources;
use ottla_shell::logs::{self, Logs};
use slog::{info, o, warn};
use std::sync::Arc;

/// A running worker. Its listener stays open until the process ends.
pub struct Server {
    worker: Arc<Worker>,
    /// The URL of the listener.
    pub url: String,
    logs: Logs,
}

impl Server {
    /// Starts a worker, which logs to stderr. The brokers need not run yet. The error is a sentence.
    pub fn start(sources: &Sources) -> Result<Server, String> {
        let failed = |error: std::io::Error| format!("a thread can't start: {error}");
        let settings = Settings::read(sources)?;
        let port = Port::bind(&settings.server)?;
        let (url, advertised) = (port.endpoint.to_string(), settings.advertised(port.own_endpoint())?);
        let (log, logs) = logs::start(settings.server.log).map_err(failed)?;
        let log = log.new(o!("component" => "connect"));
        settings.warnings.iter().for_each(|warning| warn!(log, "{warning}"));
        port.warn_of_risks(&settings.server, &log);
        let worker = Arc::new(Worker::new(settings, advertised, log));
        rest::serve(port, &worker)?;
        let follow = commands::follow as fn(&Arc<Worker>);
        for (name, run) in [("commands", follow), ("monitor", monitor::watch_tasks), ("rights", monitor::watch_rights)] {
            let worker = worker.clone();
            CONNECT.spawn(name, move || run(&worker)).map_err(failed)?;
        }
        info!(worker.node.log, "the Connect worker has started"; "url" => &url, "group" => &worker.settings.group);
        Ok(Server { worker, url, logs })
    }

    /// Lets the tasks finish their batches, and a standby take over.
    pub fn stop(self) {
        self.worker.tasks.close();
        self.worker.node.resign();
        info!(self.worker.node.log, "the Connect worker has stopped");
        self.logs.finish();
    }
}
