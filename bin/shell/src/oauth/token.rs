//! [`ClaimRules`]: validates the JWT of an OAUTHBEARER login. It verifies the signature before it reads any claim.
//!
//! ```text
//! base64(header) . base64(claims) . base64(signature over the first two parts)
//! ```
//!
//! The broker ignores the JWT headers `jku`, `jwk`, `x5u` and `x5c`, which supply a public key or its URL. Otherwise an
//! attacker could make the broker verify a forged token with the attacker's own key.
//!
//! Source: RFC 7519, RFC 8725; Kafka `BrokerJwtValidator`. Unlike Kafka, Ottla does not require the claim `iat` (issued at). It
//! can also read the user's groups from a claim, for ACLs with `Group:` principals.

use super::groups::groups;
use super::keys::{Algorithm, Keys, from_base64};
use super::limits::NAME_BYTES_MAX;
use serde_json::Value;

/// The reason for which newer keys might help.
pub(super) const UNKNOWN_KEY: &str = "the OAuth server has no key with the token's kid";
const MALFORMED: &str = "the token is no signed JWT";

/// The demands on the claims of a token.
#[derive(Clone, Debug)]
pub struct ClaimRules {
    /// A token must be for one of these. If there are none, it must not name an audience.
    pub audiences: Vec<String>,
    /// The issuer that a token must have.
    pub issuer: Option<String>,
    /// Milliseconds by which the clocks of the OAuth server and the broker may differ.
    pub skew_ms: i64,
    /// The claim with the user's name.
    pub user_claim: String,
    /// The claim with the user's groups; empty for none. Dots lead into nested objects.
    pub groups_claim: String,
}

/// The facts that a valid token proves.
#[derive(Debug)]
pub(super) struct Login {
    pub user: String,
    /// As ACLs name them.
    pub groups: Vec<String>,
    /// The end of the session, in milliseconds since 1970.
    pub until_ms: i64,
}

impl ClaimRules {
    /// Checks the claims from [`signed_claims`]. The error is for the broker's logs.
    pub(super) fn login(&self, claims: &Value, now_ms: i64) -> Result<Login, &'static str> {
        let expiry = millis(&claims["exp"]).ok_or("the token has no exp")?;
        let last = expiry.saturating_add(self.skew_ms);
        if now_ms >= last {
            return Err("the token has expired");
        }
        if !claims["nbf"].is_null() && millis(&claims["nbf"]).is_none_or(|first| now_ms.saturating_add(self.skew_ms) < first) {
            return Err("the token is not valid yet; compare the clocks");
        }
        if self.issuer.as_ref().is_some_and(|issuer| claims["iss"] != *issuer) {
            return Err("the token's iss is not sasl.oauthbearer.expected.issuer");
        }
        let audiences = one_or_many(&claims["aud"]);
        let is_ours = |audience: &Value| self.audiences.iter().any(|expected| audience == expected);
        if !(audiences.is_empty() && self.audiences.is_empty() || audiences.iter().any(is_ours)) {
            return Err("the token's aud is not in sasl.oauthbearer.expected.audience");
        }
        let user = claims[&self.user_claim]
            .as_str()
            .filter(|name| is_usable(name))
            .ok_or("the token has no usable name in the claim of sasl.oauthbearer.sub.claim.name")?;
        let groups = groups(claims, &self.groups_claim)?;
        if !groups.iter().all(|name| is_usable(name)) {
            return Err("a group in the token is no usable name");
        }
        let groups = groups.iter().map(|name| format!("Group:{name}")).collect();
        Ok(Login { user: user.to_string(), groups, until_ms: if now_ms < expiry { expiry } else { last } })
    }
}

/// The claims of a token that one of the keys has signed.
pub(super) fn signed_claims(token: &str, keys: &Keys) -> Result<Value, &'static str> {
    let object = |part: &str| serde_json::from_slice(&from_base64(part)?).ok().filter(Value::is_object);
    let (signed, signature) = token.rsplit_once('.').ok_or(MALFORMED)?;
    let (header, claims) = signed.split_once('.').ok_or(MALFORMED)?;
    let (header, signature) = object(header).zip(from_base64(signature)).ok_or(MALFORMED)?;
    let algorithm =
        header["alg"].as_str().and_then(Algorithm::of_name).ok_or("the token's alg is none of RS*, PS*, ES256 and ES384")?;
    if header.get("crit").is_some() {
        return Err("the token demands an extension (crit)");
    }
    if !keys.verify(header["kid"].as_str(), algorithm, signed.as_bytes(), &signature).ok_or(UNKNOWN_KEY)? {
        return Err("the token's signature is wrong");
    }
    object(claims).ok_or(MALFORMED)
}

/// Milliseconds of a time in seconds, which may have a fraction.
fn millis(seconds: &Value) -> Option<i64> {
    Some((seconds.as_f64()? * 1000.0) as i64)
}

fn one_or_many(value: &Value) -> &[Value] {
    value.as_array().map_or(if value.is_null() { &[] } else { std::slice::from_ref(value) }, Vec::as_slice)
}

fn is_usable(name: &str) -> bool {
    !name.trim().is_empty() && name.len() <= NAME_BYTES_MAX && !name.contains(char::is_control)
}
