//! [`HttpPorts`]: binds a broker's HTTP listeners, and decides what each one serves.
//!
//! The metrics and health pages answer even while the broker recovers its logs. The web console and the schema registry do not:
//! their connections wait in the kernel's accept queue until the broker has started.

use crate::configuration::{CONSOLE_LISTENER, HTTP_TLS, HttpPlace, METRICS_LISTENER, NodeConfiguration, REGISTRY_LISTENER};
use crate::console::ROUTES;
use crate::host::TokioHost;
use crate::http::{Assets, ConnectWorker, Front, Gateway, Here, Server, Sessions, SqlServer};
use crate::metrics::{Counted, Guard, Metrics};
use crate::registry::{Directory, RegistrySite, Service};
use crate::tls::{Credentials, ListenerCredentials};
use ottla_net::{Lookout, Node};
use slog::{Logger, warn};
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use tokio::runtime::Handle;

/// The paths and contents of the static files. The binary embeds them, so that a change of a page rebuilds nothing else.
pub struct EmbeddedFiles {
    /// The files of the console.
    pub console: &'static [(&'static str, &'static [u8])],
    /// The pages of the book.
    pub book: &'static [(&'static str, &'static [u8])],
}

/// The server and its listeners.
pub struct HttpPorts {
    server: Server,
    tls: Option<Credentials>,
    metrics: Option<(Metrics, SocketAddr)>,
    console: Option<(TcpListener, SocketAddr)>,
    registry: Option<(TcpListener, SocketAddr)>,
}

impl HttpPorts {
    /// Binds the listeners, and starts to serve health. The error is a sentence.
    pub fn bind(node: &NodeConfiguration, credentials: &ListenerCredentials, log: &Logger) -> Result<HttpPorts, String> {
        let server = Server::start().map_err(|error| format!("The HTTP thread can't start: {error}."))?;
        let guard = Guard::load(&node.http, credentials)?;
        let mut metrics = None;
        if let Some((listener, address)) = bind(&node.metrics, METRICS_LISTENER, "/metrics and /health", log)? {
            if let Some(warning) = guard.warning(address) {
                warn!(log, "{warning}");
            }
            let served = Metrics::serve(&server, listener, guard).map_err(|error| format!("{METRICS_LISTENER}: {error}."))?;
            metrics = Some((served, address));
        }
        let console = bind_for_users(node, &node.console.place, CONSOLE_LISTENER, "the console", log)?;
        let registry = bind_for_users(node, &node.registry, REGISTRY_LISTENER, "the schema registry", log)?;
        Ok(HttpPorts { server, tls: credentials.http.clone(), metrics, console, registry })
    }

    /// The runtime of the HTTP thread.
    pub fn runtime(&self) -> Handle {
        self.server.runtime().clone()
    }

    /// The URL of the metrics.
    pub fn metrics_url(&self) -> Option<String> {
        self.metrics.as_ref().map(|(_, address)| format!("{}://{address}/metrics", self.scheme()))
    }

    /// The URL of the console.
    pub fn console_url(&self) -> Option<String> {
        self.console.as_ref().map(|(_, address)| format!("{}://{address}/", self.scheme()))
    }

    /// The URL of the schema registry.
    pub fn registry_url(&self) -> Option<String> {
        self.registry.as_ref().map(|(_, address)| format!("{}://{address}", self.scheme()))
    }

    /// The broker's loop runs. `loggers` are the broker's log and its audit log. The error is a sentence.
    pub fn running(
        self,
        files: &EmbeddedFiles,
        node: &NodeConfiguration,
        running: (&Node<TokioHost>, &TokioHost),
        (mut here, cluster_id): (Here, &str),
        (lookout, counted): (Lookout, Counted),
        loggers: (Logger, Logger),
    ) -> Result<(), String> {
        if node.checks_clients() {
            here.open_controllers = running.0.watch_controllers(&loggers.0);
        }
        if let Some((metrics, _)) = &self.metrics {
            metrics.show_open_controllers(here.open_controllers.clone());
            if let Some(times) = here.history.series.shard_times() {
                metrics.show_shards(times);
            }
            metrics.running(lookout.clone(), counted);
        }
        here.sql = SqlServer::of(node)?;
        here.connect = ConnectWorker::of(node)?;
        let (gateway, passwords) = Gateway::open(node, running, &self.server, here, ROUTES);
        let sessions = Arc::new(Sessions::new(node, passwords, running.1));
        // Also without its listener: the console and the validation of produced records need the registry.
        let registry = Arc::new(Service::new(&gateway, (lookout, self.runtime()), cluster_id, loggers));
        running.0.check_schemas_in(Directory::new(registry.clone()));
        let asked = registry.clone();
        gateway.serve_registry(Box::new(move |caller, is_read_only, request| asked.answer(caller, is_read_only, request)));
        if let Some((listener, _)) = self.registry {
            let site = RegistrySite::new(node, registry, sessions.clone());
            self.server.serve(listener, self.tls.clone(), site).map_err(|error| format!("{REGISTRY_LISTENER}: {error}."))?;
        }
        let Some((listener, _)) = self.console else { return Ok(()) };
        let assets = node.console.assets.clone().map_or_else(|| Assets::embedded(files.console), Assets::folder);
        let front = Front::new(node, ROUTES, assets, Assets::embedded(files.book), gateway, sessions);
        self.server.serve(listener, self.tls, front).map_err(|error| format!("{CONSOLE_LISTENER}: {error}."))
    }

    fn scheme(&self) -> &'static str {
        if self.tls.is_some() { "https" } else { "http" }
    }
}

/// Binds a listener at which users log in. A process that is only a controller has none: it has no listener for clients that could
/// tell who may log in.
fn bind_for_users(
    node: &NodeConfiguration,
    place: &HttpPlace,
    setting: &str,
    pages: &str,
    log: &Logger,
) -> Result<Option<(TcpListener, SocketAddr)>, String> {
    if node.clients.is_empty() {
        if matches!(place, HttpPlace::At(_)) {
            warn!(log, "{setting} has no effect on a process that is only a controller; use {pages} of a broker");
        }
        return Ok(None);
    }
    let bound = bind(place, setting, pages, log)?;
    if let Some((_, address)) = bound.as_ref().filter(|(_, address)| !address.ip().to_canonical().is_loopback())
        && node.checks_clients()
        && node.http.tls.is_none()
    {
        warn!(log, "passwords reach {pages} at {address} without encryption; set {HTTP_TLS}=true");
    }
    Ok(bound)
}

/// Binds the listener of a setting. A default address that is taken is only a warning.
fn bind(place: &HttpPlace, setting: &str, pages: &str, log: &Logger) -> Result<Option<(TcpListener, SocketAddr)>, String> {
    let Some(address) = place.address() else { return Ok(None) };
    // A listener for both families keeps the address that the setting gives it.
    let shown = |bound: SocketAddr| SocketAddr::new(address.to_bind().parse().unwrap_or(bound).ip(), bound.port());
    let bound = crate::ports::listen(address).and_then(|listener| listener.local_addr().map(|bound| (listener, shown(bound))));
    match bound {
        Ok(bound) => Ok(Some(bound)),
        Err(error) if matches!(place, HttpPlace::ByDefault(_)) => {
            warn!(
                log,
                "the broker does not serve {pages}, because it can't listen on {address} ({error}); \
                 set {setting} to another address, or to off"
            );
            Ok(None)
        }
        Err(error) => Err(format!("{setting}: the broker can't listen on {address}: {error}.")),
    }
}
