//! [`HttpPorts`]: binds a broker's HTTP listeners, and gives each its site.
//!
//! Metrics and health answer while the broker recovers its logs. The console's connections wait in the kernel until the broker runs.

use crate::configuration::{CONSOLE_LISTENER, HttpPlace, METRICS_LISTENER, NodeConfiguration};
use crate::console::ROUTES;
use crate::http::{Assets, Front, Gateway, Here, Server, embedded};
use crate::metrics::{Counted, Guard, Metrics};
use crate::tls::{Credentials, ListenerCredentials};
use ottla_net::Lookout;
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
        let console = bind(&node.console.place, CONSOLE_LISTENER, "the console", log)?;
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
    pub fn running(self, node: &NodeConfiguration, here: Here, lookout: Lookout, counted: Counted) -> Result<(), String> {
        if let Some((metrics, _)) = &self.metrics {
            metrics.running(lookout, counted);
        }
        let Some((listener, _)) = self.console else { return Ok(()) };
        let assets = node.console.assets.clone().map_or_else(|| Assets::embedded(embedded::CONSOLE), Assets::folder);
        let front = Front::new(node, ROUTES, assets, Gateway::new(node, here, ROUTES));
        self.server.serve(listener, self.tls, front).map_err(|error| format!("{CONSOLE_LISTENER}: {error}."))
    }

    fn scheme(&self) -> &'static str {
        if self.tls.is_some() { "https" } else { "http" }
    }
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
