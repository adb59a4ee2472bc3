//! Tells from the settings of the listeners how a broker checks its clients.

use super::sasl::listeners;
use super::{CLIENT_AUTH, ListenerSettings, NodeConfiguration, Protocol};

impl NodeConfiguration {
    /// Whether the broker cares who its clients are: it has ACLs, or a listener for clients with logins or certificates.
    pub fn checks_clients(&self) -> bool {
        self.security.has_authorizer || self.clients.iter().any(|at| checks_clients(at.protocol, &at.settings))
    }

    /// Whether a listener lets clients in as `User:ANONYMOUS`.
    pub fn admits_anonymous(&self) -> bool {
        self.clients.iter().any(|at| !at.protocol.has_sasl() && at.protocol.client_auth(&at.settings) != "required")
    }

    /// Whether a listener takes a certificate as a login.
    pub fn admits_certificate_alone(&self) -> bool {
        self.clients.iter().any(|at| !at.protocol.has_sasl() && at.protocol.client_auth(&at.settings) != "none")
    }

    /// Whether a listener with SASL lets clients in without a certificate.
    pub fn admits_password_alone(&self) -> bool {
        self.clients.iter().any(|at| at.protocol.has_sasl() && at.protocol.client_auth(&at.settings) != "required")
    }
}

fn checks_clients(protocol: Protocol, settings: &ListenerSettings) -> bool {
    protocol.has_sasl() || protocol.client_auth(settings) != "none"
}

/// A sentence for each SASL_SSL listener that ignores the general `ssl.client.auth`.
pub fn ignored_client_auth(node: &NodeConfiguration) -> impl Iterator<Item = String> {
    listeners(node).filter_map(|(name, protocol, settings)| {
        let wish = settings.get(CLIENT_AUTH).filter(|_| protocol == Protocol::SaslSsl)?;
        let own = format!("listener.name.{}.{CLIENT_AUTH}", name.to_ascii_lowercase());
        let meant = if wish.eq_ignore_ascii_case("true") { "required" } else { wish };
        let sentence = format!("{CLIENT_AUTH} has no effect on the SASL_SSL listener {name}, as in Kafka; set {own}={meant}.");
        (!wish.eq_ignore_ascii_case(&protocol.client_auth(settings))).then_some(sentence)
    })
}
