//! Checks the tokens of OAUTHBEARER logins: signed JWTs, with the public keys of an OAuth server (a JWKS).
//!
//! The module `token` checks one OAuth token against the public keys in `keys`. `validator` keeps the keys fresh on a thread of
//! its own, and `source` reads them from a file or over HTTP. The broker accepts no token that one of these keys has not signed.
//!
//! Source: KIP-768, RFC 7515, RFC 7517, RFC 7519.

mod http;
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
