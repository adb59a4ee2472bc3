//! [`Security`]: a client's TLS and login, from the settings of a Kafka client's properties file.
//!
//! A client's properties file may use the setting names of Kafka's Java client or of librdkafka. Ottla's tools refuse a file
//! that has TLS or SASL settings but no `security.protocol`. Kafka's clients would ignore those settings and send unencrypted
//! data.

use super::Tunnel;
use super::encryption::Encryption;
use super::login::Login;
use crate::configuration::{LOGIN_CLASSES, Protocol, is_class_of_kafka};
use std::sync::Arc;

/// The environment variable that names a client's properties file, if the command line names none.
pub const CONFIG_VARIABLE: &str = "OTTLA_CLIENT_CONFIG";

/// Settings that show that their author expects TLS or a login.
const HINTS: [&str; 17] = [
    "sasl.jaas.config",
    "sasl.username",
    "sasl.password",
    "sasl.mechanism",
    "sasl.mechanisms",
    "sasl.oauthbearer.token.endpoint.url",
    "ssl.truststore.location",
    "ssl.truststore.certificates",
    "ssl.ca.location",
    "ssl.ca.pem",
    "ssl.keystore.location",
    "ssl.keystore.key",
    "ssl.keystore.certificate.chain",
    "ssl.key.location",
    "ssl.key.pem",
    "ssl.certificate.location",
    "ssl.certificate.pem",
];

/// Looks up a setting.
pub type Lookup<'a> = &'a dyn Fn(&str) -> Option<String>;

/// How a client protects its connections; by default, not at all. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct Security {
    pub(super) encryption: Option<Encryption>,
    pub(super) login: Option<Arc<Login>>,
    /// Replaces both, and the brokers' addresses.
    pub(super) tunnel: Option<Arc<dyn Tunnel>>,
}

impl Security {
    /// Reads the settings and the files that they name. The error is a sentence without a full stop.
    pub fn read(setting: Lookup<'_>) -> Result<Security, String> {
        const PROTOCOL: &str = "security.protocol";
        let Some(name) = setting(PROTOCOL) else {
            return match HINTS.into_iter().find(|hint| setting(hint).is_some()) {
                Some(hint) => {
                    Err(format!("{hint} is set, but {PROTOCOL} is not: set it to SASL_SSL, SSL, SASL_PLAINTEXT or PLAINTEXT"))
                }
                None => Ok(Security::default()),
            };
        };
        let protocol = Protocol::parse(&name);
        let protocol =
            protocol.ok_or_else(|| format!("{PROTOCOL}={name} is none of PLAINTEXT, SSL, SASL_PLAINTEXT and SASL_SSL"))?;
        let classes = LOGIN_CLASSES.into_iter().filter(|_| protocol.has_sasl());
        for key in classes.chain(protocol.has_tls().then_some("ssl.engine.factory.class")) {
            if let Some(class) = setting(key).filter(|class| !is_class_of_kafka(class)) {
                return Err(format!("{key}={class}: Ottla can't run Java classes; remove the setting"));
            }
        }
        Ok(Security {
            encryption: protocol.has_tls().then(|| Encryption::read(setting)).transpose()?,
            login: protocol.has_sasl().then(|| Login::read(setting)).transpose()?.map(Arc::new),
            tunnel: None,
        })
    }

    /// Whether connections use TLS.
    pub fn has_tls(&self) -> bool {
        self.encryption.is_some()
    }

    /// Whether the client logs in with SASL.
    pub fn has_login(&self) -> bool {
        self.login.is_some()
    }

    /// The user as whom the client logs in, unless it has a token or no login.
    pub fn user(&self) -> Option<&str> {
        match self.login.as_deref()? {
            Login::Plain { user, .. } | Login::Scram { user, is_token: false, .. } => Some(user),
            Login::Scram { is_token: true, .. } | Login::Bearer { .. } => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_that_expects_protection_does_not_connect_in_the_clear() {
        for hint in ["sasl.mechanism", "ssl.truststore.certificates", "ssl.ca.pem"] {
            let refused = Security::read(&|name| (name == hint).then(|| "x".to_string())).expect_err(hint);
            assert!(refused.starts_with(&format!("{hint} is set, but security.protocol is not")), "{refused}");
        }
    }
}
