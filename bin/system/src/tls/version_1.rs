//! Lets `rustls` verify certificates of X.509 version 1, which `openssl x509 -req` makes and Java accepts.
//!
//! Such a certificate means the same as one of version 3 without extensions, and differs from it only by the missing version
//! field. So `rustls` gets a copy with that field, and does all its checks on the copy. Only the signature is checked against the
//! bytes without the field, because the authority has signed those. An authority in the middle of a chain has extensions, so this
//! never applies to it: a certificate of version 1 can't sign others, unless it is in the trust store.

use super::der::{Der, INTEGER, SEQUENCE, WRAPPED, encode};
use rustls::pki_types::{AlgorithmIdentifier, CertificateDer, InvalidSignature, SignatureVerificationAlgorithm};

const VERSION_3: &[u8] = &[WRAPPED, 3, INTEGER, 1, 2];
/// Serial number, algorithm, issuer, validity, subject and key.
const FIELDS: [u8; 6] = [INTEGER, SEQUENCE, SEQUENCE, SEQUENCE, SEQUENCE, SEQUENCE];

/// The copy for `rustls`; `None` unless this is a well-formed certificate of version 1.
pub fn as_version_3(certificate: &[u8]) -> Option<CertificateDer<'static>> {
    let mut signature = Der(certificate).enter(SEQUENCE)?;
    let fields = signature.take(SEQUENCE).filter(|fields| are_of_version_1(fields))?;
    let with = |version: &[u8]| encode(SEQUENCE, &[&encode(SEQUENCE, &[version, fields].concat()), signature.0].concat());
    (with(&[]) == certificate).then(|| with(VERSION_3).into())
}

fn are_of_version_1(fields: &[u8]) -> bool {
    let mut fields = Der(fields);
    FIELDS.into_iter().all(|tag| fields.take(tag).is_some()) && fields.is_empty()
}

/// A signature algorithm for a chain that begins with a copy from [`as_version_3`].
#[derive(Debug)]
pub struct OfOriginal(pub &'static dyn SignatureVerificationAlgorithm);

impl SignatureVerificationAlgorithm for OfOriginal {
    fn verify_signature(&self, key: &[u8], message: &[u8], signature: &[u8]) -> Result<(), InvalidSignature> {
        let fields = Der(message).take(SEQUENCE).and_then(|fields| fields.strip_prefix(VERSION_3));
        let original = fields.filter(|fields| are_of_version_1(fields)).map(|fields| encode(SEQUENCE, fields));
        self.0.verify_signature(key, original.as_deref().unwrap_or(message), signature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        self.0.public_key_alg_id()
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.0.signature_alg_id()
    }
}
