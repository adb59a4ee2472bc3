//! Refuses a configuration that asks for TLS between brokers, client authentication or ACLs, but leaves the listener for
//! replication unprotected.
//!
//! Kafka replicates through the inter-broker listener, but Ottla replicates through the CONTROLLER listener. ACLs do not apply to
//! a broker that connects there. So if that listener is unprotected, any program can pose as a broker and read all data.

use super::own::SECRET_FILE;
use super::sasl::listeners;
use super::{CLIENT_AUTH, ListenerSettings, NodeConfiguration, Protocol};

/// The setting at fault and a sentence, for each contradiction.
pub fn contradictions(node: &NodeConfiguration) -> Vec<(&'static str, String)> {
    const PROTOCOL: &str = "security.inter.broker.protocol";
    const LISTENER: &str = "inter.broker.listener.name";
    const AUTHORIZER: &str = "authorizer.class.name";
    let (settings, mut faults) = (&node.peers_settings, Vec::new());
    let by_protocol = settings.get(PROTOCOL).map(|word| (PROTOCOL, word, Protocol::parse(word)));
    if let Some((_, word, None)) = by_protocol {
        faults.push((PROTOCOL, format!("{PROTOCOL}={word} is not PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL.")));
    }
    if node.peers.is_none() {
        return faults;
    }
    let protocol_of = |name: &str| node.clients.iter().find(|at| at.name.eq_ignore_ascii_case(name)).map(|at| at.protocol);
    let by_listener = settings.get(LISTENER).map(|name| (LISTENER, name, protocol_of(name)));
    for (setting, value, protocol) in by_protocol.into_iter().chain(by_listener) {
        if protocol.is_some_and(Protocol::has_tls) && !node.peers_protocol.has_tls() {
            let sentence = format!(
                "{setting}={value} asks for TLS between brokers, but Ottla replicates through the controllers' listener, which is {}; \
                 map that listener to SSL in listener.security.protocol.map.",
                node.peers_protocol
            );
            faults.push((setting, sentence));
        }
    }
    if settings.get(AUTHORIZER).is_some() && node.secret.is_none() {
        let sentence = format!(
            "{AUTHORIZER} is set, but without a cluster secret a program could pose as a broker and pass by all ACLs; set \
             {SECRET_FILE} to a file with the same secret on all brokers."
        );
        faults.push((AUTHORIZER, sentence));
    } else if node.secret.is_none()
        && node.peers_protocol.client_auth(settings) != "required"
        && let Some((name, ..)) = listeners(node).find(|(_, protocol, settings)| checks_clients(*protocol, settings))
    {
        let sentence = format!(
            "The listener {name} checks who its clients are, but without a cluster secret a program could pose as a broker and read \
             all data; set {SECRET_FILE} to a file with the same secret on all brokers."
        );
        faults.push(("listeners", sentence));
    }
    faults
}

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
        let sentence = format!("{CLIENT_AUTH} has no effect on the SASL_SSL listener {name}, as in Kafka; set {own}={wish}.");
        (!wish.eq_ignore_ascii_case(&protocol.client_auth(settings))).then_some(sentence)
    })
}
