//! [`Secret`]: the secret of a cluster (`ottla.cluster.secret`), and proofs that a broker knows it.
//!
//! A broker proves that it knows the secret with an HMAC-SHA-256 over some bytes and a label for their purpose. The label keeps
//! an attacker from using one kind of message as another kind. `Debug` and `Display` hide the secret.

use core::fmt;
use hmac::{Hmac, KeyInit, Mac};
use ottla_core::security::ScramMechanism;
use sha2::Sha256;

/// Bytes of a secret at least. Shorter: the configuration is refused, because a stranger who records one handshake could guess it.
const SECRET_BYTES_MIN: usize = 16;
/// Bytes of a proof.
pub(crate) const PROOF_BYTES: usize = 32;

/// The secret of a cluster; empty if the cluster has none.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct Secret(Vec<u8>);

/// The purpose of a proof.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Purpose {
    /// The broker that dials wrote this hello.
    Hello = 1,
    /// The broker that dialled knows both hellos.
    Dialler = 2,
    /// The broker that was dialled knows both hellos.
    Acceptor = 3,
    /// Random bytes for a hello.
    Random = 4,
    /// Random bytes for the SASL logins of a connection.
    Login = 5,
    /// The key for the salts of unknown SCRAM users.
    Decoy = 6,
    /// The seal of a session of the console.
    Session = 7,
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.is_none() { "no secret" } else { "(hidden)" })
    }
}

impl Secret {
    /// The secret that an operator set.
    ///
    /// # Errors
    /// The secret is too short. The text is the end of a sentence that begins with the name of the setting.
    pub fn new(text: &str) -> Result<Secret, String> {
        if text.len() < SECRET_BYTES_MIN {
            return Err(format!("is too short: the secret needs {SECRET_BYTES_MIN} characters or more"));
        }
        Ok(Secret(text.as_bytes().to_vec()))
    }

    /// The key of a SASL login between brokers. A guess of the password costs as much as with SCRAM.
    #[must_use]
    pub fn of_login(user: &str, password: &str) -> Secret {
        let (salt, iterations) = (format!("ottla brokers {user}"), *ScramMechanism::ITERATIONS.start());
        Secret(ScramMechanism::Sha256.salted_password(password.as_bytes(), salt.as_bytes(), iterations))
    }

    /// Whether the cluster has none.
    #[must_use]
    pub fn is_none(&self) -> bool {
        self.0.is_empty()
    }

    /// A random secret of this process.
    pub(crate) fn of_seed(seed: [u64; 4]) -> Secret {
        Secret(seed.iter().flat_map(|word| word.to_le_bytes()).collect())
    }

    pub(crate) fn proof(&self, purpose: Purpose, parts: &[&[u8]]) -> [u8; PROOF_BYTES] {
        self.mac(purpose, parts).finalize().into_bytes().into()
    }

    /// Whether the sender of `proof` knows the secret. Takes the same time for every wrong proof.
    pub(crate) fn is_proof(&self, purpose: Purpose, parts: &[&[u8]], proof: &[u8]) -> bool {
        self.mac(purpose, parts).verify_slice(proof).is_ok()
    }

    fn mac(&self, purpose: Purpose, parts: &[&[u8]]) -> Hmac<Sha256> {
        let mut mac = Hmac::<Sha256>::new_from_slice(&self.0).expect("a key of any length will do");
        mac.update(b"ottla brokers");
        mac.update(&[purpose as u8]);
        for part in parts {
            mac.update(&(part.len() as u64).to_le_bytes());
            mac.update(part);
        }
        mac
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_proof_holds_for_one_secret_one_purpose_and_one_text() {
        let (ours, other) =
            (Secret::new("correct horse battery").expect("long"), Secret::new("correct horse batterz").expect("long"));
        let proof = ours.proof(Purpose::Dialler, &[b"ab", b"c"]);
        assert!(ours.is_proof(Purpose::Dialler, &[b"ab", b"c"], &proof));
        assert!(!other.is_proof(Purpose::Dialler, &[b"ab", b"c"], &proof));
        assert!(!ours.is_proof(Purpose::Acceptor, &[b"ab", b"c"], &proof));
        assert!(!ours.is_proof(Purpose::Dialler, &[b"a", b"bc"], &proof));
        assert!(!ours.is_proof(Purpose::Dialler, &[b"ab", b"c"], &proof[..31]));
        assert!(!ours.is_proof(Purpose::Dialler, &[b"ab", b"c"], &[]));
    }

    #[test]
    fn a_secret_is_long_and_never_printed() {
        assert!(Secret::new(&"x".repeat(SECRET_BYTES_MIN - 1)).is_err());
        let secret = Secret::new(&"x".repeat(SECRET_BYTES_MIN)).expect("long enough");
        assert_eq!(format!("{secret:?} {:?}", Secret::default()), "(hidden) no secret");
    }
}
