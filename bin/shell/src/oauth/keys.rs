//! [`Keys`]: the public keys of an OAuth server, with which the broker verifies the signatures of tokens.
//!
//! The type of a key decides which signature algorithms it accepts. No key accepts an unsigned token, or one that is signed with
//! a shared secret.
//!
//! Source: RFC 7517, RFC 7518.

use super::limits::KEYS_TRIED_MAX;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::signature::{self, EcdsaVerificationAlgorithm, RsaParameters, RsaPublicKeyComponents, UnparsedPublicKey};
use serde_json::Value;

/// A signature algorithm.
#[derive(Clone, Copy)]
pub(super) struct Algorithm {
    name: &'static str,
    scheme: Scheme,
}

#[derive(Clone, Copy)]
enum Scheme {
    Rsa(&'static RsaParameters),
    /// With the name of the curve.
    Ecdsa(&'static str, &'static EcdsaVerificationAlgorithm),
}

/// The signing keys of a JWKS.
#[derive(Debug, Default)]
pub(super) struct Keys(Vec<Key>);

#[derive(Debug)]
struct Key {
    id: Option<String>,
    /// The only algorithm that the key is for, if the JWKS says so.
    algorithm: Option<String>,
    material: Material,
}

#[derive(Debug)]
enum Material {
    Rsa { n: Vec<u8>, e: Vec<u8> },
    Ecdsa { curve: String, point: Vec<u8> },
}

impl Algorithm {
    /// The algorithm with this name in a token's header.
    pub(super) fn of_name(name: &str) -> Option<Algorithm> {
        let all = [
            ("RS256", Scheme::Rsa(&signature::RSA_PKCS1_2048_8192_SHA256)),
            ("RS384", Scheme::Rsa(&signature::RSA_PKCS1_2048_8192_SHA384)),
            ("RS512", Scheme::Rsa(&signature::RSA_PKCS1_2048_8192_SHA512)),
            ("PS256", Scheme::Rsa(&signature::RSA_PSS_2048_8192_SHA256)),
            ("PS384", Scheme::Rsa(&signature::RSA_PSS_2048_8192_SHA384)),
            ("PS512", Scheme::Rsa(&signature::RSA_PSS_2048_8192_SHA512)),
            ("ES256", Scheme::Ecdsa("P-256", &signature::ECDSA_P256_SHA256_FIXED)),
            ("ES384", Scheme::Ecdsa("P-384", &signature::ECDSA_P384_SHA384_FIXED)),
        ];
        all.into_iter().find(|(known, _)| *known == name).map(|(name, scheme)| Algorithm { name, scheme })
    }
}

impl Keys {
    /// Reads a JWKS, and leaves out the keys of other types and uses. The result may be empty.
    pub(super) fn parse(json: &[u8]) -> Result<Keys, String> {
        let json = json.strip_prefix("\u{feff}".as_bytes()).unwrap_or(json);
        let set: Value = serde_json::from_slice(json).map_err(|error| format!("it is not JSON: {error}"))?;
        Ok(Keys(set["keys"].as_array().ok_or("it is no JWKS: it has no list \"keys\"")?.iter().filter_map(Key::parse).collect()))
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether a key with this id, or any key if there is no id, made the signature. `None` if there is no such key.
    pub(super) fn verify(&self, id: Option<&str>, algorithm: Algorithm, message: &[u8], signature: &[u8]) -> Option<bool> {
        let mut named = self.0.iter().filter(|key| id.is_none_or(|id| key.id.as_deref() == Some(id))).peekable();
        named.peek()?;
        Some(named.filter_map(|key| key.verify(algorithm, message, signature)).take(KEYS_TRIED_MAX).any(|is_right| is_right))
    }
}

impl Key {
    fn parse(key: &Value) -> Option<Key> {
        let text = |name: &str| key[name].as_str();
        let bytes = |name: &str| from_base64(text(name)?.trim_end_matches('='));
        // Some servers write a number with the leading zero of Java's signed integers.
        let number = |name: &str| Some(bytes(name)?.into_iter().skip_while(|byte| *byte == 0).collect::<Vec<u8>>());
        let verifies =
            key["key_ops"].as_array().is_none_or(|operations| operations.iter().any(|operation| operation == "verify"));
        if text("use").is_some_and(|purpose| purpose != "sig") || !verifies {
            return None;
        }
        let material = match (text("kty")?, text("crv")) {
            ("RSA", _) => Material::Rsa { n: number("n").filter(|n| n.len() >= 256)?, e: number("e")? },
            ("EC", Some(curve @ ("P-256" | "P-384"))) => {
                let width: usize = if curve == "P-256" { 32 } else { 48 };
                let padded =
                    |name| number(name).and_then(|digits| Some([vec![0; width.checked_sub(digits.len())?], digits].concat()));
                Material::Ecdsa { curve: curve.to_string(), point: [vec![4], padded("x")?, padded("y")?].concat() }
            }
            _ => return None,
        };
        Some(Key { id: text("kid").map(str::to_string), algorithm: text("alg").map(str::to_string), material })
    }

    /// `None` if the key is not for this algorithm.
    fn verify(&self, algorithm: Algorithm, message: &[u8], signature: &[u8]) -> Option<bool> {
        if self.algorithm.as_ref().is_some_and(|only| only != algorithm.name) {
            return None;
        }
        match (&self.material, algorithm.scheme) {
            (Material::Rsa { n, e }, Scheme::Rsa(scheme)) => {
                Some(RsaPublicKeyComponents { n, e }.verify(scheme, message, signature).is_ok())
            }
            (Material::Ecdsa { curve, point }, Scheme::Ecdsa(wanted, scheme)) if curve == wanted => {
                Some(UnparsedPublicKey::new(scheme, point).verify(message, signature).is_ok())
            }
            (Material::Rsa { .. } | Material::Ecdsa { .. }, _) => None,
        }
    }
}

/// Reads the base64 of JOSE: for URLs, and without padding.
pub(super) fn from_base64(text: &str) -> Option<Vec<u8>> {
    URL_SAFE_NO_PAD.decode(text).ok()
}
