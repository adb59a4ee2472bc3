//! Checks the parsers of certificates and stores with any bytes. The property tests and the fuzzer both call these functions.

use super::ber::to_der;
use super::certificate::Certificate;
use super::der::{Der, encode};
use super::password::{Locked, decrypt_key};
use super::pkcs12::{ENCRYPTED_KEY, Entry};
use super::private_key::PrivateKey;
use super::version_1::as_version_3;

/// The password of the stores among the fixtures.
pub const PASSWORD: &str = "store-secret";

/// The parser of one format of stores.
pub type Parser = fn(&[u8], Option<&str>) -> Result<Vec<Entry>, Locked>;

/// Reads the bytes as a value, as a key, and as a certificate.
pub fn of_der(bytes: &[u8]) {
    let mut rest = Der(bytes);
    if let Some(value) = rest.any() {
        assert_eq!([value.whole, rest.0].concat(), bytes);
        assert_eq!(Der(&encode(value.tag, value.content)).take(value.tag), Some(value.content));
    }
    if let Some(rewritten) = to_der(&mut Der(bytes)) {
        assert_eq!(to_der(&mut Der(&rewritten)).as_ref(), Some(&rewritten), "a second rewrite changes nothing");
    }
    if let Some(PrivateKey::Number(number)) = PrivateKey::parse(bytes) {
        assert!(matches!(number.len(), 32 | 48));
    }
    let meaning = |bytes: &[u8]| Certificate::parse(bytes).map(|it| (it.name(), it.common_name(), it.valid, it.key.to_vec()));
    let original = meaning(bytes);
    if let Some(copy) = as_version_3(bytes) {
        assert_eq!(meaning(&copy), original);
        assert!(Certificate::parse(&copy).is_none_or(|copy| !copy.is_authority && !copy.has_dns_name));
    }
}

/// Reads the bytes as a store, with and without a password, and then each of its entries.
pub fn of_store(parse: Parser, bytes: &[u8]) {
    for password in [None, Some(PASSWORD)] {
        let entries = parse(bytes, password).unwrap_or_default();
        assert!(entries.iter().map(|(_, entry)| entry.len()).sum::<usize>() <= 2 * bytes.len());
        for (label, entry) in entries {
            of_der(&if label == ENCRYPTED_KEY { decrypt_key(&entry, PASSWORD).unwrap_or(entry) } else { entry });
        }
    }
}
