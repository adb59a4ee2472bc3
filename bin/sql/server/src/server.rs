//! [`Server`]: starts and stops the threads of a SQL server.

use crate::registry::SchemaRegistry;
use crate::service::Service;
use crate::settings::{Endpoint, SQL, Settings, Sources};
use crate::{commands, http, processing_log, queries};
use ottla_service::http::Port;
use ottla_shell::logs::{self, Logs};
use slog::{info, o, warn};
use std::sync::Arc;

/// A running server. Its listener stays open until the process ends.
pub struct Server {
    service: Arc<Service>,
    listening: Endpoint,
    logs: Logs,
}

impl Server {
    /// Starts a server, which logs to stderr. The brokers need not run yet.
    ///
    /// # Errors
    /// A sentence without a full stop: a setting is wrong, or the port or the state folder is taken.
    pub fn start(sources: &Sources) -> Result<Server, String> {
        let failed = |error: std::io::Error| format!("a thread can't start: {error}");
        let settings = Settings::read(sources)?;
        SchemaRegistry::connect(&settings)?;
        let port = Port::bind(&settings)?;
        let listening = port.endpoint.clone();
        let (log, logs) = logs::start(settings.log).map_err(failed)?;
        let log = log.new(o!("component" => "sql"));
        settings.warnings.iter().for_each(|warning| warn!(log, "{warning}"));
        port.warn_of_risks(&settings, &log);
        let advertised = settings.advertised.clone().unwrap_or_else(|| port.own_endpoint());
        let service = Arc::new(Service::new(settings, advertised, log)?);
        http::serve(port, &service)?;
        let follow = commands::follow as fn(&Arc<Service>);
        for (name, run) in
            [("commands", follow), ("monitor", queries::monitor), ("rights", queries::watch), ("log", processing_log::write)]
        {
            let service = service.clone();
            SQL.spawn(name, move || run(&service)).map_err(failed)?;
        }
        info!(service.log, "the SQL server has started"; "url" => %listening, "service_id" => &service.settings.service_id);
        Ok(Server { service, listening, logs })
    }

    /// The URL of the listener.
    pub fn url(&self) -> String {
        self.listening.to_string()
    }

    /// Commits the work of the queries, and lets a standby take over.
    pub fn stop(self) {
        self.service.queries.close();
        self.service.resign();
        self.service.processing_log.settle();
        info!(self.service.log, "the SQL server has stopped");
        self.logs.finish();
    }
}
