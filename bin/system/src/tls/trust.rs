//! [`Trust`]: decides whether the certificate of a client or of a broker is trusted.
//!
//! `rustls` verifies certificate chains. This file adds three of Java's rules, on which existing trust stores rely. A certificate
//! that is itself in the trust store is trusted. If a certificate has no DNS name, hostname verification uses its common name
//! (CN). A client or broker may have a certificate of X.509 version 1.

use super::certificate::Certificate;
use super::version_1::{OfOriginal, as_version_3};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{CryptoProvider, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, SignatureVerificationAlgorithm, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::{CertificateError, DigitallySignedStruct, DistinguishedName, Error, RootCertStore, SignatureScheme};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// A trust store, ready for use.
#[derive(Clone, Debug)]
pub struct Trust {
    known: Vec<CertificateDer<'static>>,
    /// Only authorities are here: the owner of a trusted plain certificate can't make further ones.
    authorities: Arc<RootCertStore>,
    /// `None` if there is no authority.
    chains: Option<Arc<dyn ClientCertVerifier>>,
    /// The same for certificates of version 1.
    chains_of_version_1: Option<Arc<dyn ClientCertVerifier>>,
    /// Tells a client which of its certificates to present.
    hints: Vec<DistinguishedName>,
    provider: Arc<CryptoProvider>,
    /// Whether a server's certificate must name the host.
    pub checks_host: bool,
    /// Whether the common name may name the host, in a certificate without a DNS name.
    pub accepts_common_name: bool,
    /// Whether a client must present a certificate.
    pub is_mandatory: bool,
}

impl Trust {
    /// Trusts these certificates, and demands everything that Java demands.
    pub fn new(known: Vec<CertificateDer<'static>>, provider: &Arc<CryptoProvider>) -> Trust {
        let mut authorities = RootCertStore::empty();
        let is_authority = |der: &&CertificateDer<'_>| Certificate::parse(der).is_some_and(|parsed| parsed.is_authority);
        authorities.add_parsable_certificates(known.iter().filter(is_authority).cloned());
        let authorities = Arc::new(authorities);
        let verifier = |provider| WebPkiClientVerifier::builder_with_provider(authorities.clone(), provider).build().ok();
        let mut for_copies = CryptoProvider::clone(provider);
        for_copies.signature_verification_algorithms.all = algorithms_of_version_1(provider);
        let (chains, chains_of_version_1) = (verifier(provider.clone()), verifier(Arc::new(for_copies)));
        let signers =
            known.iter().filter_map(|der| Certificate::parse(der)).map(|it| if it.is_authority { it.subject } else { it.issuer });
        let hints: Vec<_> = signers.map(DistinguishedName::in_sequence).collect();
        // The names must fit into one handshake message. Without names, a client presents any certificate.
        let fits = hints.iter().map(|hint| hint.as_ref().len() + 2).sum::<usize>() <= usize::from(u16::MAX / 4);
        let hints = if fits { hints } else { Vec::new() };
        Trust {
            known,
            authorities,
            chains,
            chains_of_version_1,
            hints,
            provider: provider.clone(),
            checks_host: true,
            accepts_common_name: true,
            is_mandatory: true,
        }
    }

    /// Whether the certificate itself is in the store. If so, it must be valid now.
    fn knows(&self, der: &CertificateDer<'_>, time: UnixTime) -> Result<bool, Error> {
        let Some(known) = self.known.iter().find(|known| *known == der).and_then(|der| Certificate::parse(der)) else {
            return Ok(false);
        };
        let at = |seconds| UnixTime::since_unix_epoch(Duration::from_secs(seconds));
        match (at(known.valid.0), at(known.valid.1)) {
            (not_before, _) if time < not_before => Err(CertificateError::NotValidYetContext { time, not_before }.into()),
            (_, not_after) if time > not_after => Err(CertificateError::ExpiredContext { time, not_after }.into()),
            _ => Ok(true),
        }
    }
}

/// `rustls` wants a list that lives for ever. One list is enough, because no setting changes a provider's signature algorithms.
fn algorithms_of_version_1(provider: &CryptoProvider) -> &'static [&'static dyn SignatureVerificationAlgorithm] {
    static LIST: OnceLock<Vec<&dyn SignatureVerificationAlgorithm>> = OnceLock::new();
    let all = provider.signature_verification_algorithms.all.iter();
    LIST.get_or_init(|| all.map(|algorithm| &*Box::leak(Box::new(OfOriginal(*algorithm))) as _).collect())
}

