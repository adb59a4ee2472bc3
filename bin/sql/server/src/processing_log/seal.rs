//! [`Seal`]: encrypts the records of the processing log in a cluster that knows its clients.
//!
//! ```text
//! sealed record   1 byte: 1 │ 12 bytes: random nonce │ the JSON in ChaCha20 │ 16 bytes: Poly1305 tag
//! ```
//!
//! The key comes from a secret that all servers of a service have, so it is nowhere in the cluster.

use crate::settings::Settings;
use crate::settings::processing_log::SECRET;
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::error::Unspecified;
use ring::pbkdf2;
use ring::rand::{SecureRandom, SystemRandom};
use std::num::NonZeroU32;
use std::sync::OnceLock;

/// No JSON text begins so.
const VERSION: u8 = 1;
/// The secret may be a password, so each guess must be dear.
const ROUNDS: NonZeroU32 = NonZeroU32::new(100_000).unwrap();

pub struct Seal {
    /// `None` if the records stay plain.
    secret: Option<Vec<u8>>,
    salt: String,
    key: OnceLock<LessSafeKey>,
}

impl Seal {
    pub fn new(settings: &Settings) -> Result<Seal, String> {
        let given =
            |name: &str| settings.given().find(|(known, value)| *known == name && !value.is_empty()).map(|(_, value)| value);
        let password = given("sasl.password").or(given("sasl.jaas.config").filter(|line| line.contains("password")));
        let security = &settings.client.security;
        let has_certificate = security.has_tls() && settings.given().any(|(name, _)| name.starts_with("ssl.key"));
        let mut secret = given(SECRET).or(password).map(|text| text.as_bytes().to_vec());
        if secret.is_none() && (security.has_login() || has_certificate) {
            SystemRandom::new().fill(secret.insert(vec![0; 32])).map_err(|_| "the system has no random numbers")?;
        }
        Ok(Seal { secret, salt: settings.internal_name("processing-log"), key: OnceLock::new() })
    }

    pub fn close(&self, mut json: Vec<u8>) -> Result<Vec<u8>, Unspecified> {
        let Some(key) = self.key() else { return Ok(json) };
        let mut nonce = [0; NONCE_LEN];
        SystemRandom::new().fill(&mut nonce)?;
        key.seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::empty(), &mut json)?;
        Ok([&[VERSION][..], &nonce, &json].concat())
    }

    /// `None` if another key has sealed the record.
    pub fn open(&self, record: &[u8]) -> Option<Vec<u8>> {
        let Some(sealed) = record.strip_prefix(&[VERSION]) else { return Some(record.to_vec()) };
        let (nonce, rest) = sealed.split_first_chunk()?;
        let mut json = rest.to_vec();
        let length = self.key()?.open_in_place(Nonce::assume_unique_for_key(*nonce), Aad::empty(), &mut json).ok()?.len();
        json.truncate(length);
        Some(json)
    }

    fn key(&self) -> Option<&LessSafeKey> {
        let secret = self.secret.as_ref()?;
        Some(self.key.get_or_init(|| {
            let mut key = [0; 32];
            pbkdf2::derive(pbkdf2::PBKDF2_HMAC_SHA256, ROUNDS, self.salt.as_bytes(), secret, &mut key);
            LessSafeKey::new(UnboundKey::new(&CHACHA20_POLY1305, &key).expect("the key has 32 bytes"))
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_same_secret_opens_a_whole_record() {
        let seal = |secret: Option<&str>| Seal { secret: secret.map(Vec::from), salt: "log".into(), key: OnceLock::new() };
        let (own, plain) = (seal(Some("one")), seal(None));
        let record = own.close(b"{\"card\":4111}".to_vec()).expect("random numbers");
        assert!(!String::from_utf8_lossy(&record).contains("card"));
        assert_eq!(own.open(&record).as_deref(), Some(&b"{\"card\":4111}"[..]));
        assert_eq!([seal(Some("two")).open(&record), plain.open(&record)], [None, None]);
        assert!((1..record.len()).all(|length| own.open(&record[..length]).is_none()));
        assert_eq!(own.open(&plain.close(b"{}".to_vec()).expect("plain")).as_deref(), Some(&b"{}"[..]));
    }
}
