//! Takes the keys and certificates out of a PKCS#12 store, as `keytool`, `openssl pkcs12` and Bouncy Castle write it.
//!
//! Source: RFC 7292.

use super::ber::{joined, to_der};
use super::der::{Der, INTEGER, OCTETS, SEQUENCE, WRAPPED};
use super::password::{Derived, Locked, decrypt, derive, salt_and_iterations};
use ring::hmac;

const DATA: &str = "1.2.840.113549.1.7.1";
const ENCRYPTED_DATA: &str = "1.2.840.113549.1.7.6";
const KEY_BAG: &str = "1.2.840.113549.1.12.10.1.1";
const ENCRYPTED_KEY_BAG: &str = "1.2.840.113549.1.12.10.1.2";
const CERTIFICATE_BAG: &str = "1.2.840.113549.1.12.10.1.3";
/// The tag of the bytes in encrypted data.
const SEALED: u8 = 0x80;

/// An entry of a store, with the label that it would have in a PEM file.
pub type Entry = (String, Vec<u8>);

/// The labels of PEM for the entries that PKCS#12 has, too.
pub const CERTIFICATE: &str = "CERTIFICATE";
pub const KEY: &str = "PRIVATE KEY";
pub const ENCRYPTED_KEY: &str = "ENCRYPTED PRIVATE KEY";

/// The entries of a store. Its keys may still be encrypted. Like Java, it checks the integrity only if it has a password.
pub fn entries(bytes: &[u8], password: Option<&str>) -> Result<Vec<Entry>, Locked> {
    let rewritten = |bytes: &[u8]| to_der(&mut Der(bytes)).ok_or(Locked::Damaged);
    let bytes = rewritten(bytes)?;
    let mut store = Der(&bytes).enter(SEQUENCE).ok_or(Locked::Damaged)?;
    let content = store.take(INTEGER).and_then(|_| data(store.typed()?.1)).ok_or(Locked::Damaged)?;
    if let Some((seal, password)) = store.enter(SEQUENCE).zip(password) {
        check(seal, content, password)?;
    }
    let content = rewritten(content)?;
    let (mut safes, mut entries) = (Der(&content).enter(SEQUENCE).ok_or(Locked::Damaged)?, Vec::new());
    while !safes.is_empty() {
        let (kind, safe) = safes.typed().ok_or(Locked::Damaged)?;
        let bags = match kind.as_str() {
            DATA => rewritten(data(safe).ok_or(Locked::Damaged)?)?,
            ENCRYPTED_DATA => {
                let (algorithm, sealed) = encrypted_data(safe).ok_or(Locked::Damaged)?;
                decrypt(algorithm, &sealed, password.unwrap_or_default())?
            }
            _ => return Err(Locked::Algorithm(kind)),
        };
        unpack(&bags, &mut entries).ok_or(Locked::Damaged)?;
    }
    Ok(entries)
}

fn data(mut content: Der<'_>) -> Option<&[u8]> {
    content.enter(WRAPPED)?.take(OCTETS)
}

fn encrypted_data(mut content: Der<'_>) -> Option<((String, Der<'_>), Vec<u8>)> {
    let mut fields = content.enter(WRAPPED)?.enter(SEQUENCE)?;
    fields.take(INTEGER)?;
    let (_, mut fields) = fields.typed()?;
    fields.typed().zip(fields.take(SEALED).map(<[u8]>::to_vec).or_else(|| joined(fields.enter(WRAPPED)?)))
}

fn unpack(bags: &[u8], entries: &mut Vec<Entry>) -> Option<()> {
    let mut bags = Der(bags).enter(SEQUENCE)?;
    while !bags.is_empty() {
        let (kind, mut bag) = bags.typed()?;
        let mut value = bag.enter(WRAPPED)?;
        let (label, bytes) = match kind.as_str() {
            KEY_BAG => (KEY, value.0),
            ENCRYPTED_KEY_BAG => (ENCRYPTED_KEY, value.0),
            CERTIFICATE_BAG => (CERTIFICATE, data(value.typed()?.1)?),
            _ => continue,
        };
        entries.push((label.to_string(), bytes.to_vec()));
    }
    Some(())
}

/// Checks the HMAC over the content.
fn check(mut seal: Der<'_>, content: &[u8], password: &str) -> Result<(), Locked> {
    let mut sum = seal.enter(SEQUENCE).ok_or(Locked::Damaged)?;
    let ((hash, _), sum) = sum.typed().zip(sum.take(OCTETS)).ok_or(Locked::Damaged)?;
    let algorithm = match hash.as_str() {
        "1.3.14.3.2.26" => hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY,
        "2.16.840.1.101.3.4.2.1" => hmac::HMAC_SHA256,
        "2.16.840.1.101.3.4.2.2" => hmac::HMAC_SHA384,
        "2.16.840.1.101.3.4.2.3" => hmac::HMAC_SHA512,
        _ => return Err(Locked::Algorithm(hash)),
    };
    let hash = algorithm.digest_algorithm();
    let key = derive(hash, password, salt_and_iterations(&mut seal)?, Derived::MacKey, hash.output_len());
    hmac::verify(&hmac::Key::new(algorithm, &key), content, sum).map_err(|_| Locked::Password)
}
