//! [`ScramClient`]: the client's side of a SCRAM login, for Ottla's own tools.
//!
//! The SCRAM client refuses an iteration count outside the allowed range. With too many iterations, a hostile broker could keep
//! the client hashing (CVE-2026-10143). With too few, it could guess the password more easily. The client also requires the
//! broker to prove that it knows the user's credential.
//!
//! Source: RFC 5802, RFC 7677. Like Kafka's clients, this SCRAM client applies no Unicode normalization (SASLprep) to user names
//! and passwords.

use super::scram_text::{escape, from_base64, is_nonce, to_base64, xor};
use crate::security::{ScramCredential, ScramMechanism};
use subtle::ConstantTimeEq;

/// A login that has begun.
#[derive(Debug)]
pub struct ScramClient {
    mechanism: ScramMechanism,
    nonce: String,
    /// The first message without its header.
    first: String,
}

/// The signature that the broker's last message must have.
pub struct ScramSignature(Vec<u8>);

impl ScramClient {
    /// Begins the login of a user. Nobody must be able to guess `random`.
    #[must_use]
    pub fn new(mechanism: ScramMechanism, user: &str, random: &[u8; 24]) -> ScramClient {
        ScramClient::with_nonce(mechanism, user, to_base64(random))
    }

    /// Begins a login with a delegation token. Its password is the token's HMAC in base64.
    #[must_use]
    pub fn with_token(mechanism: ScramMechanism, token_id: &str, random: &[u8; 24]) -> ScramClient {
        let mut client = ScramClient::new(mechanism, token_id, random);
        client.first.push_str(",tokenauth=true");
        client
    }

    fn with_nonce(mechanism: ScramMechanism, user: &str, nonce: String) -> ScramClient {
        ScramClient { mechanism, first: format!("n={},r={nonce}", escape(user)), nonce }
    }

    /// The client's first message.
    #[must_use]
    pub fn first_message(&self) -> Vec<u8> {
        format!("n,,{}", self.first).into_bytes()
    }

    /// The client's last message, in answer to the broker's first one. Takes milliseconds.
    ///
    /// # Errors
    /// The broker's message is not acceptable. The text says why.
    pub fn final_message(&self, password: &str, challenge: &[u8]) -> Result<(Vec<u8>, ScramSignature), String> {
        let malformed = || "the broker's first SCRAM message is malformed".to_string();
        let challenge = str::from_utf8(challenge).map_err(|_| malformed())?;
        let mut parts = challenge.split(',');
        let mut next = |name: &str| parts.next().and_then(|part| part.strip_prefix(name)).ok_or_else(malformed);
        let (nonce, salt, iterations) = (next("r=")?, next("s=")?, next("i=")?);
        let (salt, iterations) = from_base64(salt).zip(iterations.parse::<i32>().ok()).ok_or_else(malformed)?;
        if !is_nonce(nonce) || nonce.strip_prefix(&self.nonce).is_none_or(str::is_empty) {
            return Err("the broker's SCRAM nonce does not continue that of the client".to_string());
        }
        if !ScramMechanism::ITERATIONS.contains(&iterations) {
            let (min, max) = ScramMechanism::ITERATIONS.into_inner();
            return Err(format!("the broker asks for {iterations} SCRAM iterations, but only {min} to {max} are allowed"));
        }
        let mechanism = self.mechanism;
        let salted = mechanism.salted_password(password.as_bytes(), &salt, iterations);
        let credential = ScramCredential::new(mechanism, &salted, &salt, iterations);
        let last = format!("c=biws,r={nonce}");
        let signed = format!("{},{challenge},{last}", self.first);
        let proof = xor(&mechanism.hmac(&salted, b"Client Key"), &mechanism.hmac(&credential.stored_key, signed.as_bytes()));
        let signature = ScramSignature(mechanism.hmac(&credential.server_key, signed.as_bytes()));
        Ok((format!("{last},p={}", to_base64(&proof)).into_bytes(), signature))
    }
}

impl ScramSignature {
    /// Checks the broker's last message.
    ///
    /// # Errors
    /// The broker has not proved that it knows the user's credential.
    pub fn check(&self, message: &[u8]) -> Result<(), String> {
        let signature = str::from_utf8(message).ok().and_then(|text| from_base64(text.split(',').next()?.strip_prefix("v=")?));
        if signature.is_some_and(|signature| signature.ct_eq(&self.0).into()) {
            return Ok(());
        }
        Err("the broker's SCRAM signature is wrong, so it may be an impostor".to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NONCE: &str = "rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";

    fn client() -> ScramClient {
        ScramClient::with_nonce(ScramMechanism::Sha256, "user", NONCE[..20].to_string())
    }

    #[test]
    fn the_client_writes_the_example_of_rfc_7677() {
        assert_eq!(client().first_message(), b"n,,n=user,r=rOprNGfwEbeRWgbNEkqO");
        let challenge = format!("r={NONCE},s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096");
        let (last, signature) = client().final_message("pencil", challenge.as_bytes()).expect("acceptable");
        assert_eq!(last, format!("c=biws,r={NONCE},p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=").as_bytes());
        assert_eq!(signature.check(b"v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="), Ok(()));
        for wrong in ["v=7rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=", "v=", "", "e=other-error"] {
            assert!(signature.check(wrong.as_bytes()).is_err(), "{wrong}");
        }
    }

    #[test]
    fn the_client_refuses_a_hostile_challenge_before_it_hashes() {
        for (nonce, iterations, why) in [
            (NONCE, "2147483647", "iterations"),
            (NONCE, "16385", "iterations"),
            (NONCE, "1", "iterations"),
            (NONCE, "x", "malformed"),
            (&NONCE[..20], "4096", "nonce"),
            (&NONCE[1..], "4096", "nonce"),
        ] {
            let refusal = client().final_message("pencil", format!("r={nonce},s=AAAA,i={iterations}").as_bytes()).err();
            assert!(refusal.is_some_and(|refusal| refusal.contains(why)), "{nonce} {iterations}");
        }
    }
}
