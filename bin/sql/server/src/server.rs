//! [`Server`]: starts and stops the threads of a SQL server.

use crate::registry::SchemaRegistry;
use crate::service::Service;
use crate::settings::{Endpoint, Settings, Sources};
use crate::{commands, http, processing_log, queries, threads};
use ottla_shell::logs::{self, Logs};
use slog::{info, o, warn};
use std::net::TcpListener;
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
        let (listener, listening, is_on_loopback) = bind(&settings)?;
        let (log, logs) = logs::start(settings.log).map_err(failed)?;
        let log = log.new(o!("component" => "sql"));
        settings.warnings.iter().for_each(|warning| warn!(log, "{warning}"));
        if settings.needs_login() && !listening.has_tls && !is_on_loopback {
            warn!(log, "passwords reach this server without encryption; begin the setting listeners with https://");
        }
        let has_certificate = settings.client.security.has_tls() && settings.client.has_prefix("ssl.key");
        if !settings.needs_login() && (settings.client.security.has_login() || has_certificate) {
            warn!(
                log,
                "each client of this server gets the rights of the server's own login, without a password; \
                set authentication.method=BASIC"
            );
        }
        let own = || Endpoint { address: listening.address.clone().with_host(), ..listening };
        let advertised = settings.advertised.clone().unwrap_or_else(own);
        let service = Arc::new(Service::new(settings, advertised, log)?);
        http::serve(listener, &service)?;
        let follow = commands::follow as fn(&Arc<Service>);
        for (name, run) in [
            ("sql-commands", follow),
            ("sql-monitor", queries::monitor),
            ("sql-rights", queries::watch),
            ("sql-log", processing_log::write),
        ] {
            let service = service.clone();
            threads::spawn(name, move || run(&service)).map_err(failed)?;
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

/// Returns the listener, its URL, and whether only this machine can reach it.
fn bind(settings: &Settings) -> Result<(TcpListener, Endpoint, bool), String> {
    let mut endpoint = settings.listener.clone();
    let failed =
        |error| format!("the server can't listen on {}: {error}. Choose another address with --listen", settings.listener);
    let addresses: Vec<_> = std::net::ToSocketAddrs::to_socket_addrs(&endpoint.address.to_bind()).map_err(failed)?.collect();
    let is_on_loopback = addresses.iter().all(|address| address.ip().to_canonical().is_loopback());
    if !is_on_loopback && !settings.needs_login() && !settings.allows_anonymous {
        return Err(format!(
            "other machines could reach {endpoint} and use the server's rights without a login. Set authentication.method=BASIC. \
             In a network that you trust, set ottla.allow.anonymous=true (KSQL_OTTLA_ALLOW_ANONYMOUS=true)"
        ));
    }
    let listener = TcpListener::bind(&addresses[..]).map_err(failed)?;
    endpoint.address.port = listener.local_addr().map_err(failed)?.port();
    Ok((listener, endpoint, is_on_loopback))
}
