//! Checks the parsers of tokens and keys with any bytes. The property tests and the fuzzer both call this function.

use super::keys::Keys;
use super::limits::{GROUPS_MAX, NAME_BYTES_MAX};
use super::token::{ClaimRules, signed_claims};
use serde_json::Value;
use std::sync::OnceLock;

/// Reads the bytes as a token, as a JWKS, and as the claims of a token with a right signature.
pub fn of_jwt(bytes: &[u8]) {
    static KEYS: OnceLock<Keys> = OnceLock::new();
    let (set, tokens) = include_str!("tokens.txt").split_once('\n').expect("a JWKS and tokens");
    let token = String::from_utf8_lossy(bytes);
    let is_signed = signed_claims(&token, KEYS.get_or_init(|| Keys::parse(set.as_bytes()).expect("a JWKS"))).is_ok();
    assert_eq!(is_signed, tokens.lines().any(|known| known == token));
    if let Ok(keys) = Keys::parse(bytes) {
        assert!(tokens.lines().filter_map(|known| signed_claims(known, &keys).ok()).all(|claims| claims["sub"].is_string()));
    }
    let Ok(claims) = serde_json::from_slice::<Value>(bytes) else { return };
    for path in ["groups", "scope", "a.b.groups"] {
        let rules =
            ClaimRules { audiences: Vec::new(), issuer: None, skew_ms: 1, user_claim: "sub".into(), groups_claim: path.into() };
        let Ok(login) = rules.login(&claims, 0) else { continue };
        assert!(login.until_ms > 0 && claims["sub"] == login.user && login.user.len() <= NAME_BYTES_MAX);
        assert!(login.groups.len() <= GROUPS_MAX && !login.groups.concat().contains(char::is_control));
        assert!(claims["_claim_names"].get(path).is_none());
        assert!(claims[path].as_array().is_none_or(|listed| listed.len() == login.groups.len()));
    }
}
