//! [`HttpPorts`]: binds a broker's HTTP listeners, and decides what each one serves.
//!
//! The metrics and health pages answer even while the broker recovers its logs. The web console does not: its connections wait
//! in the kernel's accept queue until the broker has started.

use crate::configuration::{CONSOLE_LISTENER, HTTP_TLS, HttpPlace, METRICS_LISTENER, NodeConfiguration};
use crate::console::ROUTES;
use crate::host::TokioHost;
use crate::http::{Assets, Front, Gateway, Here, Server, Sessions, embedded};
use crate::metrics::{Counted, Guard, Metrics};
use crate::tls::{Credentials, ListenerCredentials};
use ottla_net::{Lookout, Node};
use slog::{Logger, warn};
use std::net::{SocketAddr, TcpListener};
use tokio::runtime::Handle;

/// The server and its listeners.
pub struct HttpPorts {
    server: Server,
    tls: Option<Credentials>,
    metrics: Option<(Metrics, SocketAddr)>,
    console: Option<(TcpListener, SocketAddr)>,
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
        let console = bind_console(node, log)?;
        Ok(HttpPorts { server, tls: credentials.http.clone(), metrics, console })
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

    /// The broker's loop runs. The error is a sentence.
    pub fn running(
        self,
        node: &NodeConfiguration,
        running: (&Node<TokioHost>, &TokioHost),
        here: Here,
        lookout: Lookout,
        counted: Counted,
    ) -> Result<(), String> {
        if let Some((metrics, _)) = &self.metrics {
            metrics.running(lookout, counted);
        }
        let (gateway, passwords) = Gateway::open(node, running, &self.server, here, ROUTES);
        let Some((listener, _)) = self.console else { return Ok(()) };
        let assets = node.console.assets.clone().map_or_else(|| Assets::embedded(embedded::CONSOLE), Assets::folder);
        let front = Front::new(node, ROUTES, assets, gateway, Sessions::new(node, passwords, running.1));
        self.server.serve(listener, self.tls, front).map_err(|error| format!("{CONSOLE_LISTENER}: {error}."))
    }

    fn scheme(&self) -> &'static str {
        if self.tls.is_some() { "https" } else { "http" }
    }
}

/// A process that is only a controller has no console: it has no listener for clients that could tell who may log in.
fn bind_console(node: &NodeConfiguration, log: &Logger) -> Result<Option<(TcpListener, SocketAddr)>, String> {
    if node.clients.is_empty() {
        if matches!(node.console.place, HttpPlace::At(_)) {
            warn!(log, "{CONSOLE_LISTENER} has no effect on a process that is only a controller; use the console of a broker");
        }
        return Ok(None);
    }
    let console = bind(&node.console.place, CONSOLE_LISTENER, "the console", log)?;
    if let Some((_, address)) = console.as_ref().filter(|(_, address)| !address.ip().to_canonical().is_loopback())
        && node.checks_clients()
        && node.http.tls.is_none()
    {
        warn!(log, "passwords reach the console at {address} without encryption; set {HTTP_TLS}=true");
    }
    Ok(console)
}

/// Binds the listener of a setting. A default address that is taken is only a warning.
fn bind(place: &HttpPlace, setting: &str, pages: &str, log: &Logger) -> Result<Option<(TcpListener, SocketAddr)>, String> {
    let Some(address) = place.address() else { return Ok(None) };
    let bound = TcpListener::bind(address.to_bind()).and_then(|listener| listener.local_addr().map(|bound| (listener, bound)));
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
