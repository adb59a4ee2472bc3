//! [`DelegationToken`]: a short-lived password that a user gives to its jobs.
//!
//! The controller's log has no token's password. Each broker computes it from the token's id and `delegation.token.secret.key`.
//!
//! The behaviour follows KIP-48, KIP-373.

use super::ScramMechanism;
use core::fmt;

/// A token without its password.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DelegationToken {
    /// The user name for SCRAM.
    pub id: String,
    /// The principal as which a client with this token acts.
    pub owner: String,
    /// The principal that asked for it.
    pub requester: String,
    /// Further principals that may renew and expire it.
    pub renewers: Vec<String>,
    /// When the controller issued it, in milliseconds since 1970.
    pub issued_ms: i64,
    /// When it expires unless it is renewed.
    pub expiry_ms: i64,
    /// When it expires at the latest.
    pub max_ms: i64,
}

/// `delegation.token.secret.key`.
#[derive(Clone)]
pub struct TokenKey(Vec<u8>);

impl TokenKey {
    /// `None` for an empty text, which turns tokens off.
    #[must_use]
    pub fn new(text: &str) -> Option<TokenKey> {
        (!text.is_empty()).then(|| TokenKey(text.as_bytes().to_vec()))
    }

    /// The HMAC of a token. In base64, it is the password for SCRAM.
    #[must_use]
    pub fn hmac(&self, token_id: &str) -> Vec<u8> {
        ScramMechanism::Sha512.hmac(&self.0, token_id.as_bytes())
    }
}

impl fmt::Debug for TokenKey {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("TokenKey")
    }
}