/// As in an alternative name, `*` stands for the first label of a host, and at least two labels must follow.
fn names_host(name: &str, host: &str) -> bool {
    match name.strip_prefix("*.").filter(|domain| domain.contains('.')) {
        Some(domain) => host.split_once('.').is_some_and(|(_, rest)| rest.eq_ignore_ascii_case(domain)),
        None => name.eq_ignore_ascii_case(host),
    }
}

fn has_as_common_name(der: &CertificateDer<'_>, host: &ServerName<'_>) -> bool {
    let name = Certificate::parse(der).filter(|parsed| !parsed.has_dns_name).and_then(|parsed| parsed.common_name());
    matches!(host, ServerName::DnsName(host) if name.is_some_and(|name| names_host(&name, host.as_ref())))
}

/// Both traits check the signature of a handshake in the same way.
macro_rules! signatures {
    () => {
        fn verify_tls12_signature(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signature: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            let copy = as_version_3(certificate);
            let certificate = copy.as_ref().unwrap_or(certificate);
            verify_tls12_signature(message, certificate, signature, &self.provider.signature_verification_algorithms)
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signature: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            let copy = as_version_3(certificate);
            let certificate = copy.as_ref().unwrap_or(certificate);
            verify_tls13_signature(message, certificate, signature, &self.provider.signature_verification_algorithms)
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            self.provider.signature_verification_algorithms.supported_schemes()
        }
    };
}

impl ServerCertVerifier for Trust {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        signers: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let copy = as_version_3(own);
        let parsed = ParsedCertificate::try_from(copy.as_ref().unwrap_or(own))?;
        if !self.knows(own, now)? {
            let usual = self.provider.signature_verification_algorithms.all;
            let algorithms = if copy.is_some() { algorithms_of_version_1(&self.provider) } else { usual };
            verify_server_cert_signed_by_trust_anchor(&parsed, &self.authorities, signers, now, algorithms)?;
        }
        if self.checks_host && !(self.accepts_common_name && has_as_common_name(own, host)) {
            verify_server_name(&parsed, host)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    signatures!();
}

impl ClientCertVerifier for Trust {
    fn client_auth_mandatory(&self) -> bool {
        self.is_mandatory
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.hints
    }

    fn verify_client_cert(
        &self,
        own: &CertificateDer<'_>,
        signers: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        if self.knows(own, now)? {
            return Ok(ClientCertVerified::assertion());
        }
        let copy = as_version_3(own);
        let (chains, own) = copy.as_ref().map_or((&self.chains, own), |copy| (&self.chains_of_version_1, copy));
        chains.as_ref().ok_or(CertificateError::UnknownIssuer)?.verify_client_cert(own, signers, now)
    }

    signatures!();
}

#[cfg(test)]
mod tests {
    use super::*;
    use rustls::pki_types::pem::PemObject;

    #[test]
    fn the_common_name_counts_only_without_a_dns_name() {
        let read = |name| CertificateDer::from_pem_file(format!("{}/../tests/fixtures/tls/{name}", env!("CARGO_MANIFEST_DIR")));
        let trust = Trust::new(vec![read("ca.pem").expect("a fixture")], &Arc::new(crate::tls::context::provider()));
        let is_for = |file, host: &str| {
            let (own, host) = (read(file).expect("a fixture"), ServerName::try_from(host).expect("a name"));
            trust.verify_server_cert(&own, &[], &host, &[], UnixTime::now()).is_ok()
        };
        assert!(is_for("broker.pem", "broker") && !is_for("broker.pem", "other"));
        assert!(is_for("elsewhere.pem", "elsewhere.example") && !is_for("elsewhere.pem", "elsewhere"));
    }

    #[test]
    fn a_star_stands_for_one_label_before_at_least_two() {
        assert!(names_host("*.shop.example", "a.Shop.example"));
        assert!(!names_host("*.shop.example", "a.b.shop.example") && !names_host("*.example", "shop.example"));
    }
}
