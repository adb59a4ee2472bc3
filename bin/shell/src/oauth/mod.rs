//! Checks the tokens of OAUTHBEARER logins: signed JWTs, with the public keys of an OAuth server (a JWKS).
//!
//! The module `token` checks one OAuth token against the OAuth server's public keys (`keys`). `source` reads these keys from a
//! file or over HTTP, and `validator` refreshes them on a background thread. The broker accepts a token only if one of these
//! keys verifies its signature.
//!
//! Source: KIP-768, RFC 7515, RFC 7517, RFC 7519.

mod groups;
mod http;
#[cfg(test)]
mod invariants;
mod keys;
mod limits;
mod source;
#[cfg(test)]
mod tests;
mod token;
mod validator;

pub use source::KeySource;
pub use token::ClaimRules;
pub use validator::{OAuthSettings, start};
