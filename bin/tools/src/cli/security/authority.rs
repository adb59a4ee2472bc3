//! [`Authority`]: a cluster's own certificate authority (CA), which signs the certificates of brokers.
//!
//! The certificate authority (CA) of `ottla security init` generates only ECDSA P-256 keys, which every client supports. Its
//! certificates have the extensions that OpenSSL's strict mode demands (RFC 5280, section 4.2). The CA computes its own subject
//! name from its key. So it can sign more certificates later from the key alone, without reading its own certificate.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose,
};
use rustls::pki_types::PrivateKeyDer;
use rustls::pki_types::pem::PemObject;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

const DAY: Duration = Duration::from_secs(86_400);
/// Days for which the CA is valid. Replacing it means changing every client.
const CA_DAYS: u32 = 20 * 365;
/// A certificate is valid from this long ago, for machines whose clocks are behind.
const BACKDATED: Duration = Duration::from_secs(3600);
/// Letters of a line in a PEM file (RFC 7468).
const LINE_LETTERS: usize = 64;

/// A CA with its private key.
pub struct Authority {
    key: KeyPair,
}

impl Authority {
    /// A CA with a random key.
    pub fn new() -> Result<Authority, String> {
        Ok(Authority { key: KeyPair::generate().map_err(failed)? })
    }

    /// The CA whose key [`Authority::key_pem`] has written; `None` for any other text.
    pub fn of_key_pem(text: &str) -> Option<Authority> {
        let key = PrivateKeyDer::from_pem_slice(text.as_bytes()).ok()?;
        Some(Authority { key: KeyPair::try_from(&key).ok()? })
    }

    /// Its private key.
    pub fn key_pem(&self) -> String {
        pem("PRIVATE KEY", self.key.serialized_der())
    }

    /// Its certificate, which clients trust.
    pub fn certificate_pem(&self) -> Result<String, String> {
        Ok(pem("CERTIFICATE", self.parameters().self_signed(&self.key).map_err(failed)?.der()))
    }

    /// A private key and its certificate for these host names and addresses. A broker is a client of other brokers, too.
    pub fn issue(&self, name: &str, hosts: &[String], days: u32) -> Result<String, String> {
        let mut parameters = named(CertificateParams::new(hosts).map_err(failed)?, name, days);
        parameters.is_ca = IsCa::ExplicitNoCa;
        parameters.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        parameters.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        parameters.use_authority_key_identifier_extension = true;
        let key = KeyPair::generate().map_err(failed)?;
        let certificate = parameters.signed_by(&key, &Issuer::new(self.parameters(), &self.key)).map_err(failed)?;
        Ok(pem("PRIVATE KEY", key.serialized_der()) + &pem("CERTIFICATE", certificate.der()))
    }

    fn parameters(&self) -> CertificateParams {
        // A client that trusts several clusters finds each CA by its name.
        let mark: String = self.key.public_key_raw().iter().rev().take(6).map(|byte| format!("{byte:02x}")).collect();
        let mut parameters = named(CertificateParams::default(), &format!("Ottla CA {mark}"), CA_DAYS);
        parameters.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        parameters.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        parameters
    }
}

fn named(mut parameters: CertificateParams, name: &str, days: u32) -> CertificateParams {
    let now = rcgen::date_time_ymd(1970, 1, 1) + SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    (parameters.not_before, parameters.not_after) = (now - BACKDATED, now + DAY * days);
    parameters.distinguished_name = DistinguishedName::new();
    parameters.distinguished_name.push(DnType::CommonName, name);
    parameters
}

fn pem(label: &str, der: &[u8]) -> String {
    let lines: String = der.chunks(LINE_LETTERS / 4 * 3).map(|chunk| STANDARD.encode(chunk) + "\n").collect();
    format!("-----BEGIN {label}-----\n{lines}-----END {label}-----\n")
}

fn failed(error: rcgen::Error) -> String {
    format!("a certificate can't be made: {error}")
}
