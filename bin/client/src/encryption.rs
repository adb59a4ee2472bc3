//! [`Encryption`]: a client's TLS: the CAs that it trusts, and its own certificate.
//!
//! This file translates librdkafka's TLS settings into those of Kafka's Java client. The client then loads key stores and checks
//! certificates with the same code as a broker (`tls/`).

use super::Stream;
use super::security::Lookup;
use crate::configuration::{Address, ListenerSettings};
use crate::tls::context::{client_config, provider};
use crate::tls::stores::{KEY_STORE, TRUST_STORE, key_store, trust_store};
use crate::tls::system::system_authorities;
use crate::tls::trust::Trust;
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, ClientConnection};
use std::collections::BTreeMap;
use std::net::TcpStream;
use std::sync::Arc;
use std::{fmt, io};

const INLINE_KEY: &str = "ssl.keystore.key";
const INLINE_CHAIN: &str = "ssl.keystore.certificate.chain";
const INLINE_TRUST: &str = "ssl.truststore.certificates";
const HOST_CHECK: &str = "ssl.endpoint.identification.algorithm";

/// Java's settings. The content of a store decides how it is read, so the types count as known and have no effect.
const OF_JAVA: [&str; 13] = [
    KEY_STORE,
    TRUST_STORE,
    INLINE_KEY,
    INLINE_CHAIN,
    INLINE_TRUST,
    HOST_CHECK,
    "ssl.keystore.password",
    "ssl.truststore.password",
    "ssl.key.password",
    "ssl.keystore.type",
    "ssl.truststore.type",
    "ssl.enabled.protocols",
    "ssl.cipher.suites",
];
/// librdkafka's settings with a PEM file or with PEM text, and Java's setting for that text.
const OF_LIBRDKAFKA: [(&str, &str, &str); 3] = [
    ("ssl.ca.location", "ssl.ca.pem", INLINE_TRUST),
    ("ssl.key.location", "ssl.key.pem", INLINE_KEY),
    ("ssl.certificate.location", "ssl.certificate.pem", INLINE_CHAIN),
];

/// The settings, ready for connections. Cheap to clone.
#[derive(Clone)]
pub struct Encryption {
    pub(super) config: Arc<ClientConfig>,
    /// Whether the client has a certificate of its own.
    pub has_certificate: bool,
    /// The source of the trusted CAs, in words.
    pub trusted: Arc<str>,
}

impl Encryption {
    /// Reads the `ssl.` settings and the files that they name.
    pub fn read(setting: Lookup<'_>) -> Result<Encryption, String> {
        let settings = in_javas_names(setting)?;
        let trusted = trust_store(&settings)?.unwrap_or_else(system_authorities);
        let keys = key_store(&settings)?;
        let has_certificate = !keys.is_empty();
        let config = client_config(&settings, Trust::new(trusted, &Arc::new(provider())), keys)?;
        Ok(Encryption { config, has_certificate, trusted: source_of_trust(setting).into() })
    }

    /// Does the handshake with the broker at this address.
    pub fn start(&self, address: &str, socket: TcpStream) -> io::Result<Stream> {
        let name = ServerName::try_from(Address::parse(address).map_err(io::Error::other)?.host).map_err(io::Error::other)?;
        Stream::encrypt(socket, ClientConnection::new(self.config.clone(), name).map_err(io::Error::other)?)
    }
}

impl fmt::Debug for Encryption {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Encryption").field("has_certificate", &self.has_certificate).finish_non_exhaustive()
    }
}

/// Names the setting or the file from which the trusted CAs come.
fn source_of_trust(setting: Lookup<'_>) -> String {
    let filled = |name: &str| setting(name).filter(|value| !value.is_empty() && value != "probe");
    let file = |name: &str| filled(name).map(|path| format!("the CAs in {path}"));
    let inline = |name: &str| filled(name).map(|_| format!("the CAs in the setting {name}"));
    let source = file(TRUST_STORE).or_else(|| inline(INLINE_TRUST)).or_else(|| file("ssl.ca.location"));
    source.or_else(|| inline("ssl.ca.pem")).unwrap_or_else(|| "the system's CAs, or those in SSL_CERT_FILE".to_owned())
}

/// If a file has both names of a setting, Java's counts.
fn in_javas_names(setting: Lookup<'_>) -> Result<ListenerSettings, String> {
    let mut values: BTreeMap<&str, String> = OF_JAVA.into_iter().filter_map(|name| Some((name, setting(name)?))).collect();
    let filled = |name: &str| setting(name).filter(|value| !value.is_empty());
    for (location, inline, java) in OF_LIBRDKAFKA {
        let store = if java == INLINE_TRUST { TRUST_STORE } else { KEY_STORE };
        if filled(store).or_else(|| filled(java)).is_some() {
            continue;
        }
        let read =
            |path: String| std::fs::read_to_string(&path).map_err(|error| format!("{location}={path} can't be read: {error}"));
        // With `probe`, librdkafka looks for the system's CAs.
        let text = filled(location).filter(|path| path != "probe").map(read).transpose()?.or_else(|| filled(inline));
        values.extend(text.map(|text| (java, text)));
    }
    if let Some(check) = values.get_mut(HOST_CHECK).filter(|check| check.eq_ignore_ascii_case("none")) {
        check.clear();
    }
    Ok(ListenerSettings::flat(values.iter().map(|(name, value)| (*name, value.as_str()))))
}
