//! [`Port`]: the bound socket of a server. Without logins, only this machine may reach it.

use crate::settings::{Endpoint, ServerSettings};
use slog::{Logger, warn};
use std::net::TcpListener;

pub struct Port {
    pub(super) listener: TcpListener,
    pub endpoint: Endpoint,
    is_on_loopback: bool,
}

impl Port {
    pub fn bind(settings: &ServerSettings) -> Result<Port, String> {
        let mut endpoint = settings.listener.clone();
        let failed =
            |error| format!("the server can't listen on {}: {error}. Choose another address with --listen", settings.listener);
        let addresses: Vec<_> = std::net::ToSocketAddrs::to_socket_addrs(&endpoint.address.to_bind()).map_err(failed)?.collect();
        let is_on_loopback = addresses.iter().all(|address| address.ip().to_canonical().is_loopback());
        if !is_on_loopback && !settings.needs_login() && !settings.allows_anonymous {
            return Err(format!(
                "other machines could reach {endpoint} and use the server's rights without a login. Set authentication.method=BASIC. \
             In a network that you trust, set ottla.allow.anonymous=true ({}OTTLA_ALLOW_ANONYMOUS=true)",
                settings.product.variable_prefix
            ));
        }
        let listener = TcpListener::bind(&addresses[..]).map_err(failed)?;
        endpoint.address.port = listener.local_addr().map_err(failed)?.port();
        Ok(Port { listener, endpoint, is_on_loopback })
    }

    /// The URL with the name of this machine, if the port listens on all its addresses.
    pub fn own_endpoint(&self) -> Endpoint {
        Endpoint { address: self.endpoint.address.clone().with_host(), ..self.endpoint }
    }

    pub fn warn_of_risks(&self, settings: &ServerSettings, log: &Logger) {
        if settings.needs_login() && !self.endpoint.has_tls && !self.is_on_loopback {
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
    }
}
