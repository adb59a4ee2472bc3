//! [`PlainUsers`]: checks a PLAIN login against the users of the broker's configuration.
//!
//! ```text
//! | authorization id, may be empty | NUL | user | NUL | password |
//! ```
//!
//! Source: RFC 4616; Kafka `PlainSaslServer` for the messages and the order of the checks.

use super::exchange::{OTHER_USER, Turn, loggable};
use crate::security::{Identity, Proof};
use crate::sorted::SortedMap;
use core::fmt;
use sha2::{Digest, Sha256};
use subtle::ConstantTimeEq;

/// Users with their passwords.
#[derive(Clone, Default)]
pub struct PlainUsers(SortedMap<Vec<u8>, Password>);

/// The hash of a password, so that a comparison does not even depend on its length. It has no `==`.
#[derive(Clone, Default)]
struct Password([u8; 32]);

impl Password {
    fn new(password: &[u8]) -> Password {
        Password(Sha256::digest(password).into())
    }

    fn matches(&self, other: &Password) -> bool {
        self.0.ct_eq(&other.0).into()
    }
}

impl PlainUsers {
    /// Takes names and passwords.
    pub fn new<'a>(users: impl IntoIterator<Item = (&'a str, &'a str)>) -> PlainUsers {
        PlainUsers(users.into_iter().map(|(name, password)| (name.into(), Password::new(password.as_bytes()))).collect())
    }

    /// Checks the client's only message.
    pub(super) fn check(&self, message: &[u8], claimed: &mut String) -> Turn {
        let parts: Vec<&[u8]> = message.splitn(4, |byte| *byte == 0).collect();
        let [acts_as, user, password] = parts[..] else {
            let message = format!("Invalid SASL/PLAIN response: expected 3 tokens, got {}", parts.len());
            return Turn::refuse_with("the message is malformed", message);
        };
        let name = String::from_utf8_lossy(user);
        *claimed = loggable(&name);
        if user.is_empty() {
            return Turn::refuse_with("the user name is empty", "Authentication failed: username not specified");
        }
        if password.is_empty() {
            return Turn::refuse_with("the password is empty", "Authentication failed: password not specified");
        }
        let known = self.0.get(user);
        let is_right = known.unwrap_or(&Password::default()).matches(&Password::new(password));
        if !is_right || known.is_none() {
            let reason = if known.is_some() { "the password is wrong" } else { "the user is unknown" };
            return Turn::refuse_with(reason, "Authentication failed: Invalid username or password");
        }
        if !acts_as.is_empty() && acts_as != user {
            return Turn::refuse_with("it asks to act as another user", OTHER_USER);
        }
        Turn::Admit { answer: Vec::new(), identity: Identity::user(&name, Proof::Sasl), expiry: None }
    }
}

impl fmt::Debug for PlainUsers {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} users", self.0.len())
    }
}
