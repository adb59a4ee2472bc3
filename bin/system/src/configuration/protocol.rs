//! [`Protocol`]: the security protocol of a listener or of a client, by Kafka's names.

use super::ListenerSettings;
use std::fmt;

/// The setting that makes a listener ask for the certificates of clients.
pub const CLIENT_AUTH: &str = "ssl.client.auth";

/// Whether a connection is encrypted, and whether its client logs in.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Protocol {
    /// Neither.
    #[default]
    Plaintext,
    /// TLS. The client may present a certificate.
    Ssl,
    /// A login without encryption.
    SaslPlaintext,
    /// A login inside TLS.
    SaslSsl,
}

impl Protocol {
    /// The protocol of this name, in capitals or not.
    #[must_use]
    pub fn parse(name: &str) -> Option<Protocol> {
        let all = [Protocol::Plaintext, Protocol::Ssl, Protocol::SaslPlaintext, Protocol::SaslSsl];
        all.into_iter().find(|protocol| protocol.name().eq_ignore_ascii_case(name))
    }

    /// Kafka's name.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Protocol::Plaintext => "PLAINTEXT",
            Protocol::Ssl => "SSL",
            Protocol::SaslPlaintext => "SASL_PLAINTEXT",
            Protocol::SaslSsl => "SASL_SSL",
        }
    }

    /// Whether connections are encrypted.
    #[must_use]
    pub fn has_tls(self) -> bool {
        matches!(self, Protocol::Ssl | Protocol::SaslSsl)
    }

    /// Whether clients log in.
    #[must_use]
    pub fn has_sasl(self) -> bool {
        matches!(self, Protocol::SaslPlaintext | Protocol::SaslSsl)
    }

    /// The value of [`CLIENT_AUTH`] that a listener obeys, in small letters. SASL_SSL obeys it only with the listener's prefix (KIP-684).
    #[must_use]
    pub fn client_auth(self, settings: &ListenerSettings) -> String {
        let is_obeyed = !self.has_sasl() || settings.name_of(CLIENT_AUTH) != CLIENT_AUTH;
        settings.get(CLIENT_AUTH).filter(|_| self.has_tls() && is_obeyed).unwrap_or("none").to_ascii_lowercase()
    }
}

impl fmt::Display for Protocol {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
