//! Takes the keys and certificates out of a store in Java's own format, JKS.
//!
//! ```text
//! store:       magic, version (1 or 2), count, entries, SHA-1 of the password and all this
//! entry:       1, alias, time, encrypted key, count, certificates  |  2, alias, time, trusted certificate
//! certificate: its type (from version 2 on), its bytes
//! ```
//!
//! The crate `jks` is no choice: it fails on passwords beyond ASCII, and allocates whatever a damaged count says.
//!
//! Source: the behaviour of OpenJDK's `JavaKeyStore`.

use super::password::{Locked, sha1_after};
use super::pkcs12::{CERTIFICATE, ENCRYPTED_KEY, Entry};

/// The first bytes of a store.
pub const MAGIC: &[u8] = &[0xfe, 0xed, 0xfe, 0xed];
/// The label of the further certificates in the chain of a key. Java presents them, but does not trust them.
pub const SIGNER: &str = "SIGNER";
/// The format has this text between the password and the content in its checksum.
const SALT: &[u8] = b"Mighty Aphrodite";

/// The entries of a store, with the keys still encrypted. Like Java, it checks the integrity only if it has a password.
pub fn entries(bytes: &[u8], password: Option<&str>) -> Result<Vec<Entry>, Locked> {
    let mut fields = Fields(bytes.strip_prefix(MAGIC).ok_or(Locked::Damaged)?);
    let entries = fields.entries().ok_or(Locked::Damaged)?;
    let content = &bytes[..bytes.len() - fields.0.len()];
    let sum = fields.bytes(ring::digest::SHA1_OUTPUT_LEN).ok_or(Locked::Damaged)?;
    if password.is_some_and(|password| sha1_after(password, &[SALT, content].concat()) != sum) {
        return Err(Locked::Password);
    }
    Ok(entries)
}

/// The bytes that remain to be read.
struct Fields<'a>(&'a [u8]);

impl<'a> Fields<'a> {
    /// The keys with their chains come first: a trusted certificate may be an older one for the same key.
    fn entries(&mut self) -> Option<Vec<Entry>> {
        let version = self.number(4).filter(|version| matches!(version, 1 | 2))?;
        let (mut own, mut trusted) = (Vec::new(), Vec::new());
        for _ in 0..self.number(4)? {
            let (kind, _alias, _time) = (self.number(4)?, self.sized(2)?, self.bytes(8)?);
            match kind {
                1 => {
                    own.push((ENCRYPTED_KEY.to_string(), self.sized(4)?.to_vec()));
                    for place in 0..self.number(4)? {
                        own.push(self.certificate(version, if place == 0 { CERTIFICATE } else { SIGNER })?);
                    }
                }
                2 => trusted.push(self.certificate(version, CERTIFICATE)?),
                _ => return None,
            }
        }
        own.extend(trusted);
        Some(own)
    }

    fn certificate(&mut self, version: usize, label: &str) -> Option<Entry> {
        if version == 2 {
            self.sized(2)?;
        }
        Some((label.to_string(), self.sized(4)?.to_vec()))
    }

    /// The bytes after a length of this width.
    fn sized(&mut self, width: usize) -> Option<&'a [u8]> {
        self.number(width).and_then(|length| self.bytes(length))
    }

    fn number(&mut self, width: usize) -> Option<usize> {
        Some(self.bytes(width)?.iter().fold(0, |number, digit| number << 8 | usize::from(*digit)))
    }

    fn bytes(&mut self, count: usize) -> Option<&'a [u8]> {
        self.0.split_off(..count)
    }
}
