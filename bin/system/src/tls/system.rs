//! [`system_authorities`]: the public CAs that this machine trusts.

use super::stores::{TRUST_STORE, trust_store};
use crate::configuration::ListenerSettings;
use rustls::pki_types::CertificateDer;

/// The places where Linux distributions keep the authorities of the web.
const PLACES: [&str; 4] =
    ["/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem"];

/// The certificates of the first usable file: the one that `SSL_CERT_FILE` names, or the distribution's. Empty if there is none.
pub fn system_authorities() -> Vec<CertificateDer<'static>> {
    let read = |path: String| trust_store(&ListenerSettings::flat([(TRUST_STORE, path.as_str())])).ok()?;
    std::env::var("SSL_CERT_FILE").into_iter().chain(PLACES.map(String::from)).find_map(read).unwrap_or_default()
}
