//! [`Signatures`]: tell the workers' entries from those of other users who may write the command topic.
//!
//! A record's key has words: the form, the id of the writer's first secret, and an HMAC for each of its secrets. An HMAC covers the
//! group, the first two words, the value, and the entry's place: the term before it, and its number in its own term, which is 0 for
//! a takeover. So a copy is valid nowhere else. All later forms must keep this, or older workers would skip them.
//!
//! Only the secret that the last entry has named can sign the next one. So a replaced secret signs nothing, and a worker that
//! lacks the new one learns that from a valid entry. It stops, where it would otherwise skip true entries.

use crate::sealing::{Keys, NO_SECRET, SECRET};
use base64::prelude::{BASE64_STANDARD, Engine};
use ring::digest::{Digest, SHA256, digest};
use ring::hkdf::{HKDF_SHA256, Salt};
use ring::hmac::{self, HMAC_SHA256, Key};

#[derive(Clone, Default)]
pub struct Signatures {
    group: String,
    /// The id and the key of each secret.
    keys: Vec<(String, Key)>,
    accepts_unsigned: bool,
    /// The key that the last entry has named.
    current: Option<Key>,
    /// The number of the last entry in its term.
    number: u64,
}

impl Signatures {
    pub fn new(group: &str, keys: &Keys) -> Signatures {
        let derive = |secret: &String| {
            let extracted = Salt::new(HKDF_SHA256, b"ottla-connect/signature").extract(secret.as_bytes());
            let key = Key::from(extracted.expand(&[], HMAC_SHA256).expect("a key is short"));
            (BASE64_STANDARD.encode(&hmac::sign(&key, b"id").as_ref()[..12]), key)
        };
        let (accepts_unsigned, keys) = (keys.accepts_unsigned, keys.secrets.iter().map(derive).collect());
        Signatures { group: group.to_owned(), keys, accepts_unsigned, current: None, number: 0 }
    }

    /// The key of a record.
    pub fn sign(&self, form: &str, term: &str, number: u64, value: &[u8]) -> String {
        let Some((id, _)) = self.keys.first() else { return form.to_owned() };
        let covered = self.covered([form, id, term], number, value);
        let tags = Vec::from_iter(self.keys.iter().map(|(_, key)| BASE64_STANDARD.encode(hmac::sign(key, covered.as_ref()))));
        format!("{form} {id} {}", tags.join(" "))
    }

    /// The form of the next record, or `None` if it is forged or out of place. Fails if this worker can't tell.
    pub fn check<'a>(&mut self, term: &str, key: &'a str, value: &[u8]) -> Result<Option<&'a str>, String> {
        let mut words = key.split(' ');
        let (form, id) = (words.next().unwrap_or_default(), words.next().unwrap_or_default());
        if id.is_empty() && self.current.is_none() {
            return if self.accepts_unsigned { Ok(Some(form)) } else { Err(unsigned()) };
        }
        let named = self.keys.iter().find(|(known, _)| known == id).map(|(_, key)| key);
        let signer = self.current.as_ref().or(named).ok_or_else(unknown_secret)?;
        let tags = Vec::from_iter(words.filter_map(|word| BASE64_STANDARD.decode(word).ok()));
        let is_signed = |number: &u64| {
            let covered = self.covered([form, id, term], *number, value);
            tags.iter().any(|tag| hmac::verify(signer, covered.as_ref(), tag).is_ok())
        };
        let Some(number) = [self.number + 1, 0].into_iter().find(is_signed) else { return Ok(None) };
        (self.current, self.number) = (Some(named.ok_or_else(unknown_secret)?.clone()), number);
        Ok(Some(form))
    }

    fn covered(&self, [form, id, term]: [&str; 3], number: u64, value: &[u8]) -> Digest {
        digest(&SHA256, &[format!("{} {form} {id} {term} {number} ", self.group).as_bytes(), value].concat())
    }
}

fn unknown_secret() -> String {
    format!(
        "this worker lacks the secret that has signed it. Put all secrets that the group has had in {SECRET}, the newest first"
    )
}

fn unsigned() -> String {
    format!(
        "it has no signature. If the group has run without a secret, and you trust all records of the topic, add the word \
         `{NO_SECRET}` after the secret in {SECRET}. Otherwise delete the topic, and create the connectors again"
    )
}
