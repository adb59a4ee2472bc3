//! [`Choice`]: picks the key that a client presents, if its key store has several.

use super::certificate::Certificate;
use super::der::{Der, SEQUENCE};
use rustls::SignatureScheme;
use rustls::client::ResolvesClientCert;
use rustls::sign::CertifiedKey;
use std::sync::Arc;

/// The keys of a store, in the order of preference.
#[derive(Debug)]
pub struct Choice(pub Vec<Arc<CertifiedKey>>);

impl ResolvesClientCert for Choice {
    /// As in Java, the first key from an authority that the server names. If there is none, the first of all.
    fn resolve(&self, authorities: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        let is_named = |signed: Certificate<'_>| authorities.iter().any(|name| Der(name).take(SEQUENCE) == Some(signed.issuer));
        let wanted = self.0.iter().find(|key| key.cert.iter().filter_map(|der| Certificate::parse(der)).any(is_named));
        wanted.or(self.0.first()).cloned()
    }

    fn has_certs(&self) -> bool {
        !self.0.is_empty()
    }
}
