//! [`KeySource`]: the file or URL with the OAuth server's public keys (a JWKS), from `sasl.oauthbearer.jwks.endpoint.url`. Only
//! the operator chooses it, never a token.

use super::http::{self, Url};
use super::keys::Keys;
use super::limits::{JWKS_BYTES_MAX, JWKS_FETCH_MS_MAX};
use crate::configuration::ListenerSettings;
use crate::tls::context::{client_config, provider};
use crate::tls::stores::trust_store;
use crate::tls::system::system_authorities;
use crate::tls::trust::Trust;
use rustls::ClientConfig;
use std::fmt;
use std::fs::File;
use std::io::Read;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// A file or a web address.
#[derive(Clone, Debug)]
pub enum KeySource {
    /// `file:`.
    File(PathBuf),
    /// `http:` or `https:`.
    Web(Url),
}

impl KeySource {
    /// Reads a URL.
    ///
    /// # Errors
    /// The end of a sentence that begins with the name of the setting.
    pub fn parse(url: &str) -> Result<KeySource, &'static str> {
        match url.split_once(':').map(|(scheme, rest)| (scheme.to_ascii_lowercase(), rest)) {
            Some((scheme, path)) if scheme == "file" => Ok(KeySource::File(path.strip_prefix("//").unwrap_or(path).into())),
            Some((scheme, rest)) if scheme == "http" || scheme == "https" => {
                Url::parse(scheme == "https", rest).map(KeySource::Web)
            }
            Some(_) | None => Err("must begin with https:, http: or file:"),
        }
    }

    /// Whether the keys cross a network without TLS.
    pub(super) fn is_exposed(&self) -> bool {
        matches!(self, KeySource::Web(url) if !url.has_tls && !url.is_loopback())
    }

    /// Reads the keys, and blocks meanwhile. `tls` is for `https:`.
    pub(super) fn load(&self, tls: Option<&Arc<ClientConfig>>) -> Result<Keys, String> {
        let json = match self {
            KeySource::File(path) => read_bounded(File::open(path).map_err(|error| error.to_string())?)?,
            KeySource::Web(url) => http::get(url, tls, Duration::from_millis(JWKS_FETCH_MS_MAX))?,
        };
        Keys::parse(&json)
    }
}

impl fmt::Display for KeySource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            KeySource::File(path) => path.display().fmt(f),
            KeySource::Web(url) => url.fmt(f),
        }
    }
}

/// The TLS configuration for an OAuth server: it trusts the listener's trust store and the system's authorities, and always checks
/// the server's name. The error is a sentence without a full stop.
pub(super) fn web_client(listener: &ListenerSettings) -> Result<Arc<ClientConfig>, String> {
    let mut known = trust_store(listener)?.unwrap_or_default();
    known.extend(system_authorities());
    if known.is_empty() {
        return Err("The broker can't check the certificate of the OAuth server: the system has no authorities; set ssl.truststore.location".to_string());
    }
    let mut trust = Trust::new(known, &Arc::new(provider()));
    // The web's authorities vouch only for the alternative names, and name constraints bind only these.
    trust.accepts_common_name = false;
    client_config(&ListenerSettings::default(), trust, None)
}

fn read_bounded(file: File) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::new();
    file.take(JWKS_BYTES_MAX as u64 + 1).read_to_end(&mut bytes).map_err(|error| error.to_string())?;
    if bytes.len() > JWKS_BYTES_MAX { Err(format!("it has more than {JWKS_BYTES_MAX} bytes")) } else { Ok(bytes) }
}
