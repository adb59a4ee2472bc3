//! [`PrivateKey`]: a decrypted key of a store, which finds the certificates that belong to it.
//!
//! Java leaves the optional public point out of an EC key (RFC 5915), and `ring` demands it. So the point comes from the
//! certificate, and `ring` checks that it belongs to the key.

use super::certificate::{Certificate, key_bits};
use super::der::{BITS, Der, INTEGER, OCTETS, SEQUENCE, WRAPPED, encode};
use rustls::crypto::ring::sign::any_supported_type;
use rustls::pki_types::PrivateKeyDer;
use rustls::sign::SigningKey;
use std::sync::Arc;

/// P-256 and P-384, with the bytes of their numbers.
const CURVES: [(&str, usize); 2] = [("1.2.840.10045.3.1.7", 32), ("1.3.132.0.34", 48)];
/// The tag of the point in an EC key.
const POINT: u8 = 0xa1;

/// A key of a kind with which Ottla can sign.
pub enum PrivateKey {
    /// With its public part.
    Whole(Arc<dyn SigningKey>),
    /// Only the secret number of an EC key.
    Number(Vec<u8>),
}

impl PrivateKey {
    /// Reads PKCS#8, PKCS#1 or SEC1.
    pub fn parse(bytes: &[u8]) -> Option<PrivateKey> {
        signer(bytes).map(PrivateKey::Whole).or_else(|| secret_number(bytes).map(PrivateKey::Number))
    }

    /// The key, ready to sign; `None` if the certificate is for another key.
    pub fn signer_for(&self, certificate: &Certificate<'_>) -> Option<Arc<dyn SigningKey>> {
        let key = match self {
            PrivateKey::Whole(key) => key.clone(),
            PrivateKey::Number(number) => {
                let fields = [encode(INTEGER, &[1]), encode(OCTETS, number), encode(POINT, &encode(BITS, certificate.key))];
                signer(&encode(SEQUENCE, &fields.concat()))?
            }
        };
        (key.public_key().as_deref().and_then(key_bits) == Some(certificate.key)).then_some(key)
    }
}

fn signer(bytes: &[u8]) -> Option<Arc<dyn SigningKey>> {
    any_supported_type(&PrivateKeyDer::try_from(bytes).ok()?).ok()
}

fn secret_number(bytes: &[u8]) -> Option<Vec<u8>> {
    let mut fields = Der(bytes).enter(SEQUENCE)?;
    fields.take(INTEGER)?;
    let (digits, curve) = if let Some((_, mut curve)) = fields.typed() {
        // PKCS#8 has the curve first, and then a key of SEC1.
        let mut inner = fields.enter(OCTETS)?.enter(SEQUENCE)?;
        (inner.take(INTEGER).and(inner.take(OCTETS))?, curve.oid()?)
    } else {
        (fields.take(OCTETS)?, fields.enter(WRAPPED)?.oid()?)
    };
    let (_, width) = CURVES.into_iter().find(|(known, _)| *known == curve)?;
    // Some writers leave out leading zeros, and some add one.
    let digits = &digits[digits.iter().position(|digit| *digit != 0)?..];
    Some([&vec![0; width.checked_sub(digits.len())?], digits].concat())
}
